/**
 * Raft leader election: roles, terms and votes (Raft sections 5.2 and 5.4.1; dissertation 9.6 pre-vote, 6.2
 * check-quorum, 3.10 transfer).
 *
 * Role and term change only in this module. A vote or a vote request is sent only once the term and vote are durable,
 * and a candidate counts its own vote only then. So a crash can never undo anything that another node has seen.
 */
import { assert } from "../base/Assert.ts"
import { EMPTY_BYTES } from "../base/Bytes.ts"
import { encodeConfiguration } from "./ConfigurationCodec.ts"
import { EntryKind, type Member, sameMember } from "./Entry.ts"
import { Leadership } from "./Leadership.ts"
import { containsMember } from "./Membership.ts"
import type { PreVote, PreVoteResponse, TimeoutNow, Vote, VoteResponse } from "./Message.ts"
import type { Participant } from "./Participant.ts"
import { majority } from "./Quorum.ts"
import { LeaderReads } from "./Reads.ts"

/**
 * Steps down, or adopts a newer term. `leader` is set if an Append or a snapshot of that term identified the leader.
 */
export function becomeFollower(p: Participant, term: number, leader: Member | undefined): void {
  assert(term >= p.term, "a participant must not go back to an older term")
  if (p.leadership !== undefined) {
    leaveLeadership(p, p.leadership)
    p.restartElectionTimer()
  }
  if (term > p.term || leader === undefined || p.leader === undefined || !sameMember(leader, p.leader)) {
    // The old leader may no longer lead, so fail the reads that were forwarded to it. Their callers retry.
    for (const ticket of p.forwarded.takeAll()) p.readRejected(ticket)
    p.resetFollowing()
    p.patience.endAll()
    p.leaderContactMs = Number.NEGATIVE_INFINITY
  }
  if (term > p.term) endFastRetry(p)
  if (term > p.term) p.persistence.setHardState({ term, vote: null })
  p.role = "follower"
  p.leader = leader
  if (leader !== undefined) p.lostLeader = undefined
  if (leader !== undefined) p.failedElections = 0
  p.votes = []
}

/** Ends fast pre-vote retries, so that the winning candidate has time to write to its disk. */
function endFastRetry(p: Participant): void {
  if (p.nowMs >= p.fastRetryUntilMs) return
  p.fastRetryUntilMs = Number.NEGATIVE_INFINITY
  p.restartElectionTimer()
}

function leaveLeadership(p: Participant, leadership: Leadership): void {
  p.leadership = undefined
  p.lostLeader = undefined
  for (const read of leadership.reads.takeAll()) {
    if (read.from === undefined) p.readRejected(read.id)
    else p.send({ _tag: "ReadIndexResponse", from: p.self, to: read.from, term: p.term, id: read.id, index: null })
  }
}

/**
 * Returns whether this node has heard from a live leader recently. If so, it grants no votes, so that a node that
 * returns from a network partition cannot disrupt the cluster (dissertation 4.2.3).
 *
 * A leader's lease, the period in which it serves reads without contacting the voters, relies on the same guarantee
 * (rule 28). With leases on, contact with a leader of an earlier term therefore counts too, because that leader may
 * still hold its lease.
 */
function hasRecentLeader(p: Participant): boolean {
  if (p.role === "leader") return true
  if (p.options.lease && p.nowMs < p.anyLeaderContactMs + p.options.electionTimeoutMs) return true
  if (p.leader !== undefined && p.nowMs < p.patience.untilMs(p.leader.node)) return true
  return p.leader !== undefined && p.nowMs < p.leaderContactMs + p.options.electionTimeoutMs
}

/**
 * Returns whether this voter has just restarted, and so has forgotten which leader it last heard from. With leases on,
 * it then grants no votes for one election timeout (rule 28).
 */
function mayHaveForgottenLeader(p: Participant): boolean {
  return p.options.lease && p.nowMs < p.startedAtMs + p.options.electionTimeoutMs
}

/** Handles an election timeout. A node without a vote (a learner, a removed node or an empty node) never campaigns. */
export function electionTimedOut(p: Participant): void {
  if (p.role === "candidate") p.failedElections++
  p.restartElectionTimer()
  p.lostLeader = p.leader ?? p.lostLeader
  if (p.mayCampaign) beginPreVote(p)
}

/**
 * The delay between successive voters' campaigns after a leader fails. It is long enough to win an election, so that
 * candidates do not interfere.
 */
const STAGGER_MS = 25
/** The delay before the first campaign, so that the other voters have also noticed the lost connection. */
const FIRST_CAMPAIGN_MS = 5

/**
 * Handles a broken connection to the leader. Its process has most likely exited, so the voters do not wait for an
 * election timeout. They campaign one after another, in configuration order.
 *
 * A leader that is still up is not affected: voters that hear from it grant no pre-vote, and its next heartbeat makes
 * this node reject votes again. With leases on, this shortcut is disabled, because the lease relies on this node
 * rejecting votes (rule 28).
 */
