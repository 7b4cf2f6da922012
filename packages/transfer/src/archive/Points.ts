/** Chooses the point that has production as it was at a time. It never guesses between rivals, or falls back to older data. */

import type { Catalog } from "@chronik-effect/core/archive/Catalog.ts"
import { activeNotices, hasExpired, holdsAll, isGivenUp, stateOf } from "@chronik-effect/core/archive/Expiry.ts"
import {
  type EntryName,
  keyOf,
  parseEntryName,
  sequenceOfPack,
  spareOf,
  TIMELINES
} from "@chronik-effect/core/archive/Names.ts"
import { isAttempt, lineageOf, mayHavePoint, successionOf } from "@chronik-effect/core/archive/Succession.ts"
import { Clock, Effect } from "effect"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { TIME_FLAG } from "./ArchiveFailure.ts"
import { type ArchiveReason, reasonsOf, SKIP_FLAG, TIMELINE_FLAG, type Warned, warned } from "./ArchiveReason.ts"
import { ArchiveError, damaged, isDamage } from "./Documents.ts"
import { forEachObject, listEntries, listEntryCopies } from "./Journal.ts"
import { loadPoint } from "./LostEntries.ts"
import {
  askForTimeline,
  describe,
  readHistories,
  type TimelineHistory,
  type Timelines,
  timeText,
  withoutRetired
} from "./TimelineChoice.ts"
import { retireAdvice } from "./TimelineFacts.ts"

export { readHistories, type TimelineHistory, timeText }

export interface PointRequest {
  /** Default: the newest point. */
  readonly atMs?: number | undefined
  /** Default: the timeline that was current at the time. */
  readonly timeline?: string | undefined
  /** Whether to pass over entries that have no intact copy, with a warning. */
  readonly skipsDamaged?: boolean | undefined
}

export interface ChosenPoint extends Warned {
  /** The timeline's id. */
  readonly timeline: string
  /** The ids of that timeline and of its ancestors that still have points, newest first. */
  readonly line: ReadonlyArray<string>
  readonly name: EntryName
  readonly catalog: Catalog
}

const WARNINGS_MAX = 20
const NEWEST = Number.POSITIVE_INFINITY

const hasChosen = ({ chosen, missing }: TimelineHistory): boolean => (chosen ?? missing) !== undefined

/** `all` was read for the time. Without `found`, either `rivals` were running then, or no point is left of it. */
const timelineAt = (all: Timelines, atMs: number): { found?: TimelineHistory; rivals?: Timelines } => {
  const beganLater = (one: TimelineHistory): boolean =>
    one.first?.sequence === 1 && mayHavePoint(one) && !hasChosen(one)
  const { line, rivals } = successionOf(all.filter((one) => !beganLater(one)))
  const found = line.find(hasChosen)
  if (found === undefined) return rivals.length > 0 ? { rivals } : {}
  // A later cluster may have been production by then, although its points of that time have expired.
  const [newest = line[0]!] = successionOf(all).line
  const later = lineageOf(newest, all).filter((one) => !lineageOf(found, all).includes(one))
  const mayHaveExpired = line[0] !== found || later.some(isGivenUp)
  return mayHaveExpired && atMs > found.head!.timeMs ? {} : { found }
}

