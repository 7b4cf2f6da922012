/**
 * `/api/<Call>`: serves an admin call as plain JSON, for curl and web pages.
 *
 * The body is the call's result, or NDJSON for a stream. An error is `{ "_tag", "message", "code"?, "reason"? }` with a
 * matching HTTP status. A stream that fails after its response has started ends with the line `{ "failed": … }`. Blank
 * lines are keep-alives. Callers read every other line as an item, so the findings of a stream are in its headers.
 */

import type { AdminError, Forbidden, Unauthorized } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Failed, TimedOut } from "@chronik-effect/core/admin/TestingRpcs.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { Cause, Deferred, Effect, Queue, type Scope, Stream } from "effect"
import type { HttpServerRequest } from "effect/http/HttpServerRequest"
import { type HttpServerResponse, setHeaders } from "effect/http/HttpServerResponse"
import { type Rpc, type RpcMessage, RpcSchema } from "effect/rpc"
import type { AdminCalls, Caller, CallGroup } from "../calls/AdminCalls.ts"
import { errorBodyOf, type Fault, fault, json, lines, reply } from "../calls/Responses.ts"
import { payloadOf } from "./JsonPayload.ts"

/** A stream's headers are sent after this much idle time, so that the client knows that its request was accepted. */
const SEND_HEADERS_AFTER_MS = 200
/** An idle stream sends a blank line this often, so that neither the client nor a proxy considers it dead. */
const HEARTBEAT_MS = 15_000
/** With the longest topic name, this many findings still fit into the 4 KiB that nginx accepts as response headers. */
const HEADER_FINDINGS_MAX = 4

type Findings = ReadonlyArray<Finding>

const STATUS: Readonly<Record<(AdminError | Unauthorized | Forbidden | Failed | TimedOut)["_tag"], number>> = {
  InvalidInput: 400,
  Unauthorized: 401,
  Forbidden: 403,
  NotFound: 404,
  Unavailable: 503,
  Failed: 409,
  TimedOut: 504,
  Defect: 500
}

const isStream = (rpc: Rpc.AnyWithProps): boolean => RpcSchema.isStreamSchema(rpc.successSchema)

export const listCalls = (groups: ReadonlyArray<CallGroup>) =>
  groups
    .flatMap(({ rpcs }) => [...rpcs.values()])
    .sort((a, b) => (a._tag < b._tag ? -1 : 1))
    .map((rpc) => ({ call: rpc._tag, path: `/api/${rpc._tag}`, stream: isStream(rpc) }))

const unknownCall = (tag: string, groups: ReadonlyArray<CallGroup>): Fault => {
  const known = groups.flatMap(({ rpcs }) => [...rpcs.keys()])
  return fault(404, "UnknownCall", `Unknown call "${tag}".${didYouMean(tag, known)} GET /api lists all calls.`)
}

const headersOf = (findings: Findings): Record<string, string> =>
  findings.length === 0
    ? {}
    : {
        "x-chronik-findings": JSON.stringify(findings.slice(0, HEADER_FINDINGS_MAX)),
        "x-chronik-findings-count": String(findings.length)
      }

export const callOverJson = Effect.fnUntraced(function* (
  request: HttpServerRequest,
  tag: string,
  groups: ReadonlyArray<CallGroup>
): Effect.fn.Return<HttpServerResponse, Fault, Scope.Scope> {
  const group = groups.find(({ rpcs }) => rpcs.has(tag))
  if (group === undefined) return yield* Effect.fail(unknownCall(tag, groups))
  const rpc = group.rpcs.get(tag)!
  const payload = yield* payloadOf(request, rpc, group.views.has(tag))
  const found = yield* Deferred.make<Findings>()
  const results = yield* call(rpc, payload, yield* group.calls, found)
  if (!isStream(rpc)) {
    const [value] = yield* Effect.catchIf(Queue.take(results), Cause.isDone, () => Effect.succeed([]))
    return reply(value ?? null)
  }
  // A stream that fails at once gets the status of its error.
  const started = Effect.catchIf(Queue.peek(results), Cause.isDone, () => Effect.void)
  yield* Effect.timeoutOption(started, SEND_HEADERS_AFTER_MS)
  // The headers wait for a slow lookup, because without findings they would say that no records are hidden.
  const findings =
    tag === "Records" ? yield* Effect.raceFirst(Deferred.await(found), Effect.andThen(started, Effect.never)) : []
  const next = Queue.take(results).pipe(
    Effect.map((values) => values.map(json).join("")),
    Effect.timeoutOrElse({ duration: HEARTBEAT_MS, orElse: () => Effect.succeed("\n") })
  )
  return lines(
    Stream.catch(Stream.fromEffectRepeat(next), (failure) => Stream.succeed(json({ failed: errorBodyOf(failure) })))
  ).pipe(setHeaders(headersOf(findings)))
})

/**
 * Starts a call, and returns the chunks of its stream, or one chunk with its result. Closing the scope interrupts the
 * call.
 */
const call = Effect.fnUntraced(function* (
  rpc: Rpc.AnyWithProps,
  payload: unknown,
  calls: AdminCalls,
  found: Deferred.Deferred<Findings>
) {
  const results = yield* Effect.acquireRelease(
    Queue.bounded<ReadonlyArray<unknown>, Fault | Cause.Done>(1),
    Queue.shutdown
  )
  const fail = (failure: Fault) => void Queue.failCauseUnsafe(results, Cause.fail(failure))
  const caller: Caller = {
    invalid: (message) => fail(fault(400, "InvalidInput", message)),
    respond: (message) => {
      if (message._tag === "Chunk") return Effect.asVoid(Queue.offer(results, message.values))
      if (message._tag === "Defect") fail(fault(500, "Defect", String(message.defect)))
      if (message._tag !== "Exit") return Effect.void
      const outcome = outcomeOf(message.exit)
      if ("status" in outcome) fail(outcome)
      else if (!isStream(rpc)) Queue.offerUnsafe(results, [outcome.value])
      return Effect.void
    },
    found: (findings) => Deferred.doneUnsafe(found, Effect.succeed(findings)),
    done: () => Queue.endUnsafe(results)
  }
  yield* Effect.acquireRelease(
    Effect.sync(() => calls.submit(caller, [{ _tag: "Request", id: 0, tag: rpc._tag, payload, headers: [] }])),
    ({ disconnect }) => Effect.sync(disconnect)
  )
  return results
})

const outcomeOf = (exit: RpcMessage.ResponseExitEncoded["exit"]): Fault | { readonly value: unknown } => {
  if (exit._tag === "Success") return { value: exit.value }
  for (const reason of exit.cause) {
    if (reason._tag !== "Fail") continue
    // The RPC server has encoded the error with the call's schema.
    const error = reason.error as typeof AdminError.Encoded
    return { ...error, status: STATUS[error._tag] }
  }
  if (exit.cause.every(({ _tag }) => _tag === "Interrupt")) {
    return fault(503, "Unavailable", "The node canceled the call, because it is stopping.", { _tag: "node-stopping" })
  }
  return fault(500, "Defect", "The call failed with an internal error. See the node's log for details.")
}
