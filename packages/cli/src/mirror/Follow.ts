/** `mirror`: independent loops that copy records, verify them, and follow everything else. No failure ends a loop. */

import { type ClientError, clientError } from "@chronik-effect/client/ClientError.ts"
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { makeGroupSync } from "./groups/Groups.ts"
import type { Follower, Mirror, MirroredTopic, Progress, Topics } from "./Mirror.ts"
import { pollBounds } from "./records/Bounds.ts"
import { Copies } from "./records/Copies.ts"
import type { PartitionCopy } from "./records/Copy.ts"
import { lateWrites } from "./records/LateWrites.ts"
import { Troubles } from "./Troubles.ts"
import { requireCurrentLeaders } from "./topics/StaleBrokers.ts"
import { makeTopicSync } from "./topics/Topics.ts"

export interface FollowOptions {
  readonly followers: ReadonlyArray<Follower>
  readonly bytesPerSecond?: number | undefined
  readonly report: (progress: Progress) => void
  /** The time between two reports. All other pauses are multiples of it. */
  readonly tickMs?: number | undefined
}

/** In ticks. */
const PAUSES = { copy: 0.2, verify: 1, groups: 1, topics: 3, settings: 5, save: 10 }
/** Polling costs time for each partition, so each thousand of them lengthens the pauses by this part. */
const PAUSE_GROWTH = 0.5
/** A loop that does not copy records rests for a multiple of the time that it has worked. */
const REST = { factor: 10, ticksMax: 10 }
const CAUGHT_UP_TICKS = 8
/** A round waits for all its partitions, so it leaves longer retries to the next rounds. */
const COPY_RETRY_MS = 100

type Step = Effect.Effect<ReadonlyArray<string>, ClientError>

class Following {
  readonly copies: Copies
  /** By loop. Undefined until its first round has ended. */
  readonly problems = new Map<Troubles, ReadonlyArray<string> | undefined>()
  topics: Topics = { mirrored: [], moved: [], problems: [] }
  /** The topics that no cutover has taken. */
  active: ReadonlyArray<MirroredTopic> = []
  hasBacklog = true
  /** All that the source had at these times is copied, and is verified. */
  #copiedAt = Number.NEGATIVE_INFINITY
  #verifiedAt = Number.NEGATIVE_INFINITY
  readonly #mirror: Mirror
  readonly #syncTopics: Effect.Effect<Topics, ClientError>
  readonly #ticks: () => number

  constructor(mirror: Mirror, bytesPerSecond: number | undefined, ticks: () => number) {
    this.#mirror = mirror
    this.#syncTopics = makeTopicSync(mirror)
    this.#ticks = ticks
    this.copies = new Copies(mirror, bytesPerSecond)
  }

