/**
 * The connection to one broker that a client's calls share. An attempt to open it outlives its callers, so a caller can
 * turn to another broker without making a slow one start over.
 */

import { monotonicMsOf } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Scope from "effect/Scope"
import { type ClientError, clientError } from "./ClientError.ts"
import type { Connection } from "./Connection.ts"

type Open = (onNegotiated: (connection: Connection) => void) => Effect.Effect<Connection, ClientError, Scope.Scope>

export class SharedConnection {
  readonly #open: Open
  readonly #clientScope: Scope.Scope
  /** Set before the login, which may wait for a token although the broker is not silent. */
  #connection: Connection | undefined
  #attempt: Fiber.Fiber<Connection, ClientError> | undefined
  /** The scope of the last attempt. The next one closes it, so that the client does not keep every broken connection. */
  #scope: Scope.Closeable | undefined
  /** When the current attempt to connect began, or the first of the attempts before it that all timed out. */
  #opening: { readonly clock: Clock.Clock; readonly sinceMs: number } | undefined

  constructor(open: Open, clientScope: Scope.Scope) {
    this.#clientScope = clientScope
    this.#open = open
  }

  /** The connection, if `get` would return it at once. */
  get ready(): Connection | undefined {
    return this.#attempt === undefined && this.#connection?.isOpen === true ? this.#connection : undefined
  }

  /** Like `Connection.silentMs`. Each time is read from the clock that began it, because callers can have different ones. */
  get silentMs(): number {
    const opening = this.#opening
    return opening === undefined ? (this.#connection?.silentMs ?? 0) : monotonicMsOf(opening.clock) - opening.sinceMs
  }

  /** Completes once `silentMs` has reached `ms`. */
  silentFor(ms: number): Effect.Effect<void> {
    return Effect.suspend(() => {
      const leftMs = ms - this.silentMs
      return leftMs > 0 ? Effect.delay(this.silentFor(ms), leftMs) : Effect.void
    })
  }

  /** Concurrent callers share one new connection, or one error. */
  get(): Effect.Effect<Connection, ClientError> {
    return Effect.flatMap(Effect.flatten(this.start), (exit) =>
      Exit.isFailure(exit) && Cause.hasInterruptsOnly(exit.cause)
        ? clientError("closed", "The client was closed while it was connecting.")
        : exit
    )
  }

  /** Starts an attempt if one is needed, and returns the wait for its result. No other caller can come in between. */
  readonly start: Effect.Effect<Effect.Effect<Exit.Exit<Connection, ClientError>>> = Effect.withFiber((caller) => {
    const { ready } = this
    if (ready !== undefined) return Effect.succeed(Effect.succeed(Exit.succeed(ready)))
    if (this.#attempt !== undefined) return Effect.succeed(Fiber.await(this.#attempt))
    const clock = caller.getRef(Clock.Clock)
    this.#opening ??= { clock, sinceMs: monotonicMsOf(clock) }
    const attempt = Fiber.runIn(Effect.runForkWith(caller.context)(this.#replace()), this.#clientScope)
    this.#attempt = attempt
    attempt.addObserver(() => {
      this.#attempt = undefined
    })
    return Effect.succeed(Fiber.await(attempt))
  })

  #replace(): Effect.Effect<Connection, ClientError> {
    const [earlier, scope] = [this.#scope, Scope.forkUnsafe(this.#clientScope)]
    this.#scope = scope
    const onNegotiated = (connection: Connection): void => {
      this.#connection = connection
      this.#opening = undefined
    }
    return (earlier === undefined ? Effect.void : Scope.close(earlier, Exit.void)).pipe(
      Effect.andThen(() => Scope.provide(this.#open(onNegotiated), scope)),
      Effect.tap((connection) => Effect.sync(() => onNegotiated(connection))),
      Effect.tapError(({ kind }) =>
        Effect.sync(() => {
          if (kind !== "timeout") this.#opening = undefined
        })
      ),
      Effect.onError((cause) => Scope.close(scope, Exit.failCause(cause)))
    )
  }
}
