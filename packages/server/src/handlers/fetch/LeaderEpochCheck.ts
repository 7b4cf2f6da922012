/**
 * Checks of the two leader epochs that clients send (KIP-320): the current leader epoch and the epoch of the last
 * fetched record.
 */
import type { EpochEnd } from "@chronik-effect/core/log/LeaderEpochs.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Partition } from "../../replication/Partition.ts"

/**
 * Returns where an epoch ends in this log. The current epoch ends at the log end offset, not at the high watermark. A
 * new leader's high watermark can be behind what consumers have already read, so returning it would make them rewind
 * and read records again.
 */
export const endOfEpoch = ({ leaderEpoch, logEndOffset, store }: Partition, epoch: number): EpochEnd =>
  // The current epoch exists even if nothing was written in it yet.
  epoch === leaderEpoch ? { leaderEpoch, endOffset: logEndOffset } : store.epochs.endOffsetFor(epoch, logEndOffset)

/** Returns the error for the client's current leader epoch, or NONE. -1 means that the client did not send an epoch. */
export const leaderEpochError = (requested: number, current: number): ErrorCode => {
  if (requested === -1 || requested === current) return ErrorCode.NONE
  return requested < current ? ErrorCode.FENCED_LEADER_EPOCH : ErrorCode.UNKNOWN_LEADER_EPOCH
}
