/** Tells a request that a cluster denies or lacks from one that it cannot serve right now. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import type { ClientError } from "./ClientError.ts"

export const isRefusal = ({ kind, retriable }: ClientError): boolean =>
  !retriable && (kind === "broker" || kind === "unsupported")

/** The errors with which a hosted service turns down a whole API that it advertises. */
export const NOT_OFFERED: ReadonlySet<number> = new Set([
  ErrorCode.UNSUPPORTED_VERSION,
  ErrorCode.INVALID_REQUEST,
  ErrorCode.POLICY_VIOLATION,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED
])

/** Whether the refusal applies to the whole API, rather than to one topic or group. */
export const isLacked = ({ kind, code }: ClientError): boolean => kind === "unsupported" || NOT_OFFERED.has(code)

/** Returns a refusal as a value. */
export const orRefusal = <A>(call: Effect.Effect<A, ClientError>): Effect.Effect<A | ClientError, ClientError> =>
  Effect.catchIf(call, isRefusal, Effect.succeed)

/** Returns undefined for a refusal. */
export const ifOffered = <A>(call: Effect.Effect<A, ClientError>): Effect.Effect<A | undefined, ClientError> =>
  Effect.catchIf(call, isRefusal, () => Effect.undefined)
