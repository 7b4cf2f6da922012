/** One replica on its node: its machine, its log, and what its controller is to be told of it. */
import type { DeadlineHandle } from "../base/DeadlineHeap.ts"
import type { PartitionReport } from "../controller/Messages.ts"
import type { PartitionImage } from "../metadata/MetadataImage.ts"
import type { Batch, Frame } from "../replication/Frame.ts"
import type { Discard, ReplicaWrite, SaveState } from "../replication/Output.ts"
import type { Replica, SendPlan } from "../replication/Replica.ts"
import type { ReplicaFailure } from "./ReplicaFailure.ts"

/** What was read for a frame. */
export interface LogRead<D> {
  readonly batches: ReadonlyArray<Batch<D>>
  readonly bytes: number
  /** To be called once when the batches have left, or are not needed. */
  readonly release?: (() => void) | undefined
}

/**
 * The log behind a replica's machine and those who wait for it: the shell's part. Called in the order in which things became
 * true; must not call back into the machine.
 */
export interface ReplicaShell<D> {
  /**
   * Puts a write into the write-ahead log, behind the ones before it, and changes the log accordingly. `Hosting.durable` is told
   * when it, and everything before it, survives a crash.
   */
  readonly write: (sequence: number, write: ReplicaWrite<D>) => void
  /** See `Outbox.save`. */
  readonly save?: (discard: Discard, frame: Frame<D>) => SaveState
  /** Below it only settled segment files have the log. Where a batch begins, never inside of one. */
  readonly tailOffset: () => number
  /**
   * Whole batches of a plan. Undefined: not at once; the shell calls `Hosting.sendable` for the peer when they are at hand.
   */
  readonly read: (plan: SendPlan) => LogRead<D> | undefined
  /** What follows from the records before the log start (rules 7 and 22). */
  readonly startState: () => Uint8Array | undefined
  /** `epoch`: in which it was learned; `leads`: by the leader itself. */
  readonly committed: (offset: number, epoch: number, leads: boolean) => void
  /** The leader's: a majority holds durably that records below are gone. Who waits for DeleteRecords up to there is answered. */
  readonly logStartHeld?: (offset: number) => void
  readonly leads: (epoch: number) => void
  /** The leader's own marker is committed (rule 23). */
  readonly epochCommitted: (epoch: number) => void
  /** Who waits in `epoch` has failed (rule 5). */
  readonly leftEpoch: (epoch: number) => void
  readonly confirmed: (epoch: number, configVersion: number) => void
  /** A hand-over was given up: the leader takes appends again. */
  readonly goesOn?: () => void
  /**
   * The replica has failed; `defect` is what its code threw, if anything. May call `Hosting.fail`. Without this member an exception goes
   * to the caller of `Hosting`.
   */
  readonly failed?: (failure: ReplicaFailure, defect?: unknown) => void
  /** From this metadata offset on the node no longer holds this replica: nothing of its log is read again. */
  readonly dropped: (at: number) => void
}

export class HostedReplica<D, S extends ReplicaShell<D> = ReplicaShell<D>> {
  readonly replica: Replica<D>
  readonly shell: S
  /** What the metadata said when it was last told to the machine. */
  placed: PartitionImage | undefined
  /** The epoch that it leads, as its events tell it in their order; the machine itself may be further. */
  leads: number | undefined
  /** By kind: the newest of each, repeated with each heartbeat until the epoch ends. */
  readonly reports = new Map<string, PartitionReport>()
  /** Of its machine, in the heap of its `Hosting`. */
  deadline: DeadlineHandle<HostedReplica<D, S>> | undefined
  /** It has had an input since that was looked at. */
  isTouched = false
  /** The node no longer holds it; what still comes for it is nobody's. */
  dropped = false
  failure: ReplicaFailure | undefined

  constructor(replica: Replica<D>, shell: S) {
    this.replica = replica
    this.shell = shell
  }
}
