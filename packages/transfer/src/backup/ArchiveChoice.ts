/** Chooses the topics that `restore` takes from an archive, and the point of each. */

import { endOffsetOf } from "@chronik-effect/core/archive/Catalog.ts"
import type { ArchivedTopic } from "@chronik-effect/core/archive/ClusterState.ts"
import { isRestorable } from "@chronik-effect/core/archive/Deletions.ts"
import { mirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { flagText } from "@chronik-effect/core/text/Command.ts"
import * as Effect from "effect/Effect"
import { ArchiveError } from "../archive/Documents.ts"
import { readHistory } from "../archive/History.ts"
import { type ChosenPoint, choosePoint, type PointRequest, readHistories, timeText } from "../archive/Points.ts"
import { TransferError } from "../errors/TransferError.ts"
import { partialTopicText, warnOf } from "../import/CopyReason.ts"
import {
  type FoundTopic,
  findMissingTopic,
  findReplacedTopics,
  OPTIONAL_CATALOGS_MAX
} from "../import/DeletedTopics.ts"
import { sumOf } from "../import/Holdings.ts"
import { flagsFor, restoreCommand } from "../import/Omissions.ts"
import type { Point } from "../import/Point.ts"
import { logsOf, pointOfSource, type Target } from "../import/RestoreLogs.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import type { Progress } from "./Progress.ts"
import type { RestoreOptions } from "./RestorePlan.ts"

type Reading<A> = Effect.fn.Return<A, ArchiveError | StoreError>

export interface ArchiveOptions extends RestoreOptions, PointRequest {
  /** Whether to restore a protected topic into a cluster in which every client could read it. */
  readonly allowUnprotected?: boolean
}

/** A topic as of one point. */
interface Version {
  readonly point: ChosenPoint
  readonly topic: ArchivedTopic
}

export interface ChosenTarget extends Target, Version {}

export interface Choice {
  /** The newest point of the targets. */
  readonly point: Point
  readonly targets: ReadonlyArray<ChosenTarget>
}

export interface CheckedChoice extends Choice {
  /** What the operator must correct or decide. A topic that is in doubt has a target all the same, for further checks. */
  readonly obstacles: ReadonlyArray<TransferError | ArchiveError>
}

export const timeOf = ({ name }: Pick<Point, "name">): string => timeText(name.timeMs)

/** Groups the targets by their points. A choice without targets has one empty part. */
export const partsOf = ({ point, targets }: Choice): ReadonlyArray<Choice> =>
  targets.length === 0
    ? [{ point, targets }]
    : Array.from(
        Map.groupBy(targets, (target) => target.point),
        ([point, targets]) => ({ point, targets })
      )

const versionIn = (point: ChosenPoint, name: string): Version | undefined => {
  const topic = point.catalog.state.topics.find((one) => one.name === name && isRestorable(one))
  return topic && { point, topic }
}

/** Counts the offsets that the topic has ever had. */
const sizeOf = ({ point, topic }: Version): number => sumOf(logsOf(point.catalog, topic).map(endOffsetOf))

class Chooser {
  readonly obstacles: Array<TransferError | ArchiveError> = []
  readonly #store: ObjectStore
  readonly #options: ArchiveOptions
  readonly #progress: Progress
  readonly #points = new Map<string, ChosenPoint>()
  readonly #warned = new Set<string>()

  constructor(store: ObjectStore, options: ArchiveOptions, progress: Progress) {
    this.#store = store
    this.#options = options
    this.#progress = progress
  }

  /** Returns the same object for the same point. */
  *pointAt(atMs: number | undefined, timeline: string | undefined): Reading<ChosenPoint> {
    const known = this.#points.get(`${timeline} ${atMs}`)
    if (known !== undefined) return known
    const point = yield* choosePoint(this.#store, { atMs, timeline, skipsDamaged: this.#options.skipsDamaged })
    const key = `${point.timeline} ${point.name.timeMs}`
    return this.#points.getOrInsert(key, point)
  }

  warnOf({ findings }: ChosenPoint): void {
    const { topics } = this.#options
    for (const { message, reason } of findings) {
      if (reason._tag === "partition-behind" && topics.size > 0 && !topics.has(reason.topic)) continue
      if (!this.#warned.has(message)) this.#progress.warn(message, reason)
      this.#warned.add(message)
    }
  }

  *#versionOf({ name, timeline, lastPoint }: FoundTopic): Reading<Version | ArchiveError | undefined> {
    const point = Effect.gen(() => this.pointAt(lastPoint.timeMs, timeline))
    return yield* point.pipe(
      Effect.map((found) => versionIn(found, name)),
      Effect.catchTag("ArchiveError", Effect.succeed)
    )
  }

  /** Only the operator's own time accepts a partial point. */
  *#checkConsent({ point, topic }: Version): Reading<void> {
    const { timeline, name } = point
    if (name.kind !== "partial") return
    const { consistent } = yield* readHistory(this.#store, timeline, name.timeMs)
    const place = { location: this.#store.location, timeline, topic: topic.name }
    const times = { time: timeOf(point), consistentTime: consistent && timeText(consistent.timeMs) }
    this.obstacles.push(new ArchiveError({ _tag: "point-needs-consent", ...place, ...times }))
  }

  *#rejectMissing(point: Point, name: string, found: FoundTopic | undefined, isComplete: boolean): Reading<undefined> {
    const time = timeOf(point)
    const lack = point.catalog.state.topics.some((one) => one.name === name && !one.internal)
      ? partialTopicText({ topic: name, time })
      : `The archive has no topic ${name} as of ${time}.`
    let advice = isComplete
      ? "No other point has it either. Check the name. Internal topics cannot be restored."
      : 'The search for it is incomplete, because some points cannot be read. Choose another time with --at, or run "archive verify".'
    if (found !== undefined) {
      const isLater = found.lastPoint.timeMs > point.name.timeMs
      const flags = flagsFor(yield* readHistories(this.#store), found, this.#options.timeline)
      advice = `For ${isLater ? "the last point that has it" : "the topic that was deleted"}, use ${flagText(flags)}.`
    }
    this.obstacles.push(
      new TransferError({ _tag: "topic-not-archived", topic: name, time, detail: `${lack} ${advice}` })
    )
    return undefined
  }

  /**
   * Returns the last topic of a name that has held records, from `present` and the `deleted` ones, newest first. A
   * client may have created it again, so the operator must decide if it still exists, or if an earlier one is larger.
   */
  *#lastOf(
    present: Version | undefined,
    deleted: ReadonlyArray<FoundTopic>
  ): Reading<Version | ArchiveError | undefined> {
    let last = present
    for (const found of deleted.slice(0, OPTIONAL_CATALOGS_MAX)) {
      const earlier = yield* this.#versionOf(found)
      if (earlier === undefined) continue
      if (earlier instanceof ArchiveError) {
        // If the topic is only the predecessor of a deleted one, the plan lists it.
        if (last === present || sizeOf(last!) === 0) return earlier
      } else if (last === undefined || sizeOf(last) === 0) last = earlier
      else if (last === present || sizeOf(earlier) > sizeOf(last)) {
        const command = restoreCommand(this.#store, yield* readHistories(this.#store), found, true)
        const times = { earlierTime: timeOf(earlier.point), time: timeOf(last.point) }
        this.obstacles.push(new TransferError({ _tag: "topic-ambiguous", topic: found.name, ...times, command }))
        return earlier
      }
    }
    return last
  }

  /** Returns the named topics. Without a time, one that `point` lacks comes from its own last point. */
  *versionsOf(point: ChosenPoint, names: ReadonlyArray<string>): Reading<ReadonlyArray<Version>> {
    const { atMs } = this.#options
    const present = names.flatMap((name) => versionIn(point, name)?.topic ?? [])
    const replaced = yield* findReplacedTopics(this.#store, point, present)
    if (!replaced.isComplete && atMs === undefined)
      warnOf(this.#progress, { _tag: "topic-search-incomplete", topics: present.map(({ name }) => name) })
    const versions: Array<Version | ArchiveError | undefined> = []
    for (const name of names) {
      const version = versionIn(point, name)
      const deleted = replaced.topics.filter((one) => one.name === name)
      if (version === undefined) {
        const { topics, isComplete } = yield* findMissingTopic(this.#store, point, name, this.#progress)
        // A later point may be among the unreadable ones, and another cluster's topic is not production's.
        const mayUse = atMs === undefined && isComplete && point.line.includes(topics[0]?.timeline ?? "")
        const last = mayUse ? yield* this.#lastOf(undefined, topics) : undefined
        versions.push(last ?? (yield* this.#rejectMissing(point, name, topics[0], isComplete)))
      } else if (atMs === undefined) versions.push(yield* this.#lastOf(version, deleted))
      else {
        const earlierTime = deleted[0] && timeText(deleted[0].lastPoint.timeMs)
        if (earlierTime) warnOf(this.#progress, { _tag: "archived-topic-recreated", topic: name, earlierTime })
        versions.push(version)
      }
    }
    const usable: Array<Version> = []
    for (const one of versions)
      if (one instanceof ArchiveError) this.obstacles.push(one)
      else if (one !== undefined) usable.push(one)
    for (const version of usable) if (version.point !== point) yield* this.#checkConsent(version)
    return usable
  }
}

const targetOf = ({ point, topic }: Version, name: string, progress: Progress): ChosenTarget => {
  const { [IMPORT_SOURCE]: mark, ...configs } = topic.configs
  if (mirrorPhase(mark)) warnOf(progress, { _tag: "topic-was-mirrored", topic: topic.name, time: timeOf(point) })
  return { point, topic: { ...topic, configs }, name }
}

/** `sources` has the `import.source` of the unfinished topics. Without a time, each of them continues from its point. */
export const chooseTopics = Effect.fnUntraced(function* (
  store: ObjectStore,
  options: ArchiveOptions,
  sources: ReadonlyMap<string, string>,
  progress: Progress
): Reading<CheckedChoice> {
  const chooser = new Chooser(store, options, progress)
  const begun = new Map<string, ChosenPoint>()
  for (const [topic, source] of options.atMs === undefined ? sources : []) {
    const from = pointOfSource(source)
    if (from === undefined) continue
    const point = yield* chooser.pointAt(from.name.timeMs, options.timeline ?? from.timeline)
    if (![...begun.values()].includes(point)) warnOf(progress, { _tag: "restore-resumed", topic, time: timeOf(point) })
    chooser.warnOf(point)
    begun.set(topic, point)
  }
  if (options.topics.size === 0) {
    const [point = yield* chooser.pointAt(options.atMs, options.timeline)] = begun.values()
    chooser.warnOf(point)
    const all = point.catalog.state.topics.filter(({ internal }) => !internal)
    for (const topic of all)
      if (!isRestorable(topic)) warnOf(progress, { _tag: "topic-partial", topic: topic.name, time: timeOf(point) })
    const targets = all.filter(isRestorable).map((topic) => targetOf({ point, topic }, topic.name, progress))
    return { point, targets, obstacles: [] }
  }
  const resumed = [...options.topics].flatMap(
    ([saved, name]) => (begun.has(name) && versionIn(begun.get(name)!, saved)) || []
  )
  const versions = [...resumed]
  const others = [...options.topics.keys()].filter((saved) => !resumed.some(({ topic }) => topic.name === saved))
  const asked = others.length === 0 ? undefined : yield* chooser.pointAt(options.atMs, options.timeline)
  if (asked !== undefined) {
    chooser.warnOf(asked)
    // The topics that still exist stay consistent with those that the interrupted run has begun.
    const exists = ({ topic }: Version): boolean => versionIn(asked, topic.name)?.topic.topicId === topic.topicId
    const shared = resumed.find(exists)?.point
    for (const version of yield* chooser.versionsOf(asked, others)) {
      const earlier = shared && versionIn(shared, version.topic.name)
      versions.push(earlier !== undefined && exists(version) && exists(earlier) ? earlier : version)
    }
  }
  const targets = [...options.topics].flatMap(([saved, name]) =>
    versions.filter(({ topic }) => topic.name === saved).map((version) => targetOf(version, name, progress))
  )
  for (const { point, topic } of targets) {
    chooser.warnOf(point)
    if (logsOf(point.catalog, topic).every(({ extents }) => extents.length === 0))
      warnOf(progress, { _tag: "topic-empty", topic: topic.name, time: timeOf(point) })
  }
  const [point = asked!] = targets.map((one) => one.point).sort((a, b) => b.name.timeMs - a.name.timeMs)
  return { point, targets, obstacles: chooser.obstacles }
})
