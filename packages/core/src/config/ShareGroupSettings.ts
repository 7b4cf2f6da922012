/** The effective settings of a share group: its own configs, with the broker's as defaults and limits. */
import type { BrokerConfig } from "./BrokerConfig.ts"
import { booleanOf } from "./ConfigDefinition.ts"
import { DEAD_LETTER_TOPIC, effectiveValue, GROUP_CONFIGS } from "./GroupConfig.ts"
import { parseOffsetReset } from "./OffsetReset.ts"

export interface ShareGroupSettings {
  readonly heartbeatIntervalMs: number
  readonly sessionTimeoutMs: number
  readonly assignmentIntervalMs: number
  readonly lockDurationMs: number
  readonly deliveryCountMax: number
  readonly recordLocksMax: number
  readonly allowsRenewal: boolean
  readonly readsCommitted: boolean
  /** Where a new share partition starts. A number is an age in milliseconds (`by_duration`). */
  readonly offsetReset: "earliest" | "latest" | number
  readonly deadLetterTopic: string | undefined
  /** Whether a dead letter has the key, value and headers of the original record. */
  readonly copiesDeadLetters: boolean
}

type Overrides = ReadonlyMap<string, string>

const NONE: Overrides = new Map()

/** Every request needs the settings, and both of their sources are immutable. */
const cache = new WeakMap<Overrides, { readonly broker: BrokerConfig; readonly settings: ShareGroupSettings }>()

/** Returns a group's effective settings on this broker. `overrides` is undefined if the group has none. */
export const shareGroupSettings = (overrides: Overrides | undefined, broker: BrokerConfig): ShareGroupSettings => {
  const own = overrides ?? NONE
  const cached = cache.get(own)
  if (cached?.broker === broker) return cached.settings
  const integer = (name: string): number => effectiveValue(own, broker, name)
  const text = (name: string): string => (own.get(name) ?? GROUP_CONFIGS.get(name)!.default!).trim()
  const settings: ShareGroupSettings = {
    heartbeatIntervalMs: integer("share.heartbeat.interval.ms"),
    sessionTimeoutMs: integer("share.session.timeout.ms"),
    assignmentIntervalMs: integer("share.assignment.interval.ms"),
    lockDurationMs: integer("share.record.lock.duration.ms"),
    deliveryCountMax: integer("share.delivery.count.limit"),
    recordLocksMax: integer("share.partition.max.record.locks"),
    allowsRenewal: booleanOf(text("share.renew.acknowledge.enable")),
    readsCommitted: text("share.isolation.level") === "read_committed",
    offsetReset: parseOffsetReset(text("share.auto.offset.reset"))!,
    deadLetterTopic: text(DEAD_LETTER_TOPIC) || undefined,
    copiesDeadLetters: booleanOf(text("errors.deadletterqueue.copy.record.enable"))
  }
  cache.set(own, { broker, settings })
  return settings
}
