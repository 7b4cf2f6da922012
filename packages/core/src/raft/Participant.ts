/**
 * The state of one Raft participant, shared only among the modules of this folder.
 *
 * `Raft` owns the state. `Election`, `Following`, `Replication`, `Proposing`, `ReadIndexing` and `SnapshotTransfer` are
 * functions that operate on it. An update that affects several fields is a method of this class, so that the fields
 * stay consistent. For example, `truncateFrom` updates the log, the configuration and the durability state together.
 *
 * "Dissertation" refers to Ongaro's dissertation on Raft.
 */
import { assert } from "../base/Assert.ts"
import type { Prng } from "../base/Prng.ts"
import { decodeConfiguration } from "./ConfigurationCodec.ts"
import { EMPTY_CONFIGURATION, type Entry, EntryKind, type Member, type Snapshot, sameMember } from "./Entry.ts"
import type { Leadership } from "./Leadership.ts"
import { RaftLog } from "./Log.ts"
import { Membership, voterDifference } from "./Membership.ts"
import type { AppendResponse, Message, SnapshotResponse } from "./Message.ts"
import { Patience } from "./Patience.ts"
import { Persistence } from "./Persistence.ts"
import { Proposals } from "./Proposals.ts"
import type { RaftOptions, Recovered, SnapshotSource } from "./RaftOptions.ts"
import { ForwardedReads } from "./Reads.ts"
import type { ProposalOutcome, ReadOutcome } from "./Ready.ts"
import type { Assembly } from "./SnapshotAssembly.ts"

/** The first request id for forwarded reads is a random number from 1 to this value. */
const READ_REQUEST_IDS = 2 ** 48

/** The limit of a candidate's backoff, and of the time that it allows for the voters' disks. */
const VOTE_WAIT_MS_MAX = 8_000

export type Role = "follower" | "preCandidate" | "candidate" | "leader"

/** A follower's state for the leader of the current term. */
export interface Following {
  /**
   * The index up to which the log is known to match the leader's log. Only the leader's requests in this term count as
   * evidence. The entries need not be durable yet.
   */
  verifiedIndex: number
  /** The number of the latest round (broadcast from the leader) received. */
  round: number
  acknowledgedRound: number
  acknowledgedMatch: number
  /**
   * This field and the next two describe unsent responses to the leader. A response is held back until this node's term
   * and vote are durable. A newer response replaces an older one.
   */
  owesAppend: boolean
  owedMismatch: AppendResponse["mismatch"]
  owedChunk: Pick<SnapshotResponse, "snapshotIndex" | "receivedBytes"> | undefined
  /** The index of a snapshot to report as installed once the log is durable up to that index, or 0 for none. */
  owedSnapshotIndex: number
  /** The snapshot being received. */
  assembly: Assembly | undefined
  /** The size of this leader's last snapshot that exceeded `snapshotBytesMax`, or 0 if there was none. */
  rejectedSnapshotBytes: number
}

const initialFollowing = (): Following => ({
  verifiedIndex: 0,
  round: 0,
  acknowledgedRound: 0,
  acknowledgedMatch: 0,
  owesAppend: false,
  owedMismatch: null,
  owedChunk: undefined,
  owedSnapshotIndex: 0,
  assembly: undefined,
  rejectedSnapshotBytes: 0
})

export class Participant {
  readonly options: RaftOptions
  readonly self: Member
  readonly random: Prng
  readonly snapshots: SnapshotSource
  readonly startedAtMs: number
  /** The time of the last input. Never decreases. */
  nowMs: number

  readonly log: RaftLog
  readonly persistence: Persistence
  readonly membership: Membership
  readonly proposals = new Proposals()
  readonly forwarded: ForwardedReads
  readonly patience: Patience

  role: Role = "follower"
  leader: Member | undefined
  /** When this node last heard from `leader`. */
  leaderContactMs = Number.NEGATIVE_INFINITY
  /** When this node last heard from any leader, in any term. */
  anyLeaderContactMs = Number.NEGATIVE_INFINITY
  electionDueMs: number
  #electionTimerStartedMs = 0
  /** The number of times that this node has timed out as a candidate since it last knew a leader. */
  failedElections = 0
  /** After the connection to the leader breaks, a failed pre-vote is retried quickly until this time. */
  fastRetryUntilMs = Number.NEGATIVE_INFINITY
  /** The unresponsive leader that made this participant campaign. */
  lostLeader: Member | undefined
  /** The members that have granted the current pre-vote or vote. */
  votes: Array<Member> = []
  following: Following = initialFollowing()
  /** Invariant: defined exactly while `role` is "leader". */
  leadership: Leadership | undefined

  /** The last index passed to the state machine. Invariant: appliedIndex <= deliveredIndex <= commitIndex. */
  deliveredIndex = 0
  /** A snapshot to pass to the state machine, before any entry, once it is durable. */
  snapshotToApply: Snapshot | undefined

  messages: Array<Message> = []
  fates: Array<ProposalOutcome> = []
  reads: Array<ReadOutcome> = []

