/** Keeps the credentials of a role or a profile current. Renewals follow requests, so an idle client makes none. */
import { Clock, Effect, Fiber, type Scope } from "effect"
import type { AwsAnswer, Credentials } from "../io/AwsThread.ts"
import { credentialFailure, type S3Failure } from "./S3Failure.ts"

/** EC2 offers new credentials at least this long before the old ones expire. */
const RENEW_AHEAD_MS = 5 * 60_000
/** The time between renewals in the background that bring nothing new. */
const RETRY_MS = 30_000
const PAUSE_MS_MAX = 3_000

export interface CredentialSource {
  readonly current: Effect.Effect<Credentials, S3Failure>
  /** Replaces credentials that the store has rejected. Returns whether the new ones differ. */
  readonly replace: (rejected: Credentials) => Effect.Effect<boolean, S3Failure>
}

export const fixedCredentials = (credentials: Credentials): CredentialSource => ({
  current: Effect.succeed(credentials),
  replace: () => Effect.succeed(false)
})

/** All requests share one renewal, and wait for it only if they have no valid credentials. */
export const renewedCredentials = (
  ask: Effect.Effect<AwsAnswer>,
  backoffMs: number,
  scope: Scope.Scope
): CredentialSource => {
  let held: Credentials | undefined
  let [renewAtMs, expiresAtMs, askedAtMs, pauseMs] = [0, 0, Number.NEGATIVE_INFINITY, 0]
  let renewal: Fiber.Fiber<Credentials, S3Failure> | undefined
  const renew = Effect.gen(function* () {
    // A source that is down, or whose credentials are all rejected, must not cost a thread per request.
    const sinceMs = Math.abs((yield* Clock.currentTimeMillis) - askedAtMs)
    pauseMs = sinceMs < RETRY_MS ? Math.min(PAUSE_MS_MAX, 2 * pauseMs + backoffMs) : 0
    if (pauseMs > sinceMs) yield* Effect.sleep(pauseMs - sinceMs)
    const answer = yield* ask
    askedAtMs = yield* Clock.currentTimeMillis
    renewAtMs = askedAtMs + RETRY_MS
    if (answer.credentials === undefined) return yield* Effect.fail(credentialFailure(answer))
    const lifeMs = (answer.expiresAtMs ?? Number.POSITIVE_INFINITY) - askedAtMs
    // Credentials that arrive expired may work: this host's clock can be wrong, and EC2 extends them during an outage.
    expiresAtMs = lifeMs > 0 ? askedAtMs + lifeMs : Number.POSITIVE_INFINITY
    if (lifeMs > 0) renewAtMs = expiresAtMs - Math.min(RENEW_AHEAD_MS, lifeMs / 2)
    held = answer.credentials
    return held
  })
  const start = Effect.gen(function* () {
    if (renewal === undefined || renewal.pollUnsafe() !== undefined) renewal = yield* Effect.forkIn(renew, scope)
    return renewal
  })
  const renewed = Effect.flatMap(start, Fiber.join)
  return {
    current: Effect.flatMap(Clock.currentTimeMillis, (nowMs) => {
      if (held === undefined || nowMs >= expiresAtMs) return renewed
      return nowMs >= renewAtMs ? Effect.as(start, held) : Effect.succeed(held)
    }),
    replace: (rejected) =>
      Effect.map(
        Effect.suspend(() => (held === rejected ? renewed : Effect.succeed(held))),
        (next) => JSON.stringify(next) !== JSON.stringify(rejected)
      )
  }
}
