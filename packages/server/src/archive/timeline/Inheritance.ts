/** Starts a timeline, which may begin with the objects of others (rule 2 in docs/internals/timelines.md). */
import { type ArchivedLog, Catalog, isContiguous } from "@chronik-effect/core/archive/Catalog.ts"
import type { ClusterState } from "@chronik-effect/core/archive/ClusterState.ts"
import { isGivenUp, lineage } from "@chronik-effect/core/archive/Expiry.ts"
import type { Timeline } from "@chronik-effect/core/archive/Format.ts"
import { type EntryName, keyOf } from "@chronik-effect/core/archive/Names.ts"
import { isFork } from "@chronik-effect/core/archive/OpeningPlan.ts"
import { ownedBy } from "@chronik-effect/core/archive/Pages.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { damaged } from "@chronik-effect/transfer/archive/Documents.ts"
import { writeTimeline } from "@chronik-effect/transfer/archive/TimelineDocuments.ts"
import { isRetained, readFacts } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import { Clock, Effect } from "effect"
import { type JournalError, type JournalParts, JournalWriter } from "../journal/JournalWriter.ts"
import { confirmSince, listJournalEnd, ownershipsOf, register, Unconfirmed } from "../journal/Ownership.ts"

export interface Inheritance {
  /** The oldest entry of the parent that `logs` come from, if there are any. */
  readonly base: EntryName | undefined
  readonly state: ClusterState
  readonly logs: ReadonlyArray<ArchivedLog>
}

/** Returns a time after those of all timelines that only clocks can compare with this one. */
const afterOthersMs = Effect.fnUntraced(function* (
  { store }: JournalParts,
  document: Timeline
): Effect.fn.Return<number, JournalError> {
  const all = yield* readFacts(store, { id: document.id, document })
  const ancestors = lineage(all, document.id)
  const others = all.filter((one) => !ancestors.includes(one) && !isGivenUp(one))
  return 1 + Math.max(0, ...others.flatMap(({ head, lastWrite }) => [head?.timeMs ?? 0, lastWrite?.timeMs ?? 0]))
})

/**
 * Registers the timeline in the metadata, so that the cluster never mistakes it for another's, and then writes its
 * document. After a crash, call it again with the same document, until the timeline has a committed entry.
 */
export const claimTimeline = Effect.fnUntraced(function* (
  parts: JournalParts,
  image: MetadataImage,
  timeline: Timeline
): Effect.fn.Return<JournalWriter, JournalError> {
  const { store, metadata } = parts
  const { id, parent, origin } = timeline
  assert(parent !== id, "a timeline must not continue itself")
  assert(parent !== undefined || timeline.base === undefined, "a timeline can inherit only from a parent")
  const before = ownershipsOf(image).find((one) => one.timeline === id)
  assert(before?.head === undefined, "a timeline with a committed entry must not start again")
  const end = yield* listJournalEnd(store, before ?? { timeline: id, writers: [] })
  if (end.hasForeign && timeline.base !== undefined)
    return yield* new Unconfirmed(
      `A copy of this cluster has already started timeline ${id}. Restore the archive into empty data directories.`
    )
  const firstMsMin = origin === "restore" ? yield* afterOthersMs(parts, timeline) : 0
  // Only a document with a descent cannot be derived again. That of a fork is in its parent's variable.
  const isKept = !isFork(origin) && (origin ?? timeline.start) !== undefined
  const ownership = yield* register(parts, id, before, end.writers, isKept ? { document: timeline } : {})
  yield* confirmSince(metadata, image, id)
  yield* writeTimeline(store, timeline)
  yield* Effect.logInfo(`Started timeline ${id} in the archive ${store.location}.`)
  const journal = new JournalWriter(parts, timeline, ownership, { catalog: new Catalog(), checkpoint: undefined })
  journal.followTime(firstMsMin)
  return journal
})

/** Commits the first entry of a claimed timeline. Its checkpoint ends the claim, which has stopped all sweepers. */
export const inherit = Effect.fnUntraced(function* (
  { store }: JournalParts,
  journal: JournalWriter,
  { base, state, logs }: Inheritance
): Effect.fn.Return<void, JournalError> {
  const { parent } = journal.timeline
  assert(parent !== undefined && journal.timeline.base !== undefined, "sweepers wait only for a timeline with a base")
  assert(journal.head === undefined, "only the first entry may bring in the objects of another timeline")
  assert(logs.every(isContiguous), "an inherited log must have no gaps")
  assert(base !== undefined || logs.length === 0, "inherited logs must have a base")
  if (base !== undefined && !(yield* isRetained(store, parent, base)))
    return yield* damaged(store, keyOf(parent, "journal"), `no longer has entry ${base.sequence}`)
  const owned = logs.map((log) => ({ ...log, extents: ownedBy(parent, log.extents) }))
  journal.catalog.apply({ name: "", state, logs: owned, packsFrom: 0 })
  const timeMs = Math.floor(yield* Clock.currentTimeMillis)
  yield* journal.append({ kind: "progress", timeMs, state, isWhole: true })
  yield* journal.writeCheckpoint()
})
