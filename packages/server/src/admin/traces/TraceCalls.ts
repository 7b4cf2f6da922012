/** The server side of `OtherNodes`. The trace handlers are loaded on the first call. */
import { Effect } from "effect"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import { FlightRecorder } from "../../observe/Recorder.ts"
import { PeerRpc } from "../../peer/PeerRpc.ts"
import { makeOwnEntries } from "./OwnEntries.ts"
import { makeOwnTraffic } from "./OwnTraffic.ts"
import type { peerHandlers } from "./TraceHandlers.ts"

export const serveTraces = Effect.gen(function* () {
  const { serve } = yield* PeerRpc
  const context = yield* Effect.context<Effect.Services<typeof peerHandlers>>()
  const cached = yield* Effect.cached(
    Effect.flatMap(
      Effect.promise(() => import("./TraceHandlers.ts")),
      (loaded) => Effect.provideContext(loaded.peerHandlers, context)
    )
  )
  // The first caller's timeout must not fail the load for the others.
  const load = Effect.uninterruptible(cached)
  yield* serve("Traces", (payload) => Effect.flatMap(load, ({ Traces }) => Traces(payload)))
  yield* serve("SearchTraces", (payload) => Effect.flatMap(load, ({ search }) => search(payload)))
  const { work } = yield* FlightRecorder
  yield* serve("NodeWork", ({ intervals }) => {
    const now = monotonicMicros()
    return Effect.sync(() =>
      intervals.map((one) => work.between(now - one.fromAgeMs * 1_000, now - one.toAgeMs * 1_000))
    )
  })
  yield* serve("ReplicaWrites", (payload) => Effect.flatMap(load, ({ ReplicaWrites }) => ReplicaWrites(payload)))
  yield* serve("OwnInFlight", (payload) => Effect.flatMap(load, ({ ownInFlight }) => ownInFlight(payload)))
  yield* serve("OwnTraffic", yield* makeOwnTraffic)
  yield* serve("MetadataTimes", yield* makeOwnEntries)
  yield* serve("NewTraces", (payload) => {
    const receivedMicros = monotonicMicros()
    return Effect.flatMap(load, ({ since }) => since(payload, receivedMicros))
  })
})
