/**
 * The Raft consensus algorithm, as a pure, synchronous state machine for one participant. It follows the Raft paper,
 * with extensions from Ongaro's dissertation.
 *
 * **Contract.** Inputs (`tick`, `step`, `propose`, …) update the state and return immediately. `ready` returns the
 * resulting work: write, send, apply, respond (`Ready.ts` gives the order). The caller reports durable writes with
 * `advance`, and applied entries with `applied`. Any number of writes may be in flight. Votes, responses to the leader
 * and this node's own part of the quorum all wait for `advance`. Entries are applied once they are committed *and*
 * locally durable. Payloads are opaque.
 *
 * There is no clock, disk, network or global randomness. Time is an argument (milliseconds on one monotonic clock), and
 * random numbers come from an injected generator. Expected outcomes are returned as values; a failed assertion is a bug
 * and stops the node. This module takes no snapshots (the caller reports them with `snapshotSaved`), never retries a
 * write, and does not interpret commands.
 *
 * **Startup.** `recovered.snapshot` is returned as the first `apply`, followed by entries as the current leader commits
 * them. For a lone voter, call `campaign`. It becomes leader after one write, and the next write commits its first
 * entry and all recovered entries. While it is alone, it has no timers and sends nothing.
 *
 * **Index.** Section and figure numbers refer to the Raft paper (USENIX ATC 2014), "d." to the dissertation, and "rule"
 * to docs/internals/replication.md.
 *
 * | topic | module |
 * |---|---|
 * | terms, roles, votes, one leader per term (5.2), up-to-date logs (5.4.1) | `Election`, `RaftLog.isUpToDate` |
 * | pre-vote (d. 9.6), no votes while a leader is live (d. 4.2.3), rule 28 after a restart | `Election` |
 * | elections on slow disks | `Participant.campaignDueMs`, `Participant.resumeElectionTimer`, `Election.onPreVote` |
 * | check-quorum (d. 6.2) | `Leadership.checkQuorum`, `Raft.tick` |
 * | waiting for slow nodes (rules 16, 46, 47) | `Patience` |
 * | log matching (5.3), rules 1-3: verified prefix, truncation, the follower's commit index | `Following` |
 * | probing (rule 8), pipelining, flow control (d. 10.2) | `Replication`, `Progress` |
 * | commit by counting, current term only (5.4.2, figure 8) | `Replication.commitByQuorum`, `Quorum` |
 * | configurations apply on append (d. 4.1), valid changes, rule 18 | `Membership`, `Proposing`, `Participant.append` |
 * | learners (d. 4.2.1) | `Proposing.isCaughtUp` |
 * | a leader that removes itself (d. 4.2.2) | `Replication.stepDownAfterRemoval`, `Participant.mayCampaign` |
 * | transfer (d. 3.10) | `Proposing.transferLeadership`, `Replication.sendTimeoutNow`, `Election.onTimeoutNow` |
 * | snapshots (7, d. 5) | `SnapshotTransfer` (leader), `Following` and `SnapshotAssembly` (follower) |
 * | ReadIndex (d. 6.4), lease (d. 6.4.1, rule 28) | `ReadIndexing`, `Reads` |
 * | asynchronous persistence (d. 10.2.1), truncating entries in flight | `Persistence` |
 * | lost acknowledged entries | `Following.detectLostEntries`, `RaftLog.isIncomplete`, `Progress.acknowledged` |
 * | outcomes of proposals | `Proposals` |
 * | automatic bootstrap (rule 18) | `Bootstrap` |
 *
 * The caller owns one instance and drives it from one place. It must not mutate any returned value.
 */
import { assert } from "../base/Assert.ts"
import type { Prng } from "../base/Prng.ts"
import * as Election from "./Election.ts"
import { type Configuration, type Entry, type EntryId, type Member, sameMember } from "./Entry.ts"
import * as Following from "./Following.ts"
import type { Leadership } from "./Leadership.ts"
import { entryBytes } from "./Log.ts"
import { type MembershipChange, sameConfiguration } from "./Membership.ts"
import type { Message } from "./Message.ts"
import { Participant, type Role } from "./Participant.ts"
import type { Progress } from "./Progress.ts"
import * as Proposing from "./Proposing.ts"
import type { RaftOptions, Recovered, SnapshotSource } from "./RaftOptions.ts"
import * as ReadIndexing from "./ReadIndexing.ts"
import type { Apply, Ready } from "./Ready.ts"
import * as Replication from "./Replication.ts"
import { snapshotWanted } from "./SnapshotTransfer.ts"

