/**
 * Constraints between broker configs, which a single key's definition cannot check. They are enforced at startup and on
 * every dynamic change, so topics and groups never inherit contradictory values.
 */

import { BOUNDED_SHARE_SETTINGS } from "./BrokerShareConfigs.ts"
import { integerOf } from "./ConfigDefinition.ts"

/** The part of `BrokerConfig` that the rules read. */
interface Values
  extends Readonly<Record<"staticValues" | "dynamicDefault" | "dynamicOwn", ReadonlyMap<string, string>>> {
  readonly text: (name: string) => string | null | undefined
}

/** Pairs of keys. The value of the first key must not exceed the value of the second. */
const AT_MOST: ReadonlyArray<readonly [smaller: string, greater: string]> = [
  ...["heartbeat.interval.ms", "session.timeout.ms", "assignment.interval.ms"].flatMap((key) => [
    [`group.consumer.min.${key}`, `group.consumer.${key}`] as const,
    [`group.consumer.${key}`, `group.consumer.max.${key}`] as const
  ]),
  ["group.min.session.timeout.ms", "group.max.session.timeout.ms"],
  // Kafka does not check this pair. It accepts contradictory values, and then rejects every config change for each
  // topic that inherits both.
  ["log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"]
]

const SHARE_AT_MOST: typeof AT_MOST = [
  ...BOUNDED_SHARE_SETTINGS.flatMap(({ key }) => [
    [`group.share.min.${key}`, `group.share.${key}`] as const,
    [`group.share.${key}`, `group.share.max.${key}`] as const,
    [`group.share.min.${key}`, `group.share.max.${key}`] as const
  ]),
  ["group.share.max.size", "group.share.max.share.sessions"]
]

/**
 * Returns whether to check a pair of share group keys. Unlike in Kafka, a static value may contradict a default, because
 * a file that changes only one of them must still start a node.
 */
const isChecked = (broker: Values, pair: ReadonlyArray<string>): boolean =>
  pair.every((name) => broker.staticValues.has(name)) ||
  pair.some((name) => broker.dynamicDefault.has(name) || broker.dynamicOwn.has(name))

/**
 * Returns a message for the first violated constraint, or undefined if all hold. Each value must already be valid on
 * its own.
 */
export const brokerRulesProblem = (broker: Values): string | undefined => {
  const value = (name: string): number => integerOf(broker.text(name) ?? "0")
  for (const [smaller, greater] of [...AT_MOST, ...SHARE_AT_MOST.filter((pair) => isChecked(broker, pair))]) {
    if (value(smaller) > value(greater)) {
      return `${greater} (${value(greater)}) must be greater than or equal to ${smaller} (${value(smaller)})`
    }
  }
  for (const type of ["consumer", "share"]) {
    const [heartbeat, session] = [`group.${type}.heartbeat.interval.ms`, `group.${type}.session.timeout.ms`]
    if (value(heartbeat) >= value(session)) {
      return `${heartbeat} (${value(heartbeat)}) must be less than ${session} (${value(session)})`
    }
  }
  return undefined
}
