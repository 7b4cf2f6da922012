/**
 * Lists what an archive has and a restore will lack, with the command that brings it (docs/internals/restore.md).
 *
 * Two searches run in turn. The first gives the last point of every topic a `Verdict`, newest first. The second looks
 * below the start offsets of the result and of those points, and ends with a `Deletion` for each.
 *
 * - A point that adds nothing to the result and to the omissions before it is not listed.
 * - A point that cannot be read makes its search incomplete, and does not stop the restore. An unavailable store does.
 * - Each search reads at most `OPTIONAL_CATALOGS_MAX` catalogs, apart from those at which timelines begin and end.
 */

import { isGivenUp } from "@chronik-effect/core/archive/Expiry.ts"
import type { EntryName } from "@chronik-effect/core/archive/Names.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Flags } from "@chronik-effect/core/text/Command.ts"
import { localCommand } from "@chronik-effect/platform/terminal/LocalCommand.ts"
import { Effect } from "effect"
import type { ArchiveError } from "../archive/Documents.ts"
import { listEntries } from "../archive/Journal.ts"
import { isDefaultAt, readHistories, timeText } from "../archive/Points.ts"
import type { Timelines } from "../archive/TimelineChoice.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { catalogAt, type FoundTopic, OPTIONAL_CATALOGS_MAX, recordedTopics } from "./DeletedTopics.ts"
import { commonEnds, countMissing, type Holding, Holdings, partOf, type Summary, sumOf } from "./Holdings.ts"
import type { Point } from "./Point.ts"

type Reading<A> = Effect.fn.Return<A, ArchiveError | StoreError>

/** Leaves room for a suffix within the 249 characters of a topic's name. */
const NAME_LENGTH_MAX = 200

/** `time` and `timeline` name the point that has the records, and `command` restores the topic from it. */
export type LeftRecords = {
  readonly topic: string
  /** The number of offsets that the result lacks. Null if the point was not read. */
  readonly records: number | null
  readonly time: string
  readonly timeline: string
  readonly command: string
}

/** Something that the archive has, but the result will lack. */
export type LeftOut =
  /** The topic has taken records after the restored point. */
  | ({ readonly _tag: "later-records" } & LeftRecords)
  /** The topic was deleted after those records. */
  | ({ readonly _tag: "later-points" } & LeftRecords)
  /** Another cluster had the topic with other records. */
  | ({ readonly _tag: "later-timeline" } & LeftRecords)
  /** The result has no topic of this name. */
  | ({ readonly _tag: "absent-topic" } & LeftRecords)
  /** The result has another topic of this name. */
  | ({ readonly _tag: "recreated-topic" } & LeftRecords)
  /** The named point has `available` of the records. Other points have the rest. */
  | ({ readonly _tag: "deleted-records"; readonly available: number } & LeftRecords)
  | { readonly _tag: "later-user"; readonly user: string; readonly time: string }

export type Search = "later-records" | "earlier-records" | "deleted-topics"

export interface Restored {
  /** A point, and the names of the topics that come from it. */
  readonly parts: ReadonlyArray<{ readonly point: Point; readonly names: ReadonlyArray<string> }>
  /** What the operator has asked for: the named topics, all topics, or also the users. */
  readonly scope: "named" | "topics" | "cluster"
}

/** A topic as of one point. */
interface Version {
  readonly summary: Summary
  readonly holding: Holding
}

type Place = Omit<FoundTopic, "topicId">

/** Returns the flags that choose a point. They name its timeline only if the time, or the `named` one, would not. */
export const flagsFor = (all: Timelines, { timeline, lastPoint: { timeMs } }: Place, named?: string): Flags => {
  const isChosen = named === undefined ? isDefaultAt(all, timeline, timeMs) : named === timeline
  return { "--timeline": !isChosen && timeline, "--at": timeText(timeMs) }
}

/** Returns the command that restores a topic from one of its points. If its name `isTaken`, the topic gets another one. */
export const restoreCommand = (store: ObjectStore, all: Timelines, place: Place, isTaken: boolean): string => {
  const target = isTaken ? `=${place.name.slice(0, NAME_LENGTH_MAX)}-${place.lastPoint.timeMs}` : ""
  return localCommand("restore", store.location, { "--topic": place.name + target }, flagsFor(all, place))
}

