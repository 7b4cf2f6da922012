/** What the metadata image says to one replica: its assignment, as the machine takes it. */
import type { MetadataImage, PartitionImage } from "../metadata/MetadataImage.ts"
import { NO_NODE, pendingOf } from "../metadata/Move.ts"
import { countedReplicas, learners } from "../metadata/Replicas.ts"
import { storesRecords } from "../metadata/SickNodes.ts"
import type { Assignment } from "../replication/Assignment.ts"

/** `min.insync.replicas` cannot ask for more replicas than the partition has, or is on its way to: one that was lost counts. */
const minInSyncOf = ({ replicas, target }: PartitionImage, configured: number): number =>
  Math.min(configured, Math.max(replicas.length, target.length))

export const assignmentOf = (
  image: MetadataImage,
  partition: PartitionImage,
  self: { readonly node: number; readonly incarnation: number },
  minInSync: number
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
    // Rule 19: not in an epoch from before this process.
    mayLead:
      broker !== undefined && broker.incarnation === self.incarnation && partition.electedAt > broker.registeredAt
  }
}

/** A fence changes the in-sync sets of thousands of partitions, which is no news to their replicas. */
export const isPlacedAlike = (a: PartitionImage, b: PartitionImage): boolean =>
  a.leaderEpoch === b.leaderEpoch &&
  a.configVersion === b.configVersion &&
  a.replicas === b.replicas &&
  a.directories === b.directories &&
  a.adding === b.adding

/** Nodes that are in sync with no leader: fenced or sick. */
export const fencedIn = ({ brokers }: MetadataImage): ReadonlySet<number> =>
  new Set([...brokers.values()].filter((broker) => !storesRecords(broker)).map(({ nodeId }) => nodeId))
