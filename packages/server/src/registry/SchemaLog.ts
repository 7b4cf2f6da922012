/**
 * This node's copy of the registry's state. A supervised fiber reads the committed records of `_schemas` from the
 * partition's leader, as a consumer does, and replays them. Nothing else changes the state, not even on the writer's node.
 *
 * The fiber works in sessions. A session ends when the topic or its leader changes, or when a connection fails.
 * A load first reads the topic's tombstones, so that it never holds the schemas that were deleted.
 */

import { type Offsets, offsetsOn, type Queries, STABLE, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { isError } from "@chronik-effect/client/connection/Leaders.ts"
import { type Fetched, fetchOnce, recordsOf, visitBatches } from "@chronik-effect/client/consume/Fetch.ts"
import { assert, costlyAssertions, rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import { printable } from "@chronik-effect/core/base/Printable.ts"
import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { Tombstones } from "@chronik-effect/core/log/Tombstones.ts"
import type { Ledger } from "@chronik-effect/core/memory/MemoryAccount.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { baseOffset, endOffset, partitionLeaderEpoch } from "@chronik-effect/core/record/RecordBatch.ts"
import { md5 } from "@chronik-effect/platform/crypto/Secret.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { nextSlice } from "@chronik-effect/platform/runtime/Slices.ts"
import { reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { recordProblem } from "@chronik-effect/schemas/registry/ForeignRecords.ts"
import { decodeLazily } from "@chronik-effect/schemas/registry/LazyVersion.ts"
import { RegistryState } from "@chronik-effect/schemas/registry/RegistryState.ts"
import { Clock, Data, Deferred, Effect, Exit, Schedule } from "effect"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { StoredState } from "../memory/StoredState.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { deriveConditions } from "../observe/NodeHealth.ts"
import { inProcessClients } from "../security/InProcessClient.ts"
import { topicProblem } from "./SchemasTopic.ts"

/** An attempt to reach the end of the topic must be repeated. */
class NotCaughtUp extends Data.TaggedError("NotCaughtUp")<{ readonly reason: "stale" | "closed" | "moved" }> {}

/** Replaying this much takes a few milliseconds. */
const FETCH_BYTES = 512 * 1024
const FETCH_WAIT_MS = 10_000
const TIMEOUT_MS = 5_000
const RETRIES = Schedule.min([Schedule.exponential("2 millis"), Schedule.spaced("100 millis")])
/** The most warnings about records while the topic loads, and again in each hour after that. */
const WARNINGS_MAX = 20
const HOUR_MS = 3_600_000

interface Placement {
  readonly topicId: string
  readonly leader: number
  readonly leaderEpoch: number
}

const placeOf = ({ leaderEpoch }: Placement) => ({ topic: SCHEMAS_TOPIC, partition: 0, leaderEpoch })

const boundsOn = <Q extends Queries>(
  connection: Connection,
  placement: Placement,
  queries: Q
): Effect.Effect<Offsets<Q>, ClientError> =>
  Effect.flatMap(offsetsOn(connection, [placeOf(placement)], queries, TIMEOUT_MS), ([found]) =>
    isError(found) ? Effect.fail(found) : Effect.succeed(found!)
  )

/** The first pass of a load. Another leader's log may lack these tombstones, so they are valid for one placement. */
interface Survey {
  readonly placement: Placement
  readonly tombstones: Tombstones
  /** Where the pass continues. */
  offset: number
}

type FetchFrom = (offset: number, maxWaitMs: number) => Effect.Effect<Fetched, ClientError>

/** A prefix of the topic, and the state that results from it. */
interface Replayed {
  readonly topicId: string | undefined
  readonly state: RegistryState
  /** The exclusive end of the prefix. Undefined until the log start offset is known. */
  offset: number | undefined
  /** Set until the prefix includes the tombstones. */
  survey?: Survey | undefined
  lastBatch: { readonly offset: number; readonly epoch: number } | undefined
  /** Whether the prefix has reached the end of the topic once. */
  isLoaded: boolean
}

const text = new TextDecoder()

export class SchemaLog {
  /** It counts as loading only while the load makes progress, because the topic may be unreadable for long. */
  readonly ledger: Ledger
  readonly #store: MetadataStore["Service"]
  readonly #client: KafkaClient
  #placement: Placement | undefined
  #replayed: Replayed
  /** The session's connection for offset queries. It is set once the session has verified the replayed prefix. */
  #queries: Connection | undefined
  #changed = Deferred.makeUnsafe<void>()
  #warnings: Array<string> = []
  #warningsLeft = WARNINGS_MAX
  #warningsRenewedMs = Number.NEGATIVE_INFINITY
  /** Since when every session with the current leader has failed, and why the last one has. */
  #failing: { readonly sinceMicros: number; readonly message: string } | undefined

  /** `highestIds` is shared with earlier states: clients may still have those ids in their caches. */
  static readonly make = Effect.fnUntraced(function* (highestIds: Map<string, number>) {
    const store = yield* MetadataStore
    const clients = yield* inProcessClients({ clientId: "chronik-effect-registry", timeoutMs: TIMEOUT_MS })
    const { openLedger } = yield* StoredState
    const log = new SchemaLog(store, yield* clients.make, highestIds, yield* openLedger())
    log.#place()
    yield* Effect.acquireRelease(
      Effect.sync(() => store.subscribe(() => log.#place())),
      (unsubscribe) => Effect.sync(unsubscribe)
    )
    yield* deriveConditions(() => log.#conditions())
    const onDown = () => log.#startOver(log.#placement?.topicId)
    const waitsFor = () =>
      log.#placement === undefined || log.#queries !== undefined
        ? undefined
        : `${SCHEMAS_TOPIC} cannot be read (${log.obstacle})`
    yield* supervise({ name: "schema reader", part: "registry", restart: withBackoff, onDown, waitsFor }, log.#follow())
    return log
  })

  private constructor(
    store: MetadataStore["Service"],
    client: KafkaClient,
    highestIds: Map<string, number>,
    ledger: Ledger
  ) {
    this.ledger = ledger
    ledger.measure = () => this.#replayed.state.measure()
    this.#store = store
    this.#client = client
    this.#replayed = {
      topicId: undefined,
      state: new RegistryState(md5, highestIds),
      offset: 0,
      lastBatch: undefined,
      isLoaded: false
    }
  }

  get replayed(): Readonly<Replayed> {
    return this.#replayed
  }

  /** Undefined if the topic does not exist. The value is replaced when the topic or its leader changes. */
  get placement(): Placement | undefined {
    return this.#placement
  }

  /** Why the state may be behind the topic. */
  get obstacle(): string {
    if (this.#placement === undefined || this.#placement.leader < 0) return "it has no leader"
    return this.#failing?.message ?? "its leader or the controller is slow or unreachable"
  }

  /** Completes when the placement is no longer this one. */
  moved(placement: Placement | undefined): Effect.Effect<void> {
    return this.#until(() => this.#placement !== placement)
  }

  /** Completes when the state includes all records below `offset` of the current leader's log. */
  reached(offset: number): Effect.Effect<void> {
    return this.#until(() => this.#queries !== undefined && (this.#replayed.offset ?? 0) >= offset)
  }

  /** Completes when the state includes every record that was committed before the call. It has no timeout. */
  readonly catchUp: Effect.Effect<void> = Effect.gen({ self: this }, function* () {
    if ((yield* this.#store.shared?.awaitCurrent(TIMEOUT_MS) ?? Effect.succeed(true)) === false)
      return yield* new NotCaughtUp({ reason: "stale" })
    const placement = this.#placement
    if (placement === undefined) return
    const reachEnd = this.reached(0).pipe(
      Effect.flatMap(() =>
        this.#queries === undefined
          ? Effect.failSync(() => new NotCaughtUp({ reason: "closed" }))
          : Effect.succeed(this.#queries)
      ),
      Effect.flatMap((connection) => boundsOn(connection, placement, { end: STABLE })),
      Effect.flatMap(({ end }) => this.reached(end))
    )
    yield* Effect.raceFirst(
      reachEnd,
      Effect.andThen(
        this.moved(placement),
        Effect.failSync(() => new NotCaughtUp({ reason: "moved" }))
      )
    )
    this.#replayed.isLoaded = true
  }).pipe(Effect.retry(RETRIES), Effect.orDie)

  /** Completes when the content of all versions is indexed. After a start, that takes many ticks, and reads do not wait for it. */
  readonly indexed: Effect.Effect<void> = Effect.gen({ self: this }, function* () {
    while (this.#replayed.state.indexSome(FETCH_BYTES)) yield* nextSlice
  })

  /** Failures count once they outlast a request's timeout. A restore may change the topic's cleanup policy meanwhile. */
  #conditions(): ReadonlyArray<NodeReason> {
    const topic = this.#store.image().topic(SCHEMAS_TOPIC)
    if (topic === undefined || topic.configs.get(IMPORT_SOURCE)) return []
    const nowMicros = monotonicMicros()
    const isFailing = nowMicros - (this.#failing?.sinceMicros ?? nowMicros) > TIMEOUT_MS * 1_000
    const place = { topic: SCHEMAS_TOPIC, partition: 0 }
    const unreadable: NodeReason = {
      _tag: "internal-log-unreadable",
      reader: "registry",
      ...place,
      cause: this.obstacle
    }
    return [topicProblem(topic, this.#store.brokerConfig()) ?? [], isFailing ? unreadable : []].flat()
  }

  #until(holds: () => boolean): Effect.Effect<void> {
    return Effect.whileLoop({ while: () => !holds(), body: () => Deferred.await(this.#changed), step: () => {} })
  }

  #notify(): void {
    const changed = this.#changed
    this.#changed = Deferred.makeUnsafe()
    Deferred.doneUnsafe(changed, Exit.void)
  }

  #place(): void {
    const topic = this.#store.image().topic(SCHEMAS_TOPIC)
    const [old, partition] = [this.#placement, topic?.partitions[0]]
    if (
      old?.topicId === topic?.topicId &&
      old?.leader === partition?.leader &&
      old?.leaderEpoch === partition?.leaderEpoch
    )
      return
    this.#placement = topic && {
      topicId: topic.topicId,
      leader: partition!.leader,
      leaderEpoch: partition!.leaderEpoch
    }
    this.#queries = undefined
    this.#failing = undefined
    if (topic?.topicId !== this.#replayed.topicId) this.#startOver(topic?.topicId)
    this.#notify()
  }

  #startOver(topicId: string | undefined): void {
    const state = new RegistryState(md5, this.#replayed.state.highestIds)
    this.#replayed = { topicId, state, offset: undefined, lastBatch: undefined, isLoaded: false }
    this.#warningsLeft = WARNINGS_MAX
  }

  #follow(): Effect.Effect<never> {
    return Effect.forever(
      Effect.suspend(() => {
        const placement = this.#placement
        const moved = this.moved(placement)
        const loaded = Effect.sync(() => this.ledger.account.loaded(this.ledger))
        if (placement === undefined || placement.leader < 0) return Effect.andThen(loaded, moved)
        const session = Effect.scoped(this.#session(placement)).pipe(
          Effect.ensuring(loaded),
          Effect.tapError((error) => Effect.sync(() => this.#failed(error))),
          Effect.retry(RETRIES),
          Effect.orDie
        )
        return Effect.raceFirst(session, moved)
      })
    )
  }

  #failed({ code, message }: ClientError): void {
    this.#failing = { sinceMicros: this.#failing?.sinceMicros ?? monotonicMicros(), message }
    if (code === ErrorCode.OFFSET_OUT_OF_RANGE) this.#startOver(this.#replayed.topicId)
  }

  #session(placement: Placement) {
    return Effect.gen({ self: this }, function* () {
      const { topicId, leader } = placement
      const image = this.#store.image()
      const problem = topicProblem(image.topicById(topicId)!, this.#store.brokerConfig())
      if (problem !== undefined && this.#replayed.offset === undefined)
        yield* Effect.logWarning(conditionOf(problem).message)
      const { host = "", port = 0 } = image.brokers.get(leader)?.endpoints[0] ?? {}
      const connect = this.#client.dedicated(this.#client.reach({ nodeId: leader, host, port }))
      const [fetches, queries] = [yield* connect, yield* connect]
      const fetchFrom: FetchFrom = (offset, maxWaitMs) =>
        fetchOnce(fetches, {
          topic: SCHEMAS_TOPIC,
          topicId,
          partition: 0,
          offset,
          maxBytes: FETCH_BYTES,
          minBytes: 1,
          maxWaitMs
        })
      if (!(yield* this.#canContinue(placement, fetchFrom))) this.#startOver(topicId)
      const replayed = this.#replayed
      if (replayed.offset === undefined) {
        const { start, end } = yield* boundsOn(queries, placement, { start: START, end: STABLE })
        replayed.survey = { placement, tombstones: new Tombstones(start, end, MEMORY.cleanerBytes), offset: start }
        replayed.offset = start
      }
      if (replayed.survey !== undefined) yield* this.#survey(replayed.survey, fetchFrom)
      if (this.#placement !== placement) return
      if (costlyAssertions) assert(replayed.topicId === topicId, "a state must come from one topic")
      yield* Effect.addFinalizer(() =>
        Effect.sync(() => {
          if (this.#queries === queries) this.#queries = undefined
        })
      )
      this.#queries = queries
      while (true) {
        this.#notify()
        // The broker closes an idle connection. The session then starts again.
        // After a failure, the first fetch does not wait for new records, so that its success is known at once.
        const waitMs = this.#failing === undefined ? FETCH_WAIT_MS : 0
        const fetched: Fetched = yield* Effect.raceFirst(fetchFrom(replayed.offset, waitMs), queries.closed)
        if (replayed.isLoaded) this.#renewWarnings(yield* Clock.currentTimeMillis)
        const next = visitBatches(fetched, replayed.offset, (bytes, pos) => this.#replay(replayed, bytes, pos))
        if (typeof next !== "number") return yield* next
        if (costlyAssertions) assert(next >= replayed.offset, "no record may be replayed twice")
        replayed.offset = next
        if (next >= (replayed.survey?.tombstones.endOffset ?? 0)) replayed.survey = undefined
        this.#failing = undefined
        for (const warning of this.#warnings.splice(0)) yield* Effect.logWarning(warning)
        if (!replayed.isLoaded) this.ledger.account.loading(this.ledger)
        if (next < fetched.highWatermark) yield* nextSlice
        else {
          replayed.isLoaded = true
          this.#notify()
          yield* this.indexed
          this.ledger.account.loaded(this.ledger)
        }
      }
    })
  }

  /** After an unclean election, the new leader's log may differ from what was read. */
  #canContinue(placement: Placement, fetchFrom: FetchFrom): Effect.Effect<boolean, ClientError> {
    const { lastBatch, survey } = this.#replayed
    if (survey !== undefined) return Effect.succeed(survey.placement === placement)
    if (lastBatch === undefined) return Effect.succeed(true)
    return Effect.map(
      fetchFrom(lastBatch.offset, FETCH_WAIT_MS / 10),
      ({ records }) =>
        records.length > 0 &&
        baseOffset(records, 0) === lastBatch.offset &&
        partitionLeaderEpoch(records, 0) === lastBatch.epoch
    )
  }

  #survey(survey: Survey, fetchFrom: FetchFrom): Effect.Effect<void, ClientError> {
    const { tombstones } = survey
    const note = (bytes: Uint8Array, pos: number): ClientError | undefined => {
      const reader = recordsOf(bytes, pos)
      if (!("next" in reader)) return reader
      while (reader.next()) tombstones.note(reader)
      survey.offset = endOffset(bytes, pos)
      return undefined
    }
    return Effect.gen({ self: this }, function* () {
      while (survey.offset < tombstones.endOffset) {
        const next = visitBatches(yield* fetchFrom(survey.offset, FETCH_WAIT_MS), survey.offset, note)
        if (typeof next !== "number") return yield* next
        survey.offset = next
        this.ledger.account.loading(this.ledger)
        yield* nextSlice
      }
    })
  }

  #replay(replayed: Replayed, bytes: Uint8Array, pos: number): ClientError | undefined {
    assert(replayed.offset !== undefined, "the log start offset must be known before the replay")
    const reader = recordsOf(bytes, pos)
    if (!("next" in reader)) return reader
    while (reader.next()) {
      if (reader.offset < replayed.offset) continue
      try {
        const key = text.decode(reader.key() ?? undefined)
        const record = decodeLazily(key, reader.value())
        if (record?.type === "SCHEMA" && record.value !== undefined) record.value.timestamp = reader.timestamp
        const problem = record && recordProblem(replayed.state, record)
        if (problem !== undefined) this.#warn(reader.offset, problem)
        if (record !== undefined) replayed.state.replay(record, key, replayed.survey?.tombstones.deletes(reader))
      } catch (error) {
        rethrowAssertion(error)
        this.#warn(reader.offset, `is malformed, and is skipped: ${reasonOf(error)}`)
      }
    }
    replayed.lastBatch = { offset: baseOffset(bytes, pos), epoch: partitionLeaderEpoch(bytes, pos) }
    return undefined
  }

  #renewWarnings(nowMs: number): void {
    if (Math.abs(nowMs - this.#warningsRenewedMs) < HOUR_MS) return
    this.#warningsRenewedMs = nowMs
    this.#warningsLeft = WARNINGS_MAX
  }

  #warn(offset: number, problem: string): void {
    if (this.#warningsLeft === 0) return
    const more = --this.#warningsLeft === 0 ? " Problems with later records are not logged for up to an hour." : ""
    this.#warnings.push(printable(`The record at offset ${offset} of ${SCHEMAS_TOPIC} ${problem}.${more}`))
  }
}
