/**
 * Presents a partition's log as Kafka segments, whether the data is in files or still in the write-ahead log (WAL).
 * Each file is one segment. The data in the WAL is divided where Kafka would have rolled a segment
 * (`core/log/SegmentRolls`); these segment boundaries are called *rolls*. The first part in the WAL continues the last
 * file if that file can still grow.
 *
 * The rolls are computed on demand for retention, the cleaner and the flusher; appends do no work for them. Each call
 * processes only the batches added since the previous call, so an idle partition costs one comparison. The result is
 * not stored on disk, because it can be recomputed from the same bytes.
 */

import type { LogSegment } from "@chronik-effect/core/log/SegmentRolls.ts"
import { SegmentRolls } from "@chronik-effect/core/log/SegmentRolls.ts"
import { isInternalTopic } from "@chronik-effect/core/metadata/Decide.ts"
import { baseOffset, endOffset, maxTimestamp } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import type { DiskError } from "../../io/Disk.ts"
import { attempt } from "../flush/FlusherSync.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import type { SegmentFile } from "./SegmentFile.ts"
import type { StorageError } from "./SegmentsContext.ts"

/** The number of batches to process before yielding to the event loop. */
const BATCHES_PER_TICK = 20_000

/**
 * Processes up to `batchesMax` batches added since the last call. Returns false if more remain.
 *
 * **Errors** Throws `StorageError` if the last file's timestamps are needed and cannot be read.
 */
export const updateRolls = (store: PartitionStore, batchesMax = Number.POSITIVE_INFINITY): boolean => {
  const { index, context } = store
  if (index.size === 0) {
    store.rolls = undefined
    return true
  }
  if (!isCurrent(store)) store.rolls = beginRolls(store)
  const rolls = store.rolls!
  if (rolls.endOffset === index.endOffset) return true
  const limits = store.identity.settings()
  const nowMillis = context.nowMillis()
  const from = index.indexOf(rolls.endOffset)
  const end = Math.min(index.size, from + batchesMax)
  for (let i = from; i < end; i++) {
    const endOffset = index.endOffsetOf(i)
    rolls.add(index.baseOffset(i), endOffset, index.length(i), index.maxTimestamp(i), limits, nowMillis)
  }
  return end === index.size
}

/** Returns the rolls up to the log end, plus one batch that is about to be appended. Throws `StorageError`. */
export const rollsWith = (store: PartitionStore, bytes: Uint8Array, pos: number, size: number): SegmentRolls => {
  updateRolls(store)
  const rolls = store.rolls ?? beginRolls(store)
  const { context, identity } = store
  const times = [maxTimestamp(bytes, pos), identity.settings(), context.nowMillis()] as const
  rolls.add(baseOffset(bytes, pos), endOffset(bytes, pos), size, ...times)
  return rolls
}

/** Returns whether the rolls are up to date and show no complete segment in the WAL. Costs only a comparison. */
export const isOnlyActiveInWal = ({ rolls, index }: PartitionStore): boolean =>
  index.size === 0 || (rolls?.segments.length === 1 && rolls.endOffset === index.endOffset)

/** Runs `updateRolls` to the end, yielding in between. The rolls are up to date in the tick in which this completes. */
export const updateRollsFully = (store: PartitionStore): Effect.Effect<void, DiskError | StorageError> =>
  Effect.flatMap(
    attempt(() => updateRolls(store, BATCHES_PER_TICK)),
    (isDone) => (isDone ? Effect.void : Effect.andThen(Effect.yieldNow, updateRollsFully(store)))
  )

/** Returns whether the rolls are still valid. The cleaner may have closed the file that the first segment continued. */
const isCurrent = ({ rolls, index, segments }: PartitionStore): boolean => {
  const first = rolls?.segments[0]
  if (first === undefined) return false
  const last = segments.files.at(-1)
  return first.baseOffset >= index.firstOffset || (last?.baseOffset === first.baseOffset && !last.closed)
}

const beginRolls = (store: PartitionStore): SegmentRolls => {
  const rolls = new SegmentRolls(store.logId, (offset) => store.context.skipped.beforeMs(store.identity, offset))
  const last = store.segments.files.at(-1)
  // Continue the last file only if it is open and not compacted. A compacted file was already a complete segment.
  if (last === undefined || last.closed || last.endOffset <= store.cleanedOffset) return rolls
  rolls.segments.push(segmentOfFile(store, last))
  return rolls
}

const segmentOfFile = (store: PartitionStore, file: SegmentFile): LogSegment => {
  const { indexIntervalBytes } = store.identity.settings()
  file.seenMillis ??= store.context.nowMillis()
  return {
    baseOffset: file.baseOffset,
    endOffset: file.endOffset,
    bytes: file.size,
    firstTimestamp: file.firstBatchTimestamp(),
    maxTimestamp: file.largestTimestamp().timestamp,
    createdMillis: file.seenMillis,
    changedMillis: file.grownMillis ?? file.seenMillis,
    // An estimate, because loading the index is not worth it.
    indexEntries: Math.floor(file.size / Math.max(4096, indexIntervalBytes)),
    bytesSinceIndex: 0
  }
}

/** Returns all segments in offset order. The last one is the active segment. Throws `StorageError`. */
export const segmentsOf = (store: PartitionStore): ReadonlyArray<LogSegment> => {
  updateRolls(store)
  const { files } = store.segments
  const inWal = store.rolls?.segments ?? []
  const walFrom = inWal[0]?.baseOffset ?? Number.POSITIVE_INFINITY
  const segments = files.flatMap((file) => (file.baseOffset < walFrom ? [segmentOfFile(store, file)] : []))
  for (const segment of inWal) segments.push(segment)
  return segments
}

/**
 * Returns the base offset of Kafka's active segment. Compaction never touches that segment, because a client that loads
 * a compacted topic waits for its last record.
 *
 * **Gotchas** In the coordinators' internal topics, data in files never counts as active: nothing else reads those
 * topics, and startup has to read everything that remains. Throws `StorageError`.
 */
export const activeBaseOffset = (store: PartitionStore): number => {
  updateRolls(store)
  const { segments, rolls, logEndOffset } = store
  const last = segments.files.at(-1)
  const isFileComplete = last === undefined || last.closed
  const base = rolls?.segments.at(-1)?.baseOffset ?? (isFileComplete ? logEndOffset : last.baseOffset)
  return isInternalTopic(store.identity.topic) ? Math.max(base, segments.endOffset) : base
}

/** Rolls the log, so that the next batch starts a new segment. */
export const rollSegment = (store: PartitionStore): void => {
  const last = store.segments.files.at(-1)
  if (last !== undefined) last.closed = true
  store.rolls = undefined
}
