/**
 * Derives a share group's epoch and assignments from its members.
 *
 * The stored hash covers the members as well as their topics. If only a decision's first batches are committed, the next
 * heartbeat therefore sees that the epoch is out of date.
 */

import { simpleAssignor } from "../assignor/SimpleAssignor.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import { hashOfTexts } from "../consumer/Subscriptions.ts"
import { MemberState, type Partitions } from "../model/ConsumerRecord.ts"
import { listPartitions, samePartitions, type TopicPartitions } from "../model/PartitionSets.ts"
import type { Trigger } from "../model/Rebalances.ts"
import type { TopicView } from "../state/ConsumerEnvironment.ts"
import type { ShareGroup } from "./ShareGroup.ts"
import type { ShareTable } from "./ShareTable.ts"

/** With a short heartbeat interval, a brief pause must not move partitions. */
const SILENCE_MS_MIN = 10_000
/** In a larger group, an assignment for each join would block the event loop when all members start together. */
const PROMPT_MEMBERS_MAX = 200

export interface Subscriber {
  readonly subscribedTopicNames: ReadonlyArray<string>
}

/** Returns the existing topics that any of the members subscribes to. */
export const topicsOf = (table: ShareTable, members: Iterable<Subscriber>): ReadonlyArray<TopicView> => {
  const topics = table.environment.topics()
  const names = new Set([...members].flatMap((member) => member.subscribedTopicNames))
  return [...names].flatMap((name) => topics.topic(name) ?? [])
}

const topicIdsOf = (table: ShareTable, member: Subscriber): ReadonlySet<string> =>
  new Set(topicsOf(table, [member]).map(({ topicId }) => topicId))

const byTopic = (list: ReadonlyArray<TopicPartitions> = []): Partitions =>
  new Map(list.map(({ topicId, partitions }) => [topicId, partitions]))

/** Bumps the group epoch if the members, their subscriptions or their topics have changed, and then reports `trigger`. */
export const refreshEpoch = (
  table: ShareTable,
  builder: GroupDecisionBuilder,
  group: ShareGroup,
  trigger?: Trigger
): void => {
  const metadataHash = hashOfTexts([
    ...group.silent,
    ...Array.from(group.members, ([memberId, member]) => JSON.stringify([memberId, member.subscribedTopicNames])),
    ...topicsOf(table, group.members.values()).map(({ topicId, partitions }) => `${topicId}/${partitions}`)
  ])
  // The hash is unchanged if a member rejoins after its removal was committed without the next epoch.
  const lacksTarget =
    group.epoch === group.targetEpoch && [...group.members.keys()].some((id) => !group.targets.has(id))
  if (metadataHash === group.metadata?.metadataHash && !lacksTarget) return
  if (trigger !== undefined) table.triggered(group, trigger)
  table.write(builder, { _tag: "ShareEpoch", groupId: group.groupId, value: { epoch: group.epoch + 1, metadataHash } })
}

/**
 * Records a heartbeat, and finds the members that have missed two. The others then cover all partitions, so that a crashed
 * member does not stall its partitions until its session expires. It keeps its own assignment, in case it is alive.
 */
export const refreshSilence = (
  table: ShareTable,
  builder: GroupDecisionBuilder,
  group: ShareGroup,
  sender: string
): void => {
  const { heardAt, silent } = group
  const limitMs = Math.max(SILENCE_MS_MIN, 2 * table.environment.shareSettingsOf(group.groupId).heartbeatIntervalMs)
  const hasReturned = silent.delete(sender)
  if (hasReturned) table.triggered(group, { kind: "returned", member: group.members.get(sender) })
  const before = silent.size
  for (const [memberId, member] of group.members) {
    if (memberId === sender || !heardAt.has(memberId)) heardAt.set(memberId, builder.now.timerMs)
    else if (builder.now.timerMs - heardAt.get(memberId)! > limitMs && !silent.has(memberId)) {
      silent.add(memberId)
      table.triggered(group, { kind: "silent", member })
    }
  }
  if (hasReturned || silent.size > before) refreshEpoch(table, builder, group)
}

