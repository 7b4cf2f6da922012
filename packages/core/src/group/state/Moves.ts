/** Follows the changes of a group's position in one partition, for its rate. Nothing of this is stored. */

/** The rate covers one to two of these. */
const WINDOW_MS = 30_000
/** A rate that spanned a longer rest would say nothing about the present. */
const REST_MS = 300_000

interface Sample<Position> {
  readonly position: Position
  readonly atMs: number
}

export interface MoveLog<Position> {
  readonly lastMs: number
  /** The times of the two changes before the last. */
  readonly secondMs?: number | undefined
  readonly thirdMs?: number | undefined
  readonly earlier?: Sample<Position> | undefined
  /** It replaces `earlier` once it is old enough. */
  readonly later: Sample<Position>
}

export const firstMove = <Position>(position: Position, atMs: number): MoveLog<Position> => ({
  lastMs: atMs,
  secondMs: undefined,
  thirdMs: undefined,
  earlier: undefined,
  later: { position, atMs }
})

export function movedTo<Position>(
  log: MoveLog<Position> | undefined,
  position: Position,
  atMs: number
): MoveLog<Position> {
  if (log === undefined) return firstMove(position, atMs)
  const { lastMs: secondMs, secondMs: thirdMs, later, earlier = later } = log
  // The first position may come from a reset, long before the consumer has turned to the partition.
  const hasRested = atMs - secondMs > (thirdMs === undefined ? WINDOW_MS : REST_MS)
  return !hasRested && atMs - later.atMs < WINDOW_MS
    ? { lastMs: atMs, secondMs, thirdMs, earlier, later }
    : { lastMs: atMs, secondMs, thirdMs, earlier: hasRested ? undefined : later, later: { position, atMs } }
}
