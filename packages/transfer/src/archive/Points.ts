/** Chooses the restore point for a time. It never guesses between timelines, and never falls back to older data. */

import type { Catalog } from "@chronik-effect/core/archive/Catalog.ts"
import { activeNotices, hasExpired, isGivenUp, stateOf } from "@chronik-effect/core/archive/Expiry.ts"
import {
  type EntryName,
  keyOf,
  parseEntryName,
  sequenceOfPack,
  spareOf,
  TIMELINES
} from "@chronik-effect/core/archive/Names.ts"
import type { Notice } from "@chronik-effect/core/archive/Notices.ts"
import { isRival } from "@chronik-effect/core/archive/OpeningPlan.ts"
import { Clock, DateTime, Effect } from "effect"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import {
  type ArchiveReason,
  PARTIAL_RISK,
  reasonsOf,
  SKIP_FLAG,
  TIMELINE_FLAG,
  type Warned,
  warned
} from "./ArchiveReason.ts"
import { ArchiveError, damaged } from "./Documents.ts"
import { type History, readHistory } from "./History.ts"
import { forEachObject, ifIntact, listEntries, listEntryCopies, loadCatalog, readTimelines } from "./Journal.ts"
import { loadPoint } from "./LostEntries.ts"
import type { FoundTimeline } from "./TimelineDocuments.ts"
import { readNotices, retireAdvice } from "./TimelineFacts.ts"

export interface PointRequest {
  /** Default: the newest point. */
  readonly atMs?: number | undefined
  /** Default: the newest descendant that has a point, or its ancestor for an earlier time. */
  readonly timeline?: string | undefined
  /** Whether to pass over entries that have no intact copy, with a warning. */
  readonly skipsDamaged?: boolean | undefined
}

export interface ChosenPoint extends Warned {
  /** The timeline's id. */
  readonly timeline: string
  readonly name: EntryName
  readonly catalog: Catalog
}

export interface TimelineHistory extends FoundTimeline, History {
  readonly notices: ReadonlyArray<Notice>
}

type Timelines = ReadonlyArray<TimelineHistory>

const TIME_FLAG = "--at (for serve, --restore-at)"

const WARNINGS_MAX = 20
const NEWEST = Number.POSITIVE_INFINITY

export const timeText = (ms: number): string => DateTime.formatIso(DateTime.makeUnsafe(ms))

const rejected = (store: ObjectStore, problem: string): ArchiveError =>
  new ArchiveError({ reason: "rejected", message: `The archive ${store.location} ${problem}` })

const describe = (timelines: Timelines): string =>
  timelines
    .map(({ id, clusterId, parent, origin, oldest, newest }) => {
      const range = oldest && newest ? `${timeText(oldest.timeMs)} to ${timeText(newest.timeMs)}` : "no point"
      const descent = `, continues ${parent}${origin === undefined ? "" : ` after a ${origin}`}`
      return `${id} (cluster ${clusterId}, ${range}${parent === undefined ? "" : descent})`
    })
    .join("; ")

/** Returns the timelines, oldest first. Fails if the location is no archive. */
export const readHistories = Effect.fnUntraced(function* (
  store: ObjectStore,
  atMs: number = NEWEST
): Effect.fn.Return<Timelines, ArchiveError | StoreError> {
  const timelines = yield* readTimelines(store)
  if (timelines.length === 0) {
    const isBackup = (yield* store.list("", "manifest")).objects.some(({ key }) => key === "manifest.json")
    const message = isBackup
      ? `${store.location} has a backup of the "backup" command, not an archive. Use the "restore" command to verify it or to copy it into a running cluster.`
      : `There is no archive in ${store.location}. Use the location that the cluster had as --archive, with the same prefix.`
    return yield* new ArchiveError({ reason: "rejected", message })
  }
  const read = Effect.fnUntraced(function* (one: FoundTimeline) {
    const found = { ...one, ...(yield* readHistory(store, one.id, atMs)), notices: yield* readNotices(store, one.id) }
    return hasExpired(found) ? withoutPoints(found) : found
  })
  const histories = yield* Effect.forEach(timelines, read, { concurrency: 4 })
  const startOf = (one: TimelineHistory): number => one.first?.timeMs ?? (hasExpired(one) ? 0 : Number.MAX_VALUE)
  return histories.sort((a, b) => startOf(a) - startOf(b))
})

