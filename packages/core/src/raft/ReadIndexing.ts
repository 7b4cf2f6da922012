/**
 * Linearizable reads (dissertation 6.4) and the leader lease (6.4.1, rule 28): decides when a read may be served, and
 * at which index.
 *
 * ReadIndex is the default: a read waits until a majority acknowledges a round (a broadcast from the leader) that was
 * sent after the read arrived. With leases on, the leader responds immediately while its lease is valid, that is, while
 * the voters are bound not to elect another leader. The reader must then check `leaseHolds` again *after* reading the
 * application state.
 */

import { sameMember } from "./Entry.ts"
import type { Leadership } from "./Leadership.ts"
import type { ReadIndex, ReadIndexResponse } from "./Message.ts"
import type { Participant } from "./Participant.ts"
import { majority } from "./Quorum.ts"
import type { LeaderRead } from "./Reads.ts"

/** Returns an index that covers every acknowledged write. */
const indexToRead = (p: Participant, leadership: Leadership): number =>
  Math.max(p.log.commitIndex, leadership.announcedIndex)

/** Handles a local read. */
export function readIndex(p: Participant, ticket: number): void {
  const leadership = p.leadership
  if (leadership !== undefined && leaseHolds(p, p.nowMs)) {
    p.reads.push({ ticket, index: indexToRead(p, leadership), lease: true })
    return
  }
  const pending = (leadership?.reads.count ?? 0) + p.forwarded.count
  if (pending >= p.options.pendingReadsMax) return p.readRejected(ticket)
  if (leadership !== undefined) leadership.reads.add({ from: undefined, id: ticket })
  else if (p.leader === undefined) p.readRejected(ticket)
  else p.forwarded.add(ticket, p.nowMs + p.options.electionTimeoutMs)
}

/**
 * Handles a read forwarded by a follower. It never uses the lease, because the follower could not check the lease after
 * reading.
 */
export function onReadIndex(p: Participant, m: ReadIndex): void {
  const leadership = p.leadership
  if (m.term < p.term || leadership === undefined || leadership.reads.count >= p.options.pendingReadsMax) {
    p.send({ _tag: "ReadIndexResponse", from: p.self, to: m.from, term: p.term, id: m.id, index: null })
  } else if (confirmsItself(p, m)) respond(p, { from: m.from, id: m.id }, indexToRead(p, leadership))
  else leadership.reads.add({ from: m.from, id: m.id })
}

/**
 * Returns whether the forwarded request itself confirms leadership, which is the case if the sender and the leader form
 * a majority. The request proves that the sender was still in this term after its reads arrived, so no later term had a
 * leader at that time.
 */
function confirmsItself(p: Participant, m: ReadIndex): boolean {
  if (m.term !== p.term || !p.leaderReady || !p.isVoter || !p.membership.isVoter(m.from)) return false
  return majority(p.membership.configuration.voters.length) <= 2
}

export function onReadIndexResponse(p: Participant, m: ReadIndexResponse): void {
  if (m.term < p.term || p.leader === undefined || !sameMember(p.leader, m.from)) return
  for (const ticket of p.forwarded.complete(m.id)) p.reads.push({ ticket, index: m.index, lease: false })
}

/** Sends the follower's pending reads to the leader, as one request per tick. */
export function forwardReads(p: Participant): void {
  if (p.leader === undefined || p.role === "leader") return
  const id = p.forwarded.nextRequestId()
  if (id !== undefined) p.send({ _tag: "ReadIndex", from: p.self, to: p.leader, term: p.term, id })
}

export function expireForwarded(p: Participant): void {
  if (p.forwarded.deadlineMs > p.nowMs) return
  for (const ticket of p.forwarded.takeExpired(p.nowMs)) p.readRejected(ticket)
}

/**
 * Returns whether waiting reads need a new round. Only one read round is in flight at a time, so under load the reads
 * that arrive meanwhile share the next round. That also limits the number of rounds, so that their send times are
 * remembered long enough for the lease.
 */
export function readsWantRound(p: Participant, leadership: Leadership): boolean {
  if (!leadership.reads.anyWaiting || !p.leaderReady) return false
  return leadership.readRound <= leadership.confirmedRound(p.membership.configuration, p.self)
}

/** Attaches the waiting reads to the round that is starting, provided that an entry of this term is committed. */
export function attachReads(p: Participant, leadership: Leadership): void {
  if (!leadership.reads.anyWaiting || !p.leaderReady) return
  leadership.reads.attach(leadership.round, indexToRead(p, leadership))
  leadership.readRound = leadership.round
}

export function respondConfirmed(p: Participant, leadership: Leadership): void {
  if (leadership.reads.count === 0) return
  const round = leadership.confirmedRound(p.membership.configuration, p.self)
  leadership.reads.completeUpTo(round, (read, index) => respond(p, read, index))
}

function respond(p: Participant, read: LeaderRead, index: number): void {
  if (read.from === undefined) p.reads.push({ ticket: read.id, index, lease: false })
  else p.send({ _tag: "ReadIndexResponse", from: p.self, to: read.from, term: p.term, id: read.id, index })
}

/**
 * Returns whether the lease guarantees that no other leader has committed anything up to `nowMs` (rule 28). The lease
 * runs on the monotonic clock from when the latest confirmed round was *sent*, and is shortened by the clock drift. It
 * ends for the term once TimeoutNow is sent.
 */
export function leaseHolds(p: Participant, nowMs: number): boolean {
  const leadership = p.leadership
  if (!p.options.lease || leadership === undefined || leadership.leaseGivenUp || !p.leaderReady) return false
  if (p.isVoter && !p.hasOtherVoters) return true
  const sentAtMs = leadership.roundSentAtMs(leadership.confirmedRound(p.membership.configuration, p.self))
  if (sentAtMs === undefined) return false
  return nowMs < sentAtMs + p.options.electionTimeoutMs * (1 - p.options.clockDriftMax)
}
