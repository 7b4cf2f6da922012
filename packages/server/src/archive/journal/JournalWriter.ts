/** Appends to the journal of the cluster's timeline: first to the store, then to the metadata log. */

import type { Catalog } from "@chronik-effect/core/archive/Catalog.ts"
import type { ClusterState } from "@chronik-effect/core/archive/ClusterState.ts"
import { Draft } from "@chronik-effect/core/archive/Draft.ts"
import {
  ARCHIVE_FORMAT,
  type Entry,
  LINEAGE_FORMAT,
  type LogChange,
  PAGED_FORMAT,
  type Terms,
  type Timeline
} from "@chronik-effect/core/archive/Format.ts"
import {
  type EntryKind,
  type EntryName,
  formatEntryName,
  NO_PARENT,
  parseEntryName,
  SHARD_ENTRIES,
  spareOf,
  TIMELINES
} from "@chronik-effect/core/archive/Names.ts"
import { type Contents, lastWriteOf, type NextEntry } from "@chronik-effect/core/archive/Writes.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { restoredPointOf } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import { tierOf, tiersOf } from "@chronik-effect/core/metadata/Tiers.ts"
import { type ArchiveError, damaged } from "@chronik-effect/transfer/archive/Documents.ts"
import { type LoadedCatalog, listEntryCopies, writeEntry } from "@chronik-effect/transfer/archive/Journal.ts"
import { hasTimeline } from "@chronik-effect/transfer/archive/TimelineDocuments.ts"
import type { ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect, Equal } from "effect"
import type { MetadataStore } from "../../metadata/MetadataStore.ts"
import { randomId } from "../service/RandomId.ts"
import { Findings } from "./Findings.ts"
import {
  commitOwnership,
  currentImage,
  inspectJournal,
  type Ownership,
  ownershipsOf,
  type Unconfirmed
} from "./Ownership.ts"
import { Warnings } from "./Warnings.ts"

export type JournalError = ArchiveError | StoreError | Unconfirmed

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

/** A checkpoint of an older entry keeps its format, so that its key never gets other contents. */
const formatOf = ({ terms, lastWrite }: Entry): number => {
  if (terms === undefined) return PAGED_FORMAT - 1
  return lastWrite === undefined ? LINEAGE_FORMAT - 1 : ARCHIVE_FORMAT
}

export class JournalWriter {
  readonly timeline: Timeline
  readonly catalog: Catalog
  readonly draft: Draft
  ownership: Ownership
  checkpoint: EntryName | undefined
  /** What an audit has found missing, until it is written again. */
  readonly lost = { entries: false }
  readonly findings: Findings = new Findings()
  readonly warnings: Warnings = new Warnings()
  /** The points before this entry may have lost objects. */
  intactFrom = 0
  /** Whether the journal has a spare copy. Before format 3, it has one only while there is a tier. */
  hasSpares: boolean
  /** Whether others would take this timeline for replaced or retired, until a later entry shows that it is in use. */
  seemsReplaced = false
  readonly #parts: JournalParts
  /** Whether an earlier archiver or a failed write may have left an entry with the next sequence number. */
  #mayHaveRival: boolean
  #floorMs = 0

