/**
 * This node's transaction coordinator. It manages all transactional ids whose `__transaction_state` partition this node
 * leads.
 *
 * It connects the state machine (`core/transaction`) to a `CoordinatorRuntime`, and writes the markers of ended
 * transactions through `TransactionEndings`. Partition leaders on any node also call it: a transaction's first batch is
 * accepted only if the coordinator confirms that the partition is part of the transaction.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { TRANSACTIONS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import {
  rejectedResult,
  type TransactionCommand,
  type TransactionResult
} from "@chronik-effect/core/transaction/Commands.ts"
import { hasPartition } from "@chronik-effect/core/transaction/PartitionSet.ts"
import type { ProducerIdentity } from "@chronik-effect/core/transaction/Transaction.ts"
import { TransactionState, validateProducer } from "@chronik-effect/core/transaction/Transaction.ts"
import { TransactionMachine } from "@chronik-effect/core/transaction/TransactionMachine.ts"
import {
  decodeTransactionRecord,
  encodeTransactionRecord,
  type TransactionRecord
} from "@chronik-effect/core/transaction/TransactionRecord.ts"
import {
  describeTransaction,
  listTransactions,
  type TransactionDescription,
  type TransactionFilter,
  type TransactionListing
} from "@chronik-effect/core/transaction/TransactionViews.ts"
import { Cause, Context, Deferred, Effect, Exit, Layer, Scope } from "effect"
import { Deadlines } from "../actor/Deadlines.ts"
import { SkippedTime } from "../actor/SkippedTime.ts"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import { WallClock } from "../actor/WallClock.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { StoredState } from "../memory/StoredState.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { Observability } from "../observe/Observability.ts"
import { Dependency } from "../observe/Recorder.ts"
import { type Holder, RequestStages } from "../observe/RequestStages.ts"
import { Partitions } from "../replication/Partitions.ts"
import type { CoordinatorLog } from "./CoordinatorLog.ts"
import { type CoordinatorRuntime, type ListResult, makeCoordinatorRuntime } from "./CoordinatorRuntime.ts"
import { type CoordinatorLocation, locate, periodically } from "./GroupCoordinator.ts"
import { type CommittingTransaction, MarkerHold } from "./MarkerHold.ts"
import { ProducerIds } from "./ProducerIds.ts"
import { byTopic, completeTransaction, type EndingParts, EndingProgress } from "./TransactionEndings.ts"
import { TransactionMarkers } from "./TransactionMarkers.ts"
import { TransactionPeers } from "./TransactionPeers.ts"

type ReadResult<A> = { readonly errorCode: ErrorCode; readonly value?: A }

export class TransactionCoordinator extends Context.Service<
  TransactionCoordinator,
  {
    /** Finds the id's coordinator address for clients of `listener`. The first call creates `__transaction_state`. */
    readonly find: (transactionalId: string, listener?: string) => Effect.Effect<CoordinatorLocation>
    /** Returns the id of the coordinator node, or -1 if there is currently none. */
    readonly leaderOf: (transactionalId: string) => number
    /**
     * If this node is writing markers for the transactional id, returns an effect that completes when they are written.
     * Otherwise returns undefined.
     */
    readonly ending: (transactionalId: string) => Effect.Effect<void> | undefined
    /** Sends a command and waits for its commit. Errors such as NOT_COORDINATOR are returned in the result. */
    readonly ask: (
      command: TransactionCommand & { readonly transactionalId: string }
    ) => Effect.Effect<TransactionResult>
    /** Returns an error code, or a function that checks whether a partition is in the producer's open transaction. */
    readonly verify: (
      transactionalId: string,
      producer: ProducerIdentity
    ) => Effect.Effect<ReadResult<(topic: string, partition: number) => boolean>>
    /** Describes a transaction. NONE without a value means that the id does not exist. */
    readonly describe: (transactionalId: string) => Effect.Effect<ReadResult<TransactionDescription>>
    readonly list: (filter: TransactionFilter) => Effect.Effect<ListResult<TransactionListing>>
    /** Returns this node's shards, for work that concerns all transactional ids. */
    readonly shards: Runtime["shards"]
    readonly markerHold: MarkerHold
  }
