/**
 * Remembers what offsets cannot show: whether a group reached the end of a partition by reading, or by skipping. It
 * outlives restarts and `clearRequests()`.
 */
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { LoggedRequest } from "@chronik-effect/core/testing/LoggedRequest.ts"
import { Context } from "effect"
import { Partitions } from "../replication/Partitions.ts"
import type { Harness } from "./Harness.ts"

type Fact =
  /** The end of a partition when the harness started. */
  | readonly ["initial end", topicId: string, partition: number]
  /** The committed offset that a group found before its first Fetch. */
  | readonly ["resumed at", group: string, topicId: string, partition: number]
  | readonly ["share fetched" | "share reset", group: string]
  | readonly ["share acquired", group: string, topicId: string]
  | readonly ["auto-created", topic: string]

/** The oldest facts are forgotten first. */
const FACTS_MAX = 200_000

const histories = new WeakMap<Harness, Map<string, number>>()

export const recall = (harness: Harness, fact: Fact): number | undefined =>
  histories.get(harness)?.get(JSON.stringify(fact))

export function remember(harness: Harness, fact: Fact, offset = 0): void {
  const facts = histories.get(harness) ?? new Map<string, number>()
  histories.set(harness, facts.set(JSON.stringify(fact), offset))
  if (facts.size > FACTS_MAX) facts.delete(facts.keys().next().value!)
}

/** Begins a new history. The nodes must be running, and clients still waiting. */
export function beginHistory(harness: Harness): void {
  histories.delete(harness)
  for (const services of harness.nodes.flatMap(({ adminPort }) => adminPort.node ?? [])) {
    for (const { topicId, partition, logEndOffset } of Context.get(services, Partitions).all()) {
      remember(harness, ["initial end", topicId, partition], logEndOffset)
    }
  }
}

export const HISTORY_APIS: ReadonlySet<string> = new Set(["Metadata", "OffsetFetch", "ShareFetch"])

export function noteHistory(harness: Harness, image: MetadataImage, logged: LoggedRequest): void {
  const { group = "" } = logged
  if (logged.api === "Metadata" && logged.request.allowAutoTopicCreation) {
    for (const topic of logged.topics) if (image.topic(topic) === undefined) remember(harness, ["auto-created", topic])
  }
  if (logged.api === "ShareFetch") {
    remember(harness, ["share fetched", group])
    for (const { topicId, partitions } of logged.response?.responses ?? []) {
      if (partitions.some((one) => one.acquiredRecords.length > 0))
        remember(harness, ["share acquired", group, topicId])
    }
  }
  if (logged.api !== "OffsetFetch" || logged.response === undefined) return
  for (const { groupId, topics } of [{ groupId: group, ...logged.response }, ...logged.response.groups]) {
    for (const topic of topics) {
      const topicId = image.topic(topic.name)?.topicId ?? ("topicId" in topic ? topic.topicId : "")
      for (const { partitionIndex, committedOffset } of topic.partitions) {
        if (harness.claims.start(groupId, topicId, partitionIndex) !== undefined) continue
        remember(harness, ["resumed at", groupId, topicId, partitionIndex], committedOffset)
      }
    }
  }
}
