/**
 * The batch proposer is the actor that owns each group commit from its first record to its commit. `core/proposer/Batches`
 * decides, and this shell carries the decisions out.
 *
 * 1. The WAL reports each record, and the partitions register their waiting appends. Both run in the sender's call.
 * 2. At the end of the event-loop tick, the batch closes unless it is held. The round then has the WAL write the batch,
 *    and hands it to the replicators, so replication overlaps the local fsync.
 * 3. The local fsync and the followers' responses arrive as messages, and go to the affected partitions. Those advance
 *    their high watermarks, which completes the batch's appends in offset order and wakes waiting readers.
 *
 * On a standalone node, the local fsync is the quorum, and wakes the fiber at once. In a cluster, the fiber wakes once
 * per tick, or at once for a lone record. Either way, the number of wake-ups does not depend on the number of producers
 * and partitions.
 *
 * The batch proposer implements the `WalEvents` interface, so the WAL does not depend on higher layers. If the WAL
 * fails, each log's owner is notified once and `failure` completes. The node then stops; nothing is retried.
 *
 * **A defect** fails the WAL, because no batch would be written, and appends would wait forever.
 */

import type { Batch, BatchState } from "@chronik-effect/core/proposer/Batch.ts"
import { Batches, HOLD_MS } from "@chronik-effect/core/proposer/Batches.ts"
import type { AppendRequest, ReplicaMessage } from "@chronik-effect/core/replication/AppendRequest.ts"
import type { ProposalAcknowledgement } from "@chronik-effect/core/replication/Proposal.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { Cause, Context, Deferred, Effect, Exit, Layer, Scheduler } from "effect"
import { Actor, type Behavior, type Rejection } from "../actor/Actor.ts"
import { afterMillis, monotonicMicros } from "../io/process/EventLoopTick.ts"
import { METADATA_LOG_ID } from "../metadata/RaftRecords.ts"
import type { Observability } from "../observe/Observability.ts"
import { FlightRecorder } from "../observe/Recorder.ts"
import { type BatchNotification, type BlockWriter, WalEvents, WalFailed } from "../storage/wal/Wal.ts"

/** The owner of a log in the WAL: a partition, or the metadata log (log id 0). */
export interface LogOwner {
  /** Called when the log is durable on this node up to `endOffset` (exclusive). */
  readonly durable: (endOffset: number) => void
  /** Called when the WAL has failed. Nothing more will become durable. */
  readonly failed: (error: WalFailed) => void
}

/** The inputs that only a cluster node has. They keep their order, so no response overtakes a disconnect. */
export type QuorumMessage =
  | ProposalAcknowledgement
  | Exclude<ReplicaMessage<Uint8Array>, AppendRequest<Uint8Array>>
  | { readonly _tag: "Disconnected"; readonly peer: number }
  | { readonly _tag: "Exited"; readonly peer: number }
  /** A deadline of a replica has passed. */
  | { readonly _tag: "Tick" }
  /** A replica has output to process, for example after an append. */
  | { readonly _tag: "Wake" }

/** The replicas of a cluster node. */
export interface Quorum {
  /** Gets every message of a round. The batch proposer itself passes `Synced` to the owners. */
  receive(message: ProposerMessage, nowMicros: number): void
  /**
   * Processes the replicas' outputs: commits what has a quorum, and sends what the followers lack. `isHeld`: whether the
   * open batch must not be proposed yet.
   */
  afterRound(isHeld: boolean): void
}

/** One group commit: how far it made each log durable. */
export interface Synced {
  readonly _tag: "Synced"
  readonly sequence: number
  /** The owners at the time of the commit. A log id may have a new owner by the time the message is handled. */
  readonly owners: ReadonlyArray<LogOwner>
  readonly endOffsets: ReadonlyArray<number>
  readonly writtenMicros: number
  readonly durableMicros: number
}

const TICK_ENDED = { _tag: "TickEnded" } as const

export type ProposerMessage = typeof TICK_ENDED | Synced | QuorumMessage

/** The times at which the current group commit passed each stage. Read by code that records stage latencies. */
export interface PassTimes {
  writtenMicros: number
  durableMicros: number
  committedMicros: number
}

export interface ProposerStats {
  /** The number of proposals, one per group commit. */
  proposals: number
  /** The total number of WAL records in all proposals. */
  frames: number
}

export class BatchProposer extends Context.Service<
  BatchProposer,
  {
    /** The state machine, for the partitions' waiter queues. */
    readonly batches: Batches
    readonly register: (logId: number, owner: LogOwner) => void
    readonly unregister: (logId: number) => void
    /** Registers the replicas of a cluster node. Returns the function that sends their messages to the mailbox. */
    readonly join: (quorum: Quorum) => (message: QuorumMessage) => void
    /** Registers a listener that is called when the WAL has sealed a segment. */
    readonly onSealed: (listener: (sequence: number) => void) => void
    readonly times: Readonly<PassTimes>
    readonly stats: Readonly<ProposerStats>
    /** Completes when the WAL has failed. The node must then be stopped. */
    readonly failure: Effect.Effect<WalFailed>
  }