>()("chronik/TransactionCoordinator") {
  static readonly layer: Layer.Layer<
    TransactionCoordinator,
    never,
    | MetadataStore
    | Partitions
    | Deadlines
    | NodeConfig
    | ProducerIds
    | TransactionMarkers
    | Observability
    | StoredState
    | TransactionPeers
    | WallClock
  > = Layer.effect(
    TransactionCoordinator,
    Effect.suspend(() => make)
  )
}

const CATCH_UP_MS = 1_000

/** The fiber that writes a transaction's markers. */
interface Completion extends Holder {
  readonly done: Deferred.Deferred<void>
  readonly progress: EndingProgress
  /** Undefined for an abort. */
  readonly commit: CommittingTransaction | undefined
}

const awaitCompletion = (completion: Completion): Effect.Effect<void> =>
  Effect.flatMap(RequestStages, (stages) => {
    stages.called(Dependency.coordinator, completion)
    stages.waitedFor = "the markers of the producer's previous transaction were being written"
    return Effect.ensuring(
      Deferred.await(completion.done),
      Effect.sync(() => stages.returned())
    )
  })

type Runtime = CoordinatorRuntime<TransactionMachine, TransactionCommand, TransactionRecord, TransactionResult>
type Ask = TransactionCoordinator["Service"]["ask"]

/**
 * Returns a callback that starts one fiber for each transaction that is committing or aborting. The fiber writes the
 * transaction's markers on the nodes that lead its partitions.
 */
const makeMarkerWriter = Effect.fnUntraced(function* (ask: Ask, ending: Map<string, Completion>, hold: MarkerHold) {
  const metadata = yield* MetadataStore
  const markers = yield* TransactionMarkers
  const peers = yield* TransactionPeers
  const partitions = yield* Partitions
  const { nodeId } = yield* NodeConfig
  const scope = yield* Effect.scope
  const runFork = Effect.runForkWith(yield* Effect.context<Observability>())
  const parts: Omit<EndingParts, "isCurrent" | "progress"> = {
    nodeId,
    image: metadata.image,
    caughtUp: Effect.suspend(() => metadata.shared?.awaitCurrent(CATCH_UP_MS) ?? Effect.succeed(true)),
    write: (leader, partitions, end) =>
      leader === nodeId
        ? markers.writeAll(partitions, end)
        : peers.ask(leader, { _tag: "End", ...end, topics: byTopic(partitions) }),
    ask,
    hold
  }
  return (machine: TransactionMachine, log: CoordinatorLog): void => {
    const [partition, leaderEpoch] = [log.partition, log.leaderEpoch()]
    const endOffset = partitions.find(TRANSACTIONS_TOPIC, partition)?.highWatermark ?? 0
    hold.applied.set(partition, { leaderEpoch, endOffset })
    for (const taken of machine.takeEndings()) {
      const { transactionalId } = taken
      const { state, producerId } = taken.transaction
      const commit = state === TransactionState.PrepareCommit ? { partition, leaderEpoch, producerId } : undefined
      const name = `end of transaction ${transactionalId}`
      const done = Deferred.makeUnsafe<void>()
      const progress = new EndingProgress()
      const waitsFor = () => progress.waitsFor()
      const startedMicros = monotonicMicros()
      const waitingMicros = () => monotonicMicros() - startedMicros
      ending.set(transactionalId, { name, done, waitsFor, progress, commit })
      const isCurrent = () => ending.get(transactionalId)?.done === done
      const cleanUp = Effect.sync(() => {
        if (isCurrent()) ending.delete(transactionalId)
        Deferred.doneUnsafe(done, Effect.void)
      })
      const markersWritten = Effect.onExit(
        completeTransaction({ ...parts, isCurrent, progress }, taken, leaderEpoch),
        // Do not clean up after a defect: the fiber restarts and is still responsible for this transactional id.
        (exit) => (Exit.isSuccess(exit) || Cause.hasInterruptsOnly(exit.cause) ? cleanUp : Effect.void)
      )
      runFork(
        Scope.provide(
          supervise({ name, part: "transactions", waitsFor, waitingMicros, restart: withBackoff }, markersWritten),
          scope
        )
      )
    }
  }
})

