/**
 * Decides how many waiting connections a listener accepts in one event-loop tick. The number follows the requests that
 * the node has served since the last accept, so each new client waits for a constant amount of other work.
 */
import type { TrafficStats } from "./Traffic.ts"

const REQUESTS_PER_ACCEPT = 4
const PLAIN_MIN = 32
/** Each handshake takes about a millisecond of a later tick. */
const TLS_MIN = 4
const HANDSHAKES_MAX = 256

/** A TLS listener passes `unfinished`, which counts the connections that have yet to authenticate. */
export const makeAcceptBurst = (
  stats: Pick<TrafficStats, "requests" | "connectionsOpen">,
  unfinished?: () => number
): (() => number) => {
  let requestsBefore = 0
  return () => {
    const served = Math.min(stats.requests - requestsBefore, stats.connectionsOpen)
    requestsBefore = stats.requests
    const share = Math.floor(served / REQUESTS_PER_ACCEPT)
    if (unfinished === undefined) return Math.max(PLAIN_MIN, share)
    return Math.max(1, Math.min(Math.max(TLS_MIN, share), HANDSHAKES_MAX - unfinished()))
  }
}
