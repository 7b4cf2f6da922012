/** How `/rpc` responds to a request with a single call. */
import { Effect, Exit, Fiber, Latch, Queue, Schema, Scope, Stream } from "effect"
import { fromWeb } from "effect/http/HttpServerRequest"
import type { HttpServerResponse } from "effect/http/HttpServerResponse"
import { Rpc, RpcGroup } from "effect/rpc"
import { TestClock } from "effect/testing"
import { expect, it } from "vitest"
import { serveCalls } from "../../../src/admin/calls/AdminCalls.ts"
import { RequestPlaces } from "../../../src/admin/http/RequestPlaces.ts"
import { callOverRpc } from "../../../src/admin/http/RpcCalls.ts"
import { RequestsInProgress } from "../../../src/io/http/HttpServer.ts"

const group = RpcGroup.make(Rpc.make("Wait", { success: Schema.String }))
const RESULT = '{"_tag":"Exit","requestId":1,"exit":{"_tag":"Success","value":"done"}}\n'

/** Starts a request, whose handler has begun when this returns, and waits for `finished`. */
const started = Effect.gen(function* () {
  const [begun, finished, interrupted] = [Latch.makeUnsafe(), Latch.makeUnsafe(), Latch.makeUnsafe()]
  const handler = Effect.andThen(begun.open, Effect.as(finished.await, "done"))
  const layer = group.toLayer({ Wait: () => Effect.onInterrupt(handler, () => interrupted.open) })
  const [node, scope] = yield* Effect.replicateEffect(Effect.flatMap(Effect.scope, Scope.fork), 2)
  const calls = yield* Scope.provide(serveCalls(group, layer), node!)
  const groups = [{ rpcs: group.requests, views: group.requests, calls: Effect.succeed(calls) }]
  const body = JSON.stringify({ _tag: "Request", id: 1, tag: "Wait", payload: null, headers: [] })
  const request = fromWeb(new Request("http://localhost/rpc", { method: "POST", body }))
  const response = yield* callOverRpc(request, groups, new RequestPlaces(), undefined).pipe(
    // A single call takes no further place.
    Effect.provideService(RequestsInProgress, undefined as never),
    Scope.provide(scope!),
    Effect.forkChild
  )
  yield* begun.await
  const close = (one: Scope.Closeable) => Scope.close(one, Exit.void)
  return { response, finished, interrupted, abort: close(scope!), stopNode: close(node!) }
})

const textOf = ({ body }: HttpServerResponse): string | undefined =>
  body._tag === "Uint8Array" ? new TextDecoder().decode(body.body) : undefined

const partsOf = ({ body }: HttpServerResponse) =>
  body._tag === "Stream"
    ? Stream.toQueue(
        Stream.filter(Stream.decodeText(body.stream), (text) => text !== ""),
        { capacity: 8 }
      )
    : Effect.die("The body is not streamed.")

const run = <A, E>(test: Effect.Effect<A, E, Scope.Scope>): Promise<A> =>
  test.pipe(Effect.scoped, Effect.provide(TestClock.layer()), Effect.runPromise)

it("a quick call gets one complete body", () =>
  Effect.gen(function* () {
    const { response, finished } = yield* started
    yield* finished.open
    expect(textOf(yield* Fiber.join(response))).toBe(RESULT)
  }).pipe(run))

it("a slow call gets keep-alives, and then its result", () =>
  Effect.gen(function* () {
    const { response, finished } = yield* started
    yield* TestClock.adjust("1 second")
    const parts = yield* partsOf(yield* Fiber.join(response))
    for (const _ of [1, 2]) {
      const next = yield* Effect.forkChild(Queue.take(parts))
      while (next.pollUnsafe() === undefined) yield* TestClock.adjust("1 second")
      expect(yield* Fiber.join(next)).toBe("\n")
    }
    yield* finished.open
    expect(yield* Queue.collect(parts)).toEqual([RESULT])
  }).pipe(run))

it.each([0, 1_000])("a request that is aborted after %i ms interrupts its call", (afterMs) =>
  Effect.gen(function* () {
    const { abort, interrupted } = yield* started
    yield* TestClock.adjust(afterMs)
    expect(interrupted.isOpen()).toBe(false)
    yield* abort
    yield* interrupted.await
  }).pipe(run)
)

it("a node that stops tells the caller that it has canceled the call", () =>
  Effect.gen(function* () {
    const { response, stopNode } = yield* started
    yield* stopNode
    expect(textOf(yield* Fiber.join(response))).toContain('"_tag":"Interrupt"')
  }).pipe(run))
