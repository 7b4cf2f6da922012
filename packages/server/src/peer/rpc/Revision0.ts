/**
 * Maps the calls of `RequestRpcs` to the wire forms of revision 0, in both directions, for a rolling upgrade.
 *
 * In that revision, a transaction or share call is a pair of control messages (`Revision0Message`). Every other call
 * opens a tunnel for one request and one JSON response. Only this module uses those messages and kinds of tunnel.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { TunnelKind } from "@chronik-effect/core/peer/Handshake.ts"
import type { Revision0Message } from "@chronik-effect/core/peer/PeerMessage.ts"
import {
  type CallTag,
  OwnInFlight,
  type PayloadOf,
  PeerUnavailable,
  PlanRebuild,
  ReplicaWrites,
  Traces,
  WriteFailed,
  WriteSchemas
} from "@chronik-effect/core/peer/RequestRpcs.ts"
import { Deferred, Effect, type Fiber, Schema, Semaphore } from "effect"
import { GrowingTimeout } from "../../actor/GrowingTimeout.ts"
import { currentParent } from "../../observe/Spans.ts"
import { type Call, type CallResult, REQUEST_TIMEOUT_MS } from "../PeerRpc.ts"
import { PeerSwitch } from "../PeerSwitch.ts"
import { Peers, PeerTunnels } from "../Peers.ts"
import { type Fork, lost, openScoped } from "./Connection.ts"
import type { Handlers } from "./Handlers.ts"

/** A node closes connections if too many are in their handshake (`UNAUTHENTICATED_MAX`). */
const NEW_TUNNELS_MAX = 4
const NOT_AVAILABLE = ErrorCode.COORDINATOR_NOT_AVAILABLE

const WriteReply = Schema.Union([WriteSchemas.successSchema, WriteFailed])
const TraceCall = Schema.Union(
  [Traces, ReplicaWrites, OwnInFlight].map(({ _tag, payloadSchema }) =>
    Schema.TaggedStruct(_tag, { payload: payloadSchema })
  )
)

const text = new TextDecoder()
const parse = <A>(schema: Schema.Codec<A, unknown>, json: string) =>
  Schema.decodeEffect(Schema.fromJsonString(schema))(json)
export const unsupported = (node: number): PeerUnavailable =>
  new PeerUnavailable({ reason: "unsupported", message: `node ${node} runs an older release` })
const notInRevision0 = (node: number) => Effect.fail(unsupported(node))

/** Serves the nodes of revision 0, and returns the function that calls them. */
export const bridgeRevision0 = Effect.fnUntraced(function* (handlers: Handlers, fork: Fork) {
  const tunnels = yield* PeerTunnels
  const ask = yield* bridgeMessages(handlers, fork)
  const exchange = makeExchange(tunnels)
  serveTunnels(tunnels, handlers, fork)
  const traces =
    <A>({ _tag, successSchema }: { readonly _tag: string; readonly successSchema: Schema.Codec<A, unknown> }) =>
    (node: number, payload: unknown) =>
      // The node closes the tunnel to reject the call.
      Effect.mapError(exchange(node, "traces", JSON.stringify({ _tag, payload }), successSchema), (error) =>
        error.reason === "lost" ? unsupported(node) : error
      )
  const calls: { readonly [Tag in CallTag]: (node: number, payload: PayloadOf<Tag>) => CallResult<Tag> } = {
    Transaction: (node, { request }) =>
      Effect.flatMap(ask(node, { _tag: "TransactionQuestion", id: 0, question: request }), (response) =>
        response._tag === "TransactionCodes" ? Effect.succeed(response.errorCodes) : lost(node, response._tag)
      ),
    Share: (node, { request }) =>
      Effect.flatMap(ask(node, { _tag: "ShareCall", id: 0, call: request }), (response) =>
        response._tag === "ShareReply" ? Effect.succeed(response.reply) : lost(node, response._tag)
      ),
    WriteSchemas: (node, payload) =>
      Effect.flatMap(exchange(node, "schemas", JSON.stringify(payload), WriteReply), (reply) =>
        "_tag" in reply ? Effect.fail(reply) : Effect.succeed(reply)
      ),
    PlanRebuild: (node, { directoryId }) => exchange(node, "refill", directoryId, PlanRebuild.successSchema),
    Traces: traces(Traces),
    ReplicaWrites: traces(ReplicaWrites),
    OwnInFlight: traces(OwnInFlight),
    NewTraces: notInRevision0,
    MetadataTimes: notInRevision0,
    OwnTraffic: notInRevision0,
    ArchivePoll: notInRevision0,
    ArchivePollHome: notInRevision0,
    ArchiveCut: notInRevision0,
    ArchiveUpload: notInRevision0,
    ArchiveReport: notInRevision0,
    ArchiveSync: notInRevision0,
    ProducerAges: notInRevision0,
    DescribeRelease: notInRevision0
  }
  const call: Call = (node, tag, payload) => calls[tag](node, payload)
  return call
})

