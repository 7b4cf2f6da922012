/**
 * A replica's assignment: the part of a partition's metadata that its replicas need. A replica gets a role only through
 * an assignment.
 */
import type { ReplicaId } from "./AppendRequest.ts"
import type { OffsetAndEpoch } from "./OffsetAndEpoch.ts"

export interface Assignment {
  readonly epoch: number
  readonly configVersion: number
  /** Null if the partition is offline. */
  readonly leader: ReplicaId | null
  readonly unclean: boolean
  /**
   * The partition's voting replicas, from which every quorum is computed. A replica whose directory is lost still
   * counts until it is removed.
   */
  readonly counted: ReadonlyArray<ReplicaId>
  /** Replicas that are being added. They receive the log but count toward no quorum. */
  readonly learners: ReadonlyArray<ReplicaId>
  /**
   * The node that joins or leaves `counted` next. While it is set, a commit also needs a majority of the resulting set
   * (rule 36).
   */
  readonly pending?: number | undefined
  readonly minInSync: number
  /**
   * The in-sync set in the metadata image when the epoch starts. As in Kafka, the new leader starts from this set, so
   * it need not reject acks=all until the followers respond. Commits depend on a quorum, never on this set. If absent,
   * it is all replicas in epoch 0, and only the leader in later epochs.
   */
  readonly isr?: ReadonlyArray<number>
  /**
   * Whether this process may lead in `epoch`. It may only if the election happened after this process registered with
   * the controller (rule 19). The caller computes this from `electedAt` and `registeredAt` in the metadata image.
   */
  readonly mayLead: boolean
  /**
   * Whether this is a learner whose process has not applied its own registration yet. The node may have run on another
   * directory meanwhile, which changes a learner without a new config version. The log is then about to be dropped.
   */
  readonly awaitsRegistration?: boolean
  /** The end of the partition's tier, if it has one (rule 42). */
  readonly tierEnd?: OffsetAndEpoch | undefined
}

const sameReplicas = (a: ReadonlyArray<ReplicaId>, b: ReadonlyArray<ReplicaId>): boolean => {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (!sameReplica(a[i]!, b[i]!)) return false
  return true
}

/** Compares two assignments, ignoring the in-sync set and the tier, which matter only when an epoch starts. */
export const sameAssignment = (a: Assignment, b: Assignment): boolean =>
  a.epoch === b.epoch &&
  a.configVersion === b.configVersion &&
  a.pending === b.pending &&
  a.minInSync === b.minInSync &&
  a.mayLead === b.mayLead &&
  a.awaitsRegistration === b.awaitsRegistration &&
  a.unclean === b.unclean &&
  (a.leader === null || b.leader === null ? a.leader === b.leader : sameReplica(a.leader, b.leader)) &&
  sameReplicas(a.counted, b.counted) &&
  sameReplicas(a.learners, b.learners)

export interface ReplicaOptions {
  /** Kafka's `replica.lag.time.max.ms`. */
  readonly lagTimeMaxMs: number
  /**
   * How long to hold an append request for an epoch that is not in the local metadata yet, before responding with
   * `NotYet`.
   */
  readonly metadataWaitMs: number
  readonly transferMs: number
  /** The maximum unacknowledged bytes per follower. */
  readonly inflightBytesMax: number
  readonly inflightRequestsMax: number
  /** A proposal with this many batches shows that the node is under load; see `Pacing`. */
  readonly loadBatchesMin: number
  /** The maximum lag, in offsets, at which a learner may be promoted to a counted replica. */
  readonly caughtUpOffsets: number
  /**
   * A learner may also be promoted if it lags by at most this time, because under heavy load it may never get within
   * `caughtUpOffsets`. A follower within this lag also joins the in-sync set.
   */
  readonly caughtUpMs: number
  /** How long to wait for a response before retrying an append request. */
  readonly retryMs: number
  /**
   * How long the leader waits after its last request before it sends a new high watermark to an idle follower. An
   * append during that time carries the high watermark instead. After an election, `READ_DELAY_MS_MAX` limits it.
   */
  readonly highWatermarkDelayMs: number
  /**
   * The longest time for which a new partition's first probes wait for its first record. An empty log has nothing to
   * replicate, and the probes would delay the response to the topic's creation.
   */
  readonly firstProbeDelayMs: number
  /** The high watermark is written to the WAL after it has advanced by this many offsets. */
  readonly highWatermarkNoteOffsets: number
}

export const defaultReplicaOptions: ReplicaOptions = {
  lagTimeMaxMs: 30_000,
  metadataWaitMs: 1_000,
  transferMs: 500,
  inflightBytesMax: 8 * 1024 * 1024,
  inflightRequestsMax: 8,
  loadBatchesMin: 8,
  caughtUpOffsets: 1_000,
  caughtUpMs: 500,
  retryMs: 500,
  highWatermarkDelayMs: 20,
  firstProbeDelayMs: 0,
  highWatermarkNoteOffsets: 10_000
}

/** A replica's log as found by recovery. All of it is durable. */
export interface RecoveredReplica {
  /**
   * The epoch start records, in log order. The first is for the epoch at `logStartOffset`, and is `unclean` if that or
   * an earlier epoch started uncleanly. A new log has one entry, `ORIGIN` (epoch 0 at offset 0).
   */
  readonly markers: ReadonlyArray<{ readonly epoch: number; readonly offset: number; readonly unclean: boolean }>
  readonly logStartOffset: number
  readonly logEndOffset: number
  readonly highWatermark: number
  readonly promised: number
  /**
   * The last write sequence of an earlier replica of this partition in this process. Its writes may still complete, and
   * must not be mistaken for this replica's.
   */
  readonly lastSequence?: number
}

export const sameReplica = (a: ReplicaId, b: ReplicaId): boolean => a.node === b.node && a.directoryId === b.directoryId
