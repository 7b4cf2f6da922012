/**
 * The leader's view of one peer's log, and the flow control for that peer. A peer is in one of three states:
 *
 * - `probe`: the match point is unknown. One Append is in flight at a time until it is found.
 * - `replicate`: the logs match up to `match`. Appends are pipelined from `next`, bounded by the bytes in flight.
 * - `snapshot`: the entries that the peer needs are no longer cached. Only chunks and heartbeats are sent.
 *
 * `Leadership` owns these objects and discards them when the leader steps down. They know nothing about logs or
 * messages.
 */
import { assert } from "../base/Assert.ts"
import type { Configuration, EntryId, Member } from "./Entry.ts"

/** A snapshot transfer to one peer. */
export interface SnapshotSend {
  readonly index: number
  readonly term: number
  readonly configuration: Configuration
  readonly payload: Uint8Array
  readonly totalBytes: number
  /** Invariant: 0 <= acknowledgedBytes <= nextOffset <= totalBytes. */
  acknowledgedBytes: number
  nextOffset: number
  /** Whether the last chunk has been sent. An empty snapshot has one chunk. */
  complete: boolean
  /** The round in which the latest chunk was sent. */
  sentRound: number
  /**
   * The offset that the transfer last rewound to, so that a lost chunk causes one rewind and not one per later chunk.
   */
  rewoundTo: number
  /** When the transfer last rewound because the peer reported fewer bytes than before. */
  restartedAtMs: number
  /** When the peer last acknowledged new bytes, or the transfer was last retried. */
  progressAtMs: number
}

export class Progress {
  readonly member: Member
  state: "probe" | "replicate" | "snapshot" = "probe"
  /**
   * The index up to which the peer's log is durable and is known, in this term, to match the leader's log. Invariant: 0
   * <= match < next.
   */
  match = 0
  next: number
  /**
   * The highest `match` of this term. `match` is lower only while the peer is regaining entries that its directory
   * lost.
   */
  acknowledged: EntryId | undefined = undefined
  /** Whether a probe is in flight. */
  probing = false
  /** The number of the latest round (broadcast) that the peer has acknowledged. */
  acknowledgedRound = 0
  /** Whether the peer has responded since the last quorum check. */
  active = true
  /** Whether the peer missed a whole quorum check period. It then gets only heartbeats until it responds. */
  unresponsive = false
  /** The highest usable commit index that was sent to the peer. */
  commitSent = 0
  transfer: SnapshotSend | undefined = undefined
  #inflightLast: Array<number> = []
  #inflightBytes: Array<number> = []
  #inflightTotal = 0

  constructor(member: Member, next: number) {
    assert(next >= 1, "a peer's next index must be positive")
    this.member = member
    this.next = next
  }

  get inflightBytes(): number {
    const transfer = this.unresponsive ? undefined : this.transfer
    return this.#inflightTotal + (transfer === undefined ? 0 : transfer.nextOffset - transfer.acknowledgedBytes)
  }

  sent(lastIndex: number, bytes: number): void {
    assert(lastIndex >= this.next, "an Append with entries must advance the next index")
    this.#inflightLast.push(lastIndex)
    this.#inflightBytes.push(bytes)
    this.#inflightTotal += bytes
    this.next = lastIndex + 1
  }

  /** Records a response from the peer. */
  onResponse(round: number): void {
    this.active = true
    this.unresponsive = false
    if (round > this.acknowledgedRound) this.acknowledgedRound = round
  }

  /**
   * Marks the peer as unresponsive after an election timeout. In-flight entries are assumed lost, and no new ones are
   * sent. A snapshot transfer keeps its position.
   */
  becomeUnresponsive(): void {
    this.unresponsive = true
    if (this.state !== "snapshot") this.becomeProbe(this.match + 1)
  }

  /**
   * Records that the peer durably has every entry up to `match`. Returns false for a late response that does not
   * advance it.
   */
  matched(match: number): boolean {
    let freed = 0
    while (freed < this.#inflightLast.length && this.#inflightLast[freed]! <= match) {
      this.#inflightTotal -= this.#inflightBytes[freed++]!
    }
    if (freed > 0) {
      this.#inflightLast.splice(0, freed)
      this.#inflightBytes.splice(0, freed)
    }
    if (match <= this.match) return false
    this.match = match
    if (this.next <= match) this.next = match + 1
    return true
  }

  becomeProbe(next: number): void {
    this.#reset("probe")
    this.next = Math.max(next, this.match + 1)
  }

  becomeReplicate(): void {
    this.#reset("replicate")
    this.next = this.match + 1
  }

  becomeSnapshot(): void {
    this.#reset("snapshot")
    this.next = this.match + 1
  }

  #reset(state: "probe" | "replicate" | "snapshot"): void {
    this.state = state
    this.probing = false
    this.transfer = undefined
    this.#inflightLast = []
    this.#inflightBytes = []
    this.#inflightTotal = 0
  }
}
