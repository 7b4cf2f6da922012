/**
 * The node's view of the metadata log: the current image, and the way to change it.
 *
 * One supervised fiber owns the image. It takes proposals and committed entries from its mailbox, appends the former to the log
 * and applies the latter in log order; for each applied entry it first moves the image, then calls the listeners, then wakes
 * the waiter, which was registered before its command was proposed. Proposals do not wait for each other: all that are in the
 * mailbox go into the same commit of the log.
 *
 * **With peers** a proposal goes to whoever leads the log (`core/node/Forwarding`) and is answered when this node's image has
 * reached it. A leader's snapshot replaces the image: listeners are told what is different, and that it was one (`whole`).
 *
 * A waiter that gives up leaves nothing behind, but its command may still be applied later. The image is read without the
 * fiber: it is one immutable value. Requests are judged elsewhere (`core/metadata/Decide`) before they are proposed.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { encodeCommand } from "@chronik-effect/core/metadata/CommandCodec.ts"
import { type CommandResult, emptyImage, type MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { decodeSnapshot, encodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { Cause, Context, Deferred, Effect, Exit, Layer, Queue, Semaphore } from "effect"
import { supervise } from "../actor/Supervisor.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import type { DiskError } from "../io/Disk.ts"
import { monotonicMicros } from "../io/Turn.ts"
import { type MeasureSet, Measures } from "../observe/Measures.ts"
import { AskedOf } from "../observe/Recorder.ts"
import { RequestStages } from "../observe/RequestStages.ts"
import type { WalFailed } from "../storage/wal/Wal.ts"
import { type ListenerAddress, staticBrokerConfig } from "./BrokerSettings.ts"
import { Creations } from "./Creations.ts"
import { MetadataLog } from "./MetadataLog.ts"
import {
  applyEntry,
  describe,
  type Event,
  type MetadataError,
  type MetadataListener,
  PROPOSE_TIMEOUT_MS,
  State,
  timedOut
} from "./MetadataState.ts"
import { makeShared, type SharedStore, type StoreHost } from "./SharedStore.ts"

export { MetadataError, type MetadataListener, PROPOSE_TIMEOUT_MS } from "./MetadataState.ts"

import { MetadataUnreadable } from "./RaftRecovery.ts"

const DEFECTS_A_MINUTE_MAX = 3

export interface MetadataStoreOptions {
  /** Of `node.json`. A snapshot of another cluster is refused. */
  readonly clusterId: string
  /** For DescribeConfigs; without it it shows what is configured. */
  readonly listeners?: ReadonlyArray<ListenerAddress>
  /** With peers. */
  readonly host?: StoreHost
}

export class MetadataStore extends Context.Service<
  MetadataStore,
  {
    /**
     * Appends a command to the metadata log and waits until it is durable, committed and applied here; for what
     * `metadata.acks=leader` covers, until it is durable on the controller.
     *
     * **Shape** the result of its apply: `Rejected` when the state had moved on since the command was decided.
     * **Errors** `timeout` after `timeoutMs` (default 2,000): read the image once more, the command may have been applied.
     */
    readonly propose: (command: Command, timeoutMs?: number) => Effect.Effect<CommandResult, MetadataError>
    /** Partitions that this node has proposed to create and that are not in the image yet. */
    readonly partitionsInFlight: () => number
    /** Undefined for a node on its own. */
    readonly shared?: SharedStore | undefined
    /** The image of everything applied so far. Always current, never waits. */
    readonly image: () => MetadataImage
    /** Completes when every entry below `endOffset` is applied here. */
    readonly awaitOffset: (endOffset: number) => Effect.Effect<void>
    /**
     * Called for each applied entry in order, before those who wait for it wake; synchronous, must not throw. What was there
     * before is in `image()`. Returns the function that ends the subscription.
     */
    readonly subscribe: (listener: MetadataListener) => () => void
    /** This broker's configuration in force: static values and what the metadata log says. */
    readonly brokerConfig: () => BrokerConfig
    /**
     * Makes that WAL segment dispensable (the settler's hook): saves a snapshot unless the newest one already covers every
     * metadata entry in it, and repeats the node's vote at the head of the WAL unless that is a later one (rule 31).
     */
    readonly settle: (segment: { readonly endAddress: number }) => Effect.Effect<void, DiskError | WalFailed>
    /** Completes with the reason when nothing can be proposed any more: the node stops. */
    readonly failure: Effect.Effect<string>
    /** Waiters and entries that are open now; zero when idle. */
    readonly pending: () => number
  }
