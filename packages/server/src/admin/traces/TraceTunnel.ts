/**
 * The server side of `OtherNodes`. Each tunnel (a byte stream over the peer connection) carries one JSON request and
 * one JSON response. The handlers are loaded on the first request.
 */
import { Effect } from "effect"
import type { ClientSocket, ClientSocketHandlers } from "../../io/NetClient.ts"
import type { TraceCall } from "./OtherNodes.ts"
import type { traceHandlers } from "./TraceHandlers.ts"

export const serveTraces = Effect.gen(function* () {
  const run = Effect.runForkWith(yield* Effect.context<Effect.Services<typeof traceHandlers>>())
  const load = yield* Effect.cached(
    Effect.flatMap(
      Effect.promise(() => import("./TraceHandlers.ts")),
      (loaded) => loaded.traceHandlers
    )
  )
  const respond = Effect.fnUntraced(function* (request: Uint8Array) {
    const { Traces, ReplicaWrites } = yield* load
    const call = JSON.parse(new TextDecoder().decode(request)) as TraceCall
    const response = call._tag === "Traces" ? yield* Traces(call.payload) : yield* ReplicaWrites(call.payload)
    return new TextEncoder().encode(JSON.stringify(response))
  })
  return ({ data, closed }: ClientSocketHandlers): ClientSocket => ({
    write: ([request]) =>
      void run(
        respond(request!).pipe(
          Effect.map(data),
          Effect.catchCause((cause) => Effect.logDebug("A node's request for traces failed", cause)),
          Effect.ensuring(Effect.sync(() => closed("the call is complete")))
        )
      ),
    bufferedBytes: () => 0,
    close: () => {}
  })
})
