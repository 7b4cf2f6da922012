/** Prepares a topic before jobs are sent to it. */
import { isForbidden } from "@chronik-effect/client/admin/Permitted.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { refusesRecord } from "@chronik-effect/client/produce/Transactions.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"

/** Returns whether `before` sends again after this error. */
export const isCurable = (error: ClientError): boolean => refusesRecord(error) || isDeleted(error)

/**
 * Returns whether the same call keeps failing until someone changes a permission or a limit on records. Any other error
 * may pass, such as a lack of nodes for a new topic.
 */
export const isFinal = (error: ClientError): boolean =>
  isForbidden(error) || refusesRecord(error) || error.kind === "unsupported"

/** Prepares a topic once for any number of sends, and again after it was deleted. Runs `grow` if a job does not fit. */
export class Setup {
  readonly #steps: Effect.Effect<unknown, ClientError>
  readonly #grow: Effect.Effect<unknown, ClientError>
  readonly #scope: Scope.Scope
  #current: Deferred.Deferred<unknown, ClientError> | undefined

  constructor(
    steps: Effect.Effect<unknown, ClientError>,
    grow: Effect.Effect<unknown, ClientError>,
    scope: Scope.Scope
  ) {
    this.#steps = steps
    this.#grow = grow
    this.#scope = scope
  }

  /** Concurrent callers share one run, which continues if they are interrupted. */
  readonly #run: Effect.Effect<unknown, ClientError> = Effect.suspend(() => {
    if (this.#current !== undefined) return Deferred.await(this.#current)
    const done = Deferred.makeUnsafe<unknown, ClientError>()
    this.#current = done
    const steps = Effect.onError(this.#steps, () => Effect.sync(() => this.#forget(done)))
    return Effect.andThen(Effect.forkIn(Deferred.into(steps, done), this.#scope), Deferred.await(done))
  })

  #forget(run: unknown): void {
    if (this.#current === run) this.#current = undefined
  }

  before(send: () => Effect.Effect<unknown, ClientError>): Effect.Effect<unknown, ClientError> {
    const attempt = Effect.flatMap(this.#run, () => {
      const used = this.#current
      return Effect.tapError(send(), (error) => Effect.sync(() => isDeleted(error) && this.#forget(used)))
    })
    return Effect.catch(attempt, (error) => {
      if (refusesRecord(error)) return Effect.andThen(this.#grow, attempt)
      return isDeleted(error) ? attempt : error
    })
  }
}

export const isDeleted = ({ code }: ClientError): boolean =>
  code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || code === ErrorCode.UNKNOWN_TOPIC_ID