/** Responds to control messages. Returns a function that gives a request an id, sends it and awaits its response. */
const bridgeMessages = Effect.fnUntraced(function* (handlers: Handlers, fork: Fork) {
  const peers = yield* Peers
  const { subscribe } = yield* PeerSwitch
  const waiting = new Map<number, { node: number; reply: Deferred.Deferred<Revision0Message, PeerUnavailable> }>()
  // Seed the ids from the clock, so that a response meant for a previous process run matches no request.
  let nextId = (yield* Effect.clockWith(Effect.succeed)).currentTimeMillisUnsafe() * 1000
  // These callers cannot interrupt a handler, and know no errors.
  const timeout = new GrowingTimeout(REQUEST_TIMEOUT_MS)
  const respond = <A>(
    to: number,
    handled: Effect.Effect<A, unknown>,
    failure: A,
    wrap: (result: A) => Revision0Message
  ) => {
    const orElse = () => Effect.succeed(failure)
    fork(
      Effect.map(timeout.limit(Effect.catch(handled, orElse), orElse), (result) =>
        peers.send(to, "control", wrap(result))
      )
    )
  }
  yield* subscribe("revision0", {
    tell: ({ from, message, parent }) => {
      const { id } = message
      if (message._tag === "TransactionQuestion") {
        const handled = handlers.run(from, "Transaction", { request: message.question }, parent)
        const failure = message.question.topics.flatMap(({ partitions }) => partitions.map(() => NOT_AVAILABLE))
        respond(from, handled, failure, (errorCodes) => ({ _tag: "TransactionCodes", id, errorCodes }))
      } else if (message._tag === "ShareCall") {
        const handled = handlers.run(from, "Share", { request: message.call }, parent)
        respond(from, handled, { errorCode: NOT_AVAILABLE, partitions: [] }, (reply) => ({
          _tag: "ShareReply",
          id,
          reply
        }))
      } else if (waiting.get(id)?.node === from) Deferred.doneUnsafe(waiting.get(id)!.reply, Effect.succeed(message))
    }
  })
  yield* subscribe("disconnected", {
    tell: (event) => {
      for (const { node, reply } of [...waiting.values()]) {
        if (node === event.node) Deferred.doneUnsafe(reply, Effect.fail(lost(node, "the connection broke")))
      }
    }
  })
  return (node: number, request: Revision0Message) =>
    Effect.flatMap(currentParent, (parent) => {
      const id = nextId++
      const reply = Deferred.makeUnsafe<Revision0Message, PeerUnavailable>()
      waiting.set(id, { node, reply })
      peers.send(node, "control", { ...request, id }, undefined, parent)
      return Effect.ensuring(
        Deferred.await(reply),
        Effect.sync(() => waiting.delete(id))
      )
    })
})

const makeExchange = (tunnels: PeerTunnels["Service"]) => {
  const handshakes = new Map<number, Semaphore.Semaphore>()
  return <A>(
    node: number,
    kind: TunnelKind,
    request: string,
    schema: Schema.Codec<A, unknown>
  ): Effect.Effect<A, PeerUnavailable> =>
    Effect.gen(function* () {
      if (tunnels.isUnsupportedBy(node)) return yield* unsupported(node)
      if (!handshakes.has(node)) handshakes.set(node, Semaphore.makeUnsafe(NEW_TUNNELS_MAX))
      const response = Deferred.makeUnsafe<string, PeerUnavailable>()
      const socket = yield* handshakes.get(node)!.withPermit(
        openScoped(tunnels, node, kind, {
          data: (bytes) => Deferred.doneUnsafe(response, Effect.succeed(text.decode(bytes))),
          closed: (reason) => Deferred.doneUnsafe(response, Effect.fail(lost(node, reason)))
        })
      )
      socket.write([Buffer.from(request)])
      return yield* Effect.mapError(parse(schema, yield* Deferred.await(response)), ({ message }) =>
        lost(node, message)
      )
    }).pipe(Effect.scoped)
}

const serveTunnels = (tunnels: PeerTunnels["Service"], handlers: Handlers, fork: Fork): void => {
  const serve = (
    kind: TunnelKind,
    tag: CallTag,
    respond: (from: number, request: string) => Effect.Effect<unknown, unknown>
  ) =>
    tunnels.serve(kind, (from, { data, closed }) => {
      if (!handlers.accepts(from, tag)) return undefined
      let call: Fiber.Fiber<unknown> | undefined
      return {
        write: ([request]) => {
          call ??= respond(from, text.decode(request)).pipe(
            Effect.map((response) => data(Buffer.from(JSON.stringify(response)))),
            Effect.onError(() => Effect.sync(() => closed("the call has failed"))),
            Effect.catch((error) => Effect.logDebug(`A call from node ${from} failed`, error)),
            fork
          )
        },
        bufferedBytes: () => 0,
        close: () => call?.interruptUnsafe()
      }
    })
  serve("refill", "PlanRebuild", (from, directoryId) => handlers.run(from, "PlanRebuild", { directoryId }))
  serve("traces", "Traces", (from, request) =>
    Effect.flatMap(parse(TraceCall, request), ({ _tag, payload }) => handlers.run(from, _tag, payload))
  )
  serve("schemas", "WriteSchemas", (from, request) =>
    Effect.flatMap(parse(WriteSchemas.payloadSchema, request), (payload) =>
      Effect.catchTag(handlers.run(from, "WriteSchemas", payload), "WriteFailed", Effect.succeed)
    )
  )
}
