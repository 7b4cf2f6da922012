/**
 * The configuration of a group (resource type 32): the keys of consumer groups (KIP-848) and share groups (KIP-932).
 *
 * A group can be configured before it exists. Keys for streams groups are omitted, because these groups are not
 * supported. The broker's limits may have changed since a value was set, so the effective value is always clamped to
 * them.
 */

import { RECORD_WAIT, RECORD_WAIT_MS } from "../model/RecordWait.ts"
import type { BrokerConfig } from "./BrokerConfig.ts"
import { BOUNDED_SHARE_SETTINGS } from "./BrokerShareConfigs.ts"
import {
  CLUSTER_WIDE,
  type ConfigDefinition,
  type DefinitionOptions,
  define,
  definitionTable,
  displayText,
  integerOf,
  invalidReason,
  KAFKA,
  type Origin,
  OWN
} from "./ConfigDefinition.ts"
import { parseOffsetReset } from "./OffsetReset.ts"

const group = (
  name: string,
  fallback: number,
  documentation: string,
  options: Origin & DefinitionOptions
): ConfigDefinition =>
  define(name, "int", fallback, documentation, { ...options, synonyms: [`group.${name}`], mutability: "cluster-wide" })

export const DEAD_LETTER_TOPIC = "errors.deadletterqueue.topic.name"

const SHARE: ReadonlyArray<ConfigDefinition> = [
  ...BOUNDED_SHARE_SETTINGS.map(({ key, documentation, origin, value: [fallback, { min }] }) =>
    group(`share.${key}`, fallback, documentation, { ...origin, min: Number(min) })
  ),
  define(
    "share.auto.offset.reset",
    "string",
    "latest",
    "Where a share group starts to read a topic: earliest, latest, or an age such as by_duration:PT1H.",
    {
      ...KAFKA,
      ...CLUSTER_WIDE,
      check: (text) =>
        parseOffsetReset(text) === undefined
          ? "Use earliest, latest, or by_duration: with an ISO 8601 duration, such as by_duration:PT1H"
          : undefined
    }
  ),
  define(
    "share.isolation.level",
    "string",
    "read_uncommitted",
    "With read_committed, a share group receives no records of open or aborted transactions.",
    { ...KAFKA, ...CLUSTER_WIDE, values: ["read_committed", "read_uncommitted"] }
  ),
  define("share.renew.acknowledge.enable", "boolean", true, "Whether members of a share group can renew their locks.", {
    ...KAFKA,
    ...CLUSTER_WIDE
  }),
  define(
    DEAD_LETTER_TOPIC,
    "string",
    "",
    "The topic for a share group's records that are rejected or reach the delivery limit. If empty, they are discarded.",
    {
      ...KAFKA,
      ...CLUSTER_WIDE,
      check: (text) =>
        /^(?!__|\.\.?$)[\w.-]{0,249}$/.test(text) ? undefined : "Use a valid topic name that does not start with __"
    }
  ),
  define(
    "errors.deadletterqueue.copy.record.enable",
    "boolean",
    false,
    "Whether a dead letter has the key, value and headers of the original record.",
    { ...KAFKA, ...CLUSTER_WIDE }
  )
]

/** All group config definitions, keyed and sorted by name. */
export const GROUP_CONFIGS: ReadonlyMap<string, ConfigDefinition> = definitionTable([
  ...SHARE,
  define(
    RECORD_WAIT,
    "long",
    RECORD_WAIT_MS,
    "How long records may wait without a commit of this group, before doctor and the alerts report it. Raise it for a job that runs only now and then.",
    { ...CLUSTER_WIDE, ...OWN, min: 10_000 }
  ),
  group("consumer.heartbeat.interval.ms", 5000, "The heartbeat interval for members of this consumer group.", {
    ...KAFKA,
    min: 1
  }),
  group(
    "consumer.session.timeout.ms",
    45_000,
    "A member of this consumer group is removed if it sends no heartbeat for this long.",
    { ...KAFKA, min: 1 }
  ),
  group(
    "consumer.assignment.interval.ms",
    1000,
    "The minimum time between two computations of this consumer group's assignment.",
    { ...KAFKA, min: 0 }
  )
])

