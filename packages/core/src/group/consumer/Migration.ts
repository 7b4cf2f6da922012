/**
 * Migration of a group between the classic and consumer protocols. An empty group simply switches; a non-empty group
 * migrates online.
 *
 * An **upgrade** happens when a consumer protocol member joins a classic group of consumers. The existing members move
 * to the new consumer group with their current partitions, and that group serves their JoinGroup, SyncGroup and
 * Heartbeat requests (`ClassicMembers.ts`). Members that are waiting in a rebalance are told to rejoin.
 *
 * A **downgrade** happens when the last consumer protocol member leaves, or restarts as a static member of the classic
 * protocol. The members become a classic group. None of them knows that it leads before the next rebalance, so the
 * coordinator watches their topics until then (`DowngradeWatch.ts`).
 *
 * A static member that only changes its protocol keeps its partitions. If the group was stable, it stays stable.
 *
 * `group.consumer.migration.policy` sets which directions are allowed. Groups of other protocol types cannot migrate.
 */
import { ErrorCode } from "../../model/ErrorCode.ts"
import type {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription
} from "../../protocol/records/ConsumerProtocol.ts"
import { ClassicGroup } from "../classic/ClassicGroup.ts"
import { CONSUMER_PROTOCOL_TYPE } from "../classic/ConsumerSubscription.ts"
import { type Member, makeMember, metadataFor } from "../classic/Member.ts"
import {
  dropAssignments,
  type GroupDecisionBuilder,
  prepareRebalance,
  renewSession as renewClassicSession,
  respondToJoin
} from "../classic/Rebalance.ts"
import { joinError } from "../model/Commands.ts"
import { MemberState, NO_EPOCH_PARTITIONS, type Partitions } from "../model/ConsumerRecord.ts"
import { MEMBERS_MAX } from "../model/GroupConfig.ts"
import { withAssignmentEpoch, partitionsOf as withoutEpochs } from "../model/PartitionSets.ts"
import { type ConsumerEnvironment, mayDowngrade, mayUpgrade, type TopicsView } from "../state/ConsumerEnvironment.ts"
import { ConsumerGroup } from "../state/ConsumerGroup.ts"
import { assignmentFor, readMember } from "./ClassicProtocol.ts"
import { type ConsumerContext, consumerGroup, currentAssignmentOf, renewSession, write } from "./ConsumerContext.ts"
import { membersMaxOf, removeMember, sortedNames } from "./Membership.ts"
import { hashOf } from "./Subscriptions.ts"

/** Returns why a non-empty classic group cannot be upgraded, or undefined if it can. */
export const upgradeProblem = (environment: ConsumerEnvironment, group: ClassicGroup): string | undefined => {
  const cannot = `Cannot upgrade classic group ${group.groupId} to consumer group because`
  if (!mayUpgrade(environment.migrationPolicy)) return `${cannot} online upgrade is disabled.`
  if (group.protocolType !== CONSUMER_PROTOCOL_TYPE) {
    return `${cannot} the group does not use the consumer embedded protocol.`
  }
  if (group.members.size > membersMaxOf(environment)) {
    return `${cannot} the group size exceeds the consumer group maximum size.`
  }
  for (const member of group.members.values()) {
    const read = readMember(group, member)
    if (read === undefined) return `${cannot} the embedded consumer protocol is malformed.`
    // An assignment with user data cannot be converted, because only the leader's assignor can interpret that data.
    if (read.assignment.userData !== null && read.assignment.userData.length > 0) {
      return `${cannot} an unsupported custom assignor is in use. Switch to a default assignor before upgrading.`
    }
  }
  return undefined
}

/**
 * Creates the consumer group if it does not exist, or converts it if it is classic. The caller has already checked that
 * this is allowed.
 */
export const becomeConsumerGroup = (context: ConsumerContext, builder: GroupDecisionBuilder, groupId: string): void => {
  const entry = context.table.get(groupId)
  if (entry === undefined) {
    context.table.create(groupId).group = new ConsumerGroup(groupId)
    return
  }
  const { group } = entry
  if (group.type === "consumer") return
  const upgraded = readMembers(context, group)
  requestRejoin(context, builder, group)
  write(context, builder, { _tag: "GroupMetadata", groupId, value: null })
  entry.group = new ConsumerGroup(groupId)
  if (upgraded.length > 0) writeUpgraded(context, builder, group, upgraded)
}

