/** Describes a consumer group or share group: its members, and how far it has read. */

import {
  type DescribedGroup,
  groupOffsets,
  listGroups,
  lookUpGroup,
  membersOf
} from "@chronik-effect/client/admin/GroupAdmin.ts"
import { END, readOffsets } from "@chronik-effect/client/admin/LogOffsets.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { recordsOf } from "@chronik-effect/client/consume/Fetch.ts"
import { withoutRetryTopics } from "@chronik-effect/client/jobs/GroupTopics.ts"
import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { type Deliveries, sumDeliveries } from "@chronik-effect/core/admin/Deliveries.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { shareProgress } from "@chronik-effect/server/admin/caller/ShareProgress.ts"
import { ShareGroups } from "@chronik-effect/server/share/ShareGroups.ts"
import { Context, Effect } from "effect"
import type { Harness } from "../harness/Harness.ts"
import { callClient } from "../harness/KitClient.ts"
import type { TopicPartition } from "../rules/Claims.ts"
import { boundsOf, partitionsOf, type Range, visitRange } from "./Ranges.ts"
import { lookUpTopic } from "./Topics.ts"

export interface Position extends TopicPartition {
  readonly memberId: string | null
  readonly committed: number | null
  readonly end: number
  readonly lag: number
  readonly deliveries?: Deliveries
}

export interface GroupView {
  readonly group: DescribedGroup
  readonly positions: ReadonlyArray<Position>
}

/** Says that a group does not exist, and suggests a similar id. */
export const noSuchGroup = (client: KafkaClient, id: string): Effect.Effect<string, ClientError> =>
  Effect.map(listGroups(client), (groups) => {
    const others = groups.map(({ groupId }) => groupId).filter((other) => other !== id)
    return `Group "${id}" does not exist.${didYouMean(id, others) || " No consumer has joined it."}`
  })

/** Counts the records in a range. Only a batch that the range cuts is decompressed. */
export const countRecords = Effect.fnUntraced(function* (client: KafkaClient, range: Range) {
  let count = 0
  const isInside = (offset: number) => offset >= range.from && offset < range.end
  yield* visitRange(client, range, (bytes, pos) => {
    if (isInside(RecordBatch.baseOffset(bytes, pos)) && isInside(RecordBatch.lastOffset(bytes, pos))) {
      count += RecordBatch.recordsCount(bytes, pos)
      return undefined
    }
    const reader = recordsOf(bytes, pos)
    if (!("next" in reader)) return reader
    while (reader.next()) count += Number(isInside(reader.offset))
    return undefined
  })
  return count
})

/**
 * Counts the records that a consumer at each of these offsets has yet to process. The difference of the offsets would also count
 * markers, aborted records and compacted records, and most clients never commit past those. The records of an open
 * transaction count, because its commit may already have been acknowledged.
 */
export const lagsAt = Effect.fnUntraced(function* (
  client: KafkaClient,
  places: ReadonlyArray<TopicPartition & { readonly offset: number }>
): Effect.fn.Return<ReadonlyArray<Pick<Position, "end" | "lag">>, ClientError> {
  const lags = (yield* readOffsets(client, places, { end: END })).map(({ end }) => ({ end, lag: 0 }))
  const behind = places.flatMap((place, at) => (place.offset < lags[at]!.end ? { ...place, at } : []))
  for (const [index, { start, stable, end }] of (yield* boundsOf(client, behind)).entries()) {
    const { topic, partition, offset, at } = behind[index]!
    const from = Math.max(start, offset)
    const decided = { topic, partition, from, end: stable, committedOnly: true }
    const open = { topic, partition, from: Math.max(from, stable), end, committedOnly: false }
    lags[at] = { end, lag: (yield* countRecords(client, decided)) + (yield* countRecords(client, open)) }
  }
  return lags
})

/** Fails with a retriable error while a leader is missing, because a wait must not take an unknown count for 0. */
const completeProgress = Effect.fnUntraced(function* (harness: Harness, id: string) {
  const services = harness.nodes.find(({ isServing }) => isServing)?.adminPort.node
  if (services === undefined) return yield* clientError("closed", "No node is running.")
  const partitions = yield* shareProgress(Context.get(services, ShareGroups), id)
  const unknown = partitions.find(({ startOffset, lag }) => startOffset >= 0 && lag < 0)
  if (unknown === undefined) return partitions
  return yield* clientError("timeout", `The leader of ${unknown.topic}-${unknown.partition} did not respond.`)
})

/** The broker's lag includes the transaction markers that no member has passed, such as the one after a delayed job. */
const shareLag = Effect.fnUntraced(function* (
  client: KafkaClient,
  place: TopicPartition,
  { startOffset, endOffset: end, lag }: Record<"startOffset" | "endOffset" | "lag", number>
) {
  if (lag === 0) return { end, lag }
  const from = Math.max(startOffset, (yield* boundsOf(client, [place]))[0]!.start)
  return { end, lag: Math.min(lag, yield* countRecords(client, { ...place, from, end, committedOnly: false })) }
})

