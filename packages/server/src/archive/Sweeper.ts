/** Deletes what only expired points need, and finds the objects that something else has deleted. */

import type { ArchivedLog } from "@chronik-effect/core/archive/Catalog.ts"
import {
  type EntryName,
  type Folder,
  keyOf,
  parseEntryName,
  sequenceOfPack,
  TIMELINES
} from "@chronik-effect/core/archive/Names.ts"
import { JUMP_MS_MIN } from "@chronik-effect/core/log/ClockJumps.ts"
import { Array as Arrays, Clock, Effect } from "effect"
import { putDocument } from "../client/archive/Documents.ts"
import { forEachObject, listEntries, readTimelines, scanEntry } from "../client/archive/Journal.ts"
import type { ObjectStore } from "../client/objects/ObjectStore.ts"
import type { JournalWriter } from "./JournalWriter.ts"

/** Adds the size of each pack that the logs use. */
const packsOf = (logs: ReadonlyArray<ArchivedLog>, packs = new Map<string, number>()): Map<string, number> => {
  for (const { extents } of logs) for (const { pack, packBytes } of extents) packs.set(pack, packBytes)
  return packs
}

/** Deletes a folder's objects with a sequence number below `end`. Names that the archive never writes are left alone. */
const removeBelow = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  folder: Folder,
  end: number,
  kept?: ReadonlyMap<string, unknown>
) {
  const prefix = keyOf(timeline, folder)
  const sequenceOf = folder === "packs" ? sequenceOfPack : (name: string) => parseEntryName(name)?.sequence
  for (let after: string | undefined; ; ) {
    const { objects, hasMore } = yield* store.list(prefix, after)
    const names = objects.map(({ key }) => key.slice(prefix.length))
    const unused = names.filter((name) => (sequenceOf(name) ?? end) < end && !kept?.has(name))
    if (unused.length > 0) yield* store.remove(unused.map((name) => prefix + name))
    if (!hasMore || names.some((name) => (sequenceOf(name) ?? 0) >= end)) return
    after = objects.at(-1)!.key
  }
})

/** Packs go last, so that no point that can still be found lacks one. */
const expireBefore = Effect.fnUntraced(function* (store: ObjectStore, timeline: string, oldest: EntryName) {
  const used = new Map<string, number>()
  const { logs, packsFrom } = yield* scanEntry(store, timeline, "checkpoints", oldest, (more) => packsOf(more, used))
  yield* removeBelow(store, timeline, "checkpoints", oldest.sequence)
  yield* removeBelow(store, timeline, "journal", oldest.sequence)
  yield* removeBelow(store, timeline, "packs", packsFrom, packsOf(logs, used))
})

/** A clock that was once behind must not expire the points before that moment, and one that was ahead must not keep all. */
export const oldestNeeded = (
  checkpoints: ReadonlyArray<EntryName>,
  isExpired: (timeMs: number) => boolean,
  nowMs: number
): EntryName | undefined => {
  const past = checkpoints.filter(({ timeMs }) => timeMs < nowMs + JUMP_MS_MIN)
  return Arrays.takeWhile(past, ({ timeMs }) => isExpired(timeMs)).findLast(({ kind }) => kind === "point")
}

/** `isExpired` gets the time of a point. */
export const sweep = Effect.fnUntraced(function* (
  store: ObjectStore,
  journal: JournalWriter,
  isExpired: (timeMs: number) => boolean
) {
  const { head, timeline, lost } = journal
  if (head === undefined) return
  const missing = packsOf(journal.catalog.logs)
  const checkpoints = yield* listEntries(store, timeline.id, "checkpoints", 0, head.sequence)
  const first = Math.min(head.sequence, (checkpoints.at(-1)?.sequence ?? 0) + 1)
  const entries = yield* listEntries(store, timeline.id, "journal", first, head.sequence)
  yield* forEachObject(
    store,
    keyOf(timeline.id, "packs"),
    undefined,
    (name, { bytes }) => missing.get(name) === bytes && missing.delete(name)
  )
  // A later archiver's sweeper deletes what this catalog still uses.
  if (!(yield* journal.isCurrent)) return
  if (new Set(entries.map(({ sequence }) => sequence)).size <= head.sequence - first) lost.entries = true
  for (const pack of missing.keys()) lost.packs.add(pack)
  if (journal.hasLosses) {
    return yield* Effect.logError(
      `Objects are missing from the archive ${store.location}. The current data is uploaded again, but earlier restore ` +
        "points may be lost. Check that no lifecycle rule or other program deletes objects there."
    )
  }
  if (!(yield* readTimelines(store)).some(({ id }) => id === timeline.id))
    yield* putDocument(store, TIMELINES + timeline.id, timeline)
  const oldest = oldestNeeded(checkpoints, isExpired, yield* Clock.currentTimeMillis)
  if (oldest !== undefined) yield* expireBefore(store, timeline.id, oldest)
}, Effect.withSpan("archive sweep"))
