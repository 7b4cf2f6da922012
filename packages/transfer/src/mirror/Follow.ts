/** `mirror`: independent loops that copy records, verify them, and follow everything else. No failure ends a loop. */

import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as FiberMap from "effect/FiberMap"
import * as Schema from "effect/Schema"
import type * as Scope from "effect/Scope"
import { findingsOf, textsOf } from "../errors/Findings.ts"
import { makeGroupSync } from "./groups/Groups.ts"
import { RECORD_PAUSES, type Timing } from "./records/BrokerLoop.ts"
import { BrokerLoops } from "./records/BrokerLoops.ts"
import { Copies } from "./records/Copies.ts"
import type { PartitionCopy } from "./records/Copy.ts"
import { lateWrites } from "./records/LateWrites.ts"
import { Troubles } from "./records/Troubles.ts"
import { pollBounds } from "./source/Bounds.ts"
import { requireCurrentLeaders } from "./source/StaleBrokers.ts"
import type { Follower, Mirror, MirroredTopic, Progress, Topics } from "./state/Mirror.ts"
import { failureOf, type MirrorReason, mirrorText } from "./state/MirrorReason.ts"
import { movedKey } from "./state/State.ts"
import { makeTopicSync } from "./topics/Topics.ts"

export interface FollowOptions {
  readonly followers: ReadonlyArray<Follower>
  readonly bytesPerSecond?: number | undefined
  readonly report: (progress: Progress) => void
  /** The time between two reports. All other pauses are multiples of it. */
  readonly tickMs?: number | undefined
}

/** In ticks. */
const PAUSES = { groups: 1, topics: 3, settings: 5, save: 1 }
/** Polling costs time for each partition, so each thousand of them lengthens the pauses by this part. */
const PAUSE_GROWTH = 0.5
/** A loop that does not copy records rests for a multiple of the time that it has worked. */
const REST = { factor: 10, ticksMax: 10 }
const CAUGHT_UP_TICKS = 8
/** Older offsets of the source no longer tell the lag. */
const STALE_TICKS = 5

type Step = Effect.Effect<ReadonlyArray<MirrorReason>, ClientError>

class Following {
  readonly copies: Copies
  readonly brokers: BrokerLoops
  /** One for each loop, except those of the brokers. */
  readonly troubles: Array<Troubles> = []
  topics: Topics = { mirrored: [], moved: [], problems: [] }
  /** The topics that no cutover has taken. */
  active: ReadonlyArray<MirroredTopic> = []
  /** When the last round of the groups began, if it has reached them all. */
  #groupsCopiedAt = Number.NEGATIVE_INFINITY
  /** For each follower that protects records, the topics that its last finished round has found safe. Only those get records. */
  readonly #safe: Map<Follower, ReadonlySet<string>>
  readonly #syncGroups: ReturnType<typeof makeGroupSync>
  readonly #mirror: Mirror
  readonly #syncTopics: Effect.Effect<Topics, ClientError>
  readonly #ticks: () => number

  constructor(
    mirror: Mirror,
    { followers, bytesPerSecond }: FollowOptions,
    timing: Timing,
    fibers: FiberMap.FiberMap<number, never, never>
  ) {
    this.#mirror = mirror
    this.#safe = new Map(followers.filter(({ protectsRecords }) => protectsRecords).map((one) => [one, new Set()]))
    this.#syncTopics = makeTopicSync(mirror)
    this.#syncGroups = makeGroupSync(mirror)
    this.#ticks = timing.ticks
    this.copies = new Copies(mirror, bytesPerSecond)
    this.brokers = new BrokerLoops(mirror, this.copies, timing, fibers)
  }

