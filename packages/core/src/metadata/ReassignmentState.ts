/**
 * The state of a reassignment that the metadata image stores in addition to its target, so that a new controller can
 * continue it. Counted replicas are the replicas that count toward the quorum. A learner is a new replica that does not
 * count yet.
 */
import type { PartitionOp } from "./Command.ts"
import type { PartitionImage, ReassignmentState } from "./MetadataImage.ts"

/** The value of `pending` when no change to the counted replicas is announced. */
export const NO_NODE = -1

export const pendingOf = ({ move }: PartitionImage): number => move?.pending ?? NO_NODE

/**
 * Returns whether the current replica set is confirmed (`ReassignmentState.confirmed`). A reassignment finishes only
 * once its final set is confirmed.
 */
export const isSetConfirmed = ({ move, target }: PartitionImage): boolean => move?.confirmed ?? target.length === 0

/** Returns the replicas before the reassignment. Empty if none is in progress, or if they are unknown. */
export const originalOf = ({ move }: PartitionImage): ReadonlyArray<number> => move?.original ?? []

/**
 * Returns the reassignment state after `op`. `changed` is the node that `op` adds to or removes from the counted
 * replicas, if any.
 */
export const reassignmentAfter = (
  before: PartitionImage,
  op: PartitionOp,
  changed: number | undefined
): ReassignmentState | undefined => {
  if ((op.target ?? before.target).length === 0) return undefined
  const original = before.target.length === 0 ? before.replicas : originalOf(before)
  if (changed !== undefined) return { original, pending: NO_NODE, confirmed: changed === pendingOf(before) }
  const pending = op.pending ?? pendingOf(before)
  const isReplica = (op.replicas ?? before.replicas).includes(pending)
  return { original, pending: isReplica ? pending : NO_NODE, confirmed: isSetConfirmed(before) }
}
