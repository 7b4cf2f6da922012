/** The connection to one broker that a client's calls share. Opening it never delays a call to another broker. */

import { monotonicMsOf } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import * as Semaphore from "effect/Semaphore"
import type { ClientError } from "./ClientError.ts"
import type { Connection } from "./Connection.ts"

type Open = (openMs: number | undefined) => Effect.Effect<Connection, ClientError, Scope.Scope>

export class SharedConnection {
  isOpening = false
  readonly #open: Open
  readonly #clientScope: Scope.Scope
  readonly #turn = Semaphore.makeUnsafe(1)
  #connection: Connection | undefined
  /** The scope of the last attempt. The next one closes it, so that the client does not keep every broken connection. */
  #scope: Scope.Closeable | undefined
  /** When the current attempt to connect began, or the first of the attempts before it that all timed out. */
  #opening: { readonly clock: Clock.Clock; readonly sinceMs: number } | undefined
  /** The error of the last attempt that has used up the whole timeout. */
  #timeout: ClientError | undefined

  constructor(open: Open, clientScope: Scope.Scope) {
    this.#clientScope = clientScope
    this.#open = open
  }

  /** Like `Connection.silentMs`. Each time is read from the clock that began it, because callers can have different ones. */
  get silentMs(): number {
    const opening = this.#opening
    return opening === undefined ? (this.#connection?.silentMs ?? 0) : monotonicMsOf(opening.clock) - opening.sinceMs
  }

  /** Concurrent callers share one new connection, or one timeout. */
  get(openMs?: number): Effect.Effect<Connection, ClientError> {
    return Effect.suspend(() => {
      if (this.#connection?.isOpen === true) return Effect.succeed(this.#connection)
      const earlier = this.#timeout
      return this.#turn.withPermit(
        Clock.clockWith((clock) => {
          if (this.#connection?.isOpen === true) return Effect.succeed(this.#connection)
          return this.#timeout && this.#timeout !== earlier ? Effect.fail(this.#timeout) : this.#attempt(openMs, clock)
        })
      )
    })
  }

  #attempt(openMs: number | undefined, clock: Clock.Clock): Effect.Effect<Connection, ClientError> {
    let hasTimedOut = false
    this.isOpening = true
    this.#opening ??= { clock, sinceMs: monotonicMsOf(clock) }
    const [earlier, scope] = [this.#scope, Scope.forkUnsafe(this.#clientScope)]
    this.#scope = scope
    return (earlier === undefined ? Effect.void : Scope.close(earlier, Exit.void)).pipe(
      Effect.andThen(() => Scope.provide(this.#open(openMs), scope)),
      Effect.onError((cause) => Scope.close(scope, Exit.failCause(cause))),
      Effect.map((connection) => {
        this.#connection = connection
        return connection
      }),
      Effect.mapError((error) => {
        hasTimedOut = error.kind === "timeout"
        if (hasTimedOut && openMs === undefined) this.#timeout = error
        return error
      }),
      Effect.ensuring(
        Effect.sync(() => {
          this.isOpening = false
          if (!hasTimedOut) this.#opening = undefined
        })
      )
    )
  }
}
