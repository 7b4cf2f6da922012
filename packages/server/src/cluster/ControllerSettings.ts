/** Derives the options of the controller and of its driver from the broker's configuration. */
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { type ControllerOptions, defaultControllerOptions } from "@chronik-effect/core/controller/ControllerOptions.ts"
import { firstIdOf } from "@chronik-effect/core/metadata/Incarnation.ts"
import { effectiveWantedReplicas } from "@chronik-effect/core/metadata/WantedReplicas.ts"
import type { DriverOptions } from "@chronik-effect/core/node/ControllerDriver.ts"

/**
 * How long a node has to send its next heartbeat after its connection breaks. A node that is up reconnects immediately.
 */
const DISCONNECTED_MS_MAX = 300
/** How long a request for a promise waits until this node has applied the metadata that the request refers to. */
const PROMISE_WAIT_MS = 200

/** `broker` is the static configuration, and `current` returns it with the dynamic configs on top. */
export const controllerSettingsOf = (
  broker: BrokerConfig,
  current: () => BrokerConfig,
  incarnation: number
): { readonly driver: DriverOptions; readonly controller: ControllerOptions } => {
  const heartbeatMs = broker.integer("broker.heartbeat.interval.ms")
  const sessionMs = broker.integer("broker.session.timeout.ms")
  const disconnectedMs = Math.min(Math.ceil(sessionMs / 3), DISCONNECTED_MS_MAX)
  const balanceSeconds = broker.integer("leader.imbalance.check.interval.seconds")
  return {
    driver: { heartbeatMs, sessionMs, disconnectedMs, promiseWaitMs: PROMISE_WAIT_MS, firstId: firstIdOf(incarnation) },
    controller: {
      ...defaultControllerOptions,
      balanceIntervalMs: broker.boolean("auto.leader.rebalance.enable") ? balanceSeconds * 1_000 : 0,
      heartbeatMs,
      sessionMs,
      disconnectedMs,
      uncleanElection: (topic) => topicSettings(topic, current()).uncleanLeaderElection,
      compacts: (topic) => topicSettings(topic, current()).compacts,
      wantedReplicas: (topic) => effectiveWantedReplicas(topic, current())
    }
  }
}
