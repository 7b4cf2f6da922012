/**
 * Computes a group's offsets and lag per partition, and the target offsets of a reset.
 */
import * as Effect from "effect/Effect"
import * as Admin from "./Admin.ts"
import type { ClientError } from "./ClientError.ts"
import {
  type DescribedGroup,
  describeGroup,
  type GroupMember,
  groupOffsets,
  type TopicPartition
} from "./GroupAdmin.ts"
import type { KafkaClient } from "./KafkaClient.ts"

/** The number of partitions that are queried concurrently. */
const CONCURRENCY = 16

export interface Position extends TopicPartition {
  readonly committed: number | undefined
  /** Undefined while the partition has no leader. */
  readonly end: number | undefined
  readonly member: GroupMember | undefined
}

export interface GroupPositions {
  readonly group: DescribedGroup
  readonly positions: ReadonlyArray<Position>
}

/** Returns the committed offset, the assigned member and the end offset of each of the group's partitions. */
export const groupPositions = (client: KafkaClient, groupId: string): Effect.Effect<GroupPositions, ClientError> =>
  Effect.gen(function* () {
    const group = yield* describeGroup(client, groupId)
    const committed = yield* groupOffsets(client, groupId)
    const known = new Map<string, Omit<Position, "end">>()
    for (const { topic, partition, offset } of committed) {
      known.set(`${topic} ${partition}`, { topic, partition, committed: offset, member: undefined })
    }
    for (const member of group.members) {
      for (const { topic, partition } of member.assignment) {
        const key = `${topic} ${partition}`
        known.set(key, { topic, partition, committed: known.get(key)?.committed, member })
      }
    }
    const names = [...new Set([...known.values()].map(({ topic }) => topic))]
    const { topics } = yield* client.atAny(() => client.metadata(names))
    const leaderless = new Set(
      topics.flatMap(({ name, partitions }) =>
        partitions.filter(({ leaderId }) => leaderId < 0).map(({ partitionIndex }) => `${name} ${partitionIndex}`)
      )
    )
    const endOf = ({ topic, partition }: TopicPartition): Effect.Effect<number | undefined, ClientError> =>
      leaderless.has(`${topic} ${partition}`)
        ? Effect.succeed(undefined)
        : Admin.listOffset(client, topic, partition, Admin.LATEST)
    const positions = yield* Effect.forEach(
      [...known.values()].sort(byTopicPartition),
      (one) => Effect.map(endOf(one), (end) => ({ ...one, end })),
      { concurrency: CONCURRENCY }
    )
    return { group, positions }
  })

const byTopicPartition = (a: TopicPartition, b: TopicPartition): number =>
  a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1

export const lagOf = ({ committed, end }: Position): number | undefined =>
  committed === undefined || end === undefined ? undefined : end - committed

export type ResetTarget =
  | { readonly _tag: "Earliest" }
  | { readonly _tag: "Latest" }
  | { readonly _tag: "Offset"; readonly offset: number }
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
  groupId: string,
  topics: ReadonlyArray<ResetScope>,
  target: ResetTarget
): Effect.Effect<ReadonlyArray<Reset>, ClientError> =>
  Effect.gen(function* () {
    const committed = yield* groupOffsets(client, groupId)
    const places: Array<TopicPartition> = topics.length === 0 ? [...committed] : []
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
