/** Removes expired entries and checkpoints, and ends whole timelines. */

import {
  activeNotices,
  hasExpired,
  isGivenUp,
  lastSequence,
  type TimelineFacts
} from "@chronik-effect/core/archive/Expiry.ts"
import { ARCHIVE_FORMAT } from "@chronik-effect/core/archive/Format.ts"
import { type EntryName, formatEntryName, keyOf, parseEntryName, spareOf } from "@chronik-effect/core/archive/Names.ts"
import { fenceAfter, isFence } from "@chronik-effect/core/archive/Notices.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { listReports } from "@chronik-effect/transfer/archive/DamageReports.ts"
import { writeEntry } from "@chronik-effect/transfer/archive/Journal.ts"
import { readEnds, readNotices } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import type { ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"

const removeBelow = Effect.fnUntraced(function* (store: ObjectStore, prefix: string, end: number) {
  for (let after: string | undefined; ;) {
    const { objects, hasMore } = yield* store.list(prefix, after)
    const names = objects.flatMap(({ key }) => parseEntryName(key.slice(prefix.length)) ?? [])
    // The last fence stays, so that a cluster which returns much later still finds it.
    const expired = names.filter((name) => name.sequence < end && (Number.isFinite(end) || !isFence(name)))
    if (expired.length > 0) yield* store.remove(expired.map((name) => prefix + formatEntryName(name)))
    if (!hasMore || names.some(({ sequence }) => sequence >= end)) return
    after = objects.at(-1)!.key
  }
})

/** Checkpoints go first, so that none is left without its entries. */
const removeEntries = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  end: number
): Effect.fn.Return<void, StoreError> {
  for (const folder of ["checkpoints", "journal"] as const)
    for (const copy of [spareOf(timeline), timeline]) yield* removeBelow(store, keyOf(copy, folder), end)
})

/** Removes the entries and checkpoints before a timeline's new root. */
export const removeBefore = (
  store: ObjectStore,
  timeline: string,
  root: EntryName
): Effect.Effect<void, StoreError> => {
  assert(root.kind === "point", "a restore point must stay")
  return removeEntries(store, timeline, root.sequence)
}

/** Leaves an expired timeline its document, notices, fence, packs and pages. */
export const removeJournal = Effect.fnUntraced(function* (
  store: ObjectStore,
  old: TimelineFacts
): Effect.fn.Return<void, StoreError> {
  assert(hasExpired(old), "only an expired timeline may lose its newest point")
  yield* removeEntries(store, old.id, Number.POSITIVE_INFINITY)
  const reports = yield* listReports(store, old.id)
  if (reports.length > 0) yield* store.remove(reports)
})

/**
 * Stops a timeline's cluster from continuing it, and returns whether it has still written nothing. The decision to expire
 * it may be old, because a process can pause for any time.
 */
export const fenceOff = Effect.fnUntraced(function* (
  store: ObjectStore,
  old: TimelineFacts,
  settle: Effect.Effect<void>
): Effect.fn.Return<boolean, StoreError> {
  assert(activeNotices(old).length > 0, "a cluster must get a notice before its fence")
  const fence = { name: formatEntryName(fenceAfter(old.head)), logs: [], packsFrom: 0 }
  for (const copy of [old.id, spareOf(old.id)]) yield* writeEntry(store, ARCHIVE_FORMAT, copy, "journal", fence)
  yield* settle
  // An operator may have canceled the retirement.
  if (isGivenUp(old) && !isGivenUp({ ...old, notices: yield* readNotices(store, old.id) })) return false
  return lastSequence(yield* readEnds(store, old.id)) === lastSequence(old)
})