/** Until a partition has a start offset, its lag counts from the start of the log. */
export const sharePositions = Effect.fnUntraced(function* (
  client: KafkaClient,
  harness: Harness,
  group: DescribedGroup
): Effect.fn.Return<ReadonlyArray<Position>, ClientError> {
  const byTopic = Map.groupBy(yield* client.retry(() => completeProgress(harness, group.groupId)), ({ topic }) => topic)
  const membersAt = membersOf(group)
  const positions: Array<Position> = []
  const topics = withoutRetryTopics(group.groupId, [...group.subscribed, ...byTopic.keys()])
  // A retry topic can have jobs before any worker has found it.
  for (const topic of [...topics, ...topics.map((one) => retryTopicOf(group.groupId, one))]) {
    const metadata = yield* lookUpTopic(client, topic)
    const places = (metadata === undefined ? [] : partitionsOf(metadata)).map((partition) => ({ topic, partition }))
    const startedIn = ({ partition }: TopicPartition) =>
      byTopic.get(topic)?.find((one) => one.partition === partition && one.startOffset >= 0)
    const unstarted = places.flatMap((place) => (startedIn(place) ? [] : { ...place, offset: 0 }))
    const wholeLags = (yield* lagsAt(client, unstarted)).values()
    for (const place of places) {
      const started = startedIn(place)
      positions.push({
        ...place,
        memberId: membersAt(place).at(-1)?.memberId ?? null,
        committed: started?.startOffset ?? null,
        ...(started ? yield* shareLag(client, place, started) : wholeLags.next().value!),
        deliveries: sumDeliveries(started ? [started] : [])
      })
    }
  }
  return positions
})

/**
 * Returns a group with its position in every partition of the topics that it subscribes to, is assigned or has
 * committed offsets for. Without a committed offset, the lag counts from where the group began to read, or else from
 * the start of the log.
 */
export const viewGroup = Effect.fnUntraced(function* (
  client: KafkaClient,
  harness: Harness,
  id: string
): Effect.fn.Return<GroupView | undefined, ClientError> {
  const group = yield* lookUpGroup(client, id)
  if (group === undefined) return undefined
  if (group.type === "share") return { group, positions: yield* sharePositions(client, harness, group) }
  const { claims } = harness
  const offsets = yield* groupOffsets(client, id)
  const assigned = group.members.flatMap((member) => member.assignment.map((one) => ({ ...one, member })))
  const places: Array<Omit<Position, "end" | "lag"> & { readonly offset: number }> = []
  const topics = new Set([...group.subscribed, ...[...offsets, ...assigned].map((one) => one.topic)])
  for (const topic of [...topics].sort()) {
    const metadata = yield* lookUpTopic(client, topic)
    if (metadata === undefined) continue
    for (const partition of partitionsOf(metadata)) {
      const isThis = (one: TopicPartition) => one.partition === partition && one.topic === topic
      const committed = offsets.find(isThis)?.offset ?? null
      const member = assigned.find(isThis)?.member
      // A new owner may start at a lower offset than the previous one.
      const isKnown = member === undefined || claims.status(id, member, { topic, partition }).hasFetched
      const start = isKnown ? claims.start(id, metadata.topicId, partition) : undefined
      places.push({ topic, partition, memberId: member?.memberId ?? null, committed, offset: committed ?? start ?? 0 })
    }
  }
  const lags = yield* lagsAt(client, places)
  return { group, positions: places.map(({ offset: _, ...place }, at) => ({ ...place, ...lags[at]! })) }
})

/** Returns the retry topics that a share group would have as a job queue. */
export const retryTopicsOf = ({ group: { groupId, type }, positions }: GroupView): ReadonlyArray<string> =>
  withoutRetryTopics(groupId, type === "share" ? positions.map(({ topic }) => topic) : []).map((topic) =>
    retryTopicOf(groupId, topic)
  )

export const totalLag = ({ positions }: GroupView): number => positions.reduce((sum, { lag }) => sum + lag, 0)

/** Throws unless the group is a share group. */
export function totalDeliveries({ group, positions }: GroupView): Deliveries {
  if (group.type === "share") return sumDeliveries(positions.flatMap(({ deliveries }) => deliveries ?? []))
  throw new Error(`Group "${group.groupId}" is a ${group.type} group. Only a share group counts deliveries; use lag().`)
}

/** Like `viewGroup`, but rejects if the group does not exist. */
export const requireGroup = (harness: Harness, id: string): Promise<GroupView> =>
  callClient(
    harness,
    Effect.fnUntraced(function* (client) {
      const view = yield* viewGroup(client, harness, id)
      return view ?? (yield* Effect.fail(new Error(yield* noSuchGroup(client, id))))
    })
  )
