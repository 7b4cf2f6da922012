/**
 * The exact responses to requests that are denied in part or as a whole. The client may do everything with the topic
 * `a`, the group `g` and the transactional id `t`, and nothing else.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import type { Message } from "@chronik-effect/core/protocol/codec/Message.ts"
import { Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { expect, it } from "vitest"
import { check, image, may, onWire } from "./GuardCheck.ts"

const ACLS = [
  may(Operation.ALL, "a"),
  may(Operation.ALL, "g", ResourceType.GROUP),
  may(Operation.ALL, "t", ResourceType.TRANSACTIONAL_ID)
]
const OK = { errorCode: ErrorCode.NONE }
const MOVED = { errorCode: ErrorCode.NOT_COORDINATOR }
const TOPIC = { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }
const GROUP = { errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED }
const CLUSTER = { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }
const TOPIC_TEXT = { ...TOPIC, errorMessage: "Topic authorization failed." }
const CLUSTER_TEXT = { ...CLUSTER, errorMessage: "Cluster authorization failed." }
/** The bit fields of all operations on a topic and on a group (KIP-430). */
const [TOPIC_BITS, GROUP_BITS] = [0b1101_1111_1000, 0b1101_0100_1000]
const UNKNOWN_ID = `${"z".repeat(21)}A`

/**
 * Adds a test whose title starts with the API and its version. `passed` is the request that reaches the handler, if any,
 * and `handled` is the handler's response. Messages are compared as a peer would decode them.
 */
const exchange = (title: string, request: object, response: object, passed?: object, handled: object = {}) =>
  it(title, () => {
    const [, name, digits] = /^(\w+) v(\d+)/.exec(title)!
    const [api, version] = [[...apis.values()].find((one) => one.name === name)!, Number(digits)]
    const wire = (message: Message<unknown>, value: object) => onWire(message, version, value)
    const actual = check<object, object>(api as never, version, wire(api.request, request), ACLS, handled)
    expect(actual.request && wire(api.request, actual.request)).toEqual(passed && wire(api.request, passed))
    expect(wire(api.response, actual.response)).toEqual(wire(api.response, response))
  })

/** The handler gets the whole request, and the guard changes only the response. */
const filters = (title: string, request: object, handled: object, response = handled) =>
  exchange(title, request, response, request, handled)

/** The request names the topics `b` and `a`. The response's `list` has the handler's result, and then `denial`. */
const splits = (title: string, request: (...names: Array<string>) => object, list: string, denial: object) =>
  exchange(`${title} serves only the allowed topic`, request("b", "a"), { [list]: [OK, denial] }, request("a"), {
    ...OK,
    [list]: [OK]
  })

const at = (result: object = {}) => ({ partitions: [{ partitionIndex: 7, ...result }] })
/** Each API reads its own fields of such an entry. */
const entry = (name: string) => ({ name, topic: name, topicName: name, partitionIndexes: [7], ...at({ partition: 7 }) })
const topics = (...names: Array<string>) => ({ groupId: "g", transactionalId: "t", topics: names.map(entry) })
const numbered = (...names: Array<string>) => names.map((name) => ({ ...entry(name), partitions: [7] }))
const resources = (...names: Array<string>) => ({
  resources: names.map((resourceName) => ({ resourceType: 2, resourceName }))
})
const noOffset = (error: object) => ({ name: "b", ...at({ ...error, committedOffset: -1, metadata: "" }) })

// Topics and configs
splits("ListOffsets v9", topics, "topics", { name: "b", ...at({ ...TOPIC, timestamp: -1, offset: -1 }) })
splits("Metadata v0", topics, "topics", { name: "b", ...TOPIC })
splits("Metadata v12", topics, "topics", { name: "b", ...TOPIC })
splits("CreateTopics v4", topics, "topics", { name: "b", ...TOPIC, errorMessage: "Authorization failed." })
splits("DeleteTopics v5", (...topicNames) => ({ topicNames }), "responses", { name: "b", ...TOPIC_TEXT })
splits("DeleteRecords v2", topics, "topics", { name: "b", ...at({ ...TOPIC, lowWatermark: -1 }) })
splits("OffsetForLeaderEpoch v4", topics, "topics", { topic: "b", partitions: [{ partition: 7, ...TOPIC }] })
splits("CreatePartitions v3", topics, "results", { name: "b", ...TOPIC })
splits("DescribeProducers v0", topics, "topics", { name: "b", ...at(TOPIC_TEXT) })
const deniedConfig = { resourceType: 2, resourceName: "b", ...TOPIC_TEXT }
splits("DescribeConfigs v4", resources, "results", deniedConfig)
splits("AlterConfigs v2", resources, "responses", deniedConfig)
splits("IncrementalAlterConfigs v1", resources, "responses", deniedConfig)
filters("DescribeConfigs v4 leaves an unknown type to the handler", { resources: [{ resourceType: 99 }] }, {})

