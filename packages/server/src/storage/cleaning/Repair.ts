/**
 * Repairs the last replica of a partition by giving up its damaged batches. Each damaged file is rewritten as
 * compaction would do it, with fillers (empty batches) in place of the lost offsets, so all other records keep their
 * offsets. The damaged file is set aside, not deleted.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import type { DiskError } from "../../io/disk/Disk.ts"
import { setAside } from "../directory/Strays.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { discardWritten } from "../log/Unlisted.ts"
import { walBatch } from "../log/WalBatches.ts"
import { gapProblem } from "../segment/FileCheck.ts"
import { LOG_SUFFIX, segmentName } from "../segment/Names.ts"
import type { SegmentFile } from "../segment/SegmentFile.ts"
import { attempt, StorageError } from "../segment/StorageError.ts"
import type { WalFailed } from "../wal/Wal.ts"
import { CleanedFile } from "./CleanedFile.ts"
import { IntactBatches } from "./IntactBatches.ts"

const READ_BYTES = 1 << 18

export interface OffsetRange {
  readonly baseOffset: number
  readonly endOffset: number
}

export interface Damage {
  readonly files: ReadonlyArray<SegmentFile>
  /** The offsets from the log start on that no intact batch has. */
  readonly lost: ReadonlyArray<OffsetRange>
}

type Failure = DiskError | StorageError

/** Visits the intact batches of a file, with a filler for each lost range. Returns those ranges. */
const walk = (
  store: PartitionStore,
  file: SegmentFile,
  visit: (batch: Uint8Array) => Effect.Effect<void, DiskError> | undefined
): Effect.Effect<{ readonly isDamaged: boolean; readonly lost: ReadonlyArray<OffsetRange> }, Failure> =>
  Effect.acquireUseRelease(
    attempt(() => new IntactBatches(file, store.epochs)),
    Effect.fnUntraced(function* (batches) {
      const lost: Array<OffsetRange> = []
      let [baseOffset, isCorrected] = [file.baseOffset, false]
      const fillTo = (endOffset: number) => {
        if (endOffset === baseOffset) return Effect.void
        assert(baseOffset < endOffset, "intact batches must be in offset order, and end within their file")
        lost.push({ baseOffset, endOffset })
        return visit(fillerBatch(baseOffset, endOffset, store.epochs.epochAt(baseOffset))) ?? Effect.void
      }
      while (!batches.isDone) {
        const batch = yield* attempt(() => batches.step())
        if (batch !== undefined) {
          yield* fillTo(RecordBatch.baseOffset(batch.bytes, 0))
          yield* visit(batch.bytes) ?? Effect.void
          baseOffset = RecordBatch.endOffset(batch.bytes, 0)
          isCorrected ||= batch.isCorrected
        }
        yield* pace
      }
      yield* fillTo(batches.entry.endOffset)
      return { isDamaged: isCorrected || lost.length > 0, lost }
    }),
    (batches) => Effect.sync(() => batches.close())
  )

const changed = ({ segments }: PartitionStore): StorageError =>
  new StorageError({ path: segments.directory, reason: { _tag: "log-changed" } })

/** Reads the whole log, and changes nothing. Fails if there is damage outside the files, which it cannot repair. */
export const findDamage = Effect.fnUntraced(function* (store: PartitionStore): Effect.fn.Return<Damage, Failure> {
  const { segments, index } = store
  const gap = gapProblem(store.manifest, segments.directory)
  if (gap !== undefined)
    return yield* new StorageError({ path: segments.directory, reason: { _tag: "gap", detail: gap } })
  const buffer = new Uint8Array(READ_BYTES)
  yield* attempt(() => {
    for (let i = index.indexOf(store.logStartOffset); i < index.size; i++) walBatch(store, i, buffer)
  })
  const files: Array<SegmentFile> = []
  const lost: Array<OffsetRange> = []
  for (const file of segments.files) {
    const { entry } = file
    const found = yield* walk(store, file, () => undefined)
    if (found.isDamaged && (file.isRemoved || file.size < entry.size)) return yield* changed(store)
    if (found.isDamaged) files.push(file)
    for (const { baseOffset, endOffset } of found.lost) {
      const from = lost.at(-1)?.endOffset === baseOffset ? lost.pop()!.baseOffset : baseOffset
      if (endOffset > store.logStartOffset) lost.push({ baseOffset: Math.max(from, store.logStartOffset), endOffset })
    }
  }
  return { files, lost }
})

const rewrite = (store: PartitionStore, old: SegmentFile): Effect.Effect<void, Failure> =>
  Effect.acquireUseRelease(
    attempt(() => new CleanedFile(store.segments, old.baseOffset, store.identity.settings())),
    Effect.fnUntraced(function* (copy) {
      const { generation } = store.manifest
      yield* walk(store, old, (batch) => copy.add(batch, 0, batch.length))
      yield* copy.finish(old.endOffset)
      if (old.isRemoved || !store.offer({ _tag: "ReplaceFiles", file: copy.file.entry }, generation, copy.file))
        return yield* changed(store)
      store.context.claims.giveUp(old.logPath)
    }),
    (copy) =>
      Effect.sync(() => {
        copy.release()
        if (!store.segments.files.includes(copy.file)) discardWritten(store, [copy.file])
      })
  )

/** Sets a replaced file aside now, so that the operator finds it. Its indexes are of no use. Throws `DiskError`. */
const keepAside = ({ context, segments }: PartitionStore, { entry, logPath, paths }: SegmentFile): void => {
  for (const path of paths) if (path !== logPath) context.disk.remove(path)
  if (context.disk.exists(logPath)) setAside(context, segments.directory, segmentName(entry) + LOG_SUFFIX, "is damaged")
}

/** Rewrites the damaged files, and clears the replica's failure. Completes when that is durable. */
export const giveUpDamage = Effect.fnUntraced(function* (
  store: PartitionStore,
  { files }: Damage
): Effect.fn.Return<void, Failure | WalFailed> {
  store.closeFile()
  // The producer state in memory may know the lost batches, and a restart could not read them again.
  yield* store.storedProducers.write()
  for (const file of files) yield* rewrite(store, file)
  yield* attempt(() => store.storedProducers.complete())
  yield* store.context.journal.proven
  yield* attempt(() => files.map((file) => keepAside(store, file)))
  if (store.failure?.kind === "damaged" && !store.storedProducers.isPartial) store.repaired()
})
