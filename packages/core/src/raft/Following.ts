/**
 * The follower side of Raft replication: checks the leader's append requests against the log, appends new entries, and
 * acknowledges them once they are durable.
 *
 * The follower acknowledges only the durable prefix that requests from *this* leader in *this* term have proven to
 * match. It never acknowledges its local log end (rule 1), because entries beyond that prefix may differ from the
 * leader's.
 */
import { assert } from "../base/Assert.ts"
import { equalBytes } from "../base/Bytes.ts"
import { becomeFollower } from "./Election.ts"
import { type Entry, type Member, sameMember } from "./Entry.ts"
import type { Append, AppendResponse, SnapshotChunk } from "./Message.ts"
import type { Participant } from "./Participant.ts"
import { Assembly } from "./SnapshotAssembly.ts"

/** A value that matches no entry's term. */
const NO_TERM = -1

/** Follows the term's leader after a message from it. Any other candidate of this term has lost. */
function follow(p: Participant, leader: Member): void {
  assert(p.role !== "leader", "a term must have one leader at most (Raft section 5.2)")
  if (p.role !== "follower" || p.leader === undefined) becomeFollower(p, p.term, leader)
  assert(
    p.leader !== undefined && sameMember(p.leader, leader),
    "a term must have one leader at most (Raft section 5.2)"
  )
  p.leaderContactMs = p.nowMs
  p.anyLeaderContactMs = p.nowMs
  p.patience.renew(p.nowMs, leader.node)
  p.restartElectionTimer()
}

/**
 * Handles an append request. `m.term` is at most the current term, because the caller has already adopted any newer
 * term.
 */
export function onAppend(p: Participant, m: Append): void {
  if (m.term < p.term) {
    rejectOldTerm(p, m.from)
    return
  }
  follow(p, m.from)
  const following = p.following
  if (m.round > following.round) following.round = m.round
  if (!matchesPrevious(p, m)) {
    const at = p.log.lastAtMost(m.previousIndex, m.previousTerm)
    assert(at !== undefined && at >= p.log.commitIndex, "logs must agree on committed entries (leader completeness)")
    following.owesAppend = true
    following.owedMismatch = { previousIndex: m.previousIndex, hintTerm: p.log.termAt(at)!, hintIndex: at }
    return respondToLeader(p)
  }
  const verifiedEnd = isOverloaded(p) ? m.previousIndex : appendEntries(p, m)
  if (verifiedEnd > following.verifiedIndex) following.verifiedIndex = verifiedEnd
  // Rule 3: the commit index advances only over entries that this request has verified.
  const commit = Math.min(m.commit, verifiedEnd)
  // A request that only announces a commit needs no response, because the leader would learn nothing from it.
  const isCommitOnly = m.entries.length === 0 && commit > p.log.commitIndex
  if (commit > p.log.commitIndex) p.log.commitTo(commit)
  dropPassedAssembly(p)
  // Respond now if the entries are already durable; otherwise `advance` responds once they are. A new round (a numbered
  // broadcast from the leader) is also acknowledged immediately, so that a slow disk does not look like a failed node.
  const isDurable = verifiedEnd <= p.persistence.persistedIndex
  if ((isDurable && !isCommitOnly) || m.round > following.acknowledgedRound) following.owesAppend = true
  respondToLeader(p)
}

/**
 * Detects that this node has lost an entry that it acknowledged, because its directory was restored from a snapshot or
 * its disk lost synced writes.
 */
export function detectLostEntries(p: Participant, { acknowledged, from, term }: Append): void {
  if (acknowledged === undefined || term < p.term || acknowledged.index <= p.log.commitIndex) return
  if (p.log.termAt(acknowledged.index) === acknowledged.term) return
  p.log.forgotten = acknowledged
  // This node may also have lost its vote in this term. Record a vote for the leader, so that it cannot vote again.
  if (p.persistence.hardState.vote === null) p.persistence.setHardState({ term: p.term, vote: from })
}

