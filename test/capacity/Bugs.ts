/** Applications that store something new with every request. Each function sends the requests for one new entry. */
import { ConfigOp, ConfigResource } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { JoinGroupApi } from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { LeaveGroupApi } from "@chronik-effect/core/protocol/messages/13_LeaveGroup.ts"
import { SyncGroupApi } from "@chronik-effect/core/protocol/messages/14_SyncGroup.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { CreateAclsApi } from "@chronik-effect/core/protocol/messages/30_CreateAcls.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { AlterClientQuotasApi } from "@chronik-effect/core/protocol/messages/49_AlterClientQuotas.ts"
import { AlterUserScramCredentialsApi } from "@chronik-effect/core/protocol/messages/51_AlterUserScramCredentials.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { ShareGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { batchOf } from "../support/raw/Requests.ts"
import { untilSuccess } from "../support/Until.ts"
import { CULPRIT, type SmallNodes } from "./SmallNodes.ts"

/** The topic that the groups read. */
export const TOPIC = "events"
export const PARTITIONS = 50
/** Every name that a bug makes starts with this. */
export const PREFIX = "bug-"

export interface Outcome {
  readonly errorCode: number
  /** Absent if the response has no such field. */
  readonly errorMessage?: string | null
}

export type Bug = (nodes: SmallNodes, name: string) => Promise<Outcome>

/** A name of the length of a prefixed UUID. */
export const nameOf = (label: string, index: number): string => `${PREFIX}${label}-${index}-`.padEnd(40, "x")

const range = (length: number): Array<number> => Array.from({ length }, (_, index) => index)

export const commit =
  (partitions: number, { metadata = "", committedOffset = 0, clientId = CULPRIT } = {}): Bug =>
  async (nodes, groupId) => {
    const offsets = range(partitions).map((partitionIndex) => ({
      partitionIndex,
      committedOffset,
      committedMetadata: metadata
    }))
    const peer = await nodes.coordinator(groupId, 0, clientId)
    const { topics } = await peer.call(OffsetCommitApi, 8, { groupId, topics: [{ name: TOPIC, partitions: offsets }] })
    return topics[0]!.partitions.at(-1)!
  }

const SUBSCRIPTION = Buffer.concat([Buffer.of(0, 0, 0, 0, 0, 1, 0, TOPIC.length), Buffer.from(TOPIC), Buffer.alloc(4)])
/** The longest session that a node accepts by default. */
const SESSION_MS = 1_800_000

/** A consumer of the classic protocol joins a group, and leaves it or is abandoned. */
export const joinClassic =
  (leaves: boolean, clientId = CULPRIT): Bug =>
  async (nodes, groupId) => {
    const peer = await nodes.coordinator(groupId, 0, clientId)
    const protocols = [{ name: "range", metadata: SUBSCRIPTION }]
    const join = { groupId, sessionTimeoutMs: SESSION_MS, rebalanceTimeoutMs: SESSION_MS, protocolType: "consumer" }
    const joined = await peer.call(JoinGroupApi, 3, { ...join, protocols })
    if (joined.errorCode !== ErrorCode.NONE) return joined
    const { memberId, generationId } = joined
    const assignments = [{ memberId, assignment: new Uint8Array(220) }]
    const synced = await peer.call(SyncGroupApi, 2, { groupId, generationId, memberId, assignments })
    return leaves ? peer.call(LeaveGroupApi, 2, { groupId, memberId }) : synced
  }

/** The same for the consumer protocol. */
export const joinConsumer =
  (leaves: boolean): Bug =>
  async (nodes, groupId) => {
    const peer = await nodes.coordinator(groupId, 0)
    const member = { groupId, memberId: "AAAAAAAAAAAAAAAAAAAAAQ" }
    const subscription = { rebalanceTimeoutMs: 1_000, subscribedTopicNames: [TOPIC], topicPartitions: [] }
    const joined = await peer.call(ConsumerGroupHeartbeatApi, 1, { ...member, ...subscription })
    if (joined.errorCode !== ErrorCode.NONE || !leaves) return joined
    return peer.call(ConsumerGroupHeartbeatApi, 1, { ...member, memberEpoch: -1 })
  }

export const joinShare: Bug = async (nodes, groupId) => {
  const peer = await nodes.coordinator(groupId, 0)
  const member = { groupId, memberId: "AAAAAAAAAAAAAAAAAAAAAQ" }
  const joined = await peer.call(ShareGroupHeartbeatApi, 1, { ...member, subscribedTopicNames: [TOPIC] })
  if (joined.errorCode !== ErrorCode.NONE) return joined
  return peer.call(ShareGroupHeartbeatApi, 1, { ...member, memberEpoch: -1 })
}

