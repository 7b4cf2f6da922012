/**
 * Transaction requests between nodes: verifying or adding partitions at a remote coordinator, and writing markers to
 * remote partitions.
 *
 * A request that times out fails with a retriable error code. All requests are idempotent, so they can be retried.
 *
 * Each incoming request runs on its own fiber, because it can wait for the disk and for other nodes, and a partition
 * without a quorum must not block the others. Each sending node can have at most `INCOMING_REQUESTS_MAX` requests in
 * progress. Further requests are rejected immediately with COORDINATOR_NOT_AVAILABLE. Both the sender and the handling
 * fiber give up after `REQUEST_TIMEOUT_MS`.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { TransactionMessage, TransactionRequest } from "@chronik-effect/core/peer/PeerMessage.ts"
import { Context, Deferred, Effect, Layer, Scope, type Tracer } from "effect"
import { supervise } from "../actor/Supervisor.ts"
import { currentParent } from "../observe/Spans.ts"
import { PeerSwitch } from "../peer/PeerSwitch.ts"
import { Peers } from "../peer/Peers.ts"

type Codes = ReadonlyArray<ErrorCode>

export interface TransactionPeersShape {
  /** Sends a request to a node. Returns one error code per partition, in request order. */
  readonly ask: (node: number, question: TransactionRequest) => Effect.Effect<Codes>
  /** Sets the handler for requests from other nodes. */
  readonly serve: (respond: (question: TransactionRequest) => Effect.Effect<Codes>) => Effect.Effect<void>
}

const countOf = ({ topics }: TransactionRequest): number =>
  topics.reduce((sum, { partitions }) => sum + partitions.length, 0)

/** The default for a standalone node, where no other node can lead a partition. */
const STANDALONE: TransactionPeersShape = {
  ask: (_node, question) =>
    Effect.succeed(Array.from({ length: countOf(question) }, () => ErrorCode.NOT_LEADER_OR_FOLLOWER)),
  serve: () => Effect.void
}

/** The request timeout. It is longer than a typical disk stall and shorter than a client's timeout. */
const REQUEST_TIMEOUT_MS = 2_000
const OUTGOING_REQUESTS_MAX = 10_000
/**
 * The maximum number of requests in progress for one node. Each is for a transaction's first batch in a partition, or
 * for its markers.
 */
export const INCOMING_REQUESTS_MAX = 2_048

const unavailableCodes = (question: TransactionRequest): Codes =>
  Array.from({ length: countOf(question) }, () => ErrorCode.COORDINATOR_NOT_AVAILABLE)

export const TransactionPeers = Context.Reference<TransactionPeersShape>("chronik/TransactionPeers", {
  defaultValue: () => STANDALONE
})

/** The implementation for a node in a cluster. */
export const layerTransactionPeers: Layer.Layer<never, never, PeerSwitch | Peers> = Layer.effect(
  TransactionPeers,
  Effect.gen(function* () {
    const incoming = yield* PeerSwitch
    const peers = yield* Peers
    const waiting = new Map<number, Deferred.Deferred<Codes>>()
    // Seed the request ids from the clock, so that a response meant for a previous process run matches no request.
    const clock = yield* Effect.clockWith(Effect.succeed)
    let next = clock.currentTimeMillisUnsafe() * 1000
    const respond = yield* makeRequestHandler((node, id, errorCodes) => {
      peers.send(node, "control", { _tag: "TransactionCodes", id, errorCodes })
    })
    let handler = (question: TransactionRequest): Effect.Effect<Codes> => STANDALONE.ask(0, question)

    incoming.transactions = (from: number, message: TransactionMessage, parent?: Tracer.AnySpan) => {
      if (message._tag === "TransactionQuestion") return respond(from, message, traced(handler, parent))
      const pending = waiting.get(message.id)
      if (pending !== undefined) Deferred.doneUnsafe(pending, Effect.succeed(message.errorCodes))
    }

    const ask = (node: number, question: TransactionRequest): Effect.Effect<Codes> =>
      Effect.flatMap(currentParent, (parent) => {
        const failed = () => unavailableCodes(question)
        if (waiting.size >= OUTGOING_REQUESTS_MAX) return Effect.succeed(failed())
        const id = next++
        const responded = Deferred.makeUnsafe<Codes>()
        waiting.set(id, responded)
        peers.send(node, "control", { _tag: "TransactionQuestion", id, question }, undefined, parent)
        return Deferred.await(responded).pipe(
          Effect.map((codes) => (codes.length === countOf(question) ? codes : failed())),
          Effect.timeoutOrElse({ duration: REQUEST_TIMEOUT_MS, orElse: () => Effect.succeed(failed()) }),
          Effect.ensuring(Effect.sync(() => waiting.delete(id)))
        )
      })
    return {
      ask,
      serve: (respond) =>
        Effect.sync(() => {
          handler = respond
        })
    }
  })
)

type Handler = (question: TransactionRequest) => Effect.Effect<Codes>

/** Continues the sender's trace on this node, if the request has one. */
const traced = (handler: Handler, parent: Tracer.AnySpan | undefined): Handler =>
  parent === undefined
    ? handler
    : (question) =>
        Effect.withSpan(handler(question), "transaction request", {
          parent,
          kind: "server",
          attributes: { "chronik.command": question._tag },
          captureStackTrace: false
        })

type IncomingRequest = Extract<TransactionMessage, { readonly _tag: "TransactionQuestion" }>

const WAITS = { fibers: "records to be committed" }

/** Creates the handler for requests from other nodes. It starts one supervised fiber per request, up to the limit. */
const makeRequestHandler = (reply: (node: number, id: number, errorCodes: Codes) => void) =>
  Effect.gen(function* () {
    const scope = yield* Effect.scope
    const runFork = Effect.runForkWith(yield* Effect.context<never>())
    /** The number of requests in progress, by sending node. */
    const inProgress = new Map<number, number>()
    return (from: number, { id, question }: IncomingRequest, handler: Handler) => {
      const before = inProgress.get(from) ?? 0
      if (before >= INCOMING_REQUESTS_MAX) return reply(from, id, unavailableCodes(question))
      inProgress.set(from, before + 1)
      const responded = Effect.suspend(() => handler(question)).pipe(
        Effect.timeoutOrElse({
          duration: REQUEST_TIMEOUT_MS,
          orElse: () => Effect.succeed(unavailableCodes(question))
        }),
        Effect.map((errorCodes) => reply(from, id, errorCodes)),
        Effect.ensuring(Effect.sync(() => inProgress.set(from, inProgress.get(from)! - 1)))
      )
      const options = {
        name: `transaction request from node ${from}`,
        part: "transactions",
        waits: WAITS,
        restart: "never",
        onDown: () => reply(from, id, unavailableCodes(question))
      } as const
      runFork(Scope.provide(supervise(options, responded), scope))
    }
  })
