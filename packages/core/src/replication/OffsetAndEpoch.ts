/**
 * A position in a partition's log: (leader epoch, offset), ordered by epoch first.
 *
 * A log *contains* (e, o) if and only if it has the start record of epoch e and start(e) <= o <= end(e). Here end(e) is
 * the start of the next epoch, or the log end offset. An epoch start record takes up no offset, so (e, o) and (e + 1,
 * o) are different positions. An offset alone never identifies which entries a log has (rules 1 and 4).
 */
export interface OffsetAndEpoch {
  readonly epoch: number
  readonly offset: number
}

/** The start of every new log. CreateTopic is the election for epoch 0, whose start record need not be replicated. */
export const ORIGIN: OffsetAndEpoch = { epoch: 0, offset: 0 }

export const comparePositions = (a: OffsetAndEpoch, b: OffsetAndEpoch): number =>
  a.epoch - b.epoch || a.offset - b.offset

/** A position before every log. It means that nothing is held, or nothing is known to be durable yet. */
export const NO_POSITION: OffsetAndEpoch = { epoch: -1, offset: -1 }

export const minPosition = (a: OffsetAndEpoch, b: OffsetAndEpoch): OffsetAndEpoch =>
  comparePositions(a, b) <= 0 ? a : b

export const maxPosition = (a: OffsetAndEpoch, b: OffsetAndEpoch): OffsetAndEpoch =>
  comparePositions(a, b) >= 0 ? a : b
