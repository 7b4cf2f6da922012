/** The permissions for records, topics and transactions. */

import { batchOf } from "../../support/raw/Requests.ts"
import { type Fixture, timeoutMs } from "./Fixture.ts"
import { changes, type KafkaRow, reads } from "./KafkaRow.ts"

const given = ["topic"] as const
const filled = ["topic", "record"] as const
const begun = ["topic", "producer", "transaction"] as const
const creation = (f: Fixture) => ({ topics: [{ name: f.topic, numPartitions: 1, replicationFactor: 1 }], timeoutMs })
/** Kafka's controller also accepts DELETE on the cluster. */
const DELETE = [["DELETE topic", "DELETE cluster"]] as const
const CREATE = ["CREATE topic", "CREATE cluster"] as const

export const TOPIC_ROWS: ReadonlyArray<KafkaRow> = [
  changes("Produce", ["WRITE topic"], { given, request: (f) => f.produce() }),
  // IDEMPOTENT_WRITE is not needed since KIP-679.
  changes("Produce", ["WRITE topic"], {
    variant: "with idempotence",
    given: ["topic", "producer"],
    from: 12,
    request: (f) => f.produce(batchOf(["v"], { ...f.producer, baseSequence: 0 }))
  }),
  changes("Produce", ["WRITE transaction", "WRITE topic"], {
    variant: "in a transaction",
    given: ["topic", "producer"],
    from: 12,
    request: (f) => ({ ...f.produce(f.transactionalBatch), transactionalId: f.transaction })
  }),
  reads("Fetch", ["READ topic"], { given: filled, request: (f) => f.fetch }),
  reads("Fetch", ["READ topic"], {
    variant: "with a session",
    given: filled,
    from: 7,
    request: (f) => ({ ...f.fetch, sessionEpoch: 0 })
  }),
  reads("Fetch", ["CLUSTER_ACTION cluster"], {
    variant: "by a follower",
    given: filled,
    denied: "TOPIC_AUTHORIZATION_FAILED",
    request: (f, v) => ({ ...f.fetch, ...(v >= 15 ? { replicaState: { replicaId: 0 } } : { replicaId: 0 }) })
  }),
  reads("ListOffsets", ["DESCRIBE topic"], {
    given,
    request: (f) => ({ replicaId: -1, topics: [{ name: f.topic, partitions: [{ timestamp: -1 }] }] })
  }),
  reads("Metadata", ["DESCRIBE topic"], { given, request: (f) => ({ topics: [{ name: f.topic }] }) }),
  reads("Metadata", ["DESCRIBE topic"], {
    variant: "by id",
    given,
    from: 12,
    request: (f) => ({ topics: [{ name: "", topicId: f.topicId }] })
  }),
  reads("Metadata", ["DESCRIBE topic"], {
    variant: "by id, without a name",
    given,
    from: 12,
    request: (f) => ({ topics: [{ name: null, topicId: f.topicId }] })
  }),
  reads("Metadata", ["DESCRIBE topic"], {
    variant: "for all topics",
    given,
    lists: (f) => f.topic,
    request: (_, v) => ({ topics: v === 0 ? [] : null })
  }),
  reads("DescribeTopicPartitions", ["DESCRIBE topic"], { given, request: (f) => ({ topics: [{ name: f.topic }] }) }),
  reads("DescribeTopicPartitions", ["DESCRIBE topic"], {
    variant: "for all topics",
    given,
    lists: (f) => f.topic,
    request: () => ({})
  }),
  changes("Metadata", ["DESCRIBE topic", CREATE], {
    variant: "with auto-creation",
    request: (f) => ({ topics: [{ name: f.topic }] })
  }),
  changes("CreateTopics", [CREATE], { upTo: 4, request: creation }),
  // KIP-525
  reads("CreateTopics", [CREATE, "DESCRIBE_CONFIGS topic"], {
    variant: "with the configs in its response",
    from: 5,
    request: (f) => ({ ...creation(f), validateOnly: true })
  }),
  changes("DeleteTopics", DELETE, {
    given,
    request: (f, v) => ({ timeoutMs, ...(v >= 6 ? { topics: [{ name: f.topic }] } : { topicNames: [f.topic] }) })
  }),
  changes("DeleteTopics", DELETE, {
    variant: "by id",
    given,
    from: 6,
    request: (f) => ({ timeoutMs, topics: [{ name: null, topicId: f.topicId }] })
  }),
  changes("DeleteRecords", ["DELETE topic"], {
    given: filled,
    request: (f) => ({ timeoutMs, topics: [{ name: f.topic, partitions: [{ offset: 1 }] }] })
  }),
  reads("OffsetForLeaderEpoch", [["DESCRIBE topic", "CLUSTER_ACTION cluster"]], {
    given,
    request: (f) => ({ topics: [{ topic: f.topic, partitions: [{}] }] })
  }),
  changes("CreatePartitions", ["ALTER topic"], {
    given,
    request: (f) => ({ timeoutMs, topics: [{ name: f.topic, count: 2, assignments: null }] })
  }),
  reads("DescribeProducers", ["READ topic"], {
    given,
    request: (f) => ({ topics: [{ name: f.topic, partitionIndexes: [0] }] })
  }),

  reads("FindCoordinator", ["DESCRIBE transaction"], {
    variant: "of a transaction",
    from: 1,
    request: (f, v) => ({ keyType: 1, ...(v >= 4 ? { coordinatorKeys: [f.transaction] } : { key: f.transaction }) })
  }),
  changes("InitProducerId", ["WRITE transaction"], {
    request: (f) => ({ transactionalId: f.transaction, transactionTimeoutMs: timeoutMs })
  }),
  // KIP-679 accepts WRITE on any topic resource, and a subject is stored as one.
  reads("InitProducerId", [["IDEMPOTENT_WRITE cluster", "WRITE topic", "WRITE subject", "WRITE reference"]], {
    variant: "without a transactional id",
    request: () => ({ transactionalId: null })
  }),
  changes("AddPartitionsToTxn", ["WRITE transaction", "WRITE topic"], {
    given: ["topic", "producer"],
    upTo: 3,
    request: (f) => ({
      v3AndBelowTransactionalId: f.transaction,
      v3AndBelowProducerId: f.producer.producerId,
      v3AndBelowTopics: [{ name: f.topic, partitions: [0] }]
    })
  }),
  // KIP-890
  changes("AddPartitionsToTxn", ["CLUSTER_ACTION cluster"], {
    variant: "by a broker",
    given: ["topic", "producer"],
    from: 4,
    request: (f) => ({ transactions: [{ ...f.inTransaction, topics: [{ name: f.topic, partitions: [0] }] }] })
  }),
  changes("AddOffsetsToTxn", ["WRITE transaction", "READ group"], {
    given: ["producer"],
    request: (f) => ({ ...f.inTransaction, groupId: f.group })
  }),
  changes("TxnOffsetCommit", ["WRITE transaction", "READ group", "READ topic"], {
    given: ["topic", "producer", "groupInTransaction"],
    request: (f) => ({ ...f.inTransaction, groupId: f.group, topics: f.offsets })
  }),
  changes("EndTxn", ["WRITE transaction"], { given: begun, request: (f) => f.inTransaction }),
  changes("WriteTxnMarkers", [["ALTER cluster", "CLUSTER_ACTION cluster"]], {
    given: begun,
    request: (f) => ({ markers: [{ ...f.producer, topics: [{ name: f.topic, partitionIndexes: [0] }] }] })
  }),
  reads("DescribeTransactions", ["DESCRIBE transaction"], {
    given: begun,
    request: (f) => ({ transactionalIds: [f.transaction] })
  }),
  reads("ListTransactions", ["DESCRIBE transaction"], {
    given: ["producer"],
    lists: (f) => f.transaction,
    request: () => ({})
  }),
  reads("ListTransactions", ["DESCRIBE transaction"], {
    variant: "by state, producer and pattern",
    given: ["producer"],
    from: 2,
    lists: (f) => f.transaction,
    request: (f) => ({
      stateFilters: ["Empty"],
      producerIdFilters: [f.producer.producerId],
      transactionalIdPattern: "transaction-.*"
    })
  })
]