  constructor(options: RaftOptions, recovered: Recovered, snapshots: SnapshotSource, random: Prng, nowMs: number) {
    this.options = options
    this.self = options.self
    this.random = random
    this.snapshots = snapshots
    this.forwarded = new ForwardedReads(1 + random.below(READ_REQUEST_IDS))
    this.patience = new Patience(options)
    this.startedAtMs = nowMs
    this.nowMs = nowMs
    const { snapshot } = recovered
    this.log = new RaftLog(
      snapshot === undefined
        ? { index: 0, term: 0, configuration: EMPTY_CONFIGURATION, totalBytes: 0 }
        : { ...snapshot, totalBytes: snapshot.payload.length }
    )
    this.membership = new Membership(0, snapshot?.configuration ?? recovered.bootstrap)
    this.persistence = new Persistence(recovered.hardState, this.log.lastIndex)
    for (const entry of recovered.entries) if (entry.index > this.log.lastIndex) this.append(entry)
    this.persistence.recovered(this.log.lastIndex)
    this.snapshotToApply = snapshot
    assert(recovered.hardState.term >= this.log.lastTerm, "the durable term must not be older than the durable log")
    this.electionDueMs = 0
    this.leader = undefined
    this.lostLeader = undefined
    this.leadership = undefined
    this.restartElectionTimer()
  }

  get term(): number {
    return this.persistence.hardState.term
  }
  get isVoter(): boolean {
    return this.membership.isVoter(this.self)
  }
  /**
   * Whether this node may campaign. Voters may. A removed voter may also campaign until it knows that its removal is
   * committed. It might be the only node that has the removal entry, and then no other node can win (dissertation
   * 4.2.2, figure 4.6).
   * The former voter needs a majority of the new configuration, so its own vote does not count.
   */
  get mayCampaign(): boolean {
    if (this.log.isIncomplete) return false
    if (this.isVoter) return true
    return this.membership.fromIndex > this.log.commitIndex && this.membership.wasVoter(this.self)
  }
  /** Whether this node is the only member, with no other voters or learners. */
  get isAlone(): boolean {
    const { voters, learners } = this.membership.configuration
    return voters.length === 1 && learners.length === 0 && sameMember(voters[0]!, this.self)
  }
  get hasOtherVoters(): boolean {
    for (const voter of this.membership.configuration.voters) if (!sameMember(voter, this.self)) return true
    return false
  }
  /**
   * Whether this node is the leader and has committed an entry of its own term. Only then does it know the commit index
   * (dissertation 3.6.2, 6.4).
   */
  get leaderReady(): boolean {
    return this.leadership !== undefined && this.log.commitIndex >= this.leadership.firstIndex
  }

  send(message: Message): void {
    assert(!sameMember(message.to, this.self), "a participant must not send a message to itself")
    this.messages.push(message)
  }

  readRejected(ticket: number): void {
    this.reads.push({ ticket, index: null, lease: false })
  }

  /**
   * When this node campaigns next. The timer stands still until the term and vote are durable, because a new election
   * would only queue another write behind them.
   */
  get campaignDueMs(): number {
    return this.mayCampaign && this.persistence.hardStateDurable ? this.#timerEndMs : Number.POSITIVE_INFINITY
  }

  /** The end of the election timer. Its random part starts only when the patience with the leader has ended. */
  get #timerEndMs(): number {
    if (this.leader === undefined) return this.electionDueMs
    const fixedEndMs = this.#electionTimerStartedMs + this.options.electionTimeoutMs
    return this.electionDueMs + Math.max(0, this.patience.untilMs(this.leader.node) - fixedEndMs)
  }

  /** Restarts the election timer. A candidate's timeout doubles with each failed election, to outlast slow voters. */
  restartElectionTimer(): void {
    const { electionTimeoutMs } = this.options
    const doublings = this.role === "candidate" ? this.failedElections : 0
    const timeoutMs = Math.max(electionTimeoutMs, Math.min(electionTimeoutMs * 2 ** doublings, VOTE_WAIT_MS_MAX))
    this.#electionTimerStartedMs = this.nowMs
    this.electionDueMs = this.nowMs + timeoutMs * (1 + this.random.fraction())
  }

  /**
   * Makes the election timer count from now, when the term and vote have become durable. A candidate also expects the
   * voters' disks to be as slow as its own, and to have one write in progress already.
   */
  resumeElectionTimer(): void {
    const writeMs = this.nowMs - this.#electionTimerStartedMs
    this.#electionTimerStartedMs = this.nowMs
    this.electionDueMs += writeMs
    if (this.role === "candidate") this.electionDueMs += Math.min(2 * writeMs, VOTE_WAIT_MS_MAX)
  }

  /** Resets the follower state for a new term or leader, to which the old state does not apply. */
  resetFollowing(): void {
    this.following = initialFollowing()
  }

  /** Appends an entry. A configuration takes effect with its entry, committed or not (dissertation 4.1). */
  append(entry: Entry): void {
    this.log.append(entry)
    if (entry.kind !== EntryKind.Configuration) return
    const configuration = decodeConfiguration(entry.payload)
    assert(configuration !== undefined, "a configuration entry must hold a configuration")
    const before = this.membership.configuration
    // Entry 1 is exempt from this check. The configuration before it is this node's bootstrap configuration, which is
    // not part of the log. The leader may have bootstrapped with a slightly newer list of voters.
    assert(
      entry.index === 1 || before.voters.length === 0 || voterDifference(before, configuration) <= 1,
      "successive configurations must differ by one voter at most (dissertation 4.1)"
    )
    this.membership.appended(entry.index, configuration)
  }

  /** Truncates the log, and rolls back any configuration in the removed entries. */
  truncateFrom(index: number): void {
    assert(index > this.deliveredIndex, "an entry that was passed to the state machine must not be truncated")
    assert(index > this.following.verifiedIndex, "a leader must not contradict what it sent in this term")
    this.log.truncateFrom(index)
    this.persistence.truncatedFrom(index)
    this.membership.truncatedFrom(index)
  }
}