export type { MembershipChange } from "./Membership.ts"
export type { ChangeOutcome, ProposeOutcome, TransferOutcome } from "./Proposing.ts"

/**
 * The maximum size of the entries in one `ready`, which always includes at least one. Applying takes time in proportion
 * to size, and other tasks must get to run in between.
 */
const APPLY_BYTES_MAX = 8 * 1024

/** Memory usage, for checking that it stays bounded. */
export interface RaftMemory {
  readonly cacheBytes: number
  readonly inflightBytes: number
  readonly pendingReads: number
  readonly pendingProposals: number
  /** The bytes received so far of an incoming snapshot. */
  readonly snapshotBytes: number
  /** The number of messages waiting for the term and vote to be durable. */
  readonly held: number
}

export class Raft {
  readonly #p: Participant

  constructor(options: RaftOptions, recovered: Recovered, snapshots: SnapshotSource, random: Prng, nowMs: number) {
    assert(
      options.heartbeatMs > 0 && options.heartbeatMs < options.electionTimeoutMs,
      "the heartbeat interval must be positive and shorter than the election timeout"
    )
    assert(options.clockDriftMax >= 0 && options.clockDriftMax < 1, "the clock drift must be a fraction")
    this.#p = new Participant(options, recovered, snapshots, random, nowMs)
  }

