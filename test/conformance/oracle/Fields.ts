/**
 * Defines how response fields are compared: which hold ids, times, endpoints or free text, and which lists are
 * unordered.
 *
 * An entry by field name applies to every API, and an entry by path (`Api.field.field`) to one API. All other fields
 * are compared literally.
 */
import type { Kind } from "./IdMapping.ts"

export type Meaning =
  | "literal"
  /** Not compared. */
  | "ignored"
  /** Free text: only its presence is compared. */
  | "wording"
  /** The current time on each broker's clock. Any other time is compared literally. */
  | "present"
  /** A list that is compared as one value, so that a rule sees all of it. */
  | "whole"
  | "host"
  | "port"
  | { readonly id: Kind }

const byName: Readonly<Record<string, Meaning>> = {
  throttleTimeMs: "ignored",
  errorMessage: "wording",
  batchIndexErrorMessage: "wording",
  acknowledgeErrorMessage: "wording",
  acquiredRecords: "whole",
  documentation: "wording",
  host: "host",
  port: "port",
  logAppendTimeMs: "present",
  timestamp: "present",
  lastTimestamp: "present",
  transactionStartTimeMs: "present",
  lastFetchTimestamp: "present",
  lastCaughtUpTimestamp: "present",
  clusterId: { id: "cluster" },
  memberId: { id: "member" },
  leader: { id: "member" },
  producerId: { id: "producer" },
  producerIdFilters: { id: "producer" },
  v3AndBelowProducerId: { id: "producer" },
  sessionId: { id: "session" },
  logDir: { id: "path" },
  totalBytes: "ignored",
  usableBytes: "ignored",
  finalizedFeaturesEpoch: "ignored"
}

const byPath: Readonly<Record<string, Meaning>> = {
  // These are client hosts, not broker hosts.
  "DescribeAcls.resources.acls.host": "literal",
  "DeleteAcls.filterResults.matchingAcls.host": "literal",
  // Kafka does not have this tagged field.
  "DescribeShareGroupOffsets.groups.topics.partitions.deleted": "ignored"
}

export const meaningOf = (api: string, path: string, name: string, kind: string): Meaning =>
  byPath[`${api}.${path}`] ?? byName[name] ?? (kind === "uuid" ? { id: "uuid" } : "literal")

/**
 * Arrays with no guaranteed order, because Kafka builds them from hash maps. Elements are matched by these fields, or
 * as a whole if no fields are listed. "a|b" means the first of the two that is not empty.
 */
