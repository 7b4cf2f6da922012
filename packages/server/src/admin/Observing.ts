/** Hands the recorded requests and the metrics to the program that embeds the node. */
import { Effect, Layer } from "effect"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import type { Observer } from "../observe/Observer.ts"
import { RequestSpans } from "../observe/RequestSpans.ts"
import { type MetricServices, metricsPage } from "./metrics/Metrics.ts"

const PERIOD = "1 second"

export const layerObserving = ({ metrics, attached }: Observer) =>
  Layer.effectDiscard(
    Effect.gen(function* () {
      const requests = yield* RequestSpans
      const report = metrics === undefined ? Effect.void : Effect.map(metricsPage, (page) => metrics(page.families))
      const flush = Effect.andThen(requests.flush, report)
      const run = Effect.runPromiseWith(yield* Effect.context<MetricServices>())
      let isRunning = true
      yield* Effect.addFinalizer(() => {
        isRunning = false
        return requests.flush
      })
      yield* report
      yield* supervise(
        { name: "telemetry", part: "admin", restart: withBackoff, waits: { time: "the next export" } },
        Effect.forever(Effect.andThen(Effect.sleep(PERIOD), flush))
      )
      attached(() => (isRunning ? run(flush) : Promise.resolve()))
    })
  )
