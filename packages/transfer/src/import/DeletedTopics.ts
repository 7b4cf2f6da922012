/** Finds the last point before a topic was deleted, without reading the whole journal. */

import type { ArchivedTopic } from "@chronik-effect/core/archive/ClusterState.ts"
import type { EntryName } from "@chronik-effect/core/archive/Names.ts"
import { isRestoreSource } from "@chronik-effect/core/config/MirrorSource.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { Effect } from "effect"
import { listEntries, loadCatalog } from "../archive/Journal.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import type { Point } from "./Point.ts"

/** Returns the last index below `end` that passes, or -1. The steps double, so a short run of indexes can be missed. */
const searchBack = Effect.fnUntraced(function* (
  end: number,
  passes: (index: number) => Effect.Effect<boolean, StoreError>
): Effect.fn.Return<number, StoreError> {
  let [low, high] = [end - 1, end]
  for (let step = 1; low >= 0 && !(yield* passes(low)); step *= 2) {
    high = low
    low = low === 0 ? -1 : Math.max(0, low - step)
  }
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2)
    if (yield* passes(middle)) low = middle
    else high = middle
  }
  return low
})

/**
 * Returns, by name, the newest earlier point that has another complete topic of that name than `point` has. It can miss
 * a topic that was gone for longer than it existed.
 */
export const findDeletedTopics = Effect.fnUntraced(function* (
  store: ObjectStore,
  point: Point,
  names: ReadonlyArray<string>
): Effect.fn.Return<ReadonlyMap<string, EntryName>, StoreError> {
  const entries = yield* listEntries(store, point.timeline, "journal", 0, point.name.sequence - 1)
  const points = entries.filter(({ kind }) => kind !== "progress")
  const idsIn = (topics: ReadonlyArray<ArchivedTopic>): ReadonlyMap<string, string> =>
    new Map(
      topics.flatMap(({ name, topicId, configs }) => (isRestoreSource(configs[IMPORT_SOURCE]) ? [] : [[name, topicId]]))
    )
  const known = new Map<number, ReadonlyMap<string, string>>()
  const idAt = Effect.fnUntraced(function* (index: number, name: string) {
    if (!known.has(index)) {
      const topics = yield* loadCatalog(store, point.timeline, points[index]!).pipe(
        Effect.map(({ catalog }) => catalog.state.topics.filter((topic) => names.includes(topic.name))),
        // A damaged or expired point is not worth suggesting, and must not stop the restore of a later one.
        Effect.catchTag("ArchiveError", () => Effect.succeed([]))
      )
      known.set(index, idsIn(topics))
    }
    return known.get(index)!.get(name)
  })
  const found = new Map<string, EntryName>()
  const currentIds = idsIn(point.catalog.state.topics)
  for (const name of points.length === 0 ? [] : names) {
    const current = currentIds.get(name)
    if (current !== undefined && (yield* idAt(0, name)) === current) continue
    const search = (end: number, excluded: ReadonlyArray<string | undefined>) =>
      searchBack(end, (index) => Effect.map(idAt(index, name), (id) => !excluded.includes(id)))
    const created = (yield* search(points.length, [current])) + 1
    const last = points[yield* search(created, [current, undefined])]
    if (last !== undefined) found.set(name, last)
  }
  return found
})
