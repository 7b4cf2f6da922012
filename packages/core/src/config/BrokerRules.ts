/**
 * Constraints between broker configs, which a single key's definition cannot check. They are enforced at startup and on
 * every dynamic change, so topics and groups never inherit contradictory values.
 */
import type { BrokerConfig } from "./BrokerConfig.ts"
import { integerOf } from "./ConfigDefinition.ts"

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

/**
 * Returns a message for the first violated constraint, or undefined if all hold. Each value must already be valid on
 * its own.
 */
export const brokerRulesProblem = (broker: BrokerConfig): string | undefined => {
  const value = (name: string): number => integerOf(broker.text(name) ?? "0")
  for (const [smaller, greater] of AT_MOST) {
    if (value(smaller) > value(greater)) {
      return `${greater} (${value(greater)}) must be greater than or equal to ${smaller} (${value(smaller)})`
    }
  }
  const [heartbeat, session] = ["group.consumer.heartbeat.interval.ms", "group.consumer.session.timeout.ms"]
  return value(heartbeat!) < value(session!)
    ? undefined
    : `${heartbeat} (${value(heartbeat!)}) must be less than ${session} (${value(session!)})`
}
