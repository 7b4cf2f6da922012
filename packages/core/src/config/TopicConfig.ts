/**
 * Definitions of the topic configs, as named in Apache Kafka 4.x.
 *
 * Every key is accepted, stored and described. If a key has no effect here, its documentation says so.
 * `topicConfigValue` resolves a value: the topic's override first, then the broker's synonyms, then the default.
 * Partitions use the parsed form, `TopicSettings`.
 */
import {
  CLUSTER_ONLY,
  type ConfigDefinition,
  type ConfigType,
  type DefinitionOptions,
  type Description,
  define,
  definitionTable,
  KAFKA,
  LONG_MAX,
  listElements,
  noEffect,
  type Origin,
  OWN
} from "./ConfigDefinition.ts"

const HOUR_MS = 3_600_000
const MIB = 1024 * 1024

/**
 * The upper bound for `max.message.bytes`. A batch is stored as one WAL record. That record and its block header must
 * fit in one 16 MiB chunk of the commit ring, the WAL's in-memory buffer.
 */
export const MAX_MESSAGE_BYTES_LIMIT = 16 * MIB - 64 * 1024

/** Validates `max.message.bytes` and `message.max.bytes`. */
export const messageBytesProblem = (text: string): string | undefined =>
  BigInt(text) > BigInt(MAX_MESSAGE_BYTES_LIMIT)
    ? "chronik-effect stores each batch as one record in its write-ahead log, so a batch can be at most " +
      `${MAX_MESSAGE_BYTES_LIMIT} bytes (16 MiB - 64 KiB). Choose a smaller value, or configure the producer to ` +
      "send smaller batches"
    : undefined

/** The default and the upper bound of `max.decompressed.message.bytes`, which mean no limit. */
export const RECORD_BYTES_UNLIMITED = 2_147_483_639
export const DECOMPRESSED_BYTES = "max.decompressed.message.bytes"
export const SKIP_DAMAGED = "remote.log.skip.damaged"
/** Its default is a value of its own, because neither `keep` nor `expire` is what a topic without it does. */
export const UNFINISHED = "retention.unfinished"

/** The queue library sets this, and its removal would delete jobs. So a list of all configs that omits it leaves it. */
export const keepsUnfinished = (name: string, value: string): boolean => name === UNFINISHED && value.trim() === "keep"

/** Validates a list of `partition:broker` pairs, or `*`. */
const throttledReplicasProblem = (text: string): string | undefined =>
  text === "" || text === "*" || listElements(text).every((pair) => /^\d+:\d+$/.test(pair))
    ? undefined
    : "Expected the literal '*' or a list of replicas in the following format: [partitionId]:[brokerId],[partitionId]:[brokerId],..."

const topic = (
  name: string,
  type: ConfigType,
  defaultValue: string | number | boolean,
  synonyms: NonNullable<DefinitionOptions["synonyms"]>,
  description: Description,
  options: Origin & DefinitionOptions
): ConfigDefinition => {
  const definition = define(name, type, defaultValue, description, { ...options, synonyms, mutability: "cluster-wide" })
  return definition.isInKafka
    ? definition
    : { ...definition, documentation: `${definition.documentation} Apache Kafka does not have this config.` }
}

const RETENTION: ReadonlyArray<ConfigDefinition> = [
  topic(
    "cleanup.policy",
    "list",
    "delete",
    ["log.cleanup.policy"],
    'The cleanup policy for old records. "delete" removes whole segments that exceed the retention limits, and ' +
      '"compact" keeps the latest record for each key. The two can be combined.',
    { ...KAFKA, values: ["compact", "delete"] }
  ),
  topic(
    "retention.ms",
    "long",
    7 * 24 * HOUR_MS,
    ["log.retention.ms", ["log.retention.minutes", 60_000], ["log.retention.hours", HOUR_MS]],
    "How long records are retained under the delete policy, based on their timestamps. -1 means no time limit.",
    { ...KAFKA, min: -1 }
  ),
  topic(
    "retention.bytes",
    "long",
    -1,
    ["log.retention.bytes"],
    "The size that a partition can reach before its oldest segments are deleted. -1 means no size limit.",
    KAFKA
  ),
  topic(
    UNFINISHED,
    "string",
    "auto",
    [],
    'Whether unfinished work outlasts retention.ms. With "keep", a record stays until at least one share group reads ' +
      "the topic and all such groups have finished it, and a dead letter stays until it is redriven or discarded. " +
      'With "expire", nothing stays. With "auto", only groups with share.auto.offset.reset=earliest keep records, and ' +
      "only if no retention time is set on the topic or the broker.",
    { ...OWN, values: ["keep", "expire", "auto"] }
  ),
  topic(
    "delete.retention.ms",
    "long",
    24 * HOUR_MS,
    ["log.cleaner.delete.retention.ms"],
    "How long compaction retains tombstones, so that a consumer that reads from the beginning still sees the " +
      "deletion.",
    { ...KAFKA, min: 0 }
  ),
  topic(
    "min.compaction.lag.ms",
    "long",
    0,
    ["log.cleaner.min.compaction.lag.ms"],
    "Records younger than this are not compacted.",
    { ...KAFKA, min: 0 }
  ),
  topic(
    "max.compaction.lag.ms",
    "long",
    LONG_MAX,
    ["log.cleaner.max.compaction.lag.ms"],
    "The maximum time before a record becomes eligible for compaction.",
    { ...KAFKA, min: 1 }
  ),
  topic(
    "min.cleanable.dirty.ratio",
    "double",
    0.5,
    ["log.cleaner.min.cleanable.ratio"],
    "The fraction of the log that must be uncompacted before the log is compacted again.",
    { ...KAFKA, min: 0, max: 1 }
  ),
  topic(
    "file.delete.delay.ms",
    "long",
    60_000,
    ["log.segment.delete.delay.ms"],
    "How long the file of a deleted segment stays on disk. A tiered topic deletes it at once.",
    { ...KAFKA, min: 0 }
  )
]

