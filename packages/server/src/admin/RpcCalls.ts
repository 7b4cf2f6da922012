/**
 * `POST /rpc`: serves `effect/rpc` messages as NDJSON in both directions, as Effect's RPC HTTP client expects.
 */
import { Effect } from "effect"
import { type RpcMessage, RpcSerialization } from "effect/rpc"
import type { HttpExchange } from "../io/HttpPort.ts"
import type { AdminCalls } from "./AdminCalls.ts"
import { LINES, sendError } from "./Responses.ts"

export const callOverRpc = (exchange: HttpExchange, calls: AdminCalls): Effect.Effect<void> =>
  Effect.gen(function* () {
    if (exchange.method !== "POST") return sendError(exchange, 405, "InvalidInput", "The method must be POST.")
    const body = yield* Effect.result(exchange.body)
    if (body._tag === "Failure") return sendError(exchange, body.failure.status, "InvalidInput", body.failure.message)
    const parser = RpcSerialization.ndjson.makeUnsafe()
    const messages = messagesOf(parser, body.success)
    if (messages === undefined)
      return sendError(exchange, 400, "InvalidInput", "The body must contain one JSON message per line.")
    exchange.begin(200, LINES)
    yield* Effect.callback<void>((resume) => {
      const { disconnect } = calls.submit(
        {
          respond: (message) => {
            const line = parser.encode(message)
            return line === undefined ? Effect.void : exchange.write(line)
          },
          done: () => resume(Effect.void)
        },
        messages
      )
      return Effect.sync(disconnect)
    })
    exchange.end()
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
