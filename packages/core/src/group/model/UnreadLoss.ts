/**
 * Counts the records that were deleted before a consumer group read them, at the commit that passes them.
 *
 * **Contract** The total of a partition only grows, and counts no offset twice. It never decides whether a commit
 * succeeds. It is an upper bound, because an offset may have had no record, and a consumer may have read a record that
 * it had not committed yet.
 */

import { assert } from "../../base/Assert.ts"
import { ZERO_UUID } from "../../base/Uuid.ts"
import type { CommittedOffset, UnreadLoss } from "./GroupRecord.ts"

/** Where a log started when the group committed. */
export interface LogStart {
  readonly start: number
  readonly hasTransactions: boolean
}

/** A commit that has replaced the offset `from` with `to`. */
export interface OffsetMove {
  readonly from: number
  readonly to: number
  readonly atMs: number
}

/** Whether a move can leave records behind. KafkaJS first commits a negative offset if it finds its records deleted. */
export const mayPass = ({ from, to }: Pick<OffsetMove, "from" | "to">): boolean => from >= 0 && (to > from || to < 0)

/** Returns the total after a move. It is the same object if the move has passed no deleted record. */
export function lossAfter(
  loss: UnreadLoss | undefined,
  { from, to, atMs }: OffsetMove,
  { start, hasTransactions }: LogStart
): UnreadLoss | undefined {
  // A client that finds its records deleted jumps to the start or beyond. One that commits less had fetched them in time.
  if (!mayPass({ from, to }) || (to >= 0 && to < start)) return loss
  const records = start - Math.max(from, loss?.endOffset ?? 0)
  // Many clients that have read everything commit the offset of the last transaction's marker.
  if (records <= (hasTransactions ? 1 : 0)) return loss
  assert(start > (loss?.endOffset ?? 0), "an offset must not be counted twice")
  return { records: (loss?.records ?? 0) + records, endOffset: start, atMs }
}

/** Whether both offsets belong to the same topic, and not to one that was deleted and created again. */
export const continues = (before: CommittedOffset, after: CommittedOffset): boolean =>
  before.topicId === after.topicId || before.topicId === ZERO_UUID

export const moveBetween = (before: CommittedOffset, after: CommittedOffset): OffsetMove => ({
  from: before.offset,
  to: after.offset,
  atMs: after.commitTimestamp
})

/** Returns a commit with the total that it stores. Without `log`, it only carries the total forward. */
export function withLoss(before: CommittedOffset, after: CommittedOffset, log: LogStart | undefined): CommittedOffset {
  if (!continues(before, after)) return after
  const loss = log === undefined ? before.loss : lossAfter(before.loss, moveBetween(before, after), log)
  return loss === undefined || loss.records <= (after.loss?.records ?? 0) ? after : { ...after, loss }
}
