/** Lists an archive's timelines and entries, and builds the catalog as of an entry. */

import { Catalog, isContiguous, logKey, slimExtents } from "@chronik-effect/core/archive/Catalog.ts"
import { Entry, LogChange } from "@chronik-effect/core/archive/Format.ts"
import {
  type EntryName,
  formatEntryName,
  isTimelineId,
  keyOf,
  listingStart,
  NO_PARENT,
  parseEntryName,
  sequenceOfName,
  sequenceText,
  spareOf,
  TIMELINES
} from "@chronik-effect/core/archive/Names.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Array as Arrays, Effect } from "effect"
import * as Schema from "effect/Schema"
import type { ObjectStore, StoredObject, StoreError } from "../objects/ObjectStore.ts"
import { type ArchiveError, damaged, getDocument, ifIntact, orSpare, putDocument } from "./Documents.ts"
import { type FoundTimeline, listFolders, readTimeline } from "./TimelineDocuments.ts"

export { ifIntact }

type EntryFolder = "journal" | "checkpoints"

const CONCURRENT_READS = 16
/** The logs, extents and transactions after which a line ends. */
const LINE_ITEMS = 500

/**
 * Visits the objects below `prefix` in order, by their names without it, until `visit` returns "stop". `from` is the
 * first sequence number, or the name after which to continue.
 */
export const forEachObject = Effect.fnUntraced(function* (
  store: ObjectStore,
  prefix: string,
  from: number | string | undefined,
  visit: (name: string, object: StoredObject) => unknown
): Effect.fn.Return<void, StoreError> {
  let after = from === undefined ? undefined : prefix + (typeof from === "number" ? listingStart(from) : from)
  const isEarly = (name: string): boolean => typeof from === "number" && (sequenceOfName(name) ?? from) < from
  while (true) {
    const { objects, hasMore } = yield* store.list(prefix, after)
    for (const object of objects) {
      const name = object.key.slice(prefix.length)
      if (!isEarly(name) && visit(name, object) === "stop") return
    }
    if (!hasMore) return
    after = objects.at(-1)!.key
  }
})

/** Returns the ids of all timelines, including those whose document is lost. */
export const listTimelines = Effect.fnUntraced(function* (
  store: ObjectStore
): Effect.fn.Return<ReadonlyArray<string>, StoreError> {
  const ids = yield* listFolders(store)
  yield* forEachObject(store, TIMELINES, undefined, (name) => isTimelineId(name) && ids.add(name))
  return [...ids].sort()
})

export const readTimelines = (
  store: ObjectStore
): Effect.Effect<ReadonlyArray<FoundTimeline>, ArchiveError | StoreError> =>
  Effect.flatMap(listTimelines(store), (ids) =>
    Effect.forEach(ids, (id) => readTimeline(store, id), { concurrency: CONCURRENT_READS })
  )

/** Visits the entries that have either copy, in order from a sequence number, until `visit` returns "stop". */
export const forEachEntry = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  folder: EntryFolder,
  first: number,
  visit: (name: EntryName) => unknown
): Effect.fn.Return<void, StoreError> {
  const prefixes = [keyOf(timeline, folder), keyOf(spareOf(timeline), folder)]
  for (let after = listingStart(first); ;) {
    const texts = new Set<string>()
    /** Both listings are complete up to this name. */
    let end: string | undefined
    for (const prefix of prefixes) {
      const { objects, hasMore } = yield* store.list(prefix, prefix + after)
      const names = objects.map(({ key }) => key.slice(prefix.length))
      for (const text of names) texts.add(text)
      if (hasMore && (end === undefined || names.at(-1)! < end)) end = names.at(-1)
    }
    for (const text of [...texts].sort()) {
      const name = end === undefined || text <= end ? parseEntryName(text) : undefined
      if (name !== undefined && name.sequence >= first && visit(name) === "stop") return
    }
    if (end === undefined) return
    after = end
  }
})

