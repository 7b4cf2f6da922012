/**
 * Client calls for the whole cluster: the state of nodes and partitions, leader elections and reassignments.
 *
 * They use standard Kafka APIs (DescribeCluster, Metadata, DescribeQuorum, ListPartitionReassignments). Information
 * that a cluster does not offer is omitted, not guessed.
 */

import { clientAuthOf, isOpen } from "@chronik-effect/core/config/ListenerConfig.ts"
import { type PlacedPartition, spread } from "@chronik-effect/core/metadata/Spread.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny, toBroker } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import {
  AlterPartitionReassignmentsApi,
  type AlterPartitionReassignmentsRequest
} from "@chronik-effect/core/protocol/messages/45_AlterPartitionReassignments.ts"
import { ListPartitionReassignmentsApi } from "@chronik-effect/core/protocol/messages/46_ListPartitionReassignments.ts"
import { DescribeQuorumApi } from "@chronik-effect/core/protocol/messages/55_DescribeQuorum.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { UnregisterBrokerApi } from "@chronik-effect/core/protocol/messages/64_UnregisterBroker.ts"
import { onCluster } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError, errorIn } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import type { Place } from "../connection/Leaders.ts"
import { askingFirst } from "./AskingFirst.ts"
import { describeConfigs } from "./ConfigAdmin.ts"
import { lacksAt } from "./Permitted.ts"

export interface NodeStatus {
  readonly node: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
  /** Whether the controller receives the node's heartbeats. */
  readonly alive: boolean
  readonly leads: number
  readonly replicas: number
}

export interface PartitionStatus {
  readonly topic: string
  readonly partition: number
  /** The leader's node id, or -1 if there is no leader. */
  readonly leader: number
  readonly replicas: ReadonlyArray<number>
  readonly inSync: ReadonlyArray<number>
}

export interface Reassignment {
  readonly topic: string
  readonly partition: number
  readonly adding: ReadonlyArray<number>
  readonly removing: ReadonlyArray<number>
}

export interface ClusterStatus {
  readonly clusterId: string
  /** The controller's node id, or -1 if there is currently no controller. */
  readonly controller: number
  readonly nodes: ReadonlyArray<NodeStatus>
  readonly topics: number
  readonly partitions: ReadonlyArray<PartitionStatus>
  /** Reassignments in progress, or null if the cluster does not report them. */
  readonly moves: ReadonlyArray<Reassignment> | null
}

const FENCED_FROM = 2

const describe = Effect.fnUntraced(function* (connection: Connection) {
  const version = connection.versionOf(DescribeClusterApi)
  if (typeof version !== "number") return yield* version
  const asked = version >= FENCED_FROM ? { includeFencedBrokers: true } : {}
  const response = yield* connection.requestIn(DescribeClusterApi, version, asked)
  if (response.errorCode !== ErrorCode.NONE) {
    return yield* brokerError(response.errorCode, "Describing the cluster", response.errorMessage)
  }
  return response
})

export const fencedNodes = (client: KafkaClient): Effect.Effect<ReadonlyArray<number>, ClientError> =>
  Effect.map(client.at(toAny(), describe), ({ brokers }) =>
    brokers.filter(({ isFenced }) => isFenced).map(({ brokerId }) => brokerId)
  )

/** Returns the number of nodes, including those that are down. An old broker reports only the nodes that are up. */
export const nodeCount = (client: KafkaClient): Effect.Effect<number, ClientError> =>
  client.at(toAny(), (connection) =>
    typeof connection.versionOf(DescribeClusterApi) === "number"
      ? Effect.map(describe(connection), ({ brokers }) => brokers.length)
      : Effect.map(client.metadata([]), ({ brokers }) => brokers.length)
  )

/** Returns the leader of the metadata log. The controller id that brokers report to clients may be any broker. */
const controllerOf = Effect.fnUntraced(function* (connection: Connection) {
  const version = connection.versionOf(DescribeQuorumApi)
  if (typeof version !== "number" || (yield* lacksAt(connection, onCluster("DESCRIBE")))) return undefined
  const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }]
  const response = yield* connection.requestIn(DescribeQuorumApi, version, { topics })
  return response.topics[0]?.partitions[0]?.leaderId
})

