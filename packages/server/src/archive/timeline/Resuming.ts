/** Continues the cluster's own timeline. */
import { Catalog } from "@chronik-effect/core/archive/Catalog.ts"
import type { Timeline } from "@chronik-effect/core/archive/Format.ts"
import { parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { tiersOf } from "@chronik-effect/core/metadata/Tiers.ts"
import {
  ifIntact,
  type LoadedCatalog,
  loadCatalog,
  loadIntactPart,
  readEntry
} from "@chronik-effect/transfer/archive/Journal.ts"
import { writeTimeline } from "@chronik-effect/transfer/archive/TimelineDocuments.ts"
import { Effect } from "effect"
import { type JournalError, type JournalParts, JournalWriter } from "../journal/JournalWriter.ts"
import { confirmSince, type JournalEnd, type Ownership, register, Unconfirmed } from "../journal/Ownership.ts"
import { coversTier, lacksTiers } from "../journal/TierCoverage.ts"
import { loadLostPoints } from "./LostPoints.ts"

export interface OwnTimeline {
  readonly timeline: Timeline
  readonly before: Ownership
  readonly end: JournalEnd
}

const takeOver = Effect.fnUntraced(function* (
  parts: JournalParts,
  { timeline, before, end }: OwnTimeline,
  loaded: LoadedCatalog
): Effect.fn.Return<JournalWriter, JournalError> {
  assert(before.timeline === timeline.id, "a cluster must continue only a timeline that its metadata names")
  assert(before.fork === undefined && !end.hasForeign, "a cluster must not continue a timeline that it has to leave")
  const journal = new JournalWriter(parts, timeline, yield* register(parts, timeline.id, before, end.writers), loaded)
  yield* loadLostPoints(journal)
  return journal
})

export const resume = Effect.fnUntraced(function* (
  parts: JournalParts,
  own: OwnTimeline
): Effect.fn.Return<JournalWriter, JournalError> {
  const { store } = parts
  const { id } = own.timeline
  const head = parseEntryName(own.before.head ?? "")
  if (head === undefined) return yield* takeOver(parts, own, { catalog: new Catalog(), checkpoint: undefined })
  if (!own.end.hasHead) yield* readEntry(store, id, "journal", head)
  const loaded = yield* loadCatalog(store, id, head)
  const journal = yield* takeOver(parts, own, loaded)
  journal.lost.entries = loaded.isSpare === true
  return journal
})

/** Continues the timeline that has the tiers, even if it is damaged. An empty one could not get their records. */
export const resumeTiers = Effect.fnUntraced(function* (
  parts: JournalParts,
  image: MetadataImage,
  own: OwnTimeline
): Effect.fn.Return<JournalWriter, JournalError> {
  const { store, metadata } = parts
  const { timeline, before } = own
  const { id } = timeline
  const head = parseEntryName(before.head!)!
  const exact = yield* ifIntact(loadCatalog(store, id, head))
  const loaded = exact ?? { catalog: yield* loadIntactPart(store, id, head), checkpoint: undefined }
  const lacking = tiersOf(image).filter((tier) => !coversTier(id, loaded.catalog, tier))
  if (lacking.length > 0)
    return yield* Effect.andThen(confirmSince(metadata, image), lacksTiers(store.location, lacking, before.location))
  const journal = yield* takeOver(parts, own, loaded)
  yield* writeTimeline(store, timeline)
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
