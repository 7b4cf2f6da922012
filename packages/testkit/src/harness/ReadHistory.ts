/**
 * Remembers what offsets cannot show: whether a group reached the end of a partition by reading, or by skipping. It
 * outlives restarts and `clearRequests()`.
 */
import { LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context } from "effect"
import type { LoggedRequest } from "../rules/LoggedRequest.ts"
import type { Harness } from "./Harness.ts"

type Fact =
  /** The end of a partition when the harness started. */
  | readonly ["initial end", topicId: string, partition: number]
  /** The committed offset that a group found before its first Fetch. */
  | readonly ["resumed at", group: string, topicId: string, partition: number]
  /** The end of a partition when a member last joined, before the group's first Fetch of it. */
  | readonly ["joined at", group: string, topicId: string, partition: number]
  /** The end of a partition when a member last left, before the group's first gap in it. */
  | readonly ["left at", group: string, topicId: string, partition: number]
  /** The lowest offset that a share group has acquired. */
  | readonly ["share acquired", group: string, topicId: string, partition: number]
  | readonly ["share fetched", group: string, topic: string]
  | readonly ["share reset", group: string]
  /** A client has looked up the end of a partition. Otherwise only a seek can have skipped records. */
  | readonly ["asked for latest", topic: string, partition: number]
  | readonly ["auto-created", topic: string]
  /** A client has asked for a group's committed offsets. */
  | readonly ["reads commits", group: string, clientId: string]
  | readonly ["is platformatic", clientId: string]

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

const replicasOf = ({ nodes }: Harness): ReadonlyArray<Partition> =>
  nodes.flatMap(({ adminPort: { node } }) => (node === undefined ? [] : [...Context.get(node, Partitions).all()]))

/** Begins a new history. The nodes must be running, and clients still waiting. */
export function beginHistory(harness: Harness): void {
  histories.delete(harness)
  for (const { topicId, partition, logEndOffset } of replicasOf(harness)) {
    remember(harness, ["initial end", topicId, partition], logEndOffset)
  }
}

/** Records that a new member has asked to join a group. */
export function noteJoin(harness: Harness, group: string): void {
  for (const { topic, topicId, partition, logEndOffset } of replicasOf(harness)) {
    const fetched =
      harness.claims.lowestFetch(group, topicId, partition) ?? recall(harness, ["share fetched", group, topic])
    const fact: Fact = ["joined at", group, topicId, partition]
    if (fetched === undefined && logEndOffset > (recall(harness, fact) ?? 0)) remember(harness, fact, logEndOffset)
  }
}

export function noteLeave(harness: Harness, group: string): void {
  for (const { topicId, partition, logEndOffset } of replicasOf(harness)) {
    const place = [group, topicId, partition] as const
    if (harness.claims.lowestFetch(...place) === undefined || harness.claims.gap(...place) !== undefined) continue
    remember(harness, ["left at", ...place], logEndOffset)
  }
}

export const HISTORY_APIS: ReadonlySet<string> = new Set([
  "ApiVersions",
  "Metadata",
  "ListOffsets",
  "OffsetCommit",
  "TxnOffsetCommit",
  "OffsetFetch",
  "ShareFetch"
])

export function noteHistory(harness: Harness, image: MetadataImage, logged: LoggedRequest): void {
  const { group = "" } = logged
  const clientId = logged.clientId ?? ""
  if (logged.api === "ApiVersions" && logged.request.clientSoftwareName === "platformatic-kafka") {
    remember(harness, ["is platformatic", clientId])
  }
  if (logged.api === "Metadata" && logged.request.allowAutoTopicCreation) {
    for (const topic of logged.topics) if (image.topic(topic) === undefined) remember(harness, ["auto-created", topic])
  }
  for (const { name, partitions } of logged.api === "ListOffsets" ? logged.request.topics : []) {
    for (const { partitionIndex, timestamp } of partitions) {
      if (timestamp === LATEST) remember(harness, ["asked for latest", name, partitionIndex])
    }
  }
  if (logged.api === "ShareFetch") {
    for (const topic of logged.topics) remember(harness, ["share fetched", group, topic])
    for (const { topicId, partitions } of logged.response?.responses ?? []) {
      for (const { partitionIndex, acquiredRecords } of partitions) {
        const fact: Fact = ["share acquired", group, topicId, partitionIndex]
        const first = acquiredRecords[0]?.firstOffset
        if (first !== undefined) remember(harness, fact, Math.min(first, recall(harness, fact) ?? first))
      }
    }
  }
  const isCommit = logged.api === "OffsetCommit" || logged.api === "TxnOffsetCommit"
  if (isCommit && logged.response !== undefined && logged.errors.length === 0) {
    for (const { topic, partition } of logged.partitions) {
      harness.claims.committed(group, image.topic(topic)?.topicId ?? "", partition)
    }
  }
  if (logged.api !== "OffsetFetch" || logged.response === undefined) return
  for (const { groupId, topics } of [{ groupId: group, ...logged.response }, ...logged.response.groups]) {
    remember(harness, ["reads commits", groupId, clientId])
    for (const topic of topics) {
      const topicId = image.topic(topic.name)?.topicId ?? ("topicId" in topic ? topic.topicId : "")
      for (const { partitionIndex, committedOffset } of topic.partitions) {
        if (committedOffset >= 0) harness.claims.committed(groupId, topicId, partitionIndex)
        if (harness.claims.start(groupId, topicId, partitionIndex) !== undefined) continue
        remember(harness, ["resumed at", groupId, topicId, partitionIndex], committedOffset)
      }
    }
  }
}
