/**
 * Passes the entries of other nodes' proposals to this node's followers, and acknowledges them together once they are
 * durable. An entry that does not simply continue its log becomes an append request, and gets an answer of its own
 * (rule 40).
 */

import type { AppendRequest, ReplicaId } from "../replication/AppendRequest.ts"
import { sameReplica } from "../replication/Assignment.ts"
import type { EntryState } from "../replication/Follower.ts"
import { type Proposal, type ProposalAcknowledgement, type ProposalEntry, requestOf } from "../replication/Proposal.ts"
import type { HostedReplica, ReplicaRouter, ReplicaShell } from "./HostedReplica.ts"

/** How long an entry that is still being written may hold back the acknowledgement of durable ones. */
export const BLOCKED_MS_MAX = 2_000

/** The checks that a node applies to everything that a leader sends. */
export interface Admission<D> {
  /** Returns whether the entry is intact, and can be written now. */
  readonly admits: (entry: ProposalEntry<D>) => boolean
  /** Receives the request for any entry that was not appended. */
  readonly receive: (request: AppendRequest<D>) => void
  /** Reports a replica whose write has been overtaken for `BLOCKED_MS_MAX`. */
  readonly stuck?: (topicId: string, partition: number) => void
}

/** The sending process. */
interface Sender {
  readonly id: ReplicaId
  readonly incarnation: number
}

interface Appended<H> {
  readonly sender: Sender
  readonly number: number
  readonly hosted: H
  readonly epoch: number
  readonly endOffset: number
}

type Range = Omit<ProposalAcknowledgement, "end"> & { end: number }

export class IncomingProposals<D, S extends ReplicaShell<D>> {
  readonly #router: ReplicaRouter<D, S>
  readonly #admission: Admission<D>
  /** The unacknowledged entries of all peers, in the order of their writes. */
  #appended: Array<Appended<HostedReplica<D, S>>> = []
  /** Since when the first entry is known to hold back the others. */
  #blockedMs: number | undefined

  constructor(router: ReplicaRouter<D, S>, admission: Admission<D>) {
    this.#router = router
    this.#admission = admission
  }

  receive(proposal: Proposal<D>): void {
    const { from, to, incarnation, first, entries } = proposal
    const router = this.#router
    // Rule 18: another directory of this node is a different replica.
    if (!sameReplica(to, router.self)) return
    const sender = { id: from, incarnation }
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i]!
      const hosted = router.get(entry.topicId, entry.partition)
      if (hosted?.replica.continuesWith(from, entry) === true && this.#admission.admits(entry)) {
        router.deliver(hosted, entry)
        this.#appended.push({ sender, number: first + i, hosted, epoch: entry.epoch, endOffset: entry.endOffset })
      } else {
        router.cover("proposal entry becomes a request")
        this.#admission.receive(requestOf(proposal, entry))
      }
    }
  }

  /** Whether `acknowledge` has something to do. */
  get isReady(): boolean {
    return this.#appended.length > 0 && this.#stateOf(this.#appended[0]!) !== "writing"
  }

  #stateOf({ hosted, epoch, endOffset }: Appended<HostedReplica<D, S>>): EntryState {
    return hosted.dropped || hosted.isMuted ? "withdrawn" : hosted.replica.stateOf(epoch, endOffset)
  }

  /** Sends one acknowledgement for each unbroken range of entries that have become durable (rule 41). */
  acknowledge(nowMs: number): void {
    if (nowMs - (this.#blockedMs ?? nowMs) >= BLOCKED_MS_MAX && !this.isReady) this.#skipStuck(nowMs)
    const router = this.#router
    let range: Range | undefined
    let count = 0
    for (const entry of this.#appended) {
      const { sender, number } = entry
      const state = this.#stateOf(entry)
      if (state === "writing") break
      count++
      if (state === "withdrawn") router.cover("proposal entry withdrawn")
      else if (range?.end === number && isFor(range, sender)) range.end++
      else {
        if (range !== undefined) router.send(range, undefined)
        const { id: to, incarnation } = sender
        range = { _tag: "ProposalAcknowledgement", from: router.self, to, incarnation, first: number, end: number + 1 }
      }
    }
    if (count > 0) this.#appended.splice(0, count)
    if (range !== undefined) router.send(range, undefined)
    if (this.#appended.length === 0) this.#blockedMs = undefined
    else if (count > 0 || this.#blockedMs === undefined) this.#blockedMs = nowMs
  }

  /** Withdraws the first replica's entries if later writes are durable. Its leader's probe gets a response of its own. */
  #skipStuck(nowMs: number): void {
    this.#blockedMs = nowMs
    if (!this.#appended.some((entry) => this.#stateOf(entry) === "durable")) return
    const { hosted } = this.#appended[0]!
    this.#appended = this.#appended.filter((entry) => entry.hosted !== hosted)
    this.#admission.stuck?.(hosted.replica.topicId, hosted.replica.partition)
  }
}

const isFor = ({ to, incarnation }: Range, sender: Sender): boolean =>
  incarnation === sender.incarnation && sameReplica(to, sender.id)
