/**
 * `POST /rpc`: serves `effect/rpc` messages as NDJSON in both directions, as Effect's RPC HTTP client expects.
 */
import { Deferred, Effect, Exit, Option, Queue, Schema, type Scope, Stream } from "effect"
import type { HttpServerRequest } from "effect/http/HttpServerRequest"
import type { HttpServerResponse } from "effect/http/HttpServerResponse"
import { type RpcMessage, RpcSchema, RpcSerialization } from "effect/rpc"
import type { RequestsInProgress } from "../../io/http/HttpServer.ts"
import type { AdminCalls, Caller, CallGroup } from "../calls/AdminCalls.ts"
import { bodyOf, type Fault, fault, json, jsonOf, lines, wholeLines, wrongMethod } from "../calls/Responses.ts"
import { OVERLOADED, type RequestPlaces, USER_OVERLOADED } from "./RequestPlaces.ts"

/** A blank line is sent at this interval, because `fetch` and proxies close a response that stays silent. */
const KEEP_ALIVE_MS = 15_000
/** A single call that ends within this time gets one complete body, so a client that stops reading keeps its connection. */
const WHOLE_BODY_MS = 250
/** The calls of one request that start at once, not counting streams. Each result is in memory until it is read. */
const CALLS_AT_ONCE = 4

/** The first group also gets the messages that belong to no group. */
export const callOverRpc = Effect.fnUntraced(function* (
  request: HttpServerRequest,
  groups: ReadonlyArray<CallGroup>,
  places: RequestPlaces,
  user: string | undefined
): Effect.fn.Return<HttpServerResponse, Fault, RequestsInProgress | Scope.Scope> {
  if (request.method !== "POST") return yield* wrongMethod("POST", "The method must be POST.")
  const parser = RpcSerialization.ndjson.makeUnsafe()
  const messages = yield* messagesOf(yield* bodyOf(request))
  const groupOf = (message: RpcMessage.FromClientEncoded): CallGroup =>
    groups.find(({ rpcs }) => message._tag === "Request" && rpcs.has(message.tag)) ?? groups[0]!
  const isStream = (call: RpcMessage.RequestEncoded): boolean => {
    const rpc = groupOf(call).rpcs.get(call.tag)
    return rpc !== undefined && RpcSchema.isStreamSchema(rpc.successSchema)
  }
  const requests = messages.filter((message) => message._tag === "Request")
  const streams = requests.filter(isStream)
  if (messages.length === 1 && streams.length === 0)
    return yield* callOnce(yield* groupOf(messages[0]!).calls, messages)
  const rejected = streams.slice(1 + (yield* places.take(streams.length - 1, user)))
  const queued = requests.filter((call) => !isStream(call)).slice(CALLS_AT_ONCE)
  const notNow = new Set<RpcMessage.FromClientEncoded>([...rejected, ...queued])
  const callsOf = new Map<CallGroup, AdminCalls>()
  for (const group of new Set(messages.map(groupOf))) callsOf.set(group, yield* group.calls)
  const now = [...callsOf].map(([group, calls]) =>
    responsesTo(
      calls,
      messages.filter((message) => groupOf(message) === group && !notNow.has(message))
    )
  )
  const later = Stream.flatMap(Stream.fromArray(queued), (call) => responsesTo(callsOf.get(groupOf(call))!, [call]), {
    concurrency: CALLS_AT_ONCE
  })
  const responses = Stream.map(
    Stream.mergeAll([...now, Stream.fromArray(rejected.map((call) => overloaded(call, user))), later], {
      concurrency: "unbounded",
      bufferSize: 1
    }),
    (message) => parser.encode(message) ?? ""
  )
  return withKeepAlives(responses)
})

function withKeepAlives(responses: Stream.Stream<string | Uint8Array>): HttpServerResponse {
  const keepAlives = Stream.fromEffectRepeat(Effect.as(Effect.sleep(KEEP_ALIVE_MS), "\n"))
  return lines(Stream.merge(responses, keepAlives, { haltStrategy: "left" }))
}

