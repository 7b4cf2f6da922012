/** Serves `OwnViews` to the other nodes. The views are loaded on the first call. */
import { Effect } from "effect"
import { PeerRpc } from "../../peer/PeerRpc.ts"
import type { ownViews } from "./OwnViews.ts"

export const serveViews = Effect.gen(function* () {
  const { serve } = yield* PeerRpc
  const context = yield* Effect.context<Effect.Services<typeof ownViews>>()
  const cached = yield* Effect.cached(
    Effect.flatMap(
      Effect.promise(() => import("./OwnViews.ts")),
      (loaded) => Effect.provideContext(loaded.ownViews, context)
    )
  )
  // The first caller's timeout must not fail the load for the others.
  const load = Effect.uninterruptible(cached)
  yield* serve("OwnLoad", () => Effect.flatMap(load, ({ OwnLoad }) => OwnLoad()))
  yield* serve("OwnFibers", (payload) => Effect.flatMap(load, ({ OwnFibers }) => OwnFibers(payload)))
  yield* serve("OwnMetrics", (payload) => Effect.flatMap(load, ({ OwnMetrics }) => OwnMetrics(payload)))
  yield* serve("OwnEvents", (payload) => Effect.flatMap(load, ({ OwnEvents }) => OwnEvents(payload)))
})
