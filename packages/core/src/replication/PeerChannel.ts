/** What a partition's leader shares with the replicator for one peer. */
import type { Batch, ReplicaId } from "./AppendRequest.ts"
import type { InflightAppend } from "./FollowerProgress.ts"
import type { OffsetAndEpoch } from "./OffsetAndEpoch.ts"
import type { ProposalEntry } from "./Proposal.ts"
import type { LogRead } from "./SendPlan.ts"

/** Where leaders leave their entries for a replicator. */
export interface PeerInbox<D> {
  add(entry: OwnEntry<D>): void
  /** Takes over a read whose batches were added to a waiting entry. */
  hold(read: LogRead<D>): void
  /** Says that a commit or a leadership transfer waits for the peer. */
  needed(): void
}

/** What a leader sees of the replicator for one peer. It can change nothing but the inbox. */
export interface PeerChannel<D> {
  readonly inbox: PeerInbox<D>
  /** Whether the peer understands proposals, and keeps up with them. */
  readonly takesEntries: boolean
  /** The entries for a spare peer wait for a larger proposal, until a leader needs the peer. */
  isSpare(nowMs: number): boolean
  /** Returns whether the peer makes progress, and has not passed the requests of that time yet. */
  isWorkingToward(nowMs: number, sinceMs: number): boolean
}

/** An entry on its leader. It is in flight from its creation, and grows until it is sent. */
export interface OwnEntry<D> extends ProposalEntry<D>, InflightAppend {
  readonly to: ReplicaId
  readonly createdMs: number
  readonly batches: Array<Batch<D>>
  end: OffsetAndEpoch
  endOffset: number
  highWatermark: number
  bytes: number
  isSent: boolean
}
