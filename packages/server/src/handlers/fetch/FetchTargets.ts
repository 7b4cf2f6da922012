/**
 * The partitions that one consumer fetches. They are kept between its fetches, so that a fetch reads only those that
 * have changed.
 *
 * A target becomes **idle** when a read finds nothing to report. It then watches its partition, and is not read until
 * the partition changes or a request changes the target. An idle target never yields records, so skipping it can only
 * delay news. As a safeguard against that, all targets are read again every `RECHECK_MS`.
 */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import type { FetchResponse } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import type { Watcher } from "../../replication/WaitingReaders.ts"

export const RECHECK_MS = 1_000

export type PartitionResponse = Partially<FetchResponse["responses"][number]["partitions"][number]>

export interface RequestedPartition {
  readonly partition: number
  readonly fetchOffset: number
  readonly partitionMaxBytes: number
  readonly currentLeaderEpoch: number
  readonly lastFetchedEpoch: number
}

export interface RequestedTopic<Partition = RequestedPartition> {
  readonly topic: string
  readonly topicId: string
  readonly partitions: ReadonlyArray<Partition>
}

/** The values, besides a target and its partition, that the result of a read depends on. They are compared with `===`. */
export type ReadConditions = ReadonlyArray<unknown>

/** A partition that a client fetches, with the values that the last response sent for it. */
export class FetchTarget implements Watcher {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  fetchOffset = 0
  maxBytes = 0
  currentLeaderEpoch = -1
  lastFetchedEpoch = -1
  /** The value in the session's last response, or -1 before the first response. */
  sentHighWatermark = -1
  sentLogStartOffset = -1
  /** Whether the last response had an error for this partition. If so, the next response includes the partition. */
  sentError = false
  /** Targets are read in the order of their ranks. A removed target has rank 0. */
  rank = 0
  /** Whether the target is in its owner's list of active targets. */
  isListed = false
  /** Whether an earlier fetch may still read the target. A request then changes a copy. */
  isShared = false
  /** What a full response says about the target if it was idle at the time of the read. */
  idleResponse: PartitionResponse | undefined = undefined
  readonly #owner: FetchTargets
  #watchers: Set<Watcher> | undefined = undefined

  constructor(owner: FetchTargets, { topic, topicId }: RequestedTopic, partition: number) {
    this.#owner = owner
    this.topic = topic
    this.topicId = topicId
    this.partition = partition
  }

  get isIdle(): boolean {
    return this.#watchers !== undefined
  }

  get isWaiting(): boolean {
    return this.#owner.wake !== undefined
  }

  /** Makes the target idle. `watchers` are those of its partition. */
  watch(watchers: Set<Watcher>): void {
    this.#watchers = watchers.add(this)
  }

  unwatch(): void {
    this.#watchers?.delete(this)
    this.#watchers = undefined
  }

  changed(): void {
    this.#owner.activate(this)
    this.#owner.wake?.()
  }

  update({ fetchOffset, partitionMaxBytes, currentLeaderEpoch, lastFetchedEpoch }: RequestedPartition): void {
    this.maxBytes = partitionMaxBytes
    const hasSameEpochs = this.currentLeaderEpoch === currentLeaderEpoch && this.lastFetchedEpoch === lastFetchedEpoch
    if (this.fetchOffset === fetchOffset && hasSameEpochs) return
    this.fetchOffset = fetchOffset
    this.currentLeaderEpoch = currentLeaderEpoch
    this.lastFetchedEpoch = lastFetchedEpoch
    this.#owner.activate(this)
  }
}

const keyOf = ({ topic, topicId }: Pick<RequestedTopic, "topic" | "topicId">): string =>
  topicId === ZERO_UUID ? topic : topicId

const byRank = (a: FetchTarget, b: FetchTarget): number => a.rank - b.rank

export class FetchTargets {
  /** Set while a fetch waits. It is called when the partition of an idle target has changed. */
  wake: (() => void) | undefined = undefined
  readonly #byTopic = new Map<string, Map<number, FetchTarget>>()
  /** Has every target that is not idle. It may also have targets that have since become idle or were removed. */
  #active: Array<FetchTarget> = []
  #size = 0
  #lastRank = 0
  #conditions: ReadConditions = []
  #recheckMs = 0