/** Returns the timeline and its ancestors, newest first. */
const lineageOf = (timeline: TimelineHistory, all: Timelines): Timelines => {
  const others = all.filter((other) => other !== timeline)
  const parent = others.find(({ id }) => id === timeline.parent)
  return parent === undefined ? [timeline] : [timeline, ...lineageOf(parent, others)]
}

/** The head stays, because it decides which notices apply. */
const withoutPoints = ({ newest: _n, chosen: _c, missing: _m, ...rest }: TimelineHistory): TimelineHistory => ({
  ...rest,
  first: undefined,
  oldest: undefined
})

export const mayHavePoint = ({ newest, missing }: History): boolean => (newest ?? missing) !== undefined

/** A move to new disks looks like a copy. It counts as a move if the parent has no later point, and no further topic. */
const withMove = Effect.fnUntraced(function* (
  store: ObjectStore,
  all: Timelines,
  one: TimelineHistory
): Effect.fn.Return<TimelineHistory, ArchiveError | StoreError> {
  const parent = all.find(({ id }) => id === one.parent)
  const last = all.findLast((other) => other.newest !== undefined && lineageOf(other, all).includes(one))
  if (one.origin !== "copy" || parent?.newest === undefined || last === undefined) return one
  if (parent.newest.sequence > (parseEntryName(one.base ?? "")?.sequence ?? 0)) return one
  const topicsOf = ({ id, newest }: TimelineHistory) =>
    Effect.map(loadCatalog(store, id, newest!), ({ catalog }) => new Set(catalog.state.topics.map(({ name }) => name)))
  const topics = yield* ifIntact(Effect.all([topicsOf(parent), topicsOf(last)]))
  return topics && [...topics[0]].every((name) => topics[1].has(name)) ? { ...one, origin: "move" } : one
})

/** Returns the timelines with points, newest first, if each began after the one that it continues had ended. */
const singleLine = (all: Timelines): Timelines | undefined => {
  const count = all.filter(mayHavePoint).length
  const lineages = all.filter(mayHavePoint).map((one) => lineageOf(one, all))
  const lineage = count === 0 ? [] : lineages.find((one) => one.filter(mayHavePoint).length === count)
  // The parent of a copy may be the original's. After a conflict, the parent may be the copy's instead.
  const hasRival = (one: TimelineHistory): boolean =>
    isRival(one.origin) &&
    !all.some((parent) => parent.id === one.parent && isGivenUp(parent)) &&
    (!isGivenUp(one) || lineage?.includes(one) === true) &&
    (one.origin === "conflict" || lineage?.includes(one) === true) &&
    lineageOf(one, all).slice(1).some(mayHavePoint)
  const line = all.some(hasRival) ? undefined : lineage?.filter(mayHavePoint)
  return line?.every((parent, i) => i === 0 || parent.head!.timeMs <= line[i - 1]!.first!.timeMs) ? line : undefined
}

/** Returns the timeline of the line that was current at the time, unless that part of it has expired. */
const timelineAt = (line: Timelines, all: Timelines, atMs: number): TimelineHistory | undefined => {
  const index = line.findIndex(({ chosen, missing }) => (chosen ?? missing) !== undefined)
  if (index < 0) return undefined
  const lineage = lineageOf(line[0]!, all)
  const later = lineage.slice(0, lineage.indexOf(line[index]!))
  const mayHaveExpired = later.some((one) => isGivenUp(one) || (mayHavePoint(one) && one.first!.sequence > 1))
  return mayHaveExpired && atMs > line[index]!.head!.timeMs ? undefined : line[index]
}

/** Returns whether the journal ends before entry `next`, although there is a pack with at least the number `pack`. */
const endsBeforePack = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  next: number,
  pack: number
): Effect.fn.Return<boolean, StoreError> {
  let hasLater = false
  yield* forEachObject(store, keyOf(timeline, "packs"), pack, (name) => {
    hasLater = sequenceOfPack(name) !== undefined
    return hasLater && "stop"
  })
  return hasLater && (yield* listEntries(store, timeline, "journal", next)).length === 0
})

/**
 * A pack is numbered after the newest entry, so it can prove that the end of the journal is lost. If only the last entry
 * is lost and had no spare, its pack looks like an unfinished upload, and adds a warning.
 */
