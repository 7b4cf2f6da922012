/**
 * Committed offsets of consumer groups: validation of commits and fetches, and expiration.
 *
 * A commit carries the member's epoch. An older epoch is still accepted for a partition that the member has owned since
 * that epoch, so a commit that is in flight during an epoch bump does not fail. If the group is empty, any client can
 * commit without an epoch.
 */

import { ErrorCode } from "../../model/ErrorCode.ts"
import type { ExpiryTime } from "../../model/Expiry.ts"
import type { CommitCommand, OffsetToCommit } from "../model/Commands.ts"
import type { GroupRecord } from "../model/GroupRecord.ts"
import { isExpired, type OffsetRetention } from "../offsets/Expiry.ts"
import type { TopicsView } from "../state/ConsumerEnvironment.ts"
import type { ConsumerGroup } from "../state/ConsumerGroup.ts"
import type { OffsetTable } from "../state/OffsetTable.ts"
import { currentAssignmentOf } from "./ConsumerContext.ts"

const ALLOW_ALL = (): ErrorCode => ErrorCode.NONE

/** Returns an error code for the whole commit, or a function that checks each offset. */
export const validateConsumerCommit = (
  group: ConsumerGroup,
  topics: TopicsView,
  command: CommitCommand
): ErrorCode | ((offset: OffsetToCommit) => ErrorCode) => {
  const { generationId, memberId } = command
  if (generationId < 0 && group.members.size === 0) return ALLOW_ALL
  const inTransaction = command.producer !== undefined
  if (inTransaction && generationId === -1 && memberId === "" && command.groupInstanceId === null) return ALLOW_ALL
  const member = group.members.get(memberId)
  if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
  if (member.classic === null && command.beforeMemberEpochs && !inTransaction) return ErrorCode.UNSUPPORTED_VERSION
  const current = currentAssignmentOf(group, memberId)
  const usesMemberEpochs = member.classic === null && !command.beforeMemberEpochs
  const stale = usesMemberEpochs ? ErrorCode.STALE_MEMBER_EPOCH : ErrorCode.ILLEGAL_GENERATION
  if (generationId === current.memberEpoch) return ALLOW_ALL
  if (generationId > current.memberEpoch) return stale
  return ({ topic, topicId, partition }) => {
    const id = topics.topicById(topicId)?.topicId ?? topics.topic(topic)?.topicId ?? topicId
    const since = current.assigned.get(id)?.get(partition) ?? current.pendingRevocation.get(id)?.get(partition)
    return since !== undefined && generationId >= since ? ErrorCode.NONE : stale
  }
}

/**
 * Validates an offset fetch. A negative `memberEpoch` without a member id means a non-member, such as an admin tool.
 */
export const validateConsumerFetch = (
  group: ConsumerGroup,
  memberId: string | null,
  memberEpoch: number
): ErrorCode => {
  if (memberId === null && memberEpoch < 0) return ErrorCode.NONE
  if (memberId === null || !group.members.has(memberId)) return ErrorCode.UNKNOWN_MEMBER_ID
  return currentAssignmentOf(group, memberId).memberEpoch === memberEpoch
    ? ErrorCode.NONE
    : ErrorCode.STALE_MEMBER_EPOCH
}

/**
 * Returns tombstones for the expired offsets. `isLeft` is true if the group still has offsets or members. Offsets of
 * subscribed topics never expire. An empty group's retention starts when its last member left (`Departure.ts`).
 */
export const planConsumerExpiry = (
  group: ConsumerGroup,
  offsets: OffsetTable,
  time: ExpiryTime,
  config: OffsetRetention
): { readonly records: ReadonlyArray<GroupRecord>; readonly isLeft: boolean } => {
  const { groupId } = group
  const subscribed = group.subscribedTopics()
  const records: Array<GroupRecord> = []
  const emptySince = group.members.size === 0 ? group.targetTimestamp : 0
  let kept = 0
  for (const [topic, partition, value] of offsets.entries()) {
    const agesFrom = Math.max(value.commitTimestamp, emptySince)
    const isHeld = subscribed.has(topic) || offsets.isUnstable(topic, partition)
    if (!isExpired({ value, agesFrom, isHeld }, time, config)) kept++
    else records.push({ _tag: "Offset", groupId, topic, partition, value: null })
  }
  return { records, isLeft: kept > 0 || offsets.hasUnstable || group.members.size > 0 }
}
