/** The changes that need an empty share group: altering its offsets, deleting them, and deleting the group. */

import { assert, costlyAssertions } from "../../base/Assert.ts"
import { ZERO_UUID } from "../../base/Uuid.ts"
import { ErrorCode } from "../../model/ErrorCode.ts"
import { NO_OFFSET } from "../../share/DeliveryState.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import {
  type AlterShareOffsets,
  type DeleteShareOffsets,
  type Problem,
  type ShareResult,
  shareRejection
} from "../model/ShareCommands.ts"
import type { TopicView } from "../state/ConsumerEnvironment.ts"
import { FIRST_EPOCH, type ShareGroup } from "./ShareGroup.ts"
import { removeMember } from "./ShareMembership.ts"
import type { ShareTable } from "./ShareTable.ts"
import { removeTopic, resetState } from "./StoredState.ts"

const SUCCESS = { errorCode: ErrorCode.NONE, errorMessage: null }
const UNKNOWN = {
  errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorMessage: "This server does not host this topic-partition."
}
const NO_STATE = { ...UNKNOWN, errorMessage: "There is no offset information to delete." }
const INVALID_OFFSET = {
  errorCode: ErrorCode.INVALID_REQUEST,
  errorMessage: "The start offset must be between 0 and 2^53 - 1, or -1 to apply share.auto.offset.reset."
}

const emptyGroupProblem = (table: ShareTable, groupId: string, creates: boolean): Problem | undefined =>
  table.groups.get(groupId)?.state === "Stable"
    ? [ErrorCode.NON_EMPTY_GROUP, "The group is not empty."]
    : table.groupProblem(groupId, creates)

const hasPartition = (topic: TopicView, partition: number): boolean => partition >= 0 && partition < topic.partitions

const countNewPartitions = (table: ShareTable, { groupId, topics }: AlterShareOffsets): number =>
  topics.reduce((sum, { topicName, partitions }) => {
    const topic = table.environment.topics().topic(topicName)
    if (topic === undefined) return sum
    const stored = table.groups.get(groupId)?.topics.get(topic.topicId)
    return sum + partitions.filter(({ partitionIndex: at }) => hasPartition(topic, at) && !stored?.has(at)).length
  }, 0)

/** Keeps the last offset of each partition, so that repeated entries do not multiply the records. */
const withoutRepeats = (command: AlterShareOffsets): AlterShareOffsets => {
  const merged = new Map<string, Map<number, AlterShareOffsets["topics"][number]["partitions"][number]>>()
  for (const { topicName, partitions } of command.topics) {
    const byIndex = merged.getOrInsertComputed(topicName, () => new Map())
    for (const one of partitions) byIndex.set(one.partitionIndex, one)
  }
  return {
    ...command,
    topics: Array.from(merged, ([topicName, last]) => ({ topicName, partitions: [...last.values()] }))
  }
}

/** Sets start offsets, and creates the group if it does not exist. */
export const alterOffsets = (
  table: ShareTable,
  builder: GroupDecisionBuilder,
  request: AlterShareOffsets
): ShareResult => {
  const command = withoutRepeats(request)
  const { _tag, groupId } = command
  const problem = emptyGroupProblem(table, groupId, true) ?? table.admit(groupId, countNewPartitions(table, command))
  if (problem !== undefined) return shareRejection(command, problem)
  const responses = command.topics.map(({ topicName, partitions }) => {
    const topic = table.environment.topics().topic(topicName)
    const results = partitions.map(({ partitionIndex, startOffset }) => {
      if (topic === undefined || !hasPartition(topic, partitionIndex)) return { partitionIndex, ...UNKNOWN }
      if (startOffset < NO_OFFSET || !Number.isSafeInteger(startOffset)) return { partitionIndex, ...INVALID_OFFSET }
      if (!table.groups.has(groupId)) {
        table.write(builder, { _tag: "ShareEpoch", groupId, value: { epoch: FIRST_EPOCH, metadataHash: 0 } })
      }
      resetState(table, builder, table.groups.get(groupId)!, topic, partitionIndex, startOffset)
      return { partitionIndex, ...SUCCESS }
    })
    return { topicName, topicId: topic?.topicId ?? ZERO_UUID, partitions: results }
  })
  return { _tag, ...SUCCESS, responses }
}

export const deleteOffsets = (
  table: ShareTable,
  builder: GroupDecisionBuilder,
  command: DeleteShareOffsets
): ShareResult => {
  const { _tag, groupId } = command
  const problem = emptyGroupProblem(table, groupId, false)
  if (problem !== undefined) return shareRejection(command, problem)
  const group = table.groups.get(groupId)!
  const responses = command.topics.map(({ topicName }) => {
    const topicId = table.environment.topics().topic(topicName)?.topicId
    if (topicId === undefined) return { topicName, topicId: ZERO_UUID, ...UNKNOWN }
    if (!group.topics.has(topicId)) return { topicName, topicId: ZERO_UUID, ...NO_STATE }
    removeTopic(table, builder, group, topicId)
    return { topicName, topicId, ...SUCCESS }
  })
  return { _tag, ...SUCCESS, responses }
}

export const deleteShareGroup = (table: ShareTable, builder: GroupDecisionBuilder, group: ShareGroup): ErrorCode => {
  if (group.state !== "Empty") return ErrorCode.NON_EMPTY_GROUP
  const { groupId } = group
  for (const topicId of group.topics.keys()) removeTopic(table, builder, group, topicId)
  // An assignment can outlive its member if the removal was only partly committed.
  for (const memberId of new Set([...group.targets.keys(), ...group.assignments.keys()])) {
    removeMember(table, builder, groupId, memberId)
  }
  for (const _tag of ["ShareTargetEpoch", "ShareEpoch"] as const) table.write(builder, { _tag, groupId, value: null })
  if (costlyAssertions) assert(!table.groups.has(groupId), "a deleted group must leave no record")
  return ErrorCode.NONE
}
