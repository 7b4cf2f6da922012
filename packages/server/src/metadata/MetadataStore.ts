/**
 * The metadata store: holds the node's current metadata image (its view of the cluster metadata) and proposes changes
 * to it.
 *
 * An actor (`StoreActor`) owns the image. It passes proposals to the log, and applies the committed entries in log
 * order. For each entry it updates the image, calls the listeners, and then wakes the caller that proposed the entry.
 * Proposals do not wait for each other: all proposals from one callback share one commit.
 *
 * **With peers,** a proposal goes to the leader of the log (`core/node/Forwarding`) and completes when this node has
 * applied it. A snapshot from the leader replaces the image, and listeners receive the difference with `whole` set.
 *
 * A caller that stops waiting leaves no state behind, but its command may still be applied later. The image is an
 * immutable value, so reading it does not involve the actor. Requests are validated before they are proposed
 * (`core/metadata/Decide`).
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import {
  type CommandResult,
  emptyImage,
  FORMAT_BASE,
  type MetadataImage
} from "@chronik-effect/core/metadata/MetadataImage.ts"
import { MetadataMemory, type Rejected } from "@chronik-effect/core/metadata/MetadataMemory.ts"
import { decodeSnapshot, encodingSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { acceptsChanges } from "@chronik-effect/core/node/Standing.ts"
import { inSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { Context, Deferred, Effect, Layer, Queue, Semaphore } from "effect"
import { Actor } from "../actor/Actor.ts"
import { GrowingTimeout } from "../actor/GrowingTimeout.ts"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { Release } from "../config/Release.ts"
import type { DiskError } from "../io/disk/Disk.ts"
import { StoredState } from "../memory/StoredState.ts"
import { RegistryPort } from "../network/RegistryPort.ts"
import { type MeasureSet, Measures } from "../observe/Measures.ts"
import { beginChange, type MetadataChange } from "../observe/MetadataHistory.ts"
import { NodeHealth } from "../observe/NodeHealth.ts"
import type { Observability } from "../observe/Observability.ts"
import { Dependency, FlightRecorder } from "../observe/Recorder.ts"
import { type Holder, RequestStages } from "../observe/RequestStages.ts"
import { makeSpans } from "../observe/Spans.ts"
import { SALVAGE_ADVICE } from "../storage/directory/SalvageAdvice.ts"
import { retryDuringShortage } from "../storage/directory/Shortage.ts"
import type { WalFailed } from "../storage/wal/Wal.ts"
import { type ListenerAddress, staticBrokerConfig } from "./BrokerSettings.ts"
import { Creations } from "./Creations.ts"
import type { StoreHost } from "./Forwarder.ts"
import { MetadataLog } from "./MetadataLog.ts"
import {
  applyEntry,
  describe,
  MetadataError,
  type MetadataListener,
  PROPOSE_TIMEOUT_MS,
  State
} from "./MetadataState.ts"
import { withRoom } from "./ProposalRoom.ts"
import { MetadataUnreadable } from "./RaftRecovery.ts"
import { type SharedStore, sharedStoreOf } from "./SharedStore.ts"
import { StoreActor } from "./StoreActor.ts"

export { MetadataError, type MetadataListener, PROPOSE_TIMEOUT_MS } from "./MetadataState.ts"

export interface MetadataStoreOptions {
  /** The cluster id from `node.json`. A snapshot of another cluster is rejected. */
  readonly clusterId: string
  /** The bound listeners, for DescribeConfigs. If omitted, DescribeConfigs shows the configured values. */
  readonly listeners?: ReadonlyArray<ListenerAddress>
  /** Set on a node with peers. */
  readonly host?: StoreHost
}

