/**
 * Slowly reads all records of the newest point, and both copies of every document (docs/internals/archive-checks.md).
 * Otherwise only a restore would find a damaged object, when no disk is left to repair it from.
 *
 * The scrub deletes nothing. It heals a document from its other copy, and passes damaged records on as suspects.
 */
import { rangeOf } from "@chronik-effect/core/archive/KnownDamage.ts"
import { keyOf, pageKeys, sequenceOfName, spareOf, TIMELINES } from "@chronik-effect/core/archive/Names.ts"
import { isPassDue, nextStage } from "@chronik-effect/core/archive/ScrubPlan.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { type ScrubPass, type ScrubStage, VARIABLES } from "@chronik-effect/core/metadata/Variables.ts"
import type { WorkBudget } from "@chronik-effect/core/quota/WorkBudget.ts"
import { checkCopies, healCopies } from "@chronik-effect/transfer/archive/Copies.ts"
import { findDamaged, REQUEST_COST_BYTES } from "@chronik-effect/transfer/archive/ReadBack.ts"
import { ownersOf, readWindow } from "@chronik-effect/transfer/archive/Windows.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Duration, Effect, type Semaphore } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { asIdle } from "../../observe/Fibers.ts"
import { BackgroundPace, startStep } from "../../storage/wal/BackgroundPace.ts"
import type { ArchiverParts } from "../journal/ArchiverParts.ts"
import type { JournalError, JournalWriter } from "../journal/JournalWriter.ts"
import { METADATA_TIMEOUT_MS, Unconfirmed } from "../journal/Ownership.ts"
import { noteLostDocument } from "./Chain.ts"
import { settle } from "./Suspects.ts"

/** How often the position is saved, and how soon a pass starts once it is due. */
const intervalMsOf = (lagMaxMs: number): number => Math.min(6 * lagMaxMs, 600_000)
const FAILURES_MAX = 3

export interface ScrubParts extends ArchiverParts {
  readonly bytesPerSecond: number
  readonly budget: WorkBudget
  /** Returns the journal of this node's archiver. */
  readonly journal: () => JournalWriter | undefined
  /** Excludes sweeps. */
  readonly turn: Semaphore.Semaphore
}

type Step<A = void> = Effect.fn.Return<A, JournalError>

/** What is left of a stage after one listing. */
type Rest = "more" | "none"

/** One archiver's part of the scrub. After a failure, `run` continues with the object that it could not read. */
class Scrub {
  readonly journal: JournalWriter
  /** The number of failures since the last progress. */
  failures = 0
  readonly #parts: ScrubParts
  /** The current pass, or the last one. Before the first one, it is an empty pass that has ended. */
  #pass: ScrubPass
  #savedMs: number

  constructor(parts: ScrubParts, journal: JournalWriter) {
    const saved = VARIABLES.scrub.read(journal.image)
    this.#parts = parts
    this.journal = journal
    this.#pass = saved?.timeline === journal.timeline.id ? saved : this.#emptyPass({ _tag: "Ended" })
    this.#savedMs = parts.nowMs()
  }

