/**
 * Broker configs for the log: the defaults that topics inherit under different names, plus retention, compaction,
 * flushing and the archive.
 */
import { CLUSTER_WIDE, type ConfigDefinition, define, KAFKA, LONG_MAX, noEffect, OWN } from "./ConfigDefinition.ts"
import { DECOMPRESSED_BYTES, messageBytesProblem, RECORD_BYTES_UNLIMITED } from "./TopicConfig.ts"

const MIB = 1024 * 1024
const HOUR_MS = 3_600_000

export const LOG_CONFIGS: ReadonlyArray<ConfigDefinition> = [
  define("archive.lag.max.ms", "int", 10_000, "With --archive, how far a working archive may be behind the cluster.", {
    ...OWN,
    min: 100
  }),
  define(
    "archive.read.only",
    "boolean",
    false,
    "With --archive, serve tiered records, but never write or delete there. Nothing is backed up. Use it for rehearsals.",
    OWN
  ),
  define(
    "archive.retention.ms",
    "long",
    168 * HOUR_MS,
    "With --archive, how far back in time a restore can go. -1 means no limit. The newest point never expires.",
    { ...OWN, min: -1 }
  ),
  define(
    "archive.scrub.bytes.per.second",
    "long",
    1024 * 1024,
    "With --archive, how fast the controller reads the archive back to find damage. 0 turns the scrub off.",
    { ...OWN, min: 0 }
  ),
  define("log.cleanup.policy", "list", "delete", "The default for the topic config cleanup.policy.", {
    ...KAFKA,
    values: ["compact", "delete"],
    ...CLUSTER_WIDE
  }),
  define(
    "log.retention.ms",
    "long",
    null,
    "The default for the topic config retention.ms. Takes precedence over log.retention.minutes.",
    { ...KAFKA, min: -1, ...CLUSTER_WIDE }
  ),
  define(
    "log.retention.minutes",
    "int",
    null,
    "The default for the topic config retention.ms, in minutes. Takes precedence over log.retention.hours.",
    { ...KAFKA, min: -1 }
  ),
  define("log.retention.hours", "int", 168, "The default for the topic config retention.ms, in hours.", {
    ...KAFKA,
    min: -1
  }),
  define("log.retention.bytes", "long", -1, "The default for the topic config retention.bytes.", {
    ...KAFKA,
    ...CLUSTER_WIDE
  }),
  define(
    "log.retention.check.interval.ms",
    "long",
    300_000,
    "How often the broker checks for segments that retention can delete. Unless this is set, it checks every minute while its disk is full.",
    { ...KAFKA, min: 1 }
  ),
  define("log.segment.bytes", "int", 1024 * MIB, "The default for the topic config segment.bytes.", {
    ...KAFKA,
    min: MIB,
    ...CLUSTER_WIDE
  }),
  define("log.segment.delete.delay.ms", "long", 60_000, "The default for the topic config file.delete.delay.ms.", {
    ...KAFKA,
    min: 0,
    ...CLUSTER_WIDE
  }),
  define(
    "log.roll.ms",
    "long",
    null,
    "The default for the topic config segment.ms. Takes precedence over log.roll.hours.",
    { ...KAFKA, min: 1, ...CLUSTER_WIDE }
  ),
  define("log.roll.hours", "int", 168, "The default for the topic config segment.ms, in hours.", { ...KAFKA, min: 1 }),
  define(
    "log.roll.jitter.ms",
    "long",
    null,
    "The default for the topic config segment.jitter.ms. Takes precedence over log.roll.jitter.hours.",
    { ...KAFKA, min: 0, ...CLUSTER_WIDE }
  ),
  define("log.roll.jitter.hours", "int", 0, "The default for the topic config segment.jitter.ms, in hours.", {
    ...KAFKA,
    min: 0
  }),
  define("log.index.size.max.bytes", "int", 10 * MIB, "The default for the topic config segment.index.bytes.", {
    ...KAFKA,
    min: 4,
    ...CLUSTER_WIDE
  }),
  define("log.index.interval.bytes", "int", 4096, "The default for the topic config index.interval.bytes.", {
    ...KAFKA,
    min: 0,
    ...CLUSTER_WIDE
  }),
  define("log.preallocate", "boolean", false, "The default for the topic config preallocate.", {
    ...KAFKA,
    ...CLUSTER_WIDE
  }),
  define("log.flush.interval.messages", "long", LONG_MAX, "The default for the topic config flush.messages.", {
    ...KAFKA,
    min: 1,
    ...CLUSTER_WIDE
  }),
  define("log.flush.interval.ms", "long", null, "The default for the topic config flush.ms.", {
    ...KAFKA,
    ...CLUSTER_WIDE
  }),
  define("log.flush.scheduler.interval.ms", "long", LONG_MAX, noEffect(), KAFKA),
  define("log.flush.offset.checkpoint.interval.ms", "int", 60_000, noEffect(), { ...KAFKA, min: 0 }),
  define("log.cleaner.enable", "boolean", true, "Whether compaction runs on this node.", KAFKA),
  define(
    "log.verify.recent.reads",
    "boolean",
    false,
    "Whether the node also verifies the checksums of recently written batches each time it serves them. Fetches then " +
      "need more CPU time. If false, only consumers with check.crcs=true notice damage in those batches.",
    OWN
  ),
  define(
    "log.scrub.bytes.per.second",
    "long",
    8 * 1024 * 1024,
    "The rate at which the scrubber reads segment files to verify their checksums. 0 disables scrubbing.",
    { ...OWN, min: 0, ...CLUSTER_WIDE }
  ),
  define("log.scrub.interval.ms", "long", 21_600_000, "The pause between two scrubber passes.", {
    ...OWN,
    min: 1,
    ...CLUSTER_WIDE
  }),
  define("log.cleaner.threads", "int", 1, noEffect(), { ...KAFKA, min: 0, ...CLUSTER_WIDE }),
  define("log.cleaner.backoff.ms", "long", 15_000, "How long compaction pauses when there is nothing to compact.", {
    ...KAFKA,
    min: 0,
    ...CLUSTER_WIDE
  }),
  define("log.cleaner.io.buffer.size", "int", 524_288, noEffect(), { ...KAFKA, min: 0, ...CLUSTER_WIDE }),
  define("log.cleaner.io.buffer.load.factor", "double", 0.9, noEffect(), { ...KAFKA, ...CLUSTER_WIDE }),
  define(
    "log.cleaner.io.max.bytes.per.second",
    "double",
    "1.7976931348623157E308",
    "The maximum number of bytes per second that compaction reads and writes.",
    { ...KAFKA, ...CLUSTER_WIDE }
  ),
  define(
    "log.cleaner.dedupe.buffer.size",
    "long",
    128 * MIB,
    "The memory available for the keys of one compaction pass, in bytes. If it is not set, a node uses at most a " +
      "sixteenth of its memory.",
    { ...KAFKA, ...CLUSTER_WIDE }
  ),
  define(
    "log.cleaner.delete.retention.ms",
    "long",
    24 * HOUR_MS,
    "The default for the topic config delete.retention.ms.",
    { ...KAFKA, min: 0, ...CLUSTER_WIDE }
  ),
  define("log.cleaner.min.compaction.lag.ms", "long", 0, "The default for the topic config min.compaction.lag.ms.", {
    ...KAFKA,
    min: 0,
    ...CLUSTER_WIDE
  }),
  define(
    "log.cleaner.max.compaction.lag.ms",
    "long",
    LONG_MAX,
    "The default for the topic config max.compaction.lag.ms.",
    { ...KAFKA, min: 1, ...CLUSTER_WIDE }
  ),
  define(
    "log.cleaner.min.cleanable.ratio",
    "double",
    0.5,
    "The default for the topic config min.cleanable.dirty.ratio.",
    { ...KAFKA, min: 0, max: 1, ...CLUSTER_WIDE }
  ),
  define(
    "log.message.timestamp.type",
    "string",
    "CreateTime",
    "The default for the topic config message.timestamp.type.",
    { ...KAFKA, values: ["CreateTime", "LogAppendTime"], ...CLUSTER_WIDE }
  ),
  define(
    "log.message.timestamp.before.max.ms",
    "long",
    LONG_MAX,
    "The default for the topic config message.timestamp.before.max.ms.",
    { ...KAFKA, min: 0, ...CLUSTER_WIDE }
  ),
  define(
    "log.message.timestamp.after.max.ms",
    "long",
    HOUR_MS,
    "The default for the topic config message.timestamp.after.max.ms.",
    { ...KAFKA, min: 0, ...CLUSTER_WIDE }
  ),
  define("log.flush.start.offset.checkpoint.interval.ms", "int", 60_000, noEffect(), { ...KAFKA, min: 0 }),
  define("log.dir.failure.timeout.ms", "long", 30_000, noEffect("A node stops immediately if its disk fails."), {
    ...KAFKA,
    min: 1
  }),
  define("log.local.retention.ms", "long", -2, "The default for the topic config local.retention.ms.", {
    ...KAFKA,
    min: -2,
    ...CLUSTER_WIDE
  }),
  define("log.local.retention.bytes", "long", -2, "The default for the topic config local.retention.bytes.", {
    ...KAFKA,
    min: -2,
    ...CLUSTER_WIDE
  }),
  define("message.max.bytes", "int", 1_048_588, "The default for the topic config max.message.bytes.", {
    ...KAFKA,
    min: 0,
    check: messageBytesProblem,
    ...CLUSTER_WIDE
  }),
  define(DECOMPRESSED_BYTES, "int", RECORD_BYTES_UNLIMITED, "The default for the topic config of the same name.", {
    ...KAFKA,
    min: 1,
    max: RECORD_BYTES_UNLIMITED,
    ...CLUSTER_WIDE
  }),
  define("compression.type", "string", "producer", "The default for the topic config of the same name.", {
    ...KAFKA,
    values: ["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"],
    ...CLUSTER_WIDE
  }),
  define("compression.gzip.level", "int", -1, "The default for the topic config of the same name.", {
    ...KAFKA,
    min: -1,
    max: 9,
    ...CLUSTER_WIDE
  }),
  define("compression.lz4.level", "int", 9, "The default for the topic config of the same name.", {
    ...KAFKA,
    min: 1,
    max: 17,
    ...CLUSTER_WIDE
  }),
  define("compression.zstd.level", "int", 3, "The default for the topic config of the same name.", {
    ...KAFKA,
    min: -131_072,
    max: 22,
    ...CLUSTER_WIDE
  })
]
