/**
 * Topic settings: a topic's configuration, parsed once for the code that uses it on every append and retention pass.
 *
 * The settings are immutable and are rebuilt when the topic's or the broker's configs change. "Forever" (2^63-1)
 * becomes `Number.MAX_SAFE_INTEGER`. For the retention keys, "no limit" stays -1, as in Kafka.
 */

import type { BrokerConfig } from "./BrokerConfig.ts"
import { booleanOf, integerOf, listElements } from "./ConfigDefinition.ts"
import { isRestoreSource } from "./MirrorSource.ts"
import { topicConfigValue } from "./TopicValues.ts"

export type CompressionType = "uncompressed" | "zstd" | "lz4" | "snappy" | "gzip" | "producer"
export type TimestampType = "CreateTime" | "LogAppendTime"

export interface TopicSettings {
  /** Whether `cleanup.policy` includes delete, so retention applies. */
  readonly deletes: boolean
  /** Whether `cleanup.policy` includes compact, so records must have keys. */
  readonly compacts: boolean
  readonly forbidsDeleteRecords: boolean
  /** -1 means no time limit. */
  readonly retentionMs: number
  /** -1 means no size limit. */
  readonly retentionBytes: number
  /** Whether old records may be only in the archive. If so, `compacts` is false. */
  readonly isTiered: boolean
  /** How much of a tiered log stays on disk. -1 means that only the limits above apply. */
  readonly localRetentionMs: number
  readonly localRetentionBytes: number
  /** Whether readers pass over the unreadable batches of the tier. */
  readonly skipsDamaged: boolean
  readonly segmentBytes: number
  readonly segmentMs: number
  readonly segmentJitterMs: number
  readonly segmentIndexBytes: number
  readonly indexIntervalBytes: number
  readonly fileDeleteDelayMs: number
  readonly deleteRetentionMs: number
  readonly minCompactionLagMs: number
  readonly maxCompactionLagMs: number
  readonly minCleanableDirtyRatio: number
  readonly maxMessageBytes: number
  readonly maxDecompressedMessageBytes: number
  readonly timestampType: TimestampType
  readonly timestampBeforeMaxMs: number
  readonly timestampAfterMaxMs: number
  readonly compressionType: CompressionType
  readonly compressionGzipLevel: number
  readonly compressionLz4Level: number
  readonly compressionZstdLevel: number
  readonly minInsyncReplicas: number
  readonly uncleanLeaderElection: boolean
  /** Whether keys and values must name a registered schema. */
  readonly validatesKeys: boolean
  readonly validatesValues: boolean
  /** The broker's `producer.id.expiration.ms`, which is the same for all topics. */
  readonly producerExpirationMs: number
  /** Whether share groups can use this topic as their dead-letter topic. */
  readonly acceptsDeadLetters: boolean
  /** Unless empty, only the import from this source may write to the topic, and `deletes` is false. */
  readonly importSource: string
  /** Whether the import is not a mirror. If so, the topic cannot be read, and `compacts` is false. */
  readonly isRestoring: boolean
}

/**
 * Returns the settings for a topic on this broker. The overrides and the broker's values were validated when they were
 * set, so a value that does not parse is a bug.
 */
export const topicSettings = (topic: ConfiguredTopic, broker: BrokerConfig): TopicSettings => {
  const configs = effectiveConfigs(topic)
  return configs.size === 0 ? inheritedSettings(broker) : settingsOf(configs, broker)
}

/** Returns the settings that a topic has once its import, if any, has ended. */
export const settingsAfterImport = (topic: ConfiguredTopic, broker: BrokerConfig): TopicSettings =>
  topicSettings({ ...topic, configs: new Map([...topic.configs].filter(([name]) => name !== "import.source")) }, broker)

export interface ConfiguredTopic {
  readonly configs: ReadonlyMap<string, string>
  readonly internal?: boolean
}

/**
 * Returns a topic's overrides. Internal topics default to compaction, so that they cannot inherit a policy that deletes
 * committed offsets.
 */
export const effectiveConfigs = ({ configs, internal }: ConfiguredTopic): ReadonlyMap<string, string> =>
  internal === true && !configs.has("cleanup.policy") ? new Map([...configs, ["cleanup.policy", "compact"]]) : configs

