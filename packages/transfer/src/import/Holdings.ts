/**
 * Compares what the points of an archive hold, from their catalogs. Two topics have the same record at an offset if both
 * descend from one topic that already had that offset. A count of offsets is an upper bound for the records.
 *
 * Invariant: a topic shares no offset beyond its own ends with any other, even if the catalogs contradict each other.
 */
import { type Catalog, endOffsetOf } from "@chronik-effect/core/archive/Catalog.ts"
import { isRestorable } from "@chronik-effect/core/archive/Deletions.ts"
import type { DeletedTopic } from "@chronik-effect/core/archive/Format.ts"
import { type EntryName, parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import { isAttempt, lineageOf } from "@chronik-effect/core/archive/Succession.ts"
import { endsOf } from "@chronik-effect/core/archive/Writes.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Effect } from "effect"
import type { ArchiveError } from "../archive/Documents.ts"
import type { TimelineHistory, Timelines } from "../archive/TimelineChoice.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { catalogAt } from "./DeletedTopics.ts"
import type { Point } from "./Point.ts"
import { logsOf } from "./RestoreLogs.ts"

type Reading<A> = Effect.fn.Return<A, ArchiveError | StoreError>

/** By partition. */
type Offsets = ReadonlyArray<number>

export interface TopicRanges {
  readonly name: string
  readonly topicId: string
  readonly starts: Offsets
  readonly ends: Offsets
}

/** A catalog without its extents, so that many fit in memory. */
export interface Summary {
  readonly timeline: string
  readonly name: EntryName
  /** The topics that can be restored, by name. */
  readonly topics: ReadonlyMap<string, TopicRanges>
  readonly deleted: ReadonlyArray<DeletedTopic>
  readonly users: ReadonlyArray<string>
  readonly endsChecksum: number
}

/** A topic from which another one has all records below `ends`. Unless `isExact`, it may have fewer. */
interface Origin {
  readonly key: string
  readonly ends: Offsets
  readonly isExact: boolean
}

/** A topic as of one point. Its origins start with the topic itself. */
export interface Holding extends TopicRanges {
  readonly origins: ReadonlyArray<Origin>
}

export const sumOf = (offsets: Offsets): number => offsets.reduce((sum, offset) => sum + offset, 0)

const lower = (a: Offsets, b: Offsets): Offsets => a.map((offset, partition) => Math.min(offset, b[partition] ?? 0))

/** Returns the offsets below which both have the same records, or undefined if they are unrelated. */
export const commonEnds = (a: Holding, b: Holding): Omit<Origin, "key"> | undefined => {
  for (const ours of a.origins) {
    const theirs = b.origins.find(({ key }) => key === ours.key)
    // An inexact end is only an upper bound, so the real one may be below the other topic's too.
    if (theirs !== undefined) return { ends: lower(ours.ends, theirs.ends), isExact: ours.isExact && theirs.isExact }
  }
  return undefined
}

/** Returns the offsets from `starts` to `ends` of the same topic. Its earlier points may have had fewer partitions. */
export const partOf = (holding: Holding, starts: Offsets = [], ends: Offsets = []): Holding => ({
  ...holding,
  starts: holding.ends.map((_, partition) => starts[partition] ?? 0),
  ends: lower(holding.ends, ends),
  origins: holding.origins.map((origin) => ({ ...origin, ends: lower(origin.ends, ends) }))
})

/** Counts the offsets of `source` that none of the `others` has. */
export const countMissing = (source: Holding, others: ReadonlyArray<Holding>): number => {
  const isWithin = ({ ends }: Origin): boolean => ends.every((end, partition) => end <= source.ends[partition]!)
  assert(source.origins.every(isWithin), "a topic must share only the offsets that it has reached")
  const related = others.map((one) => ({ starts: one.starts, ends: commonEnds(source, one)?.ends ?? [] }))
  const missingIn = (end: number, partition: number): number => {
    const ranges = related.map(({ starts, ends }) => [starts[partition] ?? 0, ends[partition] ?? 0] as const)
    let next = source.starts[partition]!
    let count = 0
    for (const [from, to] of ranges.filter(([from, to]) => from < to).sort((a, b) => a[0] - b[0])) {
      count += Math.max(0, from - next)
      next = Math.max(next, to)
    }
    return count + Math.max(0, end - next)
  }
  return sumOf(source.ends.map(missingIn))
}

const summaryOf = (timeline: string, name: EntryName, catalog: Catalog): Summary => {
  const topics = catalog.state.topics.filter(isRestorable).map((topic): TopicRanges => {
    const logs = logsOf(catalog, topic)
    const starts = logs.map(({ startOffset }) => startOffset)
    return { name: topic.name, topicId: topic.topicId, starts, ends: logs.map(endOffsetOf) }
  })
  return {
    timeline,
    name,
    topics: new Map(topics.map((topic) => [topic.name, topic])),
    deleted: catalog.deletions?.topics ?? [],
    users: catalog.state.users.map((user) => user.name),
    endsChecksum: endsOf(catalog)
  }
}

/** What the archive still shows of the records with which a timeline began. */
type Evidence =
  /** The parent's point from which it began. */
  | "base"
  /** Its own oldest point, which it had reached without a write. */
  | "unwritten"
  /** Its own oldest point, which may have later records too. */
  | "upper-bound"
  | "none"

interface Handover {
  readonly evidence: Evidence
  /** The number of the parent's entry from which the timeline began, or 0 if that is unknown. */
  readonly sequence: number
  /** The point that `evidence` names. */
  readonly start: Summary | undefined
  /** A point of the parent from that entry on. It knows the ids that the topics had then. */
  readonly later: Summary | undefined
}

/** Judges a timeline's oldest point as a stand-in for the point from which it began. */
const evidenceIn = (oldest: Summary | undefined, child: TimelineHistory): Evidence => {
  if (oldest === undefined) return "none"
  return isAttempt(child) || oldest.endsChecksum === child.start?.restore?.ends ? "unwritten" : "upper-bound"
}

/** Reads each point at most once. */
export class Holdings {
  readonly #store: ObjectStore
  readonly #all: Timelines
  readonly #summaries = new Map<string, Summary | undefined>()

  constructor(store: ObjectStore, all: Timelines) {
    this.#store = store
    this.#all = all
  }

  add({ timeline, name, catalog }: Point): Summary {
    const key = `${timeline} ${name.sequence}`
    if (this.#summaries.get(key) === undefined) this.#summaries.set(key, summaryOf(timeline, name, catalog))
    return this.#summaries.get(key)!
  }

  known(timeline: string, { sequence }: Pick<EntryName, "sequence">): Summary | undefined {
    return this.#summaries.get(`${timeline} ${sequence}`)
  }

  /** Returns the points after `low` and before `high` that have been read, oldest first. */
  between(low: Summary, high: Summary): ReadonlyArray<Summary> {
    const isBetween = (one: Summary | undefined): one is Summary =>
      one?.timeline === low.timeline && one.name.sequence > low.name.sequence && one.name.sequence < high.name.sequence
    return [...this.#summaries.values()].filter(isBetween).sort((a, b) => a.name.sequence - b.name.sequence)
  }

  /** Returns undefined if the point cannot be read. */
  *at(timeline: string, name: EntryName | undefined): Reading<Summary | undefined> {
    if (name === undefined) return undefined
    const key = `${timeline} ${name.sequence}`
    if (!this.#summaries.has(key)) {
      const catalog = yield* catalogAt(this.#store, timeline, name)
      this.#summaries.set(key, catalog && summaryOf(timeline, name, catalog))
    }
    return this.#summaries.get(key)
  }

  /** `parent` is undefined if the archive lacks it. */
  *#handover(child: TimelineHistory, parent: TimelineHistory | undefined): Reading<Handover> {
    // A repair continues all that its parent had.
    const point = child.origin === "repair" ? parent?.newest : parseEntryName(child.start?.point ?? child.base ?? "")
    const sequence = point?.sequence ?? 0
    const isRetained = parent?.first !== undefined && sequence >= parent.first.sequence
    const base = isRetained ? yield* this.at(parent.id, point) : undefined
    if (base !== undefined) return { evidence: "base", sequence, start: base, later: base }
    // Without that point, the child's oldest one comes closest, and the parent's newest knows the topic's id.
    const start = yield* this.at(child.id, child.oldest)
    const later = parent === undefined ? undefined : yield* this.at(parent.id, parent.newest)
    return { evidence: evidenceIn(start, child), sequence, start, later }
  }

  /** Follows a topic through the restores before its point. A restore keeps its name, and a fork also its id. */
  *trace(summary: Summary, topic: TopicRanges): Reading<Holding> {
    const origins: Array<Origin> = [{ key: `${summary.timeline} ${topic.topicId}`, ends: topic.ends, isExact: true }]
    const lineage = lineageOf(this.#all.find(({ id }) => id === summary.timeline)!, this.#all)
    const ofName = (deleted: ReadonlyArray<DeletedTopic> = []) => deleted.filter(({ name }) => name === topic.name)
    let hasPredecessor = ofName(summary.deleted).length > 0
    let { topicId } = topic
    let isTraced = true
    for (const [index, child] of lineage.entries()) {
      const parentId = child.parent ?? child.start?.restore?.timeline
      if (parentId === undefined) break
      const { evidence, sequence, start, later } = yield* this.#handover(child, lineage[index + 1])
      const deleted = ofName(later?.deleted)
      const ancestor = deleted.find(({ lastPoint }) => lastPoint.sequence >= sequence) ?? later?.topics.get(topic.name)
      // The child has inherited an earlier topic of this name, unless the id shows that it is this one.
      if (hasPredecessor && ancestor?.topicId !== topicId) break
      // The child began without the name, so it has created the topic.
      if (start !== undefined && !start.topics.has(topic.name)) break
      const { ends } = origins.at(-1)!
      const inherited = start?.topics.get(topic.name)?.ends ?? ends
      const isExact = isTraced && (evidence === "base" || evidence === "unwritten")
      topicId = ancestor?.topicId ?? topic.name
      origins.push({ key: `${parentId} ${topicId}`, ends: lower(ends, inherited), isExact })
      hasPredecessor = deleted.some(({ lastPoint }) => lastPoint.sequence < sequence)
      // A timeline that is gone may have deleted the topic and created it again.
      isTraced &&= later !== undefined
    }
    return { ...topic, origins }
  }
}
