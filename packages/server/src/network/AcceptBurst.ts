/**
 * Decides how many waiting connections a listener accepts in one event-loop tick. The number follows the requests that
 * the node has served since the last accept, so each new client waits for a constant amount of other work.
 */
import type { TrafficStats } from "./Traffic.ts"

const REQUESTS_PER_ACCEPT = 4
const PLAIN_MIN = 32
/** Each handshake takes about a millisecond of a later tick. */
const TLS_MIN = 4

export const makeAcceptBurst = (
  stats: Pick<TrafficStats, "requests" | "connectionsOpen">,
  usesTls: boolean
): (() => number) => {
  let requestsBefore = 0
  return () => {
    const served = Math.min(stats.requests - requestsBefore, stats.connectionsOpen)
    requestsBefore = stats.requests
    return Math.max(usesTls ? TLS_MIN : PLAIN_MIN, Math.floor(served / REQUESTS_PER_ACCEPT))
  }
}