const callOnce = Effect.fnUntraced(function* (
  calls: AdminCalls,
  messages: ReadonlyArray<RpcMessage.FromClientEncoded>
) {
  const responses: Array<RpcMessage.FromServerEncoded> = []
  const ended = Deferred.makeUnsafe<void>()
  const caller: Caller = {
    respond: (message) => Effect.sync(() => void responses.push(message)),
    done: () => Deferred.doneUnsafe(ended, Exit.void)
  }
  yield* Effect.acquireRelease(
    Effect.sync(() => calls.submit(caller, messages)),
    ({ disconnect }) => Effect.sync(disconnect)
  )
  const body = Effect.map(Deferred.await(ended), () => responses.splice(0).map(json).join(""))
  const early = yield* Effect.timeoutOption(Deferred.await(ended), WHOLE_BODY_MS)
  return Option.isSome(early) ? wholeLines(yield* body) : withKeepAlives(Stream.fromEffect(body))
})

const overloaded = ({ id }: RpcMessage.RequestEncoded, user: string | undefined): RpcMessage.FromServerEncoded => {
  const { _tag, message, reason } = user === undefined ? OVERLOADED : USER_OVERLOADED
  const error = { _tag, message, reason }
  return { _tag: "Exit", requestId: id, exit: { _tag: "Failure", cause: [{ _tag: "Fail", error }] } }
}

const isCancellation = (message: RpcMessage.FromServerEncoded): boolean =>
  message._tag === "Exit" &&
  message.exit._tag === "Failure" &&
  message.exit.cause.some(({ _tag }) => _tag === "Interrupt")

/**
 * Runs the calls while the stream is being read. Closing the stream interrupts them. A node that stops cancels its calls,
 * and does not wait for a slow reader to take those responses.
 */
export const responsesTo = (
  calls: AdminCalls,
  messages: ReadonlyArray<RpcMessage.FromClientEncoded>
): Stream.Stream<RpcMessage.FromServerEncoded> => {
  const cancellations: Array<RpcMessage.FromServerEncoded> = []
  const responses = Stream.callback<RpcMessage.FromServerEncoded>(
    (output) => {
      const caller: Caller = {
        respond: (message) =>
          isCancellation(message)
            ? Effect.sync(() => void (Queue.offerUnsafe(output, message) || cancellations.push(message)))
            : Effect.asVoid(Queue.offer(output, message)),
        done: () => Queue.endUnsafe(output)
      }
      return Effect.acquireRelease(
        Effect.sync(() => calls.submit(caller, messages)),
        ({ disconnect }) => Effect.sync(disconnect)
      )
    },
    { bufferSize: 1 }
  )
  return Stream.concat(
    responses,
    Stream.suspend(() => Stream.fromArray(cancellations))
  )
}

const Id = Schema.Union([Schema.String, Schema.Finite])

/** What the RPC server relies on without checking it. */
const checkMessage = Schema.decodeUnknownEffect(
  Schema.Union([
    Schema.TaggedStruct("Request", {
      id: Id,
      tag: Schema.String,
      headers: Schema.optional(
        Schema.NullOr(
          Schema.Union([
            Schema.Array(Schema.Tuple([Schema.String, Schema.String])),
            Schema.Record(Schema.String, Schema.String)
          ])
        )
      )
    }),
    Schema.Struct({ _tag: Schema.Literals(["Ack", "Interrupt"]), requestId: Id }),
    Schema.Struct({ _tag: Schema.Literals(["Ping", "Eof"]) })
  ])
)

const malformed = ({ message }: { readonly message: string }): Fault =>
  fault(400, "InvalidInput", `The body must contain one JSON message per line. ${message}`)

const messagesOf = Effect.fnUntraced(function* (body: string) {
  const texts = body.split("\n").filter((line) => line.trim() !== "")
  const checked = yield* Effect.mapError(
    Effect.forEach(texts, (line) => Effect.tap(jsonOf(line), (one) => checkMessage(one))),
    malformed
  )
  const messages = checked as ReadonlyArray<RpcMessage.FromClientEncoded>
  const ids = messages.flatMap((one) => (one._tag === "Request" && one.isNotification !== true ? [one.id] : []))
  if (new Set(ids).size < ids.length)
    return yield* Effect.fail(fault(400, "InvalidInput", "Two requests have the same id."))
  // The end of the body ends the input. An earlier `Eof` would drop the responses to the calls after it.
  return messages.filter(({ _tag }) => _tag !== "Eof")
})