>()("chronik/BatchProposer") {}

/** A mailbox that is half full is emptied at once, without waiting for the end of the tick. */
const MAILBOX_CAPACITY = 8_192
/** `fibers` names this many batches, oldest first. */
const LISTED_MAX = 3

const WAITS: Readonly<Record<BatchState, string>> = {
  open: "is open",
  ready: "waits for the disk",
  syncing: "waits for its fsync",
  replicating: "waits for a quorum",
  done: "is done"
}

const describe = ({ sequence, state, waiters }: Readonly<Batch>): string =>
  `batch ${sequence} ${WAITS[state]}${waiters === 0 ? "" : ` with ${plural(waiters, "append")}`}`

interface ProposerPorts {
  readonly atTickEnd: (task: () => void) => void
  readonly tellNow: (message: ProposerMessage) => void
  readonly logDefect: (defect: unknown) => void
}

class Proposer implements Behavior<ProposerMessage> {
  readonly name = "batch proposer"
  readonly part = "partitions"
  readonly capacity = MAILBOX_CAPACITY
  readonly wake = "afterPoll"
  readonly relaysSignals = true
  readonly restart = "never"
  readonly owners = new Map<number, LogOwner>()
  readonly times: PassTimes = { writtenMicros: 0, durableMicros: 0, committedMicros: 0 }
  readonly failure = Deferred.makeUnsafe<WalFailed>()
  readonly batches = new Batches()
  quorum: Quorum | undefined
  /** Set when the WAL starts, which is before its first block. */
  writer: BlockWriter | undefined
  readonly #ports: ProposerPorts
  /** Whether `TickEnded` will be sent. */
  #isTickWatched = false
  /** Whether the current round has had that message. */
  #isTickOver = false
  /** The timer that limits the current hold. */
  #hold: { readonly batch: Batch; readonly cancel: () => void } | undefined

  constructor(ports: ProposerPorts) {
    this.#ports = ports
  }

  /** Makes sure that a round runs at the end of this tick. */
  watchTick(): void {
    if (this.#isTickWatched) return
    this.#isTickWatched = true
    this.#ports.atTickEnd(this.#onTickEnd)
  }

  readonly #onTickEnd = (): void => {
    this.#isTickWatched = false
    // A hold that goes on needs no round.
    if (this.#hold === undefined || this.#hold.batch !== this.batches.held) this.#ports.tellNow(TICK_ENDED)
  }

  receive(message: ProposerMessage, nowMicros: number): undefined {
    this.quorum?.receive(message, nowMicros)
    if (message._tag === "TickEnded") this.#isTickOver = true
    if (message._tag !== "Synced") return
    const { owners, endOffsets } = message
    this.times.writtenMicros = message.writtenMicros
    this.times.durableMicros = message.durableMicros
    this.times.committedMicros = monotonicMicros()
    for (let i = 0; i < owners.length; i++) owners[i]!.durable(endOffsets[i]!)
    this.batches.synced(message.sequence)
  }

  afterRound(): undefined {
    const { batches, writer } = this
    const isTickOver = this.#isTickOver
    this.#isTickOver = false
    // Without an fsync, a hold would save nothing.
    if (isTickOver && writer!.syncs) batches.tickEnded()
    else if (isTickOver) batches.endHold()
    while (writer?.canWrite === true) {
      const batch = batches.write(isTickOver)
      if (batch === undefined) break
      writer.write(batch.sequence)
    }
    const { held } = batches
    if (held !== this.#hold?.batch) this.#limitHold(held)
    this.quorum?.afterRound(held !== undefined)
  }

  #limitHold(batch: Batch | undefined): void {
    this.#hold?.cancel()
    this.#hold = batch && { batch, cancel: afterMillis(HOLD_MS, this.#onHoldEnd) }
  }

  readonly #onHoldEnd = (): void => {
    this.batches.endHold()
    this.watchTick()
  }

  waitsFor(): string | undefined {
    const listed: Array<string> = []
    for (const batch of this.batches.inFlight()) if (listed.push(describe(batch)) === LISTED_MAX) break
    const others = this.batches.size - listed.length
    if (others > 0) listed.push(`and ${others} more ${others === 1 ? "is" : "are"} in flight`)
    return listed.length === 0 ? undefined : listed.join(", ")
  }

  /** Counts only the wait for the local disk. A missing quorum makes its partition stuck, while other batches go on. */
  waitingMicros(): number {
    const { oldestUnsynced } = this.batches
    return oldestUnsynced === undefined ? 0 : monotonicMicros() - oldestUnsynced.openedMicros
  }

