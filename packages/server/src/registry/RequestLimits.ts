/** Limits the time of a request, and the number of a node's pending writes. */

import type { RegistryResponse } from "@chronik-effect/client/registry/RegistryTransport.ts"
import { Code, RegistryError } from "@chronik-effect/schemas/registry/RegistryError.ts"
import { Effect, Option, Semaphore } from "effect"

export const REQUEST_MS_MAX = 25_000
/** Leaves some of the port's 4,096 connections to reads while writes are stuck. */
export const PENDING_WRITES_MAX = 2_500

const BUSY = new RegistryError(Code.UNAVAILABLE, `${PENDING_WRITES_MAX} writes are waiting. Try again in a moment.`)
const TOO_SLOW = new RegistryError(
  Code.TIMED_OUT,
  `The request took more than ${REQUEST_MS_MAX} ms. Try again, or use a smaller schema.`
)

type Served = Effect.Effect<RegistryResponse, RegistryError>

export const withinRequestTime = <A, E, R>(request: Effect.Effect<A, E, R>): Effect.Effect<A, E | RegistryError, R> =>
  Effect.timeoutOrElse(request, { duration: REQUEST_MS_MAX, orElse: () => Effect.fail(TOO_SLOW) })

/** A write gets twice the time if others succeed meanwhile, so that a busy host still finishes a burst. */
export const makeWriteLimits = (): ((write: Served) => Served) => {
  const places = Semaphore.makeUnsafe(PENDING_WRITES_MAX)
  let successes = 0
  const timeout = (before: number): Served =>
    Effect.catch(withinRequestTime(Effect.never), (error) =>
      successes > before ? withinRequestTime(Effect.never) : Effect.fail(error)
    )
  return Effect.fnUntraced(function* (write: Served) {
    const response = yield* places.withPermitsIfAvailable(1)(Effect.raceFirst(write, timeout(successes)))
    if (Option.isNone(response)) return yield* Effect.fail(BUSY)
    if (response.value.status === 200) successes++
    return response.value
  })
}
