/**
 * The read-only view of a consumer group that ConsumerGroupDescribe returns.
 */
import { ErrorCode } from "../../model/ErrorCode.ts"
import { heldPartitions, listOwned, listPartitions, type TopicPartitions } from "../model/PartitionSets.ts"
import type { TopicsView } from "../state/ConsumerEnvironment.ts"
import type { ConsumerGroup } from "../state/ConsumerGroup.ts"
import { currentAssignmentOf } from "./ConsumerContext.ts"

export interface DescribedPartitions {
  readonly topicId: string
  readonly topicName: string
  readonly partitions: ReadonlyArray<number>
}

export interface ConsumerMemberDescription {
  readonly memberId: string
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly memberEpoch: number
  readonly clientId: string
  readonly clientHost: string
  readonly subscribedTopicNames: ReadonlyArray<string>
  readonly subscribedTopicRegex: string | null
  readonly assignment: ReadonlyArray<DescribedPartitions>
  readonly targetAssignment: ReadonlyArray<DescribedPartitions>
  /** 0 for the classic protocol, 1 for the consumer protocol. */
  readonly memberType: number
}

export interface ConsumerGroupDescription {
  readonly errorCode: ErrorCode
  readonly errorMessage: string | null
  readonly groupId: string
  readonly groupState: string
  readonly groupEpoch: number
  readonly assignmentEpoch: number
  readonly assignorName: string
  readonly members: ReadonlyArray<ConsumerMemberDescription>
}

export const describeConsumer = (
  group: ConsumerGroup,
  topics: TopicsView,
  assignorName: string
): ConsumerGroupDescription => ({
  errorCode: ErrorCode.NONE,
  errorMessage: null,
  groupId: group.groupId,
  groupState: group.state,
  groupEpoch: group.epoch,
  assignmentEpoch: group.targetEpoch,
  assignorName,
  members: Array.from(group.members, ([memberId, member]) => {
    const current = currentAssignmentOf(group, memberId)
    return {
      memberId,
      instanceId: member.instanceId,
      rackId: member.rackId,
      memberEpoch: current.memberEpoch,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: member.subscribedTopicNames,
      subscribedTopicRegex: member.subscribedTopicRegex,
      assignment: withTopicNames(listOwned(heldPartitions(current)), topics),
      targetAssignment: withTopicNames(listPartitions(group.targetOf(memberId)), topics),
      memberType: member.classic === null ? 1 : 0
    }
  })
})

export const noConsumerGroup = (groupId: string, errorMessage: string): ConsumerGroupDescription => ({
  errorCode: ErrorCode.GROUP_ID_NOT_FOUND,
  errorMessage,
  groupId,
  groupState: "",
  groupEpoch: 0,
  assignmentEpoch: 0,
  assignorName: "",
  members: []
})

/** Adds topic names, and omits the partitions of deleted topics. */
export const withTopicNames = (
  owned: ReadonlyArray<TopicPartitions>,
  topics: TopicsView
): ReadonlyArray<DescribedPartitions> => {
  const described: Array<DescribedPartitions> = []
  for (const { topicId, partitions } of owned) {
    const topicName = topics.topicById(topicId)?.name
    if (topicName !== undefined) described.push({ topicId, topicName, partitions })
  }
  return described
}
