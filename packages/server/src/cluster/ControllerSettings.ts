/** Derives the options of the controller, its driver and its election from the broker's configuration. */
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { type ControllerOptions, defaultControllerOptions } from "@chronik-effect/core/controller/ControllerOptions.ts"
import { firstIdOf } from "@chronik-effect/core/metadata/Incarnation.ts"
import { effectiveWantedReplicas } from "@chronik-effect/core/metadata/WantedReplicas.ts"
import type { DriverOptions } from "@chronik-effect/core/node/ControllerDriver.ts"
import type { RaftOptions } from "@chronik-effect/core/raft/RaftOptions.ts"
import type { ClusterTiming } from "../actor/ClusterTiming.ts"

/**
 * How long a node has to send its next heartbeat after its connection breaks. A node that is up reconnects immediately.
 */
const DISCONNECTED_MS_MAX = 300
/**
 * How long a node with a slow disk may take to apply a committed entry. A promise request waits this long for the
 * metadata that it refers to, because each retry may refer to newer metadata.
 */
const APPLY_MS_MAX = 10_000

/**
 * Returns how long the metadata log waits for a silent node. A silent controller is replaced after half a session
 * timeout, so that its successor confirms the other nodes before they stop accepting writes (rule 25).
 */
export const patienceOf = (
  broker: BrokerConfig,
  timing: ClusterTiming
): Pick<RaftOptions, "silenceMs" | "silenceMsMax"> => {
  const sessionMs = broker.integer("broker.session.timeout.ms")
  const silenceMs = sessionMs / 2
  return { silenceMs, silenceMsMax: silenceMs + sessionMs * timing.extensionSessionsMax }
}

/** `broker` is the static configuration, and `current` returns it with the dynamic configs on top. */
export const controllerSettingsOf = (
  broker: BrokerConfig,
  current: () => BrokerConfig,
  incarnation: number,
  timing: ClusterTiming
): { readonly driver: DriverOptions; readonly controller: ControllerOptions } => {
  const heartbeatMs = broker.integer("broker.heartbeat.interval.ms")
  const sessionMs = broker.integer("broker.session.timeout.ms")
  const disconnectedMs = Math.min(Math.ceil(sessionMs / 3), DISCONNECTED_MS_MAX)
  const { silenceMs, silenceMsMax } = patienceOf(broker, timing)
  const balanceSeconds = broker.integer("leader.imbalance.check.interval.seconds")
  return {
    driver: { heartbeatMs, sessionMs, disconnectedMs, promiseWaitMs: APPLY_MS_MAX, firstId: firstIdOf(incarnation) },
    controller: {
      ...defaultControllerOptions,
      balanceIntervalMs: broker.boolean("auto.leader.rebalance.enable") ? balanceSeconds * 1_000 : 0,
      heartbeatMs,
      // A pause may begin just before a heartbeat is due.
      sessionMs: sessionMs + heartbeatMs,
      suspectMs: silenceMs,
      extensionMsMax: silenceMsMax - silenceMs,
      firstHeartbeatMs: APPLY_MS_MAX,
      disconnectedMs,
      uncleanElection: (topic) => topicSettings(topic, current()).uncleanLeaderElection,
      compacts: (topic) => topicSettings(topic, current()).compacts,
      wantedReplicas: (topic) => effectiveWantedReplicas(topic, current())
    }
  }
}