export function leaderDisconnected(p: Participant, leader: Member): void {
  if (p.options.lease || p.role !== "follower" || p.leader === undefined || !sameMember(p.leader, leader)) return
  p.leaderContactMs = Number.NEGATIVE_INFINITY
  p.fastRetryUntilMs = p.nowMs + p.options.electionTimeoutMs
  const rank = p.membership.configuration.voters
    .filter((voter) => !sameMember(voter, leader))
    .findIndex((voter) => sameMember(voter, p.self))
  if (rank >= 0) p.electionDueMs = Math.min(p.electionDueMs, p.nowMs + FIRST_CAMPAIGN_MS + rank * STAGGER_MS)
}

/**
 * Starts a campaign immediately, at the caller's request. Does nothing if that could break a lease that relies on this
 * voter (rule 28).
 */
export function campaign(p: Participant): void {
  if (p.role === "leader" || p.role === "candidate" || !p.mayCampaign) return
  if (p.options.lease && p.hasOtherVoters && (hasRecentLeader(p) || mayHaveForgottenLeader(p))) return
  beginPreVote(p)
}

function beginPreVote(p: Participant): void {
  becomeFollower(p, p.term, undefined)
  p.role = "preCandidate"
  p.votes = [p.self]
  p.restartElectionTimer()
  if (isElected(p)) return beginElection(p, false)
  // Schedule a quick retry. A voter may reject this pre-vote because it has not noticed the failure yet, and that voter
  // may be unable to win an election itself.
  if (p.nowMs < p.fastRetryUntilMs) p.electionDueMs = Math.min(p.electionDueMs, p.nowMs + STAGGER_MS)
  const { lastIndex, lastTerm } = p.log
  for (const voter of p.membership.configuration.voters) {
    if (!sameMember(voter, p.self)) {
      p.send({ _tag: "PreVote", from: p.self, to: voter, term: p.term + 1, lastIndex, lastTerm })
    }
  }
}

function beginElection(p: Participant, transfer: boolean): void {
  assert(p.mayCampaign, "only a voter may ask for votes")
  becomeFollower(p, p.term + 1, undefined)
  p.role = "candidate"
  p.persistence.setHardState({ term: p.term, vote: p.self })
  p.restartElectionTimer()
  const { lastIndex, lastTerm } = p.log
  for (const voter of p.membership.configuration.voters) {
    if (!sameMember(voter, p.self)) {
      p.persistence.hold({ _tag: "Vote", from: p.self, to: voter, term: p.term, lastIndex, lastTerm, transfer })
    }
  }
}

/** Sends the held messages and counts this node's own vote, now that the term and vote are durable. */
export function voteBecameDurable(p: Participant): void {
  assert(p.persistence.hardStateDurable, "a vote must be durable before it is counted or sent")
  for (const message of p.persistence.release()) p.send(message)
  if (p.role !== "candidate" || containsMember(p.votes, p.self)) return
  p.votes.push(p.self)
  if (isElected(p)) becomeLeader(p)
}

function isElected(p: Participant): boolean {
  const { voters } = p.membership.configuration
  let granted = 0
  for (const voter of voters) if (containsMember(p.votes, voter)) granted++
  return voters.length > 0 && granted >= majority(voters.length)
}

function becomeLeader(p: Participant): void {
  assert(p.role === "candidate" && p.leader === undefined, "only a candidate without a leader may win an election")
  assert(p.persistence.hardStateDurable, "a leader's term must be durable before it leads")
  const vote = p.persistence.hardState.vote
  assert(vote !== null && sameMember(vote, p.self), "a leader must have voted for itself")
  const firstIndex = p.log.lastIndex + 1
  p.role = "leader"
  p.leader = p.self
  p.failedElections = 0
  for (const { node } of p.votes) if (node !== p.self.node) p.patience.renew(p.nowMs, node)
  p.votes = []
  p.leadership = new Leadership(p.term, firstIndex, p.nowMs, p.options.electionTimeoutMs, new LeaderReads())
  p.leadership.updatePeers(p.membership.configuration, p.self, firstIndex)
  // Write the initial configuration as the very first entry, so that no snapshot precedes it. A node that joins with an
  // empty disk learns the voters only from the log, and could never campaign otherwise. A lone voter skips this,
  // because any node that joins it is added by a configuration entry.
  if (firstIndex === 1 && !p.isAlone) {
    const payload = encodeConfiguration(p.membership.configuration)
    p.append({ term: p.term, index: firstIndex, kind: EntryKind.Configuration, payload })
  }
  // Entries of earlier terms are never committed by counting replicas. They commit with an entry of the current term
  // (Raft section 5.4.2).
  p.append({ term: p.term, index: p.log.lastIndex + 1, kind: EntryKind.Noop, payload: EMPTY_BYTES })
}

