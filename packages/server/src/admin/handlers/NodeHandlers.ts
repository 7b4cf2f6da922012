/** Admin handlers for this node's fibers and metrics. */
import type { PayloadOf } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { inSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import { Fibers } from "../../observe/Fibers.ts"
import type { Sample } from "../../observe/MetricPage.ts"
import { type MetricServices, metricsMatching } from "../metrics/Metrics.ts"

const FIBERS_SHOWN = 100

const sampleOf = ({ labels, value, sum, buckets }: Sample) => ({
  labels: Object.fromEntries(Object.entries(labels).map(([name, label]) => [name, String(label)])),
  value,
  ...(sum === undefined ? {} : { sum }),
  ...(buckets === undefined
    ? {}
    : {
        buckets: buckets.map(({ atMost, count }) => ({ atMost: Number.isFinite(atMost) ? atMost : null, count }))
      })
})

export const nodeHandlers = Effect.gen(function* () {
  const fibers = yield* Fibers
  const context = yield* Effect.context<MetricServices>()
  const clock = yield* Effect.clockWith(Effect.succeed)
  return {
    Fibers: ({
      search,
      limit = FIBERS_SHOWN
    }: {
      readonly search?: string | undefined
      readonly limit?: number | undefined
    }) => Effect.suspend(() => inSlices(fibers.listing({ search, limit: Math.max(0, limit) }))),
    Metrics: Effect.fnUntraced(function* ({ search = "", names }: PayloadOf<"OwnMetrics">) {
      // The counters are read first. The groups' lag, which follows them, can take long.
      const atMs = clock.currentTimeMillisUnsafe()
      const { families } = yield* Effect.provideContext(metricsMatching(search), context)
      const metrics = families
        .filter(({ name }) => name.includes(search) && (names?.includes(name) ?? true))
        .map(({ name, kind, help, samples }) => ({ name, kind, help, samples: samples.map(sampleOf) }))
      return { atMs, metrics }
    })
  }
})
