/** Keeps a catalog that covers the tiers. It reads the journal only on demand, and not at all beside the archiver. */

import type { ArchivedLog, Catalog, LogName } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { type EntryName, parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { hasRecords, tierOf, tiersOf } from "@chronik-effect/core/metadata/Tiers.ts"
import { type ArchiveError, damaged } from "@chronik-effect/transfer/archive/Documents.ts"
import { listEntries, loadCatalog, readEntry } from "@chronik-effect/transfer/archive/Journal.ts"
import type { ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"
import type { JournalWriter } from "../journal/JournalWriter.ts"
import { ownershipsOf } from "../journal/Ownership.ts"
import { loadAdopted, pendingAdoption } from "../timeline/AdoptedTimeline.ts"
import { loadIfExpired } from "../timeline/ForkBase.ts"

/** A copy that is further behind starts again from a checkpoint. */
const FOLLOWED_ENTRIES_MAX = 64

export interface FollowerParts {
  readonly store: ObjectStore
  readonly image: () => MetadataImage
  /** Returns the journal of this node's archiver. */
  readonly journal: () => JournalWriter | undefined
}

interface Copy {
  readonly catalog: Catalog
  /** Undefined if the catalog is the archiver's, which nothing else may change, or has no entry yet. */
  readonly head: EntryName | undefined
  /** The catalog covers the tiers in these variables. */
  readonly variables: MetadataImage["variables"]
}

/** A repaired journal may lack markers that the disk still has. Their transactions must not count as aborted. */
const awaitsMarker = ({ topicId, partition, behindSinceMs, extents }: ArchivedLog, image: MetadataImage): boolean =>
  behindSinceMs !== undefined &&
  (extents.at(-1)?.open ?? []).some((one) => one.firstOffset < (tierOf(image, topicId, partition)?.endOffset ?? 0))

export class CatalogFollower {
  readonly #parts: FollowerParts
  readonly #copies = new Map<string, Copy>()
  /** The newest variables in which a log's tier was found unchanged. */
  readonly #checked = new WeakMap<LogName, Copy["variables"]>()

  constructor(parts: FollowerParts) {
    this.#parts = parts
  }

  /** Returns undefined if the copy is older than the log's tier. Its extents may then have been replaced. */
  extents(timeline: string, log: LogName): ReadonlyArray<Extent> | undefined {
    const image = this.#parts.image()
    if (this.#copies.get(timeline)?.variables !== image.variables) this.#share(timeline, image)
    const copy = this.#copies.get(timeline)
    if (copy === undefined) return undefined
    if (copy.variables !== image.variables && this.#checked.get(log) !== image.variables) {
      const known = tierOf(copy, log.topicId, log.partition)
      const tier = tierOf(image, log.topicId, log.partition)
      const isSame = known?.timeline === timeline && known.endOffset === tier?.endOffset && known.epoch === tier.epoch
      if (!isSame || !hasRecords(known)) return undefined
      this.#checked.set(log, image.variables)
    }
    const archived = copy.catalog.log(log)
    return awaitsMarker(archived, image) ? undefined : archived.extents
  }

  /** Reads up to the newest committed entry. Calls for one timeline must not overlap. */
  *catchUp(timeline: string): Effect.fn.Return<void, ArchiveError | StoreError> {
    const image = this.#parts.image()
    if (!this.#share(timeline, image)) yield* this.#load(timeline, image)
    if (this.#copies.get(timeline)!.catalog.logs.some((log) => awaitsMarker(log, image)))
      return yield* damaged(this.#parts.store, timeline, "lacks the outcome of a transaction until the next upload")
  }

  *#load(timeline: string, image: MetadataImage): Effect.fn.Return<void, ArchiveError | StoreError> {
    const adoption = pendingAdoption(image)
    if (adoption?.heir === timeline) {
      const catalog = yield* loadAdopted(this.#parts.store, image, adoption)
      return void this.#copies.set(timeline, { catalog, head: undefined, variables: image.variables })
    }
    const ownership = ownershipsOf(image).find((one) => one.timeline === timeline)
    const head = parseEntryName(ownership?.head ?? "")
    if (head === undefined) return yield* damaged(this.#parts.store, timeline, "is not a timeline of this cluster")
    const later = ownership?.wasReadOnly && (yield* loadIfExpired(this.#parts.store, timeline, head, tiersOf(image)))
    if (later) return void this.#copies.set(timeline, { catalog: later, head: undefined, variables: image.variables })
    const followed = yield* Effect.catchTag(
      Effect.gen(() => this.#follow(timeline, head)),
      "ArchiveError",
      ({ message }) => Effect.as(Effect.logDebug(`The catalog is loaded again. ${message}`), undefined)
    )
    const catalog = followed ?? (yield* loadCatalog(this.#parts.store, timeline, head)).catalog
    this.#copies.set(timeline, { catalog, head, variables: image.variables })
  }

  /** The current archiver applies an entry to its catalog before it advances a tier. */
  #share(timeline: string, image: MetadataImage): boolean {
    const journal = this.#parts.journal()
    if (journal?.timeline.id !== timeline) return false
    if (!ownershipsOf(image).some(({ writers }) => writers.at(-1) === journal.ownership.writers.at(-1))) return false
    this.#copies.set(timeline, { catalog: journal.catalog, head: undefined, variables: image.variables })
    return true
  }

  /** Returns undefined if the journal does not lead from the copy to `head`. */
  *#follow(timeline: string, head: EntryName): Effect.fn.Return<Catalog | undefined, ArchiveError | StoreError> {
    const { store } = this.#parts
    const copy = this.#copies.get(timeline)
    if (copy?.head === undefined || head.sequence - copy.head.sequence > FOLLOWED_ENTRIES_MAX) return undefined
    if (copy.head.id === head.id) return copy.catalog
    const chain = [head]
    if (head.parent !== copy.head.id) {
      const listed = yield* listEntries(store, timeline, "journal", copy.head.sequence + 1, head.sequence)
      for (const name of listed.toReversed()) if (name.id === chain[0]!.parent) chain.unshift(name)
    }
    if (chain[0]!.parent !== copy.head.id) return undefined
    const read = (name: EntryName) => readEntry(store, timeline, "journal", name)
    for (const entry of yield* Effect.forEach(chain, read, { concurrency: 8 })) copy.catalog.apply(entry)
    return copy.catalog
  }
}
