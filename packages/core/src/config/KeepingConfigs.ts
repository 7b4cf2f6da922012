/** The broker configs that can keep data longer than their defaults do, so that losing one of them deletes data. */
import type { BrokerConfig } from "./BrokerConfig.ts"
import { booleanOf, integerOf, listElements } from "./ConfigDefinition.ts"
import { durationInWords } from "./RetentionChange.ts"
import { topicConfigValue } from "./TopicValues.ts"

export interface KeepingConfig {
  /** Its names. The first one takes precedence, and has the unit of `valueOn`. */
  readonly names: ReadonlyArray<string>
  readonly valueOn: (broker: BrokerConfig) => string
  /** A higher number keeps more. */
  readonly rank: (value: string) => number
  /** Completes "would delete". */
  readonly deleted: (value: string) => string
}

export const ARCHIVE_RETENTION = "archive.retention.ms"
export const OFFSETS_RETENTION = "offsets.retention.minutes"

const config = (name: string, rank: KeepingConfig["rank"], deleted: KeepingConfig["deleted"]): KeepingConfig => ({
  names: [name],
  valueOn: (broker) => broker.text(name)!,
  rank,
  deleted
})

const time = (name: string, what: string, unitMs: number = 1): KeepingConfig =>
  config(
    name,
    (value) => (integerOf(value) < 0 ? Number.POSITIVE_INFINITY : integerOf(value)),
    (value) => `${what} older than ${durationInWords(integerOf(value) * unitMs)}`
  )

export const KEEPING_CONFIGS: ReadonlyArray<KeepingConfig> = [
  {
    ...time("log.retention.ms", "records"),
    names: ["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
    valueOn: (broker) => topicConfigValue(new Map(), broker, "retention.ms")!
  },
  config(
    "log.cleanup.policy",
    (value) => (listElements(value).includes("delete") ? 0 : 1),
    () => "records that are past their retention"
  ),
  config(
    "log.cleaner.enable",
    (value) => (booleanOf(value) ? 0 : 1),
    () => "the replaced records of compacted topics"
  ),
  time("log.cleaner.min.compaction.lag.ms", "replaced records"),
  time("log.cleaner.delete.retention.ms", "tombstones"),
  time(OFFSETS_RETENTION, "the offsets of empty groups that are", 60_000),
  time(ARCHIVE_RETENTION, "restore points")
]

/** Returns the configs that keep less on `after` than on `before`. */
export const loweredConfigs = (before: BrokerConfig, after: BrokerConfig): ReadonlyArray<KeepingConfig> =>
  KEEPING_CONFIGS.filter(({ valueOn, rank }) => rank(valueOn(after)) < rank(valueOn(before)))
