/**
 * The entries that this node's leaders propose to one peer, from the append until the acknowledgement.
 *
 * Nothing is resent from here. If an entry is lost, its leader notices as it does for an append request, and probes.
 */
import { assert } from "../base/Assert.ts"
import type { ReplicaId } from "../replication/AppendRequest.ts"
import type { Proposal, ProposalAcknowledgement } from "../replication/Proposal.ts"
import type { OwnEntry, ProposalQueue } from "../replication/Proposing.ts"
import { sameReplica } from "../replication/ReplicaContext.ts"
import type { LogRead } from "../replication/SendPlan.ts"

/** A proposal is split after this size, so that the peer can begin before everything has arrived. */
const PROPOSAL_BYTES_MAX = 128 * 1024
/** The approximate encoded size of an entry without its records. */
const ENTRY_BYTES = 96

export interface ProposalPorts<D> {
  readonly self: ReplicaId
  readonly incarnation: number
  /** The limit on unacknowledged records. Beyond it, the peer has to catch up from the logs. */
  readonly bytesMax: number
  /** Returns whether the peer is reachable and understands proposals. */
  readonly isAccepted: () => boolean
  /** Returns whether the entry's leader still waits for its acknowledgement. */
  readonly isInFlight: (entry: OwnEntry<D>) => boolean
  readonly send: (proposal: Proposal<D>, sent: (() => void) | undefined) => void
}

export class OutgoingProposals<D> implements ProposalQueue<D> {
  waitingBytes = 0
  readonly #ports: ProposalPorts<D>
  #waiting: Array<OwnEntry<D>> = []
  #reads: Array<LogRead<D>> = []
  /** The entries that were sent and not yet acknowledged, with consecutive numbers from `#first`. */
  readonly #sent: Array<OwnEntry<D>> = []
  #first = 0
  /** The size of the records in `#waiting` and `#sent`. */
  #bytes = 0

  constructor(ports: ProposalPorts<D>) {
    this.#ports = ports
  }

  get isOpen(): boolean {
    return this.#bytes < this.#ports.bytesMax && (this.#waiting.length > 0 || this.#ports.isAccepted())
  }

  get waiting(): ReadonlyArray<OwnEntry<D>> {
    return this.#waiting
  }

  add(entry: OwnEntry<D>): void {
    this.#waiting.push(entry)
  }

  hold(read: LogRead<D>): void {
    this.#bytes += read.bytes
    this.waitingBytes += read.bytes
    if (read.release !== undefined) this.#reads.push(read)
  }

  /** Sends the waiting entries. They are lost if the connection has changed since they were added. */
  send(): void {
    // Some entries get an answer of their own, or none.
    let settled = 0
    while (settled < this.#sent.length && !this.#ports.isInFlight(this.#sent[settled]!)) settled++
    this.#remove(settled)
    if (this.#waiting.length === 0) return
    if (!this.#ports.isAccepted()) return this.discard()
    const { self: from, incarnation } = this.#ports
    let first = this.#first + this.#sent.length
    const parts = split(this.#waiting)
    const release = this.#takeWaiting()
    let unsent = parts.length
    const sent = (): void => {
      if (--unsent === 0) release()
    }
    for (const entries of parts) {
      this.#ports.send({ _tag: "Proposal", from, to: entries[0]!.to, incarnation, first, entries }, sent)
      first += entries.length
    }
  }

  /** Removes and returns the acknowledged entries. Earlier entries are forgotten, and not counted (rule 41). */
  acknowledge(message: ProposalAcknowledgement): ReadonlyArray<OwnEntry<D>> {
    const { self, incarnation } = this.#ports
    if (message.incarnation !== incarnation || !sameReplica(message.to, self)) return []
    if (message.first > this.#first) this.#remove(message.first - this.#first)
    return this.#remove(message.end - this.#first)
  }

  /** Forgets all entries, because the connection has broken. */
  discard(): void {
    this.#takeWaiting()()
    this.#remove(this.#sent.length)
    assert(this.#bytes === 0, "every counted byte must belong to an entry")
  }

  /** Numbers the waiting entries. Returns the function that releases their memory. */
  #takeWaiting(): () => void {
    const reads = this.#reads
    for (const entry of this.#waiting) {
      entry.isSent = true
      this.#sent.push(entry)
    }
    this.#waiting = []
    this.#reads = []
    this.waitingBytes = 0
    return () => {
      for (const { release } of reads) release!()
    }
  }

  #remove(count: number): ReadonlyArray<OwnEntry<D>> {
    const entries = this.#sent.splice(0, count)
    this.#first += entries.length
    for (const { bytes } of entries) this.#bytes -= bytes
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
