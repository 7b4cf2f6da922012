/** Lets callers take back records that wait to be sent, and ends the work that only those records need. */
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import { type ClientError, clientError, notRetriable } from "../connection/ClientError.ts"

export interface Withdrawable {
  /** Once it is true, it stays true. */
  readonly isWithdrawn: boolean
}

/** The result of a withdrawn record. Its caller has stopped waiting, so only the producer's own code sees it. */
export const WITHDRAWN: ClientError = notRetriable(clientError("closed", "The caller has withdrawn the record."))

const SWEEP_LENGTH_MIN = 1024

/** The records of a topic's next round. In an outage, their number stays proportional to that of the wanted ones. */
export class NextRound<T extends Withdrawable> {
  #items: Array<T> = []
  #sweepAtLength = SWEEP_LENGTH_MIN
  readonly #sweep: (items: ReadonlyArray<T>) => Array<T>

  /** `sweep` returns the items that are still wanted. */
  constructor(sweep: (items: ReadonlyArray<T>) => Array<T>) {
    this.#sweep = sweep
  }

  get isEmpty(): boolean {
    return this.#items.length === 0
  }

  add(item: T): void {
    if (this.#items.push(item) < this.#sweepAtLength) return
    // A sweep can resume a caller, which may add items meanwhile.
    const wanted = this.take()
    this.#items = wanted.concat(this.#items)
    this.#sweepAtLength = Math.max(SWEEP_LENGTH_MIN, 2 * this.#items.length)
  }

  take(): Array<T> {
    this.#sweepAtLength = SWEEP_LENGTH_MIN
    return this.#sweep(this.#items.splice(0))
  }
}

export class Withdrawals {
  #next: Deferred.Deferred<void> | undefined
  readonly #onNote: (() => void) | undefined

  constructor(onNote?: () => void) {
    this.#onNote = onNote
  }

  /** Must be called after a record's `isWithdrawn` has become true. */
  note(): void {
    this.#onNote?.()
    const next = this.#next
    this.#next = undefined
    if (next !== undefined) Deferred.doneUnsafe(next, Effect.void)
  }

  /** Runs `work`, but interrupts it and fails with `WITHDRAWN` once all of the items are withdrawn. */
  whileWanted<A>(
    items: ReadonlyArray<Withdrawable>,
    work: Effect.Effect<A, ClientError>
  ): Effect.Effect<A, ClientError> {
    let withdrawn = 0
    const abandoned: Effect.Effect<never, ClientError> = Effect.suspend(() => {
      while (items[withdrawn]?.isWithdrawn) withdrawn++
      if (withdrawn === items.length) return Effect.fail(WITHDRAWN)
      this.#next ??= Deferred.makeUnsafe()
      return Effect.andThen(Deferred.await(this.#next), abandoned)
    })
    // The next round must not begin inside `note`, whose caller may be about to withdraw that round's records too.
    return Effect.tapError(Effect.raceFirst(abandoned, work), () => Effect.yieldNow)
  }
}
