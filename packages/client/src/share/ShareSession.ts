/**
 * A member's share session at one leader, on a connection of its own.
 *
 * A session has one request in flight, because its requests share an epoch. Only `endFetch` adds a second. Accepts ride
 * on a fetch only during a backlog, and such a fetch does not wait, which would delay their confirmation. The leader
 * releases a session's records when its connection closes, so any failure of the session loses all of its locks.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ShareFetchApi, type ShareFetchResponse } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { ShareAcknowledgeApi } from "@chronik-effect/core/protocol/messages/79_ShareAcknowledge.ts"
import { onGroup, onTopic } from "@chronik-effect/core/security/Denial.ts"
import { CLOSE_EPOCH } from "@chronik-effect/core/share/ShareRequest.ts"
import type { SharePartitionId } from "@chronik-effect/core/share/StateCommands.ts"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError, clientError } from "../connection/ClientError.ts"
import type { BrokerAddress } from "../connection/ClientOptions.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { atLeaderAlone } from "../connection/Leaders.ts"
import { backoffMs } from "../connection/Retry.ts"
import { SILENT_MS } from "../connection/Silence.ts"
import { type AppendWatch, watchAppends } from "./AppendWatch.ts"
import { type Acquired, type Demand, type Fetcher, type Reservation, SHORT_WAIT_MS } from "./Demand.ts"
import { type Acknowledgement, batchesOf, type Delivery, Locks } from "./Locks.ts"
import { StoppedPartitions } from "./StoppedPartitions.ts"

/** What the sessions of one consumer share. */
export interface SessionOwner {
  readonly client: KafkaClient
  readonly member: { readonly groupId: string; readonly memberId: string }
  readonly topic: string
  readonly topicNames: ReadonlyMap<string, string>
  readonly demand: Demand
  /** Completes at the first `wake` after this property was read. */
  readonly changed: Effect.Effect<void>
  readonly wake: () => void
  readonly renews: boolean
  readonly replacesAccepted: boolean
  readonly takesSurplus: boolean
  readonly isClosing: boolean
  readonly nowMs: () => number
  readonly fetched: (deliveries: ReadonlyArray<Delivery>) => void
  /** Looks up the leaders again. */
  readonly reroute: () => void
  /** Reports an error, and looks up the leaders again. Returns false if the report is another member's task. */
  readonly failed: (error: ClientError, at?: SharePartitionId) => boolean
}

interface Result {
  readonly errorCode: number
  readonly errorMessage: string | null
}

const RECORD_LIMIT_MODE = 1
/** After this many full fetches in a row, the next one probably finds records too. */
const BACKLOG_FETCHES = 8
/** A leader is quiet after this long without records. */
const QUIET_AFTER_MS = 1_000
/** A watch and the share fetch after it stay below one request per second. */
const WATCH_MS = 2_400
const FETCH_BYTES_MAX = 16 * 1024 * 1024

/** Passes a failure or a defect to `report`, so that neither ends one of the consumer's loops. */
export const recover =
  (report: (error: ClientError) => void) =>
  <A, R>(step: Effect.Effect<A, ClientError, R>): Effect.Effect<A | undefined, never, R> =>
    step.pipe(
      Effect.catchDefect((defect) =>
        clientError("protocol", `The share consumer failed unexpectedly: ${Cause.pretty(Cause.die(defect))}`)
      ),
      Effect.catch((error) => Effect.sync(() => void report(error)))
    )

export const isSame = (a: SharePartitionId, b: SharePartitionId): boolean =>
  a.topicId === b.topicId && a.partition === b.partition

/** Groups items by topic and partition, as the requests do. A recreated topic has two ids for a while. */
const byTopic = <A extends SharePartitionId, B>(
  items: ReadonlyArray<A>,
  entry: (index: number, items: Array<A>) => B
) =>
  [...Map.groupBy(items, ({ topicId }) => topicId)].map(([topicId, ofTopic]) => ({
    topicId,
    partitions: [...Map.groupBy(ofTopic, ({ partition }) => partition)].map(([index, some]) => entry(index, some))
  }))

