/** Calls between two nodes, with the real peer protocol on a network in memory. */

import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { TransactionRequest } from "@chronik-effect/core/peer/PeerMessage.ts"
import { RequestRpcs } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { Addresses } from "@chronik-effect/platform/net/NetClient.ts"
import { PeerNetwork, peerAddressOf } from "@chronik-effect/testkit/cluster/PeerNetwork.ts"
import { describe, expect } from "@effect/vitest"
import { Arbitrary, Context, Deferred, Effect, Exit, Fiber, Layer, Logger, Queue, Scope, type Tracer } from "effect"
import { TestClock } from "effect/testing"
import { layerTransactionPeers, TransactionPeers } from "../../src/coordinator/TransactionPeers.ts"
import { Ports } from "../../src/io/net/Net.ts"
import { layerPartitionedCalls } from "../../src/peer/NetworkPartition.ts"
import * as PeerLinks from "../../src/peer/PeerLinks.ts"
import { PeerRpc } from "../../src/peer/PeerRpc.ts"
import { PeerSwitch } from "../../src/peer/PeerSwitch.ts"
import { Peers, PeerTunnels } from "../../src/peer/Peers.ts"
import { Connection, UNSENT_REQUESTS_MAX } from "../../src/peer/rpc/Connection.ts"
import { INCOMING_REQUESTS_MAX } from "../../src/peer/rpc/Handlers.ts"
import { layerPeerRpc } from "../../src/peer/rpc/Layer.ts"
import { it } from "../Ambient.ts"

const NONE = [ErrorCode.NONE]
const RETRY = [ErrorCode.COORDINATOR_NOT_AVAILABLE]
const WRITE = { method: "POST", url: "/" }
const OK = { status: 200, body: "1" }
const about = (producerId: number): TransactionRequest => ({
  _tag: "Verify",
  transactionalId: "t",
  producerId,
  producerEpoch: 0,
  topics: [{ name: "t", partitions: [0] }]
})
const begin = <A, E>(effect: Effect.Effect<A, E>) => Effect.forkChild(effect, { startImmediately: true })
const poll = Effect.promise(() => new Promise(setImmediate))
const until = (isDone: () => boolean) => Effect.repeat(poll, { until: isDone })

const startNode = Effect.fnUntraced(function* (network: PeerNetwork, node: number) {
  const { listening, connect, close: crash } = network.attach(node)
  const identity = () => ({ node, directoryId: `d${node}`, clusterId: null, holdsMetadata: false })
  const services = yield* layerTransactionPeers.pipe(
    Layer.provideMerge(layerPeerRpc(0)),
    Layer.provideMerge(PeerSwitch.layer),
    Layer.provideMerge(PeerLinks.layer({ ...peerAddressOf(node), secret: undefined, identity })),
    Layer.provide(Logger.layer([])),
    Layer.build,
    Effect.provideService(Ports, () => Effect.succeed(listening)),
    Effect.provideService(Addresses, connect)
  )
  const voters = [1, 2].map((id) => ({ node: id, directoryId: `d${id}` }))
  const { restrictTo, subscribe } = Context.get(services, PeerSwitch)
  restrictTo({ image: () => emptyImage("c"), configuration: () => ({ voters, learners: [] }) }, () => false)
  const [peers, { open }] = [Context.get(services, Peers), Context.get(services, PeerTunnels)]
  const { ask } = Context.get(services, TransactionPeers)
  return { ...Context.get(services, PeerRpc), peers, open, subscribe, ask, voters, crash }
})

const startPair = Effect.fnUntraced(function* () {
  const network = new PeerNetwork([1, 2], () => true)
  const [one, two] = [yield* startNode(network, 1), yield* startNode(network, 2)]
  one.peers.reach([peerAddressOf(2)])
  two.peers.reach([peerAddressOf(1)])
  yield* until(() => one.peers.isConnected(2) && two.peers.isConnected(1))
  const running = { count: 0 }
  const hang = () =>
    Effect.acquireUseRelease(
      Effect.sync(() => running.count++),
      () => Effect.never,
      () => Effect.sync(() => running.count--)
    )
  return { network, one, two, hang, untilHanging: (count: number) => until(() => running.count === count) }
})