/** Returns the reassignments in progress, or null if the cluster does not report them to this user. */
export const listReassignments = Effect.fnUntraced(function* (
  connection: Connection
): Effect.fn.Return<ReadonlyArray<Reassignment> | null, ClientError> {
  const version = connection.versionOf(ListPartitionReassignmentsApi)
  if (typeof version !== "number" || (yield* lacksAt(connection, onCluster("DESCRIBE")))) return null
  const response = yield* connection.requestIn(ListPartitionReassignmentsApi, version, { topics: null })
  if (response.errorCode !== ErrorCode.NONE) return null
  return response.topics.flatMap(({ name, partitions }) =>
    partitions.map(
      ({ partitionIndex, addingReplicas, removingReplicas }): Reassignment => ({
        topic: name,
        partition: partitionIndex,
        adding: addingReplicas,
        removing: removingReplicas
      })
    )
  )
})

export const clusterStatus = (client: KafkaClient): Effect.Effect<ClusterStatus, ClientError> =>
  client.retry(() =>
    Effect.gen(function* () {
      // Fetch the metadata first: that call finds out which brokers are disconnected from the controller, so that
      // `client.any` avoids them.
      const { topics } = yield* client.metadata(null)
      const connection = yield* client.any
      const cluster = yield* describe(connection)
      const controller = yield* controllerOf(connection)
      const moves = yield* listReassignments(connection)
      const partitions = topics.flatMap((topic) =>
        topic.partitions.map(
          (partition): PartitionStatus => ({
            topic: topic.name ?? topic.topicId,
            partition: partition.partitionIndex,
            leader: partition.leaderId,
            replicas: partition.replicaNodes,
            inSync: partition.isrNodes
          })
        )
      )
      const nodes = cluster.brokers.map(
        ({ brokerId, host, port, rack, isFenced }): NodeStatus => ({
          node: brokerId,
          host,
          port,
          rack,
          alive: !isFenced,
          leads: partitions.filter(({ leader }) => leader === brokerId).length,
          replicas: partitions.filter(({ replicas }) => replicas.includes(brokerId)).length
        })
      )
      return {
        clusterId: cluster.clusterId,
        controller: controller ?? cluster.controllerId,
        nodes: nodes.sort((a, b) => a.node - b.node),
        topics: topics.length,
        partitions,
        moves
      }
    })
  )

/** Returns a lookup of a partition's reassignment. */
export const movesByPartition = (moves: ClusterStatus["moves"]): ((place: Place) => Reassignment | undefined) =>
  byPartition(moves ?? [])

/** Returns a function that finds a partition's item without allocating. */
export const byPartition = <A extends Place>(items: Iterable<A>): ((place: Place) => A | undefined) => {
  const topics = new Map<string, Map<number, A>>()
  for (const one of items)
    topics.set(one.topic, (topics.get(one.topic) ?? new Map<number, A>()).set(one.partition, one))
  return ({ topic, partition }) => topics.get(topic)?.get(partition)
}

/** Returns the replicas that a partition has once its reassignment ends. `listed` may have been read before it began. */
export const settledReplicas = (
  listed: ReadonlyArray<number>,
  move: Reassignment | undefined
): ReadonlyArray<number> =>
  move === undefined
    ? listed
    : [...new Set([...listed, ...move.adding])].filter((node) => !move.removing.includes(node))

/** Returns the partitions with their `settledReplicas`. */
export const settledPartitions = ({
  partitions,
  moves
}: Pick<ClusterStatus, "partitions" | "moves">): ReadonlyArray<PartitionStatus> => {
  const moveOf = movesByPartition(moves)
  return partitions.map((one) => ({ ...one, replicas: settledReplicas(one.replicas, moveOf(one)) }))
}

/** The timeout per node. A node that does not respond is reported by other checks. */
const LISTENERS_MS_MAX = 2_000

/**
 * Returns the listeners (`NAME://host:port`) that accept unauthenticated clients from other hosts. Nodes that are down
 * or do not report their configs are skipped.
 */
export const openListeners = (
  client: KafkaClient,
  nodes: ReadonlyArray<NodeStatus>
): Effect.Effect<ReadonlyArray<{ readonly node: number; readonly listener: string }>> =>
  Effect.map(
    Effect.forEach(
      nodes.filter(({ alive }) => alive),
      ({ node }) =>
        describeConfigs(client, { kind: "broker", name: String(node) }).pipe(
          askingFirst,
          Effect.map((configs) => {
            const of = (name: string) => configs.find((config) => config.name === name)?.value ?? ""
            return listenersIn(of)
              .filter((one) => isOpen(one, one.clientAuth))
              .map(({ listener }) => ({ node, listener }))
          }),
          Effect.timeoutOrElse({ duration: LISTENERS_MS_MAX, orElse: () => Effect.succeed([]) }),
          Effect.orElseSucceed(() => [])
        ),
      { concurrency: 8 }
    ),
    (found) => found.flat()
  )

