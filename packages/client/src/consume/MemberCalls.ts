/** The requests of a consumer group's member (KIP-848) that reads one topic. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { onGroup, onTopic } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError, notRetriable } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import type { Heard, Position } from "./Membership.ts"

export interface Identity {
  readonly group: string
  readonly memberId: string
  readonly topic: string
  /** Offsets belong to this topic, and not to a later one with its name, if the broker takes commits by id. */
  readonly topicId: string
  /** How long the group waits for this member to give up a partition. */
  readonly rebalanceTimeoutMs: number
}

/** `lastEpoch` is that of a `Range`. */
export type Offset = Position & { readonly lastEpoch?: number | undefined }

export const LEAVE_EPOCH = -1
/** The errors after which a member must join again, without its partitions. */
export const MEMBERSHIP_LOST: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.FENCED_MEMBER_EPOCH
])

const errorOf = ({ group, topic }: Identity, code: number, what: string, detail?: string | null): ClientError =>
  brokerError(code, `${what} group ${group}`, detail, [onGroup("READ", group), onTopic("READ", topic)])

/** Each heartbeat has all fields, so each response has the assignment, also if an earlier one was lost. */
export function heartbeat(
  client: KafkaClient,
  member: Identity,
  memberEpoch: number,
  owned: ReadonlyArray<number>
): Effect.Effect<Heard, ClientError> {
  const { group: groupId, memberId, topic, topicId, rebalanceTimeoutMs } = member
  const topicPartitions = owned.length === 0 ? [] : [{ topicId, partitions: owned }]
  const request = { groupId, memberId, memberEpoch, rebalanceTimeoutMs, subscribedTopicNames: [topic], topicPartitions }
  return client.send(ConsumerGroupHeartbeatApi, request, (response) => {
    const { errorCode, errorMessage, memberEpoch: epoch, heartbeatIntervalMs: intervalMs } = response
    if (errorCode !== ErrorCode.NONE) return errorOf(member, errorCode, "Sending a heartbeat to", errorMessage)
    const topics = response.assignment?.topicPartitions.filter(({ partitions }) => partitions.length > 0)
    if (topics?.some((one) => one.topicId !== topicId))
      return notRetriable(brokerError(ErrorCode.UNKNOWN_TOPIC_ID, `Topic ${topic}`, "it was deleted."))
    return Effect.succeed({ epoch, intervalMs, assigned: topics?.flatMap(({ partitions }) => partitions) })
  })
}

/** Returns the group's offsets. It leaves out those that an open transaction is about to change. */
export function locate(
  client: KafkaClient,
  member: Identity,
  memberEpoch: number,
  partitionIndexes: ReadonlyArray<number>
): Effect.Effect<ReadonlyArray<Offset>, ClientError> {
  const { group: groupId, memberId, topic: name, topicId } = member
  const groups = [{ groupId, memberId, memberEpoch, topics: [{ name, topicId, partitionIndexes }] }]
  return client.send(OffsetFetchApi, { groups, requireStable: true }, ({ groups: [group] }) => {
    const rows = (group?.topics[0]?.partitions ?? []).filter(
      ({ errorCode }) => errorCode !== ErrorCode.UNSTABLE_OFFSET_COMMIT
    )
    const codes = [group?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, ...rows.map(({ errorCode }) => errorCode)]
    const code = codes.find((one) => one !== ErrorCode.NONE)
    if (code !== undefined) return errorOf(member, code, "Reading the offsets of")
    return Effect.succeed(
      rows.map((row) => ({
        partition: row.partitionIndex,
        offset: row.committedOffset,
        lastEpoch: row.committedLeaderEpoch
      }))
    )
  })
}

export function commit(
  client: KafkaClient,
  member: Identity,
  generationIdOrMemberEpoch: number,
  positions: ReadonlyArray<Offset>
): Effect.Effect<void, ClientError> {
  const { group: groupId, memberId, topic: name, topicId } = member
  const partitions = positions.map(({ partition, offset, lastEpoch = -1 }) => ({
    partitionIndex: partition,
    committedOffset: offset,
    committedLeaderEpoch: lastEpoch,
    committedMetadata: ""
  }))
  const request = { groupId, memberId, generationIdOrMemberEpoch, topics: [{ name, topicId, partitions }] }
  return client.send(OffsetCommitApi, request, ({ topics: [topic] }) => {
    const codes = new Map(topic?.partitions.map(({ partitionIndex, errorCode }) => [partitionIndex, errorCode]))
    const code = positions
      .map(({ partition }) => codes.get(partition) ?? ErrorCode.UNKNOWN_SERVER_ERROR)
      .find((one) => one !== ErrorCode.NONE)
    return code === undefined ? Effect.void : errorOf(member, code, "Committing the offsets of")
  })
}
