/**
 * Keeps transactions from starting or finishing their markers for a moment, so that the archive can read the ends of
 * all logs as of one set of committed transactions (docs/internals/archive.md, "The cut").
 */
import { Deferred, type Effect, Exit } from "effect"

/** A partition of `__transaction_state`, in one leadership. */
export interface Coordinator {
  readonly partition: number
  readonly leaderEpoch: number
}

export interface CommittingTransaction extends Coordinator {
  readonly producerId: number
}

export class MarkerHold {
  /** By partition, how far the coordinator has applied its log. `committing` knows only the commits below that offset. */
  readonly applied = new Map<number, { readonly leaderEpoch: number; readonly endOffset: number }>()
  /** Returns the commits whose producer cannot have started another transaction yet. */
  readonly committing: () => ReadonlyArray<CommittingTransaction>
  /** Counts the times that a transaction has started or finished its markers. */
  passes = 0
  #released: Deferred.Deferred<void> | undefined

  constructor(committing: MarkerHold["committing"]) {
    this.committing = committing
  }

  hold(): void {
    this.#released ??= Deferred.makeUnsafe()
  }

  release(): void {
    const released = this.#released
    this.#released = undefined
    if (released !== undefined) Deferred.doneUnsafe(released, Exit.void)
  }

  /** Returns while there is no hold. It is a plain generator, so no hold can begin before the caller's next statement. */
  *pass(): Effect.fn.Return<void> {
    while (this.#released !== undefined) yield* Deferred.await(this.#released)
    this.passes++
  }
}