export const unordered: Readonly<Record<string, ReadonlyArray<string>>> = {
  "Produce.responses": ["name|topicId"],
  "Produce.responses.partitionResponses": ["index"],
  "Fetch.responses": ["topic|topicId"],
  "Fetch.responses.partitions": ["partitionIndex"],
  "OffsetCommit.topics": ["name|topicId"],
  "OffsetCommit.topics.partitions": ["partitionIndex"],
  "DescribeGroups.groups": ["groupId"],
  "Metadata.topics": ["name|topicId"],
  "Metadata.topics.partitions": ["partitionIndex"],
  "Metadata.topics.partitions.isrNodes": [],
  "DescribeTopicPartitions.topics.partitions.isrNodes": [],
  "JoinGroup.members": ["memberId"],
  "DescribeGroups.groups.members": ["memberId"],
  "ListGroups.groups": ["groupId"],
  "ApiVersions.apiKeys": ["apiKey"],
  "SaslHandshake.mechanisms": [],
  "ApiVersions.supportedFeatures": ["name"],
  "ApiVersions.finalizedFeatures": ["name"],
  "OffsetFetch.topics": ["name"],
  "OffsetFetch.topics.partitions": ["partitionIndex"],
  "OffsetFetch.groups.topics": ["name|topicId"],
  "OffsetFetch.groups.topics.partitions": ["partitionIndex"],
  "CreateTopics.topics": ["name"],
  "CreateTopics.topics.configs": ["name"],
  "CreatePartitions.results": ["name"],
  "DeleteTopics.responses": ["name|topicId"],
  "DescribeConfigs.results.configs": ["name"],
  "DescribeConfigs.results": ["resourceType", "resourceName"],
  "AlterConfigs.responses": ["resourceType", "resourceName"],
  "IncrementalAlterConfigs.responses": ["resourceType", "resourceName"],
  "ListConfigResources.configResources": ["resourceType", "resourceName"],
  "DescribeLogDirs.results.topics": ["name"],
  "DescribeLogDirs.results.topics.partitions": ["partitionIndex"],
  "ElectLeaders.replicaElectionResults": ["topic"],
  "ElectLeaders.replicaElectionResults.partitionResult": ["partitionId"],
  "DeleteGroups.results": ["groupId"],
  "DeleteRecords.topics": ["name"],
  "DeleteRecords.topics.partitions": ["partitionIndex"],
  "ConsumerGroupDescribe.groups": ["groupId"],
  "ConsumerGroupDescribe.groups.members.assignment.topicPartitions": ["topicId"],
  "ConsumerGroupDescribe.groups.members.targetAssignment.topicPartitions": ["topicId"],
  "ConsumerGroupDescribe.groups.members": ["memberId"],
  "ConsumerGroupHeartbeat.assignment.topicPartitions": ["topicId"],
  "ConsumerGroupHeartbeat.assignment.topicPartitions.partitions": [],
  "ConsumerGroupDescribe.groups.members.assignment.topicPartitions.partitions": [],
  "ConsumerGroupDescribe.groups.members.targetAssignment.topicPartitions.partitions": [],
  "ShareGroupHeartbeat.assignment.topicPartitions.partitions": [],
  "ShareGroupDescribe.groups": ["groupId"],
  "ShareGroupDescribe.groups.members": ["memberId"],
  "ShareGroupDescribe.groups.members.subscribedTopicNames": [],
  "ShareGroupDescribe.groups.members.assignment.topicPartitions.partitions": [],
  "ShareFetch.responses": ["topicId"],
  "ShareFetch.responses.partitions": ["partitionIndex"],
  "DescribeShareGroupOffsets.groups.topics.partitions": ["partitionIndex"],
  "AlterShareGroupOffsets.responses.partitions": ["partitionIndex"],
  "DescribeClientQuotas.entries": ["entity"],
  "DescribeClientQuotas.entries.values": ["key"],
  "DescribeClientQuotas.entries.entity": ["entityType"],
  "AlterClientQuotas.entries": ["entity"],
  "AlterClientQuotas.entries.entity": ["entityType"],
  "OffsetForLeaderEpoch.topics": ["topic"],
  "OffsetForLeaderEpoch.topics.partitions": ["partition"],
  "DescribeProducers.topics.partitions.activeProducers": ["producerId"],
  "AddPartitionsToTxn.resultsByTopicV3AndBelow": ["name"],
  "AddPartitionsToTxn.resultsByTopicV3AndBelow.resultsByPartition": ["partitionIndex"],
  "AddPartitionsToTxn.resultsByTransaction": ["transactionalId"],
  "AddPartitionsToTxn.resultsByTransaction.topicResults": ["name"],
  "AddPartitionsToTxn.resultsByTransaction.topicResults.resultsByPartition": ["partitionIndex"],
  "WriteTxnMarkers.markers.topics": ["name"],
  "WriteTxnMarkers.markers.topics.partitions": ["partitionIndex"],
  "TxnOffsetCommit.topics": ["name|topicId"],
  "TxnOffsetCommit.topics.partitions": ["partitionIndex"],
  "DescribeTransactions.transactionStates": ["transactionalId"],
  "DescribeTransactions.transactionStates.topics": ["topic"],
  "DescribeTransactions.transactionStates.topics.partitions": [],
  "ListTransactions.transactionStates": ["transactionalId"],
  "ListTransactions.unknownStateFilters": [],
  "ListOffsets.topics": ["name"],
  "ListOffsets.topics.partitions": ["partitionIndex"],
  "DescribeAcls.resources": ["resourceType", "resourceName"],
  "DescribeAcls.resources.acls": [],
  "DeleteAcls.filterResults.matchingAcls": ["resourceType", "resourceName"]
}

/**
 * Lists in which a topic can appear several times, because failed partitions come first. Such elements are merged
 * before the comparison, by the fields in `unordered`.
 */
export const merged: Readonly<Record<string, string>> = {
  "Fetch.responses": "partitions",
  "ListOffsets.topics": "partitions",
  "Produce.responses": "partitionResponses",
  "OffsetForLeaderEpoch.topics": "partitions",
  "OffsetCommit.topics": "partitions"
}
