/** The sessions of `clientSettings`. A strict broker tells them from a service's own by their exact timeouts. */
import type { Struct } from "./Parts.ts"

/** Long enough that a busy host does not evict a healthy member, and short enough to wait for within a test. */
export const SESSION_MS = 3_000
/** librdkafka's settings have no rebalance timeout, so an unusual session timeout identifies them. */
export const LIBRDKAFKA_SESSION_MS = 3_001

/** Whether a JoinGroup request has the timeouts of `clientSettings`. */
export const isKitSession = ({ sessionTimeoutMs, rebalanceTimeoutMs }: Struct): boolean =>
  sessionTimeoutMs === LIBRDKAFKA_SESSION_MS || (sessionTimeoutMs === SESSION_MS && rebalanceTimeoutMs === SESSION_MS)