export class MetadataStore extends Context.Service<
  MetadataStore,
  {
    /**
     * Appends a command to the metadata log, and waits until it is durable, committed and applied on this node. If
     * `metadata.acks=leader` applies to the command, the wait ends as soon as the command is durable on the controller.
     *
     * Returns the result of applying the command, which is `Rejected` if the state has changed since the command was
     * validated. Fails with `timeout` after `timeoutMs` (default 2,000). The command may have been applied anyway, so
     * check the image again.
     */
    readonly propose: (command: Command, timeoutMs?: number) => Effect.Effect<CommandResult, MetadataError>
    /** Returns the rejection that a command would get for lack of memory, as far as this node knows. */
    readonly lackOfRoom: (command: Command) => Rejected | undefined
    /** Returns the number of partitions that this node has proposed to create and that are not in the image yet. */
    readonly partitionsInFlight: () => number
    /** Undefined on a standalone node. */
    readonly shared?: SharedStore | undefined
    /** Returns the image of everything applied so far, without waiting. */
    readonly image: () => MetadataImage
    /** Completes when this node has applied every entry below `endOffset`. */
    readonly awaitOffset: (endOffset: number) => Effect.Effect<void>
    /**
     * Calls the listener for each entry applied from now on, in order, before the entry's waiters are woken. The
     * listener is synchronous and must not throw. Use `image()` for the initial state. Returns a function that
     * unsubscribes.
     */
    readonly subscribe: (listener: MetadataListener) => () => void
    /** Returns this broker's effective configuration: the static values with the dynamic configs on top. */
    readonly brokerConfig: () => BrokerConfig
    /**
     * Prepares a WAL segment for recycling (rule 31). The flusher calls this. It saves a snapshot, unless the newest
     * snapshot covers all metadata entries in the segment. It also appends a copy of the node's vote to the WAL, unless
     * the vote is already in a later segment.
     */
    readonly releaseSegment: (segment: { readonly endAddress: number }) => Effect.Effect<void, DiskError | WalFailed>
    /** Completes with the reason when the store can no longer accept proposals. The node then stops. */
    readonly failure: Effect.Effect<string>
    /** Returns the number of pending waiters and entries, which is 0 when the store is idle. */
    readonly pending: () => number
  }
>()("chronik/MetadataStore") {
  static readonly layer = (
    options: MetadataStoreOptions
  ): Layer.Layer<
    MetadataStore,
    MetadataUnreadable,
    MetadataLog | NodeConfig | Observability | RegistryPort | StoredState
  > => Layer.effect(MetadataStore, make(options))
}

const NO_CONTROLLER = Effect.failSync(
  () =>
    new MetadataError({
      reason: "not-leader",
      message: "This node cannot follow the controller, so it has not accepted this request. Ask another node."
    })
)
const LOST_CONTROLLER = Effect.failSync(
  () =>
    new MetadataError({
      reason: "timeout",
      message: "This node has lost the controller. The change may still take effect, so check it on another node."
    })
)

const make = Effect.fnUntraced(function* ({ clusterId, listeners, host }: MetadataStoreOptions) {
  const log = yield* MetadataLog
  const config = staticBrokerConfig(yield* NodeConfig, listeners, (yield* RegistryPort)?.url)
  const measures = yield* Measures
  const snapshotDue = yield* Queue.sliding<void>(1)
  const spans = yield* makeSpans
  const spawn = yield* Actor.spawner
  const { formats } = yield* Release
  const { metadata: history } = yield* FlightRecorder
  const { nodeId } = yield* NodeConfig
  const stored = yield* StoredState
  const image = yield* recoveredImage(log, clusterId)
  const memory = new MetadataMemory(yield* stored.openLedger(), nodeId, image, log.shared !== undefined)
  const state = new State(image, { config, log, spans, formats, history, memory })
  const store = new StoreActor({ state, log, host, snapshotDue, spawn })
  // A shutdown fails the waiting proposals, but does not complete `failure`.
  yield* Effect.addFinalizer(() => Effect.sync(() => store.stop("the node is stopping")))
  const shared =
    host === undefined || log.shared === undefined ? undefined : sharedStoreOf(store, log.shared, host, memory)
  const snapshot = yield* makeSnapshots(state, log, snapshotDue)
  const health = yield* NodeHealth
  const creations = new Creations()
  const timeout = new GrowingTimeout(PROPOSE_TIMEOUT_MS)
  // Without a leader, more time would only delay the error.
  const hasLeader = () => shared === undefined || shared.log.leader() !== undefined
  const isAccepting = () => acceptsChanges(health.contact, hasLeader())
  const lostController = Effect.flatMap(health.untilStale, () => (isAccepting() ? Effect.never : LOST_CONTROLLER))
  const propose = (command: Command, givenMs: number | undefined, change: MetadataChange) =>
    Effect.suspend(() => {
      const timeoutMs = givenMs ?? (hasLeader() ? timeout.ms : PROPOSE_TIMEOUT_MS)
      // Otherwise a client would wait for its whole timeout, and then ask the same node again.
      const giveUp = timeoutMs === Number.POSITIVE_INFINITY ? undefined : lostController
      if (giveUp !== undefined && !isAccepting()) return NO_CONTROLLER
      const proposed = shared?.propose(command, timeoutMs, change, giveUp) ?? store.propose(command, timeoutMs, change)
      return Effect.tapError(proposed, ({ reason }) => {
        if (reason === "timeout" && givenMs === undefined && hasLeader()) timeout.expired(timeoutMs)
        return Effect.void
      })
    })
  return MetadataStore.of({
    propose: (command, timeoutMs) =>
      Effect.suspend(() =>
        timed(measures, store.holder, (change) => propose(command, timeoutMs, change)).pipe(
          withRoom(state, stored.account, nodeId)(command, timeoutMs ?? timeout.ms)
        )
      ).pipe(
        creations.count(command),
        Effect.withSpan(
          "metadata propose",
          { attributes: { "chronik.command": command._tag } },
          { captureStackTrace: false }
        )
      ),
    lackOfRoom: (command) => memory.preview(state.image, command),
    partitionsInFlight: () => creations.partitions,
    shared,
    image: () => state.image,
    awaitOffset: (endOffset) => Effect.suspend(() => state.awaitOffset(endOffset)),
    subscribe: (listener) => state.subscribe(listener),
    brokerConfig: () => state.brokerConfig(),
    releaseSegment: (segment) =>
      awaitAppliedBelow(state, log, segment.endAddress).pipe(
        Effect.flatMap(snapshot),
        Effect.andThen(log.keepVote(segment.endAddress))
      ),
    failure: Deferred.await(store.failure),
    pending: () => state.pending
  })
})

