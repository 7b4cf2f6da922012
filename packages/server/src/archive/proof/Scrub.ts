/** Slowly reads all records of the newest point, and both copies of every document (docs/internals/archive-checks.md). */
import { PAGED_FORMAT } from "@chronik-effect/core/archive/Format.ts"
import { rangeOf } from "@chronik-effect/core/archive/KnownDamage.ts"
import { keyOf, pageKeys, sequenceOfName, spareOf, TIMELINES } from "@chronik-effect/core/archive/Names.ts"
import {
  isPassDue,
  nextPart,
  SCRUB_VARIABLE,
  type ScrubPosition,
  slowLinkMs
} from "@chronik-effect/core/archive/ScrubPlan.ts"
import { checkCopies, healCopies } from "@chronik-effect/transfer/archive/Copies.ts"
import { findDamaged, REQUEST_COST_BYTES } from "@chronik-effect/transfer/archive/ReadBack.ts"
import { ownersOf, readWindow } from "@chronik-effect/transfer/archive/Windows.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect, type Semaphore } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { asIdle } from "../../observe/Fibers.ts"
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
  /** Returns the journal of this node's archiver. */
  readonly journal: () => JournalWriter | undefined
  /** Excludes sweeps. */
  readonly turn: Semaphore.Semaphore
}

type Step<A = void> = Effect.fn.Return<A, JournalError>

/** One archiver's part of the scrub. After a failure, `run` continues with the object that it could not read. */
class Scrub {
  readonly journal: JournalWriter
  /** The number of failures since the last progress. */
  failures = 0
  readonly #parts: ScrubParts
  #position: ScrubPosition | undefined
  #savedMs: number
  /** The time at which the downloads so far are paid for. */
  #paidMs = 0

  constructor(parts: ScrubParts, journal: JournalWriter) {
    const saved = JSON.parse(journal.image.variables.get(SCRUB_VARIABLE) ?? "null") as ScrubPosition | null
    this.#parts = parts
    this.journal = journal
    this.#position = saved?.timeline === journal.timeline.id ? saved : undefined
    this.#savedMs = parts.nowMs()
  }