interface UpgradedMember {
  readonly member: Member
  readonly subscription: ConsumerProtocolSubscription
  readonly partitions: Partitions
}

const readMembers = (context: ConsumerContext, group: ClassicGroup): ReadonlyArray<UpgradedMember> => {
  const topics = context.environment.topics()
  const upgraded: Array<UpgradedMember> = []
  for (const member of group.members.values()) {
    const read = readMember(group, member)
    if (read === undefined) continue
    upgraded.push({ member, subscription: read.subscription, partitions: partitionsOf(read.assignment, topics) })
  }
  return upgraded
}

const partitionsOf = (assignment: ConsumerProtocolAssignment, topics: TopicsView): Partitions => {
  const partitions = new Map<string, ReadonlyArray<number>>()
  for (const { topic, partitions: numbers } of assignment.assignedPartitions) {
    const topicId = topics.topic(topic)?.topicId
    if (topicId !== undefined && numbers.length > 0)
      partitions.set(
        topicId,
        [...new Set(numbers)].sort((a, b) => a - b)
      )
  }
  return partitions
}

const requestRejoin = (context: ConsumerContext, builder: GroupDecisionBuilder, group: ClassicGroup): void => {
  dropAssignments(context.classic, builder, group, ErrorCode.REBALANCE_IN_PROGRESS)
  for (const member of group.members.values()) {
    respondToJoin(builder, group, member, joinError(ErrorCode.REBALANCE_IN_PROGRESS, member.memberId))
  }
}

const writeUpgraded = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  { groupId, generation, state }: ClassicGroup,
  upgraded: ReadonlyArray<UpgradedMember>
): void => {
  const epoch = Math.max(generation, 1)
  for (const { member, subscription } of upgraded) {
    const value = {
      instanceId: member.groupInstanceId,
      rackId: subscription.rackId === "" ? null : subscription.rackId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: sortedNames(subscription.topics),
      subscribedTopicRegex: "",
      rebalanceTimeoutMs: member.rebalanceTimeoutMs,
      serverAssignor: null,
      classic: { sessionTimeoutMs: member.sessionTimeoutMs, supportedProtocols: member.protocols }
    }
    write(context, builder, { _tag: "ConsumerGroupMemberMetadata", groupId, memberId: member.memberId, value })
    renewSession(context, builder, groupId, member.memberId, value)
  }
  // A group in a rebalance needs a new assignment. Without the hash of its topics, it gets a new epoch at once.
  const metadataHash =
    state === "Stable" ? hashOf(consumerGroup(context, groupId).subscribedTopics(), context.environment.topics()) : 0
  write(context, builder, { _tag: "ConsumerGroupMetadata", groupId, value: { epoch, metadataHash } })
  for (const { member, partitions } of upgraded) {
    const { memberId } = member
    write(context, builder, { _tag: "ConsumerGroupTargetAssignmentMember", groupId, memberId, value: partitions })
  }
  write(context, builder, {
    _tag: "ConsumerGroupTargetAssignmentMetadata",
    groupId,
    value: { assignmentEpoch: epoch, assignmentTimestamp: 0 }
  })
  for (const { member, partitions } of upgraded) {
    const value = {
      memberEpoch: epoch,
      previousMemberEpoch: epoch,
      state: MemberState.STABLE,
      assigned: withAssignmentEpoch(partitions, epoch),
      pendingRevocation: NO_EPOCH_PARTITIONS
    }
    write(context, builder, { _tag: "ConsumerGroupCurrentMemberAssignment", groupId, memberId: member.memberId, value })
  }
}

const NO_MEMBERS: ReadonlySet<string> = new Set()

/** Whether the group should be downgraded once these members have left. */
export const shouldDowngrade = (
  context: ConsumerContext,
  group: ConsumerGroup,
  leaving: ReadonlySet<string> = NO_MEMBERS
): boolean => {
  if (!mayDowngrade(context.environment.migrationPolicy)) return false
  const remaining = group.members.size - leaving.size
  if (remaining === 0 || remaining > Math.min(context.classic.config.membersMax, MEMBERS_MAX)) return false
  const members = [...group.members].filter(([memberId]) => !leaving.has(memberId))
  if (members.some(([, { classic }]) => classic === null)) return false
  const [first, ...others] = members.map(([, { classic }]) => classic!.supportedProtocols)
  return first!.some(({ name }) => others.every((protocols) => protocols.some((offered) => offered.name === name)))
}

