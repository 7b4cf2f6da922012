/**
 * Whether the cluster can refill a node whose data directory is damaged, and when it has.
 *
 * The node gives up all of its replicas at once. That loses nothing only if every other counted replica of each of its partitions is
 * healthy: a committed record may be on this node and on any one of them.
 */
import type { ReplicaId } from "../replication/Frame.ts"
import type { MetadataImage, PartitionImage } from "./MetadataImage.ts"
import { countedReplicas, isLive } from "./Replicas.ts"
import { isSick } from "./SickNodes.ts"

export interface Obstacle {
  /** Complete sentences: what is in the way, and what to do. */
  readonly reason: string
  /** Waiting does not help. */
  readonly isFinal: boolean
}

export interface RefillPlan {
  readonly obstacle: Obstacle | null
  /** Of the partitions that have a replica on the node. */
  readonly streams: ReadonlyArray<number>
  /** The nodes with their other replicas. Only each of them knows whether its own have failed. */
  readonly sources: ReadonlyArray<number>
}

/** `hasFailed`: of the replicas of the node that makes the plan. */
export const planRefill = (
  image: MetadataImage,
  { node, directoryId }: ReplicaId,
  hasFailed: (source: number, topic: string, partition: number) => boolean
): RefillPlan => {
  const { brokers } = image
  const streams: Array<number> = []
  const sources = new Set<number>()
  const refuse = (reason: string, isFinal: boolean) => ({ obstacle: { reason, isFinal }, streams: [], sources: [] })
  if (brokers.get(node)?.directoryId !== directoryId) {
    return refuse(`The cluster does not know this directory as that of node ${node}. Check --data-dir.`, true)
  }
  let reason = isLive(brokers, { node, directoryId })
    ? `The controller still takes node ${node} for running. Stop any other process with this node ID.`
    : undefined
  for (const { name, partitions } of image.topics()) {
    for (const placed of partitions) {
      if (!placed.replicas.includes(node)) continue
      const others = countedReplicas(placed).filter((one) => one.node !== node)
      if (others.length === 0) {
        return refuse(
          `It holds the only replica of ${name}-${placed.partition}. Restore the data directory from a backup, or delete that topic and start the node again.`,
          true
        )
      }
      for (const other of others) {
        sources.add(other.node)
        const isHealthy =
          isLive(brokers, other) && !isSick(brokers, other.node) && !hasFailed(other.node, name, placed.partition)
        if (isHealthy) continue
        reason ??= `The replica of ${name}-${placed.partition} on node ${other.node} is not healthy, so this node may hold the last copy of some records. Repair node ${other.node}, then start this node again.`
      }
      streams.push(placed.stream)
    }
  }
  return reason === undefined ? { obstacle: null, streams, sources: [...sources] } : refuse(reason, false)
}

/** `source-lost`: since the plan was made, a partition has gone on without records that the old files may hold. */
export type RefillState = "copying" | "whole" | "source-lost"

/** `self`: the node with its new directory. `since`: end offset of the metadata from which the plan was made. */
export const refillState = (
  image: MetadataImage,
  self: ReplicaId,
  streams: ReadonlySet<number>,
  since: number
): RefillState => {
  let state: RefillState = "whole"
  for (const { partitions } of image.topics()) {
    for (const placed of partitions) {
      if (!streams.has(placed.stream)) continue
      if (placed.unclean && placed.electedAt > since) return "source-lost"
      if (!isWhole(placed, self)) state = "copying"
    }
  }
  return state
}

/** The new copy is counted, or the partition has settled on other nodes. */
const isWhole = (placed: PartitionImage, { node, directoryId }: ReplicaId): boolean =>
  placed.replicas.includes(node)
    ? countedReplicas(placed).some((one) => one.node === node && one.directoryId === directoryId)
    : placed.target.length === 0