/** Returns the listeners in a broker's configs. */
export const listenersIn = (
  of: (name: string) => string
): ReadonlyArray<Readonly<Record<"listener" | "host" | "protocol" | "clientAuth", string>>> => {
  const protocols = new Map(
    of("listener.security.protocol.map")
      .split(",")
      .map((pair) => pair.split(":") as [string, string])
  )
  return of("listeners")
    .split(",")
    .map((listener) => {
      const [, name = "", host = ""] = /^(.*?):\/\/\[?(.*?)\]?:\d+$/.exec(listener) ?? []
      const protocol = protocols.get(name) ?? name
      return { listener, host, protocol, clientAuth: clientAuthOf({ text: of }, { name, protocol }) }
    })
}

/**
 * Elects the preferred (first) replica of each partition as its leader. Returns the partitions for which that failed.
 */
export const electPreferred = Effect.fn("ClusterAdmin.electPreferred")(
  (client: KafkaClient): Effect.Effect<ReadonlyArray<Rejected>, ClientError> =>
    client.send(
      ElectLeadersApi,
      { electionType: 0, topicPartitions: null, timeoutMs: client.timeoutMs },
      (response) =>
        errorIn(response, "Electing leaders", [onCluster("ALTER")]) ??
        response.replicaElectionResults.flatMap(({ topic, partitionResult }) =>
          partitionResult
            .filter(({ errorCode }) => errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.ELECTION_NOT_NEEDED)
            .map(({ partitionId, errorCode, errorMessage }) => rejectedOf(topic, partitionId, errorCode, errorMessage))
        )
    )
)

/** Unregisters a node that will not return. Fails if the node is up or still has replicas. */
export const unregisterNode = Effect.fn("ClusterAdmin.unregisterNode")(
  (client: KafkaClient, node: number): Effect.Effect<void, ClientError> =>
    client.send(
      UnregisterBrokerApi,
      { brokerId: node },
      (response) => errorIn(response, `Unregistering node ${node}`),
      {
        waitMs: client.timeoutMs
      }
    )
)

export interface Rejected {
  readonly topic: string
  readonly partition: number
  readonly reason: string
}

const rejectedOf = (topic: string, partition: number, errorCode: number, message: string | null): Rejected => ({
  topic,
  partition,
  reason: message ?? errorName(errorCode)
})

/**
 * Reassigns partitions of a topic to these replicas; the first is the preferred leader. Null cancels a reassignment.
 */
export const reassign = Effect.fn("ClusterAdmin.reassign")(
  (
    client: KafkaClient,
    topic: string,
    partitions: ReadonlyArray<number>,
    replicas: ReadonlyArray<number> | null
  ): Effect.Effect<ReadonlyArray<Rejected>, ClientError> =>
    reassignAll(client, [
      { name: topic, partitions: partitions.map((partitionIndex) => ({ partitionIndex, replicas })) }
    ])
)

/**
 * Cancels the reassignments of these partitions. `cancelled` lists the partitions that had one; the others are not an
 * error.
 */
export const cancelReassignments = (
  client: KafkaClient,
  topic: string,
  partitions: ReadonlyArray<number>
): Effect.Effect<{ cancelled: ReadonlyArray<number>; refused: ReadonlyArray<Rejected> }, ClientError> => {
  const asked = partitions.map((partitionIndex) => ({ partitionIndex, replicas: null }))
  return Effect.map(alterReassignments(client, [{ name: topic, partitions: asked }]), (results) => ({
    cancelled: results.filter(({ errorCode }) => errorCode === ErrorCode.NONE).map((one) => one.partitionIndex),
    refused: rejectionsOf(results.filter(({ errorCode }) => errorCode !== ErrorCode.NO_REASSIGNMENT_IN_PROGRESS))
  }))
}

/** Like `cancelReassignments`, but returns only the rejections. */
export const stopReassignments = (
  client: KafkaClient,
  topic: string,
  partitions: ReadonlyArray<number>
): Effect.Effect<ReadonlyArray<Rejected>, ClientError> =>
  Effect.map(cancelReassignments(client, topic, partitions), ({ refused: rejected }) => rejected)

type RequestedTopic = AlterPartitionReassignmentsRequest["topics"][number]

interface ReassignmentResult {
  readonly name: string
  readonly partitionIndex: number
  readonly errorCode: number
  readonly errorMessage: string | null
}

const rejectionsOf = (results: ReadonlyArray<ReassignmentResult>): ReadonlyArray<Rejected> =>
  results
    .filter(({ errorCode }) => errorCode !== ErrorCode.NONE)
    .map(({ name, partitionIndex, errorCode, errorMessage }) =>
      rejectedOf(name, partitionIndex, errorCode, errorMessage)
    )

