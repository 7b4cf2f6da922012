/** Gives the partitions their turns to copy and to verify, in bounded memory, and saves how far they are. */

import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { MAX_MESSAGE_BYTES_LIMIT } from "@chronik-effect/core/config/TopicConfig.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import * as Semaphore from "effect/Semaphore"
import { makePace, type Pace, UNPACED } from "../../import/Pacing.ts"
import { type Bounds, type ByPartition, pollBounds } from "../source/Bounds.ts"
import type { Mirror, MirroredTopic } from "../state/Mirror.ts"
import { onSide } from "../state/Sides.ts"
import { Offsets } from "../state/State.ts"
import { Activity, withTotal } from "./Activity.ts"
import { PartitionCopy } from "./Copy.ts"
import { FETCH_BYTES, SHORT_READ, Throttle } from "./LogReader.ts"

/** A partition takes one slot for each started `SLOT_BYTES` that a fetch is expected to return. */
const SLOTS = 64
/** The source's brokers divide the slots, so that a silent one cannot hold them all. Each gets at least this many. */
const BROKER_SLOTS_MIN = 8
const SLOT_BYTES = 275 * 1024
/** If batches suddenly have the largest size that is allowed, they take at most this many times their slots. */
const OVERBOOKING = 8
/** After this time, a round gives each remaining partition only one fetch. */
const ROUND_MS = 2_000
/** Each partition that is behind adds this time. */
const PARTITION_MS = 1

const Checkpoint = Schema.Struct({
  verified: Offsets,
  deleted: Offsets,
  largestBatch: Schema.Number,
  wasCompacted: Schema.Boolean,
  activity: Schema.optional(Activity)
})

const keyOf = ({ targetId }: MirroredTopic): string => `topic/${targetId}`

interface TopicCopy {
  topic: MirroredTopic
  readonly copies: Array<PartitionCopy>
  pace: Pace
  largestBatch: number
  activity: Activity | undefined
  observedMs: number
}

/** The partitions of one of several brokers whose partitions are copied at the same time. */
export interface Share {
  readonly copies: ReadonlyArray<PartitionCopy>
  readonly brokers: number
}

/** Decides whether one partition's failure ends the work of the others. */
export type OnFailure = (copy: PartitionCopy, error: ClientError) => Effect.Effect<void, ClientError>

export class Copies {
  all: ReadonlyArray<PartitionCopy> = []
  copiedBytes = 0
  readonly #mirror: Mirror
  readonly #throttle: Throttle
  #topics = new Map<string, TopicCopy>()

  constructor(mirror: Mirror, bytesPerSecond?: number) {
    this.#mirror = mirror
    this.#throttle = new Throttle(bytesPerSecond)
  }

