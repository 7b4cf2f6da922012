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
import { CONSUMER_PROTOCOL_TYPE } from "../classic/ConsumerSubscription.ts"
import { join as joinClassicGroup } from "../classic/Join.ts"
import { copyProtocols } from "../classic/Member.ts"
import { leaveTrigger } from "../classic/Membership.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import {
  type HeartbeatCommand,
  type JoinCommand,
  type JoinResult,
  joinError,
  type LeaveCommand,
  type LeaveResult,
  NO_BYTES,
  type SyncCommand,
  type SyncResult,
  syncError
} from "../model/Commands.ts"
import { type MemberMetadata, MemberState } from "../model/ConsumerRecord.ts"
import { partitionsOf } from "../model/PartitionSets.ts"
import { SUBSCRIBED_TOPICS_MAX } from "../state/ConsumerEnvironment.ts"
import type { ConsumerGroup } from "../state/ConsumerGroup.ts"
import { assignmentFor, ownedOf, readSubscription } from "./ClassicProtocol.ts"
import { type ConsumerContext, currentAssignmentOf, renewSession, triggered, write } from "./ConsumerContext.ts"
import { remove } from "./Departure.ts"
import { reconcileMember } from "./MemberStep.ts"
import {
  hasSpaceFor,
  rejectNonMember,
  sameMember,
  sameSubscription,
  sortedNames,
  takeOverInstance
} from "./Membership.ts"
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
  const memberId = command.memberId === "" ? command.kafkaUuid : command.memberId
  builder.respond(ticket, join(context, builder, group, command, memberId))
}

/** Returns the error for a join that must be rejected. As in Kafka, only MEMBER_ID_REQUIRED comes with a member id. */
const rejectJoin = (context: ConsumerContext, group: ConsumerGroup, command: JoinCommand): JoinResult | undefined => {
  const { memberId, groupInstanceId } = command
  const inconsistent = joinError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, "")
  if (context.environment.migrationPolicy === "disabled") return inconsistent
  if (!hasSpaceFor(context, group, memberId, groupInstanceId)) return joinError(ErrorCode.GROUP_MAX_SIZE_REACHED, "")
  if (!supportsProtocols(group, command)) return inconsistent
  if (memberId === "" && groupInstanceId === null && command.requireKnownMemberId) {
    return joinError(ErrorCode.MEMBER_ID_REQUIRED, command.kafkaUuid)
  }
  // Accept any id from a dynamic member, because the coordinator does not store the ids that it hands out with
  // MEMBER_ID_REQUIRED.
  const rejection =
    memberId === "" || groupInstanceId === null ? undefined : rejectNonMember(group, memberId, groupInstanceId)
  if (rejection !== undefined) return joinError(rejection.errorCode, "")
  const subscription = readSubscription(command.protocols[0]!.metadata)
  return subscription === undefined || subscription.topics.length > SUBSCRIBED_TOPICS_MAX ? inconsistent : undefined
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
  if (changed) triggered(context, group, { kind: before ? "resubscribed" : "joined", member, reason: command.reason })
  const downgrades = before?.classic === null && command.groupInstanceId !== null && shouldDowngrade(context, group)
  const generation = group.epoch
  refreshSubscriptions(context, builder, group, changed)
  // After a downgrade, the group's leader computes the next assignment.
  if (!downgrades) refreshTarget(context, builder, group)
  if (!downgrades || group.epoch === group.targetEpoch) {
    reconcileMember(context, builder, group, memberId, ownedOf(subscription, context.environment.topics()), changed)
  }
  const result = joined(memberId, currentAssignmentOf(group, memberId).memberEpoch, command.protocols[0]!.name)
  if (downgrades) return { ...result, protocolName: downgrade(context, builder, group, generation).protocolName }
  context.timers.stop("Rebalance", groupId, memberId)
  context.timers.stop("Join", groupId, memberId)
  context.timers.start("Sync", groupId, memberId, builder.now.timerMs + command.rebalanceTimeoutMs)
  renewSession(context, builder, groupId, memberId, member)
  return result
}

const joined = (memberId: string, generationId: number, protocolName: string): JoinResult => ({
  _tag: "Join",
  errorCode: ErrorCode.NONE,
  generationId,
  protocolType: CONSUMER_PROTOCOL_TYPE,
  protocolName,
  leader: "",
  skipAssignment: false,
  memberId,
  members: []
})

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
    const { memberId, groupInstanceId } = identity
    // An operator can remove a static member by its instance id alone.
    const isByInstance = memberId === "" && groupInstanceId !== null
    const resolvedId = isByInstance ? (group.staticMembers.get(groupInstanceId) ?? "") : memberId
    const errorCode = rejectNonMember(group, resolvedId, groupInstanceId)?.errorCode ?? ErrorCode.NONE
    if (errorCode === ErrorCode.NONE) {
      leaving.add(resolvedId)
      triggered(context, group, leaveTrigger({ ...identity, sender: command.clientId }, group.members.get(resolvedId)!))
    }
    // The client finds each result by the identity that it sent.
    return { memberId, groupInstanceId, errorCode }
  })
  remove(context, builder, group, leaving)
  return { _tag: "Leave", errorCode: ErrorCode.NONE, members }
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
  context.timers.start("Join", groupId, memberId, builder.now.timerMs + member.rebalanceTimeoutMs)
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
