/** What a restore will do, as its checks have found it. `plans/kinds/Restore.ts` turns that into a plan. */
import { type Catalog, endOffsetOf } from "@chronik-effect/core/archive/Catalog.ts"
import type { ArchivedTopic } from "@chronik-effect/core/archive/ClusterState.ts"
import { isAttempt } from "@chronik-effect/core/archive/Succession.ts"
import { Effect } from "effect"
import type { ArchiveError } from "../archive/Documents.ts"
import { readHistories, timeText } from "../archive/Points.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import type { LostOffsets } from "./CopyReason.ts"
import { catalogAt, listDeletedTopics } from "./DeletedTopics.ts"
import type { Point } from "./Point.ts"
import { logsOf } from "./RestoreLogs.ts"

export interface TopicOutline {
  /** The topic's name in the cluster. */
  readonly name: string
  readonly savedName: string
  readonly partitions: number
  /** Includes what an interrupted run has copied. */
  readonly copiedBytes: number
  /** The tiered records that stay in the archive, where the new cluster reads them. */
  readonly sharedBytes: number
}

/** Something that the archive has, but the restored topics will lack. `time` is that of a point that has it. */
export type Omission =
  | { readonly _tag: "later-records"; readonly topic: string; readonly records: number; readonly time: string }
  /** The topic was deleted after later points. */
  | { readonly _tag: "later-points"; readonly topic: string; readonly time: string }
  | { readonly _tag: "later-timeline"; readonly timeline: string; readonly time: string }
  | { readonly _tag: "absent-topic"; readonly topic: string; readonly time: string }
  /** The point has another topic of this name. */
  | { readonly _tag: "recreated-topic"; readonly topic: string; readonly time: string }
  | ({ readonly _tag: "damaged-records" } & LostOffsets)

/** The searches that may not cover the whole archive. */
export type RestoreCheck = "archived-objects" | "later-records" | "deleted-topics"

export interface RestoreOutline {
  /** Absent for a one-time backup. */
  readonly point?: { readonly time: string; readonly timeline: string }
  readonly topics: ReadonlyArray<TopicOutline>
  /** The number of groups that get offsets. The restore of a cluster brings back all groups. */
  readonly groups: number | "all"
  readonly omissions: ReadonlyArray<Omission>
  readonly incomplete: ReadonlyArray<RestoreCheck>
}

/** A restore that has passed its checks, and has not copied anything yet. */
export interface CheckedRestore<Result, E> {
  readonly outline: RestoreOutline
  readonly run: Effect.Effect<Result, E>
}

export const totalOf = (topics: ReadonlyArray<TopicOutline>, field: "copiedBytes" | "sharedBytes"): number =>
  topics.reduce((sum, topic) => sum + topic[field], 0)

const laterIn = (newest: Catalog, time: string, point: Point, saved: ArchivedTopic): ReadonlyArray<Omission> => {
  const { name: topic, topicId } = saved
  const now = newest.state.topics.find((one) => one.topicId === topicId)
  if (now === undefined) {
    const last = newest.deletions?.topics.find((one) => one.topicId === topicId)?.lastPoint
    const isLater = last !== undefined && last.sequence > point.name.sequence
    return isLater ? [{ _tag: "later-points", topic, time: timeText(last.timeMs) }] : []
  }
  const records = logsOf(newest, now).reduce(
    (sum, log) => sum + Math.max(0, endOffsetOf(log) - Math.max(log.startOffset, endOffsetOf(point.catalog.log(log)))),
    0
  )
  return records > 0 ? [{ _tag: "later-records", topic, records, time }] : []
}

/** Returns what the archive has of `topics` after the point. Without `topics`, it also lists the topics that the point lacks. */
export const outlinePoint = Effect.fnUntraced(function* (
  store: ObjectStore,
  point: Point,
  topics?: ReadonlyArray<ArchivedTopic>
): Effect.fn.Return<Pick<RestoreOutline, "point" | "omissions" | "incomplete">, ArchiveError | StoreError> {
  const omissions: Array<Omission> = []
  const incomplete: Array<RestoreCheck> = []
  for (const history of yield* readHistories(store)) {
    const { id: timeline, newest } = history
    if (newest === undefined) continue
    const time = timeText(newest.timeMs)
    if (timeline !== point.timeline) {
      if (newest.timeMs > point.name.timeMs && !isAttempt(history))
        omissions.push({ _tag: "later-timeline", timeline, time })
    } else if (newest.sequence > point.name.sequence) {
      const catalog = yield* catalogAt(store, timeline, newest)
      const chosen = topics ?? point.catalog.state.topics.filter(({ internal }) => !internal)
      const hasAll = ({ topicId }: ArchivedTopic): boolean =>
        catalog !== undefined &&
        ((catalog.deletions?.since ?? 0) <= point.name.sequence ||
          catalog.state.topics.some((one) => one.topicId === topicId))
      if (!chosen.every(hasAll)) incomplete.push("later-records")
      if (catalog !== undefined) omissions.push(...chosen.flatMap((topic) => laterIn(catalog, time, point, topic)))
    }
  }
  if (topics === undefined) {
    const absent = yield* listDeletedTopics(store, point)
    const names = new Set(point.catalog.state.topics.map(({ name }) => name))
    for (const { name: topic, lastPoint } of absent.topics)
      omissions.push({
        _tag: names.has(topic) ? "recreated-topic" : "absent-topic",
        topic,
        time: timeText(lastPoint.timeMs)
      })
    if (!absent.isComplete) incomplete.push("deleted-topics")
  }
  return { point: { time: timeText(point.name.timeMs), timeline: point.timeline }, omissions, incomplete }
})