const NONE: ReadonlyMap<string, string> = new Map()
/**
 * Caches the settings of topics without overrides. A broker config change affects every topic, and most can share one
 * parsed result.
 */
const inheritedCache = new WeakMap<BrokerConfig, TopicSettings>()

const inheritedSettings = (broker: BrokerConfig): TopicSettings => {
  const cached = inheritedCache.get(broker)
  if (cached !== undefined) return cached
  const settings = settingsOf(NONE, broker)
  inheritedCache.set(broker, settings)
  return settings
}

/** Returns whether a topic only compacts. A mirror or a restore must still be able to set the start of such a topic. */
export const forbidsDeleteRecords = (text: (config: string) => string): boolean => {
  const policy = listElements(text("cleanup.policy"))
  return policy.includes("compact") && !policy.includes("delete") && text("import.source") === ""
}

export type RetentionRules = Pick<TopicSettings, "deletes" | "compacts" | "retentionMs" | "retentionBytes">

/** Returns which records a topic with these effective configs deletes. */
export const retentionRulesOf = (text: (config: string) => string): RetentionRules => {
  const importSource = text("import.source")
  const policy = isRestoreSource(importSource) ? [] : listElements(text("cleanup.policy"))
  return {
    deletes: policy.includes("delete") && importSource === "",
    compacts: policy.includes("compact") && !booleanOf(text("remote.storage.enable")),
    retentionMs: integerOf(text("retention.ms")),
    retentionBytes: integerOf(text("retention.bytes"))
  }
}

const settingsOf = (overrides: ReadonlyMap<string, string>, broker: BrokerConfig): TopicSettings => {
  const text = (name: string): string => topicConfigValue(overrides, broker, name) ?? ""
  const integer = (name: string): number => integerOf(text(name))
  const isTiered = booleanOf(text("remote.storage.enable"))
  const local = (name: string): number =>
    isTiered && !booleanOf(text("remote.log.copy.disable")) ? Math.max(-1, integer(name)) : -1
  return {
    isTiered,
    localRetentionMs: local("local.retention.ms"),
    localRetentionBytes: local("local.retention.bytes"),
    skipsDamaged: booleanOf(text("remote.log.skip.damaged")),
    importSource: text("import.source"),
    isRestoring: isRestoreSource(text("import.source")),
    ...retentionRulesOf(text),
    forbidsDeleteRecords: forbidsDeleteRecords(text),
    segmentBytes: integer("segment.bytes"),
    segmentMs: integer("segment.ms"),
    segmentJitterMs: integer("segment.jitter.ms"),
    segmentIndexBytes: integer("segment.index.bytes"),
    indexIntervalBytes: integer("index.interval.bytes"),
    fileDeleteDelayMs: integer("file.delete.delay.ms"),
    deleteRetentionMs: integer("delete.retention.ms"),
    minCompactionLagMs: integer("min.compaction.lag.ms"),
    maxCompactionLagMs: integer("max.compaction.lag.ms"),
    minCleanableDirtyRatio: Number(text("min.cleanable.dirty.ratio")),
    maxMessageBytes: integer("max.message.bytes"),
    maxDecompressedMessageBytes: integer("max.decompressed.message.bytes"),
    timestampType: text("message.timestamp.type").trim() as TimestampType,
    timestampBeforeMaxMs: integer("message.timestamp.before.max.ms"),
    timestampAfterMaxMs: integer("message.timestamp.after.max.ms"),
    compressionType: text("compression.type").trim() as CompressionType,
    compressionGzipLevel: integer("compression.gzip.level"),
    compressionLz4Level: integer("compression.lz4.level"),
    compressionZstdLevel: integer("compression.zstd.level"),
    minInsyncReplicas: integer("min.insync.replicas"),
    acceptsDeadLetters: booleanOf(text("errors.deadletterqueue.group.enable")),
    uncleanLeaderElection: booleanOf(text("unclean.leader.election.enable")),
    validatesKeys: booleanOf(text("confluent.key.schema.validation")),
    validatesValues: booleanOf(text("confluent.value.schema.validation")),
    producerExpirationMs: broker.integer("producer.id.expiration.ms")
  }
}
