/**
 * The leader's state for one term: its peers, rounds and timers. It is discarded when the leader steps down.
 *
 * A round is one broadcast to all peers. Its send time is recorded because an acknowledged round proves leadership as
 * of when it was *sent*, not when the response arrived. ReadIndex relies on that, and so does the lease (rule 28), the
 * period in which the leader serves reads without contacting the voters.
 */
import { assert } from "../base/Assert.ts"
import { type Configuration, type Member, sameMember } from "./Entry.ts"
import { Progress } from "./Progress.ts"
import { majority, reachedByMajority } from "./Quorum.ts"
import type { LeaderReads } from "./Reads.ts"

/** The number of rounds whose send time is remembered. Acknowledging an older round does not extend the lease. */
const ROUNDS_REMEMBERED = 64

export interface PendingTransfer {
  readonly target: Member
  readonly deadlineMs: number
  /** Whether TimeoutNow has been sent. */
  timeoutNowSent: boolean
}

export class Leadership {
  readonly term: number
  /**
   * The first entry of this term. The leader does not know the true commit index until this entry is committed
   * (dissertation 3.6.2, 6.4).
   */
  readonly firstIndex: number
  /** The peers in configuration order: voters, then learners. */
  peers: ReadonlyArray<Progress> = []
  readonly reads: LeaderReads
  round = 0
  /** The latest round that was started for reads. */
  readRound = 0
  roundWanted = true
  heartbeatDueMs: number
  checkQuorumDueMs: number
  pendingTransfer: PendingTransfer | undefined = undefined
  /**
   * Whether TimeoutNow was sent in this term. Its receiver may then win an election at any later time, so there is no
   * lease for the rest of the term, even if the transfer is aborted (rule 28).
   */
  leaseGivenUp = false
  /**
   * The last entry that was acknowledged to its proposer before it was committed. Reads must wait for at least this
   * index.
   */
  announcedIndex = 0
  #confirmedAtMs = Number.NEGATIVE_INFINITY
  readonly #roundSentAtMs = new Float64Array(ROUNDS_REMEMBERED)
  readonly #scratch: Array<number> = []

  constructor(term: number, firstIndex: number, nowMs: number, electionTimeoutMs: number, reads: LeaderReads) {
    this.term = term
    this.firstIndex = firstIndex
    this.heartbeatDueMs = nowMs
    this.checkQuorumDueMs = nowMs + electionTimeoutMs
    this.reads = reads
  }

  peer(member: Member): Progress | undefined {
    for (const peer of this.peers) if (sameMember(peer.member, member)) return peer
    return undefined
  }

  /** Updates the peers to match the configuration. Existing peers keep their progress. */
  updatePeers(configuration: Configuration, self: Member, next: number): void {
    const peers: Array<Progress> = []
    for (const member of [...configuration.voters, ...configuration.learners]) {
      if (!sameMember(member, self)) peers.push(this.peer(member) ?? new Progress(member, next))
    }
    this.peers = peers
  }

  startRound(nowMs: number): void {
    this.round++
    this.roundWanted = false
    this.#roundSentAtMs[this.round % ROUNDS_REMEMBERED] = nowMs
  }

  /**
   * Returns the latest round that a majority of the voters has acknowledged. The leader counts itself only while it is
   * a voter.
   */
  confirmedRound(configuration: Configuration, self: Member): number {
    const values = this.#scratch
    values.length = 0
    for (const voter of configuration.voters) {
      values.push(sameMember(voter, self) ? this.round : (this.peer(voter)?.acknowledgedRound ?? 0))
    }
    return reachedByMajority(values)
  }

  /**
   * Returns the send time of the latest confirmed round, the last moment at which this leader is known to have been the
   * only leader.
   */
  confirmedAtMs(configuration: Configuration, self: Member): number {
    const sentAtMs = this.roundSentAtMs(this.confirmedRound(configuration, self))
    if (sentAtMs !== undefined) this.#confirmedAtMs = sentAtMs
    return this.#confirmedAtMs
  }

  /**
   * Returns the highest index that is durable on a majority of the voters. Learners do not count, and neither does a
   * leader that is removing itself.
   */
  quorumMatch(configuration: Configuration, self: Member, persistedIndex: number): number {
    const values = this.#scratch
    values.length = 0
    for (const voter of configuration.voters) {
      values.push(sameMember(voter, self) ? persistedIndex : (this.peer(voter)?.match ?? 0))
    }
    return reachedByMajority(values)
  }

  /** Returns when `round` was sent, or undefined if it is too old or no round was sent. */
  roundSentAtMs(round: number): number | undefined {
    assert(round <= this.round, "a round must be sent before it is confirmed")
    if (round === 0 || this.round - round >= ROUNDS_REMEMBERED) return undefined
    return this.#roundSentAtMs[round % ROUNDS_REMEMBERED]!
  }

  /**
   * Returns whether a majority has responded since the last call, and starts a new period (check-quorum, dissertation
   * 6.2).
   */
  checkQuorum(configuration: Configuration, self: Member): boolean {
    let responded = 0
    for (const voter of configuration.voters) {
      if (sameMember(voter, self) || this.peer(voter)?.active === true) responded++
    }
    for (const peer of this.peers) {
      if (!peer.active && !peer.unresponsive) peer.becomeUnresponsive()
      peer.active = false
    }
    return responded >= majority(configuration.voters.length)
  }
}
