/** Tells a request that a cluster denies or lacks from one that it cannot serve right now. */
import type { ClientError } from "@chronik-effect/client/ClientError.ts"
import * as Effect from "effect/Effect"

export const isRefusal = ({ kind, retriable }: ClientError): boolean =>
  !retriable && (kind === "broker" || kind === "unsupported")

/** Returns a refusal as a value. */
export const orRefusal = <A>(call: Effect.Effect<A, ClientError>): Effect.Effect<A | ClientError, ClientError> =>
  Effect.catchIf(call, isRefusal, Effect.succeed)

/** Returns undefined for a refusal. */
export const ifOffered = <A>(call: Effect.Effect<A, ClientError>): Effect.Effect<A | undefined, ClientError> =>
  Effect.catchIf(call, isRefusal, () => Effect.undefined)
