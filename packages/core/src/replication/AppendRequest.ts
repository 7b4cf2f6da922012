/**
 * The messages between the replicas of a partition, as plain data. Every message identifies the topic by id (never by
 * name), and the replica by node and directory, because a wiped disk under an old node id is a different replica.
 *
 * `D` is the type that holds a record batch: a slice of received memory in the broker, or a small object in the
 * simulator.
 */
import type { OffsetAndEpoch } from "./OffsetAndEpoch.ts"

/** A replica's identity: a node and the directory that holds its log. */
export interface ReplicaId {
  readonly node: number
  readonly directoryId: string
}

/** An epoch start record: `epoch` starts at `offset`. It is a log entry that takes up no offset. */
export interface EpochStartRecord {
  readonly epoch: number
  readonly offset: number
  /**
   * Whether the leader was elected without a quorum. A replica may truncate below its high watermark only if it has
   * missed such an epoch (rule 21).
   */
  readonly unclean: boolean
}

/**
 * A single record batch.
 *
 * Storage may cover compacted offsets with empty batches, called fillers, and may send them. A follower skips any batch
 * that spans an epoch start or the position at which its own log ends, and leaves a gap. Only a filler can span such a
 * position, because logs that agree on a position also agree on the real batches before it.
 */
export interface Batch<D> {
  readonly epoch: number
  readonly baseOffset: number
  /** Exclusive. */
  readonly endOffset: number
  readonly data: D
}

interface Envelope {
  readonly topicId: string
  readonly partition: number
  readonly from: ReplicaId
  readonly to: ReplicaId
}

/**
 * Leader to follower: an append request with the log from `previous` to `end`. It holds the epoch starts and batches in
 * that range, in log order. A request without any is a probe or only updates the watermarks. Offsets that no batch
 * covers were compacted.
 */
export interface AppendRequest<D> extends Envelope {
  readonly _tag: "Frame"
  /** The leader's epoch. */
  readonly epoch: number
  /**
   * The `configVersion` (version of the replica set) in which the leader started replicating to this follower. It
   * distinguishes a replica that was removed and added again, which starts with an empty log. A follower with older
   * metadata does not accept the request yet. Every response echoes the session, so that acknowledgements from an
   * earlier assignment are ignored.
   */
  readonly session: number
  readonly previous: OffsetAndEpoch
  readonly end: OffsetAndEpoch
  readonly markers: ReadonlyArray<EpochStartRecord>
  readonly batches: ReadonlyArray<Batch<D>>
  readonly logStartOffset: number
  /** The epoch at `logStartOffset` in the leader's log. A follower whose log ends before that position resets to it. */
  readonly logStartEpoch: number
  readonly highWatermark: number
  /**
   * The offset up to which every replica has the log, including replicas that are still being added. Compaction may
   * remove tombstones only below it, because a replica that was down would otherwise keep the deleted records. No
   * request is sent just to update this value.
   */
  readonly heldByAll: number
  /**
   * The latest epoch in the leader's log that started with an unclean election, or -1. A follower whose log lacks this
   * epoch may truncate committed records (rule 21).
   */
  readonly uncleanEpoch: number
  /**
   * The encoded producer state for the records before the log start. It is sent only in a request that starts at the
   * log start. A follower that resets there needs it, or it would treat each producer's next batch as that producer's
   * first (rules 7 and 22).
   */
  readonly startState: Uint8Array | undefined
  /**
   * Whether the data comes from flushed segment files, and should be written directly to files instead of through the
   * write-ahead log.
   */
  readonly bulk: boolean
  /**
   * Set on a probe if the receiver has acknowledged `previous` in this epoch and session. Only a later epoch can
   * truncate that position, so a voting replica that lacks it has lost data, however late this request arrives.
   */
  readonly acknowledged?: true
}

/** Follower to leader: a cumulative acknowledgement, sent once the state that it reports is durable. */
export interface Acknowledgement extends Envelope {
  readonly _tag: "Acknowledgement"
  readonly epoch: number
  readonly session: number
  /**
   * The position up to which the follower's log is durable and is known, from requests in this epoch, to match the
   * leader's log. It may be before the follower's log end.
   */
  readonly verified: OffsetAndEpoch
  readonly highWatermark: number
  /**
   * The follower's durable log start offset. A leader with a lower log start adopts it, so that deleted records stay
   * deleted.
   */
  readonly logStartOffset: number
}

/** Follower to leader: the follower's log does not contain `previous`. */
export interface Mismatch extends Envelope {
  readonly _tag: "Mismatch"
  readonly epoch: number
  readonly session: number
  readonly previous: OffsetAndEpoch
  /** The follower's largest epoch <= `previous.epoch` and that epoch's end offset, or (-1, -1) if there is none. */
  readonly hint: OffsetAndEpoch
}

/**
 * Follower to leader: the follower has promised to reject epochs below `promised`. The leader steps down and reports
 * that epoch to the controller.
 */
export interface Rejection extends Envelope {
  readonly _tag: "Refusal"
  readonly epoch: number
  readonly promised: number
}

/**
 * Follower to leader: the metadata for this epoch has not arrived, even after a bounded wait. The leader probes again
 * later.
 */
export interface NotYet extends Envelope {
  readonly _tag: "NotYet"
  readonly epoch: number
  readonly session: number
}

export type ReplicaMessage<D> = AppendRequest<D> | Acknowledgement | Mismatch | Rejection | NotYet
