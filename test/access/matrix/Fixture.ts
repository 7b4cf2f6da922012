/** Resources with new names, and the steps with which the super user prepares them for a request. */
import { ShareGroups } from "@chronik-effect/server/share/ShareGroups.ts"
import { Context } from "effect"
import { expect } from "vitest"
import { avro } from "../../registry/Rest.ts"
import { batchOf } from "../../support/raw/Requests.ts"
import { type Call, errorsIn, type SecuredNode } from "./SecuredNode.ts"

/** Part of the records, offsets, assignments and schemas. No denied response may contain it. */
export const SECRET = "classified"
export const SCHEMA = avro(SECRET)
/** No wait or session in these tests ends by its timeout. */
export const timeoutMs = 600_000

let count = 0

export class Fixture {
  readonly number = ++count
  readonly topic = `topic-${count}.`
  readonly group = `group-${count}.`
  readonly transaction = `transaction-${count}.`
  readonly reference = `reference-${count}.`
  readonly cluster = "kafka-cluster"
  readonly user = "User:root"
  /** It has the topic's name, but an ACL for the topic must grant nothing on it. */
  subject = this.topic
  token = "none"
  hmac: Uint8Array = new Uint8Array(0)
  topicId = ""
  schema = { id: 0, guid: "" }
  producer = { producerId: -1, producerEpoch: -1 }
  member = { groupId: this.group, memberId: "", generationId: -1 }
  /** The epoch of the share session's next request. */
  shareEpoch = 0
  readonly node: SecuredNode

  constructor(node: SecuredNode) {
    this.node = node
  }

  /** Sends a request that must succeed. */
  readonly root: Call = async (name, request, version) => {
    const response = await this.node.root(name, request, version)
    expect(errorsIn(response), name).toEqual([])
    return response
  }

  /** The topic, for messages that have its name in some versions and its id in others. */
  get named() {
    return { name: this.topic, topicId: this.topicId }
  }
  get offsets() {
    return [{ ...this.named, partitions: [{ committedOffset: 1, committedMetadata: SECRET }] }]
  }
  get inTransaction() {
    return { transactionalId: this.transaction, ...this.producer }
  }
  get transactionalBatch() {
    return batchOf([SECRET], { ...this.producer, baseSequence: 0, transactional: true })
  }
  get join() {
    const protocols = [{ name: "range", metadata: Buffer.from(SECRET) }]
    return {
      groupId: this.group,
      sessionTimeoutMs: timeoutMs,
      rebalanceTimeoutMs: timeoutMs,
      protocolType: "test",
      protocols
    }
  }
  get subscription() {
    return { groupId: this.group, memberId: SECRET, subscribedTopicNames: [this.topic] }
  }
  get consumerSubscription() {
    return { ...this.subscription, rebalanceTimeoutMs: timeoutMs, topicPartitions: [] }
  }
  get fetch() {
    const partitions = [{ partitionMaxBytes: 1_000 }]
    return { maxWaitMs: timeoutMs, minBytes: 1, topics: [{ topic: this.topic, topicId: this.topicId, partitions }] }
  }
  get shareFetch() {
    const topics = [{ topicId: this.topicId, partitions: [{}] }]
    return { groupId: this.group, memberId: "m", maxWaitMs: timeoutMs, maxRecords: 9, batchSize: 9, topics }
  }

  produce(records = batchOf([SECRET])) {
    return { acks: -1, timeoutMs, topicData: [{ ...this.named, partitionData: [{ records }] }] }
  }

  /** Returns all state that a request for these resources could change. */
  async state() {
    const { root, metadata, partitions, services } = this.node
    const logs = [this.topic, "_schemas"].map((name) => partitions.serving(name, 0))
    const { acquired, accepted } = Context.get(services, ShareGroups).statistics()
    const groups = [{ groupId: this.group, topics: null }]
    return Promise.all([
      { metadataOffset: metadata.image().offset, acquired, accepted },
      logs.map((log) => (typeof log === "number" ? log : [log.logStartOffset, log.logEndOffset])),
      root("DescribeGroups", { groups: [this.group] }),
      root(
        "OffsetFetch",
        {
          groups: [{ groupId: this.group, topics: [{ name: this.topic, partitionIndexes: [0] }] }],
          requireStable: true
        },
        9
      ),
      root("DescribeShareGroupOffsets", { groups }),
      root("DescribeTransactions", { transactionalIds: [this.transaction] })
    ])
  }
}

const STEPS = {
  topic: async (f) => {
    const topics = [{ name: f.topic, numPartitions: 1, replicationFactor: 1 }]
    f.topicId = (await f.root("CreateTopics", { topics, timeoutMs })).topics[0]!.topicId
  },
  record: (f) => f.root("Produce", f.produce()),
  offset: (f) => f.root("OffsetCommit", { groupId: f.group, topics: f.offsets }),
  member: async (f) => {
    const { memberId, generationId } = await f.root("JoinGroup", f.join, 3)
    f.member = { groupId: f.group, memberId, generationId }
  },
  consumer: (f) => f.root("ConsumerGroupHeartbeat", f.consumerSubscription),
  shareMember: (f) => f.root("ShareGroupHeartbeat", f.subscription),
  shareOffset: (f) =>
    f.root("AlterShareGroupOffsets", {
      groupId: f.group,
      topics: [{ topicName: f.topic, partitions: [{ startOffset: 0 }] }]
    }),
  acquired: async (f) => {
    await f.root("ShareFetch", f.shareFetch)
    f.shareEpoch = 1
  },
  producer: async (f) => {
    const request = { transactionalId: f.transaction, transactionTimeoutMs: timeoutMs }
    const { producerId, producerEpoch } = await f.root("InitProducerId", request)
    f.producer = { producerId, producerEpoch }
  },
  transaction: (f) => f.root("Produce", { ...f.produce(f.transactionalBatch), transactionalId: f.transaction }),
  groupInTransaction: (f) => f.root("AddOffsetsToTxn", { ...f.inTransaction, groupId: f.group }),
  token: async (f) => {
    const { tokenId, hmac } = await f.root("CreateDelegationToken", {})
    Object.assign(f, { token: tokenId, hmac })
  },
  ownToken: async (f) => {
    const { tokenId, hmac } = await f.root("CreateDelegationToken", {
      ownerPrincipalType: "User",
      ownerPrincipalName: "guest"
    })
    Object.assign(f, { token: tokenId, hmac })
  },
  context: async (f) => {
    f.subject = `:.${f.topic}:subject`
  },
  schema: async (f) => {
    f.schema = await f.node.registryAs("root").call(`POST /subjects/${f.subject}/versions`, { schema: SCHEMA })
  },
  reference: (f) => f.node.registryAs("root").register(f.reference, avro(SECRET, "other")),
  config: (f) => f.node.registryAs("root").call(`PUT /config/${f.subject}`, { compatibility: "FULL" }),
  mode: (f) => f.node.registryAs("root").call(`PUT /mode/${f.subject}`, { mode: "READONLY" })
} satisfies Record<string, (f: Fixture) => Promise<unknown>>

export type Step = keyof typeof STEPS | ((f: Fixture) => Promise<unknown>)

export const prepare = async (node: SecuredNode, steps: ReadonlyArray<Step> = []): Promise<Fixture> => {
  const fixture = new Fixture(node)
  for (const step of steps) await (typeof step === "string" ? STEPS[step] : step)(fixture)
  return fixture
}
