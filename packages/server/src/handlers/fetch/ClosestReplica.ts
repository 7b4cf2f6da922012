/**
 * Selects the replica that a consumer should read from (KIP-392): a replica in the consumer's rack that has the
 * requested offset, if there is one.
 *
 * As in Kafka, `replica.selector.class` enables this. It takes Kafka's class name, so that existing configurations
 * work. No other selector is supported.
 */
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { NodeConfig } from "../../config/NodeConfig.ts"
import type { NodeHealth } from "../../observe/NodeHealth.ts"
import type { Partition } from "../../replication/Partition.ts"

const BY_RACK = "org.apache.kafka.common.replica.RackAwareReplicaSelector"

/** Returns the node to read from instead of this one, or -1. A follower asks only if it cannot serve the offset. */
type Closest = (partition: Partition, offset: number) => number

const leader: Closest = () => -1

/** Returns a function that creates the selector for a client's rack. */
export const closestReplicas = (
  { broker, nodeId }: NodeConfig["Service"],
  image: () => MetadataImage,
  health: NodeHealth["Service"]
): ((rack: string) => Closest) => {
  if (broker.text("replica.selector.class") !== BY_RACK) return () => leader
  return (rack) => {
    if (rack === "") return leader
    return (partition, offset) => {
      // The leader may be the failed controller, and a client keeps a referral for minutes.
      if (!partition.leads && health.contact === "lost") return -1
      const node = closest(image(), partition, offset, rack)
      // The metadata of a leader that has resigned may still name it.
      return node === nodeId ? -1 : node
    }
  }
}

const closest = (image: MetadataImage, partition: Partition, offset: number, rack: string): number => {
  const described = image.topicById(partition.topicId)?.partitions[partition.partition]
  if (described === undefined) return -1
  if (!partition.leads) return described.leader
  if (offset < partition.localStartOffset) return -1
  const isInRack = (node: number) => image.brokers.get(node)?.rack === rack
  if (isInRack(described.leader)) return -1
  // A follower that lacks a committed record at the offset may have stopped receiving records.
  const endMin = offset < partition.highWatermark ? offset + 1 : offset
  let node = -1
  let bestEndOffset = -1
  for (const replica of described.isr) {
    const broker = image.brokers.get(replica)
    const end = partition.matchOffsetOf(replica)
    if (broker?.fenced !== false || !isInRack(replica) || end < endMin || end <= bestEndOffset) continue
    node = replica
    bestEndOffset = end
  }
  return node
}
