/**
 * ConsumerGroupHeartbeat (KIP-848): a member joins, reports its subscription and owned partitions, and receives its
 * assignment.
 *
 * Each heartbeat performs any pending updates, in this order: the member's record, the group epoch, the target
 * assignment, and one reconciliation step for this member. Other members advance on their own heartbeats. The response
 * includes the assignment if it changed or if the member sent a full request. A member that missed a response sends its
 * previous epoch, which is accepted as long as it owns only partitions that are assigned to it.
 */
import type { Ticket } from "../../coordinator/Decision.ts"
import { ErrorCode } from "../../model/ErrorCode.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import {
  type ConsumerHeartbeatCommand,
  type ConsumerHeartbeatResult,
  consumerHeartbeatError
} from "../model/Commands.ts"
import { type MemberMetadata, MemberState } from "../model/ConsumerRecord.ts"
import { isSubset, listOwned, sameOwned } from "../model/PartitionSets.ts"
import type { ConsumerGroup } from "../state/ConsumerGroup.ts"
import {
  type ConsumerContext,
  consumerGroup,
  currentAssignmentOf,
  renewSession,
  triggered,
  write
} from "./ConsumerContext.ts"
import { leave } from "./Departure.ts"
import { JOIN_EPOCH, LEAVE_EPOCH, rejectRegex, STATIC_LEAVE_EPOCH, validateHeartbeat } from "./HeartbeatValidation.ts"
import { reconcileMember } from "./MemberStep.ts"
import {
  hasSpaceFor,
  isEmptySubscription,
  membersMaxOf,
  rejectNonMember,
  sameMember,
  sameSubscription,
  sortedNames,
  takeOverInstance
} from "./Membership.ts"
import { becomeConsumerGroup, upgradeProblem } from "./Migration.ts"
import { refreshSubscriptions } from "./Subscriptions.ts"
import { refreshTarget } from "./TargetAssignment.ts"

export const consumerHeartbeat = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  ticket: Ticket,
  command: ConsumerHeartbeatCommand
): void => {
  const invalid = validateHeartbeat(context.environment, command)
  if (invalid !== undefined) builder.respond(ticket, invalid)
  else if (command.memberEpoch === LEAVE_EPOCH || command.memberEpoch === STATIC_LEAVE_EPOCH) {
    builder.respond(ticket, leave(context, builder, command))
  } else {
    const memberId = command.memberId === "" ? command.uuid : command.memberId
    builder.respond(ticket, heartbeat(context, builder, command, memberId))
  }
}

const heartbeat = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  command: ConsumerHeartbeatCommand,
  memberId: string
): ConsumerHeartbeatResult => {
  const rejected =
    checkHeartbeat(context, command, memberId) ?? rejectRegex(context.environment, command.subscribedTopicRegex)
  if (rejected !== undefined) return rejected
  const { groupId } = command
  if (command.memberEpoch === JOIN_EPOCH) {
    becomeConsumerGroup(context, builder, groupId)
    takeOverInstance(context, builder, consumerGroup(context, groupId), memberId, command.instanceId)
  }
  const group = consumerGroup(context, groupId)
  const before = group.members.get(memberId)
  if (before !== undefined && before.classic !== null) stopClassicTimers(context, groupId, memberId)
  const member = updatedMetadata(before, command)
  if (before === undefined || !sameMember(before, member)) {
    write(context, builder, { _tag: "ConsumerGroupMemberMetadata", groupId, memberId, value: member })
  }
  const changed = before === undefined ? !isEmptySubscription(member) : !sameSubscription(before, member)
  if (changed) triggered(context, group, { kind: before === undefined ? "joined" : "resubscribed", member })
  const assignedBefore = currentAssignmentOf(group, memberId).assigned
  refreshSubscriptions(context, builder, group, changed, command.asker)
  refreshTarget(context, builder, group)
  reconcileMember(context, builder, group, memberId, command.topicPartitions, changed)
  renewSession(context, builder, groupId, memberId, member)
  const { memberEpoch, assigned } = currentAssignmentOf(group, memberId)
  return {
    _tag: "ConsumerHeartbeat",
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    memberId,
    memberEpoch,
    heartbeatIntervalMs: context.environment.settingsOf(groupId).heartbeatIntervalMs,
    assignment: isFullRequest(command) || !sameOwned(assignedBefore, assigned) ? listOwned(assigned) : null
  }
}

/**
 * Stops the join and sync timers, because a member that has switched to the consumer protocol no longer sends JoinGroup
 * or SyncGroup.
 */
const stopClassicTimers = (context: ConsumerContext, groupId: string, memberId: string): void => {
  context.timers.stop("Join", groupId, memberId)
  context.timers.stop("Sync", groupId, memberId)
}

const isFullRequest = ({ memberEpoch, ...command }: ConsumerHeartbeatCommand): boolean =>
  memberEpoch === JOIN_EPOCH ||
  (command.rebalanceTimeoutMs !== -1 &&
    (command.subscribedTopicNames !== null || command.subscribedTopicRegex !== null) &&
    command.topicPartitions !== null)

