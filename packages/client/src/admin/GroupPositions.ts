/**
 * Computes a group's offsets and lag per partition, and the target offsets of a reset.
 */

import { type GroupProgress, type LagPosition, type LogSpan, lagIn } from "@chronik-effect/core/model/Lag.ts"
import type { Diagnosis } from "@chronik-effect/core/model/StateTexts.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import * as Effect from "effect/Effect"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import {
  byTopicPartition,
  type DescribedGroup,
  type GroupMember,
  groupOffsets,
  lookUpGroup,
  membersOf,
  setGroupOffsets,
  type TopicPartition
} from "./GroupAdmin.ts"
import { type GroupStates, withStates } from "./GroupStates.ts"
import { END, PAGED, readOffsets, START } from "./LogOffsets.ts"
import { readTopicLogs, type TopicLogs } from "./LogSpans.ts"
import { lookUpShareGroup, type ShareLookup, setShareOffsets, shareOffsets } from "./ShareGroupAdmin.ts"
import { findTopics } from "./TopicAdmin.ts"

const keyOf = ({ topic, partition }: TopicPartition): string => `${topic} ${partition}`

export interface Position extends LagPosition {
  readonly diagnosis: Diagnosis
  readonly members: ReadonlyArray<GroupMember>
  /** One of `members`. Only a share group assigns a partition to several. */
  readonly member: GroupMember | undefined
}

/** A group, which need not exist yet. */
export interface GroupRef {
  readonly groupId: string
  readonly isShare: boolean
}

export interface StoredOffset extends TopicPartition {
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
export const resolveGroup = (
  client: KafkaClient,
  groupId: string,
  wantsShare: boolean
): Effect.Effect<GroupRef, ClientError> =>
  Effect.flatMap(
    client.at(toGroup(groupId), (connection) => lookUpShareGroup(connection, groupId)),
    (found) => resolveFound({ groupId, isShare: wantsShare }, found, lookUpGroup(client, groupId))
  )

/** Like `resolveGroup`, for a caller that has looked the group up. `described` has the group of any type, if it exists. */
export const resolveFound = Effect.fnUntraced(function* (
  { groupId, isShare: wantsShare }: GroupRef,
  found: ShareLookup,
  described: Effect.Effect<DescribedGroup | undefined, ClientError>
): Effect.fn.Return<GroupRef, ClientError> {
  if (typeof found !== "string" || !wantsShare) return { groupId, isShare: typeof found !== "string" }
  if (found === "unsupported") {
    const message = `Cannot use ${groupId} as a share group: the cluster does not support share groups, or has disabled them.`
    return yield* clientError("unsupported", message)
  }
  const other = yield* described
  if (other === undefined || other.type === "share") return { groupId, isShare: true }
  return yield* clientError(
    "unsupported",
    `Group ${groupId} is a ${other.type} group, not a share group. Delete it, or use another group ID.`
  )
})

/** The partitions of a group, each with its stored offset if it has one. */
export type GroupPlaces = ReadonlyArray<TopicPartition & Partial<StoredOffset>>

/** Returns the partitions that have a stored offset or are assigned to a member. */
export function placesIn(members: ReadonlyArray<GroupMember>, offsets: ReadonlyArray<StoredOffset>): GroupPlaces {
  const all = [...members.flatMap(({ assignment }) => assignment), ...offsets]
  return [...new Map(all.map((one) => [keyOf(one), one])).values()].sort(byTopicPartition)
}

/** Reads the logs of the places' topics. Call it after the offsets are read, so that no offset overtakes its log's end. */
export const logsOfPlaces = (
  client: KafkaClient,
  places: GroupPlaces,
  isVisible: (topic: string) => boolean,
  timeoutMs: number = Number.POSITIVE_INFINITY
): Effect.Effect<TopicLogs, ClientError> => {
  const names = Map.groupBy(new Set(places.map(({ topic }) => topic)), isVisible)
  // Half of the timeout leaves a caller the time to report the other partitions.
  return Effect.map(
    readTopicLogs(client, names.get(true) ?? [], Math.min(timeoutMs, client.timeoutMs / 2)),
    ({ spans, hidden }) => ({
      spans,
      hidden: new Set([...hidden, ...(names.get(false) ?? [])])
    })
  )
}

/** A share group's lag comes from the broker, because only the broker knows which records are finished. */
export function progressIn({ spans, hidden }: TopicLogs, places: GroupPlaces, isShare: boolean): GroupProgress {
  const visible = places.filter(({ topic }) => !hidden.has(topic))
  const positions = visible.map(({ topic, partition, offset: committed, lag, deleted }): LagPosition => {
    const log = spans.get(topic)?.[partition]
    const own = isShare || log === undefined ? { lag, deleted } : lagIn(log, committed)
    return { topic, partition, committed, end: log?.end, ...own }
  })
  const unassigned = [...Map.groupBy(isShare ? [] : visible, ({ topic }) => topic)].flatMap(([topic, own]) => {
    const known = new Set(own.map(({ partition }) => partition))
    return (spans.get(topic) ?? []).flatMap((log, partition) =>
      known.has(partition) || (log !== undefined && log.start === log.end) ? [] : [{ topic, partition }]
    )
  })
  return { isShare, positions, unassigned, hasHiddenTopics: visible.length < places.length }
}

/** Returns the group's lag in each of its partitions. `isVisible` hides topics that the client itself may see. */
export const lagsOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: DescribedGroup,
  isVisible: (topic: string) => boolean = () => true
): Effect.fn.Return<GroupProgress, ClientError> {
  const isShare = group.type === "share"
  const places = placesIn(group.members, yield* storedOffsets(client, { groupId: group.groupId, isShare }))
  return progressIn(yield* logsOfPlaces(client, places, isVisible), places, isShare)
})