const unknown = { topics: [{ name: null, topicId: UNKNOWN_ID, errorCode: ErrorCode.UNKNOWN_TOPIC_ID }] }
const hidden = { topics: [{ name: null, topicId: image.topic("b")!.topicId, ...TOPIC }] }
const described = { topics: [{ name: "a", topicAuthorizedOperations: TOPIC_BITS }] }
const operations = { includeTopicAuthorizedOperations: true }
filters("Metadata v12 leaves an unknown id to the handler", { ...unknown, ...operations }, unknown)
filters("DeleteTopics v6 leaves an unknown id to the handler", unknown, {})
filters("OffsetCommit v10 leaves an unknown id to the handler", { groupId: "g", ...unknown }, {})
exchange("Metadata v12 does not reveal the name of an id", hidden, hidden, { topics: [] })
exchange(
  "Metadata v11 ignores an id",
  { topics: [{ name: "b", topicId: image.topic("a")!.topicId }] },
  { topics: [{ name: "b", ...TOPIC }] },
  { topics: [] }
)
exchange(
  "Metadata v1 does not reveal that a topic is internal",
  topics("__consumer_offsets"),
  { topics: [{ name: "__consumer_offsets", ...TOPIC }] },
  topics()
)
filters(
  "Metadata v10 reports the client's operations",
  { topics: null, ...operations, includeClusterAuthorizedOperations: true },
  { topics: [{ name: "a" }, { name: "b" }] },
  { ...described, clusterAuthorizedOperations: 0 }
)
filters("Metadata v10 reports no operations by default", topics("a"), topics("a"))
const created = (name: string) => ({ name, ...OK, numPartitions: 1, replicationFactor: 1, configs: [{ name: "x" }] })
filters(
  "CreateTopics v7 hides configs",
  topics("a"),
  { topics: [created("a"), created("b"), MOVED] },
  { topics: [created("a"), { name: "b", topicConfigErrorCode: TOPIC.errorCode }, MOVED] }
)
exchange(
  "DescribeTopicPartitions v0 serves only the allowed topic",
  topics("b", "a"),
  { topics: [...described.topics, { name: "b", ...TOPIC }] },
  topics("a"),
  { topics: [{ name: "a" }] }
)
const cursor = { topicName: "a", partitionIndex: 1 }
exchange("DescribeTopicPartitions v0 keeps the cursor of a visible topic", { cursor }, {}, { ...topics("a"), cursor })

// Groups
for (const api of ["OffsetCommit v9", "TxnOffsetCommit v4", "OffsetDelete v0"]) {
  splits(api, topics, "topics", { name: "b", ...at(TOPIC) })
  exchange(`${api} does not reach the group without an allowed topic`, topics("b"), {
    topics: [{ name: "b", ...at(TOPIC) }]
  })
  filters(`${api} passes on an empty request`, topics(), {})
}
for (const api of ["OffsetFetch v7", "OffsetDelete v0", "AlterShareGroupOffsets v0", "DeleteShareGroupOffsets v0"])
  exchange(`${api} adds nothing to a group's error`, topics("b", "a"), MOVED, topics("a"), MOVED)
splits("OffsetFetch v7", topics, "topics", noOffset(TOPIC))
filters("OffsetFetch v7 hides topics", { groupId: "g", topics: null }, topics("a", "b"), topics("a"))
exchange(
  "OffsetFetch v1 denies a group in each partition",
  { ...topics("b"), groupId: "h" },
  { topics: [noOffset(GROUP)] }
)
exchange("OffsetFetch v2 denies a group once", { ...topics("b"), groupId: "h" }, GROUP)
exchange(
  "OffsetFetch v8 denies a group once",
  { groups: [{ groupId: "h" }] },
  { groups: [{ groupId: "h", ...GROUP }] },
  {}
)
exchange("JoinGroup v6 denies with an empty protocol", { groupId: "h" }, { ...GROUP, protocolName: "" })
exchange("JoinGroup v7 denies without a protocol", { groupId: "h" }, { ...GROUP, protocolName: null })
filters("ConsumerGroupHeartbeat v1 needs no topic for an unchanged subscription", { groupId: "g" }, {})
exchange("ShareGroupHeartbeat v1 needs all topics", { groupId: "g", subscribedTopicNames: ["a", "b"] }, TOPIC)
const [g, h] = [
  { groupId: "g", ...OK },
  { groupId: "h", ...GROUP }
]
exchange(
  "DeleteGroups v2 deletes only the allowed group",
  { groupsNames: ["h", "g"] },
  { results: [g, h] },
  { groupsNames: ["g"] },
  { results: [g] }
)
for (const api of ["DescribeGroups v5", "ConsumerGroupDescribe v1"]) {
  const groups = (...ids: Array<string>) => ({ groups: ids, groupIds: ids })
  exchange(`${api} lists denied groups first`, groups("g", "h"), { groups: [h, g] }, groups("g"), { groups: [g] })
  filters(
    `${api} reports the client's operations`,
    { ...groups("g"), includeAuthorizedOperations: true },
    { groups: [g, MOVED] },
    { groups: [{ ...g, authorizedOperations: GROUP_BITS }, MOVED] }
  )
}
for (const field of ["assignment", "targetAssignment"]) {
  const members = [{}, { [field]: { topicPartitions: numbered("a", "b") } }]
  const errorMessage = "The group has described topic(s) that the client is not authorized to describe."
  filters(
    `ConsumerGroupDescribe v1 denies a group with a hidden topic in one ${field}`,
    { groupIds: ["g"] },
    { groups: [{ ...g, members }] },
    { groups: [{ ...g, ...TOPIC, errorMessage }] }
  )
}
for (const api of ["AlterShareGroupOffsets v0", "DeleteShareGroupOffsets v0"]) {
  exchange(
    `${api} denies a group`,
    { ...topics("a"), groupId: "h" },
    { ...GROUP, errorMessage: "Group authorization failed." }
  )
  const responses = [{ topicName: "b", ...TOPIC_TEXT, ...at(TOPIC_TEXT) }, OK]
  exchange(`${api} lists denied topics first`, topics("a", "b"), { responses }, topics("a"), { ...OK, responses: [OK] })
}
const shares = (...names: Array<string>) => ({ groupId: "g", topics: numbered(...names) })
exchange(
  "DescribeShareGroupOffsets v1 keeps the order of the groups",
  { groups: [h, shares("b", "a"), shares("b"), { ...g, topics: null }] },
  {
    groups: [
      h,
      { ...g, topics: [entry("a"), { topicName: "b", ...at({ ...TOPIC_TEXT, startOffset: -1 }) }] },
      MOVED,
      topics("a")
    ]
  },
  { groups: [shares("a"), shares(), { ...g, topics: null }] },
  { groups: [{ ...g, ...topics("a") }, MOVED, { ...g, ...topics("a", "b") }] }
)

