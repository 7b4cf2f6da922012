/**
 * One compaction pass over one partition. The pass collects the keys of the dirty range. It then rewrites every file
 * below the end of that range without the superseded records, merging small adjacent files, and swaps the new files in
 * one at a time.
 *
 * A pass may stop before the end of the dirty range if the keys fill their memory limit; the next pass continues from
 * there. A pass is aborted if the log is truncated or moved meanwhile. Files already swapped in then stay. That is
 * safe, because a dropped record always has a newer record with the same key in a later file, below the high watermark.
 * Files are swapped in offset order, so that a tombstone is removed only after all the records that it hides.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { type CleanedBatch, type CleanRules, cleanBatch, gatherKeys } from "@chronik-effect/core/log/CleanBatch.ts"
import { type CleanPlan, groupFiles } from "@chronik-effect/core/log/CleanPlan.ts"
import { CleanTransactions } from "@chronik-effect/core/log/CleanTransactions.ts"
import { OffsetMap } from "@chronik-effect/core/log/OffsetMap.ts"
import type { Compressor } from "@chronik-effect/core/record/Compression.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect, Exit } from "effect"
import type { DiskError } from "../../io/Disk.ts"
import { attempt } from "../flush/FlusherSync.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import type { SegmentFile } from "../log/SegmentFile.ts"
import { BUFFER_BYTES } from "../log/SegmentFileBuffers.ts"
import { swapIn } from "../log/SegmentSwap.ts"
import { StorageError } from "../log/SegmentsContext.ts"
import { CleanedFile } from "./CleanedFile.ts"
import { checkCleanedFile } from "./CleanedFileCheck.ts"
import { type Throttle, walkBatches } from "./CleanReader.ts"
import { CleanWork, type VisitResult } from "./CleanWork.ts"

/** The maximum decompressed size of one batch's records. */
const DECOMPRESSED_BYTES_MAX = 256 * 1024 * 1024

export interface CleanPassParts {
  readonly compress: Compressor
  /** `log.cleaner.dedupe.buffer.size`. */
  readonly dedupeBufferBytes: number
  readonly throttle: Throttle
  readonly seed: number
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
  readonly nowMillis: number
  readonly work: CleanWork
  bytesRead: number
  bytesWritten: number
  filesReplaced: number
}

/**
 * Closes the files that a plan covers, so that nothing more is appended to them. Call it in the same tick in which the
 * plan was made: the plan excludes only the files that the flusher was writing to at that moment.
 */
export const closeFiles = (store: PartitionStore, plan: CleanPlan): void => {
  for (const file of filesOf(store, plan)) {
    assert(file.closed || !file.isBeingWritten, "a file that the flusher is writing to must not be compacted")
    file.closed = true
  }
}

/** Returns the offset below which every replica has all records, including replicas that are being added. */
export const heldByAll = ({ owner }: PartitionStore): number => owner?.heldByAll?.() ?? Number.POSITIVE_INFINITY

const filesOf = (store: PartitionStore, plan: CleanPlan): ReadonlyArray<SegmentFile> =>
  store.segments.files.filter((file) => file.endOffset <= plan.filesEndOffset && file.baseOffset < plan.endOffset)

/** Runs one pass. Call `closeFiles` first. */
export const runCleanPass = Effect.fnUntraced(function* (
  parts: CleanPassParts,
  store: PartitionStore,
  plan: CleanPlan,
  nowMillis: number
): Effect.fn.Return<CleanPassResult, DiskError | StorageError> {
  const work = new CleanWork(store.context, parts.compress)
  const pass: Pass = { ...parts, store, plan, nowMillis, work, bytesRead: 0, bytesWritten: 0, filesReplaced: 0 }
  const files = filesOf(store, plan)
  store.truncatedDuringPass = Number.POSITIVE_INFINITY
  const cleanedBefore = store.cleanedOffset
  for (const file of files) file.retain()
  const isAborted = yield* Effect.ensuring(
    cleanFiles(pass, files),
    Effect.sync(() => {
      for (const file of files) file.release()
    })
  )
  const { bytesRead, bytesWritten, filesReplaced } = pass
  const isProgress = filesReplaced > 0 || store.cleanedOffset > cleanedBefore
  return { isAborted, isProgress, bytesRead, bytesWritten, filesReplaced }
})

const cleanFiles = Effect.fnUntraced(function* (pass: Pass, files: ReadonlyArray<SegmentFile>) {
  const { store, plan } = pass
  // Abort if the plan's files have since been deleted, or truncated and rewritten.
  const lacksDirty = plan.endOffset > plan.dirtyFrom && files.at(-1)?.endOffset !== plan.endOffset
  if (lacksDirty || !files.every(({ closed }) => closed)) return true
  const keys = new OffsetMap(pass.dedupeBufferBytes, plan.dirtyFrom, plan.endOffset, pass.seed)
  const transactions = new CleanTransactions(
    store.producers,
    store.checkpointedCleanedOffset,
    plan.reason !== "deleteHorizon"
  )
  const endOffset = yield* collectDirtyKeys(pass, files, keys, transactions)
  if (endOffset === undefined) return true
  if (endOffset === plan.dirtyFrom && plan.endOffset > plan.dirtyFrom) {
    return yield* new StorageError({
      path: store.segments.directory,
      reason:
        `the keys of one batch do not fit into log.cleaner.dedupe.buffer.size=${pass.dedupeBufferBytes}. ` +
        "Increase that setting"
    })
  }
  const rules = rulesOf(pass, keys, endOffset, transactions)
  let horizon = Number.POSITIVE_INFINITY
  for (const group of groupsOf(pass, files, endOffset)) {
    const file = yield* cleanGroup(pass, group, rules)
    // Abort after a truncation, because the collected keys may belong to records that no longer exist.
    if (file === undefined || wasTruncated(pass, endOffset)) return true
  }
  store.cleanedOffset = Math.max(store.cleanedOffset, endOffset)
  store.producers.transactions.cleanedTo(store.cleanedOffset)
  for (const file of store.segments.files) {
    if (file.baseOffset < store.cleanedOffset) horizon = Math.min(horizon, file.deleteHorizonMillis ?? horizon)
  }
  store.deleteHorizonMillis = horizon
  return false
})

