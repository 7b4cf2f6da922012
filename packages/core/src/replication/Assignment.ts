/** What the metadata log says of one partition, as its replicas need it: the only way in which a role changes. */
import type { ReplicaId } from "./Frame.ts"
import { sameReplica } from "./Seat.ts"

export interface Assignment {
  readonly epoch: number
  readonly configVersion: number
  /** Null: offline. */
  readonly leader: ReplicaId | null
  readonly unclean: boolean
  /** Voters of the partition: the denominator of every quorum. Those whose directory is lost stay until they are removed. */
  readonly counted: ReadonlyArray<ReplicaId>
  /** Replicas being added: they get the log, they count for nothing. */
  readonly learners: ReadonlyArray<ReplicaId>
  /** The node that joins or leaves `counted` next: a commit also needs a majority of the resulting set (rule 36). */
  readonly pending?: number | undefined
  readonly minInSync: number
  /**
   * Nodes of the in-sync set as the image has it when the epoch begins: the new leader goes on from there, as in Kafka, so that acks=all is
   * not refused until the followers have answered. It decides no commit. Absent: everybody in epoch 0, later the leader alone.
   */
  readonly isr?: ReadonlyArray<number>
  /**
   * Whether this process may lead in `epoch`: elected after the registration of its current incarnation (rule 19). The shell
   * computes it from `electedAt` and `registeredAt` of the image.
   */
  readonly mayLead: boolean
}

const sameReplicas = (a: ReadonlyArray<ReplicaId>, b: ReadonlyArray<ReplicaId>): boolean => {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (!sameReplica(a[i]!, b[i]!)) return false
  return true
}

/** But for the in-sync set, which matters only when an epoch begins. */
export const sameAssignment = (a: Assignment, b: Assignment): boolean =>
  a.epoch === b.epoch &&
  a.configVersion === b.configVersion &&
  a.pending === b.pending &&
  a.minInSync === b.minInSync &&
  a.mayLead === b.mayLead &&
  a.unclean === b.unclean &&
  (a.leader === null || b.leader === null ? a.leader === b.leader : sameReplica(a.leader, b.leader)) &&
  sameReplicas(a.counted, b.counted) &&
  sameReplicas(a.learners, b.learners)

export interface ReplicaOptions {
  /** Kafka's `replica.lag.time.max.ms`. */
  readonly lagTimeMaxMs: number
  /** How long a frame of an epoch that the metadata here does not know yet is kept before it is answered `NotYet` (R12). */
  readonly metadataWaitMs: number
  readonly handOverMs: number
  /** Bytes sent to one follower and not yet answered. */
  readonly inflightBytesMax: number
  readonly inflightFramesMax: number
  /** A learner whose verified position is at most this many offsets behind may be counted. */
  readonly caughtUpOffsets: number
  /** The same in time, for a load that is always ahead by more. Whoever is not further behind joins the in-sync set, too. */
  readonly caughtUpMs: number
  /** A frame without answer is sent again after this time. */
  readonly retryMs: number
  /** An idle follower hears of the high watermark so long after the last frame: before that another one may take it along. */
  readonly highWatermarkDelayMs: number
  /** The high watermark is noted in the WAL after it has moved by so many offsets, or when the partition goes idle. */
  readonly highWatermarkNoteOffsets: number
}

export const defaultReplicaOptions: ReplicaOptions = {
  lagTimeMaxMs: 30_000,
  metadataWaitMs: 1_000,
  handOverMs: 500,
  inflightBytesMax: 8 * 1024 * 1024,
  inflightFramesMax: 8,
  caughtUpOffsets: 1_000,
  caughtUpMs: 500,
  retryMs: 500,
  highWatermarkDelayMs: 20,
  highWatermarkNoteOffsets: 10_000
}

/** A replica's log as recovery found it. Everything in it is durable. */
export interface RecoveredReplica {
  /**
   * In log order; the first is in force at `logStartOffset`, and `unclean` if an epoch at or before it began uncleanly. A new log
   * is [ORIGIN].
   */
  readonly markers: ReadonlyArray<{ readonly epoch: number; readonly offset: number; readonly unclean: boolean }>
  readonly logStartOffset: number
  readonly logEndOffset: number
  readonly highWatermark: number
  readonly promised: number
  /** Of the writes of a former life in this process: news of those may still come, and must not be taken for this one's. */
  readonly lastSequence?: number
}