  /** Finishes the current pass, or makes the next one if that is due. */
  *run(unpaced: ObjectStore): Step {
    const { bytesPerSecond, wallMs } = this.#parts
    const { timeline, catalog, nextSequence: endSequence } = this.journal
    const partAfter = (part: string) => nextPart(part, ownersOf(timeline.id, catalog.logs))
    if (this.#position?.part === null && !isPassDue(this.#position, bytesPerSecond, wallMs())) return
    if (!this.#position?.part)
      this.#position = {
        timeline: timeline.id,
        startedMs: wallMs(),
        endSequence,
        part: partAfter(""),
        after: "",
        bytes: 0
      }
    const store = this.#paced(unpaced)
    yield* this.#heal(store, TIMELINES + timeline.id)
    for (let { part } = this.#position; part !== null; { part } = this.#position) {
      const isFolder = part === "journal" || part === "checkpoints"
      const hasMore = yield* isFolder ? this.#documents(store, part as "journal") : this.#objects(store, part)
      if (!hasMore) yield* this.#advance({ part: partAfter(part), after: "" })
    }
  }

  /** The catalog may have changed since the window was read, so a failed read is only a suspicion. */
  *#objects(store: ObjectStore, owner: string): Step<boolean> {
    const { timeline, catalog, findings } = this.journal
    const { after, endSequence } = this.#position!
    const { objects, hasMore } = yield* readWindow(store, timeline.id, catalog.logs, { owner, after })
    for (const uses of objects) {
      const extents = uses.map(({ extent }) => extent)
      const first = extents[0]!
      if (owner === timeline.id && sequenceOfName(first.pack)! >= endSequence) return false
      const bad =
        first.page === undefined
          ? yield* findDamaged(store, timeline.id, extents, 1)
          : new Set((yield* this.#heal(store, pageKeys(timeline.id, first)[0])) ? [] : extents)
      for (const { log, extent } of uses) if (bad.has(extent)) findings.suspects.add(rangeOf(timeline.id, log, extent))
      yield* this.#advance({ after: first.pack })
    }
    return hasMore
  }

  *#documents(store: ObjectStore, folder: "journal" | "checkpoints"): Step<boolean> {
    const { id } = this.journal.timeline
    const { after, endSequence } = this.#position!
    const list = Effect.fnUntraced(function* (from: string) {
      const [names, ends] = [new Set<string>(), new Set<string>()]
      for (const prefix of [keyOf(id, folder), keyOf(spareOf(id), folder)]) {
        const { objects, hasMore } = yield* store.list(prefix, from === "" ? undefined : prefix + from)
        for (const { key } of objects) names.add(key.slice(prefix.length))
        if (hasMore) ends.add(objects.at(-1)!.key.slice(prefix.length))
      }
      return { names: [...names].sort(), ends }
    })
    const { names, ends } = yield* list(after)
    for (const name of names) {
      const [key, sequence] = [keyOf(id, folder, name), sequenceOfName(name)]
      if (sequence !== undefined && sequence >= endSequence) return false
      if (sequence !== undefined && !(yield* this.#heal(store, key))) {
        const wasSwept = !(yield* list(name.slice(0, -1))).names.includes(name)
        if (!wasSwept) yield* noteLostDocument(this.journal, key)
      }
      yield* this.#advance({ after: name })
      if (ends.has(name)) return true
    }
    return false
  }

  /** A sweep deletes the two copies one after the other, and must not be undone. */
  *#heal(store: ObjectStore, key: string): Step<boolean> {
    if ((yield* checkCopies(store, key)).bad.length === 0) return true
    if (!(yield* this.journal.isCurrent)) return yield* new Unconfirmed()
    return yield* this.#parts.turn.withPermit(healCopies(this.#parts.store, key))
  }

  *#advance(change: Partial<ScrubPosition>): Step {
    const { metadata, nowMs, lagMaxMs } = this.#parts
    const { journal } = this
    if (this.#parts.journal() !== journal) return yield* new Unconfirmed()
    this.#position = { ...this.#position!, ...change }
    this.failures = 0
    yield* journal.warnings.setUpkeep("scrub", undefined)
    if (change.part !== null && nowMs() - this.#savedMs < intervalMsOf(lagMaxMs)) return
    if ((yield* journal.format) < PAGED_FORMAT) return
    // The next archiver would not come back to what this one has found.
    yield* settle(this.#parts.store, journal)
    const [name, value] = [SCRUB_VARIABLE, JSON.stringify(this.#position)]
    const command = { _tag: "CompareAndSet", name, value, expected: journal.image.variables.get(name) ?? null } as const
    yield* Effect.mapError(metadata.propose(command, METADATA_TIMEOUT_MS), () => new Unconfirmed())
    this.#savedMs = nowMs()
  }

  /** Each request first waits until the earlier ones are paid for. */
  #paced(store: ObjectStore): ObjectStore {
    const { nowMs, bytesPerSecond } = this.#parts
    const pay = (bytes: number): void => {
      this.#position = { ...this.#position!, bytes: this.#position!.bytes + bytes }
      this.#paidMs += (1_000 * bytes) / bytesPerSecond
    }
    const pauseUntil = (atMs: number): void => {
      this.#paidMs = Math.max(this.#paidMs, atMs)
    }
    const wait = Effect.suspend(() => {
      const waitMs = this.#paidMs - nowMs()
      this.#paidMs = Math.max(this.#paidMs, nowMs())
      pay(REQUEST_COST_BYTES)
      return waitMs >= 1 ? asIdle(Effect.sleep(waitMs)) : Effect.void
    })
    const get: ObjectStore["get"] = Effect.fnUntraced(function* (key, range) {
      yield* wait
      const startedMs = nowMs()
      const found = yield* store.get(key, range)
      pay(Math.max(0, found.length - REQUEST_COST_BYTES))
      pauseUntil(startedMs + slowLinkMs(nowMs() - startedMs, bytesPerSecond))
      return found
    })
    return {
      ...store,
      get,
      list: (prefix, after) => Effect.andThen(wait, store.list(prefix, after))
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