  get self(): Member {
    return this.#p.self
  }
  get role(): Role {
    return this.#p.role
  }
  get term(): number {
    return this.#p.term
  }
  /** The last index known to be committed. Never decreases. */
  get commitIndex(): number {
    return this.#p.log.commitIndex
  }
  /** The last index reported through `applied`. Invariant: appliedIndex <= min(commitIndex, persistedIndex). */
  get appliedIndex(): number {
    return this.#p.log.appliedIndex
  }
  get lastIndex(): number {
    return this.#p.log.lastIndex
  }
  get lastTerm(): number {
    return this.#p.log.lastTerm
  }
  /** The index up to which the current log is durable. */
  get persistedIndex(): number {
    return this.#p.persistence.persistedIndex
  }
  /** Whether the current term and vote are durable. */
  get isVoteDurable(): boolean {
    return this.#p.persistence.hardStateDurable
  }
  /** The leader of the current term, which may be this node. */
  get leader(): Member | undefined {
    return this.#p.leader
  }
  /** On a leader, the previous leader if it became unresponsive and did not step down voluntarily. */
  get lostLeader(): Member | undefined {
    return this.#p.lostLeader
  }
  /**
   * The send time of the last round (broadcast to all peers) that a majority acknowledged. Infinity if this leader is
   * the only voter.
   */
  get confirmedAtMs(): number {
    const p = this.#p
    if (p.leadership === undefined) return Number.NEGATIVE_INFINITY
    if (!p.hasOtherVoters) return Number.POSITIVE_INFINITY
    return p.leadership.confirmedAtMs(p.membership.configuration, p.self)
  }
  /** The progress of the other members. Empty unless this node is the leader. */
  get followers(): ReadonlyArray<Pick<Progress, "member" | "match">> {
    return this.#p.leadership?.peers ?? []
  }
  /** The current configuration, which is the latest in the log, committed or not. */
  get configuration(): Configuration {
    return this.#p.membership.configuration
  }
  /** The first index that the latest snapshot does not cover. */
  get firstIndex(): number {
    return this.#p.log.snapshot.index + 1
  }
  /** The approximate size of the entries since the latest snapshot, for deciding when to take the next. */
  get bytesSinceSnapshot(): number {
    return this.#p.log.bytesSinceSnapshot
  }
  /** Whether a peer needs a newer snapshot than the latest. If so, take one now, however small the log is. */
  get snapshotWanted(): boolean {
    return snapshotWanted(this.#p)
  }
  /** Set if the current leader has sent a snapshot that is too large to accept. */
  get rejectedSnapshot(): { readonly bytes: number; readonly bytesMax: number } | undefined {
    const { following, options } = this.#p
    const bytes = following.rejectedSnapshotBytes
    return bytes === 0 ? undefined : { bytes, bytesMax: options.snapshotBytesMax }
  }
  /** Whether this node is the leader and has committed an entry of its own term. */
  get leaderReady(): boolean {
    return this.#p.leaderReady
  }
  /**
   * An entry that this node had acknowledged and then lost, if a leader's request has shown that since this process
   * started.
   */
  get forgotten(): EntryId | undefined {
    return this.#p.log.forgotten
  }
  get memory(): RaftMemory {
    const p = this.#p
    let inflightBytes = 0
    for (const peer of p.leadership?.peers ?? []) inflightBytes += peer.inflightBytes
    return {
      cacheBytes: p.log.cacheBytes,
      inflightBytes,
      pendingReads: (p.leadership?.reads.count ?? 0) + p.forwarded.count,
      pendingProposals: p.proposals.count,
      snapshotBytes: p.following.assembly?.receivedBytes ?? 0,
      held: p.persistence.heldCount
    }
  }

  /** Returns the term at `index`, or undefined if the index was compacted or is beyond the end. */
  termAt(index: number): number | undefined {
    return this.#p.log.termAt(index)
  }

  /** Returns the entry at `index` if it is still cached. */
  entryAt(index: number): Entry | undefined {
    return this.#p.log.entryAt(index)
  }

  /**
   * Returns the first index at which a current leader's message proves that the two logs differ. Has no side effects.
   */
  contradictedAt(message: Message): number | undefined {
    const isFromLeader = message._tag === "Append" || message._tag === "SnapshotChunk"
    return isFromLeader && sameMember(message.to, this.self) ? Following.contradictedAt(this.#p, message) : undefined
  }

  /**
   * Returns the configuration in effect at `index`, which a snapshot at that index must include. Undefined before the
   * latest snapshot.
   */
  configurationAt(index: number): Configuration | undefined {
    return this.#p.membership.at(index)
  }

  /** Returns when `tick` next has work to do, or Infinity if no timer is set. */
  nextDeadline(): number {
    const p = this.#p
    const leadership = p.leadership
    if (leadership === undefined) return Math.min(p.campaignDueMs, p.forwarded.deadlineMs, p.nowMs + p.patience.tickMs)
    if (leadership.peers.length === 0) return Number.POSITIVE_INFINITY
    const transferDueMs = leadership.pendingTransfer?.deadlineMs ?? Number.POSITIVE_INFINITY
    return Math.min(leadership.heartbeatDueMs, leadership.checkQuorumDueMs, transferDueMs)
  }

  /** Handles expired timeouts. Messages and proposals do not wait for a tick. */
  tick(nowMs: number): void {
    if (nowMs < this.nextDeadline()) return
    const p = this.#p
    this.#advanceClock(nowMs)
    ReadIndexing.expireForwarded(p)
    if (p.leadership !== undefined) this.#tickLeader(p.leadership)
    else if (p.nowMs >= p.campaignDueMs) Election.electionTimedOut(p)
  }

  #tickLeader(leadership: Leadership): void {
    const p = this.#p
    if (p.nowMs >= leadership.checkQuorumDueMs) {
      leadership.checkQuorumDueMs = p.nowMs + p.options.electionTimeoutMs
      for (const peer of leadership.peers) peer.active ||= p.nowMs < p.patience.untilMs(peer.member.node)
      // Check-quorum (dissertation 6.2): a leader without responses from a majority steps down and fails its pending
      // reads.
      if (!leadership.checkQuorum(p.membership.configuration, p.self)) {
        Election.becomeFollower(p, p.term, undefined)
        return
      }
    }
    if (leadership.pendingTransfer !== undefined && p.nowMs >= leadership.pendingTransfer.deadlineMs)
      leadership.pendingTransfer = undefined
    if (p.nowMs < leadership.heartbeatDueMs) return
    leadership.roundWanted = true
    leadership.heartbeatDueMs = p.nowMs + p.options.heartbeatMs
  }

  /** Handles a message from a peer. Stale, duplicate, misdirected and foreign messages have no effect. */
  step(nowMs: number, message: Message): void {
    const p = this.#p
    this.#advanceClock(nowMs)
    // Rule 18: ignore a message meant for this node's previous directory, or from a participant that claims this node's
    // identity.
    if (!sameMember(message.to, p.self) || sameMember(message.from, p.self)) return
    switch (message._tag) {
      case "PreVote":
        return Election.onPreVote(p, message)
      case "PreVoteResponse":
        return Election.onPreVoteResponse(p, message)
      case "Vote":
        return Election.onVote(p, message)
      case "VoteResponse":
        return Election.onVoteResponse(p, message)
      case "TimeoutNow":
        return Election.onTimeoutNow(p, message)
      case "Append":
        // Follow a leader even if it is not in this node's configuration yet (dissertation 4.1).
        if (message.term > p.term) Election.becomeFollower(p, message.term, message.from)
        Following.detectLostEntries(p, message)
        return Following.onAppend(p, message)
      case "SnapshotChunk":
        if (message.term > p.term) Election.becomeFollower(p, message.term, message.from)
        return Following.onSnapshotChunk(p, message)
      case "AppendResponse":
        return this.#observeNewerTerm(message) ? undefined : Replication.onAppendResponse(p, message)
      case "SnapshotResponse":
        return this.#observeNewerTerm(message) ? undefined : Replication.onSnapshotResponse(p, message)
      case "ReadIndex":
        return this.#observeNewerTerm(message) ? undefined : ReadIndexing.onReadIndex(p, message)
      case "ReadIndexResponse":
        return this.#observeNewerTerm(message) ? undefined : ReadIndexing.onReadIndexResponse(p, message)
    }
  }

  /**
   * Returns whether the message has a newer term, and adopts that term if the sender is a member. A non-member's term
   * is ignored (rule 18).
   */
  #observeNewerTerm(message: Message): boolean {
    const p = this.#p
    if (message.term <= p.term) return false
    if (p.membership.isMember(message.from)) Election.becomeFollower(p, message.term, undefined)
    return true
  }

