/**
 * Membership in a consumer group: validating, replacing, removing and comparing members.
 */
import { ErrorCode } from "../../model/ErrorCode.ts"
import { compare } from "../assignor/Assignor.ts"
import { sameBytes } from "../classic/Member.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import { type ConsumerHeartbeatResult, consumerHeartbeatError } from "../model/Commands.ts"
import type { ClassicMemberMetadata, MemberMetadata } from "../model/ConsumerRecord.ts"
import { MEMBERS_MAX } from "../model/GroupConfig.ts"
import type { ConsumerEnvironment } from "../state/ConsumerEnvironment.ts"
import type { ConsumerGroup } from "../state/ConsumerGroup.ts"
import type { Group } from "../state/GroupTable.ts"
import { type ConsumerContext, currentAssignmentOf, write } from "./ConsumerContext.ts"

/** Returns the maximum number of members of a consumer group. */
export const membersMaxOf = ({ membersMax }: ConsumerEnvironment): number => Math.min(membersMax, MEMBERS_MAX)

/** Whether the sender fits into the group. A static member that restarts takes its own place. */
export const hasSpaceFor = (
  context: ConsumerContext,
  { members, staticMembers }: Group,
  memberId: string,
  instanceId: string | null
): boolean =>
  members.size < membersMaxOf(context.environment) ||
  members.has(memberId) ||
  (instanceId !== null && staticMembers.has(instanceId))

/** Returns an error if the sender is not a member or no longer holds its instance id. */
export const rejectNonMember = (
  group: ConsumerGroup,
  memberId: string,
  instanceId: string | null
): ConsumerHeartbeatResult | undefined => {
  if (instanceId === null) {
    if (group.members.has(memberId)) return undefined
    return consumerHeartbeatError(
      ErrorCode.UNKNOWN_MEMBER_ID,
      `Member ${memberId} is not a member of group ${group.groupId}.`
    )
  }
  const holder = group.staticMembers.get(instanceId)
  if (holder === undefined) {
    return consumerHeartbeatError(ErrorCode.UNKNOWN_MEMBER_ID, `Instance id ${instanceId} is unknown.`)
  }
  if (holder === memberId) return undefined
  return consumerHeartbeatError(
    ErrorCode.FENCED_INSTANCE_ID,
    `Static member ${memberId} with instance id ${instanceId} was fenced by member ${holder}.`
  )
}

/** Transfers a static member's metadata and assignment to the process that rejoins with its instance id. */
export const takeOverInstance = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  memberId: string,
  instanceId: string | null
): void => {
  const old = instanceId === null ? undefined : group.staticMembers.get(instanceId)
  if (old === undefined) return
  const { groupId } = group
  if (old === memberId && currentAssignmentOf(group, old).memberEpoch >= 0) return
  const member = group.members.get(old)!
  const target = group.targetOf(old)
  const current = currentAssignmentOf(group, old)
  removeMember(context, builder, group, old)
  write(context, builder, { _tag: "ConsumerGroupMemberMetadata", groupId, memberId, value: member })
  write(context, builder, { _tag: "ConsumerGroupTargetAssignmentMember", groupId, memberId, value: target })
  write(context, builder, {
    _tag: "ConsumerGroupCurrentMemberAssignment",
    groupId,
    memberId,
    value: { ...current, memberEpoch: 0, previousMemberEpoch: 0 }
  })
}

/** Writes tombstones for a member's current assignment, target assignment and metadata. */
export const removeMember = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  memberId: string
): void => {
  const { groupId } = group
  context.timers.stopMember(groupId, memberId)
  write(context, builder, { _tag: "ConsumerGroupCurrentMemberAssignment", groupId, memberId, value: null })
  write(context, builder, { _tag: "ConsumerGroupTargetAssignmentMember", groupId, memberId, value: null })
  write(context, builder, { _tag: "ConsumerGroupMemberMetadata", groupId, memberId, value: null })
}

export const sortedNames = (names: ReadonlyArray<string>): ReadonlyArray<string> => [...new Set(names)].sort(compare)

export const sameNames = (a: ReadonlyArray<string>, b: ReadonlyArray<string>): boolean =>
  a === b || (a.length === b.length && a.every((name, i) => name === b[i]))

export const isEmptySubscription = (member: MemberMetadata): boolean =>
  member.subscribedTopicNames.length === 0 && (member.subscribedTopicRegex ?? "") === ""

export const sameSubscription = (a: MemberMetadata, b: MemberMetadata): boolean =>
  (a.subscribedTopicRegex ?? "") === (b.subscribedTopicRegex ?? "") &&
  sameNames(a.subscribedTopicNames, b.subscribedTopicNames)

export const sameMember = (a: MemberMetadata, b: MemberMetadata): boolean =>
  a.instanceId === b.instanceId &&
  a.rackId === b.rackId &&
  a.clientId === b.clientId &&
  a.clientHost === b.clientHost &&
  a.rebalanceTimeoutMs === b.rebalanceTimeoutMs &&
  a.serverAssignor === b.serverAssignor &&
  sameSubscription(a, b) &&
  sameClassic(a.classic, b.classic)

const sameClassic = (a: ClassicMemberMetadata | null, b: ClassicMemberMetadata | null): boolean => {
  if (a === null || b === null) return a === b
  if (a.sessionTimeoutMs !== b.sessionTimeoutMs || a.supportedProtocols.length !== b.supportedProtocols.length)
    return false
  return a.supportedProtocols.every(({ name, metadata }, i) => {
    const other = b.supportedProtocols[i]!
    return name === other.name && sameBytes(metadata, other.metadata)
  })
}
