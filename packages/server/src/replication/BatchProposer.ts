/**
 * The batch proposer is the fiber that reports WAL progress to everything on the node that waits for it.
 *
 * After each group commit, the WAL committer sends one notification (a proposal) for everything that became durable.
 * This fiber then tells each affected log how far it is durable. With a single replica, the local fsync is the quorum,
 * so each log advances its high watermark, completes its pending appends in offset order, and wakes waiting readers.
 * There is one wake-up per group commit, however many producers and partitions it covers.
 *
 * The batch proposer also implements the `WalEvents` interface, so the WAL does not depend on higher layers. If the WAL
 * fails, each log's owner is notified once and `failure` completes. The node then stops; nothing is retried.
 */
import { Context, Deferred, Effect, Exit, Layer, Queue } from "effect"
import { type SupervisedOptions, supervise, withBackoff } from "../actor/Supervisor.ts"
import { monotonicMicros } from "../io/EventLoopTick.ts"
import { FlightRecorder } from "../observe/Recorder.ts"
import { type BatchNotification, WalEvents, type WalFailed } from "../storage/wal/Wal.ts"

/** The owner of a log in the WAL: a partition, or the metadata log (log id 0). */
export interface LogOwner {
  /** Called when the log is durable on this node up to `endOffset` (exclusive). */
  readonly durable: (endOffset: number) => void
  /** Called when the WAL has failed. Nothing more will become durable. */
  readonly failed: (error: WalFailed) => void
}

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
    readonly register: (logId: number, owner: LogOwner) => void
    readonly unregister: (logId: number) => void
    /** Registers a listener that is called when the WAL has sealed a segment. */
    readonly onSealed: (listener: (sequence: number) => void) => void
    readonly times: Readonly<PassTimes>
    readonly stats: Readonly<ProposerStats>
    /** Completes when the WAL has failed. The node must then be stopped. */
    readonly failure: Effect.Effect<WalFailed>
  }
>()("chronik/BatchProposer") {}

/**
 * A notification in the mailbox. Its arrays belong to the committer, which reuses them after `committed` returns. The
 * fiber usually processes the notification within that call; if it has not, the arrays are copied.
 */
class Proposal {
  logIds: ArrayLike<number>
  endOffsets: ArrayLike<number>
  readonly count: number
  readonly writtenMicros: number
  readonly durableMicros: number
  isProcessed = false

  constructor(notification: BatchNotification) {
    this.logIds = notification.logIds
    this.endOffsets = notification.endOffsets
    this.count = notification.count
    this.writtenMicros = notification.writtenAtMicros
    this.durableMicros = notification.durableAtMicros
  }

  copyIfUnprocessed(): void {
    if (this.isProcessed) return
    this.logIds = Array.prototype.slice.call(this.logIds, 0, this.count)
    this.endOffsets = Array.prototype.slice.call(this.endOffsets, 0, this.count)
  }
}

/**
 * Notifies one owner and returns its defect, if any. A defect in one owner must not keep the others from being
 * notified.
 */
const notifyDurable = (owner: LogOwner, endOffset: number): unknown => {
  try {
    owner.durable(endOffset)
    return undefined
  } catch (defect) {
    return defect
  }
}

/** Like `notifyDurable`, but reports the failure of the WAL. */
const notifyFailed = (owner: LogOwner, error: WalFailed): unknown => {
  try {
    owner.failed(error)
    return undefined
  } catch (defect) {
    return defect
  }
}

const PROPOSER_FIBER: SupervisedOptions = {
  name: "batch proposer",
  part: "partitions",
  waits: { queue: "a group commit" },
  restart: withBackoff
}

const make = Effect.gen(function* () {
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const recorder = yield* FlightRecorder
  const owners = new Map<number, LogOwner>()
  const sealedListeners: Array<(sequence: number) => void> = []
  const mailbox = yield* Queue.unbounded<Proposal>()
  const failure = Deferred.makeUnsafe<WalFailed>()
  const times: PassTimes = { writtenMicros: 0, durableMicros: 0, committedMicros: 0 }
  const stats: ProposerStats = { proposals: 0, frames: 0 }

  const propose = (proposal: Proposal): ReadonlyArray<unknown> => {
    const defects: Array<unknown> = []
    proposal.isProcessed = true
    times.writtenMicros = proposal.writtenMicros
    times.durableMicros = proposal.durableMicros
    times.committedMicros = monotonicMicros()
    stats.proposals++
    stats.frames += proposal.count
    for (let i = 0; i < proposal.count; i++) {
      const endOffset = proposal.endOffsets[i]!
      // Relocated batches (old batches copied to the end of the WAL) and control records have no offset to report.
      const owner = endOffset > 0 ? owners.get(proposal.logIds[i]!) : undefined
      const defect = owner === undefined ? undefined : notifyDurable(owner, endOffset)
      if (defect !== undefined) defects.push(defect)
    }
    return defects
  }

  yield* supervise(
    { ...PROPOSER_FIBER, mailbox: () => Queue.sizeUnsafe(mailbox) },
    Effect.gen(function* () {
      while (true) {
        for (const proposal of yield* Queue.takeAll(mailbox)) {
          for (const defect of propose(proposal)) yield* Effect.logError("A commit could not be completed", defect)
        }
      }
    })
  )

  const events = WalEvents.of({
    committed: (notification: BatchNotification) => {
      const proposal = new Proposal(notification)
      recorder.committed(notification.endAddress, notification.writtenAtMicros, notification.durableAtMicros)
      Queue.offerUnsafe(mailbox, proposal)
      // Wake the fiber now instead of on the next tick. Waiting between the fsync and the response gains nothing.
      Queue.flushUnsafe(mailbox)
      proposal.copyIfUnprocessed()
    },
    failed: (error) => {
      // Complete this first, so that the node stops however the owners react.
      Deferred.doneUnsafe(failure, Exit.succeed(error))
      for (const owner of owners.values()) {
        const defect = notifyFailed(owner, error)
        if (defect !== undefined) runFork(Effect.logError("Cannot notify a log of a WAL failure", defect))
      }
    },
    sealed: (sequence) => {
      for (const listener of sealedListeners) listener(sequence)
    }
  })
  const proposer = BatchProposer.of({
    register: (logId, owner) => void owners.set(logId, owner),
    unregister: (logId) => void owners.delete(logId),
    onSealed: (listener) => void sealedListeners.push(listener),
    times,
    stats,
    failure: Deferred.await(failure)
  })
  return Context.make(BatchProposer, proposer).pipe(Context.add(WalEvents, events))
})

export const layer: Layer.Layer<BatchProposer | WalEvents> = Layer.effectContext(make)
