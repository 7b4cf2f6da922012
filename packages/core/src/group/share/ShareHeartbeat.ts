/**
 * ShareGroupHeartbeat (KIP-932): a member joins, stays or leaves. Nothing is revoked, so a member gets its new assignment
 * at once. The state of a partition precedes its first assignment in the log.
 */
import { ErrorCode } from "../../model/ErrorCode.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import { isBlank, JOIN_EPOCH, LEAVE_EPOCH } from "../consumer/HeartbeatValidation.ts"
import { sameNames, sortedNames } from "../consumer/Membership.ts"
import { SHARE_SUBSCRIPTIONS_MAX } from "../model/GroupConfig.ts"
import { type Problem, type ShareHeartbeat, type ShareResult, shareRejection } from "../model/ShareCommands.ts"
import {
  IDENTITY_LENGTH_MAX,
  SUBSCRIBED_CHARACTERS_MAX,
  SUBSCRIBED_TOPICS_MAX,
  TOPIC_NAME_LENGTH_MAX
} from "../state/ConsumerEnvironment.ts"
import {
  reconcile,
  refreshEpoch,
  refreshSilence,
  refreshTarget,
  removeMember,
  type Subscriber,
  topicsOf
} from "./ShareMembership.ts"
import type { ShareTable } from "./ShareTable.ts"
import { initializeTopic } from "./StoredState.ts"

const MEMBER_ID_LENGTH_MAX = 36
const SUCCESS = { _tag: "ShareHeartbeat", errorCode: ErrorCode.NONE, errorMessage: null } as const

export const shareHeartbeat = (
  table: ShareTable,
  builder: GroupDecisionBuilder,
  command: ShareHeartbeat
): ShareResult => {
  const { groupId, memberId, memberEpoch } = command
  const invalid = findInvalidField(command)
  if (invalid !== undefined) return shareRejection(command, [ErrorCode.INVALID_REQUEST, invalid])
  const leaves = memberEpoch === LEAVE_EPOCH
  const problem =
    table.groupProblem(groupId, memberEpoch === JOIN_EPOCH, leaves ? "Group" : "Share group") ??
    memberProblem(table, command) ??
    (leaves ? undefined : updateMember(table, builder, command))
  if (problem !== undefined) return shareRejection(command, problem)
  const group = table.groups.get(groupId)!
  if (leaves) {
    table.triggered(group, { kind: "left", member: group.members.get(memberId) })
    removeMember(table, builder, groupId, memberId)
    refreshEpoch(table, builder, group)
    return { ...SUCCESS, memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: null }
  }
  refreshSilence(table, builder, group, memberId)
  refreshTarget(table, builder, group, !group.targets.has(memberId))
  // A member that sends its previous epoch has missed the response with its assignment.
  const hasMissed = memberEpoch !== group.assignments.get(memberId)?.memberEpoch
  const sendsAssignment =
    reconcile(table, builder, group, memberId) || hasMissed || command.subscribedTopicNames !== null
  table.renewSession(groupId, memberId, builder.now.timerMs)
  const current = group.assignments.get(memberId)!
  return {
    ...SUCCESS,
    memberId,
    memberEpoch: current.memberEpoch,
    heartbeatIntervalMs: table.environment.shareSettingsOf(groupId).heartbeatIntervalMs,
    assignment: sendsAssignment ? { topicPartitions: current.assignedPartitions } : null
  }
}

