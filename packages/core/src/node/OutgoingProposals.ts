/**
 * The entries that this node's leaders propose to one peer, from sending until the acknowledgement.
 *
 * Nothing is resent from here. If an entry is lost, its leader notices as it does for an append request, and probes.
 */
import { assert } from "../base/Assert.ts"
import type { ReplicaId } from "../replication/AppendRequest.ts"
import { sameReplica } from "../replication/Assignment.ts"
import type { OwnEntry } from "../replication/PeerChannel.ts"
import type { Proposal, ProposalAcknowledgement } from "../replication/Proposal.ts"
import type { Offer } from "./SenderInbox.ts"

/** A proposal is split after this size, so that the peer can begin before everything has arrived. */
const PROPOSAL_BYTES_MAX = 128 * 1024
/** The approximate encoded size of an entry without its records. */
const ENTRY_BYTES = 96

export interface ProposalPorts<D> {
  readonly self: ReplicaId
  readonly incarnation: number
  /** Returns whether the entry's leader still waits for its acknowledgement. */
  readonly isInFlight: (entry: OwnEntry<D>) => boolean
  readonly send: (proposal: Proposal<D>, sent: (() => void) | undefined) => void
}

export class OutgoingProposals<D> {
  readonly #ports: ProposalPorts<D>
  /** The entries that were sent and not yet acknowledged, with consecutive numbers from `#first`. */
  readonly #sent: Array<OwnEntry<D>> = []
  #first = 0

  constructor(ports: ProposalPorts<D>) {
    this.#ports = ports
  }

  /** Numbers and sends the entries. */
  send(offer: Offer<D>): void {
    // Some entries get an answer of their own, or none.
    let settled = 0
    while (settled < this.#sent.length && !this.#ports.isInFlight(this.#sent[settled]!)) settled++
    if (settled > 0) this.#remove(settled)
    const { self: from, incarnation } = this.#ports
    const parts = split(offer.entries)
    let unsent = parts.length
    const sent = (): void => {
      if (--unsent === 0) offer.release()
    }
    for (const entries of parts) {
      const first = this.#first + this.#sent.length
      for (const entry of entries) this.#sent.push(entry)
      this.#ports.send({ _tag: "Proposal", from, to: entries[0]!.to, incarnation, first, entries }, sent)
    }
  }

  /** Removes and returns the acknowledged entries. Earlier entries are forgotten, and not counted (rule 41). */
  acknowledge(message: ProposalAcknowledgement): ReadonlyArray<OwnEntry<D>> {
    const { self, incarnation } = this.#ports
    if (message.incarnation !== incarnation || !sameReplica(message.to, self)) return []
    assert(
      message.first < message.end && message.end <= this.#first + this.#sent.length,
      "a peer must acknowledge only entries that were sent to it"
    )
    if (message.first > this.#first) this.#remove(message.first - this.#first)
    return this.#remove(message.end - this.#first)
  }

  /** Forgets all entries, because the connection has broken. */
  discard(): void {
    this.#remove(this.#sent.length)
  }

  #remove(count: number): ReadonlyArray<OwnEntry<D>> {
    const entries = this.#sent.splice(0, count)
    this.#first += entries.length
    return entries
  }
}

/** Splits entries by size, and by receiver: after a disk replacement, two replicas have the same node. */
function split<D>(entries: ReadonlyArray<OwnEntry<D>>): ReadonlyArray<ReadonlyArray<OwnEntry<D>>> {
  const parts: Array<ReadonlyArray<OwnEntry<D>>> = []
  let start = 0
  let bytes = 0
  for (let i = 0; i < entries.length; i++) {
    if (bytes >= PROPOSAL_BYTES_MAX || !sameReplica(entries[i]!.to, entries[start]!.to)) {
      parts.push(entries.slice(start, i))
      start = i
      bytes = 0
    }
    bytes += ENTRY_BYTES + entries[i]!.bytes
  }
  parts.push(start === 0 ? entries : entries.slice(start))
  return parts
}
