/**
 * A commit path decides whether a partition may accept an append, and when the append is committed. The node's layers
 * choose one: `LocalCommit` on a standalone node, and `PartitionReplica` in a cluster.
 *
 * Only the partition's actor calls the methods that change state.
 */

import type { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { ReplicaInput } from "@chronik-effect/core/node/HostedReplica.ts"
import type { Standing } from "@chronik-effect/core/node/Standing.ts"
import type { Deferred, Effect } from "effect"
import type { Restart } from "../actor/Supervisor.ts"
import type { Append, AppendFailed, AppendWait, QueueReason } from "./Append.ts"
import type { QueuedWrite } from "./ReplicaWriter.ts"

/** Completes with the log start offset once a crash or a failover can no longer bring the deleted records back. */
export type DeletionReply = Deferred.Deferred<number, AppendFailed>

/** The signals that only a replicated partition receives. */
export type ReplicaSignal = ReplicaInput<Uint8Array> | QueuedWrite | { readonly _tag: "ReviewStanding" }

export interface CommitPath {
  /** What happens to the partition's actor after a defect. */
  readonly restart: Restart
  /** Whether this node is the leader. Only the leader accepts records. */
  readonly isLeader: boolean
  /** Whether this node is a follower, which may serve committed records too (KIP-392). */
  readonly isFollower: boolean
  readonly standing: Standing
  /** The latest leader epoch known on this node, regardless of which node leads. */
  readonly epoch: number
  /** The epoch that a new batch is written in. */
  readonly appendEpoch: number
  /**
   * Whether this leader's epoch is committed, so that it knows everything that earlier leaders committed. Only then may
   * the leader report the log end offset, and only then may coordinators load the log (replication rule 23).
   */
  readonly isEpochCommitted: boolean
  /**
   * Whether the controller has been unreachable for a session timeout. Another node may then be the leader and have
   * newer state.
   */
  readonly isIsolated: boolean
  /** Whether another node may already be the leader, although this node is not considered isolated yet. */
  readonly mayBeDeposed: boolean
  /** Whether acks=all is rejected, because fewer than `min.insync.replicas` are in sync or a majority is missing. */
  readonly lacksReplicas: boolean
  /** The offset below which every replica has all records. */
  readonly heldByAll: number
  /** On the leader, returns the offset up to which a follower's durable log matches, or -1 if that is unknown. */
  matchOffsetOf(node: number): number
  /** Describes what an append that is in the log is waiting for. */
  waitOf(append: Append): AppendWait

  /** Returns NONE if the append may go into the log now, an error code to reject it, or the reason to postpone it. */
  admit(append: Append): ErrorCode | QueueReason
  /** Completes when a postponed message is worth another attempt. */
  awaitRetry(reason: QueueReason): Effect.Effect<void>
  /** Returns the number that `durable` will report for the next batch, which ends at `endOffset`. */
  writeSequence(endOffset: number): number
  /** Advances the log end over a batch that was just written, and registers its waiter. */
  appended(append: Append): void
  /** Called when this node's disk has everything up to the write sequence number. */
  durable(sequence: number, nowMicros: number): void
  /** Advances the log start offset. */
  startAt(offset: number): void
  /** Advances the log start offset for DeleteRecords. Returns false if that has to wait for space in the WAL. */
  deleteRecords(offset: number, reply: DeletionReply): boolean
  onSignal?(signal: ReplicaSignal, nowMicros: number): void
  /** Called when `PartitionStore.failure` has changed. Returns whether the partition must go offline. */
  failureChanged(): boolean
  /** Called after a defect has marked the replica as broken. Returns whether the partition must go offline. */
  onDefect(): boolean
  /** Fails everything that waits in this commit path, because the partition is closed. */
  close(errorCode: ErrorCode): void
}