/**
 * Handles a pre-vote request. A node that is still writing its term or vote rejects it: the election of that term is
 * waiting for this disk, and the next one would have to wait even longer.
 */
export function onPreVote(p: Participant, m: PreVote): void {
  // A leader that campaigns has stepped down.
  if (p.leader !== undefined && sameMember(p.leader, m.from) && m.term > p.term) p.patience.end(m.from.node)
  if (!p.persistence.hardStateDurable) {
    p.send({ _tag: "PreVoteResponse", from: p.self, to: m.from, term: p.term, granted: false })
    return
  }
  const granted =
    m.term > p.term && !hasRecentLeader(p) && !mayHaveForgottenLeader(p) && p.log.isUpToDate(m.lastIndex, m.lastTerm)
  p.send({ _tag: "PreVoteResponse", from: p.self, to: m.from, term: granted ? m.term : p.term, granted })
  if (!granted || p.role !== "preCandidate" || !yieldsTo(p, m)) return
  becomeFollower(p, p.term, undefined)
  endFastRetry(p)
}

/**
 * Returns whether this node should drop its own campaign in favor of the sender's. Two simultaneous pre-candidates
 * would otherwise grant each other's pre-votes and then split the vote. The node with the more up-to-date log
 * continues, or else the node with the lower id.
 */
function yieldsTo(p: Participant, m: PreVote): boolean {
  if (!p.membership.isVoter(m.from)) return false
  return m.lastTerm !== p.log.lastTerm || m.lastIndex !== p.log.lastIndex || m.from.node < p.self.node
}

/** Counts a pre-vote. Only voters of the current configuration count, matched by node and directory id (rule 18). */
export function onPreVoteResponse(p: Participant, m: PreVoteResponse): void {
  if (!p.membership.isVoter(m.from)) return
  if (!m.granted) {
    if (m.term > p.term) becomeFollower(p, m.term, undefined)
    return
  }
  if (p.role !== "preCandidate" || m.term !== p.term + 1) return
  if (!containsMember(p.votes, m.from)) p.votes.push(m.from)
  if (isElected(p)) beginElection(p, false)
}

/**
 * Handles a vote request, even from a candidate that is not in this node's configuration, which may be out of date
 * (dissertation 4.1). The candidate uses its own configuration to decide which votes count.
 */
export function onVote(p: Participant, m: Vote): void {
  if (m.term < p.term) {
    p.send({ _tag: "VoteResponse", from: p.self, to: m.from, term: p.term, granted: false })
    return
  }
  // Ignore the request without adopting its term, because a higher term would depose the leader (dissertation 4.2.3).
  if (mayHaveForgottenLeader(p) || (!m.transfer && hasRecentLeader(p))) return
  if (m.term > p.term) becomeFollower(p, m.term, undefined)
  const { vote } = p.persistence.hardState
  const mayGrant = vote === null ? p.leader === undefined : sameMember(vote, m.from)
  if (!mayGrant || !p.log.isUpToDate(m.lastIndex, m.lastTerm)) {
    p.send({ _tag: "VoteResponse", from: p.self, to: m.from, term: p.term, granted: false })
    return
  }
  if (vote === null) p.persistence.setHardState({ term: p.term, vote: m.from })
  p.restartElectionTimer()
  const response: VoteResponse = { _tag: "VoteResponse", from: p.self, to: m.from, term: p.term, granted: true }
  if (p.persistence.hardStateDurable) p.send(response)
  else p.persistence.hold(response)
}

/** Counts a vote. Only voters of the current configuration count, matched by node and directory id (rule 18). */
export function onVoteResponse(p: Participant, m: VoteResponse): void {
  if (!p.membership.isVoter(m.from)) return
  if (m.term > p.term) return becomeFollower(p, m.term, undefined)
  if (m.term < p.term || p.role !== "candidate" || !m.granted) return
  if (!containsMember(p.votes, m.from)) p.votes.push(m.from)
  // The candidate's own vote is included only once it is durable, because it must not lead a term that it could forget
  // in a crash.
  if (containsMember(p.votes, p.self) && isElected(p)) becomeLeader(p)
}

/**
 * Handles a leadership transfer (dissertation 3.10): campaigns without a pre-vote, and voters grant their votes even if
 * they hear from the leader.
 */
export function onTimeoutNow(p: Participant, m: TimeoutNow): void {
  if (m.term !== p.term || p.role !== "follower" || !p.isVoter || p.log.isIncomplete) return
  if (p.leader === undefined || !sameMember(p.leader, m.from)) return
  p.lostLeader = undefined
  beginElection(p, true)
}
