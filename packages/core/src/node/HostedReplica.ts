/** A replica hosted on this node: its state machine, its log, and its reports for the controller. */

import type { DeadlineHandle } from "../base/DeadlineHeap.ts"
import type { PartitionReport } from "../controller/Messages.ts"
import type { PartitionImage } from "../metadata/MetadataImage.ts"
import type { AppendRequest, ReplicaId, ReplicaMessage } from "../replication/AppendRequest.ts"
import type { Assignment } from "../replication/Assignment.ts"
import type { OffsetAndEpoch } from "../replication/OffsetAndEpoch.ts"
import type { Discard, ReplicaEvent, ReplicaWrite, SaveState } from "../replication/Output.ts"
import type { OwnEntry } from "../replication/PeerChannel.ts"
import type { ProposalEntry, ReplicationMessage } from "../replication/Proposal.ts"
import type { Replica, SendPlan } from "../replication/Replica.ts"
import type { LogRead } from "../replication/SendPlan.ts"
import { hasQuorumWithout, type ReplicaFailure } from "./ReplicaFailure.ts"
import type { SenderInbox } from "./SenderInbox.ts"

export type { LogRead }

export type PromiseReply = (
  response:
    | { readonly _tag: "Position"; readonly position: OffsetAndEpoch }
    | { readonly _tag: "Refused"; readonly promised: number }
) => void

/** Everything that `HostedReplicas` asks of one replica. */
export type ReplicaInput<D> =
  | ReplicaMessage<D>
  | ProposalEntry<D>
  | { readonly _tag: "EntryAcknowledged"; readonly from: ReplicaId; readonly entry: OwnEntry<D> }
  | { readonly _tag: "Assign"; readonly assignment: Assignment }
  | { readonly _tag: "Promise"; readonly epoch: number; readonly reply: PromiseReply }
  | { readonly _tag: "Transfer"; readonly target: number }
  | { readonly _tag: "Disconnected" | "Exited" | "Recovered"; readonly node: number }
  /** Leave the follower's next append request in its replicator's inbox. */
  | { readonly _tag: "Send"; readonly node: number; readonly maxBytes: number }
  | { readonly _tag: "Tick" }
  /** Handle an event that the state machine emitted in `epoch`. */
  | { readonly _tag: "Event"; readonly event: ReplicaEvent; readonly epoch: number }

/** How the parts of `HostedReplicas` reach its replicas and the other nodes. */
export interface ReplicaRouter<D, S extends ReplicaShell<D>> {
  readonly self: ReplicaId
  readonly get: (topicId: string, partition: number) => HostedReplica<D, S> | undefined
  readonly deliver: (hosted: HostedReplica<D, S>, input: ReplicaInput<D>) => void
  readonly deliverToLeaders: (input: ReplicaInput<D>) => void
  readonly send: (message: ReplicationMessage<D>, sent: (() => void) | undefined) => void
  readonly nowMs: () => number
  /** Returns the number of calls to `pump`. */
  readonly round: () => number
  readonly cover: (state: string) => void
}

/**
 * The I/O side of a replica (its shell): the log, and the requests that wait on it. Its methods are called in the order
 * in which events occur, and must not call back into the state machine.
 */
