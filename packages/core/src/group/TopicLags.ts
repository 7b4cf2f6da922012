/** Judges each partition of a group, and adds up the verdicts by topic. */
import { grouping, visiting, type Work } from "../base/Work.ts"
import { type Cause, LAG_MIN, LOSS_MS, type StateReason, stateCause } from "../conditions/GroupConditions.ts"
import { IDLE_MS } from "../memory/DisplayCache.ts"
import {
  arrivedUnread,
  type GroupPartitionState,
  isRebalance,
  type LogFacts,
  type MemberFacts,
  type PartitionFacts,
  partitionState,
  type StateTag
} from "../model/GroupPartitionState.ts"
import { type LagPosition, lagIn } from "../model/Lag.ts"
import type { GroupStanding, Standing } from "./GroupStandings.ts"
import { memberFacts } from "./MemberFacts.ts"

/** For this long, a partition that its member has left without a commit still belongs to the group. */
const LEFT_MS = 75 * 60_000

export interface StatePosition extends LagPosition {
  readonly state: GroupPartitionState
}

/** A partition with the facts of its log. A share group's `position` comes from its coordinator, which knows the finished records. */
export interface Sighting {
  readonly standing: Standing
  readonly found: LogFacts | undefined
  readonly position?: LagPosition | undefined
}

function factsOf(
  { groupState, share }: GroupStanding,
  { standing: { committed, hasMember, moves, tenure }, found, position }: Sighting,
  nowMs: number,
  member?: MemberFacts
): PartitionFacts {
  const log = found && share?.readsCommitted === false ? { ...found, stable: found.end } : found
  // The lag of a share group that reads only committed records ends at an open transaction.
  const isFinished = position?.lag === 0 && log?.stable === log?.end
  return { nowMs, committed, hasMember, isRebalancing: isRebalance(groupState), log, isFinished, moves, tenure, member }
}

/** Judges each partition together with the others of its member. Those without a member count as one consumer's. */
export function* judgeAll(
  group: GroupStanding,
  sightings: ReadonlyArray<Sighting>,
  nowMs: number,
  visit: (position: StatePosition, standing: Standing) => void
): Work<void> {
  for (const [memberId, own] of yield* grouping(sightings, ({ standing }) => standing.memberId)) {
    const mayRun = memberId !== undefined || own.some(({ standing }) => standing.moves?.thirdMs !== undefined)
    const member = mayRun && !group.share ? yield* memberFacts(own.map((one) => factsOf(group, one, nowMs))) : undefined
    yield* visiting(own, (one) => {
      const position = judge(group, one, nowMs, member)
      if (position !== undefined) visit(position, one.standing)
    })
  }
}

const FROM_MOVES: ReadonlySet<StateTag> = new Set(["advancing", "not-advancing", "no-member"])

/** Without its moves, a group that still commits may advance, or may only repeat its offset. */
const unlessUntracked = (state: GroupPartitionState, standing: Standing, nowMs: number): GroupPartitionState =>
  standing.lacksMoves && nowMs - standing.committedAtMs < IDLE_MS && FROM_MOVES.has(state._tag)
    ? { _tag: "unknown", cause: "no-history" }
    : state

/** Returns undefined if the partition no longer belongs to the group. */
export function judge(
  group: GroupStanding,
  sighting: Sighting,
  nowMs: number,
  member?: MemberFacts
): StatePosition | undefined {
  const { topic, partition, committed, hasMember, tenure, loss } = sighting.standing
  const facts = factsOf(group, sighting, nowMs, member)
  const { log } = facts
  // The log's history gets coarser with time, and starts again after a restart.
  if (tenure !== undefined)
    tenure.unreadMs = committed === undefined ? (tenure.unreadMs ?? arrivedUnread(facts)) : undefined
  const state = unlessUntracked(partitionState(facts), sighting.standing, nowMs)
  if (group.share) return { end: undefined, lag: undefined, ...sighting.position, topic, partition, committed, state }
  if (committed === undefined && !hasMember && loss === undefined) {
    // Only a past member ties the partition to the group, which matters if it has left records unread, and not for ever.
    const hasUnread = "sinceMs" in state || "joins" in state
    if (!hasUnread || nowMs - (tenure?.leftMs ?? nowMs) >= LEFT_MS) return undefined
  }
  // A group that has gone back must not count the same offsets again.
  const next = Math.max(log?.history?.next ?? committed ?? 0, loss?.endOffset ?? 0)
  const own = log === undefined ? { lag: undefined } : lagIn(log, committed, next)
  const position: StatePosition = { topic, partition, committed, end: log?.end, ...own, state }
  if (loss === undefined) return position
  const passed = { records: loss.records, ageMs: Math.max(0, nowMs - loss.atMs) }
  return { ...position, deleted: (position.deleted ?? 0) + passed.records, passed }
}

export class TopicLag {
  readonly group: string
  readonly topic: string
  /** The sum over the partitions whose lag is known. It is undefined if there is none. */
  lag: number | undefined = undefined
  /** The total of the offsets that were deleted unread, and the part of it that commits have passed. */
  deleted = 0
  passed = 0
  #passedAgoMs = Number.POSITIVE_INFINITY
  /** The number of partitions whose lag is unknown. */
  unknown = 0
  /** The time of the newest commit, or 0. */
  committedAtMs = 0
  /** An offset is -1 without a commit. */
  readonly offsets: Array<{ readonly partition: number; readonly offset: number }> = []
  /** The number of partitions in each state. */
  readonly states: { [Tag in StateTag]?: number } = {}
  #causes: Map<string, { readonly reason: StateReason; readonly forMs: number }> | undefined

  constructor(group: string, topic: string) {
    this.group = group
    this.topic = topic
  }

  add({ partition, committed, lag, deleted = 0, passed, state }: StatePosition, committedAtMs: number): void {
    const { group, topic } = this
    if (lag === undefined) this.unknown++
    else this.lag = (this.lag ?? 0) + lag
    this.deleted += deleted
    this.passed += passed?.records ?? 0
    this.#passedAgoMs = Math.min(this.#passedAgoMs, passed?.ageMs ?? this.#passedAgoMs)
    this.committedAtMs = Math.max(this.committedAtMs, committedAtMs)
    this.offsets.push({ partition, offset: committed ?? -1 })
    this.states[state._tag] = (this.states[state._tag] ?? 0) + 1
    const cause = stateCause(group, topic, state)
    if (cause === undefined) return
    const { code: _tag, forMs } = cause
    this.#causes ??= new Map()
    const before = this.#causes.get(_tag)
    const partitions = (before?.reason.partitions ?? 0) + 1
    // The partition in which the cause has lasted longest stands for all.
    if (before !== undefined && before.forMs >= forMs)
      this.#causes.set(_tag, { ...before, reason: { ...before.reason, partitions } })
    else this.#causes.set(_tag, { reason: { _tag, group, topic, partition, state, partitions }, forMs })
  }

  /** A consumer group's loss is a cause until the group has passed it, and for an hour from then. */
  get lossCauses(): Array<Cause> {
    const { group, topic, deleted: records, passed } = this
    const forMs = records > passed ? 0 : this.#passedAgoMs
    return forMs < LOSS_MS ? [{ reason: { _tag: "unread-records-deleted", group, topic, records }, forMs }] : []
  }

  /** The causes that follow from the partitions' states. */
  get causes(): Array<Cause> {
    const all = [...(this.#causes?.values() ?? [])]
    return all.filter(({ reason }) => reason._tag !== "group-falls-behind" || (this.lag ?? 0) > LAG_MIN)
  }
}
