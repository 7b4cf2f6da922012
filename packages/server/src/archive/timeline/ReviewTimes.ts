/**
 * Decides when a cluster reviews the other timelines. Until an idle cluster has noticed a rehearsal, a restore takes the
 * rehearsal for its successor, so such a cluster looks for new timelines as often as a busy one writes an entry.
 */

import { TIMELINES } from "@chronik-effect/core/archive/Names.ts"
import { forEachObject } from "@chronik-effect/transfer/archive/Journal.ts"
import type { StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import type { Effect } from "effect"
import type { ArchiverParts } from "../journal/ArchiverParts.ts"
import type { JournalWriter } from "../journal/JournalWriter.ts"

/** A warning outlasts its cause by at most this time. */
export const RECHECK_MS = 300_000

type Parts = Pick<ArchiverParts, "store" | "lagMaxMs" | "nowMs">

export class ReviewTimes {
  readonly #parts: Parts
  /** The names in the last listing. */
  #timelines: string | undefined
  #sequence: number | undefined
  #changedMs = Number.NEGATIVE_INFINITY
  #reviewedMs: number

  constructor(parts: Parts) {
    this.#parts = parts
    this.#reviewedMs = parts.nowMs()
  }

  /** Lists the timelines, unless an entry since the last call already shows that this cluster runs. */
  *look({ head }: JournalWriter): Effect.fn.Return<void, StoreError> {
    const isBusy = head?.sequence !== this.#sequence
    this.#sequence = head?.sequence
    if (isBusy && this.#timelines !== undefined) return
    const names: Array<string> = []
    yield* forEachObject(this.#parts.store, TIMELINES, undefined, (name) => names.push(name))
    if (names.join() !== (this.#timelines ?? names.join())) this.#changedMs = this.#parts.nowMs()
    this.#timelines = names.join()
  }

  /** A new timeline gets its first entry a while after its document, so the pauses after a change grow from 0. */
  get isDue(): boolean {
    const { lagMaxMs, nowMs } = this.#parts
    return nowMs() - this.#reviewedMs >= Math.min(this.#reviewedMs - this.#changedMs, 30 * lagMaxMs, RECHECK_MS)
  }

  reviewed(): void {
    this.#reviewedMs = this.#parts.nowMs()
  }
}
