/**
 * DeleteGroups and OffsetDelete: validates a deletion and builds its tombstones.
 *
 * A group can be deleted only if it has no members; member ids that were handed out but not yet used do not count. In
 * an active group of consumers, offsets can be deleted only for topics that no member subscribes to. Otherwise the
 * members would commit those offsets again, and if the group rebalanced first, they would fall back to their offset
 * reset policy. The subscriptions of other protocol types are unknown, so such groups must be empty. Deleting an offset
 * that was never committed is not an error.
 */
import { ErrorCode } from "../../model/ErrorCode.ts"
import { CONSUMER_PROTOCOL_TYPE, subscribedTopics } from "../classic/ConsumerSubscription.ts"
import type { DeleteOffsetsCommand, DeleteOffsetsResult } from "../model/Commands.ts"
import type { GroupRecord } from "../model/GroupRecord.ts"
import type { Group } from "../state/GroupTable.ts"
import type { OffsetTable } from "../state/OffsetTable.ts"

/**
 * Returns tombstones for all of the group's offsets, followed by the group's own tombstone if it is classic. For a
 * consumer group, `ConsumerGroups.delete` writes the group's own tombstones.
 */
export const planGroupDeletion = (
  groupId: string,
  group: Group | undefined,
  offsets: OffsetTable | undefined
): { readonly records: ReadonlyArray<GroupRecord>; readonly errorCode: ErrorCode } => {
  if (group === undefined || offsets === undefined) return { records: [], errorCode: ErrorCode.GROUP_ID_NOT_FOUND }
  if (group.state !== "Empty") return { records: [], errorCode: ErrorCode.NON_EMPTY_GROUP }
  const records: Array<GroupRecord> = []
  for (const [topic, partition] of offsets.partitionsWithOffsets()) {
    records.push({ _tag: "Offset", groupId, topic, partition, value: null })
  }
  if (group.type === "classic") records.push({ _tag: "GroupMetadata", groupId, value: null })
  return { records, errorCode: ErrorCode.NONE }
}

export const planOffsetDeletion = (
  group: Group | undefined,
  offsets: OffsetTable | undefined,
  { groupId, topics }: DeleteOffsetsCommand
): { readonly records: ReadonlyArray<GroupRecord>; readonly result: DeleteOffsetsResult } => {
  const rejected = (errorCode: ErrorCode) =>
    ({ records: [], result: { _tag: "DeleteOffsets", errorCode, topics: [] } }) as const
  if (groupId === "") return rejected(ErrorCode.INVALID_GROUP_ID)
  if (group === undefined || offsets === undefined) return rejected(ErrorCode.GROUP_ID_NOT_FOUND)
  const empty = group.state === "Empty"
  if (!empty && group.type === "classic" && group.protocolType !== CONSUMER_PROTOCOL_TYPE)
    return rejected(ErrorCode.NON_EMPTY_GROUP)
  // If a subscription cannot be parsed, the member may be subscribed to any topic.
  const subscribed = empty ? new Set<string>() : subscribedTo(group)
  const records: Array<GroupRecord> = []
  const results = topics.map(({ topic, partitions }) => {
    const inUse = subscribed === undefined || subscribed.has(topic)
    const errorCode = inUse ? ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC : ErrorCode.NONE
    for (const partition of inUse ? [] : partitions) {
      if (offsets.get(topic, partition) === undefined && !offsets.isUnstable(topic, partition)) continue
      records.push({ _tag: "Offset", groupId, topic, partition, value: null })
    }
    return { topic, partitions: partitions.map((partition) => ({ partition, errorCode })) }
  })
  return { records, result: { _tag: "DeleteOffsets", errorCode: ErrorCode.NONE, topics: results } }
}

export const subscribedTo = (group: Group): ReadonlySet<string> | undefined =>
  group.type === "consumer" ? group.subscribedTopics() : subscribedTopics(group)