  readonly followTopics = (troubles: Troubles): Step =>
    Effect.gen({ self: this }, function* () {
      this.topics = yield* this.#syncTopics
      const { mirrored, moved, problems } = this.topics
      this.active = mirrored.filter(({ phase }) => phase === "mirror")
      this.#select()
      const taken = mirrored.find(({ phase }) => phase === "cutover")
      if (taken !== undefined) {
        const reason: MirrorReason = { _tag: "cutover-pending", topic: taken.name }
        troubles.add("cutover", clientError("timeout", mirrorText(reason)), reason)
      }
      return [...problems, ...(yield* lateWrites(this.#mirror, moved, pollBounds))]
    })

  #select(): void {
    this.copies.select(this.active.filter(({ name }) => this.#safe.values().every((safe) => safe.has(name))))
  }

  /** No broker fences the settings, so they must not follow a topic that was cut over since the topics' last round. */
  readonly followSettings = (follower: Follower): Step =>
    Effect.gen({ self: this }, function* () {
      const { state } = this.#mirror
      yield* state.refresh
      const isMoved = ({ name, targetId }: MirroredTopic) => state.get(movedKey(name), Schema.String) === targetId
      if (this.active.every(isMoved)) return []
      const { mirrored, moved, problems } = this.topics
      const left = mirrored.filter((topic) => !isMoved(topic))
      const found = yield* follower.sync({ mirrored: left, moved: [...moved, ...mirrored.filter(isMoved)], problems })
      if (!follower.protectsRecords) return found
      const exposed = new Set(found.flatMap((one) => (one._tag === "topics-exposed" ? one.names : [])))
      this.#safe.set(follower, new Set(left.map(({ name }) => name)).difference(exposed))
      this.#select()
      return found
    })

  readonly checkLeaders = (troubles: Troubles): Step =>
    requireCurrentLeaders(this.#mirror.source, this.active).pipe(
      Effect.catch((error) => Effect.sync(() => troubles.add("leaders", error))),
      Effect.as([])
    )

  readonly followGroups = (troubles: Troubles): Step => {
    let copiedAt = this.#ticks()
    const onMissed = (error: ClientError, nodeId?: number): void => {
      copiedAt = Number.NEGATIVE_INFINITY
      if (nodeId === undefined) return troubles.add(nodeId, error)
      // Another broker may take over, so any failure gets the patience of a timeout.
      const reason: MirrorReason = { _tag: "broker-silent", node: nodeId, ...failureOf(error) }
      troubles.add(nodeId, clientError("timeout", mirrorText(reason)), reason)
    }
    return Effect.map(this.#syncGroups(this.active, this.copies.copiedEnd, onMissed), (problems) => {
      this.#groupsCopiedAt = copiedAt
      return problems
    })
  }

  /** An offset is copied only as far as the records are, so the groups need a round after a partition has caught up. */
  get owesGroups(): boolean {
    return this.copies.all.some((copy) => {
      const { currentSince } = this.brokers.statusOf(copy)
      return Number.isFinite(currentSince) && currentSince >= this.#groupsCopiedAt
    })
  }

  get slowdown(): number {
    return 1 + (PAUSE_GROWTH * this.copies.all.length) / 1_000
  }

  progress(): Progress {
    const { all, copiedBytes } = this.copies
    const { mirrored, moved } = this.topics
    const sum = (count: (copy: PartitionCopy) => number) => all.reduce((total, copy) => total + count(copy), 0)
    const partitions = mirrored.reduce((total, topic) => total + topic.partitions, 0)
    const faults = new Map(all.flatMap(({ topic, fault }) => (fault === undefined ? [] : [[topic.name, fault]])))
    const [{ brokers, slowdown }, now] = [this, this.#ticks()]
    const isKnown = (copy: PartitionCopy): boolean =>
      copy.bounds !== undefined && now < brokers.statusOf(copy).seenAt + STALE_TICKS * slowdown
    const isDone = (copy: PartitionCopy): boolean => {
      const { verifiedAt, currentSince } = brokers.statusOf(copy)
      return now < verifiedAt + CAUGHT_UP_TICKS * slowdown && currentSince < this.#groupsCopiedAt
    }
    const lagOf = (copy: PartitionCopy): number => {
      const seen = copy.bounds && brokers.statusOf(copy).seen
      return seen === undefined ? 0 : Math.max(0, seen.end - Math.max(seen.start, copy.end))
    }
    const unavailable = partitions - all.filter(isKnown).length
    const rounds = [...this.troubles, ...brokers.all].map(({ problems }) => problems)
    const findings = findingsOf("problem", [...faults.values(), ...rounds.flatMap((found) => found ?? [])], mirrorText)
    const problems = textsOf(findings)
    return {
      isCaughtUp: all.every(isDone) && unavailable === 0 && problems.length === 0 && !rounds.includes(undefined),
      topics: mirrored.length,
      movedTopics: moved.length,
      partitions,
      unavailable,
      isCuttingOver: this.active.length < mirrored.length && all.every(isKnown),
      copiedBytes,
      lag: sum(lagOf),
      isLagKnown: unavailable === 0,
      unverified: sum(({ verified, start, end }) => Math.max(0, end - Math.max(start, verified))),
      problems,
      findings
    }
  }
}

export const follow = Effect.fnUntraced(function* (
  mirror: Mirror,
  options: FollowOptions
): Effect.fn.Return<never, never, Scope.Scope> {
  const { followers, report, tickMs = 1_000 } = options
  const clock = yield* Clock.Clock
  const now = (): number => Number(clock.monotonicTimeNanosUnsafe()) / 1e6 / tickMs
  const pause: Timing["pause"] = (ticks) => Effect.suspend(() => Effect.sleep(tickMs * ticks * following.slowdown))
  const fibers = yield* FiberMap.make<number, never, never>()
  const following = new Following(mirror, options, { ticks: now, pause }, fibers)
  const { copies } = following
  const round = (step: (troubles: Troubles) => Step): Effect.Effect<void> => {
    const troubles = new Troubles(now)
    following.troubles.push(troubles)
    return troubles.round(Effect.suspend(() => step(troubles)))
  }
  const every = Effect.fnUntraced(function* (
    ticks: number,
    work: Effect.Effect<void>,
    isUrgent = (): boolean => false
  ) {
    const beganAt = now()
    yield* work
    const restedAt = now() + Math.min(REST.factor * (now() - beganAt), REST.ticksMax)
    yield* pause(ticks)
    while (now() < restedAt && !isUrgent()) yield* Effect.sleep(tickMs * Math.min(1, restedAt - now()))
  })
  const followTopics = round(following.followTopics)
  const settings = followers.map((follower) => round(() => following.followSettings(follower)))
  yield* followTopics
  yield* Effect.all(settings.filter((_, index) => followers[index]!.protectsRecords))
  const loops = [
    // A defect in the loop of a broker ends the command.
    FiberMap.join(fibers),
    Effect.andThen(
      round(() => Effect.as(following.brokers.assign, [])),
      pause(RECORD_PAUSES.copy)
    ),
    // A long verification must not start over after a restart.
    every(
      PAUSES.save,
      round(() => Effect.as(copies.save, []))
    ),
    every(PAUSES.topics, followTopics),
    every(PAUSES.settings, round(following.checkLeaders)),
    every(PAUSES.groups, round(following.followGroups), () => following.owesGroups),
    ...settings.map((sync) => every(PAUSES.settings, sync)),
    Effect.map(Effect.sleep(tickMs), () => report(following.progress()))
  ]
  return yield* Effect.raceAllFirst(loops.map((loop) => Effect.forever(loop)))
}, Effect.scoped)
