/**
 * One compaction pass over one partition. The pass collects the keys of the dirty range. It then rewrites every file
 * below the end of that range without the superseded records, merging small adjacent files, and offers the new files to
 * the log one at a time.
 *
 * A pass may stop before the end of the dirty range if the keys fill their memory limit; the next pass continues from
 * there. A pass is aborted if the log is truncated, or loses one of its files, meanwhile. Files already replaced then stay. That is
 * safe, because a dropped record always has a newer record with the same key in a later file, below the high watermark.
 * Files are replaced in offset order, so that a tombstone is removed only after all the records that it hides.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { type CleanedBatch, type CleanRules, cleanBatch, gatherKeys } from "@chronik-effect/core/log/CleanBatch.ts"
import { type CleanPlan, groupFiles } from "@chronik-effect/core/log/CleanPlan.ts"
import { CleanTransactions } from "@chronik-effect/core/log/CleanTransactions.ts"
import { OffsetMap } from "@chronik-effect/core/log/OffsetMap.ts"
import type { ExpiryTime } from "@chronik-effect/core/model/Expiry.ts"
import type { Compressor } from "@chronik-effect/core/record/Compression.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import type { DiskError } from "../../io/disk/Disk.ts"
import { CleanWork, type VisitResult } from "../log/CleanWork.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { discardWritten } from "../log/Unlisted.ts"
import type { SegmentFile } from "../segment/SegmentFile.ts"
import { BUFFER_BYTES } from "../segment/SegmentFileBuffers.ts"
import { attempt, StorageError } from "../segment/StorageError.ts"
import { type BackgroundPace, startStep } from "../wal/BackgroundPace.ts"
import { CleanedFile } from "./CleanedFile.ts"
import { checkCleanedFile } from "./CleanedFileCheck.ts"
import { walkBatches } from "./CleanReader.ts"

/** The maximum decompressed size of one batch's records. */
const DECOMPRESSED_BYTES_MAX = 256 * 1024 * 1024

export interface CleanPassParts {
  readonly compress: Compressor
  /** `log.cleaner.dedupe.buffer.size`. */
  readonly dedupeBufferBytes: number
  readonly pace: BackgroundPace
  readonly seed: number
  /** When the first tombstone of a file may be removed. Known only for the files that this process has cleaned. */
  readonly horizons: WeakMap<SegmentFile, number>
}

export interface CleanPassResult {
  /** Whether the pass was aborted because the log changed meanwhile. */
  readonly isAborted: boolean
  /** Whether files were replaced, or more of the log now counts as clean. */
  readonly isProgress: boolean
  readonly bytesRead: number
  readonly bytesWritten: number
  readonly filesReplaced: number
}

interface Pass extends CleanPassParts {
  readonly store: PartitionStore
  readonly plan: CleanPlan
  readonly generation: number
  readonly time: ExpiryTime
  readonly work: CleanWork
  bytesRead: number
  bytesWritten: number
  filesReplaced: number
}

/** A pass that is due, with the generation of the log in which it was planned. */
export interface DuePass {
  readonly store: PartitionStore
  readonly plan: CleanPlan
  readonly generation: number
}

/** Runs one pass. The log's last file must be closed if the plan covers it. */
export const runCleanPass = Effect.fnUntraced(function* (
  parts: CleanPassParts,
  due: DuePass,
  time: ExpiryTime
): Effect.fn.Return<CleanPassResult, DiskError | StorageError> {
  const { store, plan } = due
  const { state } = store.manifest
  const work = new CleanWork(store.context, parts.compress)
  const pass: Pass = { ...parts, ...due, time, work, bytesRead: 0, bytesWritten: 0, filesReplaced: 0 }
  const cleanedBefore = state.cleanedOffset
  // Compaction removes batches that recovery would need to rebuild the producer state, so a snapshot must cover them.
  if (state.unsavedFrom < plan.filesEndOffset) yield* store.storedProducers.write()
  const files = store.segments.files.filter(
    (file) => file.endOffset <= plan.filesEndOffset && file.baseOffset < plan.endOffset
  )
  const isAborted = isStale(pass) || state.unsavedFrom < plan.filesEndOffset || (yield* cleanFiles(pass, files))
  const { bytesRead, bytesWritten, filesReplaced } = pass
  const isProgress = filesReplaced > 0 || state.cleanedOffset > cleanedBefore
  return { isAborted, isProgress, bytesRead, bytesWritten, filesReplaced }
})

/** After a truncation, the collected keys may belong to records that no longer exist. */
const isStale = ({ store, generation }: Pass): boolean => store.manifest.generation !== generation

