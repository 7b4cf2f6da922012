/**
 * Broker configs for the group coordinator: classic groups, consumer groups (KIP-848) and committed offsets.
 */
import { CLUSTER_WIDE, type ConfigDefinition, define, KAFKA, noEffect } from "./ConfigDefinition.ts"

const MIB = 1024 * 1024

export const GROUP_COORDINATOR_CONFIGS: ReadonlyArray<ConfigDefinition> = [
  define(
    "group.initial.rebalance.delay.ms",
    "int",
    0,
    "How long the first rebalance of a group waits for more members to join.",
    { ...KAFKA, min: 0 }
  ),
  define("group.min.session.timeout.ms", "int", 6000, "The minimum session timeout that a group member can request.", {
    ...KAFKA,
    min: 0
  }),
  define(
    "group.max.session.timeout.ms",
    "int",
    1_800_000,
    "The maximum session timeout that a group member can request.",
    { ...KAFKA, min: 0 }
  ),
  define("group.max.size", "int", 2_147_483_647, "The maximum number of members in a classic group.", {
    ...KAFKA,
    min: 1
  }),
  define(
    "group.coordinator.rebalance.protocols",
    "list",
    "classic,consumer",
    'The enabled group rebalance protocols. The values "share" and "streams" have no effect: the feature ' +
      "share.version enables share groups, and streams groups are not supported.",
    { ...KAFKA, values: ["classic", "consumer", "share", "streams"] }
  ),
  define("group.coordinator.threads", "int", 4, noEffect("All coordinators run on one event loop."), {
    ...KAFKA,
    min: 1
  }),
  define("group.coordinator.background.threads", "int", 2, noEffect("All coordinators run on one event loop."), {
    ...KAFKA,
    min: 1
  }),
  define(
    "group.coordinator.append.linger.ms",
    "int",
    -1,
    noEffect("Instead of lingering, the coordinator batches the records that arrive during an fsync."),
    { ...KAFKA, min: -1 }
  ),
  define("group.coordinator.cached.buffer.max.bytes", "int", 1_048_588, noEffect(), {
    ...KAFKA,
    min: 524_288,
    ...CLUSTER_WIDE
  }),
  // --- consumer groups
  define(
    "group.consumer.heartbeat.interval.ms",
    "int",
    5000,
    "The heartbeat interval for members of consumer groups. A group can override it with " +
      "consumer.heartbeat.interval.ms.",
    { ...KAFKA, min: 1 }
  ),
  define(
    "group.consumer.min.heartbeat.interval.ms",
    "int",
    5000,
    "The minimum heartbeat interval that can be configured for a consumer group.",
    { ...KAFKA, min: 1 }
  ),
  define(
    "group.consumer.max.heartbeat.interval.ms",
    "int",
    15_000,
    "The maximum heartbeat interval that can be configured for a consumer group.",
    { ...KAFKA, min: 1 }
  ),
  define(
    "group.consumer.session.timeout.ms",
    "int",
    45_000,
    "A member of a consumer group is removed if it sends no heartbeat for this long. A group can override it " +
      "with consumer.session.timeout.ms.",
    { ...KAFKA, min: 1 }
  ),
  define(
    "group.consumer.min.session.timeout.ms",
    "int",
    45_000,
    "The minimum session timeout that can be configured for a consumer group.",
    { ...KAFKA, min: 1 }
  ),
  define(
    "group.consumer.max.session.timeout.ms",
    "int",
    60_000,
    "The maximum session timeout that can be configured for a consumer group.",
    { ...KAFKA, min: 1 }
  ),
  define(
    "group.consumer.assignment.interval.ms",
    "int",
    1000,
    "The minimum time between two computations of a consumer group's assignment. A group can override it with " +
      "consumer.assignment.interval.ms.",
    { ...KAFKA, min: 0, ...CLUSTER_WIDE }
  ),
  define(
    "group.consumer.min.assignment.interval.ms",
    "int",
    0,
    "The minimum assignment interval that can be configured for a consumer group.",
    { ...KAFKA, min: 0 }
  ),
  define(
    "group.consumer.max.assignment.interval.ms",
    "int",
    15_000,
    "The maximum assignment interval that can be configured for a consumer group.",
    { ...KAFKA, min: 0 }
  ),
  define("group.consumer.max.size", "int", 2_147_483_647, "The maximum number of members in a consumer group.", {
    ...KAFKA,
    min: 1
  }),
  define(
    "group.consumer.assignors",
    "list",
    "uniform,range",
    "The server-side assignors that members can choose from. The first is the default.",
    { ...KAFKA, values: ["uniform", "range"] }
  ),
  define(
    "group.consumer.migration.policy",
    "string",
    "bidirectional",
    "Whether a non-empty group can switch protocols: upgrade (classic to consumer), downgrade (consumer to " +
      "classic), bidirectional or disabled. An empty group can always switch.",
    { ...KAFKA, values: ["disabled", "downgrade", "upgrade", "bidirectional"] }
  ),
  // --- offsets
  define(
    "offsets.topic.num.partitions",
    "int",
    50,
    "The number of partitions of __consumer_offsets. It is fixed when the topic is created.",
    { ...KAFKA, min: 1 }
  ),
  define(
    "offsets.topic.replication.factor",
    "short",
    1,
    "The replication factor with which __consumer_offsets is created.",
    { ...KAFKA, min: 1 }
  ),
  define("offsets.topic.segment.bytes", "int", 100 * MIB, "The segment.bytes value for __consumer_offsets.", {
    ...KAFKA,
    min: 1
  }),
  define("offsets.topic.compression.codec", "int", 0, noEffect(), { ...KAFKA, min: 0, max: 4 }),
  define("offsets.retention.minutes", "int", 10_080, "How long the committed offsets of an empty group are retained.", {
    ...KAFKA,
    min: 1
  }),
  define(
    "offsets.retention.check.interval.ms",
    "long",
    600_000,
    "How often the coordinator checks for expired offsets.",
    { ...KAFKA, min: 1 }
  ),
  define(
    "offset.metadata.max.bytes",
    "int",
    4096,
    "The maximum length of the metadata string in an offset commit.",
    KAFKA
  ),
  define(
    "offsets.commit.timeout.ms",
    "int",
    5000,
    noEffect("A commit waits until it is replicated or the coordinator loses leadership."),
    { ...KAFKA, min: 1 }
  ),
  define("offsets.load.buffer.size", "int", 5 * MIB, noEffect(), { ...KAFKA, min: 1 })
]