export const resetShare: Bug = async (nodes, groupId) => {
  const topics = [{ topicName: TOPIC, partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
  return (await nodes.coordinator(groupId, 0)).call(AlterShareGroupOffsetsApi, 0, { groupId, topics })
}

export const initializeTransactions =
  (clientId = CULPRIT): Bug =>
  async (nodes, transactionalId) =>
    (await nodes.coordinator(transactionalId, 1, clientId)).call(InitProducerIdApi, 4, {
      transactionalId,
      transactionTimeoutMs: 60_000
    })

export const createTopic =
  (numPartitions: number): Bug =>
  async (nodes, name) => {
    const topics = [{ name, numPartitions, replicationFactor: -1 }]
    return (await (await nodes.peer()).call(CreateTopicsApi, 7, { topics, timeoutMs: 120_000 })).topics[0]!
  }

export const callRegistry = async (
  nodes: SmallNodes,
  method: string,
  path: string,
  json?: object
): Promise<Outcome> => {
  const url = nodes.nodes.registryUrls[nodes.nodes.processes.indexOf(nodes.running[0]!)]
  const body = json === undefined ? null : JSON.stringify(json)
  const response = await fetch(`${url}${path}`, { method, headers: { "content-type": "application/json" }, body })
  const result = (await response.json()) as { readonly error_code?: number; readonly message?: string }
  const errorCode = response.status >= 500 ? ErrorCode.NOT_LEADER_OR_FOLLOWER : (result.error_code ?? ErrorCode.NONE)
  return { errorCode, errorMessage: result.message ?? null }
}

export const registerSchema =
  (fields: number): Bug =>
  (nodes, name) => {
    const record = { type: "record", name: "Event", doc: name }
    const schema = JSON.stringify({ ...record, fields: range(fields).map((i) => ({ name: `f${i}`, type: "string" })) })
    return callRegistry(nodes, "POST", `/subjects/${name}/versions`, { schema })
  }

export const configureSubject =
  (length: number): Bug =>
  (nodes, name) =>
    callRegistry(nodes, "PUT", `/config/${name}`, {
      compatibility: "FULL",
      ...(length > 0 && { defaultMetadata: { properties: { owner: name.padEnd(length, "o") } } })
    })

export const createAcl: Bug = async (nodes, resourceName) => {
  const acl = { resourceType: 2, resourceName, principal: `User:${resourceName}`, host: "*" }
  const creations = [{ ...acl, operation: 3, permissionType: 3 }]
  return (await (await nodes.peer()).call(CreateAclsApi, 3, { creations })).results[0]!
}

export const createUser: Bug = async (nodes, name) => {
  const user = { name, mechanism: 1, iterations: 4_096, salt: new Uint8Array(32), saltedPassword: new Uint8Array(32) }
  return (await (await nodes.peer()).call(AlterUserScramCredentialsApi, 0, { upsertions: [user] })).results[0]!
}

export const setQuota: Bug = async (nodes, entityName) => {
  const entry = { entity: [{ entityType: "client-id", entityName }], ops: [{ key: "producer_byte_rate", value: 1e6 }] }
  return (await (await nodes.peer()).call(AlterClientQuotasApi, 1, { entries: [entry] })).entries[0]!
}

const alterConfig = async (nodes: SmallNodes, resourceType: number, resourceName: string, config: object) => {
  const resources = [{ resourceType, resourceName, configs: [config] }]
  return (await (await nodes.peer()).call(IncrementalAlterConfigsApi, 1, { resources })).responses[0]!
}

export const configureGroup: Bug = (nodes, name) =>
  alterConfig(nodes, ConfigResource.GROUP, name, { name: "share.auto.offset.reset", value: "earliest" })

export const subscribeToMetrics: Bug = (nodes, name) =>
  alterConfig(nodes, ConfigResource.CLIENT_METRICS, name, { name: "metrics", value: name.padEnd(30_000, "m") })

/** Rewrites one subscription with 30 kB, which makes the metadata log grow, but not the image. */
export const rewriteMetrics: Bug = (nodes, name) =>
  alterConfig(nodes, ConfigResource.CLIENT_METRICS, "rewritten", { name: "metrics", value: name.padEnd(30_000, "m") })

/** Sends what `kafka-client-metrics.sh --delete` sends. */
export const unsubscribeFromMetrics: Bug = (nodes, name) =>
  alterConfig(nodes, ConfigResource.CLIENT_METRICS, name, { name: "metrics", configOperation: ConfigOp.DELETE })

/** Runs the bugs one after the other, up to the first rejection. */
export const inTurn =
  (...bugs: ReadonlyArray<Bug>): Bug =>
  async (nodes, name) => {
    for (const bug of bugs) {
      const outcome = await withRetries(bug, nodes, name)
      if (outcome.errorCode !== ErrorCode.NONE) return outcome
    }
    return { errorCode: ErrorCode.NONE }
  }

/** Makes a bug's names longer. */
export const padded =
  (bug: Bug, length: number): Bug =>
  (nodes, name) =>
    bug(nodes, name.padEnd(length, "x"))

/** Writes one record to each partition of a topic. Each node rejects the partitions that it does not lead. */
export const write =
  (partitions: number): Bug =>
  async (nodes, name) => {
    const partitionData = range(partitions).map((index) => ({ index, records: batchOf(["x"]) }))
    const request = { acks: -1, timeoutMs: 60_000, topicData: [{ name, partitionData }] }
    let written = 0
    for (const { port } of nodes.running) {
      const { responses } = await (await nodes.peer(port)).call(ProduceApi, 9, request)
      written += responses[0]!.partitionResponses.filter(({ errorCode }) => errorCode === ErrorCode.NONE).length
    }
    return { errorCode: written >= partitions ? ErrorCode.NONE : ErrorCode.NOT_LEADER_OR_FOLLOWER }
  }

/** Fetches the groups' topic from each node, and waits briefly for more records than it has. */
export const read: Bug = async (nodes) => {
  const partitions = range(PARTITIONS).map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 100 }))
  const request = { maxWaitMs: 1, minBytes: 1e6, maxBytes: 1e6, topics: [{ topic: TOPIC, partitions }] }
  let served = 0
  for (const { port } of nodes.running) {
    const { responses } = await (await nodes.peer(port)).call(FetchApi, 11, request)
    served += responses[0]!.partitions.filter(({ errorCode }) => errorCode === ErrorCode.NONE).length
  }
  return { errorCode: served >= PARTITIONS ? ErrorCode.NONE : ErrorCode.NOT_LEADER_OR_FOLLOWER }
}