const SEGMENTS: ReadonlyArray<ConfigDefinition> = [
  topic(
    "segment.bytes",
    "int",
    1024 * MIB,
    ["log.segment.bytes"],
    "The size at which a segment is closed and a new one is started.",
    { ...KAFKA, min: MIB }
  ),
  topic(
    "segment.ms",
    "long",
    7 * 24 * HOUR_MS,
    ["log.roll.ms", ["log.roll.hours", HOUR_MS]],
    "The age at which a segment is closed even if it is not full, so that retention and compaction can process it.",
    { ...KAFKA, min: 1 }
  ),
  topic(
    "segment.jitter.ms",
    "long",
    0,
    ["log.roll.jitter.ms", ["log.roll.jitter.hours", HOUR_MS]],
    "The maximum random jitter subtracted from segment.ms, so that segments do not all roll at once.",
    { ...KAFKA, min: 0 }
  ),
  topic(
    "segment.index.bytes",
    "int",
    10 * MIB,
    ["log.index.size.max.bytes"],
    "The maximum size of a segment's index file.",
    { ...KAFKA, min: 4 }
  ),
  topic(
    "index.interval.bytes",
    "int",
    4096,
    ["log.index.interval.bytes"],
    "The number of log bytes between two entries in the offset index.",
    { ...KAFKA, min: 0 }
  ),
  topic(
    "preallocate",
    "boolean",
    false,
    ["log.preallocate"],
    "Accepted for compatibility with Kafka's tools. The write-ahead log is always preallocated, and segment " +
      "files never are.",
    KAFKA
  ),
  topic(
    "flush.messages",
    "long",
    LONG_MAX,
    ["log.flush.interval.messages"],
    "Accepted for compatibility with Kafka's tools. Every record is synced to disk before it is acknowledged.",
    { ...KAFKA, min: 1 }
  ),
  topic(
    "flush.ms",
    "long",
    LONG_MAX,
    ["log.flush.interval.ms", "log.flush.scheduler.interval.ms"],
    "Accepted for compatibility with Kafka's tools. Every record is synced to disk before it is acknowledged.",
    { ...KAFKA, min: 0 }
  )
]

const RECORDS: ReadonlyArray<ConfigDefinition> = [
  topic(
    "max.message.bytes",
    "int",
    1_048_588,
    ["message.max.bytes"],
    "The maximum size of a record batch, after compression. A value above 16711680 (just under 16 MiB) is lowered to that.",
    { ...KAFKA, min: 0, check: messageBytesProblem }
  ),
  topic(
    DECOMPRESSED_BYTES,
    "int",
    RECORD_BYTES_UNLIMITED,
    [DECOMPRESSED_BYTES],
    "The maximum size of one record in a compressed batch that a producer sends, after decompression. Stored records are not affected.",
    { ...KAFKA, min: 1, max: RECORD_BYTES_UNLIMITED }
  ),
  topic(
    "message.timestamp.type",
    "string",
    "CreateTime",
    ["log.message.timestamp.type"],
    "Whether a record's timestamp is set by the producer (CreateTime) or by the broker when it appends the " +
      "record (LogAppendTime).",
    { ...KAFKA, values: ["CreateTime", "LogAppendTime"] }
  ),
  topic(
    "message.timestamp.before.max.ms",
    "long",
    LONG_MAX,
    ["log.message.timestamp.before.max.ms"],
    "How far a record's timestamp can be behind the broker's clock.",
    { ...KAFKA, min: 0 }
  ),
  topic(
    "message.timestamp.after.max.ms",
    "long",
    HOUR_MS,
    ["log.message.timestamp.after.max.ms"],
    "How far a record's timestamp can be ahead of the broker's clock.",
    { ...KAFKA, min: 0 }
  ),
  topic(
    "compression.type",
    "string",
    "producer",
    ["compression.type"],
    'The compression codec for stored batches. The value "producer" keeps the codec that the producer used.',
    { ...KAFKA, values: ["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"] }
  ),
  topic(
    "compression.gzip.level",
    "int",
    -1,
    ["compression.gzip.level"],
    "The compression level if the broker compresses with gzip: 1 to 9, or -1 for the default level.",
    {
      ...KAFKA,
      check: (text) => (/^(-1|[1-9])$/.test(text) ? undefined : "Value must be between 1 and 9 or equal to -1")
    }
  ),
  topic(
    "compression.lz4.level",
    "int",
    9,
    ["compression.lz4.level"],
    noEffect("The broker's lz4 compressor has only one level."),
    { ...KAFKA, min: 1, max: 17 }
  ),
  topic(
    "compression.zstd.level",
    "int",
    3,
    ["compression.zstd.level"],
    "The compression level if the broker compresses with zstd.",
    { ...KAFKA, min: -131_072, max: 22 }
  )
]

