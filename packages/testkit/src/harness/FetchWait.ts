/**
 * Answers an empty Fetch before the time that its client asked for.
 *
 * KafkaJS disconnects, and sends heartbeats, only between two fetches. It does not tell the broker that it is waiting
 * to do so. A test usually stops a consumer soon after the consumer has joined or read something, so the wait starts
 * short at those moments, and grows while the consumer is idle. Each connection has its own wait, so a busy client does
 * not make the idle ones poll faster.
 */
import type { FetchRequest } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { NODE } from "@chronik-effect/core/security/Principal.ts"
import { FetchWaitMs } from "@chronik-effect/server/handlers/fetch/01_Fetch.ts"
import type { Connection } from "@chronik-effect/server/network/RequestHandler.ts"
import { Layer } from "effect"
import type { Harness } from "./Harness.ts"

const WAIT_MS_MIN = 2
/** The wait, as a fraction of the time for which the consumer has been idle. */
const IDLE_SHARE = 1 / 4

/** Returns a number that changes if the consumer has advanced or has other partitions. A collision only costs time. */
function positionOf({ topics }: FetchRequest): number {
  let sum = 0
  for (const { partitions } of topics)
    for (const { partition, fetchOffset } of partitions) sum += 1 + partition + fetchOffset
  return sum
}

/** Returns how long to hold an empty Fetch. */
export function waitMsOf(
  { minBytes, maxWaitMs }: Pick<FetchRequest, "minBytes" | "maxWaitMs">,
  idleMs: number,
  waitMsMax: number | undefined
): number {
  // A client that asks for a minimum size wants its records batched, and an early response would split the batch.
  if (waitMsMax === undefined || minBytes > 1) return maxWaitMs
  return Math.min(maxWaitMs, waitMsMax, Math.max(WAIT_MS_MIN, idleMs * IDLE_SHARE))
}

export const layerFetchWait = (harness: Harness): Layer.Layer<never> =>
  Layer.sync(FetchWaitMs, () => {
    const idle = new WeakMap<Connection, { readonly position: number; readonly sinceMicros: number }>()
    return ({ connection, receivedAtMicros }, body) => {
      if (connection.principal.type === NODE) return body.maxWaitMs
      const position = positionOf(body)
      const last = idle.get(connection)
      const sinceMicros = last?.position === position ? last.sinceMicros : receivedAtMicros
      idle.set(connection, { position, sinceMicros })
      return waitMsOf(body, (receivedAtMicros - sinceMicros) / 1_000, harness.fetchWaitMsMax)
    }
  })