  reject(_: ProposerMessage, reason: Rejection): void {
    if (reason === "full") this.fail(new WalFailed({ reason: "the mailbox of the batch proposer has overflowed" }))
  }

  onDefect(cause: Cause.Cause<unknown>): void {
    this.fail(new WalFailed({ reason: `an internal error occurred in the batch proposer: ${Cause.squash(cause)}` }))
  }

  fail(error: WalFailed): void {
    // Complete this first, so that the node stops however the owners react.
    if (!Deferred.doneUnsafe(this.failure, Exit.succeed(error))) return
    for (const owner of this.owners.values()) {
      try {
        owner.failed(error)
      } catch (defect) {
        this.#ports.logDefect(defect)
      }
    }
    this.#limitHold(undefined)
    this.writer?.fail(error.reason)
  }
}

/** Copies a notification, whose arrays the committer reuses. Of a log's consecutive records, only the last counts. */
const syncedOf = (notification: BatchNotification, byLogId: ReadonlyMap<number, LogOwner>): Synced => {
  const owners: Array<LogOwner> = []
  const endOffsets: Array<number> = []
  for (let i = 0; i < notification.count; i++) {
    const endOffset = notification.endOffsets[i]!
    // Relocated batches (old batches copied to the end of the WAL) and control records have no offset to report.
    const owner = endOffset > 0 ? byLogId.get(notification.logIds[i]!) : undefined
    if (owner === undefined) continue
    if (owners.at(-1) !== owner || endOffset < endOffsets.at(-1)!) owners.push(owner)
    endOffsets[owners.length - 1] = endOffset
  }
  const { sequence, writtenAtMicros: writtenMicros, durableAtMicros: durableMicros } = notification
  return { _tag: "Synced", sequence, owners, endOffsets, writtenMicros, durableMicros }
}

/** A message about a single partition shows a light load, under which it would wait for the end of the tick alone. */
const isLone = (message: ProposerMessage, metadataLog: LogOwner | undefined): boolean =>
  message._tag === "Synced"
    ? message.owners.length === 1 && message.owners[0] !== metadataLog
    : message._tag === "ProposalAcknowledgement" && message.end === message.first + 1

const make = Effect.gen(function* () {
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const recorder = yield* FlightRecorder
  const sealedListeners: Array<(sequence: number) => void> = []
  const stats: ProposerStats = { proposals: 0, frames: 0 }
  const dispatcher = (yield* Scheduler.Scheduler).makeDispatcher()
  const proposer: Proposer = new Proposer({
    atTickEnd: (task) => dispatcher.scheduleTask(task, 0),
    tellNow: (message) => actor.tellNow(message),
    logDefect: (defect) => runFork(Effect.logError("Cannot notify a log of a WAL failure", defect))
  })
  const { batches } = proposer
  const actor = yield* Actor.make<ProposerMessage>(proposer)
  const tell = (message: ProposerMessage): void => {
    const isDue =
      actor.depth === 0 ? isLone(message, proposer.owners.get(METADATA_LOG_ID)) : actor.depth >= MAILBOX_CAPACITY / 2
    if (proposer.quorum === undefined || isDue) actor.tellNow(message)
    else actor.tell(message)
  }

  const events = WalEvents.of({
    started: (writer) => {
      proposer.writer = writer
    },
    opened: (sequence) => {
      batches.open(sequence, monotonicMicros())
      proposer.watchTick()
    },
    reserved: () => {
      batches.add()
      proposer.watchTick()
    },
    committed: (notification) => {
      recorder.committed(notification.endAddress, notification.writtenAtMicros, notification.durableAtMicros)
      stats.proposals++
      stats.frames += notification.count
      // The disk has room for another batch.
      if (batches.hasUnwritten) proposer.watchTick()
      tell(syncedOf(notification, proposer.owners))
    },
    failed: (error) => {
      // Report the group commits that did succeed first.
      actor.flush()
      proposer.fail(error)
    },
    sealed: (sequence) => {
      for (const listener of sealedListeners) listener(sequence)
    }
  })
  const service = BatchProposer.of({
    batches,
    register: (logId, owner) => void proposer.owners.set(logId, owner),
    unregister: (logId) => void proposer.owners.delete(logId),
    join: (quorum) => {
      proposer.quorum = quorum
      return tell
    },
    onSealed: (listener) => void sealedListeners.push(listener),
    times: proposer.times,
    stats,
    failure: Deferred.await(proposer.failure)
  })
  return Context.make(BatchProposer, service).pipe(Context.add(WalEvents, events))
})

export const layer: Layer.Layer<BatchProposer | WalEvents, never, Observability> = Layer.effectContext(make)
