/**
 * Finds the last points of deleted topics. From archive format 4 on, a timeline's newest catalog has them all
 * (`core/archive/Deletions.ts`). In an older timeline, the search reads one catalog per checkpoint.
 */

import type { Catalog } from "@chronik-effect/core/archive/Catalog.ts"
import { isRestorable } from "@chronik-effect/core/archive/Deletions.ts"
import type { DeletedTopic } from "@chronik-effect/core/archive/Format.ts"
import type { EntryName } from "@chronik-effect/core/archive/Names.ts"
import { lineageOf } from "@chronik-effect/core/archive/Succession.ts"
import { Effect } from "effect"
import type { ArchiveError } from "../archive/Documents.ts"
import { readStart } from "../archive/History.ts"
import { listEntries, loadCatalog } from "../archive/Journal.ts"
import { readHistories } from "../archive/Points.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import type { Point } from "./Point.ts"

/** The catalogs that a search reads if the restore can do without its result. Each has up to 256 entries. */
export const OPTIONAL_CATALOGS_MAX = 32

type Failure = ArchiveError | StoreError

export interface FoundTopic extends DeletedTopic {
  readonly timeline: string
}

export interface TopicSearch {
  /** The last point of each topic. Within a timeline, the newest comes first. */
  readonly topics: ReadonlyArray<FoundTopic>
  /** False if some points were not searched, or could not be read. */
  readonly isComplete: boolean
}

export interface SearchProgress {
  start(phase: string, total: number): void
  advance(units: number): void
}

interface Limits {
  readonly catalogsMax?: number
  /** The search ends with the first topic of this name. */
  readonly name?: string
  readonly progress?: SearchProgress | undefined
}

/** A point whose catalog may not be loaded yet. */
type Start = Omit<Point, "catalog"> & { readonly catalog?: Catalog }

/** Returns undefined if the point is damaged, or cannot be read for another lasting reason. That must not stop a restore. */
export const catalogAt = (
  store: ObjectStore,
  timeline: string,
  name: EntryName
): Effect.Effect<Catalog | undefined, Failure> =>
  loadCatalog(store, timeline, name).pipe(
    Effect.map(({ catalog }) => catalog),
    Effect.catchIf(
      ({ reason }) => reason !== "unavailable",
      ({ message }) => Effect.as(Effect.logDebug(message), undefined)
    )
  )

/** Returns the topics of a point, and those that its catalog records as deleted. */
const topicsOf = ({ state, deletions }: Catalog, { sequence, timeMs }: EntryName): ReadonlyArray<DeletedTopic> => [
  ...state.topics.filter(isRestorable).map(({ name, topicId }) => ({ name, topicId, lastPoint: { sequence, timeMs } })),
  ...(deletions?.topics.toReversed() ?? [])
]

/** Returns the topics of one timeline, from a point back to the oldest one. */
const searchTimeline = Effect.fnUntraced(function* (
  store: ObjectStore,
  start: Start,
  { catalogsMax = Number.POSITIVE_INFINITY, name, progress }: Limits
): Effect.fn.Return<TopicSearch, Failure> {
  const { timeline } = start
  const { checkpoints, base } = yield* readStart(store, timeline)
  const oldest = base?.sequence ?? 1
  const found = new Map<string, FoundTopic>()
  const counts = (topic: DeletedTopic): boolean =>
    topic.lastPoint.sequence >= oldest && topic.name === (name ?? topic.name)
  let earlier: ReadonlyArray<EntryName> | undefined
  let point: EntryName | undefined = start.name
  let isComplete = true
  progress?.start(`Searching timeline ${timeline}`, point.sequence - oldest)
  for (let count = 1; point !== undefined; count++) {
    const { sequence }: EntryName = point
    const catalog: Catalog | undefined = (count === 1 && start.catalog) || (yield* catalogAt(store, timeline, point))
    for (const topic of catalog === undefined ? [] : topicsOf(catalog, point).filter(counts))
      found.getOrInsertComputed(topic.topicId, () => ({ ...topic, timeline }))
    isComplete &&= catalog !== undefined
    // After damage, the search continues with the checkpoint that the point was built on.
    const since: number =
      catalog?.deletions?.since ?? (checkpoints.findLast((one) => one.sequence < sequence)?.sequence ?? 0) + 1
    progress?.advance(sequence - Math.max(since, oldest))
    if (since <= oldest || (name !== undefined && found.size > 0)) break
    if (count >= catalogsMax) return { topics: [...found.values()], isComplete: false }
    earlier ??= [...(base ? [base] : []), ...(yield* listEntries(store, timeline, "journal", oldest, since - 1))]
    point = earlier.findLast((one) => one.sequence < since && one.kind !== "progress")
  }
  return { topics: [...found.values()], isComplete }
})

