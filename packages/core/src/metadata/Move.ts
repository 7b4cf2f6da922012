/**
 * What the image remembers about a reassignment besides its target. A new controller needs all of it, so none of it may be
 * volatile.
 */
import type { PartitionOp } from "./Command.ts"
import type { PartitionImage } from "./MetadataImage.ts"

/** The value of `pending` while no change of the counted replicas is announced. */
export const NO_NODE = -1

export interface Move {
  /** The replicas before the reassignment, in order. Empty if an earlier release wrote the snapshot in the middle of it. */
  readonly original: ReadonlyArray<number>
  /**
   * The counted replica that is removed next, or the learner that is counted next. The leader commits by a joint quorum: a record
   * also needs a majority of the set that results from this change (rule 36).
   */
  readonly pending: number
  /** A majority of the counted replicas holds every committed record, and no leader can commit without such a majority. */
  readonly settled: boolean
}

export const pendingOf = ({ move }: PartitionImage): number => move?.pending ?? NO_NODE

/** A reassignment finishes only when its last set is settled. */
export const isSettled = ({ move, target }: PartitionImage): boolean => move?.settled ?? target.length === 0

/** Empty if no reassignment is in progress, or if its original replicas are unknown. */
export const originalOf = ({ move }: PartitionImage): ReadonlyArray<number> => move?.original ?? []

/** The state after `op`. `changed`: the node that `op` counts or removes from the counted replicas, if any. */
export const moveAfter = (before: PartitionImage, op: PartitionOp, changed: number | undefined): Move | undefined => {
  if ((op.target ?? before.target).length === 0) return undefined
  const original = before.target.length === 0 ? before.replicas : originalOf(before)
  if (changed !== undefined) return { original, pending: NO_NODE, settled: changed === pendingOf(before) }
  const pending = op.pending ?? pendingOf(before)
  const isReplica = (op.replicas ?? before.replicas).includes(pending)
  return { original, pending: isReplica ? pending : NO_NODE, settled: isSettled(before) }
}
