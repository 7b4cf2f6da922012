/** Keeps room in the budget of producers (`core/log/IdleProducers`), so that no produce request has to. */
import { forgetLongestIdle } from "@chronik-effect/core/log/IdleProducers.ts"
import { inSlices, nextSlice } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect, Latch, Layer } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { asIdle } from "../../observe/Fibers.ts"
import type { LimitUsage } from "../../observe/Measures.ts"
import type { Observability } from "../../observe/Observability.ts"
import { PartitionStores } from "../log/PartitionStores.ts"

/** While too few producers are idle, a round follows after this share of `producer.id.min.idle.ms`, or after a second. */
const PAUSE_SHARE = 1 / 64
const PAUSE_MS_MIN = 1_000

export const layerIdleProducers = (idleMsMin: number): Layer.Layer<never, never, PartitionStores | Observability> =>
  Layer.effectDiscard(
    Effect.gen(function* () {
      const stores = yield* PartitionStores
      const { producerBudget: budget, wallClock, nowMillis } = stores.context
      const crowded = yield* Latch.make(budget.isCrowded)
      budget.onCrowded = () => void crowded.openUnsafe()
      const round = Effect.gen(function* () {
        yield* asIdle(crowded.await)
        // An append opens the latch, and must end before its producer's table changes.
        yield* nextSlice
        if (!budget.isCrowded) return void crowded.closeUnsafe()
        wallClock.settle()
        const logs = [...stores.all()].map(({ producers, listener }) => ({
          producers,
          highWatermark: listener.highWatermark()
        }))
        const hasRoom = yield* inSlices(forgetLongestIdle(budget, logs, { nowMillis: nowMillis(), idleMsMin }))
        if (!hasRoom || budget.isCrowded) yield* asIdle(Effect.sleep(Math.max(PAUSE_MS_MIN, idleMsMin * PAUSE_SHARE)))
      })
      const waits = { queue: "too many producers", time: "more producers to become idle" }
      yield* supervise({ name: "idle producers", part: "log", waits, restart: withBackoff }, Effect.forever(round))
    })
  )

export function producerUsage(stores: PartitionStores["Service"]): LimitUsage {
  const { counted, max } = stores.context.producerBudget
  const byTopic = new Map<string, number>()
  let most = { topic: "", states: 0 }
  for (const { identity, producers } of stores.all()) {
    if (producers.size === 0) continue
    const states = (byTopic.get(identity.topic) ?? 0) + producers.size - producers.estimates
    byTopic.set(identity.topic, states)
    if (states > most.states) most = { topic: identity.topic, states }
  }
  const advice =
    `Topic ${most.topic} has the most producer states (${most.states}). Make its applications reuse their producers, or add memory. ` +
    "The node makes room by forgetting the producers that have been idle the longest, but none before producer.id.min.idle.ms."
  return ["producers", counted, max, advice]
}
