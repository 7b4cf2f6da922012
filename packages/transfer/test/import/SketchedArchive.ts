/** Builds an archive of several timelines from the offsets of their points. It has catalogs, but no records. */
import { Catalog, endOffsetOf } from "@chronik-effect/core/archive/Catalog.ts"
import { clusterStateOf } from "@chronik-effect/core/archive/ClusterState.ts"
import { ARCHIVE_FORMAT, type LogChange, type Timeline } from "@chronik-effect/core/archive/Format.ts"
import { type EntryName, formatEntryName, keyOf, packName, TIMELINES } from "@chronik-effect/core/archive/Names.ts"
import { NO_WRITER } from "@chronik-effect/core/archive/Notices.ts"
import { endsOf, NO_WRITE } from "@chronik-effect/core/archive/Writes.ts"
import { defaultBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Effect } from "effect"
import { putDocument } from "../../src/archive/Documents.ts"
import { writeNotice } from "../../src/archive/TimelineFacts.ts"
import { catalogAt } from "../../src/import/DeletedTopics.ts"
import { findOmissions, type LeftOut, type Restored } from "../../src/import/Omissions.ts"
import { MemoryStore } from "../objects/MemoryStore.ts"
import { topicOf } from "./HandMadeArchive.ts"

/** A timeline's name is one letter from a to f, and `a2` is the second point of timeline a. */
export interface Sketch {
  /**
   * The topics and users of each point, as in `t1=0-5,2-7 @ann`. A topic's name is its id without digits, and it has a
   * range per partition. A point that starts with `~` is a progress entry, and one with `!` has a checkpoint too.
   */
  readonly points: ReadonlyArray<string>
  /** The point with which the timeline began. */
  readonly from?: string
  /** The default is `restore`. `old` is a copy before format 4, and `foreign` a restore without a parent. */
  readonly origin?: "repair" | "copy" | "old" | "foreign"
  /** The first point that has not expired. */
  readonly oldest?: number
  readonly isUnwritten?: boolean
  /** Whether its checkpoints lack the deleted topics, as before format 4. */
  readonly isUnrecorded?: boolean
  readonly notice?: "retired" | "expired"
  /** The points whose entries cannot be read. */
  readonly damaged?: ReadonlyArray<number>
  readonly missing?: ReadonlyArray<number>
}

const EMPTY = clusterStateOf(emptyImage(""), defaultBrokerConfig())
const idOf = (point: string): string => point[0]!.padStart(16, "0")
/** All points of a timeline come after those of the timelines with earlier letters. */
const timeOf = (point: string): number => 1_000 * Number.parseInt(point[0]!, 16) + Number(point.slice(1))
const pointAt = (time: string): string =>
  `${Math.floor(Date.parse(time) / 1_000).toString(16)}${Date.parse(time) % 1_000}`

function nameOf(point: string, kind: EntryName["kind"] = "point"): EntryName {
  const sequence = Number(point.slice(1))
  return { sequence, timeMs: timeOf(point), kind, writer: "a", id: `${sequence}`, parent: `${sequence - 1}` }
}

function contentsOf(text: string, catalog: Catalog) {
  const words = text.match(/[\w@][^ ]*/g) ?? []
  const ranges = words
    .filter((word) => word.includes("="))
    .map((word) => word.split(/[=,]/) as [string, ...Array<string>])
  const topics = ranges.map(([topicId, ...own]) =>
    topicOf(topicId.replace(/\d/g, ""), { topicId, partitions: own.length, internal: topicId.startsWith("__") })
  )
  const users = words.filter((word) => word.startsWith("@")).map((word) => ({ name: word.slice(1), credentials: [] }))
  const logs = ranges.flatMap(([topicId, ...own]) =>
    own.map((range, partition): LogChange => {
      const [startOffset, endOffset] = range.split("-").map(Number) as [number, number]
      const log = catalog.log({ topicId, partition })
      const baseOffset = Math.max(startOffset, endOffsetOf(log))
      const place = { pack: packName(1, "a"), packBytes: 1, position: 0, bytes: 1, crc32c: 0 }
      const extent = { baseOffset, endOffset, ...place, epoch: 0, maxTimestamp: 1, aborted: [], open: [] }
      return { ...log, startOffset, extents: endOffset > baseOffset ? [extent] : [] }
    })
  )
  return { state: { ...EMPTY, topics, users }, logs }
}