  get size(): number {
    return this.#size
  }

  get first(): FetchTarget | undefined {
    return this.#byTopic.values().next().value?.values().next().value
  }

  /** Adds new targets at the end of the order, and updates the others. */
  merge(topics: ReadonlyArray<RequestedTopic>): void {
    this.#merge(topics, 0)
  }

  /** Makes the request's partitions the only targets, and returns them in its order. */
  replace(topics: ReadonlyArray<RequestedTopic>): ReadonlyArray<FetchTarget> {
    const before = this.#lastRank
    const named = this.#merge(topics, before)
    if (named.length === this.#size) return named
    for (const target of this.all()) if (target.rank <= before) this.#remove(target)
    this.#trim()
    return named
  }

  /** Moves the named targets whose rank is at most `movedRankMax` to the end of the order, and returns them. */
  #merge(topics: ReadonlyArray<RequestedTopic>, movedRankMax: number): ReadonlyArray<FetchTarget> {
    const moved: Array<FetchTarget> = []
    for (const topic of topics) {
      if (topic.partitions.length === 0) continue
      const known = this.#byTopic.get(keyOf(topic)) ?? new Map<number, FetchTarget>()
      if (known.size === 0) this.#byTopic.set(keyOf(topic), known)
      for (const requested of topic.partitions) {
        let target = known.get(requested.partition)
        if (target === undefined) {
          target = new FetchTarget(this, topic, requested.partition)
          known.set(requested.partition, target)
          this.#size++
          this.activate(target)
        } else if (target.isShared) {
          target = this.#successorOf(target, topic)
          known.set(requested.partition, target)
        }
        target.update(requested)
        if (target.rank > movedRankMax) continue
        target.rank = ++this.#lastRank
        moved.push(target)
      }
    }
    return moved
  }

  #successorOf(shared: FetchTarget, topic: RequestedTopic): FetchTarget {
    const target = new FetchTarget(this, topic, shared.partition)
    target.sentHighWatermark = shared.sentHighWatermark
    target.sentLogStartOffset = shared.sentLogStartOffset
    target.sentError = shared.sentError
    target.rank = shared.rank
    shared.rank = 0
    shared.unwatch()
    this.activate(target)
    return target
  }

  forget(topics: ReadonlyArray<RequestedTopic<number>>): void {
    for (const topic of topics) {
      for (const partition of topic.partitions) {
        const target = this.#byTopic.get(keyOf(topic))?.get(partition)
        if (target !== undefined) this.#remove(target)
      }
    }
    if (topics.length > 0) this.#trim()
  }

  #remove(target: FetchTarget): void {
    const known = this.#byTopic.get(keyOf(target))!
    known.delete(target.partition)
    if (known.size === 0) this.#byTopic.delete(keyOf(target))
    this.#size--
    target.rank = 0
    target.unwatch()
  }

  moveToEnd(target: FetchTarget): void {
    if (target.rank > 0) target.rank = ++this.#lastRank
  }

  all(): ReadonlyArray<FetchTarget> {
    return [...this.#byTopic.values()].flatMap((known) => [...known.values()]).sort(byRank)
  }

  /** Returns the targets that must be read, in order. The list is valid until a target changes. */
  due(conditions: ReadConditions, nowMs: number): ReadonlyArray<FetchTarget> {
    if (nowMs >= this.#recheckMs || conditions.some((value, i) => value !== this.#conditions[i])) {
      this.#conditions = conditions
      this.#recheckMs = nowMs + RECHECK_MS
      this.activateAll()
    }
    this.#trim()
    return this.#active.length > 1 ? this.#active.sort(byRank) : this.#active
  }

  #trim(): void {
    this.#active = this.#active.filter((target) => {
      target.isListed = target.rank > 0 && !target.isIdle
      return target.isListed
    })
  }

  activate(target: FetchTarget): void {
    target.unwatch()
    if (!target.isListed) this.#active.push(target)
    target.isListed = true
  }

  /** Afterward, no partition refers to these targets. */
  activateAll(): void {
    for (const known of this.#byTopic.values()) for (const target of known.values()) this.activate(target)
  }
}