// Transactions
const nowhere = { ...GROUP, nodeId: -1, host: "", port: -1 }
exchange("FindCoordinator v3 names no node", { key: "h" }, { ...nowhere, errorMessage: "Group authorization failed." })
exchange(
  "FindCoordinator v4 keeps the order of the keys",
  { coordinatorKeys: ["g", "h", "g"] },
  { coordinators: [OK, { key: "h", ...nowhere }, MOVED] },
  { coordinatorKeys: ["g", "g"] },
  { coordinators: [OK, MOVED] }
)
exchange(
  "InitProducerId v5 gives no id",
  { transactionalId: "u" },
  { errorCode: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, producerId: -1, producerEpoch: -1 }
)
const added = (name: string, partitionErrorCode: number) => ({
  name,
  resultsByPartition: [{ partitionIndex: 7, partitionErrorCode }]
})
exchange(
  "AddPartitionsToTxn v3 adds all topics or none",
  { v3AndBelowTransactionalId: "t", v3AndBelowTopics: numbered("a", "b") },
  { resultsByTopicV3AndBelow: [added("a", ErrorCode.OPERATION_NOT_ATTEMPTED), added("b", TOPIC.errorCode)] }
)
exchange(
  "DescribeTransactions v0 keeps the order, and hides topics",
  { transactionalIds: ["t", "u", "t"] },
  {
    transactionStates: [
      { topics: numbered("a") },
      { transactionalId: "u", errorCode: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED },
      MOVED
    ]
  },
  { transactionalIds: ["t", "t"] },
  { transactionStates: [{ topics: numbered("a", "b") }, MOVED] }
)

// The cluster
const replicaElectionResults = [{ topic: "a", partitionResult: [{ partitionId: 7, ...CLUSTER_TEXT }] }]
exchange(
  "ElectLeaders v1 denies each partition",
  { topicPartitions: numbered("a") },
  { ...CLUSTER, replicaElectionResults }
)
exchange("ElectLeaders v2 denies all partitions", { topicPartitions: null }, CLUSTER)
exchange("AlterPartitionReassignments v0 denies each partition", topics("a"), {
  ...CLUSTER_TEXT,
  responses: [{ name: "a", ...at(CLUSTER_TEXT) }]
})
exchange("ListPartitionReassignments v0 repeats the partitions", topics("a"), { ...CLUSTER_TEXT, ...topics("a") })
exchange(
  "DescribeUserScramCredentials v0 denies each user",
  { users: [{ name: "x" }] },
  { ...CLUSTER_TEXT, results: [CLUSTER_TEXT] }
)
exchange("DescribeUserScramCredentials v0 denies all users", { users: null }, CLUSTER_TEXT)
exchange(
  "AlterUserScramCredentials v0 denies each user once",
  { deletions: [{ name: "y" }], upsertions: [{ name: "x" }, { name: "y" }] },
  { results: ["x", "y"].map((user) => ({ user, ...CLUSTER_TEXT })) }
)
const withOperations = { includeClusterAuthorizedOperations: true }
filters("DescribeCluster v1 reports the client's operations", withOperations, OK, { clusterAuthorizedOperations: 0 })
filters("DescribeCluster v1 adds nothing to an error", withOperations, MOVED)