/**
 * Waits until the entries below a WAL address are applied, and returns their end offset. That offset is recomputed
 * after every entry, because a new leader may replace those entries with fewer entries, and an idle cluster would then
 * never reach the old end offset.
 */
const awaitAppliedBelow = Effect.fnUntraced(function* (state: State, log: MetadataLog["Service"], address: number) {
  while (state.image.offset < log.endOffsetBelow(address)) yield* state.awaitOffset(state.image.offset + 1)
  return log.endOffsetBelow(address)
})

/**
 * Starts the fiber that saves a snapshot whenever one is due. Returns a function that saves the current image, unless a
 * snapshot already covers everything below `upTo`.
 */
const makeSnapshots = Effect.fnUntraced(function* (
  state: State,
  log: MetadataLog["Service"],
  due: Queue.Dequeue<void>
) {
  const oneSnapshot = yield* Semaphore.make(1)
  const snapshot = (upTo: number) =>
    Effect.suspend(() => {
      if (log.snapshotOffset() >= upTo) return Effect.void
      const image = state.image
      return log.saveSnapshot(image.offset, inSlices(encodingSnapshot(image)))
    }).pipe(oneSnapshot.withPermits(1))
  // It waits without the permit, so the flusher still gets its own error, and can free space.
  const saveNewest = retryDuringShortage(
    "A snapshot of the metadata cannot be saved yet, and will be retried. The changes stay in the write-ahead log.",
    Effect.suspend(() => snapshot(state.image.offset))
  )
  // The previous release could not read a snapshot that names an older format. The flusher starts after the conversion.
  const converted = Effect.gen(function* () {
    while (state.image.format < FORMAT_BASE) yield* state.awaitOffset(state.image.offset + 1)
  })
  yield* supervise(
    {
      name: "metadata snapshots",
      part: "metadata",
      waits: { queue: "enough entries for a new snapshot" },
      restart: withBackoff
    },
    Effect.forever(Effect.all([Queue.take(due), converted, saveNewest]))
  )
  return snapshot
})

const timed = <A, E>(
  measures: MeasureSet,
  holder: Holder,
  propose: (change: MetadataChange) => Effect.Effect<A, E>
): Effect.Effect<A, E> =>
  Effect.flatMap(RequestStages, (stages) => {
    const change = beginChange()
    stages.called(Dependency.metadata, holder, change.fromMicros)
    return Effect.onExit(propose(change), (exit) => {
      stages.changed(change)
      if (exit._tag === "Success") measures.proposals.record(change.toMicros - change.fromMicros)
      return Effect.void
    })
  })

/**
 * Rebuilds the image from the contents of the log when it was opened. Listeners are not called, because this image is
 * their initial state.
 */
const recoveredImage = (
  log: MetadataLog["Service"],
  clusterId: string
): Effect.Effect<MetadataImage, MetadataUnreadable> =>
  Effect.try({
    try: () => {
      const { snapshot, entries } = log.takeRecovered()
      let image = snapshot === undefined ? emptyImage(clusterId) : decodeSnapshot(snapshot.payload)
      assert(
        snapshot === undefined || image.offset === snapshot.endOffset,
        "a snapshot's image must match its end offset"
      )
      if (image.clusterId !== clusterId) {
        throw new MetadataUnreadable({
          message:
            `The metadata snapshot belongs to cluster ${image.clusterId}, but this data directory belongs to ` +
            `cluster ${clusterId}. ${SALVAGE_ADVICE}`
        })
      }
      for (const entry of entries) image = applyEntry(image, entry).image
      return image
    },
    catch: (error) =>
      error instanceof MetadataUnreadable
        ? error
        : new MetadataUnreadable({ message: `Cannot read this node's metadata: ${describe(error)}` })
  })
