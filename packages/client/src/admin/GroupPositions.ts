/**
 * Computes a group's offsets and lag per partition, and the target offsets of a reset.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import {
  type DescribedGroup,
  describeGroup,
  type GroupMember,
  groupOffsets,
  lookUpGroup,
  membersOf,
  setGroupOffsets,
  type TopicPartition
} from "./GroupAdmin.ts"
import { lookUpShareGroup, setShareOffsets, shareOffsets } from "./ShareGroupAdmin.ts"
import * as Admin from "./TopicAdmin.ts"

/** The number of partitions that are queried concurrently. */
const CONCURRENCY = 16

export interface Position extends TopicPartition {
  /** For a share group, the start offset. */
  readonly committed: number | undefined
  /** Undefined while the partition has no leader. */
  readonly end: number | undefined
  readonly lag: number | undefined
  /** For a share group, how many records were deleted before it finished them. */
  readonly deleted?: number | undefined
  readonly members: ReadonlyArray<GroupMember>
  /** One of `members`. Only a share group assigns a partition to several. */
  readonly member: GroupMember | undefined
}

/** A group, which need not exist yet. */
export interface GroupRef {
  readonly groupId: string
  readonly isShare: boolean
}

interface StoredOffset extends TopicPartition {
  readonly offset: number
  readonly metadata?: string
  readonly lag?: number | undefined
  readonly deleted?: number
}

/** Returns a consumer group's committed offsets, or a share group's start offsets. */
export const storedOffsets = (
  client: KafkaClient,
  { groupId, isShare }: GroupRef
): Effect.Effect<ReadonlyArray<StoredOffset>, ClientError> => (isShare ? shareOffsets : groupOffsets)(client, groupId)

export const storeOffsets = (
  client: KafkaClient,
  { groupId, isShare }: GroupRef,
  offsets: ReadonlyArray<StoredOffset>
): Effect.Effect<void, ClientError> => (isShare ? setShareOffsets : setGroupOffsets)(client, groupId, offsets)

/** Finds out a group's type. With `wantsShare`, a new group is a share group, and any other type is an error. */
export const resolveGroup = Effect.fnUntraced(function* (
  client: KafkaClient,
  groupId: string,
  wantsShare: boolean
): Effect.fn.Return<GroupRef, ClientError> {
  const found = yield* client.atCoordinator(groupId, (connection) => lookUpShareGroup(connection, groupId))
  if (typeof found !== "string" || !wantsShare) return { groupId, isShare: typeof found !== "string" }
  if (found === "unsupported") {
    const message = `Cannot use ${groupId} as a share group: the cluster does not support share groups, or has disabled them.`
    return yield* clientError("unsupported", message)
  }
  const other = yield* lookUpGroup(client, groupId)
  if (other === undefined || other.type === "share") return { groupId, isShare: true }
  return yield* clientError(
    "unsupported",
    `Group ${groupId} is a ${other.type} group, not a share group. Delete it, or use another group ID.`
  )
})

export interface GroupPositions {
  readonly group: DescribedGroup
  readonly positions: ReadonlyArray<Position>
}

/** Returns the committed offset, the assigned member and the end offset of each of the group's partitions. */
export const groupPositions = (client: KafkaClient, groupId: string): Effect.Effect<GroupPositions, ClientError> =>
  Effect.flatMap(describeGroup(client, groupId), (group) => positionsOf(client, group))

