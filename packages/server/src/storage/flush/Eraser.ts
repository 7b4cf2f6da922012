/**
 * The eraser makes sure that deleted records leave the disk even if the write-ahead log (WAL) is idle. Without it, open
 * and recycled WAL segments would still contain records below a log start offset, records of deleted topics, and
 * records superseded by compaction.
 *
 * An hour after a deletion, the eraser closes the open segment, waits for it to be flushed, and overwrites the old
 * blocks in recycled segments with zeros. There is one timer for the whole node, and none while nothing is deleted.
 * Startup also schedules an erase, for deletions in earlier runs, whose segments are all closed by then.
 *
 * Partition files are not erased here; `log/Removals` unlinks them.
 */
import { OFFSET_RECORD_BYTES, writeOffsetRecord } from "@chronik-effect/core/log/WalRecords.ts"
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { Effect, Queue } from "effect"
import { asIdle } from "../../observe/Fibers.ts"
import type { StoreContext } from "../log/SegmentsContext.ts"
import type { WalFailed } from "../wal/Wal.ts"

export const ERASE_AFTER = "1 hour"

/** Erases deleted records from the WAL. `allFlushed` must complete when every sealed segment has been released. */
export const eraseDropped = Effect.fnUntraced(function* (
  context: StoreContext,
  allFlushed: Effect.Effect<void>
): Effect.fn.Return<void, WalFailed> {
  const { wal } = context
  const logId = context.droppedLogId
  context.droppedLogId = undefined
  // Erase first, so that the WAL continues in a zeroed segment. Otherwise old bytes would remain between the new blocks
  // in that segment.
  yield* wal.erase
  if (logId !== undefined) yield* endSegment(context, logId)
  yield* allFlushed
  yield* wal.erase
})

/** The eraser's fiber. */
export const eraser = (context: StoreContext, allFlushed: Effect.Effect<void>): Effect.Effect<never, WalFailed> =>
  Effect.forever(
    asIdle(Effect.sleep(ERASE_AFTER)).pipe(
      Effect.andThen(Effect.suspend(() => eraseDropped(context, allFlushed))),
      Effect.andThen(Queue.take(context.drops))
    )
  )

/**
 * Closes the open segment by writing a no-op record into the next one. Once that record is durable, the previous
 * segment is sealed.
 */
const endSegment = Effect.fnUntraced(function* (context: StoreContext, logId: number) {
  const { wal } = context
  const openSegment = () => wal.segments().at(-1)!
  yield* wal.awaitDurable
  const { sequence, startAddress, endAddress } = openSegment()
  if (endAddress === startAddress) return
  wal.endSegment()
  let address = wal.reserve(WalRecordKind.LogStart, logId, OFFSET_RECORD_BYTES, 0)
  while (address < 0) {
    yield* wal.awaitSpace
    address = wal.reserve(WalRecordKind.LogStart, logId, OFFSET_RECORD_BYTES, 0)
  }
  writeOffsetRecord(wal.chunkAt(address), wal.positionAt(address), 0)
  context.controlWritten(address)
  yield* wal.awaitDurable
  // The segment is still open if other writes were in flight or no new segment was ready. Retry in an hour, unless the
  // segment has filled up by then.
  if (openSegment().sequence === sequence) context.dropped(logId)
})
