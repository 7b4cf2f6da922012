/**
 * Removal of members from a consumer group, because they leave, an operator removes them, or they time out.
 *
 * A removed member releases its partitions immediately, and the group epoch increases. A static member can leave
 * temporarily and keeps its partitions until its session expires. If only classic members remain, the group is
 * downgraded to a classic group.
 */

import { ErrorCode } from "../../model/ErrorCode.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import {
  type ConsumerHeartbeatCommand,
  type ConsumerHeartbeatResult,
  consumerHeartbeatError
} from "../model/Commands.ts"
import { NO_EPOCH_PARTITIONS } from "../model/ConsumerRecord.ts"
import { partitionsOf, withAssignmentEpoch } from "../model/PartitionSets.ts"
import type { ConsumerGroup } from "../state/ConsumerGroup.ts"
import { type ConsumerContext, currentAssignmentOf, triggered, write } from "./ConsumerContext.ts"
import { STATIC_LEAVE_EPOCH } from "./HeartbeatValidation.ts"
import { rejectNonMember, removeMember } from "./Membership.ts"
import { downgrade, shouldDowngrade } from "./Migration.ts"
import { bumpForDeparture } from "./Subscriptions.ts"

export const leave = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  command: ConsumerHeartbeatCommand
): ConsumerHeartbeatResult => {
  const { groupId, memberId, memberEpoch } = command
  const group = context.table.get(groupId)?.group
  if (group === undefined) {
    return consumerHeartbeatError(ErrorCode.GROUP_ID_NOT_FOUND, `Group ${groupId} not found.`)
  }
  if (group.type !== "consumer") {
    return consumerHeartbeatError(ErrorCode.GROUP_ID_NOT_FOUND, `Group ${groupId} is not a consumer group.`)
  }
  const rejection = rejectNonMember(group, memberId, command.instanceId)
  if (rejection !== undefined) return rejection
  if (memberEpoch === STATIC_LEAVE_EPOCH) leaveTemporarily(context, builder, group, memberId)
  else {
    triggered(context, group, { kind: "left", member: group.members.get(memberId) })
    remove(context, builder, group, new Set([memberId]))
  }
  return {
    _tag: "ConsumerHeartbeat",
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    memberId,
    memberEpoch,
    heartbeatIntervalMs: 0,
    assignment: null
  }
}

/**
 * Marks a static member as temporarily gone. Its process has stopped, so it has nothing left to revoke. The process
 * that rejoins with its instance id may commit with any epoch, so the retained partitions get assignment epoch 0, as in
 * Kafka 4.3.
 */
const leaveTemporarily = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  memberId: string
): void => {
  const { groupId } = group
  context.timers.stop("Rebalance", groupId, memberId)
  const current = currentAssignmentOf(group, memberId)
  const value = {
    ...current,
    memberEpoch: STATIC_LEAVE_EPOCH,
    assigned: withAssignmentEpoch(partitionsOf(current.assigned), 0),
    pendingRevocation: NO_EPOCH_PARTITIONS
  }
  write(context, builder, { _tag: "ConsumerGroupCurrentMemberAssignment", groupId, memberId, value })
}

/** Removes the members from the group in one step. */
export const remove = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  memberIds: ReadonlySet<string>
): void => {
  if (memberIds.size === 0) return
  if (shouldDowngrade(context, group, memberIds)) {
    downgrade(context, builder, group, group.epoch, memberIds)
    return
  }
  for (const memberId of memberIds) removeMember(context, builder, group, memberId)
  bumpForDeparture(context, builder, group)
  if (group.members.size > 0) return
  // The time of the empty target starts the retention. Many clients commit only offsets that have changed, so a quiet
  // partition's offset would otherwise expire during a short restart.
  const value = { assignmentEpoch: group.epoch, assignmentTimestamp: builder.now.stampMs }
  write(context, builder, { _tag: "ConsumerGroupTargetAssignmentMetadata", groupId: group.groupId, value })
}
