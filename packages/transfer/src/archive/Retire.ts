/** Gives up a timeline. This deletes nothing: a cluster's sweeper does that later, unless the timeline is continued. */
import {
  isGivenUp,
  lastSequence,
  stateAmong,
  stateOf,
  type TimelineState
} from "@chronik-effect/core/archive/Expiry.ts"
import { isFence, NO_WRITER, noticeKeys } from "@chronik-effect/core/archive/Notices.ts"
import { mayHavePoint } from "@chronik-effect/core/archive/Succession.ts"
import { Clock, Effect } from "effect"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { ArchiveError } from "./Documents.ts"
import { listEntries } from "./Journal.ts"
import { readHistories, type TimelineHistory } from "./TimelineChoice.ts"
import { readEnds, readNotices, writeNotice } from "./TimelineFacts.ts"

/** Returns the timeline's state afterward. A dry run makes the same checks, and writes nothing. */
export const retireTimeline = Effect.fnUntraced(function* (
  store: ObjectStore,
  id: string,
  isDryRun: boolean = false
): Effect.fn.Return<TimelineState, ArchiveError | StoreError> {
  const reject = (detail: string) =>
    new ArchiveError({ _tag: "retirement-rejected", location: store.location, timeline: id, detail })
  const all = yield* readHistories(store)
  // Retiring a timeline that the store has lost accepts the loss.
  const lost: Pick<TimelineHistory, "notices" | "newest"> | undefined = all.some(({ parent }) => parent === id)
    ? { notices: yield* readNotices(store, id) }
    : undefined
  const old = all.find((one) => one.id === id) ?? lost
  if (old === undefined) return yield* reject(`the archive has only ${all.map((one) => one.id).join(", ")}.`)
  if (isGivenUp(old)) return stateOf(old)
  if (mayHavePoint(old) && !all.some((one) => one !== old && one.newest !== undefined && !isGivenUp(one)))
    return yield* reject('no other timeline has a restore point. Run "archive sync" on the cluster that replaces it.')
  if (isDryRun) return stateOf(old)
  const { head } = yield* readEnds(store, id)
  const sequence = lastSequence({ head })
  const timeMs = Math.floor(yield* Clock.currentTimeMillis)
  yield* writeNotice(store, id, { kind: "retired", sequence, timeMs, by: NO_WRITER })
  return "retired"
})

/**
 * Returns the timeline's state afterward. A sweeper writes its fence and then reads the notices again, and this function
 * removes the notices and then looks for a fence. At least one of them therefore sees the other.
 */
export const cancelRetirement = Effect.fnUntraced(function* (
  store: ObjectStore,
  id: string,
  isDryRun: boolean = false
): Effect.fn.Return<TimelineState, ArchiveError | StoreError> {
  const reject = (detail: string) =>
    new ArchiveError({ _tag: "retirement-final", location: store.location, timeline: id, detail })
  const all = yield* readHistories(store)
  const old = all.find((one) => one.id === id)
  if (old === undefined) return yield* reject(`the archive has only ${all.map((one) => one.id).join(", ")}.`)
  if (stateOf(old) === "expired") return yield* reject("it has already expired.")
  const keys = old.notices.flatMap((notice) => (notice.kind === "retired" ? noticeKeys(id, notice) : []))
  if (keys.length > 0 && !isDryRun) yield* store.remove(keys)
  const { head } = yield* readEnds(store, id)
  const last = yield* listEntries(store, id, "journal", head)
  if (last.some((name) => isFence(name) && name.sequence > lastSequence({ head })))
    return yield* reject(
      'a cluster has begun to expire it. In an hour, "archive status LOCATION" shows whether it has stayed.'
    )
  const notices = isDryRun ? old.notices.filter(({ kind }) => kind !== "retired") : yield* readNotices(store, id)
  return stateAmong(all, { id, head, notices })
})