export const positionsOf = (client: KafkaClient, group: DescribedGroup): Effect.Effect<GroupPositions, ClientError> =>
  Effect.gen(function* () {
    const { groupId } = group
    const isShare = group.type === "share"
    const known = new Map<string, TopicPartition & Partial<StoredOffset>>()
    const assigned = group.members.flatMap(({ assignment }) => assignment)
    for (const one of [...assigned, ...(yield* storedOffsets(client, { groupId, isShare }))]) {
      known.set(`${one.topic} ${one.partition}`, one)
    }
    const membersAt = membersOf(group)
    const names = [...new Set([...known.values()].map(({ topic }) => topic))]
    const { topics } = yield* client.atAny(() => client.metadata(names))
    const leaderless = new Set(
      topics.flatMap(({ name, partitions }) =>
        partitions.filter(({ leaderId }) => leaderId < 0).map(({ partitionIndex }) => `${name} ${partitionIndex}`)
      )
    )
    // A member's assignment may name a topic that this client may not describe.
    const hidden = new Set(
      topics.filter((one) => one.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED).map(({ name }) => name)
    )
    const endOf = ({ topic, partition }: TopicPartition): Effect.Effect<number | undefined, ClientError> =>
      leaderless.has(`${topic} ${partition}`)
        ? Effect.succeed(undefined)
        : Admin.listOffset(client, topic, partition, Admin.LATEST)
    const positions = yield* Effect.forEach(
      [...known.values()].filter(({ topic }) => !hidden.has(topic)).sort(byTopicPartition),
      ({ offset: committed, lag, deleted, topic, partition }) =>
        Effect.map(endOf({ topic, partition }), (end) => {
          const distance = committed === undefined || end === undefined ? undefined : end - committed
          const members = membersAt({ topic, partition })
          return {
            topic,
            partition,
            committed,
            end,
            lag: isShare ? lag : distance,
            deleted,
            members,
            member: members.at(-1)
          }
        }),
      { concurrency: CONCURRENCY }
    )
    return { group, positions }
  })

export const byTopicPartition = (a: TopicPartition, b: TopicPartition): number =>
  a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1

export type ResetTarget =
  | { readonly _tag: "Earliest" }
  | { readonly _tag: "Latest" }
  | { readonly _tag: "Offset"; readonly offset: number }
  | { readonly _tag: "Each"; readonly offsetOf: (place: TopicPartition) => number }
  | { readonly _tag: "Shift"; readonly by: number }
  | { readonly _tag: "Time"; readonly timestampMs: number }

/**
 * Returns the target offset, clamped to the log. `from` is the current committed offset. A time after the last record
 * selects the end.
 */
const targetOffset = (
  client: KafkaClient,
  topic: string,
  partition: number,
  target: ResetTarget,
  from: number | undefined
): Effect.Effect<number, ClientError> =>
  Effect.gen(function* () {
    const at = (timestamp: number) => Admin.listOffset(client, topic, partition, timestamp)
    const start = yield* at(Admin.EARLIEST)
    const end = yield* at(Admin.LATEST)
    switch (target._tag) {
      case "Earliest":
        return start
      case "Latest":
        return end
      case "Offset":
        return Math.min(end, Math.max(start, target.offset))
      case "Each":
        return Math.min(end, Math.max(start, target.offsetOf({ topic, partition })))
      case "Shift":
        return Math.min(end, Math.max(start, (from ?? start) + target.by))
      case "Time": {
        const found = yield* at(target.timestampMs)
        return found < 0 ? end : found
      }
    }
  })

export interface Reset extends TopicPartition {
  readonly from: number | undefined
  readonly offset: number
}

/** A topic and its partitions to reset. An empty list means all partitions. */
export interface ResetScope {
  readonly name: string
  readonly partitions: ReadonlyArray<number>
}

/** Plans a reset without changing anything. Without topics, it covers all partitions with a committed offset. */
export const planReset = (
  client: KafkaClient,
  group: GroupRef,
  topics: ReadonlyArray<ResetScope>,
  target: ResetTarget,
  withoutRetryTopics: (group: string, topics: ReadonlyArray<string>) => ReadonlyArray<string>
): Effect.Effect<ReadonlyArray<Reset>, ClientError> =>
  Effect.gen(function* () {
    const committed = yield* storedOffsets(client, group)
    // Moving in a queue's retry topic would drop redriven jobs, or repeat every past attempt.
    const own = new Set(
      withoutRetryTopics(
        group.groupId,
        committed.map(({ topic }) => topic)
      )
    )
    const places: Array<TopicPartition> = topics.length === 0 ? committed.filter(({ topic }) => own.has(topic)) : []
    for (const { name, partitions } of topics) {
      const wanted =
        partitions.length > 0
          ? partitions
          : (yield* Admin.findTopic(client, name)).partitions.map(({ partitionIndex }) => partitionIndex)
      for (const partition of wanted) places.push({ topic: name, partition })
    }
    return yield* Effect.forEach(
      [...places].sort(byTopicPartition),
      ({ topic, partition }) => {
        const from = committed.find((one) => one.topic === topic && one.partition === partition)?.offset
        return Effect.map(targetOffset(client, topic, partition, target, from), (offset) => ({
          topic,
          partition,
          from,
          offset
        }))
      },
      { concurrency: CONCURRENCY }
    )
  })