/** Stores the member and what its subscription needs, or changes nothing and returns the limit that it would exceed. */
const updateMember = (
  table: ShareTable,
  builder: GroupDecisionBuilder,
  command: ShareHeartbeat
): Problem | undefined => {
  const { groupId, memberId, clientId, clientHost, subscribedTopicNames: names } = command
  const existing = table.groups.get(groupId)
  const before = existing?.members.get(memberId)
  const rackId = command.rackId ?? before?.rackId ?? null
  const subscribedTopicNames = names === null ? before!.subscribedTopicNames : sortedNames(names)
  const isSame =
    before?.rackId === rackId &&
    before.clientId === clientId &&
    before.clientHost === clientHost &&
    sameNames(before.subscribedTopicNames, subscribedTopicNames)
  const { version } = table.environment.topics()
  if (isSame && existing?.topicsSeen === version) return undefined

  const value = { rackId, clientId, clientHost, subscribedTopicNames }
  const members = [...new Map(existing?.members).set(memberId, value).values()]
  const topics = topicsOf(table, members)
  let missing = 0
  for (const { topicId, partitions } of topics) missing += partitions - (existing?.topics.get(topicId)?.size ?? 0)
  const problem = subscriptionsProblem(members) ?? table.admitMember(groupId, missing, before === undefined)
  if (problem !== undefined) return problem

  if (!isSame) table.write(builder, { _tag: "ShareMember", groupId, memberId, value })
  const group = table.groups.get(groupId)!
  const hasSameNames = before !== undefined && sameNames(before.subscribedTopicNames, subscribedTopicNames)
  const kind = before === undefined ? "joined" : "resubscribed"
  refreshEpoch(table, builder, group, hasSameNames ? { kind: "topics-changed" } : { kind, member: value })
  for (const topic of topics) initializeTopic(table, builder, group, topic)
  group.topicsSeen = version
  return undefined
}

const subscriptionsProblem = (members: ReadonlyArray<Subscriber>): Problem | undefined =>
  members.reduce((sum, member) => sum + member.subscribedTopicNames.length, 0) <= SHARE_SUBSCRIPTIONS_MAX
    ? undefined
    : [
        ErrorCode.GROUP_MAX_SIZE_REACHED,
        `The members of a share group can name up to ${SHARE_SUBSCRIPTIONS_MAX} topics in total. Use several groups.`
      ]

const memberProblem = (table: ShareTable, { groupId, memberId, memberEpoch }: ShareHeartbeat): Problem | undefined => {
  const group = table.groups.get(groupId)
  if (group?.members.has(memberId) !== true) {
    if (memberEpoch !== JOIN_EPOCH) {
      return [ErrorCode.UNKNOWN_MEMBER_ID, `Member ${memberId} is not a member of group ${groupId}.`]
    }
    const max = table.environment.shareMembersMax
    if ((group?.members.size ?? 0) < max) return undefined
    return [ErrorCode.GROUP_MAX_SIZE_REACHED, `The share group has reached its maximum capacity of ${max} members.`]
  }
  const { memberEpoch: current = 0, previousMemberEpoch = 0 } = group.assignments.get(memberId) ?? {}
  if ([JOIN_EPOCH, LEAVE_EPOCH, current, previousMemberEpoch].includes(memberEpoch)) return undefined
  return [
    ErrorCode.FENCED_MEMBER_EPOCH,
    `The member sent epoch ${memberEpoch}, but its epoch is ${current}. It must rejoin with epoch 0.`
  ]
}

const findInvalidField = (command: ShareHeartbeat): string | undefined => {
  const { groupId, memberId, memberEpoch, rackId } = command
  const names = command.subscribedTopicNames ?? []
  if (isBlank(memberId) || memberId.length > MEMBER_ID_LENGTH_MAX) {
    return `MemberId must have 1 to ${MEMBER_ID_LENGTH_MAX} characters.`
  }
  if (isBlank(groupId)) return "GroupId can't be empty."
  if (isBlank(rackId)) return "RackId can't be empty."
  if (memberEpoch === JOIN_EPOCH && names.length === 0) return "SubscribedTopicNames must be set in first request."
  if (memberEpoch < LEAVE_EPOCH) return "MemberEpoch is invalid."
  if ((rackId?.length ?? 0) > IDENTITY_LENGTH_MAX) return `RackId can have up to ${IDENTITY_LENGTH_MAX} characters.`
  const fits =
    names.length <= SUBSCRIBED_TOPICS_MAX &&
    names.every((name) => name.length <= TOPIC_NAME_LENGTH_MAX) &&
    names.reduce((sum, name) => sum + name.length, 0) <= SUBSCRIBED_CHARACTERS_MAX
  return fits
    ? undefined
    : `SubscribedTopicNames can have up to ${SUBSCRIBED_TOPICS_MAX} names, with up to ${TOPIC_NAME_LENGTH_MAX} ` +
        `characters each and ${SUBSCRIBED_CHARACTERS_MAX} in total.`
}
