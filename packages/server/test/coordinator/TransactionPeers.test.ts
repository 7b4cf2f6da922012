/**
 * Transaction requests between nodes. Each gets a response, none waits for another's disk write, and a peer cannot
 * overload a node.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { TransactionRequest } from "@chronik-effect/core/peer/PeerMessage.ts"
import { Context, Deferred, Effect, Exit, Fiber, Layer, Scope, type Tracer } from "effect"
import { TestClock } from "effect/testing"
import { expect, it } from "vitest"
import {
  layerTransactionPeers,
  TransactionPeers,
  type TransactionPeersShape
} from "../../src/coordinator/TransactionPeers.ts"
import { Fibers } from "../../src/observe/Fibers.ts"
import { INCOMING_REQUESTS_MAX } from "../../src/peer/PeerRequests.ts"
import { PeerSwitch } from "../../src/peer/PeerSwitch.ts"
import { type PeerHandler, Peers } from "../../src/peer/Peers.ts"

const OTHER = 2
const NONE = [ErrorCode.NONE]
const REJECTED = [ErrorCode.COORDINATOR_NOT_AVAILABLE]
const about = (transactionalId: string): TransactionRequest => ({
  _tag: "Verify",
  transactionalId,
  producerId: 1,
  producerEpoch: 0,
  topics: [{ name: "t", partitions: [0] }]
})

/** A node whose only peer is itself, so it receives and responds to its own requests. */
const loop = Layer.effect(
  Peers,
  Effect.sync(() => {
    let handler: PeerHandler | undefined
    return Peers.of({
      revisionOf: () => 0,
      send: (to, lane, message, _written, parent) => handler?.receive(to, lane, message, parent),
      unsentBytes: () => 0,
      isConnected: () => true,
      hasExited: () => false,
      handle: (taken) => {
        handler = taken
      },
      reach: () => {},
      setClusterId: () => {},
      reconnect: () => {},
      port: 0
    })
  })
)

const layer = layerTransactionPeers.pipe(Layer.provide(PeerSwitch.layer.pipe(Layer.provideMerge(loop))))
const withPeers = <A>(run: (peers: TransactionPeersShape) => Effect.Effect<A, never, Scope.Scope>) =>
  Effect.runPromise(
    Effect.scoped(Effect.flatMap(TransactionPeers, run).pipe(Effect.provide(layer), Effect.provide(TestClock.layer())))
  )

it("a request that waits for the disk blocks no other, and one over the limit is rejected immediately", () =>
  withPeers((peers) =>
    Effect.gen(function* () {
      const disk = Deferred.makeUnsafe<void>()
      yield* peers.serve((question) =>
        question._tag === "Verify" && question.transactionalId === "slow"
          ? Effect.as(Deferred.await(disk), NONE)
          : Effect.succeed(NONE)
      )
      const slow = yield* Effect.forEach(Array.from({ length: INCOMING_REQUESTS_MAX - 1 }), () =>
        Effect.forkScoped(peers.ask(OTHER, about("slow")), { startImmediately: true })
      )
      expect(yield* peers.ask(OTHER, about("quick"))).toEqual(NONE)
      slow.push(yield* Effect.forkScoped(peers.ask(OTHER, about("slow")), { startImmediately: true }))
      expect(yield* peers.ask(OTHER, about("quick"))).toEqual(REJECTED)
      Deferred.doneUnsafe(disk, Exit.void)
      for (const fiber of slow) expect(yield* Fiber.join(fiber)).toEqual(NONE)
      expect(yield* peers.ask(OTHER, about("quick"))).toEqual(NONE)
    })
  ))

it("no request waits forever, and an abandoned request frees its slot", () =>
  withPeers((peers) =>
    Effect.gen(function* () {
      yield* peers.serve(() => Effect.never)
      const ask = () => Effect.forkScoped(peers.ask(OTHER, about("any")), { startImmediately: true })
      const first = yield* Effect.forEach(Array.from({ length: INCOMING_REQUESTS_MAX }), ask)
      yield* TestClock.adjust("2 seconds")
      for (const fiber of first) expect(yield* Fiber.join(fiber)).toEqual(REJECTED)
      yield* peers.serve(() => Effect.succeed(NONE))
      expect(yield* peers.ask(OTHER, about("any"))).toEqual(NONE)
    })
  ))

it("a defect in a handler becomes an error response", () =>
  withPeers((peers) =>
    Effect.gen(function* () {
      yield* peers.serve(() => Effect.die(new Error("a planted defect")))
      expect(yield* peers.ask(OTHER, about("any"))).toEqual(REJECTED)
    })
  ))

it("a node that stops leaves no response pending", async () => {
  const fibers = Context.get(Context.empty(), Fibers)
  const responds = () =>
    fibers
      .list({ limit: 100, search: "transaction request from node" })
      .fibers.filter(({ status }) => status === "waiting").length
  const scope = Scope.makeUnsafe()
  const services = await Effect.runPromise(Layer.build(layer).pipe(Scope.provide(scope)))
  const peers = Context.get(services as Context.Context<never>, TransactionPeers)
  await Effect.runPromise(peers.serve(() => Effect.never))
  const asked = Effect.runFork(peers.ask(OTHER, about("any")))
  expect(responds()).toBe(1)
  await Effect.runPromise(Scope.close(scope, Exit.void))
  expect(responds()).toBe(0)
  await Effect.runPromise(Fiber.interrupt(asked))
})

it("a request continues its sender's trace on the other node", () =>
  withPeers((peers) =>
    Effect.gen(function* () {
      const served: Array<Tracer.Span> = []
      yield* peers.serve(() =>
        Effect.map(Effect.orDie(Effect.currentSpan), (span) => {
          served.push(span)
          return NONE
        })
      )
      const sender = yield* Effect.makeSpanScoped("transaction markers")
      yield* Effect.withParentSpan(peers.ask(OTHER, about("t")), sender)
      expect(served).toMatchObject([{ name: "transaction request", kind: "server", traceId: sender.traceId }])
    })
  ))
