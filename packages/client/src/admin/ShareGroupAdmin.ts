/** Client calls that describe share groups (KIP-932), and read, set and delete their start offsets. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ShareGroupDescribeApi } from "@chronik-effect/core/protocol/messages/77_ShareGroupDescribe.ts"
import { DescribeShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { DeleteShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/92_DeleteShareGroupOffsets.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

export interface StartOffset {
  readonly topic: string
  readonly partition: number
  /** All records below this offset are finished. */
  readonly offset: number
}

export interface ShareOffset extends StartOffset {
  /** The number of unfinished records, if the broker knows it. */
  readonly lag: number | undefined
  /** How many records were deleted before the group finished them. Apache Kafka reports 0. */
  readonly deleted: number
}

interface Outcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}

const checked = <A extends Outcome>(what: string, outcome: A | undefined): Effect.Effect<A, ClientError> =>
  outcome?.errorCode === ErrorCode.NONE
    ? Effect.succeed(outcome)
    : Effect.fail(brokerError(outcome?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, what, outcome?.errorMessage))

/** Asks the group's coordinator. Returns "unsupported" if the cluster has no share groups, or has disabled them. */
export const lookUpShareGroup = Effect.fnUntraced(function* (connection: Connection, groupId: string) {
  if (typeof connection.versionOf(ShareGroupDescribeApi) !== "number") return "unsupported" as const
  const [group] = (yield* connection.request(ShareGroupDescribeApi, { groupIds: [groupId] })).groups
  if (group?.errorCode === ErrorCode.UNSUPPORTED_VERSION) return "unsupported" as const
  if (group?.errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return "missing" as const
  return yield* checked(`Group ${groupId}`, group)
})

/** Returns the group's start offsets. A partition has none until its first fetch or reset. */
export const shareOffsets = (
  client: KafkaClient,
  groupId: string
): Effect.Effect<ReadonlyArray<ShareOffset>, ClientError> =>
  client.send(
    DescribeShareGroupOffsetsApi,
    { groups: [{ groupId, topics: null }] },
    Effect.fnUntraced(function* (response) {
      if (response.groups[0]?.errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return []
      const offsets: Array<ShareOffset> = []
      for (const { topicName: topic, partitions } of (yield* checked(`Group ${groupId}`, response.groups[0])).topics) {
        for (const one of partitions) {
          const { partitionIndex: partition, startOffset: offset, lag, deleted } = one
          yield* checked(`Fetching the start offset of ${topic}-${partition}`, one)
          if (offset >= 0) offsets.push({ topic, partition, offset, lag: lag < 0 ? undefined : lag, deleted })
        }
      }
      return offsets
    })
  )

/** Sets start offsets and forgets all deliveries in those partitions. The group must be empty, or not exist yet. */
export const setShareOffsets = (
  client: KafkaClient,
  groupId: string,
  offsets: ReadonlyArray<StartOffset>
): Effect.Effect<void, ClientError> => {
  const topics = [...Map.groupBy(offsets, ({ topic }) => topic)].map(([topicName, partitions]) => ({
    topicName,
    partitions: partitions.map(({ partition, offset }) => ({ partitionIndex: partition, startOffset: offset }))
  }))
  return client.send(
    AlterShareGroupOffsetsApi,
    { groupId, topics },
    Effect.fnUntraced(function* (response) {
      for (const { topicName, partitions } of (yield* checked(`Group ${groupId}`, response)).responses) {
        for (const one of partitions) {
          yield* checked(`Setting the start offset of ${topicName}-${one.partitionIndex} for ${groupId}`, one)
        }
      }
    })
  )
}

/** Deletes an empty group's state for all partitions of a topic. */
export const deleteShareOffsets = (
  client: KafkaClient,
  groupId: string,
  topicName: string
): Effect.Effect<void, ClientError> =>
  client.send(
    DeleteShareGroupOffsetsApi,
    { groupId, topics: [{ topicName }] },
    Effect.fnUntraced(function* (response) {
      const [topic] = (yield* checked(`Group ${groupId}`, response)).responses
      // The group has no state for the topic, so there is nothing to delete.
      if (topic?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return
      yield* checked(`Deleting the offsets of group ${groupId} in ${topicName}`, topic)
    })
  )