export interface ReplicaShell<D> {
  /**
   * Passes an input to the replica's owner, which calls `HostedReplicas.step` with it and handles any exception. Without
   * an owner, `step` is called directly.
   */
  readonly deliver?: (input: ReplicaInput<D>) => void
  /**
   * Appends a write to the write-ahead log and applies it to the partition's log. The shell calls
   * `HostedReplicas.durable` once this write and all earlier writes are durable.
   */
  readonly write: (sequence: number, write: ReplicaWrite<D>) => void
  /** Saves records before a truncation discards them. See `Outbox.save`. */
  readonly save?: (discard: Discard, frame: AppendRequest<D>) => SaveState
  /** Returns the offset below which the log exists only in segment files. It is always a batch boundary. */
  readonly tailOffset: () => number
  /**
   * Reads whole batches for a send plan. Returns undefined if they are not available yet; the shell then calls
   * `HostedReplicas.sendable` for the peer once they are.
   */
  readonly read: (plan: SendPlan) => LogRead<D> | undefined
  /** Returns whether `read` has started a read from disk for the peer that has not ended yet. */
  readonly isReading?: (peer: number) => boolean
  /** Returns the state derived from the records before the log start offset (rules 7 and 22). */
  readonly startState: () => Uint8Array | undefined
  /**
   * Reports a new high watermark. `epoch` is the epoch in which it was learned, and `leads` is whether this replica was
   * the leader.
   */
  readonly committed: (offset: number, epoch: number, leads: boolean) => void
  /**
   * Reports, on the leader, that a majority has durably stored this log start offset. DeleteRecords requests up to it
   * can complete.
   */
  readonly logStartHeld?: (offset: number) => void
  readonly leads: (epoch: number) => void
  /** Reports that the leader's epoch start record is committed (rule 23). */
  readonly epochCommitted: (epoch: number) => void
  /** Reports that the replica has left `epoch`. All requests waiting in that epoch must fail (rule 5). */
  readonly leftEpoch: (epoch: number) => void
  readonly confirmed: (epoch: number, configVersion: number) => void
  /** Reports that a leadership transfer was aborted, so the leader accepts appends again. */
  readonly transferAborted?: () => void
  /** Reports that the replica has failed. The handler may call `HostedReplicas.fail`. */
  readonly failed?: (failure: ReplicaFailure) => void
  /** Reports that the node no longer hosts this replica as of metadata offset `at`. Its log is never read again. */
  readonly dropped: (at: number) => void
}

export class HostedReplica<D, S extends ReplicaShell<D> = ReplicaShell<D>> {
  readonly replica: Replica<D>
  readonly shell: S
  /** The partition's metadata as last passed to the state machine. */
  partitionImage: PartitionImage | undefined
  /**
   * The epoch that the replica leads, according to the events handled so far. The state machine itself may be further
   * ahead.
   */
  leads: number | undefined
  /** The latest report of each kind. Heartbeats repeat them until the epoch ends. */
  readonly reports = new Map<string, PartitionReport>()
  /** The state machine's deadline in the node's timer heap. */
  deadline: DeadlineHandle<HostedReplica<D, S>> | undefined
  /** Whether the replica has had an input since its deadline was last checked. */
  isTouched = false
  /** Whether the node no longer hosts the replica. Later inputs for it are ignored. */
  dropped = false
  failure: ReplicaFailure | undefined

  constructor(replica: Replica<D>, shell: S) {
    this.replica = replica
    this.shell = shell
  }

  /** Reads the next records for a follower, and leaves their append request in the inbox. */
  buildRequest(nowMs: number, node: number, maxBytes: number, inbox: Pick<SenderInbox<D, never>, "requests">): void {
    const { replica, shell } = this
    const plan = replica.planSend(nowMs, node, shell.tailOffset())
    if (plan === undefined) return
    const read = shell.read(plan.maxBytes > maxBytes ? { ...plan, maxBytes } : plan)
    if (read === undefined) return
    const end = read.batches.at(-1)?.endOffset ?? plan.from
    const startState = plan.atStart ? shell.startState() : undefined
    const request = replica.confirmSend(nowMs, plan, end, read.bytes, read.batches, startState)
    if (request === undefined) read.release?.()
    else inbox.requests.push({ request, read })
  }

  /** Whether to suppress acknowledgements. A damaged replica acknowledges only while the partition cannot commit without it. */
  get isMuted(): boolean {
    const { failure, partitionImage } = this
    return (
      failure !== undefined && partitionImage !== undefined && hasQuorumWithout(partitionImage, this.replica.self.node)
    )
  }
}