describe("the connection to a peer", () => {
  it.effect("carries values of every call's schemas", () =>
    Effect.gen(function* () {
      const { one, two } = yield* startPair()
      const samples = (schema: Parameters<typeof Arbitrary.schema>[0]) =>
        Effect.map(Arbitrary.sampleEffect(Arbitrary.schema(schema), { count: 5, size: 3, seed: 1 }), (values) =>
          values.map((value) => portable(value) as never)
        )
      for (const { _tag, payloadSchema, successSchema } of RequestRpcs.requests.values()) {
        const results = yield* samples(successSchema)
        for (const [i, payload] of (yield* samples(payloadSchema)).entries()) {
          const received: Array<unknown> = []
          yield* two.serve(_tag, (...all) =>
            Effect.as(
              Effect.sync(() => received.push(...all)),
              results[i]!
            )
          )
          const result = yield* one.call(2, _tag, payload)
          expect(portable([result, ...received]), _tag).toEqual([results[i], payload, 1])
        }
      }
    })
  )

  it.effect("gives each call of a burst its own typed error", () =>
    Effect.gen(function* () {
      const { one, two } = yield* startPair()
      const failure = (reason: string) => ({ _tag: "WriteFailed", isUnchanged: true, reason }) as const
      yield* two.serve("WriteSchemas", ({ url }) => Effect.fail(failure(url)))
      const urls = Array.from({ length: 50 }, (_, i) => `/${i}`)
      const calls = urls.map((url) => Effect.flip(one.call(2, "WriteSchemas", { ...WRITE, url })))
      expect(yield* Effect.all(calls, { concurrency: "unbounded" })).toEqual(urls.map(failure))
    })
  )

  it.effect("fails pending calls as lost if the connection breaks, and later calls as unreachable", () =>
    Effect.gen(function* () {
      const { one, two, hang, untilHanging } = yield* startPair()
      yield* two.serve("Transaction", hang)
      yield* two.serve("WriteSchemas", hang)
      const write = Effect.flip(one.call(2, "WriteSchemas", WRITE))
      const pending = [
        yield* begin(write),
        yield* begin(Effect.flip(one.call(2, "Transaction", { request: about(1) })))
      ]
      yield* untilHanging(2)
      two.crash()
      expect(yield* Fiber.joinAll(pending)).toMatchObject(Array(2).fill({ _tag: "PeerUnavailable", reason: "lost" }))
      yield* until(() => !one.peers.isConnected(2))
      expect(yield* write).toMatchObject({ reason: "unreachable" })
    })
  )

  it.effect("ends a handler with its call, or with its scope", () =>
    Effect.gen(function* () {
      const { one, two, hang, untilHanging } = yield* startPair()
      const scope = Scope.makeUnsafe()
      yield* Scope.provide(two.serve("WriteSchemas", hang), scope)
      const write = Effect.flip(one.call(2, "WriteSchemas", WRITE))
      const [first, second] = [yield* begin(write), yield* begin(write)]
      yield* untilHanging(2)
      yield* Fiber.interrupt(first)
      yield* untilHanging(1)
      yield* Scope.close(scope, Exit.void)
      yield* untilHanging(0)
      expect(yield* Fiber.join(second)).toMatchObject({ reason: "lost" })
      expect(yield* write).toMatchObject({ message: expect.stringContaining("is starting") })
    })
  )

  it.effect("rejects a node that is no longer a member", () =>
    Effect.gen(function* () {
      const { one, two } = yield* startPair()
      yield* two.serve("WriteSchemas", () => Effect.succeed(OK))
      expect(yield* one.call(2, "WriteSchemas", WRITE)).toEqual(OK)
      two.voters.shift()
      const error = yield* Effect.flip(one.call(2, "WriteSchemas", WRITE))
      expect(error).toMatchObject({ message: expect.stringContaining("does not know node 1 as a member") })
    })
  )

  it.effect("makes a transaction request retriable after a defect, too few codes or a timeout", () =>
    Effect.gen(function* () {
      const { one, two, hang, untilHanging } = yield* startPair()
      for (const response of [Effect.die("a planted defect"), Effect.succeed([])]) {
        yield* two.serve("Transaction", () => response)
        expect(yield* one.ask(2, about(1))).toEqual(RETRY)
      }
      yield* two.serve("Transaction", hang)
      const asked = yield* begin(one.ask(2, about(1)))
      yield* untilHanging(1)
      yield* TestClock.adjust("2 seconds")
      expect(yield* Fiber.join(asked)).toEqual(RETRY)
      yield* untilHanging(0)
    })
  )

  it.effect("reports a producer id beyond 2^53 as unknown, like a local coordinator", () =>
    Effect.gen(function* () {
      const { one } = yield* startPair()
      // The ids of a TxnOffsetCommit request and of a record batch, as they are decoded.
      // `Reader.int64` returns a bigint beyond 2^53, although its type says number.
      for (const id of [(2n ** 60n) as unknown as number, -(2 ** 60)])
        expect(yield* one.ask(2, about(id))).toEqual([ErrorCode.INVALID_PRODUCER_ID_MAPPING])
    })
  )

  it.effect("continues the caller's trace", () =>
    Effect.gen(function* () {
      const { one, two } = yield* startPair()
      const spans: Array<Tracer.Span> = []
      const record = Effect.map(Effect.orDie(Effect.currentSpan), (span) => spans.push(span))
      yield* two.serve("Transaction", () => Effect.as(record, NONE))
      const sender = yield* Effect.makeSpanScoped("transaction markers")
      yield* Effect.withParentSpan(one.ask(2, about(1)), sender)
      expect(spans).toMatchObject([{ name: "transaction request", kind: "server", traceId: sender.traceId }])
    })
  )
})