/** Returns whether the time of one of a timeline's points is enough to choose it. */
export const isDefaultAt = (all: Timelines, timeline: string, atMs: number): boolean => {
  const asOfThen = ({ chosen: _, ...one }: TimelineHistory): TimelineHistory =>
    one.oldest !== undefined && one.oldest.timeMs <= atMs ? { ...one, chosen: one.oldest } : one
  return timelineAt(withoutRetired(all).map(asOfThen), atMs).found?.id === timeline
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

/** An operator may have deleted an old timeline, or copied only the newest one. */
const absentTimelineWarnings = ({ logs }: Catalog, all: Timelines): ReadonlyArray<ArchiveReason> => {
  const isAbsent = (id: string | undefined): id is string => id !== undefined && !all.some((one) => one.id === id)
  if (!all.some(({ parent }) => isAbsent(parent))) return []
  const absent = new Set(logs.flatMap(({ extents }) => extents.map(({ timeline }) => timeline).filter(isAbsent)))
  return [...absent].map((id) => ({ _tag: "timeline-absent", timeline: id }))
}

/** Returns what the first timeline lacks of its parent. A complete attempt is no history, so it lacks what its parent does. */
const unrestoredWarnings = ([child, ...ancestors]: Timelines): ReadonlyArray<ArchiveReason> => {
  const [parent] = ancestors
  if (child === undefined || parent === undefined || isGivenUp(parent)) return []
  if (holdsAll(child)) return isAttempt(child) ? unrestoredWarnings(ancestors) : []
  const point = parseEntryName(child.start?.point ?? child.base ?? "")
  if (point === undefined || (parent.newest?.sequence ?? 0) <= point.sequence) return []
  const times = { restored: timeText(point.timeMs), newest: timeText(parent.newest!.timeMs) }
  return [{ _tag: "parent-timeline-unrestored", timeline: child.id, parent: parent.id, ...times }]
}

/** Returns what the chosen timeline leaves out of the others. */
const otherTimelineWarnings = (
  store: ObjectStore,
  all: Timelines,
  found: TimelineHistory,
  atMs: number
): ReadonlyArray<ArchiveReason> => {
  const sinceMs = found.head!.timeMs
  const lineage = lineageOf(found, all)
  const warnings = all.flatMap((one): ReadonlyArray<ArchiveReason> => {
    const { id: timeline, parent, chosen, first, head } = one
    const isLater = (chosen?.timeMs ?? 0) > sinceMs
    if (isGivenUp(one))
      return isLater && stateOf(one) === "retired" ? [{ _tag: "later-timeline-retired", timeline }] : []
    if (isLater) return [{ _tag: isAttempt(one) ? "later-timeline-unwritten" : "later-timeline-superseded", timeline }]
    const hasBegun = (first?.timeMs ?? sinceMs + 1) <= atMs && (parent === found.id || (head?.timeMs ?? 0) > sinceMs)
    if (chosen !== undefined || !hasBegun) return []
    return [
      { _tag: "later-timeline-empty", timeline, advice: mayHavePoint(one) ? undefined : retireAdvice(store, timeline) }
    ]
  })
  const parent = lineage[1]
  if (parent === undefined || isGivenUp(parent)) return warnings
  if (found.note !== undefined)
    return [
      ...warnings,
      { _tag: "parent-timeline-replaced", timeline: found.id, parent: parent.id, detail: found.note }
    ]
  return [...warnings, ...unrestoredWarnings(lineage)]
}

const chooseTimeline = Effect.fnUntraced(function* (
  store: ObjectStore,
  { atMs = NEWEST, timeline }: PointRequest
): Effect.fn.Return<
  { found: TimelineHistory; all: Timelines; warnings: Array<ArchiveReason> },
  ArchiveError | StoreError
> {
  const all = yield* readHistories(store, atMs)
  const named = timeline === undefined ? withoutRetired(all) : all.filter(({ id }) => id === timeline)
  const { location } = store
  if (named.length === 0)
    return yield* new ArchiveError({ _tag: "timeline-unknown", location, timeline: timeline!, detail: describe(all) })
  if (named.every(hasExpired))
    return yield* new ArchiveError({
      _tag: "timeline-expired",
      location,
      timeline: named[0]!.id,
      detail: describe(all)
    })
  // The cluster's clock may have been ahead of this one.
  const nowMs = yield* Clock.currentTimeMillis
  if (atMs !== NEWEST && atMs > Math.max(nowMs, ...all.map(({ head }) => head?.timeMs ?? 0)))
    return yield* new ArchiveError({ _tag: "time-in-future", location, time: timeText(atMs), now: timeText(nowMs) })
  const usable = named.filter(mayHavePoint)
  if (usable.length === 0) return yield* new ArchiveError({ _tag: "no-point-yet", location })
  const { found, rivals } = timeline === undefined ? timelineAt(named, atMs) : { found: usable.find(hasChosen) }
  if (rivals !== undefined) return yield* askForTimeline(store, named, rivals)
  if (found === undefined)
    return yield* new ArchiveError({
      _tag: "time-not-archived",
      location,
      time: timeText(atMs),
      detail: describe(usable)
    })
  const sinceMs = found.head!.timeMs
  const lost = timeline === undefined && atMs > sinceMs ? yield* lostSuccessor(store, all, found) : undefined
  if (lost !== undefined) {
    const advice = `Use a complete copy. To restore the point before them, set ${TIMELINE_FLAG} to ${found.id}`
    return yield* damaged(store, keyOf(lost, "journal"), `lacks the points that follow timeline ${found.id}. ${advice}`)
  }
  const warnings = timeline === undefined ? [...otherTimelineWarnings(store, all, found, atMs)] : []
  for (const { id, isUnreadable } of all)
    if (isUnreadable)
      warnings.push({
        _tag: "object-damaged",
        key: TIMELINES + id,
        detail: damaged(store, TIMELINES + id, "has no intact copy").message
      })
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
      const times = { time, consistentTime: consistent && timeText(consistent.timeMs) }
      if (atMs !== name.timeMs)
        return yield* new ArchiveError({ _tag: "point-needs-consent", location: store.location, timeline, ...times })
      warnings.push({ _tag: "point-partial", time })
    }
    const { catalog, ...skipped } = yield* Effect.mapError(loadPoint(store, timeline, name, skipsDamaged), (error) =>
      isDamage(error) ? new ArchiveError({ _tag: "point-damaged", time, detail: error.message }) : error
    )
    warnings.push(...absentTimelineWarnings(catalog, all))
    // During an outage of the store, a cluster takes writes, but makes no points.
    if (found.next !== undefined && atMs - name.timeMs > (catalog.terms?.lagMaxMs ?? NEWEST))
      warnings.push({ _tag: "time-between-points", time, next: timeText(found.next.timeMs) })
    const line = lineageOf(found, all)
      .filter(mayHavePoint)
      .map(({ id }) => id)
    return {
      timeline,
      line,
      name,
      catalog,
      ...warned([...warnings, ...reasonsOf(skipped), ...behindWarnings(catalog)])
    }
  },
  // The sweeper may have deleted an object between its listing and its use.
  (choose) => Effect.retry(choose, { times: 2, while: isDamage })
)
