/**
 * `/api/<Call>`: serves an admin call as plain JSON, for curl and web pages.
 *
 * The body is the call's result, or NDJSON for a stream. An error is `{ "_tag", "message" }` with a matching HTTP
 * status. A stream that fails after its response has started ends with the line `{ "failed": … }`. Blank lines are
 * keep-alives.
 */
import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Effect, Result } from "effect"
import { type RpcMessage, RpcSchema } from "effect/rpc"
import type { HttpExchange } from "../io/HttpPort.ts"
import type { AdminCalls } from "./AdminCalls.ts"
import { payloadOf } from "./JsonPayload.ts"
import { type Fault, fault, json, LINES, reply, sendError } from "./Responses.ts"

const STATUS: Readonly<Record<string, number>> = { InvalidInput: 400, NotFound: 404, Unavailable: 503 }

const isStream = (tag: string): boolean => {
  const rpc = AdminRpcs.requests.get(tag)
  return rpc !== undefined && RpcSchema.isStreamSchema(rpc.successSchema)
}

export const listCalls = () =>
  [...AdminRpcs.requests.keys()].sort().map((call) => ({ call, path: `/api/${call}`, stream: isStream(call) }))

export const callOverJson = (exchange: HttpExchange, tag: string, calls: AdminCalls): Effect.Effect<void> =>
  Effect.gen(function* () {
    const payload = yield* payloadOf(exchange, tag)
    if (Result.isFailure(payload)) {
      return sendError(exchange, payload.failure.status, payload.failure._tag, payload.failure.message)
    }
    const outcome = yield* call(exchange, tag, payload.success, calls)
    if ("status" in outcome) {
      const { status, _tag, message } = outcome
      if (!exchange.headersSent()) return sendError(exchange, status, _tag, message)
      return exchange.end(json({ failed: { _tag, message } }))
    }
    if (!isStream(tag)) return yield* reply(exchange, 200, outcome.value ?? null)
    if (!exchange.headersSent()) exchange.begin(200, LINES)
    exchange.end()
  })

const call = (
  exchange: HttpExchange,
  tag: string,
  payload: unknown,
  calls: AdminCalls
): Effect.Effect<Fault | { readonly value: unknown }> =>
  Effect.callback((resume) => {
    let invalid: Fault | undefined
    let outcome: Fault | { readonly value: unknown } = { value: undefined }
    if (isStream(tag)) exchange.keepAlive(200, LINES, "\n")
    const { disconnect } = calls.submit(
      {
        invalid: (message) => {
          invalid = fault(400, "InvalidInput", message)
        },
        respond: (message) => {
          if (message._tag === "Chunk") {
            if (!exchange.headersSent()) exchange.begin(200, LINES)
            return exchange.write(message.values.map(json).join(""))
          }
          if (message._tag === "Exit") outcome = invalid ?? outcomeOf(message.exit)
          else if (message._tag === "Defect") outcome = invalid ?? fault(500, "Defect", String(message.defect))
          return Effect.void
        },
        done: () => resume(Effect.succeed(outcome))
      },
      [{ _tag: "Request", id: 0, tag, payload, headers: [] }]
    )
    return Effect.sync(disconnect)
  })

const outcomeOf = (exit: RpcMessage.ResponseExitEncoded["exit"]): Fault | { readonly value: unknown } => {
  if (exit._tag === "Success") return { value: exit.value }
  for (const reason of exit.cause) {
    if (reason._tag !== "Fail") continue
    const error = reason.error as { readonly _tag?: string; readonly message?: string }
    const tag = error._tag ?? "InvalidInput"
    return fault(STATUS[tag] ?? 400, tag, error.message ?? tag)
  }
  return fault(500, "Defect", "The call failed with an internal error. See the node's log for details.")
}
