/** Predicts the effective configs after a change, from what DescribeConfigs reports before it. It is pure. */

import type { ConfigResource, DescribedConfig } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { ConfigSource } from "@chronik-effect/core/config/BrokerConfig.ts"
import type { ConfigDefinition } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { GROUP_CONFIGS } from "@chronik-effect/core/config/GroupConfig.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"

export interface Value {
  /** Null if the config has no value or a secret one, and undefined if its value is unknown. */
  readonly text: string | null | undefined
  /** Whether the resource sets the config itself. */
  readonly isOwn: boolean
  /** Whether the resource or a broker sets the config, so that it does not have its built-in default. */
  readonly isSet: boolean
}

export type Values = (name: string) => Value

export interface Transition {
  readonly before: Values
  readonly after: Values
}

/** The new texts by name. Null resets a config. */
export type Edits = ReadonlyMap<string, string | null>

type Described = ReadonlyArray<DescribedConfig>

/** What stands for the configs of retention that a broker does not report. An unknown limit deletes nothing. */
export const UNKNOWN_LIMITS: Readonly<Record<string, string>> = {
  "cleanup.policy": "delete",
  "retention.ms": "-1",
  "retention.bytes": "-1"
}

const UNKNOWN: Value = { text: undefined, isOwn: false, isSet: false }

const applying = (before: Values, edits: Edits, inherited: Values): Transition => ({
  before,
  after: (name) => {
    const text = edits.get(name)
    if (typeof text === "string") return { text, isOwn: true, isSet: true }
    return text === null && before(name).isOwn ? inherited(name) : before(name)
  }
})

const isSetIn = (source: number | undefined): boolean => source !== undefined && source !== ConfigSource.DEFAULT

export const unknownTransition = (edits: Edits): Transition =>
  applying(
    () => UNKNOWN,
    edits,
    () => UNKNOWN
  )

/** Returns the value that a topic or a group inherits from a broker. */
function inheritedFrom(broker: Values, definition: ConfigDefinition): Value {
  for (const { name, factor } of definition.synonyms) {
    const { text, isSet } = broker(name)
    if (text === null) continue
    const isPlain = text === undefined || factor === 1
    return { text: isPlain ? text : String(Math.max(-1, Number(text) * factor)), isOwn: false, isSet }
  }
  return { ...UNKNOWN, text: definition.default }
}

/** For all brokers, `described` is that of any one, whose own overrides are then left out. */
export function brokerTransition(described: Described, isForAll: boolean, edits: Edits): Transition {
  const own = isForAll ? ConfigSource.DYNAMIC_DEFAULT_BROKER : ConfigSource.DYNAMIC_BROKER
  const entries = new Map(described.map((entry) => [entry.name, entry]))
  const from = (sourceMin: number, name: string): Value => {
    const { synonyms = [], value = null } = entries.get(name) ?? {}
    const found = synonyms.find((one) => one.name === name && one.source >= sourceMin)
    const text = synonyms.length === 0 ? value : (found?.value ?? null)
    return { text, isOwn: found?.source === own, isSet: isSetIn(found?.source) }
  }
  return applying(
    (name) => from(own, name),
    edits,
    (name) => from(own + 1, name)
  )
}

/** A default in another unit, such as `log.retention.hours`, is not among the synonyms, so only `broker` can tell it. */
export function ownTransition(
  kind: ConfigResource["kind"],
  described: Described,
  edits: Edits,
  broker: Described | undefined
): Transition {
  const [own, definitions] =
    kind === "topic" ? [ConfigSource.TOPIC, TOPIC_CONFIGS] : [ConfigSource.GROUP, GROUP_CONFIGS]
  const entries = new Map(described.map((entry) => [entry.name, entry]))
  const defaults = (broker ? brokerTransition(broker, false, new Map()) : unknownTransition(new Map())).before
  return applying(
    (name) => {
      const { value = null, configSource } = entries.get(name) ?? {}
      return { text: value, isOwn: configSource === own, isSet: isSetIn(configSource) }
    },
    edits,
    (name) => {
      const next = entries.get(name)?.synonyms.find(({ source }) => source !== own)
      const definition = definitions.get(name)
      if (definition === undefined || (next && next.name === definition.synonyms[0]?.name))
        return { text: next?.value, isOwn: false, isSet: isSetIn(next?.source) }
      return inheritedFrom(defaults, definition)
    }
  )
}

/** Returns what a change of a broker's configs means for a topic with these overrides. */
export function inheritedTransition(overrides: ReadonlyMap<string, string | null>, broker: Transition): Transition {
  const under =
    (defaults: Values): Values =>
    (name) =>
      overrides.has(name)
        ? { text: overrides.get(name), isOwn: true, isSet: true }
        : inheritedFrom(defaults, TOPIC_CONFIGS.get(name)!)
  return { before: under(broker.before), after: under(broker.after) }
}
