/**
 * A partition's replicas as clients and operators see them (KIP-455).
 *
 * The controller changes one replica at a time, and a partition may wait for its turn. None of that shows here: from
 * the start of a reassignment to its end, the replicas are the whole target in its order, followed by the replicas to
 * remove. Only the leader and the in-sync set say which of them hold the records.
 */
import type { PartitionImage } from "./MetadataImage.ts"
import { isSetConfirmed, originalOf } from "./ReassignmentState.ts"
import { countedReplicas } from "./Replicas.ts"

/** Invariant: `replicas` without `removing` is the target, and `adding` is a subset of the target. */
export interface ListedReplicas {
  readonly replicas: ReadonlyArray<number>
  readonly adding: ReadonlyArray<number>
  readonly removing: ReadonlyArray<number>
}

const NO_NODES: ReadonlyArray<number> = []

const countedNodes = (partition: PartitionImage): ReadonlyArray<number> =>
  countedReplicas(partition).map(({ node }) => node)

const sortedWithout = (nodes: ReadonlyArray<number>, others: ReadonlyArray<number>): ReadonlyArray<number> =>
  [...new Set(nodes)].filter((node) => !others.includes(node)).sort((a, b) => a - b)

export const listedReplicasOf = (partition: PartitionImage): ListedReplicas => {
  const { replicas, target } = partition
  if (target.length === 0) return { replicas, adding: NO_NODES, removing: NO_NODES }
  const counted = countedNodes(partition)
  // A stored reassignment may lack the original replicas.
  const original = originalOf(partition).length > 0 ? originalOf(partition) : counted
  // After a cancellation or a new target, a replica of the previous target may have to go as well.
  const removing = sortedWithout([...original, ...counted], target)
  return { replicas: [...target, ...removing], adding: sortedWithout(target, original), removing }
}

/** Returns the first of the listed replicas. */
export const preferredReplicaOf = ({ replicas, target }: PartitionImage): number => target[0] ?? replicas[0]!

/**
 * Returns whether a reassignment is in progress. A new order of the same replicas takes effect at once, and so does a
 * cancellation that has nothing to undo. The repair of a replica is in progress, although it adds and removes no node.
 */
export const isMoving = (partition: PartitionImage): boolean => {
  if (partition.target.length === 0) return false
  const { adding, removing } = listedReplicasOf(partition)
  const lacksReplica = countedNodes(partition).length < partition.target.length
  return adding.length + removing.length > 0 || lacksReplica || !isSetConfirmed(partition)
}
