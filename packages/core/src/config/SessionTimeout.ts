/** Checks the session timeout against the heartbeat interval. */
import type { BrokerConfig } from "./BrokerConfig.ts"

export const shortSessionWarning = (sessionMs: number, heartbeatMs: number): string =>
  `broker.session.timeout.ms (${sessionMs} ms) is less than twice broker.heartbeat.interval.ms (${heartbeatMs} ms), ` +
  "so a healthy node may reject writes between its heartbeats."

export const SHORT_SESSION_ADVICE: string = "Raise the timeout, or shorten the interval."

/** Returns a warning if one late heartbeat can end the session of a node in a cluster. */
export const heartbeatWarnings = (broker: BrokerConfig): ReadonlyArray<string> => {
  const heartbeatMs = broker.integer("broker.heartbeat.interval.ms")
  const sessionMs = broker.integer("broker.session.timeout.ms")
  return sessionMs >= 2 * heartbeatMs ? [] : [`${shortSessionWarning(sessionMs, heartbeatMs)} ${SHORT_SESSION_ADVICE}`]
}
