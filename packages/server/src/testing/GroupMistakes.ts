/** Finds the mistakes that give a group a lag of 0 although it has not processed the test's records. */
import { listTopics } from "@chronik-effect/client/Admin.ts"
import type { ClientError } from "@chronik-effect/client/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { Effect } from "effect"
import { type GroupView, lagAt } from "./Groups.ts"
import type { Harness } from "./Harness.ts"
import { partitionsOf } from "./Ranges.ts"
import { recall } from "./ReadHistory.ts"
import { atMost, isTypoOf } from "./Text.ts"
import { lookUpTopic } from "./Topics.ts"

/** Returns sentences that explain the mistake, or undefined if the group has not made it. */
type Mistake = (
  client: KafkaClient,
  harness: Harness,
  view: GroupView
) => Effect.Effect<string | undefined, ClientError>

export function commitBeyondEnd({ group, positions }: GroupView): string | undefined {
  const beyond = positions.find(({ committed, end }) => committed !== null && committed > end)
  if (beyond === undefined) return undefined
  return (
    `Group "${group.groupId}" has committed offset ${beyond.committed}, which is beyond the end of ` +
    `${beyond.topic}-${beyond.partition} (${beyond.end}). Commit the record's offset plus 1, to the record's ` +
    "partition. In KafkaJS an offset is a string, so write String(Number(message.offset) + 1)."
  )
}

/**
 * The group has read nothing, and began after records that were written since the harness started. A group that has read
 * a later record, or was given its offsets, is taken to skip on purpose.
 */
export const skippedRecords: Mistake = Effect.fnUntraced(function* (client, harness, { group, positions }) {
  const { groupId: id } = group
  const isShare = group.type === "share"
  if (isShare && recall(harness, ["share reset", id]) !== undefined) return undefined
  const skipped: Array<string> = []
  for (const [topic, places] of Map.groupBy(positions, (one) => one.topic)) {
    const { topicId = "" } = (yield* lookUpTopic(client, topic)) ?? {}
    if (recall(harness, ["share acquired", id, topicId]) !== undefined) return undefined
    for (const { partition, end } of places) {
      const hasShareFetched = isShare && recall(harness, ["share fetched", id]) !== undefined
      const lowest = hasShareFetched ? end : harness.claims.lowestFetch(id, topicId, partition)
      if (lowest === undefined) continue
      if (lowest < end) return undefined
      const from = Math.max(
        recall(harness, ["initial end", topicId, partition]) ?? 0,
        recall(harness, ["resumed at", id, topicId, partition]) ?? 0
      )
      if (from < end && (yield* lagAt(client, { topic, partition }, from)).lag > 0)
        skipped.push(`${topic}-${partition}`)
    }
  }
  if (skipped.length === 0) return undefined
  const earliest = isShare ? "share.auto.offset.reset=earliest" : "fromBeginning, or auto.offset.reset=earliest"
  return (
    `The group has read nothing: it started at the latest offset, and skipped the records in ` +
    `${atMost(5, skipped).join(", ")}. Call waitUntilReady() before you produce, or start at the earliest offset ` +
    `(${earliest}). If it is meant to skip them, use waitUntilReady() instead of this wait.`
  )
})

/** The group reads an empty, auto-created topic, and no client reads the records in a topic of almost that name. */
export const misspelledTopic: Mistake = Effect.fnUntraced(function* (client, harness, { positions }) {
  const byTopic = Map.groupBy(positions, ({ topic }) => topic)
  for (const [own, places] of byTopic) {
    if (places.some(({ end }) => end > 0) || recall(harness, ["auto-created", own]) === undefined) continue
    for (const other of yield* listTopics(client)) {
      const topic = other.name ?? ""
      if (byTopic.has(topic) || !isTypoOf(own, topic)) continue
      if (harness.requests.find({ api: ["Fetch", "ShareFetch"], topic }).length > 0) continue
      const lags = yield* Effect.forEach(partitionsOf(other), (partition) => lagAt(client, { topic, partition }, 0))
      if (lags.every(({ lag }) => lag === 0)) continue
      return (
        `The group reads the empty, auto-created topic "${own}", but the records are in "${topic}". Is one name ` +
        `misspelled? If not, add "${own}" to the topics option.`
      )
    }
  }
  return undefined
})