  /**
   * Appends a command. `ticket` is a number that the caller chooses to recognize the outcome. It is returned later, in
   * `apply` or in `fates`.
   */
  propose(nowMs: number, ticket: number, payload: Uint8Array): Proposing.ProposeOutcome {
    this.#advanceClock(nowMs)
    return Proposing.propose(this.#p, ticket, payload)
  }

  /** Appends a configuration that differs by one member. */
  changeMembership(nowMs: number, ticket: number, change: MembershipChange): Proposing.ChangeOutcome {
    this.#advanceClock(nowMs)
    return Proposing.changeMembership(this.#p, ticket, change)
  }

  /**
   * Requests the index that a linearizable read must wait for. The result arrives in `reads`. A follower forwards the
   * request to its leader.
   */
  readIndex(nowMs: number, ticket: number): void {
    this.#advanceClock(nowMs)
    ReadIndexing.readIndex(this.#p, ticket)
  }

  /**
   * Returns whether the leader's lease is valid, which lets it serve reads without contacting the voters. Call this
   * with the current time *after* reading the application state (rule 28). Always false if leases are off.
   */
  leaseHolds(nowMs: number): boolean {
    return ReadIndexing.leaseHolds(this.#p, nowMs)
  }

  /**
   * Transfers leadership to another voter. Proposals are rejected meanwhile, and the transfer is aborted after an
   * election timeout.
   */
  transferLeadership(nowMs: number, target: Member): Proposing.TransferOutcome {
    this.#advanceClock(nowMs)
    return Proposing.transferLeadership(this.#p, target)
  }

  /** Starts an election immediately, with a pre-vote, if this node is a voter and no lease prevents it. */
  campaign(nowMs: number): void {
    this.#advanceClock(nowMs)
    Election.campaign(this.#p)
  }

  /**
   * Reports when any traffic last arrived from each node, and the time to add to `silenceMs`. Call it before `tick`.
   */
  heard(nowMs: number, heardMs: ReadonlyMap<number, number>, extensionMs: number): void {
    this.#advanceClock(nowMs)
    this.#p.patience.heard(heardMs, extensionMs)
  }

  /** Reports a broken connection. If it was the connection to the leader, this node campaigns sooner. */
  disconnected(nowMs: number, node: number): void {
    this.#advanceClock(nowMs)
    this.#p.patience.end(node)
    const { leader } = this.#p
    if (leader?.node === node) Election.leaderDisconnected(this.#p, leader)
  }

  /**
   * Returns all output since the last call, or undefined if there is none. If `applies` is false, committed entries are
   * left for a later call.
   */
  ready(applies = true): Ready | undefined {
    const p = this.#p
    if (p.leadership !== undefined) Replication.flush(p, p.leadership)
    else ReadIndexing.forwardReads(p)
    const write = p.persistence.takeWrite(p.log)
    const apply = applies ? this.#takeApply() : []
    const { messages, fates, reads } = p
    if (write === undefined && messages.length + apply.length + fates.length + reads.length === 0) return undefined
    p.messages = []
    p.fates = []
    p.reads = []
    return { write, messages, apply, fates, reads }
  }

  /** Returns the next batch of entries that are committed *and* locally durable, in log order. */
  #takeApply(): ReadonlyArray<Apply> {
    const p = this.#p
    const { persistedIndex } = p.persistence
    const apply: Array<Apply> = []
    const snapshot = p.snapshotToApply
    if (snapshot !== undefined) {
      if (persistedIndex < snapshot.index) return apply
      assert(snapshot.index > p.deliveredIndex, "a snapshot must not roll back the state machine")
      apply.push({ _tag: "Snapshot", snapshot })
      p.deliveredIndex = snapshot.index
      p.snapshotToApply = undefined
    }
    const last = Math.min(p.log.commitIndex, persistedIndex)
    let bytes = 0
    for (let index = p.deliveredIndex + 1; index <= last; index++) {
      const entry = p.log.entryAt(index)
      assert(entry !== undefined && entry.index === index, "an entry must stay in memory until it is applied")
      bytes += entryBytes(entry)
      if (apply.length > 0 && bytes > APPLY_BYTES_MAX) break
      apply.push({ _tag: "Entry", entry, ticket: p.proposals.committed(index, entry.term, p.fates) })
      p.deliveredIndex = index
    }
    return apply
  }

  /**
   * Records that this entry was acknowledged to its proposer before it was committed. For the rest of this term, reads
   * also wait for the entry.
   */
  announced(index: number): void {
    const { leadership } = this.#p
    assert(
      leadership !== undefined && index <= this.persistedIndex,
      "only a leader may announce an entry, and only once it is locally durable"
    )
    leadership.announcedIndex = index
  }

  /** Reports that write `sequence` and all earlier writes are durable. */
  advance(nowMs: number, sequence: number): void {
    const p = this.#p
    this.#advanceClock(nowMs)
    const awaitedVote = !p.persistence.hardStateDurable && p.leader === undefined
    p.persistence.advance(sequence)
    if (awaitedVote && p.persistence.hardStateDurable) p.resumeElectionTimer()
    if (p.persistence.hardStateDurable) Election.voteBecameDurable(p)
    if (p.leadership !== undefined) Replication.commitByQuorum(p)
    else Following.respondToLeader(p)
  }

  /** Reports that the state machine has applied everything up to `index`. */
  applied(index: number): void {
    const p = this.#p
    assert(index <= p.deliveredIndex, "only entries returned by ready() can be applied")
    if (index <= p.log.appliedIndex) return
    p.log.appliedTo(index)
    p.log.evict(p.isAlone ? 0 : p.options.cacheBytesMax)
  }

  /**
   * Reports that a snapshot is durable and readable through the `SnapshotSource`. Ignored if it is not newer than the
   * latest snapshot.
   */
  snapshotSaved(snapshot: {
    readonly index: number
    readonly term: number
    readonly configuration: Configuration
    readonly totalBytes: number
  }): void {
    const p = this.#p
    const { index, term, configuration, totalBytes } = snapshot
    if (index <= p.log.snapshot.index) return
    const effective = p.membership.at(index)
    assert(
      effective !== undefined && sameConfiguration(effective, configuration),
      "a snapshot must include the configuration in effect at its index"
    )
    p.log.compacted({ index, term, configuration, totalBytes })
    p.membership.compacted(index)
  }

  #advanceClock(nowMs: number): void {
    this.#p.patience.elapsed(nowMs - this.#p.nowMs)
    if (nowMs > this.#p.nowMs) this.#p.nowMs = nowMs
  }
}
