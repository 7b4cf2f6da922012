/** Reads what a coordinator remembers about its groups and one offset. */
import type { Bounds, Client, GroupFacts } from "@chronik-effect/core/admin/WayFacts.ts"
import { shortened } from "@chronik-effect/core/base/Printable.ts"
import { filtering, type Work } from "@chronik-effect/core/base/Work.ts"
import { assignedPartitions } from "@chronik-effect/core/group/AssignedPartitions.ts"
import type { GroupMachine } from "@chronik-effect/core/group/GroupMachine.ts"
import type { Group } from "@chronik-effect/core/group/state/GroupTable.ts"
import type { PayloadOf } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { decodeDeliveryState, startOffsetOf } from "@chronik-effect/core/share/DeliveryState.ts"
import { NO_COMMIT, Phase, phaseOf, watchedSinceMicros } from "../../coordinator/GroupPassages.ts"
import type { Passage } from "../../observe/OffsetHistory.ts"
import { NAME_LENGTH_MAX, type Reader, textHash } from "../../observe/Passages.ts"

export type ToMs = (micros: number) => number
type Row = Passage<Reader>
type Period = GroupFacts["periods"][number]

const PERIODS_MAX = 200
const CLIENTS_MAX = 100
/** Each step reads the history again if any group has committed, which costs as much as the facts of many groups. */
const GROUPS_PER_STEP = 32
/** A tenure gets its time from another clock reading than the end of its rebalance. */
const JOIN_SLACK_MS = 1_000

export interface GroupQuery extends PayloadOf<"WayInGroups"> {
  readonly node: number
  readonly nowMs: number
  readonly toMs: ToMs
  /** The rows of `GroupPassages`, by the hash of the group id. */
  readonly commits: ReadonlyMap<number, ReadonlyArray<Row>>
  readonly phases: ReadonlyMap<number, ReadonlyArray<Row>>
  readonly forgottenMicros: number
}

export const boundsOf = ({ firstEnd, firstMicros, lastMicros }: Row, offset: number, toMs: ToMs): Bounds => ({
  earliestMs: toMs(firstMicros),
  latestMs: toMs(offset < firstEnd ? firstMicros : lastMicros)
})

/** Returns the times since the record became readable in which the group was not stable. */
function periodsOf(machine: GroupMachine, groupId: string, query: GroupQuery, sinceMs: number): ReadonlyArray<Period> {
  const changes = (query.phases.get(textHash(groupId)) ?? [])
    .map(({ from, detail, firstMicros }) => ({ before: from, phase: detail, atMs: query.toMs(firstMicros) }))
    .filter(({ atMs }) => atMs >= sinceMs)
  const phases = [{ phase: changes[0]?.before ?? phaseOf(machine, groupId), atMs: sinceMs }, ...changes]
  return phases
    .flatMap(({ phase, atMs }, at): ReadonlyArray<Period> => {
      const period = { isRebalance: phase === Phase.rebalancing, fromMs: atMs, toMs: phases[at + 1]?.atMs ?? null }
      return phase === Phase.stable ? [] : [period]
    })
    .filter(({ toMs }) => toMs === null || toMs > query.readableMs)
    .slice(0, PERIODS_MAX)
}

/** In an incremental rebalance, members go on with the partitions that they keep. */
function stopsPartition(machine: GroupMachine, group: Group, query: GroupQuery, { fromMs, toMs }: Period): boolean {
  if (group.type === "classic" && group.protocolName?.includes("cooperative") !== true) return true
  const { topic, partition } = query
  if (toMs === null) return !assignedPartitions(group, machine.environment.topics()).get(topic)?.has(partition)
  const joins = machine.tenures.of(group.groupId)?.get(topic)?.get(partition)?.joinedMs ?? []
  return joins.some((atMs) => atMs >= fromMs && atMs <= toMs + JOIN_SLACK_MS)
}

function clientsOf(group: Group, owner: string | undefined, rows: ReadonlyArray<Row>): ReadonlyArray<Client> {
  const members = [group.members.get(owner ?? "") ?? [], ...group.members.values()].flat()
  const all = [
    ...rows.flatMap(({ subject }) => subject ?? []),
    ...members.map((one) => ({ clientId: shortened(one.clientId, NAME_LENGTH_MAX), host: one.clientHost.slice(1) }))
  ]
  const distinct = new Map(all.map(({ clientId, host }) => [`${host} ${clientId}`, { clientId, host }]))
  return [...distinct.values()].slice(0, CLIENTS_MAX)
}