  select(topics: ReadonlyArray<MirroredTopic>): void {
    const { state, target, warn } = this.#mirror
    const open = (topic: MirroredTopic): TopicCopy => {
      const known = this.#topics.get(topic.name)
      const same = known?.topic.targetId === topic.targetId ? known : undefined
      const copies = same?.copies ?? []
      const saved = copies.length < topic.partitions ? state.get(keyOf(topic), Checkpoint) : undefined
      for (let partition = copies.length; partition < topic.partitions; partition++) {
        const copy = new PartitionCopy(this.#mirror, topic, partition, this.#throttle)
        copy.verified = saved?.verified[partition] ?? 0
        copy.deleted = saved?.deleted[partition] ?? 0
        copy.wasCompacted = saved?.wasCompacted ?? false
        copies.push(copy)
      }
      for (const copy of copies) {
        copy.topic = topic
        copy.wasCompacted ||= topic.isCompacted
      }
      const pace = topic.isTiered ? makePace(target, copies[0]!.target, warn) : UNPACED
      if (same !== undefined) return Object.assign(same, { topic, pace })
      return { topic, copies, pace, largestBatch: saved?.largestBatch ?? 0, activity: saved?.activity, observedMs: 0 }
    }
    this.#topics = new Map(topics.map((topic) => [topic.name, open(topic)]))
    this.all = [...this.#topics.values()].flatMap(({ copies }) => copies)
  }

  /** Undefined unless the copy is known to be healthy. */
  readonly copiedEnd: ByPartition<number | undefined> = (topic, partition) => {
    const copy = this.#topics.get(topic)?.copies[partition]
    return copy?.bounds && copy.end
  }

  /** Reads the offsets of both sides. */
  observe(onFailure: OnFailure, read: typeof pollBounds = pollBounds): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const [copies, topics] = [this.all, Array.from(this.#topics.values(), ({ topic }) => topic)]
      const target = yield* read(this.#mirror.target, topics)
      yield* this.take(copies, target, yield* read(this.#mirror.source, topics), onFailure)
    })
  }

  /** Takes the offsets of both sides, of which the target's must be the older ones. */
  take(
    copies: ReadonlyArray<PartitionCopy>,
    target: ByPartition<Bounds | ClientError>,
    source: ByPartition<Bounds | ClientError>,
    onFailure: OnFailure
  ): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      for (const copy of copies) {
        copy.bounds = undefined
        if (copy.fault !== undefined) continue
        const { topic, partition } = copy.source
        const taken = observed(copy, target(topic, partition), source(topic, partition))
        yield* Effect.catch(taken, (error) => onFailure(copy, error))
      }
      const nowMs = yield* Clock.currentTimeMillis
      for (const one of new Set(copies.flatMap(({ topic }) => this.#topics.get(topic.name) ?? []))) {
        const total = one.copies.reduce((sum, { bounds }) => sum + (bounds?.end ?? Number.NaN), 0)
        if (Number.isNaN(total)) continue
        one.activity = withTotal(one.activity, total, nowMs, one.observedMs)
        one.observedMs = nowMs
      }
    })
  }

  activities(): ReadonlyArray<readonly [topic: string, Activity]> {
    return [...this.#topics].flatMap(([name, { activity }]) =>
      activity === undefined ? [] : [[name, activity] as const]
    )
  }

  /** Copies toward the observed offsets for one round. Returns whether another round has work. */
  copy(
    onFailure: OnFailure,
    isDue: (copy: PartitionCopy) => boolean = () => true,
    retryMs: number = Number.POSITIVE_INFINITY,
    { copies, brokers }: Share = { copies: this.all, brokers: 1 }
  ): Effect.Effect<boolean, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const clock = yield* Clock.Clock
      let hasMore = false
      const behind = copies.filter((copy) => copy.isBehind && isDue(copy))
      // A busy partition would never catch up if thousands of others used up the round before its turn.
      behind.sort((a, b) => b.bounds!.stable - b.end - (a.bounds!.stable - a.end))
      const endMs = clock.currentTimeMillisUnsafe() + ROUND_MS + behind.length * PARTITION_MS
      yield* this.#each(behind, brokers, onFailure, (copy, { pace }) =>
        Effect.gen({ self: this }, function* () {
          while (copy.isBehind) {
            const bytes = yield* Effect.provideService(copy.copySome(), RetryMsMax, retryMs)
            this.copiedBytes += bytes
            yield* pace(bytes)
            if (clock.currentTimeMillisUnsafe() >= endMs) break
          }
          hasMore ||= copy.isBehind
        })
      )
      yield* this.#trim({ copies, brokers }, onFailure, retryMs)
      return hasMore
    })
  }

  #trim({ copies, brokers }: Share, onFailure: OnFailure, retryMs: number): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const { source, state } = this.#mirror
      const due = copies.filter(({ bounds, start, end }) => start < Math.min(bounds?.start ?? 0, end))
      if (due.length === 0) return
      // ListOffsets goes by name, so the start offsets may be those of a recreated topic.
      const { topics } = yield* source.retry(() => source.metadata([...new Set(due.map(({ topic }) => topic.name))]))
      const ids = new Map(topics.map(({ name, topicId }) => [name, topicId]))
      const confirmed = due.filter(({ topic }) => ids.get(topic.name) === topic.sourceId)
      // Another command may have copied past a doubt.
      if (confirmed.some(({ topic }) => topic.sourceId === ZERO_UUID)) yield* state.refresh
      const briefly = Effect.provideService(RetryMsMax, retryMs)
      yield* this.#each(confirmed, brokers, onFailure, (copy) => briefly(copy.acceptStart()))
      const accepted = confirmed.filter(({ start, deleted }) => start < deleted)
      if (accepted.length === 0) return
      yield* this.save
      yield* this.#each(accepted, brokers, onFailure, (copy) => briefly(copy.trim()))
    })
  }

  verify(
    copies: ReadonlyArray<PartitionCopy>,
    onFailure: OnFailure,
    brokers: number = 1
  ): Effect.Effect<void, ClientError> {
    return this.#each(copies, brokers, onFailure, (copy) => copy.verify())
  }

  readonly save: Effect.Effect<void, ClientError> = Effect.suspend(() => this.#mirror.state.set(this.#checkpoints()));

  /** It is lazy, so a write that has to wait saves no outdated offsets. */
  *#checkpoints(): Iterable<readonly [string, typeof Checkpoint.Type]> {
    for (const { topic, copies, largestBatch, activity } of this.#topics.values()) {
      const [verified, deleted] = [copies.map((one) => one.verified), copies.map((one) => one.deleted)]
      const wasCompacted = copies.some((one) => one.wasCompacted)
      yield [keyOf(topic), { verified, deleted, wasCompacted, largestBatch, activity }]
    }
  }

  #slotsOf({ topic, bounds, end, verified }: PartitionCopy, largestBatch: number): number {
    const allowed = Math.min(topic.batchBytesMax || 0, MAX_MESSAGE_BYTES_LIMIT)
    // A compacted log may be compared from its start, and a throttle must not be exceeded in bursts.
    const isShort =
      (bounds?.stable ?? end) - verified <= SHORT_READ.offsets &&
      !topic.isCompacted &&
      this.#throttle.fetchBytes === FETCH_BYTES
    const bytes = Math.max(isShort ? SHORT_READ.bytes : FETCH_BYTES, largestBatch || allowed, allowed / OVERBOOKING)
    return Math.ceil(bytes / SLOT_BYTES)
  }

  #each(
    copies: ReadonlyArray<PartitionCopy>,
    brokers: number,
    onFailure: OnFailure,
    work: (copy: PartitionCopy, topic: TopicCopy) => Effect.Effect<void, ClientError>
  ): Effect.Effect<void, ClientError> {
    const count = Math.max(BROKER_SLOTS_MIN, Math.floor(SLOTS / brokers))
    const slots = Semaphore.makeUnsafe(count)
    const turn = (copy: PartitionCopy): Effect.Effect<void, ClientError> => {
      const topic = this.#topics.get(copy.topic.name)
      if (topic?.copies[copy.source.partition] !== copy || copy.fault !== undefined) return Effect.void
      const needed = Math.min(count, this.#slotsOf(copy, topic.largestBatch))
      const done = slots.withPermits(needed)(Effect.suspend(() => work(copy, topic)))
      return Effect.map(
        Effect.catch(done, (error) => onFailure(copy, error)),
        () => {
          topic.largestBatch = Math.max(topic.largestBatch, copy.largestBatch)
        }
      )
    }
    return Effect.forEach(copies, turn, { concurrency: count, discard: true })
  }
}

const observed = (
  copy: PartitionCopy,
  target: Bounds | ClientError,
  source: Bounds | ClientError
): Effect.Effect<void, ClientError> =>
  target instanceof ClientError
    ? onSide("target", target)
    : source instanceof ClientError
      ? onSide("source", source)
      : copy.observe(target, source)