/** Returns the names with sequence numbers from `first` to `last`, in order. Several may have the same number. */
export const listEntries: typeof listEntryCopies = (
  store,
  timeline,
  folder,
  first = 0,
  last = Number.POSITIVE_INFINITY
) =>
  Effect.suspend(() => {
    const names: Array<EntryName> = []
    const visit = (name: EntryName): unknown => (name.sequence > last ? "stop" : names.push(name))
    return Effect.as(
      forEachEntry(store, timeline, folder, typeof first === "number" ? first : first.sequence, visit),
      names
    )
  })

/** Like `listEntries`, for only the first copies, or with `spareOf` for only the spares. */
export const listEntryCopies = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  folder: EntryFolder,
  first: number | EntryName = 0,
  last: number = Number.POSITIVE_INFINITY
): Effect.fn.Return<ReadonlyArray<EntryName>, StoreError> {
  const names: Array<EntryName> = []
  // A name tells whether its shard is flat, so that the store lists nothing before it.
  const from = typeof first === "number" ? first : sequenceText(first.sequence, first.isSharded === true)
  yield* forEachObject(store, keyOf(timeline, folder), from, (text) => {
    const name = parseEntryName(text)
    return name !== undefined && (name.sequence > last ? "stop" : names.push(name))
  })
  return names
})

/** A large entry continues in further lines, and a log that is named again there has further extents. */
export const writeEntry = (
  store: ObjectStore,
  format: number,
  timeline: string,
  folder: EntryFolder,
  entry: Entry
): Effect.Effect<void, StoreError> => {
  const lines: Array<Array<LogChange>> = [[]]
  let items = 0
  for (const log of entry.logs) {
    const { extents } = log
    let end = 0
    do {
      if (items >= LINE_ITEMS) {
        lines.push([])
        items = 0
      }
      const start = end
      for (; end < extents.length && items < LINE_ITEMS; end++)
        items += 1 + (extents[end]!.aborted?.length ?? 0) + (extents[end]!.open?.length ?? 0)
      lines.at(-1)!.push(end - start === extents.length ? log : { ...log, extents: extents.slice(start, end) })
      items++
    } while (end < extents.length)
  }
  return putDocument(store, format, keyOf(timeline, folder, entry.name), { ...entry, logs: lines[0] }, lines.slice(1))
}

const decodeChanges = Schema.decodeUnknownEffect(Schema.Array(LogChange))

/** Returns the first line of one copy, and passes the logs of each further line to `visit` without keeping them. */
export const scanEntry = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  folder: EntryFolder,
  name: EntryName,
  visit: (logs: ReadonlyArray<LogChange>) => void
): Effect.fn.Return<Entry, ArchiveError | StoreError> {
  const key = keyOf(timeline, folder, formatEntryName(name))
  const entry = yield* getDocument(store, key, Entry, (line) => Effect.map(decodeChanges(line), visit))
  return entry.name === formatEntryName(name) ? entry : yield* damaged(store, key, "has another object's contents")
})

export const readEntryCopy = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  folder: EntryFolder,
  name: EntryName
): Effect.fn.Return<Entry, ArchiveError | StoreError> {
  const packs = new Map<string, string>()
  const slim = (log: LogChange): LogChange => ({ ...log, extents: slimExtents(log.extents, packs) })
  const rest: Array<ReadonlyArray<LogChange>> = []
  const entry = yield* scanEntry(store, timeline, folder, name, (logs) => rest.push(logs.map(slim)))
  const byLog = Map.groupBy([...entry.logs.map(slim), ...rest.flat()], logKey)
  const logs = Array.from(byLog.values(), ([first, ...others]) =>
    others.length === 0
      ? first!
      : { ...first!, extents: first!.extents.concat(...others.map(({ extents }) => extents)) }
  )
  return { ...entry, logs }
})

export const readEntry: typeof readEntryCopy = (store, timeline, ...rest) =>
  orSpare(readEntryCopy(store, timeline, ...rest), readEntryCopy(store, spareOf(timeline), ...rest))

interface Copies {
  readonly list: typeof listEntries
  readonly read: typeof readEntry
}

export interface LoadedCatalog {
  readonly catalog: Catalog
  /** The checkpoint that the catalog was built on. */
  readonly checkpoint: EntryName | undefined
  /** Whether the journal is damaged, so that a spare was needed. */
  readonly isSpare?: boolean
}

