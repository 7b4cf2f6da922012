/**
 * Definitions of the broker configs: the keys that chronik-effect implements, and the keys that client tools expect to
 * find in DescribeConfigs. Names, types and defaults are Kafka's, unless a standalone development broker needs a
 * different default (`CLUSTER_DEFAULTS` then holds Kafka's default).
 *
 * Kafka keys for Java classes and for Kafka's own quorum are omitted, because their values would be meaningless here.
 */

import { GROUP_COORDINATOR_CONFIGS } from "./BrokerGroupConfigs.ts"
import { LOG_CONFIGS } from "./BrokerLogConfigs.ts"
import { REGISTRY_CONFIGS } from "./BrokerRegistryConfigs.ts"
import { SASL_CONFIGS } from "./BrokerSaslConfigs.ts"
import { SECURITY_CONFIGS } from "./BrokerSecurityConfigs.ts"
import { SHARE_GROUP_CONFIGS } from "./BrokerShareConfigs.ts"
import { TLS_CONFIGS } from "./BrokerTlsConfigs.ts"
import { TRANSACTION_CONFIGS } from "./BrokerTransactionConfigs.ts"
import {
  CLUSTER_ONLY,
  CLUSTER_WIDE,
  type ConfigDefinition,
  define,
  definitionTable,
  KAFKA,
  noEffect,
  OWN
} from "./ConfigDefinition.ts"
import { connectionOverrides } from "./ConnectionOverrides.ts"

const MIB = 1024 * 1024

