import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  ShareGroupDescribeApi,
  type ShareGroupDescribeResponse
} from "@chronik-effect/core/protocol/messages/77_ShareGroupDescribe.ts"
import {
  DescribeShareGroupOffsetsApi,
  type DescribeShareGroupOffsetsResponse
} from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import {
  AlterShareGroupOffsetsApi,
  type AlterShareGroupOffsetsResponse
} from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { DeleteShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/92_DeleteShareGroupOffsets.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { type ByGroup, resultOf, rowsOf } from "./GroupRouting.ts"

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

const errorOf = (what: string, outcome: Outcome | undefined): ClientError =>
  brokerError(outcome?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, what, outcome?.errorMessage)

const checked = <A extends Outcome>(what: string, outcome: A | undefined): Effect.Effect<A, ClientError> =>
  outcome?.errorCode === ErrorCode.NONE ? Effect.succeed(outcome) : Effect.fail(errorOf(what, outcome))

/** "unsupported" means that the cluster has no share groups, or has disabled them. */
export type ShareLookup = ShareGroupDescribeResponse["groups"][number] | "unsupported" | "missing"

/** Asks the coordinator of the groups. */
export const lookUpShareGroups = Effect.fnUntraced(function* (
  connection: Connection,
  groupIds: ReadonlyArray<string>
): Effect.fn.Return<ByGroup<ShareLookup>, ClientError> {
  if (groupIds.length === 0 || typeof connection.versionOf(ShareGroupDescribeApi) !== "number")
    return new Map(groupIds.map((id) => [id, "unsupported"]))
  const { groups } = yield* connection.request(ShareGroupDescribeApi, { groupIds })
  const rowOf = rowsOf(groupIds, groups, ({ groupId }) => groupId)
  const lookupOf = (id: string): ShareLookup | ClientError => {
    const group = rowOf(id)
    if (group?.errorCode === ErrorCode.UNSUPPORTED_VERSION) return "unsupported"
    if (group?.errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return "missing"
    return group?.errorCode === ErrorCode.NONE ? group : errorOf(`Group ${id}`, group)
  }
  return new Map(groupIds.map((id) => [id, lookupOf(id)]))
})

export const lookUpShareGroup = (connection: Connection, groupId: string): Effect.Effect<ShareLookup, ClientError> =>
  Effect.flatMap(lookUpShareGroups(connection, [groupId]), resultOf(groupId))

function startOffsetsIn(
  groupId: string,
  group: DescribeShareGroupOffsetsResponse["groups"][number] | undefined
): ReadonlyArray<ShareOffset> | ClientError {
  if (group?.errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return []
  if (group?.errorCode !== ErrorCode.NONE) return errorOf(`Group ${groupId}`, group)
  const offsets: Array<ShareOffset> = []
  for (const { topicName: topic, partitions } of group.topics) {
    for (const one of partitions) {
      const { partitionIndex: partition, startOffset: offset, lag, deleted } = one
      if (one.errorCode !== ErrorCode.NONE) return errorOf(`Fetching the start offset of ${topic}-${partition}`, one)
      if (offset >= 0) offsets.push({ topic, partition, offset, lag: lag < 0 ? undefined : lag, deleted })
    }
  }
  return offsets
}

/** Returns the start offsets of some groups of one coordinator. A partition has none until its first fetch or reset. */
export const shareOffsetsAt = Effect.fnUntraced(function* (
  connection: Connection,
  groupIds: ReadonlyArray<string>
): Effect.fn.Return<ByGroup<ReadonlyArray<ShareOffset>>, ClientError> {
  const version = connection.versionOf(DescribeShareGroupOffsetsApi)
  if (typeof version !== "number") return new Map(groupIds.map((id) => [id, version]))
  if (groupIds.length === 0) return new Map()
  const request = { groups: groupIds.map((groupId) => ({ groupId, topics: null })) }
  const { groups } = yield* connection.requestIn(DescribeShareGroupOffsetsApi, version, request)
  const rowOf = rowsOf(groupIds, groups, ({ groupId }) => groupId)
  return new Map(groupIds.map((id) => [id, startOffsetsIn(id, rowOf(id))]))
})

export const shareOffsets = (
  client: KafkaClient,
  groupId: string
): Effect.Effect<ReadonlyArray<ShareOffset>, ClientError> =>
  client.send(DescribeShareGroupOffsetsApi, { groups: [{ groupId, topics: null }] }, ({ groups }) =>
    startOffsetsIn(groupId, groups[0])
  )

const alterationOf = (groupId: string, offsets: ReadonlyArray<StartOffset>) => ({
  groupId,
  topics: [...Map.groupBy(offsets, ({ topic }) => topic)].map(([topicName, partitions]) => ({
    topicName,
    partitions: partitions.map(({ partition, offset }) => ({ partitionIndex: partition, startOffset: offset }))
  }))
})

const checkAltered = Effect.fnUntraced(function* (
  groupId: string,
  response: AlterShareGroupOffsetsResponse
): Effect.fn.Return<void, ClientError> {
  for (const { topicName, partitions } of (yield* checked(`Group ${groupId}`, response)).responses) {
    for (const one of partitions) {
      yield* checked(`Setting the start offset of ${topicName}-${one.partitionIndex} for ${groupId}`, one)
    }
  }
})

/** Sets start offsets and forgets all deliveries in those partitions. The group must be empty, or not exist yet. */
export const setShareOffsets = (
  client: KafkaClient,
  groupId: string,
  offsets: ReadonlyArray<StartOffset>
): Effect.Effect<void, ClientError> =>
  client.send(AlterShareGroupOffsetsApi, alterationOf(groupId, offsets), (response) => checkAltered(groupId, response))

/** Like `setShareOffsets`, at the coordinator. */
export const setShareOffsetsAt = (
  connection: Connection,
  groupId: string,
  offsets: ReadonlyArray<StartOffset>
): Effect.Effect<void, ClientError> =>
  Effect.flatMap(connection.request(AlterShareGroupOffsetsApi, alterationOf(groupId, offsets)), (response) =>
    checkAltered(groupId, response)
  )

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
