/**
 * The rule that says why a group is behind in a partition. The commands, the admin API, the conditions and the metrics
 * share it. `docs/internals/group-states.md` says where each fact comes from.
 *
 * A Fetch request names no group, so fetches count only against a member: if nobody has asked for the end of a log,
 * then the member has not either.
 *
 * **Contract** Any facts have a state, even if they contradict each other, because they come from several nodes and clocks.
 * A group is `not-advancing`, or has a measured trend, only if it has a commit and the log has a history, which together
 * date its wait. Without a member, it counts as running only while its own commits keep their rhythm.
 */

import { assert } from "../base/Assert.ts"
import type { LogSpan } from "./Lag.ts"
import { type Departure, departure, type Tenure } from "./Tenure.ts"

/** Twice the default interval of automatic commits. A shorter pause says nothing about a consumer. */
export const PAUSE_MS = 10_000
/** Members that have joined this often without a commit keep restarting. A coordinator remembers `JOINS_MAX` joins. */
const JOINS_MIN = 3
export const JOINS_MAX = 50
/** The longest usual time between two restarts, or between three commits. */
const CYCLE_MS = 600_000
/** A leader's times are converted to the coordinator's clock, which is off by the time that the request takes. */
const CLOCK_ERROR_MS = 1_000

/** Times are in milliseconds since the Unix epoch. */
export interface LogFacts extends LogSpan {
  /** The last stable offset. */
  readonly stable: number
  /** The producer of the transaction that starts at `stable`. */
  readonly producerId?: number | undefined
  /** Absent if the log's node keeps no history, like Apache Kafka. */
  readonly history?: LogHistory | undefined
}

export interface LogHistory {
  /** When the history starts. Earlier records count as having arrived then. */
  readonly startMs: number
  /** The end of the log at the time that the coordinator asked about. */
  readonly earlierEnd: number
  /** The committed offset, or else `earlierEnd`, moved past transaction markers and aborted records. */
  readonly next: number
  /** When the record at `next`, the one at `stable` and the last one arrived. No time is too early. */
  readonly nextMs: number
  readonly stableMs: number
  readonly lastMs: number
  /** Only a leader knows since when it counts fetches, and when any consumer last asked for the end (0 for never). */
  readonly fetches?: { readonly startMs: number; readonly atEndMs: number } | undefined
}

/** The changes of a committed offset. A commit that repeats the offset is none. */
export interface Moves {
  readonly lastMs: number
  /** The times of the two changes before the last. */
  readonly secondMs?: number | undefined
  readonly thirdMs?: number | undefined
  /** An earlier offset, from which the rate is measured. */
  readonly earlier?: { readonly offset: number; readonly atMs: number } | undefined
}

/** What the partition's member does in all its partitions (`group/MemberFacts.ts`). */
export interface MemberFacts {
  /** When it last advanced anywhere, and when it last advanced through a backlog. Each is 0 for never. */
  readonly movedMs: number
  readonly busyMs: number
  /** The number of its partitions with a backlog. */
  readonly backlogs: number
}

export interface PartitionFacts {
  readonly nowMs: number
  /** For a share group, the start offset. */
  readonly committed: number | undefined
  readonly hasMember: boolean
  readonly isRebalancing: boolean
  /** Absent if no leader returned the offsets. */
  readonly log: LogFacts | undefined
  /** Only the coordinator of a share group knows that records above the start offset are finished. */
  readonly isFinished?: boolean
  readonly moves?: Moves | undefined
  readonly tenure?: Tenure | undefined
  readonly member?: MemberFacts | undefined
}

/** Since when, and for how long. Both are absent if that is unknown, or if nothing is waiting. */
export type Span = { readonly sinceMs?: number; readonly forMs?: number }

/** What was observed of records that wait. */
export type Wait = Span & {
  /** The offsets that wait. Absent without a commit. */
  readonly records?: number
  /** How often members have joined meanwhile, if they keep joining, and the committed offset that none has passed. */
  readonly joins?: number
  readonly offset?: number
}

/** The quota that throttles the partition's member. The coordinator adds it afterward, so it changes no state. */
type Throttled = { readonly throttledBy?: string }

