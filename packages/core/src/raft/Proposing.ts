/**
 * The operations that a leader accepts: appending commands, changing the membership and transferring leadership.
 * Rejections are returned as values.
 */
import { encodeConfiguration } from "./ConfigurationCodec.ts"
import { type Entry, EntryKind, type Member, sameMember } from "./Entry.ts"
import type { Leadership } from "./Leadership.ts"
import { ENTRY_OVERHEAD_BYTES, entryBytes } from "./Log.ts"
import { changedConfiguration, type MembershipChange } from "./Membership.ts"
import type { Participant } from "./Participant.ts"
import type { Progress } from "./Progress.ts"

export type ProposeOutcome = "proposed" | "not-leader" | "busy" | "too-large" | "transferring"
/**
 * The outcome of a membership change. `pending`: an earlier change, or the first entry of the leader's term, is not
 * committed yet. `behind`: the learner lags too much to be promoted. `invalid`: the change does not fit the current
 * configuration.
 */
export type ChangeOutcome = ProposeOutcome | "pending" | "invalid" | "behind"
export type TransferOutcome = "started" | "not-leader" | "invalid"

function checkProposal(p: Participant, bytes: number): Exclude<ProposeOutcome, "proposed"> | undefined {
  const leadership = p.leadership
  if (leadership === undefined) return "not-leader"
  if (leadership.pendingTransfer !== undefined) return "transferring"
  if (bytes > p.options.uncommittedBytesMax) return "too-large"
  if (p.log.uncommittedBytes + bytes > p.options.uncommittedBytesMax) return "busy"
  if (p.proposals.count >= p.options.pendingProposalsMax) return "busy"
  return undefined
}

function appendOwn(p: Participant, ticket: number, kind: EntryKind, payload: Uint8Array): void {
  const entry: Entry = { term: p.term, index: p.log.lastIndex + 1, kind, payload }
  p.proposals.add(entry.index, entry.term, ticket)
  p.append(entry)
}

export function propose(p: Participant, ticket: number, payload: Uint8Array): ProposeOutcome {
  const rejected = checkProposal(p, payload.length + ENTRY_OVERHEAD_BYTES)
  if (rejected !== undefined) return rejected
  appendOwn(p, ticket, EntryKind.Command, payload)
  return "proposed"
}

export function changeMembership(p: Participant, ticket: number, change: MembershipChange): ChangeOutcome {
  const leadership = p.leadership
  if (leadership === undefined) return "not-leader"
  // Allow one change at a time, and none before an entry of this term is committed. Otherwise two disjoint majorities
  // could form.
  if (!p.leaderReady || p.membership.fromIndex > p.log.commitIndex) return "pending"
  const configuration = changedConfiguration(p.membership.configuration, change)
  if (configuration === undefined) return "invalid"
  if (change._tag === "PromoteLearner" && !isCaughtUp(p, leadership.peer(change.member))) return "behind"
  const payload = encodeConfiguration(configuration)
  const rejected = checkProposal(p, payload.length + ENTRY_OVERHEAD_BYTES)
  if (rejected !== undefined) return rejected
  appendOwn(p, ticket, EntryKind.Configuration, payload)
  leadership.updatePeers(p.membership.configuration, p.self, p.log.lastIndex)
  leadership.roundWanted = true
  restartTimers(p, leadership)
  return "proposed"
}

/** Starts the leader's timers, which do not run while it is the only member. */
function restartTimers(p: Participant, leadership: Leadership): void {
  leadership.heartbeatDueMs = p.nowMs
  if (leadership.checkQuorumDueMs <= p.nowMs) leadership.checkQuorumDueMs = p.nowMs + p.options.electionTimeoutMs
}

/**
 * Returns whether a learner is close enough to be promoted: it is responding, and its missing entries fit in one
 * Append. A learner that is promoted too early could block commits until it catches up.
 */
function isCaughtUp(p: Participant, learner: Progress | undefined): boolean {
  if (learner === undefined || learner.state !== "replicate" || learner.acknowledgedRound === 0) return false
  let missingBytes = 0
  for (let index = p.log.lastIndex; index > learner.match; index--) {
    const entry = p.log.entryAt(index)
    if (entry === undefined) return false
    missingBytes += entryBytes(entry)
    if (missingBytes > p.options.appendBytesMax) return false
  }
  return true
}

/**
 * Starts a leadership transfer (dissertation 3.10). Proposals are rejected until the target leads or an election
 * timeout has passed.
 */
export function transferLeadership(p: Participant, target: Member): TransferOutcome {
  const leadership = p.leadership
  if (leadership === undefined) return "not-leader"
  if (sameMember(target, p.self) || !p.membership.isVoter(target)) return "invalid"
  const current = leadership.pendingTransfer
  if (current !== undefined && sameMember(current.target, target)) return "started"
  leadership.pendingTransfer = { target, deadlineMs: p.nowMs + p.options.electionTimeoutMs, timeoutNowSent: false }
  return "started"
}