/** The omission that a topic's last point is, or `covered` if it has no record that is not known yet. */
type Verdict = Exclude<LeftOut["_tag"], "deleted-records" | "later-user"> | "covered"

const isVersionOf = (topic: FoundTopic, { summary, holding }: Version): boolean =>
  summary.timeline === topic.timeline && holding.topicId === topic.topicId

/** What earlier points have of the records that retention or a user has deleted from a topic. */
type Deletion =
  /** No point has such a record that is not known yet. */
  | { readonly _tag: "None" }
  /** The timeline has had `deleted`, of which `records` are not known yet. `point` has `available` of those. */
  | {
      readonly _tag: "Found"
      readonly deleted: Holding
      readonly records: number
      readonly point: EntryName
      readonly available: number
    }
  /** A point cannot be read, or the search has read enough. */
  | { readonly _tag: "Unknown" }

class Finder {
  readonly omissions: Array<LeftOut> = []
  readonly incomplete = new Set<Search>()
  readonly #store: ObjectStore
  readonly #all: Timelines
  readonly #holdings: Holdings
  readonly #results = new Map<string, Version>()
  /** By name, what the result and the omissions so far have. Invariant: each list starts with the result's topic, if any. */
  readonly #known = new Map<string, ReadonlyArray<Holding>>()
  #catalogsLeft = 0

  constructor(store: ObjectStore, all: Timelines) {
    this.#store = store
    this.#all = all
    this.#holdings = new Holdings(store, all)
  }