export type GroupPartitionState =
  | { readonly _tag: "caught-up" }
  | ({
      readonly _tag: "advancing"
      /** With `waiting-turn`, the member advances through a backlog in another partition. */
      readonly trend: "catching-up" | "keeping-up" | "falling-behind" | "unmeasured" | "waiting-turn"
      /** Present if the trend is `catching-up`. */
      readonly catchUpMs?: number
      /** How long ago the first unread record arrived. Absent if that is unknown. */
      readonly behindMs?: number
      /** Whether the member falls behind although it has no other backlog. */
      readonly isHot?: true
      /** Whether the commits come from no member. The protocol does not tell such commits from resets. */
      readonly hasNoMember?: true
    } & Throttled)
  /** With `isPassedOver`, the member has caught up elsewhere, and commits there. */
  | ({ readonly _tag: "not-advancing"; readonly isPassedOver?: true } & Wait & Throttled)
  | ({
      readonly _tag: "blocked"
      /** The transaction's first offset. */
      readonly offset: number
      /** Each of these is absent if the caller may not see it, or if it is unknown. */
      readonly producerId?: number
      readonly transactionalId?: string
      readonly timesOutAtMs?: number
    } & Span)
  | ({ readonly _tag: "no-member" } & Wait & Departure)
  | ({ readonly _tag: "rebalancing" } & Wait)
  | ({ readonly _tag: "no-commit" } & Wait & Throttled)
  | { readonly _tag: "unknown"; readonly cause: "no-leader" | "no-history" | "just-loaded" }

export type StateTag = GroupPartitionState["_tag"]

export const spanSince = (sinceMs: number | undefined, nowMs: number): Span =>
  sinceMs === undefined ? {} : { sinceMs, forMs: Math.max(0, nowMs - sinceMs) }

const blocked = ({ stable: offset, producerId, history }: LogFacts, nowMs: number): GroupPartitionState => ({
  _tag: "blocked",
  offset,
  ...(producerId !== undefined && { producerId }),
  ...spanSince(history?.stableMs, nowMs)
})

/** Returns when the first record arrived that a member without a commit had to read, even if it started at the end. */
export function arrivedUnread({ tenure, log }: PartitionFacts): number | undefined {
  if (tenure === undefined || log?.history === undefined) return undefined
  const { next, nextMs } = log.history
  return next < log.stable && nextMs <= (tenure.leftMs ?? nextMs) ? nextMs : undefined
}

/** Returns since when nobody, and thus no member, has asked for the end of a log that has records. */
function shortOfEndSince({ nowMs, tenure, log }: PartitionFacts): number | undefined {
  const fetches = log?.history?.fetches
  if (tenure === undefined || fetches === undefined || log!.start >= log!.stable) return undefined
  const { assignedMs, isInherited, leftMs } = tenure
  // An inherited assignment is older than `assignedMs`, so any fetch may have been the member's.
  if (fetches.atEndMs > (isInherited ? 0 : assignedMs - CLOCK_ERROR_MS)) return undefined
  // A member that has left may have been at the end before this node counted fetches.
  if (leftMs !== undefined) return isInherited || fetches.startMs > assignedMs ? undefined : assignedMs
  const sinceMs = Math.max(assignedMs, fetches.startMs)
  return nowMs - sinceMs >= PAUSE_MS ? sinceMs : undefined
}

/** Returns the first offset that may have a record for the group. */
export const nextOffset = (committed: number | undefined, { start, history }: LogFacts): number =>
  committed === undefined ? start : Math.max(start, history?.next ?? committed)

/** A consumer that assigns its own partitions commits without being a member. One or two such commits may be resets. */
export const commitsAlone = ({ moves, tenure }: PartitionFacts): boolean =>
  (moves?.thirdMs ?? 0) > (tenure?.leftMs ?? 0)

/** Returns whether the next commit is not overdue by the rhythm of the last three. That is the only sign of such a consumer. */
function keepsRhythm(facts: PartitionFacts): boolean {
  if (facts.moves === undefined || !commitsAlone(facts)) return false
  const { lastMs, thirdMs = 0 } = facts.moves
  const cycleMs = lastMs - thirdMs
  return cycleMs < CYCLE_MS && facts.nowMs - lastMs < PAUSE_MS + cycleMs
}

