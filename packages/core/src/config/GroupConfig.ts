/**
 * The configuration of a group (resource type 32): the consumer protocol (KIP-848) keys with which a group can override
 * the broker's values.
 *
 * A group can be configured before it exists. Keys for share and streams groups are omitted, because these groups are
 * not supported. The broker's limits may have changed since a value was set, so the effective value is always clamped
 * to them.
 */
import type { BrokerConfig } from "./BrokerConfig.ts"
import {
  type ConfigDefinition,
  define,
  definitionTable,
  displayText,
  integerOf,
  invalidReason
} from "./ConfigDefinition.ts"

const group = (name: string, fallback: number, min: number, documentation: string): ConfigDefinition =>
  define(name, "int", fallback, documentation, { min, synonyms: [`group.${name}`], mutability: "cluster-wide" })

/** All group config definitions, keyed and sorted by name. */
export const GROUP_CONFIGS: ReadonlyMap<string, ConfigDefinition> = definitionTable([
  group("consumer.heartbeat.interval.ms", 5000, 1, "The heartbeat interval for members of this consumer group."),
  group(
    "consumer.session.timeout.ms",
    45_000,
    1,
    "A member of this consumer group is removed if it sends no heartbeat for this long."
  ),
  group(
    "consumer.assignment.interval.ms",
    1000,
    0,
    "The minimum time between two computations of this consumer group's assignment."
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
  heartbeatIntervalMs: effectiveValue(overrides ?? NONE, broker, "heartbeat.interval.ms"),
  sessionTimeoutMs: effectiveValue(overrides ?? NONE, broker, "session.timeout.ms"),
  assignmentIntervalMs: effectiveValue(overrides ?? NONE, broker, "assignment.interval.ms")
})

const effectiveValue = (overrides: ReadonlyMap<string, string>, broker: BrokerConfig, key: string): number => {
  const own = overrides.get(`consumer.${key}`)
  if (own === undefined) return broker.integer(`group.consumer.${key}`)
  const min = broker.integer(`group.consumer.min.${key}`)
  const max = broker.integer(`group.consumer.max.${key}`)
  return Math.max(min, Math.min(max, integerOf(own)))
}

/** Returns a message for the first problem with these group overrides, or undefined if they are valid. */
export const groupConfigsProblem = (
  overrides: ReadonlyMap<string, string>,
  broker: BrokerConfig
): string | undefined => {
  for (const [name, text] of overrides) {
    const definition = GROUP_CONFIGS.get(name)
    if (definition === undefined) return `Unknown group config name: ${displayText(name)}`
    const reason = invalidReason(definition, text) ?? outOfBrokersLimits(name, text, broker)
    if (reason !== undefined) return reason
  }
  const heartbeat = effectiveValue(overrides, broker, "heartbeat.interval.ms")
  const session = effectiveValue(overrides, broker, "session.timeout.ms")
  return heartbeat < session
    ? undefined
    : "consumer.heartbeat.interval.ms must be less than consumer.session.timeout.ms (the effective values would " +
        `be ${heartbeat} and ${session}).`
}

const outOfBrokersLimits = (name: string, text: string, broker: BrokerConfig): string | undefined => {
  const key = name.slice("consumer.".length)
  const value = integerOf(text)
  const min = broker.integer(`group.consumer.min.${key}`)
  if (value < min) return `${name} must be greater than or equal to group.consumer.min.${key}`
  const max = broker.integer(`group.consumer.max.${key}`)
  return value > max ? `${name} must be less than or equal to group.consumer.max.${key}` : undefined
}
