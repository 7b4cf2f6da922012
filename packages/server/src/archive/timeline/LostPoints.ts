/** Keeps the warnings of lost restore points across restarts and new timelines. The metadata remembers what was written. */

import { retentionOf } from "@chronik-effect/core/archive/Expiry.ts"
import { parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import { localCommand } from "@chronik-effect/platform/terminal/LocalCommand.ts"
import { readEnds, readNotices } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Clock, Effect } from "effect"
import type { JournalError, JournalParts, JournalWriter } from "../journal/JournalWriter.ts"
import { commitOwnership, ownershipsOf } from "../journal/Ownership.ts"

/** A notice means that an operator has accepted the loss, or that the timeline has expired. */
const isLost = Effect.fnUntraced(function* (store: ObjectStore, id: string): Effect.fn.Return<boolean, JournalError> {
  if ((yield* readEnds(store, id)).head !== undefined) return false
  return (yield* readNotices(store, id)).every(({ kind }) => kind === "replaced")
})

/** The warning ends when the objects are back, when their points would have expired, or when the timeline is retired. */
export const reviewLosses = Effect.fnUntraced(function* (
  store: ObjectStore,
  { timeline: own, image, terms, warnings }: JournalWriter
): Effect.fn.Return<void, JournalError> {
  const { location } = store
  const expiredMs = (yield* Clock.currentTimeMillis) - retentionOf(terms)
  const earlier = ownershipsOf(image).filter(
    (one) =>
      one.timeline !== own.id &&
      one.location === location &&
      (parseEntryName(one.head ?? "")?.timeMs ?? Number.NEGATIVE_INFINITY) > expiredMs
  )
  for (const { timeline } of earlier)
    if (yield* isLost(store, timeline)) {
      // The command knows a lost timeline only from its child's document.
      const lost = { timeline, ...(timeline === own.parent && { shellLocation: localCommand("", location) }) }
      return yield* warnings.set("lost", { _tag: "archive-points-lost", location, lost })
    }
  yield* warnings.set("lost", undefined)
})

/** Stores the warning of the timeline's own lost points. Without a retention, only a restart can end it, so it is not stored. */
export const saveLostPoints = Effect.fnUntraced(function* (
  { metadata }: JournalParts,
  journal: JournalWriter
): Effect.fn.Return<void, JournalError> {
  const { intactFrom: saved, ...rest } = journal.ownership
  const isWarning = journal.warnings.get("points") !== undefined && Number.isFinite(retentionOf(journal.terms))
  const intactFrom = isWarning ? journal.intactFrom : undefined
  if (intactFrom === saved) return
  const next = intactFrom === undefined ? rest : { ...rest, intactFrom }
  journal.ownership = yield* commitOwnership(metadata, journal.ownership, next)
})

/** Continues the warning that an earlier archiver has stored. */
export const loadLostPoints = Effect.fnUntraced(function* (journal: JournalWriter): Effect.fn.Return<void> {
  const { intactFrom } = journal.ownership
  if (intactFrom === undefined || !Number.isFinite(retentionOf(journal.terms))) return
  yield* journal.warnOfLostPoints()
  journal.intactFrom = intactFrom
})
