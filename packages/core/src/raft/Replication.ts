/**
 * The leader side of Raft replication: sends entries to each peer, handles the responses, and advances the commit
 * index.
 *
 * `flush` sends everything once per event-loop tick, so all inputs of a tick share messages. Sending overlaps with the
 * leader's own write, but the leader counts toward the quorum only once that write is durable.
 */
import { assert } from "../base/Assert.ts"
import { becomeFollower } from "./Election.ts"
import type { Entry } from "./Entry.ts"
import type { Leadership } from "./Leadership.ts"
import { entryBytes } from "./Log.ts"
import type { Append, AppendResponse, SnapshotResponse } from "./Message.ts"
import type { Participant } from "./Participant.ts"
import type { Progress } from "./Progress.ts"
import { attachReads, readsWantRound, respondConfirmed } from "./ReadIndexing.ts"
import { onChunkResponse, sendChunks } from "./SnapshotTransfer.ts"

/** Sends all of the leader's pending messages. */
export function flush(p: Participant, leadership: Leadership): void {
  assert(p.persistence.hardStateDurable, "a leader must not send before its term is durable")
  const alone = leadership.peers.length === 0
  const broadcast = (leadership.roundWanted && !alone) || readsWantRound(p, leadership)
  if (broadcast) {
    leadership.startRound(p.nowMs)
    leadership.heartbeatDueMs = p.nowMs + p.options.heartbeatMs
    attachReads(p, leadership)
  }
  for (const peer of leadership.peers) sendTo(p, leadership, peer, broadcast)
  if (leadership.pendingTransfer !== undefined) sendTimeoutNow(p, leadership)
  respondConfirmed(p, leadership)
}

function sendTo(p: Participant, leadership: Leadership, peer: Progress, broadcast: boolean): void {
  if (peer.state !== "snapshot" && !p.log.canServeFrom(peer.next)) peer.becomeSnapshot()
  const sent = !peer.unresponsive && sendLog(p, leadership, peer)
  if (sent) return
  // Send a new commit index immediately, even without entries, because the follower's readers are waiting for it.
  const hasNewCommit =
    peer.state === "replicate" && !peer.unresponsive && Math.min(p.log.commitIndex, peer.next - 1) > peer.commitSent
  if (broadcast || hasNewCommit) sendAppend(p, leadership, peer, [])
}

/** Sends entries or snapshot chunks, as far as the peer's state allows. Returns whether anything was sent. */
function sendLog(p: Participant, leadership: Leadership, peer: Progress): boolean {
  let sent = false
  switch (peer.state) {
    case "probe":
      if (!peer.probing) {
        sendProbe(p, leadership, peer)
        sent = true
      }
      break
    case "replicate":
      while (peer.next <= p.log.lastIndex && sendEntries(p, leadership, peer)) sent = true
      break
    case "snapshot":
      sent = sendChunks(p, leadership, peer)
      break
  }
  return sent
}

/**
 * Sends a probe, which tests where the peer's log matches. The probe includes entries, so that a correct guess costs no
 * extra round trip. Those entries do not count as bytes in flight.
 */
function sendProbe(p: Participant, leadership: Leadership, peer: Progress): void {
  peer.probing = true
  sendAppend(p, leadership, peer, entriesFrom(p, peer.next, p.options.appendBytesMax))
}

function sendEntries(p: Participant, leadership: Leadership, peer: Progress): boolean {
  const space = p.options.inflightBytesMax - peer.inflightBytes
  // If nothing else is in flight, one entry is always allowed, however large.
  if (peer.inflightBytes > 0 && space < entryBytes(p.log.entryAt(peer.next)!)) return false
  const entries = entriesFrom(p, peer.next, Math.min(p.options.appendBytesMax, space))
  sendAppend(p, leadership, peer, entries)
  let bytes = 0
  for (const entry of entries) bytes += entryBytes(entry)
  peer.sent(entries[entries.length - 1]!.index, bytes)
  return true
}

/** Returns as many entries from `first` on as fit in `bytesMax`, but at least one if there are any. */
function entriesFrom(p: Participant, first: number, bytesMax: number): Array<Entry> {
  const entries: Array<Entry> = []
  let bytes = 0
  for (let index = first; index <= p.log.lastIndex; index++) {
    const entry = p.log.entryAt(index)!
    bytes += entryBytes(entry)
    if (entries.length > 0 && bytes > bytesMax) break
    entries.push(entry)
  }
  return entries
}

function sendAppend(p: Participant, leadership: Leadership, peer: Progress, entries: ReadonlyArray<Entry>): void {
  // A peer that needs a snapshot gets only a heartbeat, because no matching previous entry is known.
  const previousIndex = peer.state === "snapshot" ? 0 : peer.next - 1
  const previousTerm = previousIndex === 0 ? 0 : p.log.termAt(previousIndex)
  assert(previousTerm !== undefined, "the entry before an append must be known")
  const commit = Math.min(p.log.commitIndex, previousIndex + entries.length)
  if (commit > peer.commitSent) peer.commitSent = commit
  const round = leadership.round
  const { self: from, term } = p
  const append: Append = {
    _tag: "Append",
    from,
    to: peer.member,
    term,
    previousIndex,
    previousTerm,
    entries,
    commit,
    round
  }
  const { acknowledged } = peer
  const isInDoubt = acknowledged !== undefined && (peer.state !== "replicate" || peer.match < acknowledged.index)
  p.send(isInDoubt ? { ...append, acknowledged } : append)
}

