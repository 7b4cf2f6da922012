/** Warns while the store lacks a timeline that this cluster has written there. The metadata remembers such a timeline. */
import { retentionOf } from "@chronik-effect/core/archive/Expiry.ts"
import { parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import { shellWord } from "@chronik-effect/platform/terminal/ShellWord.ts"
import { readTimeline } from "@chronik-effect/transfer/archive/TimelineDocuments.ts"
import { readEnds, readNotices } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Clock, Effect } from "effect"
import type { JournalError, JournalWriter } from "../journal/JournalWriter.ts"
import { ownershipsOf } from "../journal/Ownership.ts"

/** A notice means that an operator has accepted the loss, or that the timeline has expired. */
const isLost = Effect.fnUntraced(function* (store: ObjectStore, id: string): Effect.fn.Return<boolean, JournalError> {
  if (!(yield* readTimeline(store, id)).isUnreadable || (yield* readEnds(store, id)).head !== undefined) return false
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
      const lost = { timeline, ...(timeline === own.parent && { shellLocation: shellWord(location) }) }
      return yield* warnings.set("lost", { _tag: "archive-points-lost", location, lost })
    }
  yield* warnings.set("lost", undefined)
})
