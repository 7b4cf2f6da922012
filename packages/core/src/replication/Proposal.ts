/**
 * The messages of the steady state. A proposal carries everything that a node's leaders have appended for one peer since
 * the previous proposal, and one acknowledgement covers all of it.
 *
 * Both are abbreviations of the messages in `AppendRequest.ts`, and decide nothing that those would not (rules 39 to 41).
 */
import type { AppendRequest, Batch, ReplicaId, ReplicaMessage } from "./AppendRequest.ts"

/** One partition's part of a proposal: an append request that starts and ends in the leader's epoch, without gaps. */
export interface ProposalEntry<D> {
  readonly _tag: "ProposalEntry"
  readonly topicId: string
  readonly partition: number
  readonly epoch: number
  readonly session: number
  readonly baseOffset: number
  readonly endOffset: number
  /** Empty if the entry only carries the high watermark. */
  readonly batches: ReadonlyArray<Batch<D>>
  readonly highWatermark: number
  readonly heldByAll: number
}

interface Envelope {
  readonly from: ReplicaId
  readonly to: ReplicaId
  /** The process of the leaders. It numbers its entries for each peer consecutively, and never reuses a number. */
  readonly incarnation: number
  /** The number of the first entry. */
  readonly first: number
}

/** Leader to follower. */
export interface Proposal<D> extends Envelope {
  readonly _tag: "Proposal"
  readonly entries: ReadonlyArray<ProposalEntry<D>>
}

/** Follower to leader: every entry from `first` to `end` (exclusive) is verified and durable. */
export interface ProposalAcknowledgement extends Envelope {
  readonly _tag: "ProposalAcknowledgement"
  readonly end: number
}

export type ReplicationMessage<D> = ReplicaMessage<D> | Proposal<D> | ProposalAcknowledgement

/** Returns the request that an entry stands for. It names no log start, so it can neither reset a log nor delete records. */
export const requestOf = <D>({ from, to }: Proposal<D>, entry: ProposalEntry<D>): AppendRequest<D> => ({
  _tag: "Frame",
  topicId: entry.topicId,
  partition: entry.partition,
  from,
  to,
  epoch: entry.epoch,
  session: entry.session,
  previous: { epoch: entry.epoch, offset: entry.baseOffset },
  end: { epoch: entry.epoch, offset: entry.endOffset },
  logStartOffset: -1,
  logStartEpoch: -1,
  highWatermark: entry.highWatermark,
  heldByAll: entry.heldByAll,
  uncleanEpoch: -1,
  bulk: false,
  startState: undefined,
  markers: [],
  batches: entry.batches
})

/** Returns whether the entry's batches are of its epoch, and cover exactly its offsets. */
export function isContiguous<D>(entry: ProposalEntry<D>): boolean {
  let offset = entry.baseOffset
  for (const { epoch, baseOffset, endOffset } of entry.batches) {
    if (epoch !== entry.epoch || baseOffset !== offset || endOffset <= offset) return false
    offset = endOffset
  }
  return offset === entry.endOffset
}