  constructor(parts: JournalParts, timeline: Timeline, ownership: Ownership, { catalog, checkpoint }: LoadedCatalog) {
    assert(ownership.timeline === timeline.id, "an archiver writes only to a timeline that its cluster owns")
    assert(ownership.writers.length > 0, "an archiver must register before it writes")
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
  /** Whether the names with the number `nextSequence` are sharded. */
  get isSharded(): boolean {
    return this.ownership.isSharded === true
  }
  /** Whether the newest point lacks something that no tier has, and that the next rounds write again. */
  get hasLosses(): boolean {
    const { image, findings } = this
    return (
      this.lost.entries ||
      findings.damage.ranges.some(
        ({ topicId, partition, endOffset }) => endOffset > (tierOf(image, topicId, partition)?.endOffset ?? 0)
      )
    )
  }

  /** Whether the restore that began the timeline may have skipped damage. Entries before format 4 cannot say so. */
  get hasSkipped(): boolean {
    return this.timeline.origin === "restore" && restoredPointOf(this.image)?.hasSkipped === true
  }

  get terms(): Terms {
    const broker = this.#parts.metadata.brokerConfig()
    return { retentionMs: broker.integer("archive.retention.ms"), lagMaxMs: broker.integer("archive.lag.max.ms") }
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

  /** From now on, no write and no start of a restore gets an earlier time, whatever this cluster's clock says. */
  followTime(ms: number): void {
    this.#floorMs = Math.max(this.#floorMs, ms)
  }

  hasState(state: ClusterState): boolean {
    const { catalog } = this
    return !catalog.isEmpty && Equal.equals(catalog.state, state)
  }

  /** Fails if another cluster has written to the journal, or if its newest entry is gone and cannot be replaced. */
  readonly check = Effect.fn("Journal.check")(function* (this: JournalWriter): Effect.fn.Return<void, JournalError> {
    const { store, metadata } = this.#parts
    const { head, ownership } = this
    const { hasHead } = yield* inspectJournal(store, metadata, ownership)
    if (hasHead) return yield* this.#startSpares()
    // An unmounted directory must stay empty.
    if (!(yield* hasTimeline(store, this.timeline.id)))
      return yield* damaged(store, TIMELINES + this.timeline.id, "is missing")
    if (!this.hasSpares || this.checkpoint?.id !== head!.id) yield* this.writeCheckpoint()
    this.hasSpares = true
  });

  /** In a timeline that began without spares, a checkpoint makes later points independent of the single copies. */
  *#startSpares(): Effect.fn.Return<void, JournalError> {
    const { head, timeline } = this
    if (!this.hasSpares && head !== undefined) {
      const spares = yield* listEntryCopies(this.#parts.store, spareOf(timeline.id), "journal", head, head.sequence)
      if (!spares.some(({ id }) => id === head.id)) yield* this.writeCheckpoint()
    }
    this.hasSpares = true
  }

  warnOfLostPoints(): Effect.Effect<void> {
    this.intactFrom = this.nextSequence - (this.findings.damage.isEmpty ? 1 : 0)
    return this.warnings.set("points", { _tag: "archive-points-lost", location: this.#parts.store.location })
  }

  readonly append = Effect.fn("Journal.append")(function* (
    this: JournalWriter,
    { kind, timeMs: nowMs, state, completeMs, isWhole }: NewEntry
  ): Effect.fn.Return<void, JournalError> {
    // A point always has the time of this cluster's clock.
    const isEarly = this.head === undefined && this.timeline.origin === "restore" && nowMs < this.#floorMs
    const timeMs = isEarly && kind === "progress" ? this.#floorMs : nowMs
    // A reader could tell two points with one number apart only by their times, and clocks differ.
    if ((this.#mayHaveRival || isEarly) && kind !== "progress") yield* this.append({ kind: "progress", timeMs, state })
    const { metadata } = this.#parts
    const { ownership, nextSequence: sequence, isSharded } = this
    if (!isWhole) yield* this.check()
    const writer = ownership.writers.at(-1)!
    const parent = this.head?.id ?? NO_PARENT
    const name = formatEntryName({ sequence, timeMs, kind, writer, id: randomId(), parent, isSharded })
    const drafted = this.draft.entry(sequence)
    const writes = this.#writes({ sequence, timeMs, kind }, state, drafted.logs)
    const changes = { name, terms: this.terms, ...writes, ...(!this.hasState(state) && { state }), ...drafted }
    const entry = isWhole ? { ...changes, state, logs: this.catalog.logs.map(repeated) } : changes
    this.#mayHaveRival = true
    yield* this.#write("journal", entry)
    const startsShards = !isSharded && (sequence + 1) % SHARD_ENTRIES === 0
    this.ownership = yield* commitOwnership(metadata, ownership, {
      ...ownership,
      head: name,
      ...(startsShards && { isSharded: true }),
      ...(kind !== "progress" && { pointTimeMs: timeMs }),
      ...(completeMs !== undefined && { completeMs })
    })
    assert(this.head?.sequence === sequence, "the committed head must be the entry that was stored")
    this.#mayHaveRival = false
    this.seemsReplaced = false
    this.catalog.apply(entry)
    this.draft.committed()
  });

  *writeCheckpoint(): Effect.fn.Return<void, StoreError> {
    const { head } = this
    assert(head !== undefined, "a checkpoint must repeat a committed entry")
    yield* this.#write("checkpoints", this.#whole())
    this.checkpoint = head
    this.lost.entries = false
  }

  #writes(
    name: NextEntry["name"],
    state: ClusterState,
    changed: Entry["logs"]
  ): Pick<Entry, "lastWrite" | "hasSkipped"> {
    const { timeline, catalog: before, draft, hasSkipped } = this
    const after: Contents = { state, log: (log) => draft.log(log) }
    const hasPoint = this.ownership.completeMs !== undefined
    const lastWrite = lastWriteOf({ timeline, name, hasPoint, before, after, changed, floorMs: this.#floorMs })
    return { lastWrite, ...(hasSkipped && { hasSkipped }) }
  }

  #whole(): Entry {
    const { state, logs, packsFrom, terms, deletions, lastWrite } = this.catalog
    const recorded = state.dataFormat !== undefined && deletions && { deletions }
    return {
      name: this.ownership.head!,
      state,
      packsFrom,
      logs,
      ...(terms && { terms }),
      ...(lastWrite && { lastWrite }),
      ...recorded
    }
  }

  *#write(folder: "journal" | "checkpoints", entry: Entry): Effect.fn.Return<void, StoreError> {
    const { id } = this.timeline
    const isSelfContained = folder === "checkpoints" || this.head === undefined
    for (const timeline of this.hasSpares || isSelfContained ? [spareOf(id), id] : [id])
      yield* writeEntry(this.#parts.store, formatOf(entry), timeline, folder, entry)
  }
}
