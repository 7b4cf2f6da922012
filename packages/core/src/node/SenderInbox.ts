/**
 * What the partitions have left for one replicator since its last turn. They only add to it, and only the replicator
 * takes from it. It is part of the replicator's mailbox, without the cost of a message for every batch.
 */
import type { AppendRequest } from "../replication/AppendRequest.ts"
import type { OwnEntry, PeerInbox } from "../replication/PeerChannel.ts"
import type { LogRead } from "../replication/SendPlan.ts"

/** The entries for one proposal. */
export class Offer<D> {
  readonly entries: Array<OwnEntry<D>> = []
  /** The reads whose memory must be released after sending. */
  readonly reads: Array<LogRead<D>> = []
  bytes = 0
  /** Whether the batch proposer has handed over any of the entries. Later ones then travel with them. */
  isHandedOver = false

  release(): void {
    for (const { release } of this.reads) release!()
  }
}

export class SenderInbox<D, Hosted> implements PeerInbox<D> {
  offer = new Offer<D>()
  /** The replicas that can build an append request. */
  readonly changed = new Set<Hosted>()
  /** The append requests that the replicator has asked for. */
  readonly requests: Array<{ readonly request: AppendRequest<D>; readonly read: LogRead<D> }> = []
  /** Whether a commit or a leadership transfer waits for the peer. */
  isNeeded = false
  /** Whether the peer has responded to an append request. */
  hasResponses = false
  /** Whether all entries belong to a batch that the batch proposer holds. They are no reason to send a proposal. */
  isHeld = false

  setHeld(isHeld: boolean): void {
    if (!isHeld) this.offer.isHandedOver = this.offer.entries.length > 0
    this.isHeld = isHeld && !this.offer.isHandedOver
  }

  add(entry: OwnEntry<D>): void {
    this.offer.entries.push(entry)
  }

  hold(read: LogRead<D>): void {
    this.offer.bytes += read.bytes
    if (read.release !== undefined) this.offer.reads.push(read)
  }

  needed(): void {
    this.isNeeded = true
  }

  /** Takes the entries, which then stop growing. */
  takeOffer(): Offer<D> {
    const { offer } = this
    for (const entry of offer.entries) entry.isSent = true
    this.offer = new Offer()
    return offer
  }
}