/** Returns whether the pass was aborted. */
const cleanFiles = Effect.fnUntraced(function* (pass: Pass, files: ReadonlyArray<SegmentFile>) {
  const { store, plan } = pass
  const { state } = store.manifest
  // Abort if the plan's files have since been deleted.
  if (plan.endOffset > plan.dirtyFrom && files.at(-1)?.endOffset !== plan.endOffset) return true
  const keys = new OffsetMap(pass.dedupeBufferBytes, plan.dirtyFrom, plan.endOffset, pass.seed)
  const transactions = new CleanTransactions(store.producers, state.cleanedOffset, plan.reason !== "deleteHorizon")
  const endOffset = yield* collectDirtyKeys(pass, files, keys, transactions)
  if (endOffset === undefined) return true
  if (endOffset === plan.dirtyFrom && plan.endOffset > plan.dirtyFrom) {
    return yield* new StorageError({
      path: store.segments.directory,
      reason: { _tag: "keys-exceed-buffer", bufferBytes: pass.dedupeBufferBytes }
    })
  }
  assert(endOffset >= plan.dirtyFrom, "the collected keys must start at the dirty range")
  const rules = rulesOf(pass, keys, endOffset, transactions)
  for (const group of groupsOf(pass, files, endOffset)) {
    if (isStale(pass) || !(yield* cleanGroup(pass, group, rules))) return true
  }
  const offset = Math.max(state.cleanedOffset, endOffset)
  const deleteHorizonMillis = store.segments.files
    .filter(({ baseOffset }) => baseOffset < offset)
    .reduce((first, file) => Math.min(first, pass.horizons.get(file) ?? first), Number.POSITIVE_INFINITY)
  if (!store.offer({ _tag: "Cleaned", offset, deleteHorizonMillis }, pass.generation)) return true
  store.producers.transactions.cleanedTo(offset)
  return false
})

/**
 * Collects the keys of the dirty range. Returns the offset up to which they fit, or undefined if the log was truncated.
 */
const collectDirtyKeys = Effect.fnUntraced(function* (
  pass: Pass,
  files: ReadonlyArray<SegmentFile>,
  keys: OffsetMap,
  transactions: CleanTransactions
) {
  const { plan } = pass
  let endOffset = plan.dirtyFrom
  let isFull = false
  for (const file of files) {
    if (file.isRemoved) return undefined
    if (file.endOffset <= plan.dirtyFrom || isFull) continue
    const from = Math.max(plan.dirtyFrom, file.baseOffset)
    const start = yield* attempt(() => file.locate(from))
    pass.bytesRead += file.size - start.position
    const isComplete = yield* walkBatches(file, start, pass, (bytes, pos) => {
      const end = RecordBatch.endOffset(bytes, pos)
      if (end <= plan.dirtyFrom) return undefined
      return pass.work.run(gatherKeys(bytes, pos, keys, transactions, DECOMPRESSED_BYTES_MAX), (gathered) => {
        if (gathered === "full") {
          isFull = true
          return "stop"
        }
        if (gathered !== "gathered") return failOnInvalidRecords(file, bytes, pos, gathered.problem)
        endOffset = end
        return undefined
      })
    })
    if (!isComplete) return undefined
  }
  return endOffset
})

/**
 * Fails the pass without marking this replica as damaged: the checksum is correct, so every replica has the same batch.
 */
const failOnInvalidRecords = (file: SegmentFile, bytes: Uint8Array, pos: number, problem: string) => {
  const reason = { _tag: "invalid-records", offset: RecordBatch.baseOffset(bytes, pos), detail: problem } as const
  return Effect.fail(new StorageError({ path: file.logPath, reason }))
}

const rulesOf = (
  { store, time }: Pass,
  keys: OffsetMap,
  endOffset: number,
  transactions: CleanTransactions
): CleanRules => {
  const settings = store.identity.settings()
  const levels: Readonly<Record<number, number>> = {
    [RecordBatch.Codec.GZIP]: settings.compressionGzipLevel,
    [RecordBatch.Codec.LZ4]: settings.compressionLz4Level,
    [RecordBatch.Codec.ZSTD]: settings.compressionZstdLevel
  }
  return {
    nowMillis: time.nowMs,
    doubtedMs: time.doubtedMs,
    deleteRetentionMs: settings.deleteRetentionMs,
    heldByAll: store.listener.heldByAll(),
    keys,
    endOffset,
    isLastOfProducer: (producerId, baseOffset) => {
      const committed = store.listener.highWatermark()
      return store.producers.lastBatchBelow(producerId, committed) === baseOffset
    },
    transactions,
    compressionLevel: (codec) => levels[codec],
    decompressedBytesMax: DECOMPRESSED_BYTES_MAX
  }
}