function documentOf(id: string, { from, origin }: Sketch, checksums: ReadonlyMap<string, number>): Timeline {
  const own = { id, clusterId: "c" }
  if (from === undefined) return own
  const [parent, point] = [idOf(from), formatEntryName(nameOf(from))]
  if (origin === "repair") return { ...own, parent, origin }
  if (origin === "old") return { ...own, parent, origin: "copy", base: point }
  const restore = { timeline: parent, ends: checksums.get(from) ?? 0, isNamed: false }
  const facts = { point, parentHead: 0, isComplete: false }
  if (origin === "copy") return { ...own, parent, origin, start: facts }
  const start = { ...facts, restore }
  return origin === "foreign" ? { ...own, start } : { ...own, parent, origin: "restore", start }
}

const write = Effect.fnUntraced(function* (
  store: MemoryStore,
  letter: string,
  sketch: Sketch,
  checksums: Map<string, number>
) {
  const [id, catalog, { points, oldest = 1, isUnwritten, notice, damaged }] = [idOf(letter), new Catalog(), sketch]
  const put = (key: string, document: object) => putDocument(store, ARCHIVE_FORMAT, key, document)
  yield* put(TIMELINES + id, documentOf(id, sketch, checksums))
  for (const [index, text] of points.entries()) {
    const sequence = index + 1
    const name = formatEntryName(nameOf(letter + sequence, text.startsWith("~") ? "progress" : "point"))
    const entry = { name, ...contentsOf(text, catalog), packsFrom: 0, ...(isUnwritten && { lastWrite: NO_WRITE }) }
    catalog.apply(entry)
    checksums.set(letter + sequence, endsOf(catalog))
    if (sequence < oldest) continue
    const isBase = sequence === oldest && oldest > 1
    if (damaged?.includes(sequence)) store.objects.set(keyOf(id, "journal", name), new Uint8Array(1))
    else if (!isBase && !sketch.missing?.includes(sequence)) yield* put(keyOf(id, "journal", name), entry)
    const deletions = sketch.isUnrecorded ? undefined : catalog.deletions
    if (isBase || text.startsWith("!"))
      yield* put(keyOf(id, "checkpoints", name), { ...entry, logs: catalog.logs, deletions })
  }
  if (notice) yield* writeNotice(store, id, { kind: notice, sequence: points.length, timeMs: 1, by: NO_WRITER })
})

export const sketched = Effect.fnUntraced(function* (
  timelines: Readonly<Record<string, Sketch | ReadonlyArray<string>>>
) {
  const [store, checksums] = [new MemoryStore(), new Map<string, number>()]
  for (const [letter, sketch] of Object.entries(timelines))
    yield* write(store, letter, "points" in sketch ? sketch : { points: sketch }, checksums)
  return store
})

function lineOf(one: LeftOut): string {
  if (one._tag === "later-user") return `${one._tag} ${one.user} ${pointAt(one.time)}`
  return `${one._tag} ${one.topic} ${"available" in one ? `${one.available}/` : ""}${one.records} ${pointAt(one.time)}`
}

/** `lines` has each omission with its point, and then each incomplete search. By default, all topics are restored. */
export const restoring = Effect.fnUntraced(function* (
  store: MemoryStore,
  from: string,
  scope: Restored["scope"] = "cluster",
  named?: ReadonlyArray<string>
) {
  const [timeline, name] = [idOf(from), nameOf(from)]
  const catalog = (yield* catalogAt(store, timeline, name))!
  const names = named ?? catalog.state.topics.map((topic) => topic.name)
  const { omissions, incomplete } = yield* findOmissions(store, {
    scope,
    parts: [{ point: { timeline, name, catalog }, names }]
  })
  return { omissions, lines: [...omissions.map(lineOf), ...incomplete.map((search) => `${search}?`)] }
})
