/**
 * The server side of `OtherNodes`. Each tunnel (a byte stream over the peer connection) carries one JSON request and
 * one JSON response. The handlers are loaded on the first request.
 */

import type { ClientSocket, ClientSocketHandlers } from "@chronik-effect/client/io/NetClient.ts"
import { Effect } from "effect"
import { logAssertion } from "../../actor/Assertions.ts"
import { monotonicMicros } from "../../io/EventLoopTick.ts"
import type { TraceCall } from "./OtherNodes.ts"
import type { tunnelHandler } from "./TraceHandlers.ts"

export const serveTraces = Effect.gen(function* () {
  const run = Effect.runForkWith(yield* Effect.context<Effect.Services<typeof tunnelHandler>>())
  const load = yield* Effect.cached(
    Effect.flatMap(
      Effect.promise(() => import("./TraceHandlers.ts")),
      (loaded) => loaded.tunnelHandler
    )
  )
  const respond = Effect.fnUntraced(function* (request: Uint8Array) {
    const receivedMicros = monotonicMicros()
    const handle = yield* load
    const call = JSON.parse(new TextDecoder().decode(request)) as TraceCall
    return new TextEncoder().encode(JSON.stringify(yield* handle(call, receivedMicros)))
  })
  return ({ data, closed }: ClientSocketHandlers): ClientSocket => ({
    write: ([request]) =>
      void run(
        respond(request!).pipe(
          Effect.map(data),
          Effect.catchCause((cause) =>
            Effect.andThen(logAssertion(cause), Effect.logDebug("A node's request for traces failed", cause))
          ),
          Effect.ensuring(Effect.sync(() => closed("the call is complete")))
        )
      ),
    bufferedBytes: () => 0,
    close: () => {}
  })
})
