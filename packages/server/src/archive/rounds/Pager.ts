/** Carries out `core/archive/PagePlan` in the archiver's rounds. Its work per round is bounded, and never fails a round. */

import { extentAt, type LogName, logKey } from "@chronik-effect/core/archive/Catalog.ts"
import type { DraftCut } from "@chronik-effect/core/archive/Draft.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { packName } from "@chronik-effect/core/archive/Names.ts"
import { opening, type PageStep, planPages, STEPS_MAX } from "@chronik-effect/core/archive/PagePlan.ts"
import { forEachInSlices, pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { readPage, writePage } from "@chronik-effect/transfer/archive/PageStore.ts"
import { Effect, Semaphore } from "effect"
import type { ArchiverParts } from "../journal/ArchiverParts.ts"
import type { JournalWriter } from "../journal/JournalWriter.ts"
import { randomId } from "../service/RandomId.ts"

const CONCURRENT_LOGS = 8
const CONCURRENT_STEPS = 16
const STEPS_PER_ROUND_MAX = 1_024
/** Enough to open all levels of a log, and to seal them again before an entry lists their extents. */
const PLANS_PER_LOG_MAX = 12
/** A page that cannot be read is left alone for this many times `archive.lag.max.ms`. */
const RETRY_LAGS = 8

export class Pager {
  readonly #parts: ArchiverParts
  readonly #journal: JournalWriter
  readonly #turns = Semaphore.makeUnsafe(CONCURRENT_STEPS)
  /** When to try each page again. */
  readonly #unreadable = new Map<string, number>()
  /** Whether the last round has left no work. */
  #isSettled = false
  #round: { steps: number; readonly endMs: number; failure?: string } = { steps: 0, endMs: 0 }

  constructor(parts: ArchiverParts, journal: JournalWriter) {
    this.#parts = parts
    this.#journal = journal
  }

  /** Returns whether even an idle cluster needs a round. */
  hasWork(): boolean {
    const isDue = [...this.#unreadable.values()].some((retryMs) => retryMs <= this.#parts.nowMs())
    return !this.#isSettled || isDue || this.#journal.draft.relocations.size > 0
  }

  /** Opens the pages above some extents of sparse packs, and plans their rewrites. */
  *openSparse(cuts: ReadonlyArray<DraftCut>): Effect.fn.Return<void> {
    const { draft } = this.#journal
    const due = draft.relocations.due(cuts, (cut) => draft.rewritesOf(cut)?.length !== 0)
    yield* Effect.forEach(due, (cut) => Effect.gen(() => this.#relocate(cut)), { concurrency: CONCURRENT_LOGS })
  }

  /** Seals and opens pages, starting with the logs that have the most extents. */
  *settle(cuts: ReadonlyArray<DraftCut>): Effect.fn.Return<void> {
    const { nowMs, lagMaxMs } = this.#parts
    const { draft, warnings } = this.#journal
    for (const [name, retryMs] of this.#unreadable) if (retryMs <= nowMs()) this.#unreadable.delete(name)
    const due: Array<{ readonly cut: DraftCut; readonly count: number }> = []
    yield* forEachInSlices(cuts, (cut) => {
      if (this.#plan(cut).length > 0) due.push({ cut, count: draft.log(cut).extents.length })
    })
    due.sort((a, b) => b.count - a.count)
    this.#round = { steps: 0, endMs: nowMs() + lagMaxMs / 8 }
    yield* Effect.forEach(due, ({ cut }) => Effect.gen(() => this.#settleLog(cut)), { concurrency: CONCURRENT_LOGS })
    this.#isSettled = due.length === 0
    const { failure } = this.#round
    // The store's message names a new page each time.
    if (failure === undefined || warnings.get("pages") === undefined) yield* warnings.setUpkeep("pages", failure)
  }

  get #isOver(): boolean {
    const { steps, endMs, failure } = this.#round
    return failure !== undefined || steps >= STEPS_PER_ROUND_MAX || (steps > 0 && this.#parts.nowMs() >= endMs)
  }

  #plan(cut: DraftCut): ReadonlyArray<PageStep> {
    const { draft } = this.#journal
    const key = logKey(cut)
    const pinned = draft.rewritesOf(cut, key)
    if (pinned === undefined) return []
    const tierEnd = cut.tierEnd ?? 0
    const localOffset = cut.tiered?.localOffset ?? 0
    const rules = { pageExtents: this.#parts.pageExtents, tierEnd, localOffset, pinned, unreadable: this.#unreadable }
    return planPages(draft.log(cut, key).extents, rules)
  }

  *#settleLog(cut: DraftCut): Effect.fn.Return<void> {
    if (this.#isOver) return
    for (let count = 0; count < PLANS_PER_LOG_MAX; count++) {
      const steps = this.#plan(cut)
      if (steps.length === 0 || !(yield* this.#apply(cut, steps)) || steps.length === STEPS_MAX) return
      yield* pace
    }
  }

  *#relocate(cut: DraftCut): Effect.fn.Return<void> {
    const { draft } = this.#journal
    const offset = draft.relocations.nextOffset(cut)
    while (true) {
      const extent = extentAt(draft.log(cut).extents, offset)
      if (extent?.page === undefined || this.#unreadable.has(extent.pack)) break
      yield* this.#apply(cut, [opening(extent)])
    }
    draft.planRelocation(cut, draft.relocations.take(draft.log(cut), offset))
  }

  /** Returns whether all steps are done. The first two, which may be for both ends of the log, ignore the time. */
  *#apply(log: LogName, steps: ReadonlyArray<PageStep>): Effect.fn.Return<boolean> {
    const attempt = (step: PageStep, index: number) =>
      Effect.suspend(() => (index > 1 && this.#isOver ? Effect.succeed([]) : Effect.gen(() => this.#run(step)))).pipe(
        this.#turns.withPermits(1)
      )
    const results = yield* Effect.forEach(steps, attempt, { concurrency: CONCURRENT_STEPS })
    this.#journal.draft.repage(log, results.flat())
    return results.every(({ length }) => length > 0)
  }

  /** Returns the extents that replace the step's parts, or none after a failure. */
  *#run({ parts, opened, seals }: PageStep): Effect.fn.Return<ReadonlyArray<Extent>> {
    const { timeline, nextSequence, isSharded } = this.#journal
    this.#round.steps++
    yield* pace
    const extents: Array<Extent> = []
    for (const part of parts) {
      const listed = opened.includes(part) ? yield* this.#read(part) : [part]
      if (listed === undefined) return []
      extents.push(...listed)
    }
    if (!seals) return extents
    const page = { name: packName(nextSequence, randomId(), isSharded), extents }
    return yield* Effect.match(writePage(this.#parts.store, timeline.id, page), {
      onSuccess: (sealed) => [sealed],
      onFailure: ({ message }) => {
        this.#round.failure = message
        return []
      }
    })
  }

  /** The scrub and the readers report a page that stays unreadable. */
  #read(sealed: Extent): Effect.Effect<ReadonlyArray<Extent> | undefined> {
    const { store, nowMs, lagMaxMs } = this.#parts
    return Effect.catch(readPage(store, this.#journal.timeline.id, sealed), ({ message }) => {
      this.#unreadable.set(sealed.pack, nowMs() + RETRY_LAGS * lagMaxMs)
      return Effect.as(Effect.logDebug(`A page of the catalog stays sealed for now. ${message}`), undefined)
    })
  }
}