const missingAfter = Effect.fnUntraced(function* (
  store: ObjectStore,
  { id, head }: TimelineHistory,
  warnings: Array<ArchiveReason>
): Effect.fn.Return<number | undefined, StoreError> {
  const next = (head?.sequence ?? 0) + 1
  if (!(yield* endsBeforePack(store, id, next, next))) return undefined
  if (yield* endsBeforePack(store, id, next, next + 1)) return next
  if ((yield* listEntryCopies(store, spareOf(id), "journal", next - 1)).length === 0)
    warnings.push({ _tag: "later-upload", entry: next })
  return undefined
})

/** Returns a timeline without points whose notice or packs show that it has continued `found`, as in an incomplete copy. */
const lostSuccessor = Effect.fnUntraced(function* (
  store: ObjectStore,
  all: Timelines,
  found: TimelineHistory
): Effect.fn.Return<string | undefined, StoreError> {
  const isLost = (id: string) => !all.some((one) => one.id === id && (mayHavePoint(one) || isGivenUp(one)))
  const mayFollow = (one: TimelineHistory) =>
    one.parent === found.id || (one.isUnreadable && !lineageOf(found, all).includes(one))
  for (const one of all.filter(mayFollow))
    if (isLost(one.id) && (yield* missingAfter(store, one, [])) !== undefined) return one.id
  return activeNotices(found).find(({ kind, by }) => kind === "replaced" && isLost(by))?.by
})

const behindWarnings = (catalog: Catalog): ReadonlyArray<ArchiveReason> => {
  const names = new Map(catalog.state.topics.map(({ topicId, name }) => [topicId, name]))
  const all = catalog.logs.flatMap(({ topicId, partition, behindSinceMs: ms }): ReadonlyArray<ArchiveReason> => {
    if (ms === undefined) return []
    return [
      {
        _tag: "partition-behind",
        topic: names.get(topicId) ?? topicId,
        partition,
        since: ms === 0 ? null : timeText(ms)
      }
    ]
  })
  const more = all.length - WARNINGS_MAX
  return more > 1 ? [...all.slice(0, WARNINGS_MAX), { _tag: "more-partitions-behind", count: more }] : all
}

/** Earlier releases let operators delete an old timeline, or copy only the newest one. */
const absentTimelineWarnings = ({ logs }: Catalog, all: Timelines): ReadonlyArray<ArchiveReason> => {
  const isAbsent = (id: string | undefined): id is string => id !== undefined && !all.some((one) => one.id === id)
  if (!all.some(({ parent }) => isAbsent(parent))) return []
  const absent = new Set(logs.flatMap(({ extents }) => extents.map(({ timeline }) => timeline).filter(isAbsent)))
  return [...absent].map((id) => ({ _tag: "timeline-absent", timeline: id }))
}