it.effect("a waiting call blocks no other, and one over the limit is rejected", () =>
  Effect.gen(function* () {
    const { one, two, hang, untilHanging } = yield* startPair()
    yield* two.serve("Transaction", ({ request }) => (request.producerId === 0 ? hang() : Effect.succeed(NONE)))
    const call = (id: number) => one.call(2, "Transaction", { request: about(id) })
    for (let i = 1; i < INCOMING_REQUESTS_MAX; i++) yield* begin(call(0))
    expect(yield* call(1)).toEqual(NONE)
    const last = yield* begin(call(0))
    expect(yield* Effect.flip(call(1))).toMatchObject({ message: "the node has too many transaction requests" })
    yield* Fiber.interrupt(last)
    yield* untilHanging(INCOMING_REQUESTS_MAX - 1)
    expect(yield* call(1)).toEqual(NONE)
  })
)

it.effect("a stuck connection delays no vote, holds limited bytes, and is replaced", () =>
  Effect.gen(function* () {
    const { network, one, two } = yield* startPair()
    let writes = 0
    yield* two.serve("WriteSchemas", () =>
      Effect.as(
        Effect.sync(() => writes++),
        OK
      )
    )
    const write = (body = "") => one.call(2, "WriteSchemas", { ...WRITE, body })
    yield* write()
    const stuck = [...network.ends].at(-1)!
    stuck.receiver = undefined
    const large = yield* begin(Effect.flip(write("x".repeat(UNSENT_REQUESTS_MAX))))
    expect(yield* Effect.flip(write())).toMatchObject({ message: "node 2 has not read the earlier requests" })

    const votes = yield* Queue.unbounded<unknown>()
    yield* two.subscribe("raft", { tell: (message) => void Queue.offerUnsafe(votes, message) })
    const vote = { _tag: "VoteResponse", from: one.voters[0]!, to: one.voters[1]!, term: 1, granted: true } as const
    one.peers.send(2, "raft", vote)
    expect(yield* Queue.take(votes)).toEqual(vote)

    for (let i = 0; i < 4; i++) yield* Effect.all([TestClock.adjust("1 second"), poll, poll, poll])
    expect(yield* Fiber.join(large)).toMatchObject({
      message: "node 2 did not respond: it has been silent for 3000 ms"
    })
    expect([yield* write(), writes, stuck.isOpen]).toEqual([OK, 2, false])

    const healthy = [...network.ends].at(-1)!
    for (let i = 0; i < 25; i++) yield* Effect.all([TestClock.adjust("1 second"), poll, poll, poll])
    expect(healthy.isOpen).toBe(true)
  })
)

