/**
 * Differences in what is offered, and in administration.
 */
import type { Value } from "../Compare.ts"
import { codeAround, isEmpty, type Rule } from "../Rule.ts"

/** APIs that Kafka offers and ours does not. */
const NOT_SERVED: ReadonlyMap<number, string> = new Map([
  [71, "no sink for clients' telemetry"],
  [72, "no sink for clients' telemetry"]
])
const SHARE_AND_STREAMS = [
  [76, 79],
  [83, 92]
] as const

const isNotServed = (entry: Value | undefined): boolean => {
  const key = Number(entry?.apiKey)
  return NOT_SERVED.has(key) || SHARE_AND_STREAMS.some(([first, last]) => key >= first && key <= last)
}

const NEWER: ReadonlySet<unknown> = new Set([18, 28, 42])

const SHARED_FEATURES: ReadonlySet<unknown> = new Set(["metadata.version", "group.version", "transaction.version"])

export const administrationRules: ReadonlyArray<Rule> = [
  {
    api: "*",
    path: /(^|\.)(errorMessage|batchIndexErrorMessage)$/,
    what: "ours has a message with an error where Kafka has none",
    when: (difference) => isEmpty(difference.kafka) && !isEmpty(difference.ours) && codeAround(difference) !== 0,
    reason: "Clients put it into their log or exception when it is there; a sentence helps whoever reads that."
  },
  {
    api: "ApiVersions",
    path: "apiKeys[]",
    what: `keys that ours does not offer: ${[...NOT_SERVED].map(([key, why]) => `${key} (${why})`).join(", ")}, 76-79 and 83-92 (no share and streams groups)`,
    when: ({ kafka, ours }) => ours === undefined && isNotServed(kafka as Value),
    reason: "Clients change what they do on the mere presence of a key, so only what is served is offered."
  },
  {
    api: "ApiVersions",
    path: "apiKeys.maxVersion",
    what: "ours offers ApiVersions 5, TxnOffsetCommit 6 and DeleteGroups 3",
    when: ({ kafka, ours, kafkaAround }) => Number(ours) === Number(kafka) + 1 && NEWER.has(kafkaAround.at(-1)?.apiKey),
    reason: "They are in Kafka 4.4 and were served early; the peer is 4.3.1."
  },
  {
    api: "ApiVersions",
    path: /^(supportedFeatures|finalizedFeatures)\[\]$/,
    what: "features other than metadata.version, group.version and transaction.version are not listed",
    when: ({ kafka, ours }) => ours === undefined && !SHARED_FEATURES.has((kafka as Value).name),
    reason:
      "They announce share and streams groups, eligible leader replicas and voters of Kafka's kind, which ours has not."
  },
  {
    api: "Metadata",
    path: /^topics(\.errorCode|\.topicId|\.partitions\[\])$/,
    what: "a topic that the request creates is in the answer at once; Kafka answers UNKNOWN_TOPIC_OR_PARTITION first",
    when: (difference, request) => {
      const topic = difference.kafkaAround.at(-1)
      return request.allowAutoTopicCreation !== false && topic?.errorCode === 3
    },
    reason:
      "Kafka creates it behind the answer and clients ask again after a pause; ours has it in the metadata log by then."
  },
  {
    api: "DescribeLogDirs",
    path: "results.topics.partitions.partitionSize",
    what: "ours is smaller after DeleteRecords, and differs by a little where the broker itself compresses",
    when: ({ kafka, ours }) => Number(ours) < Number(kafka) * 1.2,
    reason:
      "Kafka counts the bytes of its files, in which deleted records stay until the whole file goes; ours counts what can be read. The compressors are others."
  },
  {
    api: "SaslAuthenticate",
    path: /^(errorCode|errorMessage|authBytes)$/,
    what: "a SCRAM login of somebody who is no user: Kafka refuses him at once, ours asks for his proof first",
    when: (difference, { authBytes }) =>
      codeAround(difference) === 58 && Buffer.from(authBytes as Uint8Array).includes("n=nobody,"),
    reason: "Who tries names shall not learn which ones there are. The proof is refused."
  },
  {
    api: "DescribeProducers",
    path: "topics.partitions.activeProducers.lastTimestamp",
    what: "ours is the broker's clock at the last append, Kafka's the time in the batch",
    when: ({ kafka, ours }) => Number(ours) > Number(kafka),
    reason: "Record times are the client's: a producer with a clock that is wrong would expire at once or never."
  },
  {
    api: "DescribeTopicPartitions",
    path: /^(topics|nextCursor)/,
    what: "a topic without a name: Kafka UNKNOWN_SERVER_ERROR for all topics of the request, ours INVALID_TOPIC_EXCEPTION for that one",
    when: (_, request) => (request.topics as ReadonlyArray<Value>).some(({ name }) => name === ""),
    reason: "Kafka's is an exception; the other topics of the request are well."
  },
  {
    api: "ElectLeaders",
    path: "errorCode",
    what: "an election type that does not exist, with no partition named: ours INVALID_REQUEST, Kafka NONE",
    when: (_, { topicPartitions }) => Array.isArray(topicPartitions) && topicPartitions.length === 0,
    reason: "The type is wrong whatever it is asked for."
  },
  {
    api: "Metadata",
    versions: [10, 11],
    path: /./,
    what: "topics asked by id: both refuse each with INVALID_REQUEST, Kafka's answer names no broker and no cluster",
    when: (_, request) => ((request.topics ?? []) as ReadonlyArray<Value>).some(({ name }) => name === null),
    reason: "The field is there since version 10 and may be used since 12; no client sends it before."
  },
  {
    api: "*",
    path: "topics.topicAuthorizedOperations",
    what: "a topic in error: Kafka tells operations that would be allowed on it, ours none",
    when: (difference) => codeAround(difference) !== 0,
    reason: "Clients do not look at them; without an authorizer the value says nothing."
  },
  {
    api: "DescribeClientQuotas",
    path: "errorCode",
    what: "a component with an unknown entity type and another mistake: Kafka UNSUPPORTED_VERSION, ours INVALID_REQUEST",
    when: ({ kafka, ours }, { components }) =>
      kafka === 35 &&
      ours === 42 &&
      (components as ReadonlyArray<Value>).some(({ entityType }) => entityType === "nonsense"),
    reason: "Of two mistakes each finds another one first."
  },
  {
    api: "AlterClientQuotas",
    path: "entries[]",
    what: "an entity that is named twice: Kafka answers it once, ours twice",
    when: ({ kafka }) => kafka === undefined,
    reason: "The second entry is not applied, and its answer says so."
  },
  {
    api: "AlterPartitionReassignments",
    path: "allowReplicationFactorChange",
    what: "a request without topics that says false: Kafka answers true",
    when: ({ kafka, ours }, { topics }) => kafka === true && ours === false && (topics as []).length === 0,
    reason: "Kafka answers such a request before it looks at the field."
  }
]