/**
 * Rejects a message from an older term. The newer term in the response makes the stale leader step down. The response
 * echoes no round: rounds are numbered per term, and if the sender leads the current term by now, it would mistake the
 * old round for a confirmation.
 */
function rejectOldTerm(p: Participant, to: Member): void {
  const { self: from, term } = p
  p.send({ _tag: "AppendResponse", from, to, term, round: 0, matchIndex: 0, mismatch: null })
}

/** Checks the log matching property (Raft section 5.3). The committed prefix is known to match. */
function matchesPrevious(p: Participant, m: Append): boolean {
  const term = p.log.termAt(m.previousIndex)
  if (m.previousIndex > p.log.commitIndex) return term === m.previousTerm
  assert(term === undefined || term === m.previousTerm, "logs must agree on committed entries (leader completeness)")
  return true
}

/**
 * Returns whether too many committed entries are waiting to be applied. If so, new entries are not accepted, and the
 * leader sends them again. Uncommitted entries are already bounded by the leader's `uncommittedBytesMax`.
 */
function isOverloaded(p: Participant): boolean {
  return p.log.unappliedBytes > p.options.uncommittedBytesMax
}

/** Appends the request's entries, and returns the last index that the request verifies. */
function appendEntries(p: Participant, m: Append): number {
  let index = m.previousIndex
  for (const entry of m.entries) {
    assert(
      entry.index === index + 1 && entry.term <= m.term,
      "the entries of an append must be consecutive, with no term above the request's term"
    )
    index = entry.index
    if (index <= p.log.lastIndex) {
      const held = hasOtherContent(p, entry) ? NO_TERM : p.log.termAt(index)
      if (held === entry.term) continue
      if (index <= p.log.commitIndex) {
        assert(held === undefined, "logs must agree on committed entries (leader completeness)")
        continue
      }
      // Rule 2: truncate only at a conflicting entry. A request that is a prefix of the log changes nothing.
      p.truncateFrom(index)
    }
    p.append(entry)
  }
  return index
}

/**
 * Returns whether the entry's content differs from the local entry's. Comparing terms is not enough: a term can have
 * two successive leaders if a voter that elected the first was restored from a snapshot.
 */
function hasOtherContent(p: Participant, entry: Entry): boolean {
  const held = p.log.entryAt(entry.index)
  return held !== undefined && (held.kind !== entry.kind || !equalBytes(held.payload, entry.payload))
}

/** Returns the first index at which a current leader's message proves that the two logs differ. Has no side effects. */
export function contradictedAt(p: Participant, m: Append | SnapshotChunk): number | undefined {
  if (m.term < p.term) return undefined
  const differs = (index: number, term: number) => (p.log.termAt(index) ?? term) !== term
  if (m._tag === "SnapshotChunk") return differs(m.snapshotIndex, m.snapshotTerm) ? m.snapshotIndex : undefined
  const last = Math.min(m.previousIndex, p.log.lastIndex)
  // Terms never decrease along a log, so the leader has no entry with a higher term up to this index.
  if ((p.log.termAt(last) ?? 0) > m.previousTerm) return (p.log.lastAtMost(last, m.previousTerm) ?? 0) + 1
  if (differs(m.previousIndex, m.previousTerm)) return m.previousIndex
  return m.entries.find((entry) => differs(entry.index, entry.term) || hasOtherContent(p, entry))?.index
}

export function onSnapshotChunk(p: Participant, m: SnapshotChunk): void {
  if (m.term < p.term) {
    rejectOldTerm(p, m.from)
    return
  }
  follow(p, m.from)
  const following = p.following
  if (m.round > following.round) following.round = m.round
  const held = p.log.termAt(m.snapshotIndex)
  if (m.snapshotIndex <= p.log.commitIndex || held === m.snapshotTerm) skipSnapshot(p, m)
  else if (m.totalBytes <= p.options.snapshotBytesMax) assemble(p, m)
  else following.rejectedSnapshotBytes = m.totalBytes
  respondToLeader(p)
}