/** Returns the error for a heartbeat that must be rejected. If there is none, the heartbeat will be applied. */
const checkHeartbeat = (
  context: ConsumerContext,
  command: ConsumerHeartbeatCommand,
  memberId: string
): ConsumerHeartbeatResult | undefined => {
  const { groupId } = command
  const joins = command.memberEpoch === JOIN_EPOCH
  const group = context.table.get(groupId)?.group
  if (group === undefined) {
    // Return UNKNOWN_MEMBER_ID, which makes the consumer rejoin. Kafka returns GROUP_ID_NOT_FOUND, which is fatal for a
    // consumer, although a group can disappear just because its members paused too long or the broker was reset.
    if (joins) return undefined
    return consumerHeartbeatError(ErrorCode.UNKNOWN_MEMBER_ID, `Consumer group ${groupId} not found.`)
  }
  if (group.type === "classic") {
    if (!joins) {
      return consumerHeartbeatError(ErrorCode.GROUP_ID_NOT_FOUND, `Group ${groupId} is not a consumer group.`)
    }
    const reason = group.state === "Empty" ? undefined : upgradeProblem(context.environment, group)
    if (reason !== undefined) return consumerHeartbeatError(ErrorCode.GROUP_ID_NOT_FOUND, reason)
  }
  if (!hasSpaceFor(context, group, memberId, command.instanceId)) {
    return consumerHeartbeatError(
      ErrorCode.GROUP_MAX_SIZE_REACHED,
      `The consumer group has reached its maximum capacity of ${membersMaxOf(context.environment)} members.`
    )
  }
  if (group.type === "classic") return undefined
  return joins ? rejectJoin(group, command, memberId) : rejectHeartbeat(group, command, memberId)
}

const rejectJoin = (
  group: ConsumerGroup,
  { instanceId }: ConsumerHeartbeatCommand,
  memberId: string
): ConsumerHeartbeatResult | undefined => {
  const holder = instanceId === null ? undefined : group.staticMembers.get(instanceId)
  // Accept a join with the member id that already holds the instance id: it is the same process, retrying after a lost
  // response. Kafka would make it wait until its own session expires.
  if (holder === undefined || holder === memberId || group.members.get(holder)!.classic !== null) return undefined
  if (currentAssignmentOf(group, holder).memberEpoch === STATIC_LEAVE_EPOCH) return undefined
  return consumerHeartbeatError(
    ErrorCode.UNRELEASED_INSTANCE_ID,
    `Static member ${memberId} with instance id ${instanceId} cannot join the group because the instance id is owned by ${holder} member.`
  )
}

const rejectHeartbeat = (
  group: ConsumerGroup,
  command: ConsumerHeartbeatCommand,
  memberId: string
): ConsumerHeartbeatResult | undefined => {
  const rejection = rejectNonMember(group, memberId, command.instanceId)
  if (rejection !== undefined) return rejection
  const { memberEpoch, previousMemberEpoch, assigned, state } = currentAssignmentOf(group, memberId)
  const received = command.memberEpoch
  const owned = command.topicPartitions
  if (received === memberEpoch) return isKnownState(state) || owned?.length === 0 ? undefined : unknownState()
  // Accept the previous epoch, because the response with the newer epoch may have been lost.
  if (received < memberEpoch && received === previousMemberEpoch && owned !== null && isSubset(owned, assigned)) {
    return undefined
  }
  const which = received > memberEpoch ? "greater" : "smaller"
  return consumerHeartbeatError(
    ErrorCode.FENCED_MEMBER_EPOCH,
    `The consumer group member has a ${which} member epoch (${received}) than the one known by the group coordinator (${memberEpoch}). The member must abandon all its partitions and rejoin.`
  )
}

const isKnownState = (state: number): boolean =>
  state === MemberState.STABLE ||
  state === MemberState.UNREVOKED_PARTITIONS ||
  state === MemberState.UNRELEASED_PARTITIONS

const unknownState = (): ConsumerHeartbeatResult =>
  consumerHeartbeatError(
    ErrorCode.FENCED_MEMBER_EPOCH,
    "The consumer group member is in a unknown state. The member must abandon all its partitions and rejoin."
  )

const updatedMetadata = (before: MemberMetadata | undefined, command: ConsumerHeartbeatCommand): MemberMetadata => ({
  instanceId: command.instanceId ?? before?.instanceId ?? null,
  rackId: command.rackId ?? before?.rackId ?? null,
  clientId: command.clientId,
  clientHost: command.clientHost,
  subscribedTopicNames:
    command.subscribedTopicNames === null
      ? (before?.subscribedTopicNames ?? [])
      : sortedNames(command.subscribedTopicNames),
  subscribedTopicRegex: command.subscribedTopicRegex ?? before?.subscribedTopicRegex ?? "",
  rebalanceTimeoutMs:
    command.rebalanceTimeoutMs === -1 ? (before?.rebalanceTimeoutMs ?? -1) : command.rebalanceTimeoutMs,
  serverAssignor: command.serverAssignor ?? before?.serverAssignor ?? null,
  classic: null
})
