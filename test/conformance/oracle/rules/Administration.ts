/**
 * Differences in the supported APIs and in administration.
 */
import type { Value } from "../Compare.ts"
import { codeAround, isEmpty, type Rule } from "../Rule.ts"

/** The keys of the APIs that Kafka supports and chronik-effect does not. */
const NOT_SERVED: ReadonlySet<unknown> = new Set([71, 72, 83, 84, 85, 86, 87, 88, 89, 93, 94])

const SHARED_FEATURES: ReadonlySet<unknown> = new Set([
  "metadata.version",
  "group.version",
  "share.version",
  "transaction.version"
])

export const administrationRules: ReadonlyArray<Rule> = [
  {
    api: "*",
    path: /(^|\.)(errorMessage|batchIndexErrorMessage)$/,
    what: "chronik-effect adds a message to some errors for which Kafka returns only the code.",
    when: (difference) => isEmpty(difference.kafka) && !isEmpty(difference.ours) && codeAround(difference) !== 0,
    reason: "Clients put the message into their logs and exceptions, where it helps the user."
  },
  {
    api: "ApiVersions",
    path: "apiKeys[]",
    what:
      "chronik-effect does not list the API keys 71 and 72 (client telemetry), 83 to 87 (share state, which " +
      "only Kafka's brokers call), 88, 89 and 93 (streams groups), or 94 (dedicated controllers).",
    when: ({ kafka, ours }) => ours === undefined && NOT_SERVED.has((kafka as Value).apiKey),
    reason: "These APIs are not implemented, and clients change their behavior as soon as a key is listed."
  },
  {
    api: "ApiVersions",
    path: /^(supportedFeatures|finalizedFeatures)\[\]$/,
    what: "chronik-effect lists only the features `metadata.version`, `group.version`, `share.version` and `transaction.version`.",
    when: ({ kafka, ours }) => ours === undefined && !SHARED_FEATURES.has((kafka as Value).name),
    reason:
      "The other features announce streams groups, eligible leader replicas and KRaft voters, " +
      "which chronik-effect does not have."
  },
  {
    api: "ApiVersions",
    path: /^(supportedFeatures\.maxVersion|finalizedFeatures\.(min|max)VersionLevel)$/,
    what: "The feature `metadata.version` has level 30, as in Kafka 4.3. In Kafka 4.4.0, it has level 33.",
    when: ({ kafka, ours, kafkaAround }) =>
      kafka === 33 && ours === 30 && kafkaAround.at(-1)?.name === "metadata.version",
    reason: "The level describes Kafka's own metadata records. It stays the same while a cluster is upgraded."
  },
  {
    api: "ShareGroupDescribe",
    path: "groups.assignmentEpoch",
    what: "If a share group becomes empty, Kafka raises its `assignmentEpoch` to the group epoch. chronik-effect keeps the epoch of the last assignment, as Kafka 4.3 does.",
    when: ({ kafka, ours, kafkaAround }) =>
      kafkaAround.at(-1)?.groupState === "Empty" &&
      kafka === kafkaAround.at(-1)?.groupEpoch &&
      Number(ours) < Number(kafka),
    reason: "An empty group has no assignment, and its next member gets the same epoch from both brokers."
  },
  {
    api: "Metadata",
    path: /^topics(\.errorCode|\.topicId|\.partitions\[\])$/,
    what:
      "If the request auto-creates a topic, chronik-effect returns the topic at once. Kafka first returns " +
      "`UNKNOWN_TOPIC_OR_PARTITION`.",
    when: (difference, request) => {
      const topic = difference.kafkaAround.at(-1)
      return request.allowAutoTopicCreation !== false && topic?.errorCode === 3
    },
    reason:
      "Kafka creates the topic in the background, and the client has to retry. chronik-effect writes it to the " +
      "metadata log before it responds."
  },
  {
    api: "DescribeLogDirs",
    path: "results.topics.partitions.partitionSize",
    what:
      "chronik-effect reports a smaller `partitionSize` after DeleteRecords. The size also differs slightly if " +
      "the broker compresses the records.",
    when: ({ kafka, ours }) => Number(ours) < Number(kafka) * 1.2,
    reason:
      "Kafka counts file sizes, which include deleted records until their whole segment is removed. " +
      "chronik-effect counts readable bytes. The two also use different compression libraries."
  },
  {
    api: "SaslAuthenticate",
    path: /^(errorCode|errorMessage|authBytes)$/,
    what:
      "Kafka rejects an unknown SCRAM user at once. chronik-effect sends a challenge first, and then rejects the " +
      "client's proof.",
    when: (difference, { authBytes }) =>
      codeAround(difference) === 58 && Buffer.from(authBytes as Uint8Array).includes("n=nobody,"),
    reason: "A client must not be able to find out which user names exist."
  },
  {
    api: "DescribeProducers",
    path: "topics.partitions.activeProducers.lastTimestamp",
    what:
      "In chronik-effect, `lastTimestamp` is the broker's time at the last append. In Kafka, it is the timestamp " +
      "of the batch.",
    when: ({ kafka, ours }) => Number(ours) > Number(kafka),
    reason:
      "The client sets the timestamps of a batch. If expiry used them, a producer with a wrong clock would " +
      "expire at once or never."
  },
  {
    api: "DescribeTopicPartitions",
    path: /^(topics|nextCursor)/,
    what:
      "If a topic name is empty, Kafka returns `UNKNOWN_SERVER_ERROR` for all topics in the request. " +
      "chronik-effect returns `INVALID_TOPIC_EXCEPTION` for that topic only.",
    when: (_, request) => (request.topics as ReadonlyArray<Value>).some(({ name }) => name === ""),
    reason: "Kafka's error comes from an exception. The other topics in the request are valid."
  },
  {
    api: "ElectLeaders",
    path: "errorCode",
    what:
      "For an unknown election type with an empty partition list, Kafka returns no error. chronik-effect returns " +
      "`INVALID_REQUEST`.",
    when: (_, { topicPartitions }) => Array.isArray(topicPartitions) && topicPartitions.length === 0,
    reason: "The election type is invalid regardless of the partitions."
  },
  {
    api: "Metadata",
    versions: [10, 11],
    path: /./,
    what:
      "Both reject topics that are requested by id with `INVALID_REQUEST`. Kafka also leaves the brokers and the " +
      "cluster id out of the response.",
    when: (_, request) => ((request.topics ?? []) as ReadonlyArray<Value>).some(({ name }) => name === null),
    reason: "The topic id field exists from v10 but is allowed only from v12. No client sends it earlier."
  },
  {
    api: "*",
    path: "topics.topicAuthorizedOperations",
    what: "For a topic with an error, Kafka fills in `topicAuthorizedOperations`. chronik-effect does not.",
    when: (difference) => codeAround(difference) !== 0,
    reason: "Clients ignore the field for such a topic, and without an authorizer it has no meaning."
  },
  {
    api: "DescribeClientQuotas",
    path: "errorCode",
    what:
      "If a filter has an unknown entity type and a second error, Kafka returns `UNSUPPORTED_VERSION`. " +
      "chronik-effect returns `INVALID_REQUEST`.",
    when: ({ kafka, ours }, { components }) =>
      kafka === 35 &&
      ours === 42 &&
      (components as ReadonlyArray<Value>).some(({ entityType }) => entityType === "nonsense"),
    reason: "The request has two errors, and the brokers check them in a different order."
  },
  {
    api: "AlterClientQuotas",
    path: "entries[]",
    what: "If the request names an entity twice, Kafka returns one result for it. chronik-effect returns two.",
    when: ({ kafka }) => kafka === undefined,
    reason: "The second entry is not applied, and its result reports that."
  },
  {
    api: "AlterPartitionReassignments",
    path: "allowReplicationFactorChange",
    what:
      "For a request with no topics and `allowReplicationFactorChange` false, Kafka returns true in that field. " +
      "chronik-effect returns false.",
    when: ({ kafka, ours }, { topics }) => kafka === true && ours === false && (topics as []).length === 0,
    reason: "Kafka responds to an empty request before it reads the field."
  }
]
