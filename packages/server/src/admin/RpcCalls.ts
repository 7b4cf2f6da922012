/**
 * `POST /rpc`: serves `effect/rpc` messages as NDJSON in both directions, as Effect's RPC HTTP client expects.
 */
import { type Cause, Effect, Queue, type Scope, Stream } from "effect"
import type { HttpServerRequest } from "effect/http/HttpServerRequest"
import type { HttpServerResponse } from "effect/http/HttpServerResponse"
import { type RpcMessage, RpcSerialization } from "effect/rpc"
import type { AdminCalls, Caller } from "./AdminCalls.ts"
import { bodyOf, type Fault, fault, lines } from "./Responses.ts"

export const callOverRpc = Effect.fnUntraced(function* (
  request: HttpServerRequest,
  calls: AdminCalls
): Effect.fn.Return<HttpServerResponse, Fault, Scope.Scope> {
  if (request.method !== "POST") return yield* Effect.fail(fault(405, "InvalidInput", "The method must be POST."))
  const parser = RpcSerialization.ndjson.makeUnsafe()
  const messages = messagesOf(parser, yield* bodyOf(request))
  if (messages === undefined) {
    return yield* Effect.fail(fault(400, "InvalidInput", "The body must contain one JSON message per line."))
  }
  const output = yield* Effect.acquireRelease(Queue.bounded<string | Uint8Array, Cause.Done>(1), Queue.shutdown)
  const caller: Caller = {
    respond: (message) => Effect.asVoid(Queue.offer(output, parser.encode(message) ?? "")),
    done: () => Queue.endUnsafe(output)
  }
  yield* Effect.acquireRelease(
    Effect.sync(() => calls.submit(caller, messages)),
    ({ disconnect }) => Effect.sync(disconnect)
  )
  return lines(Stream.fromQueue(output))
})

const messagesOf = (
  parser: RpcSerialization.Parser,
  body: string
): ReadonlyArray<RpcMessage.FromClientEncoded> | undefined => {
  try {
    const messages = parser.decode(body.endsWith("\n") ? body : `${body}\n`)
    const areMessages = messages.every(
      (message) => typeof message === "object" && message !== null && "_tag" in message
    )
    return areMessages ? (messages as ReadonlyArray<RpcMessage.FromClientEncoded>) : undefined
  } catch {
    return undefined
  }
}