function recordAcknowledged(p: Participant, peer: Progress): void {
  const term = p.log.termAt(peer.match)
  if (term !== undefined && peer.match > (peer.acknowledged?.index ?? 0))
    peer.acknowledged = { index: peer.match, term }
}

/**
 * Records a response and returns its peer. Returns undefined for another term or a non-member, whose responses are
 * ignored (rule 18).
 */
function respondingPeer(p: Participant, m: AppendResponse | SnapshotResponse): Progress | undefined {
  const leadership = p.leadership
  if (leadership === undefined || m.term !== p.term) return undefined
  const peer = leadership.peer(m.from)
  if (peer === undefined) return undefined
  assert(m.round <= leadership.round, "a round must be sent before it is acknowledged")
  peer.onResponse(m.round)
  p.patience.renew(p.nowMs, m.from.node)
  return peer
}

export function onAppendResponse(p: Participant, m: AppendResponse): void {
  const peer = respondingPeer(p, m)
  if (peer === undefined) return
  assert(m.matchIndex <= p.log.lastIndex, "a peer must not hold more of this leader's log than the leader")
  // Lower the match index if the peer has lost entries. That is always safe, so a late duplicate of this response costs
  // only a probe.
  if (m.forgot === true) peer.match = Math.min(peer.match, m.matchIndex)
  const matchAdvanced = peer.matched(m.matchIndex)
  recordAcknowledged(p, peer)
  if (m.mismatch !== null) onMismatch(p, peer, m.mismatch)
  else if (peer.state === "probe" && peer.match >= peer.next - 1) peer.becomeReplicate()
  // The peer can now be served from the cache, thanks to its snapshot or to appends that overtook it. The remaining
  // chunks are not needed.
  else if (peer.state === "snapshot" && p.log.canServeFrom(peer.match + 1)) peer.becomeReplicate()
  if (matchAdvanced) commitByQuorum(p)
}

/**
 * Handles a peer that lacks the entry before an append. Each probe skips at least one term of the peer's log (Raft
 * section 5.3).
 */
function onMismatch(p: Participant, peer: Progress, mismatch: NonNullable<AppendResponse["mismatch"]>): void {
  if (peer.state === "snapshot" || mismatch.previousIndex <= peer.match) return
  if (peer.state === "probe" && mismatch.previousIndex !== peer.next - 1) return
  const at = p.log.lastAtMost(Math.min(mismatch.hintIndex, mismatch.previousIndex - 1), mismatch.hintTerm)
  if (at === undefined) peer.becomeSnapshot()
  else peer.becomeProbe(at + 1)
}

export function onSnapshotResponse(p: Participant, m: SnapshotResponse): void {
  const peer = respondingPeer(p, m)
  if (peer === undefined) return
  const before = peer.match
  if (onChunkResponse(p, peer, m)) peer.becomeReplicate()
  recordAcknowledged(p, peer)
  if (peer.match > before) commitByQuorum(p)
}

/**
 * Advances the commit index to the highest entry that is durable on a majority of the current voters, counting the
 * leader by its own durable log. Only an entry of the leader's own term is committed this way, and earlier entries
 * commit with it (Raft section 5.4.2).
 */
export function commitByQuorum(p: Participant): void {
  const leadership = p.leadership
  if (leadership === undefined) return
  const reached = leadership.quorumMatch(p.membership.configuration, p.self, p.persistence.persistedIndex)
  if (reached <= p.log.commitIndex || reached < leadership.firstIndex) return
  assert(p.log.termAt(reached) === p.term, "entries after a leader's first entry must have its term")
  p.log.commitTo(reached)
  // A leader that has removed itself steps down as soon as the removal is committed (dissertation 4.2.2).
  if (p.membership.fromIndex <= reached && !p.isVoter) stepDownAfterRemoval(p, leadership)
}

/**
 * Steps down after sending the commit index to the peers. The most up-to-date voter takes over without waiting for a
 * timeout.
 */
function stepDownAfterRemoval(p: Participant, leadership: Leadership): void {
  flush(p, leadership)
  let best: Progress | undefined
  for (const peer of leadership.peers) {
    if (!p.membership.isVoter(peer.member)) continue
    if (best === undefined || peer.match > best.match) best = peer
  }
  if (best !== undefined) p.send({ _tag: "TimeoutNow", from: p.self, to: best.member, term: p.term })
  becomeFollower(p, p.term, undefined)
}

/** Sends TimeoutNow once the transfer's target has the whole log (dissertation 3.10). */
function sendTimeoutNow(p: Participant, leadership: Leadership): void {
  const transfer = leadership.pendingTransfer
  if (transfer === undefined || transfer.timeoutNowSent) return
  if (leadership.peer(transfer.target)?.match !== p.log.lastIndex) return
  transfer.timeoutNowSent = true
  // Rule 28: give up the lease before TimeoutNow is sent.
  leadership.leaseGivenUp = true
  p.send({ _tag: "TimeoutNow", from: p.self, to: transfer.target, term: p.term })
}
