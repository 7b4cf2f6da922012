/**
 * Where each API keeps its groups, topics and partitions, and how the entries of a request correspond to those of its
 * response. The message descriptors supply the rest, such as which levels have an error code in which version.
 */
import type { ApiName } from "@chronik-effect/core/protocol/ApiNames.ts"

export type Subject = "group" | "transactionalId" | "topic" | "partition" | "resource" | "key" | "other"

/** One list in a request, and the list in the response that answers it. */
export interface Level {
  readonly subject: Subject
  readonly request: string
  /** Undefined if the response has no error code for these entries. */
  readonly response: string | undefined
  /**
   * The fields that identify a response entry, each with its field in the request entry. The first names the subject.
   * `SELF` stands for a request entry that is a plain string or number.
   */
  readonly keys: Readonly<Record<string, string>>
  readonly inner: Level | undefined
}

export const SELF = ""

/** Reads a pair of names, `request>response`. A single name applies to both. */
const pair = (text: string): readonly [string, string] => {
  const [request, response] = text.split(">")
  return [request!, response ?? request!]
}

const level = (subject: Subject, lists: string, keys: string, inner?: Level): Level => {
  const [request, response] = pair(lists)
  const pairs = keys === "" ? [] : keys.split(" ").map(pair)
  const byResponseField = Object.fromEntries(pairs.map(([from, to]) => [to, from]))
  return { subject, request, response: response === "" ? undefined : response, keys: byResponseField, inner }
}

const partitions = (lists = "partitions", key = "partitionIndex"): Level => level("partition", lists, key)
const topics = (lists: string, keys: string, inner?: Level): Level => level("topic", lists, keys, inner)
const resources = (lists: string): Level => level("resource", lists, "resourceName resourceType")
const indexes = partitions("partitionIndexes>partitions", ">partitionIndex")
const added = partitions("partitions>resultsByPartition", ">partitionIndex")

/** The lists of each API. If an API has several, a request fills those that its version has. */
export const LAYOUTS: { readonly [A in ApiName]?: ReadonlyArray<Level> } = {
  Produce: [topics("topicData>responses", "name topicId", partitions("partitionData>partitionResponses", "index"))],
  Fetch: [topics("topics>responses", "topic topicId", partitions("partitions", "partition>partitionIndex"))],
  ListOffsets: [topics("topics", "name", partitions())],
  Metadata: [topics("topics", "name topicId")],
  OffsetCommit: [topics("topics", "name topicId", partitions())],
  OffsetFetch: [
    topics("topics", "name", indexes),
    level("group", "groups", "groupId", topics("topics", "name topicId", indexes))
  ],
  FindCoordinator: [level("key", "coordinatorKeys>coordinators", ">key")],
  DescribeGroups: [level("group", "groups", ">groupId")],
  CreateTopics: [topics("topics", "name")],
  DeleteTopics: [topics("topics>responses", "name topicId"), topics("topicNames>responses", ">name")],
  DeleteRecords: [topics("topics", "name", partitions())],
  OffsetForLeaderEpoch: [topics("topics", "topic", partitions("partitions", "partition"))],
  AddPartitionsToTxn: [
    topics("v3AndBelowTopics>resultsByTopicV3AndBelow", "name", added),
    level(
      "transactionalId",
      "transactions>resultsByTransaction",
      "transactionalId",
      topics("topics>topicResults", "name", added)
    )
  ],
  WriteTxnMarkers: [level("other", "markers", "producerId", topics("topics", "name", indexes))],
  TxnOffsetCommit: [topics("topics", "name topicId", partitions())],
  CreateAcls: [level("other", "creations>results", "")],
  DeleteAcls: [level("other", "filters>filterResults", "")],
  DescribeConfigs: [resources("resources>results")],
  AlterConfigs: [resources("resources>responses")],
  AlterReplicaLogDirs: [
    level("other", "dirs>", "", topics("topics>results", "name>topicName", partitions("partitions", ">partitionIndex")))
  ],
  DescribeLogDirs: [topics("topics>", "topic", partitions("partitions>", ">partition"))],
  CreatePartitions: [topics("topics>results", "name")],
  DeleteGroups: [level("group", "groupsNames>results", ">groupId")],
  ElectLeaders: [
    topics("topicPartitions>replicaElectionResults", "topic", partitions("partitions>partitionResult", ">partitionId"))
  ],
  IncrementalAlterConfigs: [resources("resources>responses")],
  AlterPartitionReassignments: [topics("topics>responses", "name", partitions())],
  ListPartitionReassignments: [topics("topics>", "name", partitions("partitionIndexes>", ">partition"))],
  OffsetDelete: [topics("topics", "name", partitions())],
  AlterClientQuotas: [level("other", "entries", "entity")],
  DescribeUserScramCredentials: [level("other", "users>results", "name>user")],
  AlterUserScramCredentials: [
    level("other", "deletions>results", "name>user"),
    level("other", "upsertions>results", "name>user")
  ],
  DescribeProducers: [topics("topics", "name", indexes)],
  DescribeTransactions: [level("transactionalId", "transactionalIds>transactionStates", ">transactionalId")],
  ConsumerGroupDescribe: [level("group", "groupIds>groups", ">groupId")],
  DescribeTopicPartitions: [topics("topics", "name")],
  ShareGroupDescribe: [level("group", "groupIds>groups", ">groupId")],
  ShareFetch: [topics("topics>responses", "topicId", partitions())],
  ShareAcknowledge: [topics("topics>responses", "topicId", partitions())],
  DescribeShareGroupOffsets: [
    level("group", "groups", "groupId", topics("topics", "topicName", partitions("partitions", ">partitionIndex")))
  ],
  AlterShareGroupOffsets: [topics("topics>responses", "topicName", partitions())],
  DeleteShareGroupOffsets: [topics("topics>responses", "topicName")]
}