it.effect("a tunnel for requests closes at bytes that are no envelope", () =>
  Effect.gen(function* () {
    const { one, two } = yield* startPair()
    yield* two.serve("WriteSchemas", () => Effect.succeed(OK))
    const response = Deferred.makeUnsafe<string>()
    const done = (value: string | Uint8Array) =>
      Deferred.doneUnsafe(response, Effect.succeed(Buffer.from(value).toString()))
    const socket = yield* one.open(2, "requests", { data: done, closed: done })
    socket.write([Buffer.from("no envelope")])
    expect(yield* Deferred.await(response)).toBe("the peer closed it")
  })
)

it.effect.each([1, 2])("a network partition of node %i drops only transaction and share calls", (cut) =>
  Effect.gen(function* () {
    const pair = yield* startPair()
    const [one, two] = yield* Effect.forEach([pair.one, pair.two], (node, i) => {
      const partitioned = layerPartitionedCalls(() => i + 1 === cut)
      return PeerRpc.pipe(Effect.provide(partitioned), Effect.provideService(PeerRpc, node))
    })
    const handled: Array<string> = []
    for (const tag of ["Transaction", "Share", "Traces"] as const) {
      const note = Effect.sync(() => handled.push(tag))
      yield* two!.serve(tag, () => Effect.andThen(note, Effect.never))
    }
    yield* begin(one!.call(2, "Transaction", { request: about(1) }))
    yield* begin(one!.call(2, "Share", { request: { _tag: "ReadShareState", groupId: "g" } }))
    yield* begin(one!.call(2, "Traces", {}))
    yield* until(() => handled.includes("Traces"))
    expect(handled).toEqual(["Traces"])
  })
)

it.effect("a call that waits for the handshake learns why the connection was closed", () =>
  Effect.gen(function* () {
    const connection = new Connection(2)
    yield* begin(connection.run({ open: () => Effect.never } as never, Effect.runFork, 3_000))
    const call = yield* begin(Effect.flip(connection.call("WriteSchemas", WRITE)))
    connection.close("the link is down")
    expect(yield* Fiber.join(call)).toMatchObject({ message: "the link is down" })
  })
)

it.effect("carries an error of the admin API", () =>
  Effect.gen(function* () {
    const { one, two } = yield* startPair()
    yield* two.serve("Traces", () => new InvalidInput({ message: "No such API." }))
    expect(yield* Effect.flip(one.call(2, "Traces", {}))).toEqual({ _tag: "InvalidInput", message: "No such API." })
  })
)

/** Replaces what JSON or UTF-8 cannot represent. */
function portable(value: unknown): unknown {
  if (typeof value === "number") return Number.isFinite(value) ? value + 0 : 0
  if (typeof value === "string") return value.toWellFormed()
  if (value instanceof Uint8Array) return Uint8Array.from(value)
  if (typeof value !== "object" || value === null) return value
  if (Array.isArray(value)) return value.map(portable)
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key.toWellFormed(), portable(field)]))
}
