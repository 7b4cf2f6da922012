/** Collects what would stop a restore, so that one run reports all of it. */
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { plainReason, type Reason } from "@chronik-effect/core/model/Reason.ts"
import * as Effect from "effect/Effect"
import type { TransferFinding } from "./Findings.ts"
import { TransferError } from "./TransferError.ts"

interface Obstacle extends Error {
  readonly reason: Reason
}

/** A failure of the store or of a connection says nothing about the restore, and would meet the next check too. */
const isObstacle = (error: Error): error is Obstacle =>
  error instanceof ClientError
    ? error.kind === "broker" && !error.retriable
    : typeof Object(error).reason?._tag === "string"

export class Obstacles<E extends Error> {
  readonly #byMessage = new Map<string, E & Obstacle>()

  constructor(known: Iterable<E & Obstacle> = []) {
    for (const error of known) this.add(error)
  }

  get isEmpty(): boolean {
    return this.#byMessage.size === 0
  }

  /** In the order in which they were found. */
  get all(): ReadonlyArray<E & Obstacle> {
    return [...this.#byMessage.values()]
  }

  add(error: E & Obstacle): void {
    this.#byMessage.set(error.message, error)
  }

  /** Runs a check. If that meets an obstacle, the result is undefined. */
  check<A, Own extends E, R>(check: Effect.Effect<A, Own, R>): Effect.Effect<A | undefined, Own, R> {
    return Effect.catch(check, (error) =>
      isObstacle(error) ? Effect.sync(() => void this.add(error)) : Effect.fail(error)
    )
  }

  /** Fails with the only obstacle, or with a list of them. */
  readonly requireNone: Effect.Effect<void, E | TransferError> = Effect.suspend(() => {
    const { all } = this
    if (all.length === 0) return Effect.void
    const findings = all.map(
      ({ reason, message }): TransferFinding => ({ level: "problem", reason: plainReason(reason), message })
    )
    return Effect.fail(all.length === 1 ? all[0]! : new TransferError({ _tag: "restore-rejected", findings }))
  })
}
