/**
 * DescribeQuorum (key 55): returns the leader, voters and observers of the metadata log, and the progress of each. Only
 * partition 0 of `__cluster_metadata` has a quorum.
 *
 * Versions: v1 timestamps; v2 directory ids, error messages and endpoints.
 *
 * Only the leader knows every replica's progress, so any other node connects to the leader as a Kafka client and
 * forwards the request. If the leader does not respond, the node returns its own view: its own log end offset, and -1
 * (unknown) for the others. A standalone node is a quorum of one.
 * @see KIP-595, KIP-836, KIP-853
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import {
  DescribeQuorumApi,
  type DescribeQuorumRequest,
  type DescribeQuorumResponse
} from "@chronik-effect/core/protocol/messages/55_DescribeQuorum.ts"
import type { Member } from "@chronik-effect/core/raft/Entry.ts"
import { Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { allBrokerViews } from "../../metadata/ClusterView.ts"
import { MetadataLog, type QuorumState } from "../../metadata/MetadataLog.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { ClusterPeers } from "../../peer/PeerRpc.ts"
import type { NodeAccess } from "../../security/NodeClient.ts"
import type { Handler } from "../request/Handler.ts"

type PartitionResponse = Partially<DescribeQuorumResponse["topics"][number]["partitions"][number]>
type ReplicaState = NonNullable<PartitionResponse["currentVoters"]>[number]

const METADATA_TOPIC = "__cluster_metadata"
const UNKNOWN = -1
/** The first version with directory ids and endpoints. */
const DIRECTORIES_FROM = 2
/** The client id of forwarded requests. A request with this id is never forwarded again, which prevents loops. */
const FORWARDER = "chronik-quorum"
const LEADER_MS_MAX = 1_000

export const make = Effect.gen(function* () {
  const log = yield* MetadataLog
  const store = yield* MetadataStore
  const { nodeId } = yield* NodeConfig
  // Imported lazily, because startup does not need it.
  const context = yield* Effect.context<NodeConfig | ClusterPeers>()
  const access = yield* Effect.cached(
    Effect.flatMap(
      Effect.promise(() => import("../../security/NodeClient.ts")),
      ({ makeNodeAccess }) => Effect.provideContext(makeNodeAccess(), context)
    )
  )
  const clock = yield* Effect.clockWith(Effect.succeed)
  const localResponse = ({ topics }: DescribeQuorumRequest, apiVersion: number): Partially<DescribeQuorumResponse> => {
    const quorum = log.quorum()
    const nowMs = clock.currentTimeMillisUnsafe()
    const isKnown = (topic: string, partition: number) => topic === METADATA_TOPIC && partition === 0
    const includesMetadataLog = topics.some(({ topicName, partitions }) =>
      partitions.some(({ partitionIndex }) => isKnown(topicName, partitionIndex))
    )
    return {
      errorCode: ErrorCode.NONE,
      topics: topics.map(({ topicName, partitions }) => ({
        topicName,
        partitions: partitions.map(({ partitionIndex }) =>
          isKnown(topicName, partitionIndex)
            ? responseOf(quorum, nowMs, apiVersion)
            : unknown(partitionIndex, apiVersion)
        )
      })),
      ...(apiVersion < DIRECTORIES_FROM || !includesMetadataLog ? {} : { nodes: nodesOf(quorum, store) })
    }
  }
  const handler: Handler<DescribeQuorumRequest, DescribeQuorumResponse> = {
    api: DescribeQuorumApi,
    handle: (request, { apiVersion, clientId }) =>
      Effect.suspend(() => {
        const here = Effect.sync(() => localResponse(request, apiVersion))
        const leader = log.quorum().leader?.node
        const broker = allBrokerViews(store.image()).find((broker) => broker.nodeId === leader)
        if (leader === nodeId || broker === undefined || clientId === FORWARDER) return here
        return forwardToLeader({ nodeId: broker.nodeId, ...broker.endpoint }, access, request, apiVersion).pipe(
          Effect.catch(() => here)
        )
      })
  }
  return handler
})

const forwardToLeader = Effect.fnUntraced(function* (
  leader: Parameters<NodeAccess["reach"]>[0],
  makeAccess: Effect.Effect<NodeAccess>,
  request: DescribeQuorumRequest,
  apiVersion: number
) {
  // Imported lazily, because startup does not need it.
  const { connect } = yield* Effect.promise(() => import("@chronik-effect/client/connection/Connection.ts"))
  const { reach, ...access } = yield* makeAccess
  const { host, port } = reach(leader)
  const connection = yield* connect({ host, port, clientId: FORWARDER, timeoutMs: LEADER_MS_MAX, ...access })
  return yield* connection.requestIn(DescribeQuorumApi, apiVersion, request)
}, Effect.scoped)

const responseOf = (quorum: QuorumState, nowMs: number, apiVersion: number): PartitionResponse => {
  const { leader, configuration } = quorum
  const leaderEnd = leader === undefined ? undefined : quorum.endOffsetOf(leader)
  const stateOf = (member: Member): ReplicaState => {
    const endOffset = quorum.endOffsetOf(member)
    const caughtUp = endOffset !== undefined && leaderEnd !== undefined && endOffset >= leaderEnd
    return {
      replicaId: member.node,
      ...(apiVersion < DIRECTORIES_FROM ? {} : { replicaDirectoryId: member.directoryId }),
      logEndOffset: endOffset ?? UNKNOWN,
      lastFetchTimestamp: caughtUp ? nowMs : UNKNOWN,
      lastCaughtUpTimestamp: caughtUp ? nowMs : UNKNOWN
    }
  }
  return {
    partitionIndex: 0,
    errorCode: ErrorCode.NONE,
    leaderId: leader?.node ?? UNKNOWN,
    leaderEpoch: quorum.term,
    highWatermark: quorum.committedOffset,
    currentVoters: configuration.voters.map(stateOf),
    observers: configuration.learners.map(stateOf)
  }
}

const unknown = (partitionIndex: number, apiVersion: number): PartitionResponse => ({
  partitionIndex,
  errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ...(apiVersion < DIRECTORIES_FROM ? {} : { errorMessage: `Only partition 0 of ${METADATA_TOPIC} has a quorum.` })
})

/** Returns the members' client endpoints. Their peer ports do not speak the Kafka protocol. */
const nodesOf = ({ configuration }: QuorumState, store: MetadataStore["Service"]): DescribeQuorumResponse["nodes"] => {
  const members = new Set([...configuration.voters, ...configuration.learners].map(({ node }) => node))
  return allBrokerViews(store.image())
    .filter(({ nodeId }) => members.has(nodeId))
    .map(({ nodeId, endpoint }) => ({
      nodeId,
      listeners: [{ name: endpoint.listener, host: endpoint.host, port: endpoint.port }]
    }))
}