const groupsOf = (
  pass: Pass,
  files: ReadonlyArray<SegmentFile>,
  endOffset: number
): ReadonlyArray<ReadonlyArray<SegmentFile>> => {
  const { plan, store, time } = pass
  if (plan.reason === "deleteHorizon") {
    // Nothing is dirty, so only files with expired tombstones are worth rewriting.
    const replicatedOffset = store.listener.heldByAll()
    const isDue = (file: SegmentFile) =>
      (pass.horizons.get(file) ?? 0) <= time.nowMs && file.endOffset <= replicatedOffset
    return files.filter(isDue).map((file) => [file])
  }
  const selectedFiles = files.filter((file) => file.baseOffset < endOffset)
  const filesByBaseOffset = new Map(selectedFiles.map((file) => [file.baseOffset, file]))
  const facts = selectedFiles.map(({ baseOffset, endOffset: end, size }) => {
    return { baseOffset, endOffset: end, bytes: size, maxTimestamp: -1, firstTimestamp: -1 }
  })
  return groupFiles(facts, store.identity.settings()).map((group) =>
    group.map((one) => filesByBaseOffset.get(one.baseOffset)!)
  )
}

const isFiller = (bytes: Uint8Array, pos: number): boolean =>
  RecordBatch.recordsCount(bytes, pos) === 0 && RecordBatch.producerId(bytes, pos) < 0

/** Compacts a group of files into one. Returns false if the log has changed. */
const cleanGroup = (pass: Pass, group: ReadonlyArray<SegmentFile>, rules: CleanRules) => {
  const { store } = pass
  return Effect.acquireUseRelease(
    attempt(() => new CleanedFile(store.segments, group[0]!.baseOffset, store.identity.settings())),
    (cleanedFile) => rewriteGroup(pass, group, rules, cleanedFile),
    (cleanedFile) =>
      Effect.sync(() => {
        cleanedFile.release()
        if (!store.segments.files.includes(cleanedFile.file)) discardWritten(store, [cleanedFile.file])
      })
  )
}

const rewriteGroup = Effect.fnUntraced(function* (
  pass: Pass,
  group: ReadonlyArray<SegmentFile>,
  rules: CleanRules,
  cleanedFile: CleanedFile
) {
  const { store } = pass
  const { file } = cleanedFile
  let isChanged = group.length > 1
  let horizon = Number.POSITIVE_INFINITY
  for (const old of group) {
    const isComplete = yield* walkBatches(old, old.start, pass, (bytes, pos, size) =>
      pass.work.run(cleanBatch(bytes, pos, rules), (result) => {
        // Dropping a filler (an empty batch that covers removed offsets) is not a change, because the new file
        // recreates it.
        if (result._tag !== "Kept" && !isFiller(bytes, pos)) isChanged = true
        if (result._tag === "Broken") return failOnInvalidRecords(old, bytes, pos, result.problem)
        if (result._tag === "Gone") {
          cleanedFile.removed(bytes, pos)
          return undefined
        }
        horizon = Math.min(horizon, result.deleteHorizonMillis)
        return addTo(pass, cleanedFile, old, result, bytes, pos, size)
      })
    )
    if (!isComplete || isStale(pass)) return false
    pass.bytesRead += old.size
  }
  pass.horizons.set(isChanged ? file : group[0]!, horizon)
  if (!isChanged) return true
  yield* cleanedFile.finish(group.at(-1)!.endOffset)
  yield* checkCleanedFile(file, pass.work)
  // Abort if a replica was added meanwhile. It may have copied records whose tombstones are missing from the new file.
  if (store.listener.heldByAll() < Math.min(rules.heldByAll, file.endOffset)) return false
  assert(file.baseOffset === group[0]!.baseOffset && file.entry.isClosed, "a cleaned file must replace its group")
  if (!store.offer({ _tag: "ReplaceFiles", file: file.entry }, pass.generation, file)) return false
  file.markWritten(
    0,
    group.reduce((least, { writeMark }) => Math.min(least, writeMark), Number.POSITIVE_INFINITY)
  )
  file.saveIndexes()
  pass.bytesWritten += file.size
  pass.filesReplaced += group.length
  return true
})

const addTo = (
  pass: Pass,
  cleanedFile: CleanedFile,
  old: SegmentFile,
  result: Extract<CleanedBatch, { readonly _tag: "Kept" | "Rewritten" }>,
  bytes: Uint8Array,
  pos: number,
  size: number
): VisitResult => {
  const from = result._tag === "Kept" ? bytes : result.bytes
  const at = result._tag === "Kept" ? pos : 0
  const length = result._tag === "Kept" ? size : from.length
  if (!cleanedFile.hasSpaceFor(length)) {
    return Effect.fail(new StorageError({ path: old.logPath, reason: { _tag: "compacted-copy-too-large" } }))
  }
  const writing = cleanedFile.add(from, at, length)
  if (writing === undefined) return undefined
  const endStep = startStep()
  const rest = () => pass.pace.rest(endStep(Math.max(BUFFER_BYTES, length)))
  return writing.pipe(Effect.flatMap(rest), Effect.as(undefined))
}