>()("chronik/MetadataStore") {
  static readonly layer = (
    options: MetadataStoreOptions
  ): Layer.Layer<MetadataStore, MetadataUnreadable, MetadataLog | NodeConfig> =>
    Layer.effect(MetadataStore, make(options))
}

const make = Effect.fnUntraced(function* ({ clusterId, listeners, host }: MetadataStoreOptions) {
  const log = yield* MetadataLog
  const config = staticBrokerConfig(yield* NodeConfig, listeners)
  const state = new State(yield* recoveredImage(log, clusterId), config)
  const measures = yield* Measures
  const mailbox = yield* Queue.unbounded<Event>()
  const snapshotDue = yield* Queue.sliding<void>(1)
  const failure = Deferred.makeUnsafe<string>()

  const stop = (reason: string) => {
    state.stop(reason)
    Deferred.doneUnsafe(failure, Exit.succeed(reason))
  }
  log.attach({
    committed: (entries) => {
      Queue.offerUnsafe(mailbox, { _tag: "Committed", entries })
      // Between the fsync and the answer nothing is gained by waiting for the next turn of the loop.
      Queue.flushUnsafe(mailbox)
    },
    failed: stop,
    restored: (snapshot) => {
      Queue.offerUnsafe(mailbox, { _tag: "Restored", snapshot })
      Queue.flushUnsafe(mailbox)
    },
    fates: (fates) => state.lost(fates),
    reads: (reads) => shared?.reads(reads),
    leaderChanged: () => shared?.leaderChanged()
  })
  const shared =
    host === undefined || log.shared === undefined ? undefined : makeShared(host, log.shared, state, mailbox)
  if (shared !== undefined) yield* Effect.addFinalizer(() => Effect.sync(() => shared.stop()))
  // Not a failure: who waits is told, and whoever watches for failures hears nothing.
  yield* Effect.addFinalizer(() => Effect.sync(() => state.stop("the node is stopping")))
  yield* supervise(
    {
      name: "metadata store",
      part: "metadata",
      waits: { queue: "proposals and committed entries" },
      mailbox: () => Queue.sizeUnsafe(mailbox),
      restart: { max: DEFECTS_A_MINUTE_MAX },
      onGiveUp: (cause) => Effect.sync(() => stop(`applying the metadata log failed: ${Cause.pretty(cause)}`))
    },
    run(state, log, mailbox, snapshotDue)
  )

  const snapshot = yield* makeSnapshots(state, log, snapshotDue)
  const creations = new Creations()
  return MetadataStore.of({
    propose: (command, timeoutMs = PROPOSE_TIMEOUT_MS) =>
      timed(
        measures,
        shared === undefined ? propose(state, mailbox, command, timeoutMs) : shared.propose(command, timeoutMs)
      ).pipe(creations.count(command)),
    partitionsInFlight: () => creations.partitions,
    shared,
    image: () => state.image,
    awaitOffset: (endOffset) => Effect.suspend(() => state.reached(endOffset)),
    subscribe: (listener) => state.subscribe(listener),
    brokerConfig: () => state.brokerConfig(),
    settle: (segment) =>
      appliedBelow(state, log, segment.endAddress).pipe(
        Effect.flatMap(snapshot),
        Effect.andThen(log.keepVote(segment.endAddress))
      ),
    failure: Deferred.await(failure),
    pending: () => state.pending
  })
})

/**
 * End offset of the entries below a WAL address, once they are applied. It looks again whenever the image moves: another leader may
 * have replaced them by fewer, and the log of an idle cluster never gets to where they ended.
 */
