/** Derives a replica's assignment, the input to its state machine, from the metadata image. */
import type { MetadataImage, PartitionImage } from "../metadata/MetadataImage.ts"
import { NO_NODE, pendingOf } from "../metadata/ReassignmentState.ts"
import { countedReplicas, learners } from "../metadata/Replicas.ts"
import { hasRecords, type Tier } from "../metadata/Tiers.ts"
import { storesRecords } from "../metadata/UnhealthyNodes.ts"
import type { Assignment } from "../replication/Assignment.ts"
import type { OffsetAndEpoch } from "../replication/OffsetAndEpoch.ts"

/**
 * Caps `min.insync.replicas` at the size of the current or target replica set, whichever is larger. Using the target
 * keeps the minimum unchanged while a lost replica is being replaced.
 */
const minInSyncOf = ({ replicas, target }: PartitionImage, configured: number): number =>
  Math.min(configured, Math.max(replicas.length, target.length))

export const tierEndOf = (tier: Tier | undefined): OffsetAndEpoch | undefined =>
  tier && { epoch: hasRecords(tier) ? tier.epoch : -1, offset: tier.endOffset }

export const assignmentOf = (
  image: MetadataImage,
  partition: PartitionImage,
  self: { readonly node: number; readonly incarnation: number },
  minInSync: number,
  tier?: Tier
): Assignment => {
  const counted = countedReplicas(partition)
  const broker = image.brokers.get(self.node)
  return {
    epoch: partition.leaderEpoch,
    configVersion: partition.configVersion,
    leader: counted.find(({ node }) => node === partition.leader) ?? null,
    unclean: partition.unclean,
    counted,
    learners: learners(partition),
    pending: pendingOf(partition) === NO_NODE ? undefined : pendingOf(partition),
    minInSync: minInSyncOf(partition, minInSync),
    isr: partition.isr,
    tierEnd: tierEndOf(tier),
    // Rule 19: never lead an epoch that started before this process registered.
    mayLead:
      broker !== undefined && broker.incarnation === self.incarnation && partition.electedAt > broker.registeredAt,
    awaitsRegistration: broker?.incarnation !== self.incarnation && partition.adding.includes(self.node)
  }
}

/**
 * Returns whether two partition images give the same assignment. In-sync sets are ignored, because fencing a node
 * changes thousands of them and replicas do not need those changes.
 */
export const hasSameAssignment = (a: PartitionImage, b: PartitionImage): boolean =>
  a.leaderEpoch === b.leaderEpoch &&
  a.configVersion === b.configVersion &&
  a.replicas === b.replicas &&
  a.directories === b.directories &&
  a.adding === b.adding

/** Returns the nodes that cannot be in any in-sync set, because they are fenced or unhealthy. */
export const unavailableNodes = ({ brokers }: MetadataImage): ReadonlySet<number> =>
  new Set([...brokers.values()].filter((broker) => !storesRecords(broker)).map(({ nodeId }) => nodeId))