/**
 * Handles a snapshot that is not needed, because appends overtook it or it was already installed. A snapshot covers
 * only committed entries, so the log matches up to its index.
 */
function skipSnapshot(p: Participant, m: SnapshotChunk): void {
  const { following, log } = p
  if (m.snapshotIndex > following.verifiedIndex) following.verifiedIndex = m.snapshotIndex
  if (m.snapshotIndex > log.commitIndex) log.commitTo(m.snapshotIndex)
  dropPassedAssembly(p)
  if (m.snapshotIndex > following.owedSnapshotIndex) following.owedSnapshotIndex = m.snapshotIndex
}

/** Discards a partly received snapshot once the commit index has passed it, to free its memory. */
function dropPassedAssembly(p: Participant): void {
  const { assembly } = p.following
  if (assembly === undefined || assembly.snapshotIndex > p.log.commitIndex) return
  p.following.assembly = undefined
  p.following.owedChunk = undefined
}

function assemble(p: Participant, m: SnapshotChunk): void {
  const following = p.following
  const current = following.assembly
  // Ignore a late chunk of an older snapshot. The leader has moved on to a newer snapshot.
  if (current !== undefined && m.snapshotIndex < current.snapshotIndex) return
  if (current === undefined || !current.belongs(m)) following.assembly = new Assembly(m)
  const assembly = following.assembly!
  assembly.add(m)
  if (!assembly.complete) {
    following.owedChunk = { snapshotIndex: m.snapshotIndex, receivedBytes: assembly.receivedBytes }
    return
  }
  following.assembly = undefined
  following.owedChunk = undefined
  install(p, assembly)
}

/**
 * Replaces the whole log, which conflicts with the snapshot or ends before it. The snapshot is applied once it is
 * durable.
 */
function install(p: Participant, assembly: Assembly): void {
  const snapshot = assembly.finish()
  const agreedIndex = p.log.commitIndex
  p.proposals.superseded(snapshot.index, snapshot.term, p.fates)
  p.log.replacedBy(snapshot)
  p.membership.replacedBy(snapshot.configuration)
  p.persistence.replacedBy(snapshot, agreedIndex)
  p.snapshotToApply = snapshot
  p.following.verifiedIndex = snapshot.index
  p.following.owedSnapshotIndex = snapshot.index
}

/**
 * Sends the pending responses to the leader. Nothing is sent until the term is durable, and only durable entries are
 * acknowledged.
 */
export function respondToLeader(p: Participant): void {
  if (p.role !== "follower" || p.leader === undefined || !p.persistence.hardStateDurable) return
  const { following, leader, term, self } = p
  const { persistedIndex } = p.persistence
  const envelope = { from: self, to: leader, term, round: following.round }
  const chunk = following.owedChunk
  if (chunk !== undefined) {
    following.owedChunk = undefined
    p.send({ _tag: "SnapshotResponse", ...envelope, ...chunk, installed: false })
  }
  const installed = following.owedSnapshotIndex
  if (installed > 0 && persistedIndex >= installed) {
    following.owedSnapshotIndex = 0
    p.send({ _tag: "SnapshotResponse", ...envelope, snapshotIndex: installed, receivedBytes: 0, installed: true })
  }
  const matchIndex = Math.min(following.verifiedIndex, persistedIndex)
  assert(matchIndex <= p.log.lastIndex, "a follower must not acknowledge beyond the end of its log")
  if (!following.owesAppend && matchIndex <= following.acknowledgedMatch) return
  const mismatch = following.owedMismatch
  following.owesAppend = false
  following.owedMismatch = null
  following.acknowledgedMatch = Math.max(following.acknowledgedMatch, matchIndex)
  following.acknowledgedRound = following.round
  const response: AppendResponse = { _tag: "AppendResponse", ...envelope, matchIndex, mismatch }
  p.send(mismatch !== null && p.log.isIncomplete ? { ...response, forgot: true } : response)
}
