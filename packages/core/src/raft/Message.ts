/**
 * The messages between Raft participants, as plain data. The caller handles transport (a bounded FIFO queue per peer).
 * The state machine stays safe if messages are lost, duplicated, delayed or reordered.
 *
 * Every message has its sender and receiver, including their directory ids, and the sender's term. A `round` numbers
 * the leader's broadcasts within its term, and responses echo it. A response therefore proves that its sender still
 * followed this leader *after* that round was sent. Check-quorum, ReadIndex and the leader's read lease rely on that.
 */
import type { Configuration, Entry, EntryId, Member } from "./Entry.ts"

interface Envelope {
  readonly from: Member
  readonly to: Member
  readonly term: number
}

/** Asks whether the sender could win an election in the next term. It changes no state on the receiver. */
export interface PreVote extends Envelope {
  readonly _tag: "PreVote"
  readonly lastIndex: number
  readonly lastTerm: number
}

export interface PreVoteResponse extends Envelope {
  readonly _tag: "PreVoteResponse"
  readonly granted: boolean
}

export interface Vote extends Envelope {
  readonly _tag: "Vote"
  readonly lastIndex: number
  readonly lastTerm: number
  /**
   * Whether the old leader requested this election (TimeoutNow), so that voters need not wait for that leader to time
   * out.
   */
  readonly transfer: boolean
}

export interface VoteResponse extends Envelope {
  readonly _tag: "VoteResponse"
  readonly granted: boolean
}

/** An append request with the entries after `previousIndex`. A heartbeat or probe may have no entries. */
export interface Append extends Envelope {
  readonly _tag: "Append"
  readonly previousIndex: number
  readonly previousTerm: number
  readonly entries: ReadonlyArray<Entry>
  /** The leader's commit index. */
  readonly commit: number
  readonly round: number
  /**
   * The last entry that the receiver acknowledged in this term. The leader includes it while it is unsure of the
   * receiver's log. Only a later term can truncate that entry, so a log that lacks it has lost data, however late this
   * message arrives.
   */
  readonly acknowledged?: EntryId
}

export interface AppendResponse extends Envelope {
  readonly _tag: "AppendResponse"
  readonly round: number
  /**
   * The index up to which the follower's log is durable and is known, from requests in this term, to match the leader's
   * log. It may be below the follower's log end.
   */
  readonly matchIndex: number
  /**
   * Set if the entry at `previousIndex` did not match. The hint is the follower's largest term <= previousTerm, and the
   * index at which that term ends.
   */
  readonly mismatch: { readonly previousIndex: number; readonly hintTerm: number; readonly hintIndex: number } | null
  /**
   * Set with a mismatch if the log lacks the entry in `Append.acknowledged`, so that the leader must lower the match
   * index.
   */
  readonly forgot?: boolean
}

/** Part of a snapshot. The chunks of a snapshot are sent in order, with a bounded number in flight. */
export interface SnapshotChunk extends Envelope {
  readonly _tag: "SnapshotChunk"
  readonly round: number
  readonly snapshotIndex: number
  readonly snapshotTerm: number
  readonly configuration: Configuration
  readonly offset: number
  readonly totalBytes: number
  readonly bytes: Uint8Array
}

export interface SnapshotResponse extends Envelope {
  readonly _tag: "SnapshotResponse"
  readonly round: number
  readonly snapshotIndex: number
  /** The number of bytes received in order so far. The leader continues or restarts from this offset. */
  readonly receivedBytes: number
  /** Whether the whole snapshot is durable or was not needed. Either way, the log matches up to `snapshotIndex`. */
  readonly installed: boolean
}

/** Tells the target of a leadership transfer to campaign immediately. */
export interface TimeoutNow extends Envelope {
  readonly _tag: "TimeoutNow"
}

/** A follower asks the leader for an index that a linearizable read must wait for. */
export interface ReadIndex extends Envelope {
  readonly _tag: "ReadIndex"
  readonly id: number
}

export interface ReadIndexResponse extends Envelope {
  readonly _tag: "ReadIndexResponse"
  readonly id: number
  /** Null if the receiver is not the leader or cannot serve the read. */
  readonly index: number | null
}

export type Message =
  | PreVote
  | PreVoteResponse
  | Vote
  | VoteResponse
  | Append
  | AppendResponse
  | SnapshotChunk
  | SnapshotResponse
  | TimeoutNow
  | ReadIndex
  | ReadIndexResponse
