/** Creates, claims, writes and removes the delivery state of a share group's partitions. */

import { assert } from "../../base/Assert.ts"
import { ErrorCode } from "../../model/ErrorCode.ts"
import type { SharePartitionValue } from "../../protocol/records/ShareGroupRecords.ts"
import { decodeDeliveryState, encodeDeliveryState, NO_OFFSET, stateStartingAt } from "../../share/DeliveryState.ts"
import type {
  ClaimShareState,
  ReadShareState,
  SharePartitionId,
  StoredShareState,
  WriteShareState
} from "../../share/StateCommands.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import { NO_BYTES } from "../model/Commands.ts"
import { type ShareResult, shareRejection } from "../model/ShareCommands.ts"
import type { TopicView } from "../state/ConsumerEnvironment.ts"
import type { ShareGroup } from "./ShareGroup.ts"
import type { ShareTable } from "./ShareTable.ts"

const store = (
  table: ShareTable,
  builder: GroupDecisionBuilder,
  groupId: string,
  { topicId, partition }: SharePartitionId,
  value: SharePartitionValue | null
): void => {
  const before = table.groups.get(groupId)?.stored({ topicId, partition })
  if (before === undefined) assert(value?.owner === null, "a partition's state must be created without an owner")
  else if (value !== null) {
    assert(value.leaderEpoch >= before.leaderEpoch, "the leader epoch of a stored state must not decrease")
    const isWrite = value.owner !== null && value.owner === before.owner
    if (isWrite) assert(value.sequence > before.sequence, "an older write must not replace a newer one")
    else assert(value.sequence === 0, "a claim or a reset must restart the sequence")
    assert(isWrite || value.owner === null || value.state === before.state, "a claim must not change the state")
  }
  table.write(builder, { _tag: "SharePartition", groupId, topicId, partition, value })
}

const resultOf = (
  { topicId, partition }: SharePartitionId,
  errorCode: ErrorCode,
  leaderEpoch = 0,
  state: Uint8Array = NO_BYTES
): StoredShareState => ({ topicId, partition, errorCode, leaderEpoch, state })

export const claimState = (table: ShareTable, builder: GroupDecisionBuilder, command: ClaimShareState): ShareResult => {
  const { _tag, groupId, owner } = command
  const group = table.groups.get(groupId)
  if (group === undefined) return shareRejection(command, [ErrorCode.GROUP_ID_NOT_FOUND, null])
  const partitions = command.partitions.map((claim) => {
    const { leaderEpoch } = claim
    const stored = group.stored(claim)
    if (stored === undefined) return resultOf(claim, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    if (leaderEpoch < stored.leaderEpoch) return resultOf(claim, ErrorCode.FENCED_LEADER_EPOCH, stored.leaderEpoch)
    // A duplicate of the current claim must not reset the sequence, or an old write could be applied again.
    if (owner !== stored.owner) store(table, builder, groupId, claim, { ...stored, leaderEpoch, owner, sequence: 0 })
    return resultOf(claim, ErrorCode.NONE, leaderEpoch, stored.state)
  })
  return { _tag, errorCode: ErrorCode.NONE, partitions }
}

export const writeState = (table: ShareTable, builder: GroupDecisionBuilder, command: WriteShareState): ShareResult => {
  const { _tag, groupId } = command
  const group = table.groups.get(groupId)
  const partitions = command.partitions.map((write) => {
    const { owner, sequence, state } = write
    const stored = group?.stored(write)
    if (stored?.owner !== owner) return resultOf(write, ErrorCode.FENCED_STATE_EPOCH, stored?.leaderEpoch)
    if (sequence > stored.sequence) {
      store(table, builder, groupId, write, { ...stored, sequence, state: new Uint8Array(state) })
    }
    return resultOf(write, ErrorCode.NONE, stored.leaderEpoch)
  })
  return { _tag, errorCode: ErrorCode.NONE, partitions }
}

export const readState = (table: ShareTable, command: ReadShareState): ShareResult => {
  const group = table.groups.get(command.groupId)
  if (group === undefined) return shareRejection(command, [ErrorCode.GROUP_ID_NOT_FOUND, null])
  const partitions = [...group.topics].flatMap(([topicId, stored]) =>
    [...stored]
      .sort(([a], [b]) => a - b)
      .map(([partition, { leaderEpoch, state }]) =>
        resultOf({ topicId, partition }, ErrorCode.NONE, leaderEpoch, state)
      )
  )
  return { _tag: command._tag, errorCode: ErrorCode.NONE, partitions }
}

const initialPartitionsOf = (group: ShareGroup, topic: TopicView): number =>
  group.topics.get(topic.topicId)?.values().next().value?.initialPartitions ?? topic.partitions

/** Starts a partition at `offset`, and fences its owner. Pending dead letters are kept. */
export const resetState = (
  table: ShareTable,
  builder: GroupDecisionBuilder,
  group: ShareGroup,
  topic: TopicView,
  partition: number,
  offset: number
): void => {
  const id = { topicId: topic.topicId, partition }
  const before = group.stored(id)
  const deadLetters = before === undefined ? [] : decodeDeliveryState(before.state).deadLetters
  store(table, builder, group.groupId, id, {
    metadataOffset: table.environment.topics().version,
    initialPartitions: initialPartitionsOf(group, topic),
    leaderEpoch: before?.leaderEpoch ?? 0,
    owner: null,
    sequence: 0,
    state: encodeDeliveryState({ ...stateStartingAt(offset), deadLetters })
  })
}

/**
 * Creates the state that a topic's partitions lack. A partition that was added after the group began to use the topic
 * starts at offset 0. Kafka applies `share.auto.offset.reset` instead, which skips records that precede the first fetch.
 */
export const initializeTopic = (
  table: ShareTable,
  builder: GroupDecisionBuilder,
  group: ShareGroup,
  topic: TopicView
): void => {
  const initialPartitions = initialPartitionsOf(group, topic)
  const stored = group.topics.get(topic.topicId)
  for (let partition = 0; partition < topic.partitions; partition++) {
    if (stored?.has(partition) === true) continue
    resetState(table, builder, group, topic, partition, partition < initialPartitions ? NO_OFFSET : 0)
  }
}

export const removeTopic = (
  table: ShareTable,
  builder: GroupDecisionBuilder,
  group: ShareGroup,
  topicId: string
): void => {
  for (const partition of [...group.topics.get(topicId)!.keys()]) {
    store(table, builder, group.groupId, { topicId, partition }, null)
  }
}

/** Removes the state of deleted topics. A topic that is newer than this node's metadata does not count as deleted. */
export const removeDeletedTopics = (table: ShareTable, builder: GroupDecisionBuilder, groupId: string): void => {
  const group = table.groups.get(groupId)
  if (group === undefined) return
  const topics = table.environment.topics()
  for (const [topicId, partitions] of group.topics) {
    if (topics.topicById(topicId) !== undefined) continue
    const wasKnown = [...partitions.values()].some(({ metadataOffset }) => metadataOffset <= topics.version)
    if (wasKnown) removeTopic(table, builder, group, topicId)
  }
}