/** The APIs that name both a share group and partitions. */
const SHARE_PARTITIONS = [
  "ShareFetch",
  "ShareAcknowledge",
  "DescribeShareGroupOffsets",
  "AlterShareGroupOffsets"
] as const

const WITH_PARTITIONS = [
  "Produce",
  "Fetch",
  "ListOffsets",
  "OffsetCommit",
  "OffsetFetch",
  "DeleteRecords",
  "OffsetForLeaderEpoch",
  "AddPartitionsToTxn",
  "WriteTxnMarkers",
  "TxnOffsetCommit",
  "AlterReplicaLogDirs",
  "DescribeLogDirs",
  "ElectLeaders",
  "AlterPartitionReassignments",
  "ListPartitionReassignments",
  "OffsetDelete",
  "DescribeProducers",
  ...SHARE_PARTITIONS
] as const

/** The APIs whose requests identify the group member that sends them. */
export const MEMBER_APIS = [
  "JoinGroup",
  "SyncGroup",
  "Heartbeat",
  "ConsumerGroupHeartbeat",
  "ShareGroupHeartbeat",
  "OffsetCommit",
  "TxnOffsetCommit"
] as const

/** The APIs to which each filter applies. */
export const FILTER_APIS = {
  topic: [
    ...WITH_PARTITIONS,
    "Metadata",
    "CreateTopics",
    "DeleteTopics",
    "CreatePartitions",
    "DescribeTopicPartitions",
    "DescribeConfigs",
    "AlterConfigs",
    "IncrementalAlterConfigs",
    "DeleteShareGroupOffsets"
  ],
  partition: WITH_PARTITIONS,
  offset: ["Fetch", "OffsetCommit", "TxnOffsetCommit"],
  group: [
    ...MEMBER_APIS,
    "LeaveGroup",
    "OffsetFetch",
    "OffsetDelete",
    "FindCoordinator",
    "DescribeGroups",
    "ConsumerGroupDescribe",
    "DeleteGroups",
    "AddOffsetsToTxn",
    ...SHARE_PARTITIONS,
    "ShareGroupDescribe",
    "DeleteShareGroupOffsets"
  ],
  transactionalId: [
    "Produce",
    "FindCoordinator",
    "InitProducerId",
    "AddPartitionsToTxn",
    "AddOffsetsToTxn",
    "EndTxn",
    "TxnOffsetCommit",
    "DescribeTransactions"
  ]
} as const