function consumerFacts(machine: GroupMachine, groupId: string, query: GroupQuery, sinceMs: number) {
  const { topic, partition, offset, readableMs, toMs } = query
  const { group, offsets } = machine.groups.get(groupId)!
  const committed = offsets.get(topic, partition)?.offset ?? NO_COMMIT
  const tenure = machine.tenures.of(groupId)?.get(topic)?.get(partition)
  const all = query.commits.get(textHash(groupId)) ?? []
  const passing = committed > offset ? all.find(({ from, end }) => from <= offset && offset < end) : undefined
  const rows = all.slice(0, passing && all.indexOf(passing) + 1).filter((row) => toMs(row.lastMicros) >= readableMs)
  const earlierMicros =
    passing && offset >= passing.firstEnd ? passing.firstMicros : rows.findLast(({ end }) => end <= offset)?.lastMicros
  // A merged row that began earlier does not say how far the group was.
  const offsetThen = rows[0] === undefined ? committed : toMs(rows[0].firstMicros) >= readableMs ? rows[0].from : -1
  // Consumers that assign their partitions themselves are no members.
  const hasHadMembers = tenure !== undefined || group.type === "consumer" || Boolean(group.protocolType)
  return {
    shareGroup: null,
    isDone: committed > offset,
    commit: passing ? { ...boundsOf(passing, offset, toMs), isFirst: passing.from === NO_COMMIT } : null,
    earlierMs: earlierMicros === undefined ? null : toMs(earlierMicros),
    movedMs: rows[0] === undefined ? null : toMs(rows[0].firstMicros),
    offsetThen: offsetThen < 0 ? null : offsetThen,
    clients: clientsOf(group, tenure?.memberId, rows.toReversed()),
    periods: periodsOf(machine, groupId, query, sinceMs).filter((period) =>
      period.isRebalance ? stopsPartition(machine, group, query, period) : hasHadMembers
    )
  }
}

function shareFacts(machine: GroupMachine, groupId: string, query: GroupQuery, sinceMs: number) {
  const { topicId, partition, offset } = query
  const stored = machine.shares.groups.get(groupId)!.topics.get(topicId)!.get(partition)!
  const state = decodeDeliveryState(stored.state)
  const isUnfinished = state.unfinished.some((range) => range.firstOffset <= offset && offset <= range.lastOffset)
  const isDone = offset < state.nextOffset && !isUnfinished
  return {
    shareGroup: textHash(groupId),
    isDone,
    commit: null,
    earlierMs: null,
    movedMs: null,
    // The start offset only rises, so it was at most this.
    offsetThen: isDone || startOffsetOf(state) < 0 ? null : startOffsetOf(state),
    clients: [],
    periods: periodsOf(machine, groupId, query, sinceMs).filter(({ isRebalance }) => !isRebalance)
  }
}

function isInPartition(machine: GroupMachine, groupId: string, { topic, topicId, partition }: GroupQuery): boolean {
  const entry = machine.groups.get(groupId)
  if (entry === undefined) return machine.shares.groups.get(groupId)?.topics.get(topicId)?.has(partition) === true
  const committed = entry.offsets.get(topic, partition)?.offset ?? NO_COMMIT
  return committed >= 0 || machine.tenures.of(groupId)?.get(topic)?.has(partition) === true
}

/** Passes the facts of each group that has an offset or a member in the partition to `add`. */
export function* groupFactsIn(
  machine: GroupMachine,
  queryNow: () => GroupQuery,
  add: (facts: GroupFacts) => void
): Work<object> {
  let place: GroupQuery | undefined
  const groups = yield* filtering(machine.groupIds(), (group) => {
    place ??= queryNow()
    return isInPartition(machine, group, place)
  })
  for (let at = 0; at < groups.length; at += GROUPS_PER_STEP) {
    const query = queryNow()
    const sinceMs = query.toMs(Math.max(watchedSinceMicros(machine), query.forgottenMicros))
    for (const group of groups.slice(at, at + GROUPS_PER_STEP)) {
      if (!isInPartition(machine, group, query)) continue
      const facts = (machine.groups.has(group) ? consumerFacts : shareFacts)(machine, group, query, sinceMs)
      add({ group, node: query.node, nowMs: query.nowMs, sinceMs, ...facts })
    }
    yield
  }
  return {}
}
