/**
 * Support for classic protocol members in a consumer group (KIP-848 online migration).
 *
 * For such a member, the generation id is its member epoch, and the coordinator computes its assignment. No member is
 * the leader, and no request waits for other members. A join takes one reconciliation step toward the target
 * assignment, a sync returns the current assignment, and a heartbeat reports when the member must rejoin. A member that
 * is asked to rejoin must join within its rebalance timeout and then sync within the same timeout, or it is removed.
 */
import type { Ticket } from "../../coordinator/Decision.ts"
import { ErrorCode } from "../../model/ErrorCode.ts"
import type { ClassicGroup } from "../classic/ClassicGroup.ts"
import { CONSUMER_PROTOCOL_TYPE } from "../classic/ConsumerSubscription.ts"
import { join as joinClassicGroup } from "../classic/Join.ts"
import { copyProtocols } from "../classic/Member.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import {
  type HeartbeatCommand,
  type JoinCommand,
  type JoinResult,
  joinError,
  type LeaveCommand,
  type LeaveResult,
  type LeavingMember,
  NO_BYTES,
  type SyncCommand,
  type SyncResult,
  syncError
} from "../model/Commands.ts"
import { type MemberMetadata, MemberState } from "../model/ConsumerRecord.ts"
import { MEMBERS_MAX } from "../model/GroupConfig.ts"
import { partitionsOf } from "../model/PartitionSets.ts"
import { mayDowngrade, SUBSCRIBED_TOPICS_MAX } from "../state/ConsumerEnvironment.ts"
import type { ConsumerGroup } from "../state/ConsumerGroup.ts"
import { assignmentFor, ownedOf, readSubscription } from "./ClassicProtocol.ts"
import { type ConsumerContext, currentAssignmentOf, renewSession, write } from "./ConsumerContext.ts"
import { remove } from "./Departure.ts"
import { reconcileMember } from "./MemberStep.ts"
import { rejectNonMember, sameMember, sameSubscription, sortedNames, takeOverInstance } from "./Membership.ts"
import { becomeEmptyClassicGroup, downgrade, shouldDowngrade } from "./Migration.ts"
import { refreshSubscriptions } from "./Subscriptions.ts"
import { refreshTarget } from "./TargetAssignment.ts"

export const joinConsumerGroup = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  ticket: Ticket,
  command: JoinCommand
): void => {
  const { groupId } = group
  if (group.members.size === 0) {
    if (command.memberId !== "") builder.respond(ticket, joinError(ErrorCode.UNKNOWN_MEMBER_ID, command.memberId))
    else joinClassicGroup(context.classic, builder, becomeEmptyClassicGroup(context, builder, groupId), ticket, command)
    return
  }
  const rejected = rejectJoin(context, group, command)
  if (rejected !== undefined) {
    builder.respond(ticket, rejected)
    return
  }
  const replaced = command.memberId === "" ? holderOf(group, command.groupInstanceId) : undefined
  const classic = replaced === undefined ? undefined : downgradeByReplacement(context, builder, group, replaced)
  if (classic !== undefined) {
    joinClassicGroup(context.classic, builder, classic, ticket, command)
    return
  }
  const memberId = command.memberId === "" ? command.kafkaUuid : command.memberId
  builder.respond(ticket, join(context, builder, group, command, memberId))
}

const holderOf = (group: ConsumerGroup, instanceId: string | null): string | undefined =>
  instanceId === null ? undefined : group.staticMembers.get(instanceId)

const rejectJoin = (context: ConsumerContext, group: ConsumerGroup, command: JoinCommand): JoinResult | undefined => {
  const { memberId, groupInstanceId } = command
  const membersMax = Math.min(context.environment.membersMax, MEMBERS_MAX)
  if (group.members.size >= membersMax && !group.members.has(memberId)) {
    return joinError(ErrorCode.GROUP_MAX_SIZE_REACHED, "")
  }
  const subscription = command.protocols[0] === undefined ? undefined : readSubscription(command.protocols[0].metadata)
  if (
    context.environment.migrationPolicy === "disabled" ||
    !supportsProtocols(group, command) ||
    subscription === undefined ||
    subscription.topics.length > SUBSCRIBED_TOPICS_MAX
  ) {
    return joinError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, memberId)
  }
  if (memberId === "" && groupInstanceId === null && command.requireKnownMemberId) {
    return joinError(ErrorCode.MEMBER_ID_REQUIRED, command.kafkaUuid)
  }
  // Accept any id from a dynamic member, because the coordinator does not store the ids that it hands out with
  // MEMBER_ID_REQUIRED.
  if (memberId === "" || groupInstanceId === null) return undefined
  const rejection = rejectNonMember(group, memberId, groupInstanceId)
  return rejection === undefined ? undefined : joinError(rejection.errorCode, memberId)
}

