/** Finds the partitions that a group's members are assigned, in any protocol. */
import { ProtocolError } from "../protocol/codec/ProtocolError.ts"
import { ConsumerProtocolAssignment } from "../protocol/records/ConsumerProtocol.ts"
import { decodeVersionedLenient } from "../protocol/records/CoordinatorRecord.ts"
import { currentAssignmentOf } from "./consumer/ConsumerContext.ts"
import { heldPartitions } from "./model/PartitionSets.ts"
import type { ShareGroup } from "./share/ShareGroup.ts"
import type { TopicsView, TopicView } from "./state/ConsumerEnvironment.ts"
import type { Group } from "./state/GroupTable.ts"

/** A client chooses the bytes, so undecodable ones count as empty. */
function classicAssignment(bytes: Uint8Array): ConsumerProtocolAssignment["assignedPartitions"] {
  if (bytes.length === 0) return []
  try {
    return decodeVersionedLenient(ConsumerProtocolAssignment, bytes).assignedPartitions
  } catch (error) {
    if (error instanceof ProtocolError) return []
    throw error
  }
}

/** By topic name and partition, the id of the member. It is empty in a share group, whose members share partitions. */
export type Owners = ReadonlyMap<string, ReadonlyMap<number, string>>

/** Returns the assigned partitions that exist. */
export function assignedPartitions(group: Group | ShareGroup, topics: TopicsView): Owners {
  const assigned = new Map<string, Map<number, string>>()
  const add = (memberId: string, topic: TopicView | undefined, partitions: Iterable<number>): void => {
    if (topic === undefined) return
    for (const partition of partitions) {
      if (partition < 0 || partition >= topic.partitions) continue
      assigned.set(topic.name, (assigned.get(topic.name) ?? new Map<number, string>()).set(partition, memberId))
    }
  }
  if (group.type === "share") {
    for (const memberId of group.members.keys())
      for (const { topicId, partitions } of group.targets.get(memberId)?.topicPartitions ?? [])
        add("", topics.topicById(topicId), partitions)
  } else if (group.type === "consumer") {
    for (const memberId of group.members.keys())
      for (const [topicId, epochs] of heldPartitions(currentAssignmentOf(group, memberId)))
        add(memberId, topics.topicById(topicId), epochs.keys())
  } else if (group.protocolType === "consumer") {
    for (const { memberId, assignment } of group.members.values())
      for (const { topic, partitions } of classicAssignment(assignment)) add(memberId, topics.topic(topic), partitions)
  }
  return assigned
}
