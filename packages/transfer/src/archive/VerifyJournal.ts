/** Verifies that all points of a timeline have their documents and packs. It tolerates a cluster that runs meanwhile. */
import { type EntryName, formatEntryName, keyOf, pageKeys, spareOf } from "@chronik-effect/core/archive/Names.ts"
import { isLive } from "@chronik-effect/core/archive/Reach.ts"
import { Effect } from "effect"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { spareKey } from "./Copies.ts"
import { type ArchiveError, damaged, getExisting, ifIntact } from "./Documents.ts"
import { readHistory, readStart } from "./History.ts"
import { listEntries, listEntryCopies, readEntryCopy } from "./Journal.ts"
import { Problems } from "./Problems.ts"
import { lookUp, type Wanted } from "./Survey.ts"
import { forEachWindow, type Use } from "./Windows.ts"

export interface VerifyProgress {
  readonly start: (phase: string, total: number) => void
  readonly advance: (units: number) => void
}

const CONCURRENT_DOCUMENTS = 16
const WINDOW_ENTRIES = 900

/** The spare of a document is written first, and deleted first. A failed request or a crash can leave one copy. */
interface Ends {
  /** A sweep may have begun to delete the documents before this sequence number. */
  readonly swept: number
  /** The entries up to this number are known to be committed, so both copies were written. */
  readonly committed: number
}

type Step<A = void> = Effect.fn.Return<A, ArchiveError | StoreError>

/** Verifies a part of a journal, and collects the objects that it names. */
class JournalPart {
  readonly problems = new Problems()
  readonly #store: ObjectStore
  readonly #timeline: string
  readonly #ends: Ends
  readonly #pages = new Set<string>()
  readonly #packs = new Map<string, Map<string, Wanted & { readonly bytes: number }>>()

  constructor(store: ObjectStore, timeline: string, ends: Ends) {
    this.#ends = ends
    this.#store = store
    this.#timeline = timeline
  }

  /** Leaves out the entries that a deposed archiver has left beside the chain. */
  *entries(first: number, last: number): Step {
    const all = yield* listEntries(this.#store, this.#timeline, "journal", first, last + 1)
    const listed = Map.groupBy(all, (name) => name.sequence)
    const chain: Array<EntryName> = []
    for (let sequence = first; sequence <= last; sequence++) {
      const children = listed.get(sequence + 1)
      const names =
        listed.get(sequence)?.filter(({ id }) => children?.some(({ parent }) => parent === id) ?? true) ?? []
      if (names.length === 0) this.#note(keyOf(this.#timeline, "journal"), `lacks entry ${sequence}`)
      chain.push(...names)
    }
    if (chain[0]?.sequence === 1) yield* this.start("journal", chain.shift()!)
    const add = (name: EntryName) =>
      Effect.map(this.read("journal", name), (entry) => {
        for (const log of entry?.logs ?? []) for (const extent of log.extents) this.#add({ log, extent })
      })
    yield* Effect.forEach(chain, add, { concurrency: CONCURRENT_DOCUMENTS })
    yield* this.#checkObjects()
  }

  /** Only the first document's pages are opened. Later ones list what an entry has named before. */
  *start(folder: "journal" | "checkpoints", name: EntryName): Step {
    const entry = yield* this.read(folder, name)
    yield* forEachWindow(this.#store, this.#timeline, entry?.logs ?? [], (objects) => {
      for (const use of objects.flat()) this.#add(use)
      return Effect.gen(() => this.#checkObjects())
    })
  }

  read(folder: "journal" | "checkpoints", name: EntryName) {
    const key = keyOf(this.#timeline, folder, formatEntryName(name))
    const mayLack = [
      ...(folder === "checkpoints" || name.sequence > this.#ends.committed ? [key] : []),
      ...(name.sequence < this.#ends.swept ? [spareKey(key)] : [])
    ]
    return Effect.flatMap(this.problems.checkDocument(this.#store, key, undefined, mayLack), (intact) => {
      if (intact === undefined) return Effect.undefined
      const downloaded = { ...this.#store, get: () => Effect.succeed(intact.bytes) }
      return this.problems.noting(readEntryCopy(downloaded, this.#timeline, folder, name))
    })
  }

  #add({ log, extent }: Use): void {
    const { page, timeline: owner = this.#timeline, pack, position } = extent
    if (!isLive(log, extent) || extent.bytes === 0) return
    if (page !== undefined) return void this.#pages.add(pageKeys(this.#timeline, extent)[0])
    const packs = this.#packs.getOrInsertComputed(owner, () => new Map())
    const bytes = Math.max(packs.get(pack)?.bytes ?? 0, position + extent.bytes)
    packs.set(pack, { isRequired: true, bytes })
  }

  *#checkObjects(): Step {
    const checkPage = (key: string) => this.problems.checkDocument(this.#store, key)
    yield* Effect.forEach(this.#pages, checkPage, { concurrency: CONCURRENT_DOCUMENTS, discard: true })
    for (const [owner, packs] of this.#packs) {
      yield* lookUp(this.#store, keyOf(owner, "packs"), packs)
      for (const [pack, { storedBytes = 0, bytes }] of packs) {
        if (storedBytes >= bytes || this.problems.isFull) continue
        const key = keyOf(owner, "packs", pack)
        // A listing can be late or incomplete, so only a read proves damage.
        const end = yield* ifIntact(getExisting(this.#store, key, { position: bytes - 1, bytes: 1 }))
        if (end?.length !== 1) this.#note(key, end === undefined ? "is missing" : "is truncated")
      }
    }
    this.#pages.clear()
    this.#packs.clear()
  }

  #note(key: string, problem: string): void {
    this.problems.note({ key, detail: damaged(this.#store, key, problem).message })
  }
}

const readOldest = Effect.fnUntraced(function* (store: ObjectStore, timeline: string) {
  const [spare] = yield* listEntryCopies(store, spareOf(timeline), "checkpoints")
  return { ...(yield* readStart(store, timeline)), swept: spare?.sequence ?? 0 }
})

export const verifyJournal = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  problems: Problems,
  progress: VerifyProgress | undefined
): Step {
  const { head } = yield* readHistory(store, timeline, Number.POSITIVE_INFINITY)
  const end = head?.sequence ?? 0
  let start = yield* readOldest(store, timeline)
  let done = start.base?.sequence ?? 0
  const committed = start.checkpoints.at(-1)?.sequence === end ? end : end - 1
  progress?.start("Verifying the journal", end - done)
  while (done <= end) {
    const part = new JournalPart(store, timeline, { swept: start.swept, committed })
    const last = Math.min(end, done + WINDOW_ENTRIES)
    if (done === start.base?.sequence) yield* part.start("checkpoints", start.base)
    yield* part.entries(done + 1, last)
    for (const name of start.checkpoints.filter(({ sequence }) => sequence > done && sequence <= last))
      yield* part.read("checkpoints", name)
    const before = start
    if (part.problems.found.length > 0) start = yield* readOldest(store, timeline)
    // If the sweeper has deleted something meanwhile, check what it has left.
    if (
      start.swept !== before.swept ||
      start.base?.id !== before.base?.id ||
      start.checkpoints[0]?.id !== before.checkpoints[0]?.id
    ) {
      done = Math.max(done, start.base?.sequence ?? 0)
      continue
    }
    problems.add(part.problems)
    progress?.advance(last - done)
    if (last === end) return
    done = last
  }
})