/** Computes a target assignment if one is due or a member joins. All subscribed partitions must have state. */
export const refreshTarget = (
  table: ShareTable,
  builder: GroupDecisionBuilder,
  group: ShareGroup,
  isJoin: boolean
): void => {
  const { groupId, epoch, target } = group
  if (epoch === group.targetEpoch) return
  // The previous coordinator's clock may have been ahead of this one.
  const ageMs = target === null ? Number.POSITIVE_INFINITY : Math.abs(builder.now.stampMs - target.assignmentTimestamp)
  const isUrgent = isJoin && group.members.size <= PROMPT_MEMBERS_MAX
  if (!isUrgent && ageMs < table.environment.shareSettingsOf(groupId).assignmentIntervalMs) return
  const active = new Map([...group.members].filter(([id]) => !group.silent.has(id) || !group.targets.has(id)))
  const members = Array.from(active, ([memberId, member]) => ({
    memberId,
    instanceId: null,
    topicIds: topicIdsOf(table, member),
    last: byTopic(group.targets.get(memberId)?.topicPartitions)
  }))
  const topics = new Map(topicsOf(table, active.values()).map((topic) => [topic.topicId, topic]))
  const assignment = simpleAssignor({ members, topics })
  for (const { memberId, last } of members) {
    const next = assignment.get(memberId)!
    if (group.targets.has(memberId) && samePartitions(last, next)) continue
    table.write(builder, { _tag: "ShareTarget", groupId, memberId, value: { topicPartitions: listPartitions(next) } })
  }
  const value = { assignmentEpoch: epoch, assignmentTimestamp: builder.now.stampMs }
  table.write(builder, { _tag: "ShareTargetEpoch", groupId, value })
}

/** Gives a member its target, without the topics that it has left since. Returns whether its partitions changed. */
export const reconcile = (
  table: ShareTable,
  builder: GroupDecisionBuilder,
  group: ShareGroup,
  memberId: string
): boolean => {
  const { groupId, targetEpoch: memberEpoch } = group
  const before = group.assignments.get(memberId)
  const hasEpoch = before?.memberEpoch === memberEpoch
  if (hasEpoch && memberEpoch === group.epoch) return false
  const topicIds = topicIdsOf(table, group.members.get(memberId)!)
  const target = group.targets.get(memberId)?.topicPartitions ?? []
  const assignedPartitions = target.filter(({ topicId }) => topicIds.has(topicId))
  const isChanged = !samePartitions(byTopic(before?.assignedPartitions), byTopic(assignedPartitions))
  if (hasEpoch && !isChanged) return false
  const previousMemberEpoch = hasEpoch ? before.previousMemberEpoch : (before?.memberEpoch ?? 0)
  const value = { memberEpoch, previousMemberEpoch, state: MemberState.STABLE, assignedPartitions }
  table.write(builder, { _tag: "ShareAssignment", groupId, memberId, value })
  return isChanged
}

export const removeMember = (
  table: ShareTable,
  builder: GroupDecisionBuilder,
  groupId: string,
  memberId: string
): void => {
  // The member's own record goes first. Otherwise a partial commit could leave a member without its target.
  for (const _tag of ["ShareMember", "ShareTarget", "ShareAssignment"] as const) {
    table.write(builder, { _tag, groupId, memberId, value: null })
  }
  table.timers.stopMember(groupId, memberId)
}

/** Removes the members whose sessions have expired, and returns their groups. */
export const expireSessions = (table: ShareTable, builder: GroupDecisionBuilder): ReadonlySet<ShareGroup> => {
  const { deadlines } = table
  const changed = new Set<ShareGroup>()
  for (
    let event = deadlines.popExpired(builder.now.timerMs);
    event !== undefined;
    event = deadlines.popExpired(builder.now.timerMs)
  ) {
    const group = table.groups.get(event.groupId)!
    changed.add(group)
    table.triggered(group, { kind: "session-expired", member: group.members.get(event.memberId) })
    removeMember(table, builder, event.groupId, event.memberId)
  }
  for (const group of changed) refreshEpoch(table, builder, group)
  return changed
}