const chooseTimeline = Effect.fnUntraced(function* (
  store: ObjectStore,
  { atMs = NEWEST, timeline }: PointRequest
): Effect.fn.Return<
  { found: TimelineHistory; all: Timelines; warnings: Array<ArchiveReason> },
  ArchiveError | StoreError
> {
  const all = yield* readHistories(store, atMs)
  const usable = all.map((one) => (isGivenUp(one) ? withoutPoints(one) : one))
  const named =
    timeline === undefined
      ? yield* Effect.forEach(usable, (one) => withMove(store, usable, one))
      : all.filter(({ id }) => id === timeline)
  if (named.length === 0) return yield* rejected(store, `has no timeline ${timeline}. It has ${describe(all)}.`)
  if (named.every(hasExpired))
    return yield* rejected(store, `no longer has timeline ${named[0]!.id}, which has expired. It has ${describe(all)}.`)
  // The cluster's clock may have been ahead of this one.
  const nowMs = yield* Clock.currentTimeMillis
  if (atMs !== NEWEST && atMs > Math.max(nowMs, ...all.map(({ head }) => head?.timeMs ?? 0))) {
    const advice = `It is now ${timeText(nowMs)}. Check the time zone, or omit the time for the newest point.`
    return yield* rejected(store, `has no point for ${timeText(atMs)}, which is in the future. ${advice}`)
  }
  const line = singleLine(named)
  if (line === undefined) {
    const problem = all.some(({ isUnreadable }) => isUnreadable)
      ? "has lost the document that says which timeline continues which"
      : "has timelines of clusters that did not follow one another"
    return yield* rejected(store, `${problem}: ${describe(all)}. Choose one with ${TIMELINE_FLAG}.`)
  }
  if (line.length === 0) {
    const advice = 'If the cluster is running, wait with "archive sync".'
    return yield* rejected(store, `has no restore point yet, because the first upload has not finished. ${advice}`)
  }
  const found = timelineAt(line, named, atMs)
  if (found === undefined) {
    const problem = `has no point for ${timeText(atMs)}, which has expired or is before the oldest point`
    return yield* rejected(store, `${problem}. Choose a time within ${describe(line)}.`)
  }
  const sinceMs = found.head!.timeMs
  const lost = timeline === undefined && atMs > sinceMs ? yield* lostSuccessor(store, all, found) : undefined
  if (lost !== undefined) {
    const advice = `Use a complete copy. To restore the point before them, set ${TIMELINE_FLAG} to ${found.id}`
    return yield* damaged(store, keyOf(lost, "journal"), `lacks the points that follow timeline ${found.id}. ${advice}`)
  }
  const warnings = named
    .filter((one) => !isGivenUp(one))
    .filter(({ chosen, first }) => chosen === undefined && (first?.timeMs ?? sinceMs + 1) <= atMs)
    .filter(({ parent, head }) => parent === found.id || (head?.timeMs ?? 0) > sinceMs)
    .map(
      (one): ArchiveReason => ({
        _tag: "later-timeline-empty",
        timeline: one.id,
        advice: mayHavePoint(one) ? undefined : retireAdvice(store, one.id)
      })
    )
  for (const one of timeline === undefined ? all : [])
    if (stateOf(one) === "retired" && (one.chosen?.timeMs ?? 0) > sinceMs)
      warnings.push({ _tag: "later-timeline-retired", timeline: one.id })
  for (const { id, isUnreadable } of all)
    if (isUnreadable)
      warnings.push({
        _tag: "object-damaged",
        key: TIMELINES + id,
        detail: damaged(store, TIMELINES + id, "has no intact copy").message
      })
  if (found.note !== undefined && named.some((one) => one.id === found.parent && !isGivenUp(one)))
    warnings.push({ _tag: "parent-timeline-replaced", timeline: found.id, parent: found.parent, detail: found.note })
  return { found, all, warnings }
})

export const choosePoint: (
  store: ObjectStore,
  request: PointRequest
) => Effect.Effect<ChosenPoint, ArchiveError | StoreError> = Effect.fnUntraced(
  function* (store: ObjectStore, request: PointRequest) {
    const { atMs = NEWEST, skipsDamaged = false } = request
    const { found, all, warnings } = yield* chooseTimeline(store, request)
    const { id: timeline, chosen: name, consistent, head } = found
    const missing = found.missing ?? (atMs > head!.timeMs ? yield* missingAfter(store, found, warnings) : undefined)
    if (name === undefined || (missing !== undefined && !skipsDamaged)) {
      const advice = name
        ? `. To use the point before it, set ${TIME_FLAG} to ${timeText(name.timeMs)}, or add ${SKIP_FLAG}`
        : ""
      return yield* damaged(store, keyOf(timeline, "journal"), `lacks entry ${missing}${advice}`)
    }
    if (missing !== undefined) warnings.push({ _tag: "entries-skipped", entries: [{ first: missing, last: missing }] })
    const time = timeText(name.timeMs)
    if (name.kind === "partial") {
      const other = consistent ? `, or to ${timeText(consistent.timeMs)} for the last consistent point` : ""
      if (atMs !== name.timeMs)
        return yield* rejected(
          store,
          `has a point that ${PARTIAL_RISK}. Set ${TIME_FLAG} to ${time} to accept it${other}.`
        )
      warnings.push({ _tag: "point-partial", time })
    }
    const { catalog, ...skipped } = yield* Effect.mapError(loadPoint(store, timeline, name, skipsDamaged), (error) => {
      const message = `${error.message} The point of ${time} cannot be read. Try an earlier time with ${TIME_FLAG}.`
      return error.reason === "damaged" ? new ArchiveError({ reason: "damaged", message }) : error
    })
    warnings.push(...absentTimelineWarnings(catalog, all))
    return { timeline, name, catalog, ...warned([...warnings, ...reasonsOf(skipped), ...behindWarnings(catalog)]) }
  },
  // The sweeper may have deleted an object between its listing and its use.
  (choose) => Effect.retry(choose, { times: 2, while: ({ reason }) => reason === "damaged" })
)
