/**
 * The subscription and assignment formats of the classic protocol, which the coordinator reads and writes for classic
 * members of a consumer group.
 */

import { ProtocolError } from "../../protocol/codec/ProtocolError.ts"
import { ConsumerProtocolAssignment, ConsumerProtocolSubscription } from "../../protocol/records/ConsumerProtocol.ts"
import { decodeVersionedLenient, encodeVersioned } from "../../protocol/records/CoordinatorRecord.ts"
import type { ClassicGroup } from "../classic/ClassicGroup.ts"
import { type Member, metadataFor } from "../classic/Member.ts"
import type { Partitions } from "../model/ConsumerRecord.ts"
import type { TopicPartitions } from "../model/PartitionSets.ts"
import type { TopicsView } from "../state/ConsumerEnvironment.ts"

/** Parses a subscription. Returns undefined if the bytes are not a consumer subscription. */
export const readSubscription = (metadata: Uint8Array): ConsumerProtocolSubscription | undefined => {
  try {
    return decodeVersionedLenient(ConsumerProtocolSubscription, metadata)
  } catch (error) {
    if (error instanceof ProtocolError) return undefined
    throw error
  }
}

/**
 * Parses a member's subscription and assignment, or returns undefined if they are not in the consumer format. An
 * unassigned member has no assignment bytes.
 */
export const readMember = (group: ClassicGroup, member: Member) => {
  const metadata =
    group.protocolName === null ? (member.protocols[0]?.metadata ?? null) : metadataFor(member, group.protocolName)
  const subscription = metadata === null ? undefined : readSubscription(metadata)
  if (subscription === undefined) return undefined
  try {
    const assignment: ConsumerProtocolAssignment =
      member.assignment.length === 0
        ? { assignedPartitions: [], userData: null }
        : decodeVersionedLenient(ConsumerProtocolAssignment, member.assignment)
    return { subscription, assignment }
  } catch (error) {
    if (error instanceof ProtocolError) return undefined
    throw error
  }
}

/** Returns the partitions that the member reports as owned, for topics that still exist. */
export const ownedOf = (
  subscription: ConsumerProtocolSubscription,
  topics: TopicsView
): ReadonlyArray<TopicPartitions> => {
  const owned: Array<TopicPartitions> = []
  for (const { topic, partitions } of subscription.ownedPartitions) {
    const topicId = topics.topic(topic)?.topicId
    if (topicId !== undefined) owned.push({ topicId, partitions })
  }
  return owned
}

/** Encodes an assignment in the version of the member's subscription. Deleted topics have no name and are omitted. */
export const assignmentFor = (partitions: Partitions, topics: TopicsView, metadata: Uint8Array): Uint8Array => {
  const { first, last } = ConsumerProtocolAssignment.versions
  const wanted = metadata.length < 2 ? first : new DataView(metadata.buffer, metadata.byteOffset).getInt16(0)
  const assignedPartitions = Array.from(partitions, ([topicId, numbers]) => ({
    topic: topics.topicById(topicId)?.name,
    partitions: [...numbers]
  })).filter((entry): entry is { topic: string; partitions: Array<number> } => entry.topic !== undefined)
  const version = Math.max(first, Math.min(last, wanted))
  return encodeVersioned(ConsumerProtocolAssignment, version, { assignedPartitions, userData: null })
}