const REPLICATION: ReadonlyArray<ConfigDefinition> = [
  topic(
    "min.insync.replicas",
    "int",
    1,
    ["min.insync.replicas"],
    "The minimum number of in-sync replicas required to accept a produce request with acks=all.",
    { ...KAFKA, min: 1 }
  ),
  topic(
    "unclean.leader.election.enable",
    "boolean",
    false,
    ["unclean.leader.election.enable"],
    `${CLUSTER_ONLY}Whether a replica that may be missing acknowledged records can become leader if no other replica ` +
      "is available. This can lose data.",
    KAFKA
  ),
  topic(
    "leader.replication.throttled.replicas",
    "list",
    "",
    [],
    noEffect("The broker's throttle rates apply to all reassignments, so you do not need to list replicas."),
    { ...KAFKA, check: throttledReplicasProblem }
  ),
  topic(
    "follower.replication.throttled.replicas",
    "list",
    "",
    [],
    noEffect("The broker's throttle rates apply to all reassignments, so you do not need to list replicas."),
    { ...KAFKA, check: throttledReplicasProblem }
  )
]

const REMOTE: ReadonlyArray<ConfigDefinition> = [
  topic(
    "remote.storage.enable",
    "boolean",
    false,
    [],
    "Whether records beyond the local retention leave the disks, and are served from the archive. Every node needs --archive.",
    KAFKA
  ),
  topic(
    "remote.log.copy.disable",
    "boolean",
    false,
    [],
    "Whether a tiered topic keeps all further records on disk. Older records stay readable, and the backup continues.",
    KAFKA
  ),
  topic(
    "remote.log.delete.on.disable",
    "boolean",
    false,
    [],
    "Must be true to turn remote.storage.enable off, which deletes the records that have left the disks.",
    KAFKA
  ),
  topic(
    SKIP_DAMAGED,
    "boolean",
    false,
    [],
    "Whether consumers pass over tiered batches that are damaged or missing in the archive. Nothing is deleted.",
    OWN
  ),
  topic(
    "remote.copy.lag.ms",
    "long",
    0,
    [],
    noEffect("Must be 0: the archive is also the backup, so a topic cannot delay its uploads."),
    {
      ...KAFKA,
      min: -1,
      check: (text) =>
        BigInt(text) === 0n
          ? undefined
          : "A topic cannot delay its uploads, because the archive is also the backup. Use 0, and set the broker config archive.lag.max.ms instead"
    }
  ),
  topic(
    "remote.copy.lag.bytes",
    "long",
    -1,
    [],
    noEffect("As in Kafka, no value delays an upload while remote.copy.lag.ms is 0."),
    { ...KAFKA, min: -1 }
  ),
  topic(
    "local.retention.ms",
    "long",
    -2,
    ["log.local.retention.ms"],
    "How long a tiered topic keeps an archived segment on disk. -2 means the value of retention.ms.",
    { ...KAFKA, min: -2 }
  ),
  topic(
    "local.retention.bytes",
    "long",
    -2,
    ["log.local.retention.bytes"],
    "The size per partition above which a tiered topic's archived segments leave the disk. -2 means the value of retention.bytes.",
    { ...KAFKA, min: -2 }
  )
]

export const VALIDATION_CONFIGS = ["confluent.key.schema.validation", "confluent.value.schema.validation"] as const

/** These have the names of Confluent's configs, which Terraform providers and other tools already know. */
const VALIDATION: ReadonlyArray<ConfigDefinition> = VALIDATION_CONFIGS.map((name) => {
  const part = name.split(".")[1]
  return topic(
    name,
    "boolean",
    false,
    [],
    `Whether to reject a record whose ${part} does not name a schema of the subject TOPIC-${part}. Every node must ` +
      "run the built-in schema registry.",
    OWN
  )
})

export const IMPORT_SOURCE = "import.source"

/** All topic config definitions, keyed and sorted by name. */
export const TOPIC_CONFIGS: ReadonlyMap<string, ConfigDefinition> = definitionTable([
  ...RETENTION,
  ...SEGMENTS,
  ...RECORDS,
  ...REPLICATION,
  ...REMOTE,
  ...VALIDATION,
  topic(
    IMPORT_SOURCE,
    "string",
    "",
    [],
    "Set by a mirror until its cutover, and by a restore until the topic is complete. Meanwhile, " +
      "producers get an error, and retention does not run. Changing it needs Alter on the cluster.",
    OWN
  ),
  topic(
    "errors.deadletterqueue.group.enable",
    "boolean",
    false,
    [],
    "Whether share groups can use this topic as their dead-letter topic.",
    KAFKA
  )
])