export class ShareSession implements Fetcher {
  emptyFetches = 0
  fetchedAtMs = 0
  hasSideTopic = false
  readonly #owner: SessionOwner
  readonly #locks: Locks
  readonly #stopped = new StoppedPartitions()
  #address: BrokerAddress
  #assigned: ReadonlyArray<SharePartitionId> = []
  /** The partitions that the leader has in this session. */
  #registered: ReadonlyArray<SharePartitionId> = []
  /** The partition of the main topic that delivered last. */
  #lastPartition = -1
  #activeAtMs = 0
  #watch: AppendWatch | undefined
  /** The fetch in flight. */
  #fetching: { readonly connection: Connection; readonly reservation: Reservation } | undefined
  #epoch = 0
  #fullFetches = 0
  #failures = 0
  #retryAtMs = 0

  constructor(owner: SessionOwner, address: BrokerAddress) {
    this.#owner = owner
    this.#address = address
    this.#locks = new Locks(owner.renews, owner.wake)
  }

  get isFetching(): boolean {
    return this.#fetching !== undefined
  }

  get holdsRecords(): boolean {
    return this.#locks.size > 0
  }

  /** Whether the leader has nothing to deliver. Kafka's first responses can be empty while it loads a partition. */
  get isDrained(): boolean {
    return (
      this.#assigned.length === 0 ||
      (this.emptyFetches >= 3 && this.#failures === 0 && !this.#assigned.some(this.#isStopped))
    )
  }

  readonly #isStopped = (at: SharePartitionId): boolean => this.#stopped.retryAtMs(at) !== undefined

  get isQuiet(): boolean {
    const hasRested = this.fetchedAtMs >= this.#activeAtMs + QUIET_AFTER_MS
    return hasRested && this.#assigned.length > 0 && this.isDrained && !this.holdsRecords
  }

  #markActive(): void {
    this.#activeAtMs = this.#owner.nowMs()
    this.#watch = undefined
  }

  readonly #isSide = ({ topicId }: SharePartitionId): boolean =>
    this.#owner.topicNames.get(topicId) !== this.#owner.topic

  expireLocks(): void {
    this.#locks.expire(this.#owner.nowMs())
  }