/** Returns since when records have been waiting without a commit. A reset does not end that time. */
export function waitingSince(facts: PartitionFacts): number | undefined {
  const { committed, hasMember, log, moves, tenure } = facts
  if (committed === undefined) return shortOfEndSince(facts) ?? tenure?.unreadMs ?? arrivedUnread(facts)
  if (log?.history === undefined) return undefined
  const { lastMs = 0, secondMs = lastMs } = moves ?? {}
  // Without a consumer, the last move may have been a reset.
  const movedMs = hasMember || commitsAlone(facts) ? lastMs : Math.min(lastMs, tenure?.leftMs ?? secondMs)
  return Math.max(log.history.nextMs, movedMs)
}

/** Returns how often members have joined since that time, if they keep joining. */
function repeatedJoins({ tenure, member }: PartitionFacts, sinceMs: number): number | undefined {
  const joinedMs = tenure?.joinedMs?.filter((atMs) => atMs >= sinceMs) ?? []
  if (joinedMs.length < JOINS_MIN) return undefined
  // A deployment has joins too. It is over once the member has worked for longer than the last joins took.
  const lastMs = joinedMs.at(-1)!
  const isOver = (member?.busyMs ?? 0) - lastMs > lastMs - joinedMs.at(-JOINS_MIN)!
  return isOver ? undefined : joinedMs.length
}

/** Returns since when the partition's consumer could have committed, if records have been waiting since `waitingMs`. */
function dueSince({ committed, hasMember, tenure }: PartitionFacts, waitingMs: number | undefined): number | undefined {
  // A member is not to blame for the time before its assignment.
  if (waitingMs !== undefined) return Math.max(waitingMs, hasMember ? (tenure?.assignedMs ?? 0) : 0)
  // A member that timed out may have hung on its first record while other groups were at the end.
  return committed === undefined && tenure?.hasTimedOut ? tenure.leftMs : undefined
}

/**
 * What the member's other partitions say about a wait.
 * - `elsewhere`: the wait would be long, but the member has just committed a part of another backlog.
 * - `passed-over`: the member has committed elsewhere well after the wait began.
 * - `own`: they explain nothing.
 */
type Turn = "elsewhere" | "passed-over" | "own"

function waitOf(facts: PartitionFacts, records: number): { readonly wait: Wait; readonly turn: Turn } {
  const { nowMs, committed, member: { busyMs = 0, movedMs = 0 } = {} } = facts
  const waitingMs = waitingSince(facts)
  const joins = repeatedJoins(facts, waitingMs ?? nowMs - CYCLE_MS)
  const counts = {
    ...(committed !== undefined && { records }),
    ...(joins !== undefined && { joins, ...(committed !== undefined && { offset: committed }) })
  }
  const dueMs = dueSince(facts, waitingMs)
  if (dueMs === undefined) return { wait: counts, turn: "own" }
  // Work on another backlog excuses the wait, unless members keep restarting.
  const sinceMs = Math.max(dueMs, joins === undefined ? busyMs : 0)
  const wait = { ...spanSince(sinceMs, nowMs), ...counts }
  if (nowMs - dueMs >= PAUSE_MS && nowMs - sinceMs < PAUSE_MS) return { wait, turn: "elsewhere" }
  return { wait, turn: movedMs - sinceMs >= PAUSE_MS ? "passed-over" : "own" }
}

/** Returns the offsets per millisecond that the group reads and that the producers write, if they are known. */
function ratesOf(
  { nowMs, committed = 0, moves, tenure }: PartitionFacts,
  end: number,
  history: LogHistory
): { readonly read: number; readonly written: number } | undefined {
  if (moves?.earlier === undefined || moves.lastMs <= moves.earlier.atMs) return undefined
  const { offset, atMs } = moves.earlier
  // The writes before the history are unknown, and the reads before the assignment were another consumer's.
  if (atMs < Math.max(history.startMs, tenure?.assignedMs ?? 0)) return undefined
  const isWritten = nowMs - history.lastMs < PAUSE_MS
  return {
    read: (committed - offset) / (moves.lastMs - atMs),
    written: isWritten ? (end - history.earlierEnd) / (nowMs - atMs) : 0
  }
}

