/**
 * A share consumer (KIP-932). It acquires only as many records as its caller has requested, and renews
 * their locks until they are acknowledged. Once it has joined its group, it reports errors and keeps retrying.
 *
 * A member with any assignment fetches from all partitions, which leaders allow. Otherwise, a member that hangs would
 * stall every partition that is assigned to it alone.
 */

import { makeUuid } from "@chronik-effect/core/base/Uuid.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { SharePartitionId } from "@chronik-effect/core/share/StateCommands.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import * as Clock from "effect/Clock"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Latch from "effect/Latch"
import * as Queue from "effect/Queue"
import * as Scope from "effect/Scope"
import type { ClientError } from "../connection/ClientError.ts"
import type { BrokerAddress } from "../connection/ClientOptions.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { isError, leadersOf } from "../connection/Leaders.ts"
import { backoffMs } from "../connection/Retry.ts"
import { Demand } from "./Demand.ts"
import type { Delivery } from "./Locks.ts"
import { CLOSE_MS_MAX, joinShareGroup, shareVersionOf } from "./ShareMember.ts"
import { isSame, recover, type SessionOwner, ShareSession } from "./ShareSession.ts"

export type { Delivery, Outcome } from "./Locks.ts"

export interface ShareConsumerOptions {
  readonly group: string
  readonly topic: string
  /** The result of `shareVersionOf`, if the caller has just called it. */
  readonly shareVersion?: number | undefined
  /** Must be false if the group forbids renewing locks. */
  readonly renew?: boolean | undefined
  /** Whether the caller requests another record for each one that it accepts. One request can then do both. */
  readonly replacesAccepted?: boolean | undefined
  /** Whether a slow leader may deliver more than was requested. The other leaders then do not wait for a silent one. */
  readonly takesSurplus?: boolean | undefined
  /** Whether the caller keeps the client's metadata of the topics fresh. Otherwise, each heartbeat requests it. */
  readonly hasFreshMetadata?: boolean | undefined
  /** Sees the records of each fetch before the next fetch can start, and before `take` returns them. */
  readonly onAcquired?: ((deliveries: ReadonlyArray<Delivery>) => void) | undefined
  /** Runs before the first fetch from a topic that was deleted and created again. It is repeated if it fails. */
  readonly onRecreated?: Effect.Effect<unknown, ClientError> | undefined
  /** Receives the errors that the consumer retries, except leader changes. Must not throw. */
  readonly onError: (error: ClientError) => void
}

export interface ShareConsumer {
  readonly member: SessionOwner["member"]
  /** Allows the consumer to acquire `count` more records. A negative count does not affect a fetch in flight. */
  readonly request: (count: number) => void
  /** While the consumer is paused, it starts no fetch. */
  readonly setPaused: (isPaused: boolean) => void
  /** Ends the expired locks now. Their timer is late after the event loop was blocked. */
  readonly expireLocks: () => void
  /** Also reads this side topic, for as long as it exists. It takes turns with the main topic. */
  readonly subscribe: (topic: string) => void
  /** Waits for the next records. Returns an empty array once whenever all partitions have run out of them. */
  readonly take: Effect.Effect<ReadonlyArray<Delivery>>
  /** Stops fetching for good, and ends the fetches in flight. They may still bring records. */
  readonly stopFetching: Effect.Effect<unknown>
}

class Consumer implements ShareConsumer, SessionOwner {
  readonly client: KafkaClient
  readonly member: SessionOwner["member"]
  readonly topic: string
  readonly renews: boolean
  readonly replacesAccepted: boolean
  readonly takesSurplus: boolean
  readonly nowMs: () => number
  readonly take: ShareConsumer["take"]
  readonly demand = new Demand(() => this.wake())
  readonly topics: Set<string>
  readonly topicNames = new Map<string, string>()
  heartbeatNow: (() => void) | undefined
  isClosing = false
  readonly #onError: ShareConsumerOptions["onError"]
  readonly #onRecreated: Effect.Effect<unknown, ClientError>
  readonly #onAcquired: ShareConsumerOptions["onAcquired"]
  readonly #hasFreshMetadata: boolean
  readonly #ready: Queue.Queue<ReadonlyArray<Delivery>>
  readonly #sessions = new Map<number, ShareSession>()
  readonly #fibers: Array<Fiber.Fiber<void>> = []
  /** Open if the leaders must be looked up. */
  readonly #stale = Latch.makeUnsafe()
  #assignment: ReadonlyArray<SharePartitionId> = []
  #changed = Deferred.makeUnsafe<void>()
  #needsMetadata = true
  /** Whether the last lookup has led to an error, or has left a partition without a leader. */
  #isDoubted = false
  #isFetching = true
  #isRouted = false
  #wasDrained = false