  /** Sets the partitions to fetch from. Records of other partitions can still be acknowledged. */
  assign(partitions: ReadonlyArray<SharePartitionId>, address = this.#address): void {
    if (partitions.some((one) => !this.#assigned.some((other) => isSame(one, other)))) {
      this.emptyFetches = Math.min(this.emptyFetches, 1)
      this.#markActive()
    }
    this.#assigned = partitions
    this.hasSideTopic = partitions.some(this.#isSide)
    this.#address = address
    this.#owner.wake()
  }

  /**
   * Ends the wait of an idle session's fetch with an empty acknowledgement. chronik-effect responds to a fetch as soon as
   * its session's next request arrives, but Apache Kafka reads that request only afterward. Closing the connection would
   * cost an attempt of any record that the fetch acquires.
   */
  readonly endFetch: Effect.Effect<unknown> = Effect.suspend(() => {
    if (this.#fetching === undefined || this.holdsRecords) return Effect.void
    // If the session has failed, its own requests report that.
    return Effect.result(this.#fetching.connection.request(ShareAcknowledgeApi, this.#nextHeader()))
  })

  /** Keeps a session open whenever it is needed, until the consumer closes. */
  readonly run: Effect.Effect<void> = Effect.gen({ self: this }, function* () {
    const owner = this.#owner
    while (!owner.isClosing) {
      const nowMs = owner.nowMs()
      if (!this.#canFetch(nowMs)) {
        yield* this.#waitFor(owner.changed, nowMs, this.#retryAtMs)
        continue
      }
      yield* atLeaderAlone(owner.client, this.#address, this.#places, (connection) =>
        Effect.raceAllFirst([this.#serve(connection), connection.closed, this.#attend(connection)])
      ).pipe(
        recover((error) => {
          this.#locks.lose(error)
          this.#backOff()
          owner.failed(error)
        }),
        Effect.ensuring(Effect.sync(() => this.#reset()))
      )
    }
  })

  /** Giving up the session loses all of its locks, so it lasts while the leader keeps any of these partitions. */
  readonly #places = () =>
    [...this.#assigned, ...this.#registered].map(({ topicId, partition }) => ({
      topic: this.#owner.topicNames.get(topicId)!,
      partition
    }))

  /** Ends expired locks, also while a request hangs, and frees what a silent leader keeps from the others. */
  #attend(connection: Connection): Effect.Effect<never> {
    const owner = this.#owner
    return Effect.forever(
      Effect.suspend(() => {
        const nowMs = owner.nowMs()
        this.#locks.expire(nowMs)
        if (connection.silentMs >= SILENT_MS) {
          // Some of its partitions may have moved.
          owner.reroute()
          if (owner.takesSurplus && this.#fetching !== undefined) owner.demand.reclaim(this.#fetching.reservation)
          if (owner.takesSurplus) this.#locks.noteSilence()
        }
        // No lock is shorter than a second, so a lock that starts during this sleep outlasts it.
        return Effect.sleep(Math.min(this.#locks.oldestMs + this.#locks.durationMs - nowMs, 1_000))
      })
    )
  }

  #reset(): void {
    this.#locks.lose(clientError("closed", "The consumer closed before the broker responded."))
    this.#epoch = 0
    this.#fullFetches = 0
    this.#registered = []
    this.#markActive()
    this.#owner.demand.fetchers.delete(this)
    this.#owner.demand.leaveLine(this)
  }

  #canFetch(nowMs: number): boolean {
    return this.#assigned.length > 0 && nowMs >= this.#retryAtMs
  }

  #backOff(): void {
    this.#retryAtMs = this.#owner.nowMs() + backoffMs(this.#failures++)
  }

  /** Waits for a change, or for the first of the times that is after `nowMs`. */
  #waitFor(changed: Effect.Effect<void>, nowMs: number, ...timesMs: Array<number>): Effect.Effect<unknown> {
    return Effect.timeoutOption(changed, Math.min(...timesMs.filter((atMs) => atMs > nowMs)) - nowMs)
  }

  #serve(connection: Connection): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const owner = this.#owner
      const { demand } = owner
      while (this.#assigned.length > 0 || this.holdsRecords) {
        const { changed } = owner
        const nowMs = owner.nowMs()
        if (owner.isClosing) this.#locks.releaseAll()
        const due = this.#locks.due(nowMs)
        const ahead = this.#reserveAhead(due, nowMs)
        if (due.length > 0 && ahead === undefined) yield* this.#acknowledge(connection, due)
        const reservation = ahead ?? this.#reserve(nowMs)
        if (reservation !== undefined) yield* this.#fetch(connection, reservation, ahead ? due : [])
        else if (due.length === 0) {
          yield* this.#waitFor(changed, nowMs, this.#locks.renewAtMs, this.#retryAtMs, this.fetchedAtMs + SHORT_WAIT_MS)
        }
        if (reservation !== undefined && !reservation.isSideTurn && demand.watches(this)) {
          yield* Effect.raceFirst(this.#awaitAppend(connection), this.#closing)
          // The session has no locks, and ends with its connection.
          if (owner.isClosing) return
        }
        // Lets the acknowledgements of this tick share a request.
        yield* Effect.yieldNow
      }
      demand.leaveLine(this)
      if (this.#epoch === 0) return
      yield* connection.request(ShareAcknowledgeApi, { ...owner.member, shareSessionEpoch: CLOSE_EPOCH })
    })
  }

  readonly #closing: Effect.Effect<void> = Effect.gen({ self: this }, function* () {
    while (!this.#owner.isClosing) yield* this.#owner.changed
  })

  /** The first call only notes the partitions' ends, so that the next share fetch finds all records before them. */
  #awaitAppend(connection: Connection): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const { topicNames, nowMs } = this.#owner
      if (this.#watch === undefined) {
        const topics = byTopic(this.#assigned, (index) => index).map((one) => ({
          ...one,
          topic: topicNames.get(one.topicId)!
        }))
        const watch = yield* watchAppends(connection, topics)
        if (this.isQuiet) this.#watch = watch
        return
      }
      // A broker may respond early, and a fetch that it has throttled is empty.
      const startMs = nowMs()
      if (yield* this.#watch(WATCH_MS)) {
        this.emptyFetches = 0
        this.#markActive()
      } else if (nowMs() < startMs + SHORT_WAIT_MS) this.#markActive()
    })
  }

  /** A leader forgets whose turn it is when a side turn leaves out the main topic, so the order says it again. */
  #partitionsFor({ isSideTurn }: Reservation): ReadonlyArray<SharePartitionId> {
    if (!this.hasSideTopic) return this.#assigned
    if (isSideTurn) return this.#assigned.filter(this.#isSide)
    const next = this.#assigned.findIndex((one) => one.partition === this.#lastPartition && !this.#isSide(one)) + 1
    return [...this.#assigned.slice(next), ...this.#assigned.slice(0, next)]
  }

  /** If all partitions rest, the session has backed off instead. */
  #withoutResting(all: ReadonlyArray<SharePartitionId>, accepts: ReadonlyArray<Acknowledgement>): typeof all {
    if (this.#stopped.isEmpty) return all
    const nowMs = this.#owner.nowMs()
    const due = all.filter(
      (at) => nowMs >= (this.#stopped.retryAtMs(at) ?? 0) || accepts.some((one) => isSame(one, at))
    )
    return due.length > 0 ? due : all
  }

  #reserve(nowMs: number): Reservation | undefined {
    const { demand } = this.#owner
    if (this.#canFetch(nowMs) && !this.#locks.hasSuspects) {
      demand.fetchers.add(this)
      return demand.reserve(this, nowMs)
    }
    demand.fetchers.delete(this)
    demand.leaveLine(this)
    return undefined
  }

  /** Returns a reservation if `due` can ride on a fetch, which saves a round trip, and in a cluster also a commit. */
  #reserveAhead(due: ReadonlyArray<Acknowledgement>, nowMs: number): Reservation | undefined {
    const { demand, replacesAccepted } = this.#owner
    if (!replacesAccepted || due.length === 0 || this.#fullFetches < BACKLOG_FETCHES || !this.#canFetch(nowMs)) return
    const canRide = (one: Acknowledgement) =>
      one.type === "accept" && !one.lock.isSuspect && this.#assigned.some((other) => isSame(one, other))
    return due.every(canRide) ? demand.reserveAhead(this, due.length) : undefined
  }

  #nextHeader(): SessionOwner["member"] & { readonly shareSessionEpoch: number } {
    const shareSessionEpoch = this.#epoch
    this.#epoch = (shareSessionEpoch % 0x7fff_ffff) + 1
    return { ...this.#owner.member, shareSessionEpoch }
  }

  #errorOf(action: string, result?: Result, subject: string = this.#owner.topic): ClientError | undefined {
    if (result?.errorCode === ErrorCode.NONE) return undefined
    const what = `${action} records of ${subject} in group ${this.#owner.member.groupId}`
    if (result === undefined) return clientError("protocol", `${what}: the response lacks a partition.`)
    return brokerError(result.errorCode, what, result.errorMessage, [
      onGroup("READ", this.#owner.member.groupId),
      onTopic("READ", this.#owner.topic)
    ])
  }

  #acknowledge(connection: Connection, due: ReadonlyArray<Acknowledgement>): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      this.#owner.demand.leaveLine(this)
      const topics = byTopic(due, (partitionIndex, sent) => ({
        partitionIndex,
        acknowledgementBatches: batchesOf(sent)
      }))
      const isRenewAck = due.some(({ type }) => type === "renew")
      const sentAtMs = this.#owner.nowMs()
      const response = yield* connection.request(ShareAcknowledgeApi, { ...this.#nextHeader(), isRenewAck, topics })
      yield* this.#errorOf("Acknowledging", response) ?? Effect.void
      if (response.acquisitionLockTimeoutMs > 0) this.#locks.durationMs = response.acquisitionLockTimeoutMs
      this.#settle(due, sentAtMs, response.responses, (one) => one)
    })
  }

  #settle<P extends { readonly partitionIndex: number }>(
    sent: ReadonlyArray<Acknowledgement>,
    sentAtMs: number,
    responses: ReadonlyArray<{ readonly topicId: string; readonly partitions: ReadonlyArray<P> }>,
    resultOf: (partition: P) => Result
  ): void {
    for (const { topicId, partitions } of byTopic(sent, (index, some) => ({ index, some }))) {
      const results = responses.find((topic) => topic.topicId === topicId)?.partitions
      for (const { index, some } of partitions) {
        const found = results?.find((one) => one.partitionIndex === index)
        this.#locks.settle(some, sentAtMs, this.#errorOf("Acknowledging", found && resultOf(found)))
      }
    }
  }

  #fetch(
    connection: Connection,
    reservation: Reservation,
    accepts: ReadonlyArray<Acknowledgement>
  ): Effect.Effect<void, ClientError> {
    const { maxRecords, maxWaitMs, isSideTurn } = reservation
    const partitions = this.#withoutResting(this.#partitionsFor(reservation), accepts)
    const forgotten = this.#registered.filter((one) => !partitions.some((other) => isSame(one, other)))
    this.#registered = partitions
    const request = {
      ...this.#nextHeader(),
      maxRecords,
      maxWaitMs,
      minBytes: 1,
      maxBytes: FETCH_BYTES_MAX,
      batchSize: maxRecords,
      shareAcquireMode: RECORD_LIMIT_MODE,
      topics: byTopic(partitions, (partitionIndex, [at]) => ({
        partitionIndex,
        acknowledgementBatches: batchesOf(accepts.filter((one) => isSame(one, at!)))
      })),
      forgottenTopicsData: byTopic(forgotten, (index) => index)
    }
    let acquired: Acquired = { main: 0, side: 0 }
    this.#fetching = { connection, reservation }
    const end = () => {
      this.#fetching = undefined
      this.#owner.demand.settle(this, reservation, acquired, this.#owner.nowMs())
    }
    return connection.request(ShareFetchApi, request, maxWaitMs).pipe(
      Effect.flatMap((response) => {
        const error = this.#errorOf("Fetching", response)
        if (error !== undefined) return error
        this.#settle(accepts, this.fetchedAtMs, response.responses, (one) => ({
          errorCode: one.acknowledgeErrorCode,
          errorMessage: one.acknowledgeErrorMessage
        }))
        acquired = this.#receive(response, reservation)
        if (!isSideTurn) this.#fullFetches = acquired.main + acquired.side < maxRecords ? 0 : this.#fullFetches + 1
        return Effect.void
      }),
      Effect.ensuring(Effect.sync(end))
    )
  }

  /** Reports a partition's error once per stop. An unreadable batch is reported each time, because it costs an attempt. */
  #stop(at: SharePartitionId, error: ClientError): void {
    const reported = this.#stopped.failed(at, this.fetchedAtMs)
    if (error.kind !== "broker") this.#owner.failed(error)
    else if (reported.has(error.code)) this.#owner.reroute()
    else if (this.#owner.failed(error, at)) reported.add(error.code)
  }

  /** Hands the acquired records to the consumer, and returns their number. */
  #receive({ responses, acquisitionLockTimeoutMs }: ShareFetchResponse, { isSideTurn }: Reservation): Acquired {
    this.fetchedAtMs = this.#owner.nowMs()
    if (acquisitionLockTimeoutMs > 0) this.#locks.durationMs = acquisitionLockTimeoutMs
    const deliveries: Array<Delivery> = []
    const failed: Array<SharePartitionId> = []
    let isEmpty = true
    for (const { topicId, partitions } of responses) {
      const named = { topicId, topic: this.#owner.topicNames.get(topicId)! }
      for (const fetched of partitions) {
        const at = { topicId, partition: fetched.partitionIndex }
        const error =
          this.#errorOf("Fetching", fetched, `${named.topic}-${at.partition}`) ??
          this.#locks.acquire(named, fetched, this.fetchedAtMs, deliveries)
        if (error?.code === ErrorCode.NOT_LEADER_OR_FOLLOWER) {
          this.#locks.lose(error, (lock) => isSame(lock, at))
        }
        if (error !== undefined) {
          failed.push(at)
          this.#stop(at, error)
        } else if (fetched.acquiredRecords.length > 0) this.#stopped.succeeded(at, this.fetchedAtMs, true)
        isEmpty &&= fetched.acquiredRecords.length === 0
      }
    }
    // A response leaves out the partitions that have nothing to report.
    for (const at of this.#stopped.isEmpty ? [] : this.#registered)
      if (!failed.some((one) => isSame(one, at))) this.#stopped.succeeded(at, this.fetchedAtMs, false)
    this.emptyFetches = isEmpty ? this.emptyFetches + Number(!isSideTurn) : 0
    if (!isEmpty) this.#markActive()
    if (failed.length > 0 && deliveries.length === 0 && this.#assigned.every(this.#isStopped)) this.#backOff()
    else this.#failures = 0
    this.#owner.fetched(deliveries)
    const main = deliveries.filter(({ topic }) => topic === this.#owner.topic)
    this.#lastPartition = main.at(-1)?.partition ?? this.#lastPartition
    return {
      main: main.length,
      side: deliveries.length - main.length,
      hasOnlyGaps: !isEmpty && deliveries.length === 0
    }
  }
}