  readonly followTopics = (troubles: Troubles): Step =>
    Effect.gen({ self: this }, function* () {
      this.topics = yield* this.#syncTopics
      const { mirrored, moved, problems } = this.topics
      this.active = mirrored.filter(({ phase }) => phase === "mirror")
      this.copies.select(this.active)
      const taken = mirrored.find(({ phase }) => phase === "cutover")
      if (taken !== undefined) {
        const message = `Topic ${taken.name} waits for a cutover. If none is running, run "mirror cutover" again.`
        troubles.add("cutover", clientError("timeout", message))
      }
      return [...problems, ...(yield* lateWrites(this.#mirror, moved, pollBounds))]
    })

  readonly checkLeaders = (troubles: Troubles): Step =>
    requireCurrentLeaders(this.#mirror.source, this.active).pipe(
      Effect.catch((error) => Effect.sync(() => troubles.add("leaders", error))),
      Effect.as([])
    )

  readonly copy = (troubles: Troubles): Step =>
    Effect.gen({ self: this }, function* () {
      const { copies } = this
      const beganAt = this.#ticks()
      yield* copies.observe(troubles.note)
      this.hasBacklog = yield* copies.copy(troubles.note, troubles.isDue, COPY_RETRY_MS)
      if (copies.all.every(({ bounds, isBehind }) => bounds !== undefined && !isBehind)) this.#copiedAt = beganAt
      for (const { name, bounds } of copies.all) {
        if (bounds === undefined || bounds.stable === bounds.end) continue
        const message = `The copy of ${name} waits for the source's open transaction at offset ${bounds.stable}.`
        troubles.add(message, clientError("timeout", message))
      }
      return []
    }).pipe(
      Effect.tapError(() =>
        Effect.sync(() => {
          this.hasBacklog = false
          for (const copy of this.copies.all) copy.bounds = undefined
        })
      )
    )

  readonly verify = (troubles: Troubles): Step =>
    Effect.gen({ self: this }, function* () {
      if (this.hasBacklog) return []
      const copiedAt = this.#copiedAt
      const open = this.copies.all.filter(({ bounds, verified, end }) => bounds !== undefined && verified < end)
      const ends = open.map(({ end }) => end)
      yield* this.copies.verify(open.filter(troubles.isDue), troubles.note)
      yield* this.copies.save
      if (open.every(({ verified }, index) => verified >= ends[index]!)) this.#verifiedAt = copiedAt
      return []
    })

  get slowdown(): number {
    return 1 + (PAUSE_GROWTH * this.copies.all.length) / 1_000
  }

  progress(): Progress {
    const { all, copiedBytes } = this.copies
    const { mirrored, moved } = this.topics
    const sum = (count: (copy: PartitionCopy) => number) => all.reduce((total, copy) => total + count(copy), 0)
    const partitions = mirrored.reduce((total, topic) => total + topic.partitions, 0)
    const faults = new Map(all.flatMap(({ topic, fault }) => (fault === undefined ? [] : [[topic.name, fault]])))
    const unavailable = partitions - sum(({ bounds }) => (bounds === undefined ? 0 : 1))
    const rounds = [...this.problems.values()]
    const problems = [...new Set([...faults.values(), ...rounds.flatMap((found) => found ?? [])])]
    const isVerified = this.#ticks() < this.#verifiedAt + CAUGHT_UP_TICKS * this.slowdown
    return {
      isCaughtUp:
        isVerified && !this.hasBacklog && unavailable === 0 && problems.length === 0 && !rounds.includes(undefined),
      topics: mirrored.length,
      movedTopics: moved.length,
      partitions,
      unavailable,
      copiedBytes,
      lag: sum(({ bounds, end }) => (bounds === undefined ? 0 : Math.max(0, bounds.end - Math.max(bounds.start, end)))),
      unverified: sum(({ verified, start, end }) => Math.max(0, end - Math.max(start, verified))),
      problems
    }
  }
}

export const follow = Effect.fnUntraced(function* (
  mirror: Mirror,
  { followers, bytesPerSecond, report, tickMs = 1_000 }: FollowOptions
): Effect.fn.Return<never> {
  const clock = yield* Clock.Clock
  const now = (): number => clock.currentTimeMillisUnsafe() / tickMs
  const following = new Following(mirror, bytesPerSecond, now)
  const { copies } = following
  const round = (step: (troubles: Troubles) => Step): Effect.Effect<void> => {
    const troubles = new Troubles(now)
    following.problems.set(troubles, undefined)
    return Effect.suspend(() => step(troubles)).pipe(
      Effect.catch((error) => Effect.succeed([error.message])),
      Effect.map((problems) => following.problems.set(troubles, [...problems, ...troubles.settle()]))
    )
  }
  const pause = (ticks: number) => Effect.suspend(() => Effect.sleep(tickMs * ticks * following.slowdown))
  const every = (ticks: number, work: Effect.Effect<void>) =>
    Effect.flatMap(Effect.timed(work), ([took]) => {
      const restMs = Math.min(REST.factor * Duration.toMillis(took), REST.ticksMax * tickMs)
      return Effect.sleep(Math.max(restMs, tickMs * ticks * following.slowdown))
    })
  const syncGroups = makeGroupSync(mirror)
  const followTopics = round(following.followTopics)
  const settings = followers.map(({ sync }) =>
    round(() => (following.active.length === 0 ? Effect.succeed([]) : sync(following.topics)))
  )
  yield* followTopics
  yield* Effect.all(settings.filter((_, index) => followers[index]!.protectsRecords))
  const loops = [
    Effect.andThen(round(following.copy), () => pause(following.hasBacklog ? 0 : PAUSES.copy)),
    Effect.andThen(round(following.verify), pause(PAUSES.verify)),
    // A long verification must not start over after a restart.
    every(
      PAUSES.save,
      round(() => Effect.as(copies.save, []))
    ),
    every(PAUSES.topics, followTopics),
    every(PAUSES.settings, round(following.checkLeaders)),
    every(
      PAUSES.groups,
      round(() => syncGroups(following.active, copies.copiedEnd))
    ),
    ...settings.map((sync) => every(PAUSES.settings, sync)),
    Effect.map(Effect.sleep(tickMs), () => report(following.progress()))
  ]
  return yield* Effect.raceAllFirst(loops.map((loop) => Effect.forever(loop)))
})