/**
 * Whether the joining member offers a protocol that all classic members support. If it is already a member, its
 * previous protocols count too.
 */
const supportsProtocols = (group: ConsumerGroup, { protocolType, protocols }: JoinCommand): boolean => {
  if (protocolType !== CONSUMER_PROTOCOL_TYPE) return false
  const offers = new Map<string, number>()
  for (const { classic } of group.members.values()) {
    for (const { name } of classic?.supportedProtocols ?? []) offers.set(name, (offers.get(name) ?? 0) + 1)
  }
  return protocols.some(({ name }) => (offers.get(name) ?? 0) === group.classicMembers)
}

/**
 * Downgrades the group if a classic member is replacing the last consumer protocol member. Returns the classic group to
 * join, if any.
 */
const downgradeByReplacement = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  replaced: string
): ClassicGroup | undefined => {
  if (group.members.get(replaced)!.classic !== null) return undefined
  const leaving = new Set([replaced])
  if (group.members.size === 1 && mayDowngrade(context.environment.migrationPolicy)) {
    return becomeEmptyClassicGroup(context, builder, group.groupId)
  }
  return shouldDowngrade(context, group, leaving) ? downgrade(context, builder, group, leaving) : undefined
}

const join = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  command: JoinCommand,
  memberId: string
): JoinResult => {
  const { groupId } = group
  const subscription = readSubscription(command.protocols[0]!.metadata)!
  if (command.memberId === "") takeOverInstance(context, builder, group, memberId, command.groupInstanceId)
  const before = group.members.get(memberId)
  const member: MemberMetadata = {
    instanceId: command.groupInstanceId,
    rackId: subscription.rackId === null || subscription.rackId === "" ? (before?.rackId ?? null) : subscription.rackId,
    clientId: command.clientId,
    clientHost: command.clientHost,
    subscribedTopicNames: sortedNames(subscription.topics),
    // The classic protocol cannot send a regular expression, and a replaced member's expression is dropped.
    subscribedTopicRegex: "",
    rebalanceTimeoutMs: command.rebalanceTimeoutMs,
    serverAssignor: before?.serverAssignor ?? null,
    classic: { sessionTimeoutMs: command.sessionTimeoutMs, supportedProtocols: copyProtocols(command.protocols) }
  }
  if (before === undefined || !sameMember(before, member)) {
    write(context, builder, { _tag: "ConsumerGroupMemberMetadata", groupId, memberId, value: member })
  }
  const changed = before === undefined || !sameSubscription(before, member)
  refreshSubscriptions(context, builder, group, changed)
  refreshTarget(context, builder, group)
  reconcileMember(context, builder, group, memberId, ownedOf(subscription, context.environment.topics()), changed)
  context.timers.stop("Rebalance", groupId, memberId)
  context.timers.stop("Join", groupId, memberId)
  context.timers.start("Sync", groupId, memberId, builder.now + command.rebalanceTimeoutMs)
  renewSession(context, builder, groupId, memberId, member)
  return {
    _tag: "Join",
    errorCode: ErrorCode.NONE,
    generationId: currentAssignmentOf(group, memberId).memberEpoch,
    protocolType: CONSUMER_PROTOCOL_TYPE,
    protocolName: command.protocols[0]!.name,
    leader: "",
    skipAssignment: false,
    memberId,
    members: []
  }
}

