/**
 * Tracks the proposals that this process has accepted until their outcome is known, even after it stops leading.
 *
 * A proposal is an entry (index, term) plus a ticket, the number by which the proposer recognizes the outcome.
 * Truncating the entry locally decides nothing, because another node may still have it, win an election and commit it.
 * Only *committed* entries decide the outcome:
 * - If the entry with the same index and term commits, the proposal succeeded (`apply` carries the ticket).
 * - If an entry of a later term commits first, the proposal is `Lost`, because terms never decrease along a log.
 * - If a snapshot covers its index, the outcome is unknown here: `Superseded`.
 *
 * Terms increase over the life of a process, and indexes increase within a term, so a single queue ordered by (term,
 * index) is enough.
 */
import { assert } from "../base/Assert.ts"
import type { ProposalOutcome } from "./Ready.ts"

interface Proposal {
  readonly index: number
  readonly term: number
  readonly ticket: number
}

export class Proposals {
  #queue: Array<Proposal> = []
  #head = 0

  /** The number of pending proposals. The caller rejects new proposals at `pendingProposalsMax`. */
  get count(): number {
    return this.#queue.length - this.#head
  }

  add(index: number, term: number, ticket: number): void {
    if (this.count > 0) {
      const last = this.#queue[this.#queue.length - 1]!
      assert(
        term > last.term || (term === last.term && index > last.index),
        "proposals must come in the order of (term, index)"
      )
    }
    this.#queue.push({ index, term, ticket })
  }

  /**
   * Records that the entry (index, term) is committed and is being applied. Returns its ticket if it was proposed here.
   */
  committed(index: number, term: number, outcomes: Array<ProposalOutcome>): number | undefined {
    if (this.count === 0) return undefined
    this.#failOlderTerms(term, outcomes)
    const first = this.#queue[this.#head]
    if (first === undefined || first.term > term) return undefined
    assert(first.index >= index, "an entry must not be skipped by a later entry of the same term")
    if (first.index > index) return undefined
    this.#dequeue()
    return first.ticket
  }

  /** Resolves the proposals affected by a snapshot that replaces everything up to (index, term). */
  superseded(index: number, term: number, outcomes: Array<ProposalOutcome>): void {
    const kept: Array<Proposal> = []
    for (let i = this.#head; i < this.#queue.length; i++) {
      const proposal = this.#queue[i]!
      // Entries up to `index` have terms <= `term`, and later entries have terms >= `term`.
      if (proposal.index <= index && proposal.term <= term)
        outcomes.push({ ticket: proposal.ticket, fate: "Superseded" })
      else if (proposal.index <= index || proposal.term < term) outcomes.push({ ticket: proposal.ticket, fate: "Lost" })
      else kept.push(proposal)
    }
    this.#queue = kept
    this.#head = 0
  }

  #failOlderTerms(committedTerm: number, outcomes: Array<ProposalOutcome>): void {
    while (this.#head < this.#queue.length) {
      const first = this.#queue[this.#head]!
      if (first.term >= committedTerm) return
      outcomes.push({ ticket: first.ticket, fate: "Lost" })
      this.#dequeue()
    }
  }

  #dequeue(): void {
    this.#head++
    if (this.#head === this.#queue.length) {
      this.#queue.length = 0
      this.#head = 0
    } else if (this.#head >= 4096 && this.#head * 2 >= this.#queue.length) {
      this.#queue.splice(0, this.#head)
      this.#head = 0
    }
  }
}
