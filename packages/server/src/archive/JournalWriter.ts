/** Opens the cluster's timeline, and appends to its journal: first to the store, then to the metadata log. */

import { Catalog } from "@chronik-effect/core/archive/Catalog.ts"
import type { ClusterState } from "@chronik-effect/core/archive/ClusterState.ts"
import { Draft } from "@chronik-effect/core/archive/Draft.ts"
import type { Entry, LogChange, Timeline } from "@chronik-effect/core/archive/Format.ts"
import {
  type EntryKind,
  type EntryName,
  formatEntryName,
  NO_PARENT,
  parseEntryName,
  spareOf,
  TIMELINES
} from "@chronik-effect/core/archive/Names.ts"
import { formatInUse } from "@chronik-effect/core/metadata/Formats.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { sourceTimeline } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import { type PartitionTier, tiersOf } from "@chronik-effect/core/metadata/Tiers.ts"
import { Effect, Equal } from "effect"
import { ArchiveError, getExisting, putDocument } from "../client/archive/Documents.ts"
import {
  ifIntact,
  type LoadedCatalog,
  loadCatalog,
  loadIntactPart,
  readEntry,
  readTimelines,
  writeEntry
} from "../client/archive/Journal.ts"
import { abandonedAdvice, mayHavePoint, readHistories } from "../client/archive/Points.ts"
import { isUrl } from "../client/objects/Location.ts"
import type { ObjectStore, StoreError } from "../client/objects/ObjectStore.ts"
import { Release } from "../config/Release.ts"
import type { MetadataStore } from "../metadata/MetadataStore.ts"
import {
  commitOwnership,
  confirmSince,
  currentImage,
  inspectJournal,
  type Ownership,
  ownershipsOf,
  Unconfirmed
} from "./Ownership.ts"
import { randomId } from "./RandomId.ts"
import { coversTier, lacksTiers } from "./TierCoverage.ts"
import { Warnings } from "./Warnings.ts"

export type JournalError = ArchiveError | StoreError | Unconfirmed

/** A write of this many earlier archivers may still be on its way to the store. */
const RECENT_WRITERS = 8

export interface JournalParts {
  readonly store: ObjectStore
  readonly metadata: MetadataStore["Service"]
}

export interface NewEntry {
  readonly kind: EntryKind
  readonly timeMs: number
  readonly state: ClusterState
  /** Set if no log is behind. */
  readonly completeMs?: number | undefined
  /** Whether the entry repeats the whole catalog, so that it does not depend on its parent's contents. */
  readonly isWhole?: boolean
}

/** The lost entries may have decided a log's open transactions, so it is behind until it is uploaded again. */
const repeated = (log: LogChange): LogChange => ({
  ...(log.extents.at(-1)?.open && { behindSinceMs: 0 }),
  ...log,
  replaces: true
})

const formatToWrite = ({ metadata }: JournalParts): Effect.Effect<number> =>
  Effect.map(Release, ({ formats }) => formatInUse(formats, metadata.image()).archive)

