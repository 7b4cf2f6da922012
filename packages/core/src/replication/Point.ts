/**
 * A position in a partition's log: (leader epoch, offset), ordered by epoch first.
 *
 * A log *contains* (e, o) if and only if it has the start record of epoch e and start(e) <= o <= end(e). Here end(e) is
 * the start of the next epoch, or the log end offset. An epoch start record takes up no offset, so (e, o) and (e + 1,
 * o) are different positions. An offset alone never identifies which entries a log has (rules 1 and 4).
 */
export interface Point {
  readonly epoch: number
  readonly offset: number
}

/** The start of every new log. CreateTopic is the election for epoch 0, whose start record need not be replicated. */
export const ORIGIN: Point = { epoch: 0, offset: 0 }

export const comparePoints = (a: Point, b: Point): number => a.epoch - b.epoch || a.offset - b.offset

export const samePoint = (a: Point, b: Point): boolean => a.epoch === b.epoch && a.offset === b.offset

/** A position before every log. It means that nothing is held, or nothing is known to be durable yet. */
export const NOWHERE: Point = { epoch: -1, offset: -1 }

export const minPoint = (a: Point, b: Point): Point => (comparePoints(a, b) <= 0 ? a : b)

export const maxPoint = (a: Point, b: Point): Point => (comparePoints(a, b) >= 0 ? a : b)
