/** Finds the mistakes that give a group a lag of 0 although it has not processed the test's records. */
import { listTopics } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Effect } from "effect"
import type { Harness } from "../harness/Harness.ts"
import { recall } from "../harness/ReadHistory.ts"
import { countRecords, type GroupView, lagsAt, type Position } from "./Groups.ts"
import { partitionsOf } from "./Ranges.ts"
import { atMost, isTypoOf } from "./Text.ts"
import { lookUpTopic } from "./Topics.ts"

export function commitBeyondEnd({ group, positions }: GroupView): string | undefined {
  const beyond = positions.find(({ committed, end }) => committed !== null && committed > end)
  if (beyond === undefined) return undefined
  return (
    `Group "${group.groupId}" has committed offset ${beyond.committed}, which is beyond the end of ` +
    `${beyond.topic}-${beyond.partition} (${beyond.end}). Commit the record's offset plus 1, to the record's ` +
    "partition. In KafkaJS an offset is a string, so write String(Number(message.offset) + 1)."
  )
}

export interface Skip {
  readonly message: string
  /** Whether the wait fails. Otherwise the test probably means the group to ignore old records. */
  readonly isSuspicious: boolean
}

/** Returns the lowest offset that a group has read in a partition, or the end, or undefined if that is unknown. */
function lowestRead(harness: Harness, id: string, topicId: string, position: Position): number | undefined {
  const { topic, partition, end, deliveries } = position
  if (deliveries === undefined) return harness.claims.lowestFetch(id, topicId, partition)
  if (recall(harness, ["share fetched", id, topic]) === undefined) return undefined
  // If a fault drops every response, a record uses up its attempts unseen.
  if (recall(harness, ["share reset", id]) !== undefined || deliveries.redelivered > 0) return 0
  return recall(harness, ["share acquired", id, topicId, partition]) ?? end
}

/**
 * Finds records that were written since the harness started, and that the group began after. That is suspicious if the
 * group began at the latest offset and has read nothing, or if they were written while it was joining.
 */
export const skippedRecords = Effect.fnUntraced(function* (
  client: KafkaClient,
  harness: Harness,
  { group, positions }: GroupView
): Effect.fn.Return<Skip | undefined, ClientError> {
  const { groupId: id } = group
  const skipped: Array<string> = []
  let hasRead = false
  let hasRaced = false
  let isSeek = group.type !== "share"
  for (const [topic, places] of Map.groupBy(positions, (one) => one.topic)) {
    const { topicId = "" } = (yield* lookUpTopic(client, topic)) ?? {}
    for (const place of places) {
      const { partition } = place
      const end = lowestRead(harness, id, topicId, place)
      if (end === undefined) continue
      hasRead ||= end < place.end
      const from = Math.max(
        recall(harness, ["initial end", topicId, partition]) ?? 0,
        recall(harness, ["resumed at", id, topicId, partition]) ?? 0
      )
      const range = { topic, partition, from, end, committedOnly: true }
      if ((yield* countRecords(client, range)) === 0) continue
      skipped.push(`${topic}-${partition}`)
      isSeek &&= recall(harness, ["asked for latest", topic, partition]) === undefined
      const joined = Math.max(from, recall(harness, ["joined at", id, topicId, partition]) ?? 0)
      hasRaced ||= (yield* countRecords(client, { ...range, from: joined })) > 0
    }
  }
  if (skipped.length === 0) return undefined
  const earliest =
    group.type === "share" ? "share.auto.offset.reset=earliest" : "fromBeginning, or auto.offset.reset=earliest"
  const message =
    `Group "${id}" skipped the records in ${atMost(5, skipped).join(", ")} that were written ` +
    `${hasRaced ? "while it was joining" : "before it joined"}. To read them, call waitUntilReady() before you ` +
    `produce, or start at the earliest offset (${earliest}). To skip them on purpose, first set the group's offsets ` +
    "with adminClient.resetGroup()."
  return { message, isSuspicious: hasRaced || (!hasRead && !isSeek) }
})

/** Finds records that a group lost by rejoining before its first commit. It may mean to skip those of its downtime. */
export const lostRecords = Effect.fnUntraced(function* (
  client: KafkaClient,
  harness: Harness,
  { group: { groupId: id }, positions }: GroupView
): Effect.fn.Return<Skip | undefined, ClientError> {
  const lost: Array<string> = []
  let isSuspicious = false
  for (const [topic, places] of Map.groupBy(positions, (one) => one.topic)) {
    const { topicId = "" } = (yield* lookUpTopic(client, topic)) ?? {}
    for (const { partition } of places) {
      const gap = harness.claims.gap(id, topicId, partition)
      if (gap === undefined || recall(harness, ["asked for latest", topic, partition]) === undefined) continue
      const range = { topic, partition, ...gap, committedOnly: true }
      if ((yield* countRecords(client, range)) === 0) continue
      lost.push(`${topic}-${partition}@${gap.from}`)
      const end = Math.min(gap.end, recall(harness, ["left at", id, topicId, partition]) ?? gap.end)
      isSuspicious ||= (yield* countRecords(client, { ...range, end })) > 0
    }
  }
  if (lost.length === 0) return undefined
  const message =
    `Group "${id}" skipped the records at ${atMost(5, lost).join(", ")}, because it rejoined before its first commit ` +
    "and began at the latest offset again. Start at the earliest offset (fromBeginning, or auto.offset.reset=earliest)."
  return { message, isSuspicious }
})

/** The group reads an empty, auto-created topic, and no client reads the records in a topic of almost that name. */
export const misspelledTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  harness: Harness,
  { positions }: GroupView
): Effect.fn.Return<string | undefined, ClientError> {
  const byTopic = Map.groupBy(positions, ({ topic }) => topic)
  for (const [own, places] of byTopic) {
    if (places.some(({ end }) => end > 0) || recall(harness, ["auto-created", own]) === undefined) continue
    for (const other of yield* listTopics(client)) {
      const topic = other.name ?? ""
      if (byTopic.has(topic) || !isTypoOf(own, topic)) continue
      if (harness.requests.find({ api: ["Fetch", "ShareFetch"], topic }).length > 0) continue
      const starts = partitionsOf(other).map((partition) => ({ topic, partition, offset: 0 }))
      const lags = yield* lagsAt(client, starts)
      if (lags.every(({ lag }) => lag === 0)) continue
      return (
        `The group reads the empty, auto-created topic "${own}", but the records are in "${topic}". Is one name ` +
        `misspelled? If not, add "${own}" to the topics option.`
      )
    }
  }
  return undefined
})