const appliedBelow = Effect.fnUntraced(function* (state: State, log: MetadataLog["Service"], address: number) {
  while (state.image.offset < log.endOffsetBelow(address)) yield* state.reached(state.image.offset + 1)
  return log.endOffsetBelow(address)
})

/** Saves what is applied, unless a snapshot covers everything below `upTo`. By itself whenever one is due. */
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
      return log.saveSnapshot(image.offset, encodeSnapshot(image))
    }).pipe(oneSnapshot.withPermits(1))
  yield* supervise(
    {
      name: "metadata snapshots",
      part: "metadata",
      waits: { queue: "enough to keep a snapshot of" },
      restart: "always"
    },
    Effect.forever(
      Effect.andThen(
        Queue.take(due),
        Effect.suspend(() => snapshot(state.image.offset))
      )
    )
  )
  return snapshot
})

const timed = <A, E>(measures: MeasureSet, proposal: Effect.Effect<A, E>): Effect.Effect<A, E> =>
  Effect.flatMap(RequestStages, (stages) => {
    const started = monotonicMicros()
    stages.asked(AskedOf.metadata)
    return Effect.tap(proposal, () =>
      Effect.sync(() => {
        measures.proposals.record(monotonicMicros() - started)
        stages.told()
      })
    )
  })

const propose = (
  state: State,
  mailbox: Queue.Queue<Event>,
  command: Command,
  timeoutMs: number
): Effect.Effect<CommandResult, MetadataError> =>
  Effect.suspend(() => {
    const refused = state.refusal()
    if (refused !== undefined) return Effect.fail(refused)
    const answer = Deferred.makeUnsafe<CommandResult, MetadataError>()
    // Registered before it is proposed: the apply may come before this fiber runs again.
    const waiter = state.register(encodeCommand(command), (exit) => Deferred.doneUnsafe(answer, exit))
    Queue.offerUnsafe(mailbox, { _tag: "Propose", waiter })
    return Deferred.await(answer).pipe(
      Effect.timeoutOrElse({ duration: timeoutMs, orElse: () => Effect.fail(timedOut(timeoutMs)) }),
      Effect.ensuring(Effect.sync(() => state.leave(waiter)))
    )
  })

/** The owner fiber. Everything it has taken is in `state`, so that a restart goes on where the last run died. */
const run = Effect.fnUntraced(function* (
  state: State,
  log: MetadataLog["Service"],
  mailbox: Queue.Queue<Event>,
  snapshotDue: Queue.Queue<void>
) {
  const snapshotBytes = state.brokerConfig().integer("metadata.log.max.record.bytes.between.snapshots")
  while (true) {
    for (const problem of state.applyCommitted()) yield* Effect.logError(problem)
    if (state.proposeWaiting(log)) {
      yield* Effect.forkChild(Effect.andThen(log.room, Queue.offer(mailbox, { _tag: "Room" })))
    }
    if (log.bytesSinceSnapshot() > snapshotBytes || log.shared?.snapshotWanted())
      Queue.offerUnsafe(snapshotDue, undefined)
    for (const event of yield* Queue.takeAll(mailbox)) state.take(event)
  }
})

/** The image of what the log held when it was opened. Listeners are not told: they start from the image. */
const recoveredImage = (
  log: MetadataLog["Service"],
  clusterId: string
): Effect.Effect<MetadataImage, MetadataUnreadable> =>
  Effect.try({
    try: () => {
      const { snapshot, entries } = log.takeRecovered()
      let image = snapshot === undefined ? emptyImage(clusterId) : decodeSnapshot(snapshot.payload)
      assert(snapshot === undefined || image.offset === snapshot.endOffset, "a snapshot's name is its end offset")
      if (image.clusterId !== clusterId) {
        throw new MetadataUnreadable({
          message: `The metadata snapshot belongs to the cluster ${image.clusterId}, this data directory to ${clusterId}: put back the metadata folder that belongs here.`
        })
      }
      for (const entry of entries) image = applyEntry(image, entry).image
      return image
    },
    catch: (error) =>
      error instanceof MetadataUnreadable
        ? error
        : new MetadataUnreadable({ message: `The metadata of this node cannot be read: ${describe(error)}` })
  })