function advancing(facts: PartitionFacts, end: number, history: LogHistory): GroupPartitionState {
  const { nowMs, committed = 0, hasMember, moves, member } = facts
  const behindMs = Math.max(0, nowMs - history.nextMs)
  const state = { _tag: "advancing", behindMs, ...(!hasMember && { hasNoMember: true as const }) } as const
  // A consumer without membership may commit only every few minutes. What has arrived since then is no backlog.
  const seenMs = hasMember ? nowMs : moves?.lastMs
  assert(seenMs !== undefined, "a group without a member must have commits to count as advancing")
  const isLate = seenMs - history.nextMs >= PAUSE_MS
  const rates = ratesOf(facts, end, history)
  if (rates === undefined) return { ...state, trend: isLate ? "unmeasured" : "keeping-up" }
  const { read, written } = rates
  // A consumer that follows the producers closely is as fast as they are, so the difference of the rates is noise.
  if (!isLate && written !== 0) return { ...state, trend: "keeping-up" }
  if (read > written)
    return { ...state, trend: "catching-up", catchUpMs: Math.ceil((end - committed) / (read - written)) }
  if (!isLate) return { ...state, trend: "keeping-up" }
  return { ...state, trend: "falling-behind", ...(member?.backlogs === 1 && { isHot: true }) }
}

/** Judges a partition that has a commit, a running consumer and records that it can read. */
function progressOf(facts: PartitionFacts, { end, history }: LogFacts, wait: Wait, turn: Turn): GroupPartitionState {
  const { nowMs, hasMember, moves, tenure } = facts
  // A consumer without membership counts as running only while it commits.
  const isMoving = !hasMember || (moves !== undefined && nowMs - moves.lastMs < PAUSE_MS)
  // Without a history, the records may have arrived a moment ago, so only a recent commit says anything.
  if (history === undefined)
    return isMoving ? { _tag: "advancing", trend: "unmeasured" } : { _tag: "unknown", cause: "no-history" }
  assert(wait.forMs !== undefined, "a commit and a history must date the wait")
  if (hasMember && wait.forMs >= PAUSE_MS)
    return { _tag: "not-advancing", ...wait, ...(turn === "passed-over" && { isPassedOver: true }) }
  // A wait that begins with the load of the log or the group may be much older than it seems.
  const beginsAtLoad = wait.sinceMs === history.startMs || (tenure?.isInherited && wait.sinceMs === tenure.assignedMs)
  if (beginsAtLoad && !isMoving) return { _tag: "unknown", cause: "just-loaded" }
  return advancing(facts, end, history)
}

export function partitionState(facts: PartitionFacts): GroupPartitionState {
  const { nowMs, committed, hasMember, isRebalancing, log, tenure } = facts
  if (log === undefined) return { _tag: "unknown", cause: "no-leader" }
  const next = nextOffset(committed, log)
  // Nothing is waiting, so a rebalance has no duration here.
  if (next >= log.end || facts.isFinished) return { _tag: isRebalancing ? "rebalancing" : "caught-up" }
  const { wait, turn } = waitOf(facts, log.end - next)
  // The assignment is changing, so it says nothing about the consumers.
  if (isRebalancing) return { _tag: "rebalancing", ...wait }
  const hasRhythm = keepsRhythm(facts)
  const isRunning = hasMember || hasRhythm
  // A group that has passed the last stable offset reads uncommitted records.
  const isAtStable = committed === undefined ? wait.forMs === undefined && log.stable < log.end : next === log.stable
  // If nobody reads, the missing consumer matters more than the transaction.
  if (isRunning && isAtStable) return blocked(log, nowMs)
  // A partition with regular commits of its own does not wait for another one.
  if (turn === "elsewhere" && !hasRhythm)
    return { _tag: "advancing", trend: "waiting-turn", ...(!hasMember && { hasNoMember: true }) }
  if (!isRunning) {
    // The last member could not have read the records of an open transaction.
    const unread = { sinceMs: isAtStable ? undefined : wait.sinceMs, hasCommit: committed !== undefined }
    return { _tag: "no-member", ...wait, ...departure(tenure, unread, nowMs) }
  }
  // Without an offset, the member's progress cannot be observed.
  if (committed === undefined) return { _tag: "no-commit", ...wait }
  return progressOf(facts, log, wait, turn)
}

const REBALANCE_STATES = ["PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"]

/** Whether a group's state, as Kafka's protocol names it, is part of a rebalance. */
export const isRebalance = (groupState: string): boolean => REBALANCE_STATES.includes(groupState)
