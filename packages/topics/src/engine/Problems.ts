/** Turns the engine's failures into the plain values that cross to the caller's `effect`. */
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import * as Effect from "effect/Effect"
import type { Problem } from "../api/Engine.ts"

export const problemOf = (error: ClientError | Problem): Problem =>
  error instanceof ClientError
    ? { _tag: "Problem", code: "BROKER", message: error.message, reason: error.reason, cause: error }
    : error

export const CLOSED: Problem = {
  _tag: "Problem",
  code: "CLOSED",
  message: "The layer of this Topics is closed. Provide it to the whole effect that uses the topic.",
  reason: { _tag: "topics-closed" }
}

export const run = <A>(effect: Effect.Effect<A, ClientError | Problem>): Promise<A> =>
  Effect.runPromise(Effect.mapError(effect, problemOf))