  constructor(
    client: KafkaClient,
    options: ShareConsumerOptions,
    clock: Clock.Clock,
    ready: Queue.Queue<ReadonlyArray<Delivery>>
  ) {
    this.client = client
    this.member = { groupId: options.group, memberId: makeUuid(runtime.randomBytes(16)) }
    this.topic = options.topic
    this.renews = options.renew ?? true
    this.replacesAccepted = options.replacesAccepted ?? false
    this.takesSurplus = options.takesSurplus ?? false
    const startNanos = clock.monotonicTimeNanosUnsafe()
    this.nowMs = () => Number((clock.monotonicTimeNanosUnsafe() - startNanos) / 1_000_000n)
    this.take = Queue.take(ready)
    this.#onError = options.onError
    this.#onRecreated = options.onRecreated ?? Effect.void
    this.#onAcquired = options.onAcquired
    this.#hasFreshMetadata = options.hasFreshMetadata ?? false
    this.topics = new Set([options.topic])
    this.#ready = ready
  }

  readonly request = (count: number): void => this.demand.add(count)

  readonly stopFetching: ShareConsumer["stopFetching"] = Effect.gen({ self: this }, function* () {
    this.#unassign()
    yield* Effect.forEach([...this.#sessions.values()], ({ endFetch }) => endFetch, { concurrency: "unbounded" })
    while ([...this.#sessions.values()].some(({ isFetching }) => isFetching)) yield* this.changed
  }).pipe(Effect.timeoutOption(CLOSE_MS_MAX))

  #unassign(): void {
    this.#isFetching = false
    for (const session of this.#sessions.values()) session.assign([])
  }

  get changed(): Effect.Effect<void> {
    return Deferred.await(this.#changed)
  }

  readonly wake = (): void => {
    const changed = this.#changed
    this.#changed = Deferred.makeUnsafe()
    Deferred.doneUnsafe(changed, Effect.void)
  }

  readonly setPaused = (isPaused: boolean): void => {
    if (isPaused === this.demand.isPaused) return
    this.demand.isPaused = isPaused
    this.wake()
  }

  readonly expireLocks = (): void => {
    for (const session of this.#sessions.values()) session.expireLocks()
  }

  readonly subscribe = (topic: string): void => {
    this.topics.add(topic)
    this.heartbeatNow?.()
  }

  readonly assigned = (partitions: ReadonlyArray<SharePartitionId>): void => {
    this.#needsMetadata ||= partitions.some((one) => !this.#assignment.some((other) => isSame(one, other)))
    this.#assignment = partitions
    this.#stale.openUnsafe()
  }

  readonly fetched = (deliveries: ReadonlyArray<Delivery>): void => {
    this.#onAcquired?.(deliveries)
    const isDrained = this.#isRouted && [...this.#sessions.values()].every((session) => session.isDrained)
    if (deliveries.length > 0 || (isDrained && !this.#wasDrained)) Queue.offerUnsafe(this.#ready, deliveries)
    this.#wasDrained = isDrained
  }

  readonly failed = (error: ClientError, at?: SharePartitionId): boolean => {
    this.reroute()
    // The group may not have initialized a new partition yet. Its assignee reports any error that lasts.
    if (at !== undefined && !this.#assignment.some((assigned) => isSame(assigned, at))) return false
    if (error.code !== ErrorCode.NOT_LEADER_OR_FOLLOWER) this.#onError(error)
    return true
  }

  readonly reroute = (): void => {
    this.#needsMetadata = true
    this.#isDoubted = true
    this.#stale.openUnsafe()
  }

  /** Gives each partition to the session at its leader, and keeps trying while one has no leader. */
  readonly followLeaders: Effect.Effect<never, never, Scope.Scope> = Effect.gen({ self: this }, function* () {
    for (let failures = 0; ; failures = this.#isRouted ? 0 : failures + 1) {
      if (failures === 0) yield* this.#stale.await
      this.#stale.closeUnsafe()
      this.#isRouted = (yield* this.#route.pipe(recover(this.failed))) ?? false
      yield* Effect.sleep(backoffMs(failures))
    }
  })

  /** Returns whether every partition has a leader. */
  readonly #route: Effect.Effect<boolean, ClientError, Scope.Scope> = Effect.gen({ self: this }, function* () {
    const { client } = this
    const all: Array<SharePartitionId & { readonly topic: string }> = []
    const isCached = this.#hasFreshMetadata && this.#isRouted && !this.#needsMetadata
    if (this.#isDoubted) client.askAnother()
    this.#needsMetadata = false
    this.#isDoubted = false
    if (!isCached) yield* client.retry(() => client.metadata([...this.topics]))
    for (const topic of this.topics) {
      const isGone = ({ code }: ClientError): boolean =>
        topic !== this.topic && code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      const placement = yield* client.retry(() =>
        Effect.catchIf(client.placement(topic), isGone, () => Effect.undefined)
      )
      if (placement === undefined) continue
      const { topicId, partitions } = placement
      if (topic === this.topic && this.topicNames.size > 0 && !this.topicNames.has(topicId)) yield* this.#onRecreated
      this.topicNames.set(topicId, topic)
      for (const { partitionIndex: partition } of partitions) all.push({ topic, topicId, partition })
    }
    // An assignment shows that the group knows a topic under its current id. Every heartbeat repeats this lookup.
    const isAssigned = this.#assignment.some((assigned) => all.some(({ topicId }) => topicId === assigned.topicId))
    const led: Array<SharePartitionId & { readonly leader: BrokerAddress }> = []
    const leaders = isAssigned ? yield* Effect.orElseSucceed(leadersOf(client, all), () => []) : []
    for (const [at, leader] of leaders.entries())
      if (!isError(leader)) led.push({ topicId: all[at]!.topicId, partition: all[at]!.partition, leader })
    if (isAssigned && led.length < all.length) this.#isDoubted = true
    for (const { leader } of led) {
      if (this.#sessions.has(leader.nodeId)) continue
      const session = new ShareSession(this, leader)
      this.#sessions.set(leader.nodeId, session)
      this.#fibers.push(yield* Effect.forkScoped(session.run))
    }
    for (const [nodeId, session] of this.#sessions) {
      const partitions = led.filter(({ leader }) => this.#isFetching && leader.nodeId === nodeId)
      session.assign(partitions, partitions[0]?.leader)
    }
    return led.length === all.length || this.#assignment.length === 0
  })

  readonly close: Effect.Effect<unknown> = Effect.suspend(() => {
    this.isClosing = true
    this.#unassign()
    return Effect.timeoutOption(Fiber.awaitAll([...this.#fibers]), CLOSE_MS_MAX)
  })
}

/** Joins the group. Closing the scope sends the pending acknowledgements, releases the other records and leaves. */
export const makeShareConsumer = Effect.fnUntraced(function* (
  client: KafkaClient,
  options: ShareConsumerOptions
): Effect.fn.Return<ShareConsumer, ClientError, Scope.Scope> {
  if (options.shareVersion === undefined) yield* shareVersionOf(client)
  const consumer = new Consumer(client, options, yield* Clock.Clock, yield* Queue.unbounded<ReadonlyArray<Delivery>>())
  consumer.heartbeatNow = yield* joinShareGroup(consumer, consumer.topics, consumer.assigned)
  // This scope closes after the finalizer below, so the sessions can end by themselves before they are interrupted.
  const sessions = yield* Scope.fork(yield* Effect.scope)
  yield* Effect.addFinalizer(() => consumer.close)
  yield* consumer.followLeaders.pipe(Scope.provide(sessions), Effect.forkScoped)
  return consumer
})