const loadFrom = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  checkpoint: EntryName | undefined,
  last: EntryName,
  copies: Copies
): Effect.fn.Return<LoadedCatalog, ArchiveError | StoreError> {
  const catalog = new Catalog()
  const base = checkpoint?.sequence ?? 0
  const listed = yield* copies.list(store, timeline, "journal", base + 1, last.sequence)
  const byId = new Map([...listed, last].map((name) => [name.id, name]))
  const journal = keyOf(timeline, "journal")
  const chain: Array<EntryName> = []
  let { id } = last
  for (let sequence = last.sequence; sequence > base; sequence--) {
    const name = byId.get(id)
    if (name?.sequence !== sequence) return yield* damaged(store, journal, `lacks entry ${sequence}`)
    chain.push(name)
    id = name.parent
  }
  if (checkpoint !== undefined) {
    if (id !== checkpoint.id) return yield* damaged(store, journal, `does not continue checkpoint ${base}`)
    catalog.apply(yield* copies.read(store, timeline, "checkpoints", checkpoint))
  }
  const read = (name: EntryName) => copies.read(store, timeline, "journal", name)
  for (const names of Arrays.chunksOf(chain.reverse(), CONCURRENT_READS))
    for (const entry of yield* Effect.forEach(names, read, { concurrency: "unbounded" })) {
      catalog.apply(entry)
      if (entry.logs.length > LINE_ITEMS) yield* pace
    }
  if (catalog.isEmpty || !catalog.logs.every(isContiguous))
    return yield* damaged(store, journal, `describes an incomplete state in entry ${last.sequence}`)
  return { catalog, checkpoint }
})

/** If the nearest checkpoint is damaged, the one before it gives the same result. */
const loadFromNearest = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  last: EntryName,
  copies: Copies
): Effect.fn.Return<LoadedCatalog, ArchiveError | StoreError> {
  const checkpoints = yield* copies.list(store, timeline, "checkpoints", 0, last.sequence)
  const from = (index: number) => loadFrom(store, timeline, checkpoints.at(index), last, copies)
  return yield* Effect.catchTag(from(-1), "ArchiveError", (error) =>
    checkpoints.length === 0 ? Effect.fail(error) : Effect.catchTag(from(-2), "ArchiveError", () => Effect.fail(error))
  )
})

/** Returns the catalog as of an entry. */
export const loadCatalog = (
  store: ObjectStore,
  timeline: string,
  last: EntryName
): Effect.Effect<LoadedCatalog, ArchiveError | StoreError> =>
  orSpare(
    loadFromNearest(store, timeline, last, { list: listEntryCopies, read: readEntryCopy }),
    Effect.map(loadFromNearest(store, timeline, last, { list: listEntries, read: readEntry }), (loaded) => ({
      ...loaded,
      isSpare: true
    }))
  )

/** Follows a damaged journal from its newest intact checkpoint toward `last`, as far as it can be read. */
export const loadIntactPart = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  last: EntryName
): Effect.fn.Return<Catalog, ArchiveError | StoreError> {
  const catalog = new Catalog()
  let at: Pick<EntryName, "id" | "sequence"> = { id: NO_PARENT, sequence: 0 }
  const apply = (folder: EntryFolder, name: EntryName) =>
    Effect.map(ifIntact(readEntry(store, timeline, folder, name)), (entry) => {
      if (entry === undefined) return
      catalog.apply(entry)
      at = name
    })
  for (const name of (yield* listEntries(store, timeline, "checkpoints", 0, last.sequence)).toReversed())
    if (catalog.isEmpty) yield* apply("checkpoints", name)
  const names = yield* listEntries(store, timeline, "journal", at.sequence + 1, last.sequence)
  // An uncommitted entry is correct too, but leads nowhere.
  const continued = new Map([...names, last].map(({ sequence, parent }) => [sequence - 1, parent]))
  for (const name of names)
    if (name.parent === at.id && name.id === (continued.get(name.sequence) ?? name.id)) yield* apply("journal", name)
  return catalog
})