const GENERAL: ReadonlyArray<ConfigDefinition> = [
  define("node.id", "int", null, "The id of this node. It must be unique in the cluster.", { ...KAFKA, min: 0 }),
  define("broker.id", "int", -1, "The older name for node.id.", { ...KAFKA, min: -1 }),
  define(
    "process.roles",
    "list",
    "broker,controller",
    "The roles of this node. Every node is a broker, and the voters are also controllers.",
    KAFKA
  ),
  define(
    "broker.rack",
    "string",
    null,
    "The rack of this node. The replicas of a partition are spread across racks.",
    KAFKA
  ),
  define(
    "listeners",
    "list",
    "PLAINTEXT://127.0.0.1:9092",
    "The named addresses on which this node listens for Kafka clients, for example INSIDE://0.0.0.0:9092.",
    KAFKA
  ),
  define(
    "advertised.listeners",
    "list",
    null,
    "The address that each listener advertises to clients. Defaults to the listener's own address.",
    KAFKA
  ),
  define("log.dir", "list", "./chronik-data", "The data directory of this node.", KAFKA),
  define("log.dirs", "list", null, "Kafka's list form of log.dir. Only one directory is supported.", KAFKA),
  define(
    "auto.create.topics.enable",
    "boolean",
    true,
    "Whether a Metadata request automatically creates missing topics.",
    KAFKA
  ),
  define("delete.topic.enable", "boolean", true, "Whether topics can be deleted with DeleteTopics.", KAFKA),
  define("num.partitions", "int", 1, "The default number of partitions for a new topic.", {
    ...KAFKA,
    min: 1,
    max: 100_000
  }),
  define(
    "default.replication.factor",
    "int",
    1,
    "The default replication factor for a new topic. If it is not set, it is the number of nodes, up to three, or a " +
      "higher factor that `cluster rebalance` has set.",
    { ...KAFKA, min: 1, max: 32_767 }
  ),
  define("background.threads", "int", 10, noEffect(), { ...KAFKA, min: 1, ...CLUSTER_WIDE }),
  define("num.io.threads", "int", 8, noEffect(), { ...KAFKA, min: 1, ...CLUSTER_WIDE }),
  define("num.network.threads", "int", 3, noEffect(), { ...KAFKA, min: 1, ...CLUSTER_WIDE }),
  define("num.recovery.threads.per.data.dir", "int", 2, noEffect(), { ...KAFKA, min: 1, ...CLUSTER_WIDE }),
  define("num.replica.fetchers", "int", 1, noEffect(), { ...KAFKA, min: 1, ...CLUSTER_WIDE }),
  define(
    "stored.state.max.bytes",
    "long",
    0,
    'The limit "memory": the estimated heap of groups, offsets, transactional ids, partitions, schemas, ACLs, users ' +
      "and quotas, above which the node rejects new ones. With 0, the limit follows from the node's memory and heap.",
    { ...OWN, min: 0 }
  ),
  define(
    "inter.broker.listener.name",
    "string",
    null,
    "The listener whose key store and trust store are used for connections between nodes.",
    KAFKA
  ),
  define(
    "security.inter.broker.protocol",
    "string",
    "PLAINTEXT",
    "Set to SSL to use TLS between nodes. With any value, nodes authenticate each other with their shared secret.",
    { ...KAFKA, values: ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"] }
  ),
  define(
    "security.inter.broker.allow.plaintext",
    "boolean",
    false,
    "Lets a node with TLS between nodes also communicate with nodes that lack it. Set it only during a rolling switch.",
    OWN
  ),
  define(
    "listener.security.protocol.map",
    "string",
    "PLAINTEXT:PLAINTEXT",
    "Maps listener names to security protocols, for example INSIDE:PLAINTEXT,OUTSIDE:SASL_SSL.",
    KAFKA
  ),
  define(
    "controller.listener.names",
    "list",
    null,
    "The names of Kafka's controller listeners. The node does not open these listeners.",
    KAFKA
  ),
  define(
    "metadata.acks",
    "string",
    "quorum",
    `${CLUSTER_ONLY}Controls when a config or quota change is acknowledged. With "quorum", the change must be ` +
      'committed first. With "leader", it only has to be on the disk of the controller, so a failover can lose it.',
    { ...OWN, values: ["quorum", "leader"] }
  )
]

const NETWORK: ReadonlyArray<ConfigDefinition> = [
  define(
    "socket.request.max.bytes",
    "int",
    100 * MIB,
    "The maximum size of a request in bytes. The broker closes a connection that sends a larger request.",
    { ...KAFKA, min: 1 }
  ),
  define("socket.send.buffer.bytes", "int", 102_400, noEffect("The operating system's default is used."), KAFKA),
  define("socket.receive.buffer.bytes", "int", 102_400, noEffect("The operating system's default is used."), KAFKA),
  define("socket.listen.backlog.size", "int", 1024, "The maximum number of connections waiting to be accepted.", {
    ...KAFKA,
    min: 1
  }),
  define(
    "connections.max.idle.ms",
    "long",
    600_000,
    "The broker closes connections that are idle for this long.",
    KAFKA
  ),
  define("max.connections", "int", 2_147_483_647, "The maximum number of connections to this node.", {
    ...KAFKA,
    min: 0,
    ...CLUSTER_WIDE
  }),
  define("max.connections.per.ip", "int", 2_147_483_647, "The maximum number of connections from one IP address.", {
    ...KAFKA,
    min: 0,
    ...CLUSTER_WIDE
  }),
  define("queued.max.requests", "int", 500, noEffect(), { ...KAFKA, min: 1 }),
  define("request.timeout.ms", "int", 30_000, noEffect("Requests between nodes have their own timeouts."), {
    ...KAFKA,
    min: 0
  }),
  define(
    "fetch.max.bytes",
    "int",
    16 * MIB,
    "The maximum number of bytes in a Fetch response. A value above 16 MiB is lowered to that. " +
      "One whole batch is returned even if it is larger.",
    { ...KAFKA, min: 1024 }
  ),
  define(
    "queued.max.request.bytes",
    "long",
    -1,
    "The maximum number of request bytes held in memory, capped at 256 MiB. -1 means an eighth of the node's " +
      "memory. Above the limit, the broker stops reading from connections.",
    KAFKA
  ),
  define(
    "max.connections.per.ip.overrides",
    "string",
    "",
    "Per-address overrides of max.connections.per.ip, for example 10.0.0.1:200,[::1]:0.",
    {
      ...KAFKA,
      ...CLUSTER_WIDE,
      check: (text) =>
        connectionOverrides(text) === undefined
          ? "Expected IP addresses with limits, such as 10.0.0.1:200,[::1]:0"
          : undefined
    }
  ),
  define(
    "max.connection.creation.rate",
    "int",
    2_147_483_647,
    "The maximum number of new connections per second. Further connections are delayed.",
    { ...KAFKA, min: 0, ...CLUSTER_WIDE }
  ),
  define(
    "max.request.partition.size.limit",
    "int",
    2000,
    "The maximum number of partitions in one DescribeTopicPartitions response.",
    { ...KAFKA, min: 1 }
  ),
  define(
    "fetch.purgatory.purge.interval.requests",
    "int",
    1000,
    noEffect("Completed requests leave nothing to purge."),
    KAFKA
  ),
  define(
    "producer.purgatory.purge.interval.requests",
    "int",
    1000,
    noEffect("Completed requests leave nothing to purge."),
    KAFKA
  ),
  define(
    "delete.records.purgatory.purge.interval.requests",
    "int",
    1,
    noEffect("Completed requests leave nothing to purge."),
    KAFKA
  ),
  define(
    "max.incremental.fetch.session.cache.slots",
    "int",
    1000,
    "The maximum number of incremental fetch sessions on this node.",
    { ...KAFKA, min: 0 }
  )
]

const QUOTAS: ReadonlyArray<ConfigDefinition> = [
  define("quota.window.num", "int", 11, "The number of samples kept to measure a client's rate against its quota.", {
    ...KAFKA,
    min: 1
  }),
  define("quota.window.size.seconds", "int", 1, "The time span of each client quota sample.", { ...KAFKA, min: 1 }),
  define(
    "controller.quota.window.num",
    "int",
    11,
    "The number of samples kept for the controller_mutation_rate quota.",
    { ...KAFKA, min: 1 }
  ),
  define("controller.quota.window.size.seconds", "int", 1, "The time span of each controller_mutation_rate sample.", {
    ...KAFKA,
    min: 1
  }),
  define("replication.quota.window.num", "int", 11, noEffect(), { ...KAFKA, min: 1 }),
  define("replication.quota.window.size.seconds", "int", 1, noEffect(), { ...KAFKA, min: 1 }),
  define("alter.log.dirs.replication.quota.window.num", "int", 11, noEffect(), { ...KAFKA, min: 1 }),
  define("alter.log.dirs.replication.quota.window.size.seconds", "int", 1, noEffect(), { ...KAFKA, min: 1 })
]

const REPLICATION: ReadonlyArray<ConfigDefinition> = [
  define("min.insync.replicas", "int", 1, "The default for the topic config of the same name.", {
    ...KAFKA,
    min: 1,
    ...CLUSTER_WIDE
  }),
  define(
    "unclean.leader.election.enable",
    "boolean",
    false,
    `${CLUSTER_ONLY}The default for the topic config of the same name.`,
    { ...KAFKA, ...CLUSTER_WIDE }
  ),
  define(
    "replica.lag.time.max.ms",
    "long",
    30_000,
    `${CLUSTER_ONLY}A replica is out of sync if it has not caught up to the leader's log end offset for this long.`,
    KAFKA
  ),
  define("replica.fetch.max.bytes", "int", MIB, noEffect(), { ...KAFKA, min: 0 }),
  define("replica.fetch.wait.max.ms", "int", 500, noEffect(), KAFKA),
  define("replica.fetch.min.bytes", "int", 1, noEffect(), KAFKA),
  define("replica.fetch.response.max.bytes", "int", 10 * MIB, noEffect(), { ...KAFKA, min: 0 }),
  define("replica.fetch.backoff.ms", "int", 1000, noEffect(), { ...KAFKA, min: 0 }),
  define("replica.socket.receive.buffer.bytes", "int", 65_536, noEffect(), KAFKA),
  define("replica.high.watermark.checkpoint.interval.ms", "long", 5000, noEffect(), KAFKA),
  define("num.replica.alter.log.dirs.threads", "int", null, noEffect(), KAFKA),
  define("replica.socket.timeout.ms", "int", 30_000, noEffect(), KAFKA),
  define(
    "replica.selector.class",
    "string",
    null,
    "Set to org.apache.kafka.common.replica.RackAwareReplicaSelector to let consumers that set client.rack " +
      "fetch from a replica in their rack. With any other value, all consumers fetch from the leader.",
    KAFKA
  ),
  define(
    "auto.leader.rebalance.enable",
    "boolean",
    true,
    `${CLUSTER_ONLY}Whether leadership automatically returns to the preferred replicas.`,
    KAFKA
  ),
  define(
    "leader.imbalance.check.interval.seconds",
    "long",
    5,
    `${CLUSTER_ONLY}How often the controller checks whether leadership should return to a preferred replica.`,
    { ...KAFKA, min: 1 }
  ),
  define(
    "broker.heartbeat.interval.ms",
    "int",
    100,
    `${CLUSTER_ONLY}How often a node sends a heartbeat to the controller.`,
    { ...KAFKA, min: 10 }
  ),
  define(
    "broker.session.timeout.ms",
    "int",
    2_000,
    `${CLUSTER_ONLY}The controller fences a node that is silent for this long, and a silent controller is replaced ` +
      "after half of it. False alarms lengthen the timeout for a while, to at most five times this value. A node " +
      "whose process has exited is fenced immediately.",
    { ...KAFKA, min: 50 }
  ),
  define(
    "disk.stall.timeout.ms",
    "int",
    10_000,
    "A node reports its disk as stalled when one write or fsync takes this long. In a cluster, it then gives " +
      "up leadership of its partitions.",
    { ...OWN, min: 100 }
  ),
  define(
    "controlled.shutdown.enable",
    "boolean",
    true,
    noEffect("A node always transfers leadership during a graceful shutdown."),
    KAFKA
  ),
  define(
    "metadata.log.max.record.bytes.between.snapshots",
    "long",
    20 * MIB,
    "The number of bytes that the metadata log can grow before a snapshot replaces its older records.",
    { ...KAFKA, min: 1 }
  )
]

/** All broker config definitions, keyed and sorted by name. */
export const BROKER_CONFIGS: ReadonlyMap<string, ConfigDefinition> = definitionTable([
  ...GENERAL,
  ...NETWORK,
  ...QUOTAS,
  ...LOG_CONFIGS,
  ...REPLICATION,
  ...GROUP_COORDINATOR_CONFIGS,
  ...SHARE_GROUP_CONFIGS,
  ...TRANSACTION_CONFIGS,
  ...SECURITY_CONFIGS,
  ...SASL_CONFIGS,
  ...TLS_CONFIGS,
  ...REGISTRY_CONFIGS
])

/** The defaults for a cluster node that differ from those for a standalone broker. */
export const CLUSTER_DEFAULTS: ReadonlyMap<string, string> = new Map([
  ["group.initial.rebalance.delay.ms", "3000"],
  ["offsets.topic.replication.factor", "3"],
  ["transaction.state.log.replication.factor", "3"],
  ["transaction.state.log.min.isr", "2"]
])