export class JournalWriter {
  /** The archive format of the next document. It rises within a timeline when an upgrade ends. */
  readonly format: Effect.Effect<number> = Effect.suspend(() => formatToWrite(this.#parts))
  readonly timeline: Timeline
  readonly catalog: Catalog
  readonly draft: Draft
  ownership: Ownership
  checkpoint: EntryName | undefined
  /** What an audit has found missing, until it is written again. */
  readonly lost = { packs: new Set<string>(), entries: false }
  readonly warnings: Warnings = new Warnings()
  /** The points before this entry may have lost objects. */
  intactFrom = 0
  /** Whether the journal has a spare copy. No disk can replace what it says about a tier. */
  hasSpares: boolean
  /** Whether a restore would prefer a restored copy of this cluster, until a later entry shows that both were running. */
  seemsReplaced = false
  readonly #parts: JournalParts
  /** Whether an earlier archiver or a failed write may have left an entry with the next sequence number. */
  #mayHaveRival: boolean

  constructor(parts: JournalParts, timeline: Timeline, ownership: Ownership, { catalog, checkpoint }: LoadedCatalog) {
    this.#parts = parts
    this.timeline = timeline
    this.ownership = ownership
    this.#mayHaveRival = ownership.writers.length > 1
    this.hasSpares = tiersOf(parts.metadata.image()).length > 0
    this.catalog = catalog
    this.checkpoint = checkpoint
    this.draft = new Draft(catalog)
  }

  get head(): EntryName | undefined {
    return parseEntryName(this.ownership.head ?? "")
  }
  get nextSequence(): number {
    return (this.head?.sequence ?? 0) + 1
  }
  get hasLosses(): boolean {
    return this.lost.entries || this.lost.packs.size > 0
  }

  get image(): MetadataImage {
    return this.#parts.metadata.image()
  }

  /** Returns whether no later archiver has registered. */
  get isCurrent(): Effect.Effect<boolean> {
    const isOwn = ({ writers }: Ownership): boolean => writers.at(-1) === this.ownership.writers.at(-1)
    return Effect.match(currentImage(this.#parts.metadata), {
      onSuccess: (image) => ownershipsOf(image).some(isOwn),
      onFailure: () => false
    })
  }

  hasState(state: ClusterState): boolean {
    const { catalog } = this
    return !catalog.isEmpty && Equal.equals(catalog.state, state)
  }

  /** Fails if another cluster has written to the journal, or if its newest entry is gone and cannot be replaced. */
  *check(): Effect.fn.Return<void, JournalError> {
    const { store, metadata } = this.#parts
    const { head, ownership } = this
    const { hasHead } = yield* inspectJournal(store, metadata, ownership)
    if (hasHead) return
    // A listing may be late, but a read is not.
    if (!this.hasSpares) return void (yield* readEntry(store, this.timeline.id, "journal", head!))
    // An unmounted directory must stay empty.
    yield* getExisting(store, TIMELINES + this.timeline.id)
    if (this.checkpoint?.id !== head!.id) yield* this.writeCheckpoint()
  }

  /** Call this before a tier grows. */
  *keepSpares(): Effect.fn.Return<void, StoreError> {
    if (!this.hasSpares)
      yield* writeEntry(this.#parts.store, yield* this.format, spareOf(this.timeline.id), "checkpoints", this.#whole())
    this.hasSpares = true
  }

  warnOfLostPoints(): Effect.Effect<void> {
    this.intactFrom = this.nextSequence - (this.lost.packs.size > 0 ? 0 : 1)
    return this.warnings.set(
      "points",
      `Objects are missing from the archive ${this.#parts.store.location}. What the nodes have is uploaded again, but earlier ` +
        "restore points may be lost. Check that no lifecycle rule or other program deletes objects there."
    )
  }

  *append({ kind, timeMs, state, completeMs, isWhole }: NewEntry): Effect.fn.Return<void, JournalError> {
    // A reader could tell two points with one number apart only by their times, and clocks differ.
    if (this.#mayHaveRival && kind !== "progress") yield* this.append({ kind: "progress", timeMs, state })
    const { metadata } = this.#parts
    const { ownership, nextSequence: sequence } = this
    if (!isWhole) yield* this.check()
    const [writer, parent] = [ownership.writers.at(-1)!, this.head?.id ?? NO_PARENT]
    const name = formatEntryName({ sequence, timeMs, kind, writer, id: randomId(), parent })
    const changes = { name, ...(!this.hasState(state) && { state }), ...this.draft.entry(sequence) }
    const entry = isWhole ? { ...changes, state, logs: this.catalog.logs.map(repeated) } : changes
    this.#mayHaveRival = true
    yield* this.#write("journal", entry)
    this.ownership = yield* commitOwnership(metadata, ownership, {
      ...ownership,
      head: name,
      ...(kind !== "progress" && { pointTimeMs: timeMs }),
      ...(completeMs !== undefined && { completeMs })
    })
    this.#mayHaveRival = false
    this.seemsReplaced = false
    this.catalog.apply(entry)
    this.draft.committed()
  }

  *writeCheckpoint(): Effect.fn.Return<void, StoreError> {
    const { head } = this
    yield* this.#write("checkpoints", this.#whole())
    this.checkpoint = head
    this.lost.entries = false
  }

  #whole(): Entry {
    const { state, logs, packsFrom } = this.catalog
    return { name: this.ownership.head!, state, packsFrom, logs }
  }

  *#write(folder: "journal" | "checkpoints", entry: Entry): Effect.fn.Return<void, StoreError> {
    const { id } = this.timeline
    for (const timeline of this.hasSpares ? [spareOf(id), id] : [id])
      yield* writeEntry(this.#parts.store, yield* this.format, timeline, folder, entry)
  }
}

/** `listed` are the writers of the entries at the journal's end. */
const register = ({ store, metadata }: JournalParts, before: Ownership, listed: ReadonlyArray<string>) => {
  const earlier = new Set([
    ...listed,
    parseEntryName(before.head ?? "")?.writer,
    ...before.writers.slice(-RECENT_WRITERS)
  ])
  const writers = [...before.writers.filter((writer) => earlier.has(writer)), randomId()]
  return commitOwnership(metadata, before, { ...before, location: store.location, writers })
}

const resume = Effect.fnUntraced(function* (parts: JournalParts, timeline: Timeline, before: Ownership) {
  const { store, metadata } = parts
  const listed = yield* inspectJournal(store, metadata, before)
  const head = parseEntryName(before.head ?? "")
  if (!listed.hasHead) yield* readEntry(store, timeline.id, "journal", head!)
  const loaded = head === undefined ? blank() : yield* loadCatalog(store, timeline.id, head)
  const journal = new JournalWriter(parts, timeline, yield* register(parts, before, listed.writers), loaded)
  journal.lost.entries = loaded.isSpare === true
  return journal
})

/** Continues the timeline that has the tiers, even if it is damaged. A new one could not get their records. */
const resumeTiers = Effect.fnUntraced(function* (
  parts: JournalParts,
  image: MetadataImage,
  timelines: ReadonlyArray<Timeline>,
  tiers: ReadonlyArray<PartitionTier>
): Effect.fn.Return<JournalWriter, JournalError> {
  const { store, metadata } = parts
  const id = tiers[0]!.timeline
  const before = ownershipsOf(image).find(({ timeline }) => timeline === id)
  const head = parseEntryName(before?.head ?? "")
  if (before === undefined || head === undefined) return yield* lacksTiers(store.location, tiers)
  const listed = yield* inspectJournal(store, metadata, before)
  const exact = yield* ifIntact(loadCatalog(store, id, head))
  const loaded = exact ?? { catalog: yield* loadIntactPart(store, id, head), checkpoint: undefined }
  const lacking = tiers.filter((tier) => !coversTier(id, loaded.catalog, tier))
  if (lacking.length > 0)
    return yield* Effect.andThen(confirmSince(metadata, image), lacksTiers(store.location, lacking, before.location))
  const parent = timelines.find((one) => one.id === sourceTimeline(image))?.id
  const timeline = timelines.find((one) => one.id === id) ?? {
    id,
    clusterId: image.clusterId,
    ...(parent && { parent })
  }
  const journal = new JournalWriter(parts, timeline, yield* register(parts, before, listed.writers), loaded)
  if (!timelines.includes(timeline)) yield* putDocument(store, yield* journal.format, TIMELINES + id, timeline)
  if (exact !== undefined && !exact.isSpare) return journal
  if (exact === undefined) {
    // The previous archiver could extend a tier until this one registered.
    if (!tiersOf(metadata.image()).every((tier) => coversTier(id, loaded.catalog, tier)))
      return yield* new Unconfirmed()
    // Older contents must not pass for the point that is lost.
    yield* journal.append({ kind: "progress", timeMs: head.timeMs, state: loaded.catalog.state, isWhole: true })
  }
  yield* journal.writeCheckpoint()
  yield* journal.warnOfLostPoints()
  return journal
})

const blank = (): LoadedCatalog => ({ catalog: new Catalog(), checkpoint: undefined })

/** The metadata comes first, so that the cluster never mistakes its own timeline for another's. */
const create = Effect.fnUntraced(function* (parts: JournalParts, image: MetadataImage, parent: string | undefined) {
  const { store, metadata } = parts
  const { location } = store
  const unused = ownershipsOf(image).find((one) => one.head === undefined && one.location === location)
  const id = unused?.timeline ?? randomId()
  const writers = [...(unused?.writers.slice(-RECENT_WRITERS) ?? []), randomId()]
  const ownership = yield* commitOwnership(metadata, unused, { timeline: id, location, writers })
  yield* confirmSince(metadata, image, id)
  const timeline = { id, clusterId: image.clusterId, ...(parent !== undefined && { parent }) }
  yield* putDocument(store, yield* formatToWrite(parts), TIMELINES + id, timeline)
  yield* Effect.logInfo(`Started timeline ${id} in the archive ${location}.`)
  return new JournalWriter(parts, timeline, ownership, blank())
})

/** Makes this node the cluster's archiver. No earlier archiver can commit an entry afterward. */
export const openJournal = Effect.fnUntraced(function* (
  parts: JournalParts
): Effect.fn.Return<JournalWriter, JournalError> {
  const { store, metadata } = parts
  const image = yield* currentImage(metadata)
  const timelines = yield* readTimelines(store)
  const tiers = tiersOf(image)
  if (tiers.length > 0) return yield* resumeTiers(parts, image, timelines, tiers)
  const ownerships = new Map(ownershipsOf(image).map((one) => [one.timeline, one]))
  const own = timelines.filter(({ id }) => ownerships.has(id))
  const newest = own.find(({ id }) => !own.some(({ parent }) => parent === id))
  const source = timelines.find(({ id }) => id === sourceTimeline(image))
  if (newest !== undefined) {
    return yield* Effect.catchTag(resume(parts, newest, ownerships.get(newest.id)!), "ArchiveError", (error) =>
      error.reason === "damaged"
        ? confirmSince(metadata, image).pipe(
            Effect.andThen(Effect.logError(`${error.message} Everything is uploaded again.`)),
            Effect.andThen(create(parts, image, newest.id)),
            Effect.tap((journal) => journal.warnOfLostPoints())
          )
        : Effect.fail(error)
    )
  }
  yield* confirmSince(metadata, image)
  const wasUsed = [...ownerships.values()].some(({ location, head }) => location === store.location && head)
  if (timelines.length === 0 && wasUsed && !isUrl(store.location)) {
    const message = `${store.location} no longer has this cluster's archive. Mount its disk. If the archive is lost, give --archive another directory.`
    return yield* new ArchiveError({ reason: "rejected", message })
  }
  if (timelines.length === 0 || source !== undefined) return yield* create(parts, image, source?.id)
  if (sourceTimeline(image) !== undefined && !(yield* readHistories(store)).some(mayHavePoint)) {
    for (const { id } of timelines)
      yield* Effect.logWarning(`Timeline ${id} in ${store.location} has no point. ${abandonedAdvice(id)}`)
    return yield* create(parts, image, undefined)
  }
  const message =
    `${store.location} is the archive of another cluster, so this cluster has no backup. To get that cluster's data, ` +
    "start with empty data directories and --restore-from. Otherwise give --archive an empty prefix."
  return yield* new ArchiveError({ reason: "rejected", message })
})