/**
 * Converts the remaining members, which all use the classic protocol, into a classic group. `generation` is the group
 * epoch before this request, which the members know.
 *
 * The group rebalances unless all members stay and have their target. Otherwise a member that waits for a partition
 * would never get it, because a stable classic group has no reason to make it rejoin.
 */
export const downgrade = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  generation: number,
  leaving: ReadonlySet<string> = NO_MEMBERS
): ClassicGroup => {
  const { groupId, metadataHash } = group
  const staysStable = leaving.size === 0 && group.state === "Stable"
  const classic = classicFrom(builder, group, leaving)
  classic.generation = generation
  const topics = context.environment.topics()
  const held = new Map<string, Uint8Array>()
  for (const member of classic.members.values()) {
    const metadata = metadataFor(member, classic.protocolName)
    const { assigned } = currentAssignmentOf(group, member.memberId)
    held.set(member.memberId, assignmentFor(withoutEpochs(assigned), topics, metadata))
    member.assignment = assignmentFor(group.targetOf(member.memberId), topics, metadata)
  }
  // Store what the members hold, not their targets. A coordinator that loads the group before its rebalance has ended
  // takes it for stable, and must see that a partition has no owner.
  const value = classic.toRecordValue(held)
  deleteGroupRecords(context, builder, group)
  write(context, builder, { _tag: "GroupMetadata", groupId, value })
  const created = context.table.get(groupId)!.group as ClassicGroup
  created.downgradeWatch = { topicsSeen: -1, metadataHash }
  for (const member of created.members.values()) {
    const { protocols, assignment } = classic.members.get(member.memberId)!
    // Restore all of the member's protocols. The record has metadata only for the selected protocol, but the next
    // selection must consider them all.
    created.setProtocols(member, protocols)
    // As in Kafka, DescribeGroups shows the targets during the rebalance. In a stable group, the members hold them.
    member.assignment = assignment
    renewClassicSession(context.classic, builder, created, member.memberId, member.sessionTimeoutMs)
  }
  if (!staysStable) prepareRebalance(context.classic, builder, created)
  return created
}

const classicFrom = (
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  leaving: ReadonlySet<string>
): ClassicGroup => {
  const classic = new ClassicGroup(group.groupId)
  for (const [memberId, member] of group.members) {
    if (leaving.has(memberId)) continue
    const { sessionTimeoutMs, supportedProtocols } = member.classic!
    const { clientId, clientHost, rebalanceTimeoutMs } = member
    const identity = { memberId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs }
    classic.add(makeMember({ ...identity, groupInstanceId: member.instanceId, protocols: supportedProtocols }))
  }
  classic.protocolType = CONSUMER_PROTOCOL_TYPE
  classic.protocolName = classic.selectProtocol()
  classic.enter("Stable", builder.now.stampMs)
  return classic
}

/** Deletes the empty consumer group, and creates an empty classic group with the same id. */
export const becomeEmptyClassicGroup = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  groupId: string
): ClassicGroup => {
  deleteGroupRecords(context, builder, consumerGroup(context, groupId))
  const classic = new ClassicGroup(groupId)
  context.journal.stageWithLast(groupId, context.table.swap(context.table.get(groupId)!, classic))
  return classic
}

/** Writes tombstones for all records that the group may have in the log. */
export const deleteGroupRecords = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup
): void => {
  const { groupId } = group
  for (const memberId of [...group.members.keys()]) removeMember(context, builder, group, memberId)
  for (const regularExpression of [...group.regexes.keys()]) {
    write(context, builder, { _tag: "ConsumerGroupRegularExpression", groupId, regularExpression, value: null })
  }
  write(context, builder, { _tag: "ConsumerGroupTargetAssignmentMetadata", groupId, value: null })
  write(context, builder, { _tag: "ConsumerGroupMetadata", groupId, value: null })
}