const reassignAll = (
  client: KafkaClient,
  topics: ReadonlyArray<RequestedTopic>
): Effect.Effect<ReadonlyArray<Rejected>, ClientError> => Effect.map(alterReassignments(client, topics), rejectionsOf)

const alterReassignments = (
  client: KafkaClient,
  topics: ReadonlyArray<RequestedTopic>
): Effect.Effect<ReadonlyArray<ReassignmentResult>, ClientError> =>
  client.send(
    AlterPartitionReassignmentsApi,
    { timeoutMs: client.timeoutMs, topics },
    (response) =>
      errorIn(response, `Reassigning partitions of ${topics.map(({ name }) => name).join(", ")}`) ??
      response.responses.flatMap(({ name, partitions }) => partitions.map((result) => ({ name, ...result })))
  )

/** The result of balancing replicas. */
export interface Spreading {
  readonly moves: ReadonlyArray<PlacedPartition>
  readonly refused: ReadonlyArray<Rejected>
}

/** The maximum number of reassignments per request, because a controller processes them one by one. */
const REASSIGNMENTS_PER_REQUEST = 500

export interface SpreadScope {
  readonly topic: string
  readonly factor: number
}

/** Returns what `spreadReplicas` would do. */
export function spreadOf(
  { nodes, partitions, moves: inProgress }: ClusterStatus,
  only?: SpreadScope,
  planned?: ReadonlyArray<PlacedPartition>
): Spreading {
  const moveOf = movesByPartition(inProgress)
  const selected = partitions.filter(({ topic }) => only === undefined || only.topic === topic)
  const idle = selected.filter((one) => moveOf(one) === undefined)
  const live = nodes.filter(({ alive }) => alive)
  return {
    moves: planned ?? spread(live, idle, only === undefined ? undefined : () => only.factor),
    refused: only === undefined ? [] : selected.flatMap((one) => conflictOf(one, moveOf(one), only.factor))
  }
}

/**
 * Balances the replicas across the nodes that are up or, with `only`, changes the replication factor of one topic.
 * Partitions that are already being reassigned are skipped, and are reported as rejected if they will end up with a
 * different replication factor. Returns once the cluster has accepted the reassignments; the records are copied
 * afterward. With `planned`, it makes exactly those moves.
 */
export const spreadReplicas = (
  client: KafkaClient,
  only?: SpreadScope,
  planned?: ReadonlyArray<PlacedPartition>
): Effect.Effect<Spreading, ClientError> =>
  Effect.gen(function* () {
    const { moves, refused: rejected } = spreadOf(yield* clusterStatus(client), only, planned)
    return { moves, refused: [...rejected, ...(yield* startMoves(client, moves))] }
  })

/** Reassigns each partition to its replicas, and returns the rejections. */
export const startMoves = (
  client: KafkaClient,
  moves: ReadonlyArray<PlacedPartition>
): Effect.Effect<ReadonlyArray<Rejected>, ClientError> =>
  Effect.gen(function* () {
    const rejected: Array<Rejected> = []
    for (let from = 0; from < moves.length; from += REASSIGNMENTS_PER_REQUEST) {
      rejected.push(...(yield* reassignAll(client, byTopic(moves.slice(from, from + REASSIGNMENTS_PER_REQUEST)))))
    }
    return rejected
  })

/** Returns a rejection if a reassignment in progress will end with a replication factor other than `factor`. */
const conflictOf = (
  { topic, partition, replicas }: PartitionStatus,
  move: Reassignment | undefined,
  factor: number
): Array<Rejected> => {
  const count = settledReplicas(replicas, move).length
  if (move === undefined || count === factor) return []
  const reason =
    `It is being reassigned to ${count} ${count === 1 ? "replica" : "replicas"}. Try again when that ` +
    "reassignment has finished, or cancel it."
  return [{ topic, partition, reason }]
}

const byTopic = (moves: ReadonlyArray<PlacedPartition>): ReadonlyArray<RequestedTopic> => {
  const topics = new Map<string, Array<RequestedTopic["partitions"][number]>>()
  for (const { topic, partition: partitionIndex, replicas } of moves) {
    topics.getOrInsert(topic, []).push({ partitionIndex, replicas })
  }
  return [...topics].map(([name, partitions]) => ({ name, partitions }))
}

/** Describes the first log directory of a node. A chronik-effect node has only one. */
export const describeLogDir = (client: KafkaClient, node: number) =>
  client.send(
    DescribeLogDirsApi,
    { topics: null },
    (response) =>
      errorIn(response.errorCode ? response : response.results[0], `Describing the data directory of node ${node}`, [
        onCluster("DESCRIBE")
      ]) ?? response.results[0]!,
    { to: toBroker(node) }
  )
