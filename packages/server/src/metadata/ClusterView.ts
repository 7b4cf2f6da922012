/**
 * Converts the brokers and partitions of a metadata image (a node's view of the cluster metadata) to the form that
 * clients see.
 *
 * A broker without an advertised address is invisible to clients: it is never listed, and the partitions that it leads
 * appear leaderless. Fenced brokers are not live, and their replicas count as offline. A client sees only the
 * addresses of the listener that it connected through, so it does not see a broker that has no listener of that name.
 */
import { listedReplicasOf } from "@chronik-effect/core/metadata/ListedReplicas.ts"
import type { BrokerImage, MetadataImage, PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { EndpointImage } from "@chronik-effect/core/model/Registration.ts"

/** The `AclOperation` bits of all operations on the resource type. Without an authorizer, all are allowed. */
export const TOPIC_OPERATIONS = bits(3, 4, 5, 6, 7, 8, 10, 11)
export const CLUSTER_OPERATIONS = bits(5, 7, 8, 9, 10, 11, 12)
/** The value of an authorized operations field that the client did not request. */
export const OPERATIONS_NOT_REQUESTED = -2147483648

function bits(...operations: ReadonlyArray<number>): number {
  return operations.reduce((sum, operation) => sum | (1 << operation), 0)
}

export interface BrokerView {
  readonly nodeId: number
  readonly endpoint: EndpointImage
  readonly rack: string | null
  readonly fenced: boolean
}

/** Returns the broker's endpoint for a listener, or its first endpoint if no listener is given. */
export const endpointOf = ({ endpoints }: BrokerImage, listener: string | undefined): EndpointImage | undefined =>
  listener === undefined ? endpoints[0] : endpoints.find((endpoint) => endpoint.listener === listener)

const viewOf = (broker: BrokerImage, listener: string | undefined): ReadonlyArray<BrokerView> => {
  const endpoint = endpointOf(broker, listener)
  return endpoint === undefined ? [] : [{ nodeId: broker.nodeId, endpoint, rack: broker.rack, fenced: broker.fenced }]
}

/** Returns the brokers that clients may connect to, sorted by id. */
export const liveBrokerViews = (image: MetadataImage, listener?: string): ReadonlyArray<BrokerView> =>
  image.liveBrokers().flatMap((broker) => viewOf(broker, listener))

/** Returns all brokers, including fenced brokers, sorted by id. */
export const allBrokerViews = (image: MetadataImage, listener?: string): ReadonlyArray<BrokerView> =>
  [...image.brokers.values()].sort((a, b) => a.nodeId - b.nodeId).flatMap((broker) => viewOf(broker, listener))

/**
 * Returns the registered brokers that have no endpoint for this listener, which usually means that their configuration
 * lacks it.
 */
export const brokersWithout = (image: MetadataImage, listener: string): ReadonlySet<number> =>
  new Set(
    [...image.brokers.values()]
      .filter((broker) => endpointOf(broker, listener) === undefined)
      .map(({ nodeId }) => nodeId)
  )

const NO_NODES: ReadonlySet<number> = new Set()

export const nodeIds = (brokers: ReadonlyArray<BrokerView>): ReadonlySet<number> =>
  new Set(brokers.map((broker) => broker.nodeId))

/** The fields that Metadata and DescribeTopicPartitions share. */
export interface PartitionView {
  readonly errorCode: number
  readonly partitionIndex: number
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly replicaNodes: ReadonlyArray<number>
  readonly isrNodes: ReadonlyArray<number>
  readonly offlineReplicas: ReadonlyArray<number>
}

/**
 * Returns a partition as clients see it. `hidden` holds the brokers that lack the client's listener. If the leader is
 * among them, the partition gets LISTENER_NOT_FOUND.
 */
export const partitionView = (
  partition: PartitionImage,
  live: ReadonlySet<number>,
  hidden: ReadonlySet<number> = NO_NODES
): PartitionView => {
  const { replicas } = listedReplicasOf(partition)
  const led = live.has(partition.leader)
  const missing = hidden.has(partition.leader) ? ErrorCode.LISTENER_NOT_FOUND : ErrorCode.LEADER_NOT_AVAILABLE
  return {
    errorCode: led ? ErrorCode.NONE : missing,
    partitionIndex: partition.partition,
    leaderId: led ? partition.leader : -1,
    leaderEpoch: partition.leaderEpoch,
    replicaNodes: replicas,
    isrNodes: partition.isr,
    offlineReplicas: replicas.filter((node) => !live.has(node))
  }
}

/**
 * Returns the node that clients should send admin requests to. Every node accepts them, so this node reports itself if
 * it is listed.
 */
export const controllerId = (nodeId: number, brokers: ReadonlyArray<BrokerView>): number =>
  brokers.some((broker) => broker.nodeId === nodeId) ? nodeId : (brokers[0]?.nodeId ?? -1)
