/**
 * Keeps a connection authenticated if the broker limits its SASL session (KIP-368). Reconnecting would lose a share
 * session's locks.
 *
 * A request late in the session starts the renewal. An idle connection needs none, because a broker accepts a handshake
 * after the expiry too. Requests keep flowing while a token is fetched. They are held during the exchange, which Kafka
 * does not let them interrupt, and from shortly before the expiry.
 */

import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import type * as Scope from "effect/Scope"
import { type BearerLogin, fetchBearerToken } from "./BearerToken.ts"
import { type ClientError, clientError } from "./ClientError.ts"
import { authenticate, type ClientLogin, type Credentials, mechanismOf, type SaslLifetime } from "./ClientLogin.ts"
import type { Connection } from "./Connection.ts"

/** Both are fractions of the session's lifetime. */
const RENEW_AT = 0.75
const MARGIN = 0.15
const MARGIN_MS_MAX = 30_000
/** Kafka rejects more frequent re-authentication. This also paces the calls of a token callback that fails. */
const INTERVAL_MS_MIN = 1_050

export class Reauthentication {
  readonly #clock: Clock.Clock
  readonly #held: Array<() => void> = []
  readonly #due = Latch.makeUnsafe()
  #renewAtMs = 0
  #holdAtMs = 0
  #heldSinceMs = Number.POSITIVE_INFINITY

  constructor(clock: Clock.Clock, first: SaslLifetime) {
    this.#clock = clock
    this.restart(first)
  }

  /** Calls `send` now, or in order after the renewal. */
  admit(send: () => void): void {
    const nowMs = this.#clock.currentTimeMillisUnsafe()
    if (nowMs >= this.#renewAtMs) this.#due.openUnsafe()
    if (nowMs < this.#holdAtMs && this.#held.length === 0) return send()
    this.#heldSinceMs = Math.min(this.#heldSinceMs, nowMs)
    this.#held.push(send)
  }

  /** Starts a session, by default one without an end, and sends the held requests. */
  restart({ startMs, lifetimeMs }: SaslLifetime = { startMs: 0, lifetimeMs: Number.POSITIVE_INFINITY }): void {
    this.#renewAtMs = startMs + RENEW_AT * lifetimeMs
    this.#holdAtMs = startMs + lifetimeMs - Math.min(MARGIN * lifetimeMs, MARGIN_MS_MAX)
    this.#heldSinceMs = Number.POSITIVE_INFINITY
    this.#due.closeUnsafe()
    for (const send of this.#held.splice(0)) send()
  }

  /** Fails if the broker rejects the credentials, or if they are still missing after a request has waited for `timeoutMs`. */
  run(
    connection: Connection,
    credentials: Effect.Effect<Credentials, ClientError>,
    timeoutMs: number,
    mechanism?: string
  ): Effect.Effect<never, ClientError> {
    return Effect.gen({ self: this }, function* () {
      yield* this.#due.await
      const result = yield* Effect.result(credentials)
      if (result._tag === "Success") {
        this.#holdAtMs = 0
        this.restart(yield* authenticate(connection, result.success, mechanism))
      } else if (this.#clock.currentTimeMillisUnsafe() >= this.#heldSinceMs + timeoutMs) return yield* result.failure
      else if (this.#held.length === 0) this.#due.closeUnsafe()
      yield* Effect.sleep(INTERVAL_MS_MIN)
    }).pipe(Effect.forever)
  }
}

/** Authenticates now, and again whenever that is needed. A failure closes the connection. */
export const logIn = Effect.fnUntraced(function* (
  connection: Connection,
  login: ClientLogin | BearerLogin,
  timeoutMs: number
): Effect.fn.Return<void, ClientError, Scope.Scope> {
  const credentials: Effect.Effect<Credentials, ClientError> =
    "fetchToken" in login ? fetchBearerToken(login, timeoutMs) : Effect.succeed(login)
  // A session is renewed with the mechanism that it began with.
  const mechanism = "fetchToken" in login ? undefined : mechanismOf(login)
  const close = (error: ClientError) => Effect.sync(() => connection.close(error))
  const lifetime = yield* credentials.pipe(
    Effect.flatMap((current) => authenticate(connection, current, mechanism)),
    Effect.tapError(close)
  )
  if (lifetime === undefined) return
  connection.reauthentication = new Reauthentication(yield* Clock.Clock, lifetime)
  yield* connection.reauthentication.run(connection, credentials, timeoutMs, mechanism).pipe(
    Effect.raceFirst(connection.closed),
    // A new connection may succeed, for example if the token now names another user.
    Effect.catch((error) => close(error.with({ retriable: true }))),
    Effect.catchDefect((defect) =>
      close(clientError("protocol", `Re-authentication failed: ${Cause.pretty(Cause.die(defect))}`))
    ),
    Effect.forkScoped
  )
})
