/** Goes through the packs and pages of a catalog in the order of their names, a bounded number of extents at a time. */
import type { ArchivedLog } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { sequenceOfPack } from "@chronik-effect/core/archive/Names.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { Effect } from "effect"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import type { ArchiveError } from "./Documents.ts"
import { walk } from "./Walk.ts"

export interface Use {
  readonly log: ArchivedLog
  readonly extent: Extent
}

export interface Window {
  /** For each pack or page, all extents that use it. */
  readonly objects: ReadonlyArray<ReadonlyArray<Use>>
  readonly hasMore: boolean
}

/** Returns the timelines whose objects the logs may use, in order. */
export const ownersOf = (timeline: string, logs: ReadonlyArray<ArchivedLog>): ReadonlyArray<string> => {
  const owners = new Set([timeline])
  for (const { extents } of logs)
    for (const extent of extents) {
      owners.add(extent.timeline ?? timeline)
      for (const owner in extent.page?.uses) owners.add(owner)
    }
  return [...owners].sort()
}

/** Returns the first objects of `owner` with names after `after`. A page that cannot be read hides what it lists. */
export const readWindow = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  logs: ReadonlyArray<ArchivedLog>,
  { owner, after }: { readonly owner: string; readonly after: string },
  extentsMax: number = MEMORY.windowExtents
): Effect.fn.Return<Window, ArchiveError | StoreError> {
  const byName = new Map<string, Array<Use>>()
  // The range shrinks during the walk, which then skips more and more pages.
  const range = { timeline: owner, first: sequenceOfPack(after) ?? 0, last: Number.POSITIVE_INFINITY }
  let firstDropped: string | undefined
  let count = 0
  const visit = (extent: Extent, log: ArchivedLog): undefined => {
    const { pack } = extent
    if (pack <= after || (firstDropped !== undefined && pack >= firstDropped)) return
    byName.getOrInsert(pack, []).push({ log, extent })
    if (++count <= extentsMax) return
    for (const names = [...byName.keys()].sort(); names.length > 1 && count > 0.75 * extentsMax;) {
      firstDropped = names.pop()!
      count -= byName.get(firstDropped)!.length
      byName.delete(firstDropped)
      range.last = sequenceOfPack(firstDropped)!
    }
  }
  // Such a page is itself an object of some window.
  yield* walk(store, timeline, logs, { range, visit, onUnreadable: () => Effect.void })
  return { objects: [...byName.keys()].sort().map((name) => byName.get(name)!), hasMore: firstDropped !== undefined }
})

export const forEachWindow = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  logs: ReadonlyArray<ArchivedLog>,
  visit: (objects: Window["objects"]) => Effect.Effect<unknown, ArchiveError | StoreError>
): Effect.fn.Return<void, ArchiveError | StoreError> {
  for (const owner of ownersOf(timeline, logs))
    for (let after: string | undefined = ""; after !== undefined;) {
      const { objects, hasMore }: Window = yield* readWindow(store, timeline, logs, { owner, after })
      yield* visit(objects)
      after = hasMore ? objects.at(-1)![0]!.extent.pack : undefined
    }
})