const wasTruncated = ({ store }: Pass, endOffset: number): boolean => store.truncatedDuringPass < endOffset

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
    if (file.endOffset <= plan.dirtyFrom || isFull) continue
    const from = Math.max(plan.dirtyFrom, file.baseOffset)
    const scanStart = yield* attempt(() => file.scanStart(from))
    pass.bytesRead += file.size - scanStart.position
    const isComplete = yield* walkBatches(file, scanStart, pass, (bytes, pos) => {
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
  const reason = `the records of the batch at offset ${RecordBatch.baseOffset(bytes, pos)}: ${problem}`
  return Effect.fail(new StorageError({ path: file.logPath, reason }))
}

const rulesOf = (
  { store, nowMillis }: Pass,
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
    nowMillis,
    deleteRetentionMs: settings.deleteRetentionMs,
    heldByAll: heldByAll(store),
    keys,
    endOffset,
    isLastOfProducer: (producerId, baseOffset) => {
      const committed = store.owner?.highWatermark() ?? store.logEndOffset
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
  const { plan, store, nowMillis } = pass
  if (plan.reason === "deleteHorizon") {
    // Nothing is dirty, so only files with expired tombstones are worth rewriting.
    const replicatedOffset = heldByAll(store)
    const isDue = (file: SegmentFile) =>
      (file.deleteHorizonMillis ?? 0) <= nowMillis && file.endOffset <= replicatedOffset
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

/**
 * Compacts a group of files. Returns the file that now holds the group's offsets, or undefined if the log has changed.
 */
const cleanGroup = Effect.fnUntraced(function* (pass: Pass, group: ReadonlyArray<SegmentFile>, rules: CleanRules) {
  const { segments, identity, context } = pass.store
  const writeBuffer = context.buffers.lease(BUFFER_BYTES)
  const first = group[0]!
  const { endOffset } = group.at(-1)!
  const cleanedFile = yield* attempt(
    () => new CleanedFile(segments, first.baseOffset, endOffset, identity.settings(), writeBuffer.bytes)
  ).pipe(Effect.onError(() => Effect.sync(() => writeBuffer.release())))
  const isSwapped = yield* rewriteGroup(pass, group, rules, cleanedFile).pipe(
    Effect.onExit((exit) =>
      Effect.sync(() => {
        writeBuffer.release()
        cleanedFile.release()
        // Discard the new file only if it was not swapped in. After the first step of the swap, the file has a
        // different name and the swap is responsible for it.
        if (Exit.isFailure(exit) || exit.value !== "swapped") cleanedFile.discard()
      })
    )
  )
  if (isSwapped === "unchanged") return first
  return isSwapped === "swapped" ? cleanedFile.file : undefined
})

const rewriteGroup = Effect.fnUntraced(function* (
  pass: Pass,
  group: ReadonlyArray<SegmentFile>,
  rules: CleanRules,
  cleanedFile: CleanedFile
) {
  const { store } = pass
  let isChanged = group.length > 1
  const { file } = cleanedFile
  for (const old of group) {
    const start = { position: 0, baseOffset: old.baseOffset, lastOffset: -1 }
    const isComplete = yield* walkBatches(old, start, pass, (bytes, pos, size) =>
      pass.work.run(cleanBatch(bytes, pos, rules), (result) => {
        // Dropping a filler (an empty batch that covers removed offsets) is not a change, because the new file
        // recreates it.
        if (result._tag !== "Kept" && !isFiller(bytes, pos)) isChanged = true
        if (result._tag === "Broken") return failOnInvalidRecords(old, bytes, pos, result.problem)
        if (result._tag === "Gone") {
          cleanedFile.removed(bytes, pos)
          return undefined
        }
        file.deleteHorizonMillis = Math.min(file.deleteHorizonMillis ?? 0, result.deleteHorizonMillis)
        return addTo(pass, cleanedFile, old, result, bytes, pos, size)
      })
    )
    if (!isComplete) return "changed"
    pass.bytesRead += old.size
  }
  if (!isChanged) {
    group[0]!.deleteHorizonMillis = file.deleteHorizonMillis
    return "unchanged"
  }
  yield* cleanedFile.finish
  yield* checkCleanedFile(file, pass.work)
  file.flushedMark = Math.min(...group.map((old) => old.flushedMark))
  file.markVerified(0, file.size)
  // Abort if a replica was added meanwhile. It may have copied records whose tombstones are missing from the new file.
  const lacksTombstones = heldByAll(store) < Math.min(rules.heldByAll, file.endOffset)
  const isAborted = store.deleted || lacksTombstones || wasTruncated(pass, rules.endOffset)
  const isSwapped = isAborted ? false : yield* swapIn(store.segments, group, file)
  if (!isSwapped) return "changed"
  pass.bytesWritten += file.size
  pass.filesReplaced += group.length
  return "swapped"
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
    return Effect.fail(
      new StorageError({ path: old.logPath, reason: "it would be larger than 2^31 bytes when compacted" })
    )
  }
  const writing = cleanedFile.add(from, at, length)
  return writing?.pipe(Effect.andThen(pass.throttle.used(Math.max(BUFFER_BYTES, length))), Effect.as(undefined))
}