export const syncWithConsumerGroup = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  command: SyncCommand
): SyncResult => {
  const { memberId } = command
  const error = validate(group, memberId, command.groupInstanceId, command.generationId)
  if (error !== ErrorCode.NONE) return syncError(error)
  const member = group.members.get(memberId)!
  const [protocol] = member.classic!.supportedProtocols
  const otherType = command.protocolType !== null && command.protocolType !== CONSUMER_PROTOCOL_TYPE
  const otherName = command.protocolName !== null && command.protocolName !== protocol?.name
  if (otherType || otherName) return syncError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  const { memberEpoch, state, assigned } = currentAssignmentOf(group, memberId)
  // Ask a member behind the target epoch to rejoin, unless it has partitions to revoke. In that case it has already
  // joined, and is asked to rejoin after it has revoked them.
  if (group.targetEpoch > memberEpoch && state !== MemberState.UNREVOKED_PARTITIONS) {
    expectJoin(context, builder, group, memberId, member)
    return syncError(ErrorCode.REBALANCE_IN_PROGRESS)
  }
  context.timers.stop("Sync", group.groupId, memberId)
  renewSession(context, builder, group.groupId, memberId, member)
  return {
    _tag: "Sync",
    errorCode: ErrorCode.NONE,
    protocolType: CONSUMER_PROTOCOL_TYPE,
    protocolName: protocol?.name ?? null,
    assignment: assignmentFor(partitionsOf(assigned), context.environment.topics(), protocol?.metadata ?? NO_BYTES)
  }
}

export const heartbeatInConsumerGroup = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  command: HeartbeatCommand
): ErrorCode => {
  const { memberId } = command
  const error = validate(group, memberId, command.groupInstanceId, command.generationId)
  if (error !== ErrorCode.NONE) return error
  const member = group.members.get(memberId)!
  renewSession(context, builder, group.groupId, memberId, member)
  // Refresh the subscriptions and the target assignment here too. If only classic members remain, nothing else would
  // update them.
  refreshSubscriptions(context, builder, group, false)
  refreshTarget(context, builder, group)
  const { memberEpoch, state } = currentAssignmentOf(group, memberId)
  const mustJoin =
    memberEpoch < group.targetEpoch ||
    state === MemberState.UNREVOKED_PARTITIONS ||
    (state === MemberState.UNRELEASED_PARTITIONS && !awaitsPartitions(group, memberId))
  if (!mustJoin) return ErrorCode.NONE
  expectJoin(context, builder, group, memberId, member)
  return ErrorCode.REBALANCE_IN_PROGRESS
}

export const leaveConsumerGroup = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  command: LeaveCommand
): LeaveResult => {
  const leaving = new Set<string>()
  const members = command.members.map((identity) => {
    const { memberId, errorCode } = resolveLeavingMember(group, identity)
    if (errorCode === ErrorCode.NONE) leaving.add(memberId)
    return { memberId, groupInstanceId: identity.groupInstanceId, errorCode }
  })
  remove(context, builder, group, leaving)
  return { _tag: "Leave", errorCode: ErrorCode.NONE, members }
}

/** Resolves a leaving member's id. An operator can remove a static member by its instance id alone. */
const resolveLeavingMember = (group: ConsumerGroup, { memberId, groupInstanceId }: LeavingMember) => {
  const resolvedId = memberId === "" ? (holderOf(group, groupInstanceId) ?? "") : memberId
  const rejection = rejectNonMember(group, resolvedId, groupInstanceId)
  return {
    memberId: rejection === undefined ? resolvedId : memberId,
    errorCode: rejection?.errorCode ?? ErrorCode.NONE
  }
}

const validate = (
  group: ConsumerGroup,
  memberId: string,
  instanceId: string | null,
  generationId: number
): ErrorCode => {
  const rejection = rejectNonMember(group, memberId, instanceId)
  if (rejection !== undefined) return rejection.errorCode
  if (group.members.get(memberId)!.classic === null) return ErrorCode.UNKNOWN_MEMBER_ID
  return currentAssignmentOf(group, memberId).memberEpoch === generationId
    ? ErrorCode.NONE
    : ErrorCode.ILLEGAL_GENERATION
}

const expectJoin = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  { groupId }: ConsumerGroup,
  memberId: string,
  member: MemberMetadata
): void => {
  if (context.timers.isRunning("Join", groupId, memberId)) return
  context.timers.start("Join", groupId, memberId, builder.now + member.rebalanceTimeoutMs)
}

/** Whether another member still owns any partition in this member's target. */
const awaitsPartitions = (group: ConsumerGroup, memberId: string): boolean => {
  const current = currentAssignmentOf(group, memberId)
  for (const [topicId, partitions] of group.targetOf(memberId)) {
    const has = current.assigned.get(topicId)
    for (const partition of partitions) {
      if (has?.has(partition) !== true && group.isHeldByOthers(topicId, partition, current)) return true
    }
  }
  return false
}
