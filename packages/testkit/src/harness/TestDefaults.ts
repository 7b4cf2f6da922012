/** How a test node differs from a production node, so that tests do not wait for it. */
import type { NodeConfigShape } from "@chronik-effect/server/config/NodeConfig.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import { type Platform, platformOf } from "@chronik-effect/server/Layers.ts"

const CENTURY_MS = 100 * 365 * 86_400_000

/** The test node's defaults for Kafka's configs. */
const TEST_CONFIGS: Readonly<Record<string, number>> = {
  "group.initial.rebalance.delay.ms": 0,
  "group.min.session.timeout.ms": 1,
  "group.consumer.min.session.timeout.ms": 1,
  "group.consumer.min.heartbeat.interval.ms": 1,
  "group.consumer.heartbeat.interval.ms": 50,
  "group.consumer.assignment.interval.ms": 0,
  "group.share.min.session.timeout.ms": 1,
  "group.share.min.heartbeat.interval.ms": 1,
  "group.share.heartbeat.interval.ms": 50,
  "group.share.assignment.interval.ms": 0,
  "group.share.min.record.lock.duration.ms": 1000,
  // A producer stamps its records with a faked date. Microseconds in place of milliseconds are still rejected.
  "log.message.timestamp.after.max.ms": CENTURY_MS
}

/** For all other configs above, a node's own default is Kafka's. */
const STRICT_CONFIGS: Readonly<Record<string, number>> = { "group.initial.rebalance.delay.ms": 3000 }

/** Adds the test defaults to the user's configs. A default is left out if the user has set its lower bound. */
export function withTestConfigs(values: NodeConfigValues, isStrict: boolean): NodeConfigValues {
  const defaults = Object.entries(isStrict ? STRICT_CONFIGS : TEST_CONFIGS)
    .filter(([name]) => !values.broker.has(name.replace(/^group\.(consumer|share)\./, "$&min.")))
    .map(([name, value]) => [name, String(value)] as const)
  return { ...values, broker: new Map([...defaults, ...values.broker]) }
}

export const testPlatformOf = (config: NodeConfigShape): Platform => ({
  ...platformOf(config),
  // The heap is the test's.
  watchesHeap: false,
  // A test may close its broker while clients still wait for a Fetch or a JoinGroup.
  shutdown: { drainMs: 5, lingerMs: 5 }
})
