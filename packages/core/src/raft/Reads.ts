/**
 * The queues of pending linearizable reads (section 6.4 of Ongaro's dissertation on Raft). On the leader, reads wait
 * until a majority acknowledges a round (a broadcast from the leader). On a follower, they wait for the leader's
 * response.
 *
 * Once the leader has committed an entry of its own term, it uses its commit index as the read index. The read
 * completes once a majority has acknowledged a round sent *after* the read arrived. `ReadIndexing` sends and confirms
 * the rounds. `pendingReadsMax` bounds both queues together.
 */
import { assert } from "../base/Assert.ts"
import type { Member } from "./Entry.ts"

/**
 * A read pending on the leader. `from` is the follower that forwarded it, or undefined for a local read. The `id` of a
 * local read is its ticket, the number by which the caller recognizes the result.
 */
export interface LeaderRead {
  readonly from: Member | undefined
  readonly id: number
}

interface Confirming {
  readonly read: LeaderRead
  readonly index: number
  readonly round: number
}

export class LeaderReads {
  /** Reads that arrived after the last round was sent. */
  #waiting: Array<LeaderRead> = []
  /** Reads waiting for their round to be confirmed, in round order. */
  #confirming: Array<Confirming> = []

  get count(): number {
    return this.#waiting.length + this.#confirming.length
  }
  get anyWaiting(): boolean {
    return this.#waiting.length > 0
  }

  add(read: LeaderRead): void {
    this.#waiting.push(read)
  }

  /** Assigns all waiting reads to `round`, which is about to be sent, with `commitIndex` as their read index. */
  attach(round: number, commitIndex: number): void {
    for (const read of this.#waiting) this.#confirming.push({ read, index: commitIndex, round })
    this.#waiting = []
  }

  /** Completes, in order, the reads of all rounds up to the confirmed `round`. */
  completeUpTo(round: number, respond: (read: LeaderRead, index: number) => void): void {
    let done = 0
    for (const one of this.#confirming) {
      if (one.round > round) break
      respond(one.read, one.index)
      done++
    }
    if (done > 0) this.#confirming.splice(0, done)
  }

  /** Removes and returns all pending reads, in order. */
  takeAll(): ReadonlyArray<LeaderRead> {
    const all = [...this.#confirming.map((one) => one.read), ...this.#waiting]
    this.#waiting = []
    this.#confirming = []
    return all
  }
}

interface Forwarded {
  readonly id: number
  readonly tickets: Array<number>
  readonly deadlineMs: number
}

/** The reads that this follower has forwarded or is about to forward. Reads from the same tick share one request. */
export class ForwardedReads {
  #open: Forwarded | undefined
  #sent: Array<Forwarded> = []
  #nextId: number
  #count = 0

  /**
   * `firstId` is random at each start. The leader may still respond, in the same term, to a request from this node's
   * previous process, and that response must not match a current request.
   */
  constructor(firstId: number) {
    this.#nextId = firstId
  }

  get count(): number {
    return this.#count
  }
  /** When the oldest request times out, in case the leader has failed or the message was lost. */
  get deadlineMs(): number {
    return (this.#sent[0] ?? this.#open)?.deadlineMs ?? Number.POSITIVE_INFINITY
  }

  add(ticket: number, deadlineMs: number): void {
    this.#open ??= { id: this.#nextId++, tickets: [], deadlineMs }
    this.#open.tickets.push(ticket)
    this.#count++
  }

  /** Returns the id of the request to send now, if there is one. */
  nextRequestId(): number | undefined {
    const open = this.#open
    if (open === undefined) return undefined
    this.#sent.push(open)
    this.#open = undefined
    return open.id
  }

  /** Removes a request and returns its tickets. Returns none if the request is no longer pending. */
  complete(id: number): ReadonlyArray<number> {
    const at = this.#sent.findIndex((one) => one.id === id)
    if (at < 0) return []
    return this.#releaseTickets(this.#sent.splice(at, 1))
  }

  takeExpired(nowMs: number): ReadonlyArray<number> {
    let count = 0
    while (count < this.#sent.length && this.#sent[count]!.deadlineMs <= nowMs) count++
    const late = this.#sent.splice(0, count)
    if (this.#sent.length === 0 && this.#open !== undefined && this.#open.deadlineMs <= nowMs) {
      late.push(this.#open)
      this.#open = undefined
    }
    return this.#releaseTickets(late)
  }

  takeAll(): ReadonlyArray<number> {
    const all = this.#sent
    if (this.#open !== undefined) all.push(this.#open)
    this.#sent = []
    this.#open = undefined
    return this.#releaseTickets(all)
  }

  #releaseTickets(requests: ReadonlyArray<Forwarded>): ReadonlyArray<number> {
    const tickets: Array<number> = []
    for (const request of requests) tickets.push(...request.tickets)
    this.#count -= tickets.length
    assert(this.#count >= 0, "a forwarded read must complete exactly once")
    return tickets
  }
}