export interface ConsumerGroupSettings {
  readonly heartbeatIntervalMs: number
  readonly sessionTimeoutMs: number
  readonly assignmentIntervalMs: number
}

const NONE: ReadonlyMap<string, string> = new Map()

/** Returns a group's effective settings on this broker. `overrides` is undefined if the group has none. */
export const consumerGroupSettings = (
  overrides: ReadonlyMap<string, string> | undefined,
  broker: BrokerConfig
): ConsumerGroupSettings => ({
  heartbeatIntervalMs: effectiveValue(overrides ?? NONE, broker, "consumer.heartbeat.interval.ms"),
  sessionTimeoutMs: effectiveValue(overrides ?? NONE, broker, "consumer.session.timeout.ms"),
  assignmentIntervalMs: effectiveValue(overrides ?? NONE, broker, "consumer.assignment.interval.ms")
})

/** Returns undefined if the group has the default. */
export const ownRecordWaitMs = (overrides: ReadonlyMap<string, string> | undefined): number | undefined => {
  const own = overrides?.get(RECORD_WAIT)
  return own === undefined ? undefined : integerOf(own)
}

/** Returns the broker key that bounds a group key, such as `group.share.min.session.timeout.ms`. */
const boundOf = (name: string, bound: "min" | "max"): string => `group.${name.replace(".", `.${bound}.`)}`

/** Returns the value of an integer key: the group's own within the broker's limits, or else the broker's. */
export const effectiveValue = (overrides: ReadonlyMap<string, string>, broker: BrokerConfig, name: string): number => {
  const own = overrides.get(name)
  if (own === undefined) return broker.integer(`group.${name}`)
  return Math.max(broker.integer(boundOf(name, "min")), Math.min(broker.integer(boundOf(name, "max")), integerOf(own)))
}

/** Returns a message for the first problem with these group overrides, or undefined if they are valid. */
export const groupConfigsProblem = (
  overrides: ReadonlyMap<string, string>,
  broker: BrokerConfig
): string | undefined => {
  for (const [name, text] of overrides) {
    const definition = GROUP_CONFIGS.get(name)
    if (definition === undefined) return `Unknown group config name: ${displayText(name)}`
    const reason = invalidReason(definition, text) ?? outOfBrokersLimits(definition, text, broker)
    if (reason !== undefined) return reason
  }
  for (const type of ["consumer", "share"]) {
    const heartbeat = effectiveValue(overrides, broker, `${type}.heartbeat.interval.ms`)
    const session = effectiveValue(overrides, broker, `${type}.session.timeout.ms`)
    if (heartbeat < session) continue
    return (
      `${type}.heartbeat.interval.ms must be less than ${type}.session.timeout.ms (the effective values would ` +
      `be ${heartbeat} and ${session}).`
    )
  }
  return undefined
}

const outOfBrokersLimits = (
  { name, type }: ConfigDefinition,
  text: string,
  broker: BrokerConfig
): string | undefined => {
  if (name === DEAD_LETTER_TOPIC && text.trim() !== "") {
    const key = "errors.deadletterqueue.topic.name.prefix"
    const prefix = broker.text(key)!.trim()
    if (!text.trim().startsWith(prefix)) return `${name} must start with "${displayText(prefix)}", the value of ${key}.`
  }
  if (type !== "int") return undefined
  const [value, min, max] = [integerOf(text), boundOf(name, "min"), boundOf(name, "max")]
  if (value < broker.integer(min)) return `${name} must be greater than or equal to ${min}`
  return value > broker.integer(max) ? `${name} must be less than or equal to ${max}` : undefined
}
