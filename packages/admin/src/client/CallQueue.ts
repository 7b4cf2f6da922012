/**
 * Queues the calls of all clients in this process, so that they stay within a node's limit of 64 requests and streams.
 * Other processes share that limit, so a call that the node rejects for it is sent again. It has not started then.
 *
 * Time in the queue does not count toward a call's timeout. If the node stops responding, the queued calls fail together
 * with the first one that times out.
 */

import { Unavailable } from "@chronik-effect/core/admin/AdminErrors.ts"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import * as Option from "effect/Option"
import type * as Scope from "effect/Scope"
import * as Semaphore from "effect/Semaphore"
import * as Stream from "effect/Stream"
import { because, reasonOf } from "../api/Errors.ts"
import type { AdminError } from "../api/Guards.ts"

/**
 * Each kind has its own queue, so that the test kit's waits cannot hold up the call that they wait for. A stream counts
 * until its first item. More streams than the limit may start, so that one too many gets the node's error.
 */
const WIDTHS = { call: 16, wait: 48, stream: 72 }
const RETRY_MS_MIN = 100
const RETRY_MS_MAX = 500

const isOverload = (error: AdminError): boolean => reasonOf(error)._tag === "overloaded"

interface Lane {
  readonly places: Semaphore.Semaphore
  users: number
  responses: number
  /** The last call that gave up after a time in which the node responded to no other. */
  stall?: { readonly timeoutMs: number; readonly error: AdminError }
}

/** The queues in use, by kind and node. */
const lanes = new Map<string, Lane>()

/** Waits for a place, and holds it until `leave` or the end of the scope. */
const enter = Effect.fnUntraced(function* (
  node: string,
  kind: keyof typeof WIDTHS,
  timeoutMs: number
): Effect.fn.Return<{ readonly lane: Lane; readonly leave: Effect.Effect<unknown> }, AdminError, Scope.Scope> {
  const key = `${kind} ${node}`
  const lane = yield* Effect.acquireRelease(
    Effect.sync(() => {
      const found = lanes.getOrInsert(key, { places: Semaphore.makeUnsafe(WIDTHS[kind]), users: 0, responses: 0 })
      found.users++
      return found
    }),
    (found) => Effect.sync(() => --found.users === 0 && lanes.delete(key))
  )
  const { stall } = lane
  const [entered, left] = [Latch.makeUnsafe(), Latch.makeUnsafe()]
  yield* Effect.forkScoped(lane.places.withPermit(Effect.andThen(entered.open, left.await)), { startImmediately: true })
  yield* entered.await
  if (lane.stall !== undefined && lane.stall !== stall && lane.stall.timeoutMs >= timeoutMs) {
    const message = `${lane.stall.error.message} This call was still queued, and was not sent.`
    return yield* new Unavailable(because({ _tag: "not-sent", node }, message))
  }
  return { lane, leave: left.open }
})

/** Returns a function that waits before a retry. It fails once the node has made no progress for `timeoutMs`. */
const makeBackoff = (node: string, lane: Lane, timeoutMs: number) => {
  const progress = () => lane.responses + (lanes.get(`stream ${node}`)?.responses ?? 0)
  let [seen, idleMs] = [progress(), 0]
  return (error: AdminError): Effect.Effect<void, AdminError> => {
    if (progress() !== seen) [seen, idleMs] = [progress(), 0]
    if (idleMs >= timeoutMs) {
      lane.stall = { timeoutMs, error }
      return Effect.fail(error)
    }
    const delayMs = Math.min(RETRY_MS_MAX, Math.max(RETRY_MS_MIN, idleMs))
    idleMs += delayMs
    return Effect.sleep(delayMs)
  }
}

export const queuedCall = Effect.fnUntraced(function* (
  node: string,
  kind: "call" | "wait",
  timeoutMs: number,
  call: Effect.Effect<unknown, AdminError>
): Effect.fn.Return<unknown, AdminError, Scope.Scope> {
  const { lane } = yield* enter(node, kind, timeoutMs)
  const backOff = makeBackoff(node, lane, timeoutMs)
  while (true) {
    const { responses } = lane
    const result = Option.getOrUndefined(yield* Effect.timeoutOption(Effect.result(call), timeoutMs))
    if (result === undefined) {
      const message = `The node at ${node} did not respond in time.`
      const error = new Unavailable(because({ _tag: "node-timeout", node, timeoutMs }, message))
      if (lane.responses === responses) lane.stall = { timeoutMs, error }
      return yield* error
    }
    if (result._tag === "Success" || !isOverload(result.failure)) {
      lane.responses++
      return yield* Effect.fromResult(result)
    }
    yield* backOff(result.failure)
  }
}, Effect.scoped)

type Items = Stream.Stream<unknown, AdminError>

export const queuedStream = (node: string, timeoutMs: number, stream: Items): Items =>
  Effect.gen(function* () {
    const { lane, leave } = yield* enter(node, "stream", timeoutMs)
    const backOff = makeBackoff(node, lane, timeoutMs)
    const responded = Effect.map(leave, () => lane.responses++)
    const attempt: Items = Stream.catch(stream, (error) =>
      isOverload(error) ? Stream.unwrap(Effect.as(backOff(error), attempt)) : Stream.fail(error)
    )
    return attempt.pipe(
      Stream.onFirst(() => responded),
      Stream.onEnd(responded)
    )
  }).pipe(Stream.unwrap)