  *run({ parts, scope }: Restored): Reading<void> {
    for (const { point, names } of parts) {
      const summary = this.#holdings.add(point)
      for (const topic of names.flatMap((name) => summary.topics.get(name) ?? [])) {
        const holding = yield* this.#holdings.trace(summary, topic)
        this.#results.set(topic.name, { summary, holding })
        this.#known.set(topic.name, [holding])
      }
    }
    const versions = [...this.#results.values()]
    this.#catalogsLeft = OPTIONAL_CATALOGS_MAX
    for (const topic of yield* this.#lastPoints(parts, scope)) {
      if (scope === "named" && !this.#results.has(topic.name)) continue
      const last = yield* this.#addTopic(topic)
      if (last !== undefined) versions.push(last)
    }
    // A topic's earlier points can only add the records below its start offsets.
    this.#catalogsLeft = OPTIONAL_CATALOGS_MAX
    for (const version of versions.toSorted((a, b) => sumOf(b.holding.starts) - sumOf(a.holding.starts)))
      yield* this.#addDeleted(version)
  }

  /** Returns the last point of every topic, newest first. */
  *#lastPoints(parts: Restored["parts"], scope: Restored["scope"]): Reading<ReadonlyArray<FoundTopic>> {
    const found: Array<FoundTopic> = []
    for (const history of this.#all) {
      const { id: timeline, newest: name } = history
      const own = parts.filter(({ point }) => point.timeline === timeline)
      if (name === undefined) continue
      // A retired timeline matters only to an operator who restores from it.
      if (own.length === 0 && isGivenUp(history)) continue
      const loaded = own.find(({ point }) => point.name.id === name.id)?.point.catalog
      const catalog = loaded ?? (yield* catalogAt(this.#store, timeline, name))
      if (catalog === undefined) {
        this.incomplete.add("later-records")
        continue
      }
      const { users } = this.#holdings.add({ timeline, name, catalog })
      if (scope === "cluster") this.#addUsers(users, name, parts[0]!.point)
      const { topics, isComplete } = yield* recordedTopics(this.#store, { timeline, name, catalog })
      const ids = new Set(topics.map(({ topicId }) => topicId))
      // An older format may not have recorded that a restored topic was deleted, so its last point is unknown.
      const isUnrecorded = ({ summary, holding }: Version) => summary.timeline === timeline && !ids.has(holding.topicId)
      if ([...this.#results.values()].some(isUnrecorded)) this.incomplete.add("later-records")
      if (!isComplete && scope !== "named") this.incomplete.add("deleted-topics")
      found.push(...topics)
    }
    return found.sort((a, b) => b.lastPoint.timeMs - a.lastPoint.timeMs)
  }

  #addUsers(users: ReadonlyArray<string>, { timeMs }: EntryName, point: Point): void {
    // An earlier point's user may have been removed on purpose.
    if (timeMs <= point.name.timeMs) return
    const known = new Set(this.#holdings.add(point).users)
    for (const omission of this.omissions) if (omission._tag === "later-user") known.add(omission.user)
    for (const user of users)
      if (!known.has(user)) this.omissions.push({ _tag: "later-user", user, time: timeText(timeMs) })
  }

  /** Returns undefined if the point cannot be read, or if the search has read enough. */
  *#read(timeline: string, name: EntryName): Reading<Summary | undefined> {
    if (this.#holdings.known(timeline, name) === undefined && this.#catalogsLeft-- <= 0) return undefined
    return yield* this.#holdings.at(timeline, name)
  }

  /** A topic's record has only the number and the time of its last point, so a listing must supply the name. */
  *#readLast({ timeline, lastPoint }: FoundTopic): Reading<Summary | undefined> {
    const { sequence, timeMs } = lastPoint
    const known = this.#holdings.known(timeline, lastPoint)
    if (known !== undefined) return known
    if (this.#catalogsLeft <= 0) return undefined
    for (const folder of ["journal", "checkpoints"] as const) {
      const names = yield* listEntries(this.#store, timeline, folder, sequence, sequence)
      const name = names.find((one) => one.timeMs === timeMs && one.kind !== "progress")
      if (name !== undefined) return yield* this.#read(timeline, name)
    }
    return undefined
  }

  *#lastVersion(topic: FoundTopic): Reading<Version | undefined> {
    const summary = yield* this.#readLast(topic)
    const ranges = summary?.topics.get(topic.name)
    if (summary === undefined || ranges === undefined) return undefined
    return { summary, holding: yield* this.#holdings.trace(summary, ranges) }
  }

  #fieldsOf(topic: Place): Omit<LeftRecords, "records"> {
    const { name, timeline, lastPoint } = topic
    const command = restoreCommand(this.#store, this.#all, topic, this.#known.has(name))
    return { topic: name, time: timeText(lastPoint.timeMs), timeline, command }
  }

  #remember(name: string, holdings: ReadonlyArray<Holding>): void {
    this.#known.set(name, [...(this.#known.get(name) ?? []), ...holdings])
  }

  /** `source` is what the topic's last point has of it, unless that point was not read. */
  #verdictOf(topic: FoundTopic, source: Holding | undefined): Verdict {
    const result = this.#results.get(topic.name)
    const known = this.#known.get(topic.name)
    assert(result === undefined || known?.[0] === result.holding, "the result's records must count as known")
    // The first topic of a name is news even if it is empty.
    if (source !== undefined && known !== undefined && countMissing(source, known) === 0) return "covered"
    if (result === undefined) return "absent-topic"
    if (isVersionOf(topic, result)) {
      const isDeleted = topic.lastPoint.sequence !== this.#all.find(({ id }) => id === topic.timeline)!.newest!.sequence
      return isDeleted ? "later-points" : "later-records"
    }
    // Within a timeline, another id is another topic. A restore changes the id, so elsewhere it may be the same one.
    if (source === undefined) return result.summary.timeline === topic.timeline ? "recreated-topic" : "later-timeline"
    return commonEnds(source, result.holding) === undefined ? "recreated-topic" : "later-timeline"
  }

  /** Adds what a topic's last point has, and returns that version unless it is the result's, or was not read. */
  *#addTopic(topic: FoundTopic): Reading<Version | undefined> {
    const { name, lastPoint } = topic
    const result = this.#results.get(name)
    const isRestored = result !== undefined && isVersionOf(topic, result)
    if (isRestored && lastPoint.sequence <= result.summary.name.sequence) return undefined
    const last = yield* this.#lastVersion(topic)
    const source = last?.holding
    // Even a point that seems covered may have more, if the two share fewer records than their catalogs suggest.
    if (source === undefined || (result !== undefined && commonEnds(source, result.holding)?.isExact === false))
      this.incomplete.add("later-records")
    const verdict = this.#verdictOf(topic, source)
    if (verdict === "covered") return last
    // The count says what the command brings, so it includes the records that earlier omissions have too.
    const records = source === undefined ? null : countMissing(source, result ? [result.holding] : [])
    this.omissions.push({ _tag: verdict, ...this.#fieldsOf(topic), records })
    this.#remember(name, source === undefined ? [] : [source])
    return last
  }

  /**
   * Returns the last point from `low` on for which `holds`, and the next one if the search has got that far. It tries the
   * cheapest points first: those that have been read, then checkpoints.
   */
  *#bisect(low: Summary, high: Summary, holds: (summary: Summary) => boolean): Reading<readonly [Summary, Summary?]> {
    assert(holds(low), "a search that ends early must still have a point to return")
    const { timeline } = low
    const read = this.#holdings.between(low, high)
    low = read.findLast(holds) ?? low
    high = read.find((one) => !holds(one)) ?? high
    for (const folder of ["checkpoints", "journal"] as const) {
      if (low.name.sequence + 1 === high.name.sequence) break
      if (this.#catalogsLeft <= 0) return [low]
      const listed = yield* listEntries(this.#store, timeline, folder, low.name.sequence + 1, high.name.sequence - 1)
      for (let names = listed.filter(({ kind }) => kind !== "progress"); names.length > 0;) {
        const index = names.length >> 1
        const middle = yield* this.#read(timeline, names[index]!)
        if (middle === undefined) return [low]
        if (holds(middle)) [low, names] = [middle, names.slice(index + 1)]
        else [high, names] = [middle, names.slice(0, index)]
      }
    }
    return [low, high]
  }

  /** Finds the last point with the middle one of the deleted records, and so a large deletion among retention's small ones. */
  *#findDeletion({ summary, holding }: Version): Reading<Deletion> {
    const { name, topicId } = holding
    const { timeline } = summary
    const known = [...this.#known.get(name)!]
    const rangesIn = ({ topics }: Summary) => (topics.get(name)?.topicId === topicId ? topics.get(name) : undefined)
    const deletedSince = (one?: Summary): Holding => partOf(holding, one && rangesIn(one)?.starts, holding.starts)
    const countSince = (one?: Summary): number => countMissing(deletedSince(one), known)
    // Most topics have deleted nothing, and need no request.
    if (countSince() === 0) return { _tag: "None" }
    const first = yield* this.#holdings.at(timeline, this.#all.find(({ id }) => id === timeline)!.oldest)
    if (first === undefined) return { _tag: "Unknown" }
    for (let count = countSince(first); count > 0; count = countSince(first)) {
      const [last, next] = yield* this.#bisect(first, summary, (one) => 2 * countSince(one) >= count)
      const ends = rangesIn(last)?.ends
      // No point has the offsets that were deleted before they were archived, or before the topic was restored.
      if (next !== undefined) known.push(partOf(holding, ends, rangesIn(next)?.starts))
      const records = countSince(first)
      const available = countMissing(partOf(deletedSince(), rangesIn(last)?.starts, ends), known)
      if (available > 0) return { _tag: "Found", deleted: deletedSince(first), records, point: last.name, available }
      // This round has ruled nothing out, so the next one would be the same.
      if (records === count) return { _tag: "Unknown" }
    }
    return { _tag: "None" }
  }

  *#addDeleted(version: Version): Reading<void> {
    const deletion = yield* this.#findDeletion(version)
    if (deletion._tag === "Unknown") this.incomplete.add("earlier-records")
    if (deletion._tag !== "Found") return
    const { deleted, records, point, available } = deletion
    const fields = this.#fieldsOf({ name: deleted.name, timeline: version.summary.timeline, lastPoint: point })
    this.omissions.push({ _tag: "deleted-records", ...fields, records, available })
    this.#remember(deleted.name, [deleted])
  }
}

export const findOmissions = Effect.fnUntraced(function* (
  store: ObjectStore,
  restored: Restored
): Reading<{ readonly omissions: ReadonlyArray<LeftOut>; readonly incomplete: ReadonlyArray<Search> }> {
  const finder = new Finder(store, yield* readHistories(store))
  yield* finder.run(restored)
  return { omissions: finder.omissions, incomplete: [...finder.incomplete] }
})
