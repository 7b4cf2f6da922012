/**
 * Rebuilding a node whose data directory is corrupt: decides whether the cluster can re-replicate the node's data, and
 * when that is complete.
 *
 * The node discards all of its replicas at once. That is lossless only if, for each of its partitions, every other
 * counted replica is healthy: a committed record may exist only on this node and any one of the others.
 */
import type { ReplicaId } from "../replication/Frame.ts"
import type { MetadataImage, PartitionImage } from "./MetadataImage.ts"
import { countedReplicas, isLive } from "./Replicas.ts"
import { isSick } from "./SickNodes.ts"

export interface Obstacle {
  /** Complete sentences that describe the obstacle and what to do. */
  readonly reason: string
  /** Whether the obstacle is permanent, so that waiting does not help. */
  readonly isFinal: boolean
}

export interface RefillPlan {
  readonly obstacle: Obstacle | null
  /** The log ids of the partitions that have a replica on the node. */
  readonly streams: ReadonlyArray<number>
  /** The nodes that host the other replicas. Only each of those nodes knows whether its own replicas have failed. */
  readonly sources: ReadonlyArray<number>
}

/** Plans the rebuild of a node. `hasFailed` reports failures only for replicas on the node that runs this function. */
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
    return refuse(
      `This directory is not the one that node ${node} registered with the cluster. Check --data-dir.`,
      true
    )
  }
  let reason = isLive(brokers, { node, directoryId })
    ? `The controller still considers node ${node} to be running. Stop any other process with this node ID.`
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

/**
 * `source-lost` means that a partition had an unclean election since the plan was made, so it may lack records that the
 * old files still have.
 */
export type RefillState = "copying" | "whole" | "source-lost"

/**
 * Returns the progress of a rebuild. `self` is the node with its new directory, and `since` is the metadata end offset
 * at the time of the plan.
 */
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

/** Returns whether the new copy is counted, or the partition has finished moving to other nodes. */
const isWhole = (placed: PartitionImage, { node, directoryId }: ReplicaId): boolean =>
  placed.replicas.includes(node)
    ? countedReplicas(placed).some((one) => one.node === node && one.directoryId === directoryId)
    : placed.target.length === 0
