/** Reads and writes the two copies of a timeline's document. Damage to them never hides a timeline. */
import { ARCHIVE_FORMAT, Timeline } from "@chronik-effect/core/archive/Format.ts"
import { sequenceOfName, spareOf, TIMELINES } from "@chronik-effect/core/archive/Names.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { Effect, Equal } from "effect"
import type { ObjectStore, StoredObject, StoreError } from "../objects/ObjectStore.ts"
import { type ArchiveError, damaged, getDocument, ifIntact, orSpare, putDocument } from "./Documents.ts"

type Read<A> = Effect.Effect<A, ArchiveError | StoreError>

export interface FoundTimeline extends Timeline {
  /** Set if the document has no intact copy. Only the id is then known. */
  readonly isUnreadable?: true
}

export const timelineKeys = (id: string): readonly [string, string] => [TIMELINES + id, `${spareOf(id)}/timeline`]

const readTimelineCopy = (store: ObjectStore, key: string, id: string): Read<Timeline> =>
  Effect.flatMap(getDocument(store, key, Timeline), (timeline) =>
    timeline.id === id ? Effect.succeed(timeline) : damaged(store, key, "has another object's contents")
  )

export const readTimeline = (store: ObjectStore, id: string): Read<FoundTimeline> => {
  const [key, spare] = timelineKeys(id)
  const read = orSpare(readTimelineCopy(store, key, id), readTimelineCopy(store, spare, id))
  return Effect.map(ifIntact(read), (timeline) => timeline ?? { id, clusterId: "unknown", isUnreadable: true })
}

/** Writes the copies that are missing, damaged or different. */
export const writeTimeline = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: FoundTimeline
): Effect.fn.Return<void, ArchiveError | StoreError> {
  assert(timeline.isUnreadable === undefined, "a document must not be written without its contents")
  for (const key of timelineKeys(timeline.id))
    if (!Equal.equals(yield* ifIntact(readTimelineCopy(store, key, timeline.id)), timeline))
      yield* putDocument(store, ARCHIVE_FORMAT, key, timeline)
})

const DOCUMENT = /^[0-9a-f]{16}\/(?:checkpoints|journal|spare(?:\/[a-z]+)?)\/(.+)$/

/** Another program's file in the folders of a deleted timeline is none. */
const isDocument = ({ key }: StoredObject): boolean => {
  const name = DOCUMENT.exec(key)?.[1] ?? ""
  return name === "timeline" || sequenceOfName(name) !== undefined
}

/**
 * Returns whether the location returns a document of the timeline. An unmounted directory has none, but may get a stray
 * pack. A failing store may list objects that it cannot find.
 */
export const hasTimeline = Effect.fnUntraced(function* (
  store: ObjectStore,
  id: string
): Effect.fn.Return<boolean, StoreError> {
  const exists = (key: string) =>
    Effect.catch(Effect.as(store.get(key, { position: 0, bytes: 1 }), true), (error) =>
      error.reason === "missing" ? Effect.succeed(false) : Effect.fail(error)
    )
  if (yield* exists(TIMELINES + id)) return true
  const other = (yield* store.list(`${id}/`)).objects.findLast(isDocument)
  return other !== undefined && (yield* exists(other.key))
})

/** Adds the known timelines that a listing has left out, although they have a document. */
export const withUnlisted = (
  store: ObjectStore,
  listed: ReadonlyArray<FoundTimeline>,
  known: Iterable<string>
): Read<ReadonlyArray<FoundTimeline>> => {
  const unlisted = [...known].filter((id) => !listed.some((one) => one.id === id))
  const reading = Effect.forEach(unlisted, (id) => readTimeline(store, id))
  return Effect.map(reading, (found) => [...listed, ...found.filter((one) => !one.isUnreadable)])
}

/** Returns the ids of the timelines whose folder has documents, with at most one request per folder. */
export const listFolders = Effect.fnUntraced(function* (store: ObjectStore): Effect.fn.Return<Set<string>, StoreError> {
  const ids = new Set<string>()
  // Ids are hexadecimal, and "0" is the character after the slash.
  for (let after = "0"; after < "g";) {
    const { objects, hasMore } = yield* store.list("", after)
    for (const { key } of objects.filter(isDocument)) ids.add(key.slice(0, 16))
    after = hasMore ? objects.at(-1)!.key.replace(/\/.*/s, "0") : "g"
  }
  return ids
})