/** The codes that ask for a retry while a coordinator or a leader starts or moves. */
const RETRIED: ReadonlySet<number> = new Set([
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.NOT_CONTROLLER,
  ErrorCode.REQUEST_TIMED_OUT
])

/** The outcome of a request to nodes that have all died. */
const NO_NODE: Outcome = { errorCode: ErrorCode.BROKER_NOT_AVAILABLE }

export const withRetries = (bug: Bug, nodes: SmallNodes, name: string): Promise<Outcome> =>
  untilSuccess(async () => {
    if (nodes.running.length === 0) return NO_NODE
    const outcome = await bug(nodes, name)
    if (RETRIED.has(outcome.errorCode))
      throw new Error(`The request for ${name} failed with ${outcome.errorCode}. ${outcome.errorMessage ?? ""}`)
    return outcome
  }, 20)

const SENDERS = 32
/** After this many rejections in a row, every node of a cluster has had its turn. */
const REJECTIONS_MAX = 2 * SENDERS

/** Repeats a bug from entry `first` on, until it has reached `end` or is rejected for good. */
export const repeat = async (
  nodes: SmallNodes,
  label: string,
  bug: Bug,
  { first = 0, end = Number.POSITIVE_INFINITY } = {}
): Promise<{ readonly accepted: number; readonly names: Array<string>; readonly rejection: Outcome | undefined }> => {
  let [next, rejections] = [first, 0]
  const names: Array<string> = []
  let rejection: Outcome | undefined
  const send = async (): Promise<void> => {
    while (rejections < REJECTIONS_MAX && next < end) {
      const name = nameOf(label, next++)
      const outcome = await withRetries(bug, nodes, name)
      rejections = outcome.errorCode === ErrorCode.NONE ? 0 : rejections + 1
      if (outcome.errorCode === ErrorCode.NONE) names.push(name)
      else rejection = outcome
    }
  }
  await Promise.all(range(SENDERS).map(send))
  return { accepted: names.length, names, rejection }
}

/** Uses each of the entries, and returns the rejections. */
export const useAll = async (nodes: SmallNodes, use: Bug, names: ReadonlyArray<string>): Promise<Array<Outcome>> => {
  const [left, rejections] = [names.values(), [] as Array<Outcome>]
  const send = async (): Promise<void> => {
    for (const name of left) {
      const outcome = await withRetries(use, nodes, name)
      if (outcome.errorCode !== ErrorCode.NONE) rejections.push(outcome)
    }
  }
  await Promise.all(range(SENDERS).map(send))
  return rejections
}