/** Returns the group's lag, state and members in each of its partitions. */
export const positionsOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: DescribedGroup
): Effect.fn.Return<
  GroupProgress<Position> & Pick<GroupStates<Position>, "rejectedMembers" | "toldMembers">,
  ClientError
> {
  const progress = yield* lagsOf(client, group)
  const membersAt = membersOf(group)
  const states = yield* withStates(client, group, progress.positions)
  const positions = states.positions.map((position) => {
    const members = membersAt(position)
    return { ...position, members, member: members.at(-1) }
  })
  return { ...progress, ...states, positions }
})

export type ResetTarget =
  | { readonly _tag: "Earliest" }
  | { readonly _tag: "Latest" }
  | { readonly _tag: "Offset"; readonly offset: number }
  | { readonly _tag: "Each"; readonly offsetOf: (place: TopicPartition) => number }
  | { readonly _tag: "Shift"; readonly by: number }
  | { readonly _tag: "Time"; readonly timestampMs: number }

/** Returns the offset that a reset asks for, which may be outside the log. `found` is the offset of a time. */
function wantedOffset(target: ResetTarget, { start, end }: LogSpan, place: Omit<Reset, "offset">, found = -1): number {
  switch (target._tag) {
    case "Earliest":
      return start
    case "Latest":
      return end
    case "Offset":
      return target.offset
    case "Each":
      return target.offsetOf(place)
    case "Shift":
      return (place.from ?? start) + target.by
    case "Time":
      return found < 0 ? end : found
  }
}

export interface Reset extends TopicPartition {
  readonly from: number | undefined
  readonly offset: number
}

/** A topic and its partitions to reset. An empty list means all partitions. */
export interface ResetScope {
  readonly name: string
  readonly partitions: ReadonlyArray<number>
}

/**
 * Plans a reset without changing anything. Without topics, it covers all partitions with a committed offset. Each offset
 * stays within its log, and a time after the last record selects the end.
 */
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
    const whole = topics.flatMap(({ name, partitions }) => (partitions.length === 0 ? name : []))
    const found = yield* findTopics(client, whole)
    for (const { name, partitions } of topics) {
      const wanted = partitions.length > 0 ? partitions : found.get(name)!.partitions.map((one) => one.partitionIndex)
      for (const partition of wanted) places.push({ topic: name, partition })
    }
    const offsets = new Map(committed.map((one) => [keyOf(one), one.offset]))
    const sorted = places
      .sort(byTopicPartition)
      .map((one) => ({ topic: one.topic, partition: one.partition, from: offsets.get(keyOf(one)) }))
    const logs = yield* readOffsets(client, sorted, { start: START, end: END }, PAGED)
    const byTime =
      target._tag === "Time"
        ? yield* readOffsets(client, sorted, { offset: { timestamp: target.timestampMs } }, PAGED)
        : undefined
    return sorted.map((place, at) => {
      const log = logs[at]!
      const wanted = wantedOffset(target, log, place, byTime?.[at]?.offset)
      // A record that was found by its time may be newer than the end that was read before it.
      return { ...place, offset: byTime ? wanted : Math.min(log.end, Math.max(log.start, wanted)) }
    })
  })
