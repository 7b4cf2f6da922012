/** Reads the timelines of an archive, and describes those among which an operator must choose. */

import { type Catalog, endOffsetOf } from "@chronik-effect/core/archive/Catalog.ts"
import { hasExpired, isGivenUp } from "@chronik-effect/core/archive/Expiry.ts"
import type { LastWrite } from "@chronik-effect/core/archive/Format.ts"
import type { EntryName } from "@chronik-effect/core/archive/Names.ts"
import type { Notice } from "@chronik-effect/core/archive/Notices.ts"
import { takesWrites } from "@chronik-effect/core/archive/Writes.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { DateTime, Effect } from "effect"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { listText } from "./DamageText.ts"
import { ArchiveError } from "./Documents.ts"
import { type History, readHistory } from "./History.ts"
import { ifIntact, loadCatalog, readTimelines } from "./Journal.ts"
import type { FoundTimeline } from "./TimelineDocuments.ts"
import { readLastWrite, readNotices } from "./TimelineFacts.ts"

type Reading<A> = Effect.fn.Return<A, ArchiveError | StoreError>

export interface TimelineHistory extends FoundTimeline, History {
  readonly notices: ReadonlyArray<Notice>
  /** That of the newest point. It is read only if the timeline has a `start`, or is one of several. */
  readonly lastWrite?: LastWrite | undefined
}

export type Timelines = ReadonlyArray<TimelineHistory>

export const timeText = (ms: number): string => DateTime.formatIso(DateTime.makeUnsafe(ms))

const summaryOf = ({ id, clusterId, parent, origin, oldest, newest }: TimelineHistory): string => {
  const range = oldest && newest ? `${timeText(oldest.timeMs)} to ${timeText(newest.timeMs)}` : "no point"
  const descent = `, continues ${parent}${origin === undefined ? "" : ` after a ${origin}`}`
  return `${id} (cluster ${clusterId}, ${range}${parent === undefined ? "" : descent})`
}

export const describe = (timelines: Timelines): string => timelines.map(summaryOf).join("; ")

/** The head stays, because it decides which notices apply. */
const withoutPoints = ({ newest: _n, chosen: _c, missing: _m, ...rest }: TimelineHistory): TimelineHistory => ({
  ...rest,
  first: undefined,
  oldest: undefined
})

/** Returns the timelines as a restore sees them that names none. */
export const withoutRetired = (all: Timelines): Timelines =>
  all.map((one) => (isGivenUp(one) ? withoutPoints(one) : one))

/** Returns the timelines, oldest first. Fails if the location is no archive. */
export const readHistories = Effect.fnUntraced(function* (
  store: ObjectStore,
  atMs: number = Number.POSITIVE_INFINITY
): Reading<Timelines> {
  const timelines = yield* readTimelines(store)
  if (timelines.length === 0) {
    const isBackup = (yield* store.list("", "manifest")).objects.some(({ key }) => key === "manifest.json")
    return yield* new ArchiveError({
      _tag: isBackup ? "archive-is-backup" : "archive-missing",
      location: store.location
    })
  }
  const read = Effect.fnUntraced(function* (one: FoundTimeline): Reading<TimelineHistory> {
    const found = { ...one, ...(yield* readHistory(store, one.id, atMs)), notices: yield* readNotices(store, one.id) }
    if (hasExpired(found)) return withoutPoints(found)
    const isAlone = one.start === undefined && timelines.length === 1
    return isAlone ? found : { ...found, lastWrite: yield* readLastWrite(store, one.id, found) }
  })
  const histories = yield* Effect.forEach(timelines, read, { concurrency: 4 })
  const startOf = (one: TimelineHistory): number => one.first?.timeMs ?? (hasExpired(one) ? 0 : Number.MAX_VALUE)
  return histories.sort((a, b) => startOf(a) - startOf(b))
})

/** Counts offsets, which is more than the records if a topic has transactions or is compacted. */
const topicsText = (catalog: Catalog): string => {
  const logs = Map.groupBy(catalog.logs, ({ topicId }) => topicId)
  const topics = catalog.state.topics.filter(takesWrites).map(({ name, topicId }) => ({
    name,
    count: (logs.get(topicId) ?? []).reduce((sum, log) => sum + endOffsetOf(log) - log.startOffset, 0)
  }))
  const texts = topics
    .toSorted((a, b) => b.count - a.count)
    .map((one) => `${one.name} (${plural(one.count, "offset")})`)
  return texts.length === 0 ? "no topic" : listText(texts)
}

/** Without this, an operator who is looking for a deleted topic would choose the other cluster's timeline. */
const deletionsText = ({ deletions }: Catalog, oldest: EntryName | undefined): string => {
  const kept = (deletions?.topics ?? []).filter(({ lastPoint }) => lastPoint.sequence >= (oldest?.sequence ?? 0))
  const names = [...new Set(kept.toReversed().map(({ name }) => name))]
  return names.length === 0 ? "" : ` Its earlier points have what was deleted: ${listText(names)}.`
}

const holdingOf = Effect.fnUntraced(function* (
  store: ObjectStore,
  { id, oldest }: TimelineHistory,
  newest: EntryName
): Reading<string> {
  const { catalog } = (yield* ifIntact(loadCatalog(store, id, newest))) ?? {}
  if (catalog === undefined) return `The newest point of timeline ${id} cannot be read.`
  const { lastWrite } = catalog
  const holds = `Timeline ${id} has ${topicsText(catalog)}`
  const deleted = deletionsText(catalog, oldest)
  if (lastWrite === undefined) return `${holds}.${deleted}`
  // The stored time may follow another cluster's clock.
  const writeMs = Math.min(lastWrite.timeMs, newest.timeMs)
  const writes = lastWrite.sequence === 0 ? "took no writes" : `took its last write at ${timeText(writeMs)}`
  return `${holds}, and ${writes}.${deleted}`
})

/** Fails with one line for each of the rivals. */
export const askForTimeline = Effect.fnUntraced(function* (
  store: ObjectStore,
  all: Timelines,
  rivals: Timelines
): Reading<never> {
  const lines = [
    all.some(({ isUnreadable }) => isUnreadable)
      ? "has lost the document that says which timeline continues which."
      : "has timelines of clusters that did not follow one another."
  ]
  for (const one of rivals) {
    const { id, clusterId, oldest, newest } = one
    if (newest === undefined) lines.push(`Timeline ${id} has no point yet.`)
    else
      lines.push(
        `${yield* holdingOf(store, one, newest)} Its cluster ${clusterId} has points from ${timeText(oldest!.timeMs)} to ${timeText(newest.timeMs)}.`
      )
  }
  const timelines = rivals.map(({ id }) => id)
  return yield* new ArchiveError({
    _tag: "timeline-ambiguous",
    location: store.location,
    timelines,
    detail: lines.join("\n")
  })
})