const makeRuntime = Effect.fnUntraced(function* (ask: Ask, ending: Map<string, Completion>, hold: MarkerHold) {
  const metadata = yield* MetadataStore
  const deadlines = yield* Deadlines
  const producerIds = yield* ProducerIds
  const config = {
    timeoutMsMax: () => metadata.brokerConfig().integer("transaction.max.timeout.ms"),
    expirationMs: () => metadata.brokerConfig().integer("transactional.id.expiration.ms"),
    cleanupIntervalMs: () =>
      metadata.brokerConfig().integer("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
    skippedSinceMs: (yield* SkippedTime).sinceMs
  }
  const runtime: Runtime = yield* makeCoordinatorRuntime(TRANSACTIONS_TOPIC, {
    makeMachine: (room) => new TransactionMachine(config, producerIds.takeNow, room),
    prepare: () => Effect.void,
    encode: encodeTransactionRecord,
    decode: decodeTransactionRecord,
    rejection: rejectedResult,
    onStateChanged: yield* makeMarkerWriter(ask, ending, hold)
  })
  yield* periodically(
    deadlines,
    () => metadata.brokerConfig().integer("transaction.remove.expired.transaction.cleanup.interval.ms"),
    () => {
      for (const shard of runtime.shards()) shard.tell({ _tag: "Forget" })
    }
  )
  return runtime
})

const make = Effect.gen(function* () {
  const metadata = yield* MetadataStore
  const { stampMs } = yield* WallClock
  const ask: Ask = (command) =>
    Effect.suspend(() => {
      const shard = runtime.shardOf(command.transactionalId)
      return typeof shard === "number" ? Effect.succeed(rejectedResult(command, shard)) : shard.ask(command)
    })
  const endings = new Map<string, Completion>()
  const markerHold = new MarkerHold(() =>
    [...endings.values()].flatMap(({ commit, progress }) => (commit && progress.step !== "record" ? [commit] : []))
  )
  const runtime = yield* makeRuntime(ask, endings, markerHold)
  const read = <A>(
    transactionalId: string,
    view: (machine: TransactionMachine) => ReadResult<A>
  ): Effect.Effect<ReadResult<A>> =>
    Effect.suspend(() => {
      const shard = runtime.shardOf(transactionalId)
      if (typeof shard === "number") return Effect.succeed({ errorCode: shard })
      return shard.read<ReadResult<A>>(view, (errorCode) => ({ errorCode }))
    })

  return TransactionCoordinator.of({
    find: (key, listener) =>
      Effect.map(runtime.ready, (errorCode) => locate(metadata, errorCode, runtime.leaderOf(key), listener)),
    leaderOf: runtime.leaderOf,
    ending: (id) => {
      const completion = endings.get(id)
      return completion && awaitCompletion(completion)
    },
    ask,
    verify: (transactionalId, producer) =>
      read(transactionalId, (machine) => {
        const transaction = machine.get(transactionalId)
        const errorCode = transactionalId === "" ? ErrorCode.INVALID_REQUEST : validateProducer(transaction, producer)
        if (errorCode !== ErrorCode.NONE) return { errorCode }
        const { partitions } = transaction!
        return { errorCode, value: (topic, partition) => hasPartition(partitions, topic, partition) }
      }),
    describe: (transactionalId) =>
      read(transactionalId, (machine) => {
        const value = describeTransaction(machine, transactionalId)
        return value === undefined ? { errorCode: ErrorCode.NONE } : { errorCode: ErrorCode.NONE, value }
      }),
    list: (filter) => listAll(runtime, filter, stampMs),
    shards: runtime.shards,
    markerHold
  })
})

const listAll = Effect.fnUntraced(function* (runtime: Runtime, filter: TransactionFilter, now: () => number) {
  const serving = runtime.servingShards()
  if (typeof serving === "number") return { errorCode: serving }
  const { shards, coverage } = serving
  const all: Array<TransactionListing> = []
  for (const shard of shards) {
    const listed = yield* shard.scan((machine) => listTransactions(machine, filter, now()))
    // Fail the whole request, because a partial list would look as if ids had expired.
    if (typeof listed === "number") return { errorCode: listed }
    for (const one of listed) all.push(one)
  }
  return { errorCode: ErrorCode.NONE, value: all, coverage }
})