/** Returns the topics of a point, and the deleted ones that its catalog has recorded. */
export const recordedTopics = (store: ObjectStore, start: Start): Effect.Effect<TopicSearch, Failure> =>
  searchTimeline(store, start, { catalogsMax: 1 })

/** Returns the point, followed by each timeline's newest one, from the latest to the earliest. Ancestors come first. */
const startsOf = Effect.fnUntraced(function* (
  store: ObjectStore,
  point: Point
): Effect.fn.Return<ReadonlyArray<Start>, Failure> {
  const all = yield* readHistories(store)
  const line = lineageOf(all.find(({ id }) => id === point.timeline)!, all).map(({ id }) => id)
  const rankOf = ({ timeline }: Start): number => (line.includes(timeline) ? line.indexOf(timeline) : line.length)
  const others = all.flatMap(({ id: timeline, newest: name }) =>
    name === undefined || (timeline === point.timeline && name.id === point.name.id) ? [] : [{ timeline, name }]
  )
  return [point, ...others.sort((a, b) => rankOf(a) - rankOf(b) || b.name.timeMs - a.name.timeMs)]
})

/** Searches every point of the archive for a topic that `point` lacks. The points before it come first. */
export const findMissingTopic = Effect.fnUntraced(function* (
  store: ObjectStore,
  point: Point,
  name: string,
  progress?: SearchProgress
): Effect.fn.Return<TopicSearch, Failure> {
  let isComplete = true
  for (const start of yield* startsOf(store, point)) {
    const search = yield* searchTimeline(store, start, { name, progress })
    isComplete &&= search.isComplete
    if (search.topics.length > 0) return { topics: search.topics, isComplete }
  }
  return { topics: [], isComplete }
})

/** Searches the point's timeline for the topics that had the names of its `topics` before. */
export const findReplacedTopics = Effect.fnUntraced(function* (
  store: ObjectStore,
  point: Point,
  topics: ReadonlyArray<Pick<DeletedTopic, "name" | "topicId">>
): Effect.fn.Return<TopicSearch, Failure> {
  const { base } = yield* readStart(store, point.timeline)
  const needsEarlier = base !== undefined && base.sequence < (point.catalog.deletions?.since ?? 0)
  const oldest = needsEarlier ? yield* catalogAt(store, point.timeline, base) : undefined
  // A topic that the oldest point has cannot have a predecessor.
  const young = topics.filter(({ topicId }) => !oldest?.state.topics.some((one) => one.topicId === topicId))
  if (young.length === 0) return { topics: [], isComplete: true }
  const search = yield* searchTimeline(store, point, { catalogsMax: OPTIONAL_CATALOGS_MAX })
  const isReplaced = (old: DeletedTopic) => young.some((one) => one.name === old.name && one.topicId !== old.topicId)
  return { ...search, topics: search.topics.filter(isReplaced) }
})

/**
 * Lists the topics that other points have, but `point` lacks. It reads one catalog per timeline. A restore gives a topic
 * a new id, so a topic at the end of another timeline counts only if no later timeline has its name.
 */
export const listDeletedTopics = Effect.fnUntraced(function* (
  store: ObjectStore,
  point: Point
): Effect.fn.Return<TopicSearch, Failure> {
  const names = new Set(point.catalog.state.topics.map(({ name }) => name))
  const ids = new Set(point.catalog.state.topics.map(({ topicId }) => topicId))
  const topics: Array<FoundTopic> = []
  let isComplete = true
  for (const start of yield* startsOf(store, point)) {
    const search = yield* recordedTopics(store, start)
    isComplete &&= search.isComplete
    for (const topic of search.topics) {
      const isAtOtherEnd = start.timeline !== point.timeline && topic.lastPoint.sequence === start.name.sequence
      const isContinued = isAtOtherEnd && names.has(topic.name)
      // A copy keeps the ids, so the point's own timeline may have this topic too, as a recreated one.
      if (isContinued) continue
      if (!ids.has(topic.topicId)) topics.push(topic)
      names.add(topic.name)
      ids.add(topic.topicId)
    }
  }
  return { topics, isComplete }
})