  /** Finishes the current pass, or makes the next one if that is due. */
  *run(unpaced: ObjectStore): Step {
    const { bytesPerSecond, wallMs } = this.#parts
    const { timeline, catalog, head } = this.journal
    assert(head !== undefined, "a timeline without entries has nothing to scrub")
    assert(this.#pass.timeline === timeline.id, "a pass must not continue in another timeline")
    const stageAfter = (ended?: ScrubStage): ScrubStage => nextStage(ended, ownersOf(timeline.id, catalog.logs))
    if (this.#pass.stage._tag === "Ended") {
      if (!isPassDue(this.#pass, bytesPerSecond, wallMs())) return
      this.#pass = this.#emptyPass(stageAfter())
    }
    const store = this.#paced(unpaced)
    yield* this.#heal(store, TIMELINES + timeline.id)
    while (this.#pass.stage._tag !== "Ended") {
      const { stage, after } = this.#pass
      const rest = yield* stage._tag === "Objects"
        ? this.#objects(store, stage.owner)
        : this.#documents(store, stage.folder)
      if (rest === "none") yield* this.#advance(stageAfter(stage), "")
      else assert(this.#pass.after !== after, "a stage that continues must have read an object")
    }
  }

  #emptyPass(stage: ScrubStage): ScrubPass {
    const { timeline, nextSequence: endSequence } = this.journal
    return { timeline: timeline.id, startedMs: this.#parts.wallMs(), endSequence, stage, after: "", bytes: 0 }
  }

  /** The catalog may have changed since the window was read, so a failed read is only a suspicion. */
  *#objects(store: ObjectStore, owner: string): Step<Rest> {
    const { timeline, catalog, findings } = this.journal
    const { stage, after, endSequence } = this.#pass
    const { objects, hasMore } = yield* readWindow(store, timeline.id, catalog.logs, { owner, after })
    for (const uses of objects) {
      const extents = uses.map(({ extent }) => extent)
      const first = extents[0]!
      if (owner === timeline.id && sequenceOfName(first.pack)! >= endSequence) return "none"
      const bad =
        first.page === undefined
          ? yield* findDamaged(store, timeline.id, extents, 1)
          : new Set((yield* this.#heal(store, pageKeys(timeline.id, first)[0])) ? [] : extents)
      for (const { log, extent } of uses) if (bad.has(extent)) findings.suspects.add(rangeOf(timeline.id, log, extent))
      yield* this.#advance(stage, first.pack)
    }
    return hasMore ? "more" : "none"
  }

  *#documents(store: ObjectStore, folder: "journal" | "checkpoints"): Step<Rest> {
    const { id } = this.journal.timeline
    const { stage, after, endSequence } = this.#pass
    const list = Effect.fnUntraced(function* (from: string) {
      const names = new Set<string>()
      /** Where the page of either copy ends. Beyond that, `names` may have gaps. */
      const ends = new Set<string>()
      for (const prefix of [keyOf(id, folder), keyOf(spareOf(id), folder)]) {
        const { objects, hasMore } = yield* store.list(prefix, from === "" ? undefined : prefix + from)
        for (const { key } of objects) names.add(key.slice(prefix.length))
        if (hasMore) ends.add(objects.at(-1)!.key.slice(prefix.length))
      }
      return { names: [...names].sort(), ends }
    })
    const { names, ends } = yield* list(after)
    for (const name of names) {
      const key = keyOf(id, folder, name)
      const sequence = sequenceOfName(name)
      if (sequence !== undefined && sequence >= endSequence) return "none"
      if (sequence !== undefined && !(yield* this.#heal(store, key))) {
        const wasSwept = !(yield* list(name.slice(0, -1))).names.includes(name)
        if (!wasSwept) yield* noteLostDocument(this.journal, key)
      }
      yield* this.#advance(stage, name)
      if (ends.has(name)) return "more"
    }
    return "none"
  }

  /** A sweep deletes the two copies one after the other, and must not be undone. */
  *#heal(store: ObjectStore, key: string): Step<boolean> {
    if ((yield* checkCopies(store, key)).bad.length === 0) return true
    if (!(yield* this.journal.isCurrent)) return yield* new Unconfirmed()
    return yield* this.#parts.turn.withPermit(healCopies(this.#parts.store, key))
  }

  *#advance(stage: ScrubStage, after: string): Step {
    const { metadata, nowMs, lagMaxMs } = this.#parts
    const { journal } = this
    if (this.#parts.journal() !== journal) return yield* new Unconfirmed()
    this.#pass = { ...this.#pass, stage, after }
    this.failures = 0
    yield* journal.warnings.setUpkeep("scrub", undefined)
    if (stage._tag !== "Ended" && nowMs() - this.#savedMs < intervalMsOf(lagMaxMs)) return
    // The next archiver would not come back to what this one has found.
    yield* settle(this.#parts.store, journal)
    const command = VARIABLES.scrub.change(journal.image, this.#pass)
    yield* Effect.mapError(metadata.propose(command, METADATA_TIMEOUT_MS), () => new Unconfirmed())
    this.#savedMs = nowMs()
  }

  /** Rests after each request, even after one that has failed. Beside producers, the budget leaves most of a slow link to the uploads. */
  #paced(store: ObjectStore): ObjectStore {
    const { budget, bytesPerSecond } = this.#parts
    const pace = new BackgroundPace(budget, "archive-scrub", { bytesPerSecondMax: () => bytesPerSecond })
    const paid = <A, E>(request: Effect.Effect<A, E>, bytesOf: (found: A) => number): Effect.Effect<A, E> =>
      Effect.gen({ self: this }, function* (this: Scrub) {
        const endStep = startStep()
        const [spent, result] = yield* Effect.timed(Effect.result(request))
        const bytes = Math.max(REQUEST_COST_BYTES, result._tag === "Success" ? bytesOf(result.success) : 0)
        this.#pass = { ...this.#pass, bytes: this.#pass.bytes + bytes }
        yield* asIdle(pace.rest(endStep(bytes), Duration.toMillis(spent)))
        return yield* Effect.fromResult(result)
      })
    return {
      ...store,
      get: (key, range) => paid(store.get(key, range), ({ length }) => length),
      list: (prefix, after) => paid(store.list(prefix, after), () => 0)
    }
  }
}

/** The first pass also waits for one interval, so that it does not slow down a start. */
export const startScrub = (parts: ScrubParts) => {
  const scrubbing = Effect.gen(function* () {
    let scrub: Scrub | undefined
    while (true) {
      yield* asIdle(Effect.sleep(intervalMsOf(parts.lagMaxMs) * Math.min(1 + (scrub?.failures ?? 0), FAILURES_MAX)))
      const journal = parts.journal()
      if (scrub?.journal !== journal) scrub = journal && new Scrub(parts, journal)
      if (journal?.head === undefined) continue
      const pass = journal.findings.watch("scrub", parts.store, (store) => Effect.gen(() => scrub!.run(store)))
      yield* Effect.catch(pass, ({ _tag, message }) => {
        const isStalled = _tag !== "Unconfirmed" && ++scrub!.failures >= FAILURES_MAX
        return isStalled
          ? journal.warnings.setUpkeep("scrub", message)
          : Effect.logDebug(`The scrub will be retried. ${message}`)
      })
    }
  })
  const waits = { time: "its next download" }
  return supervise({ name: "archive scrub", part: "archive", waits, restart: withBackoff }, scrubbing)
}
