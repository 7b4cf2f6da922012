/** Counts the records that topics will lose to a new retention, to compaction, or with their tier. */

import { EARLIEST_LOCAL } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type Range, scan } from "@chronik-effect/client/jobs/Pages.ts"
import { booleanOf } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { limitOf, newlyDeleted, type RetentionRules } from "@chronik-effect/core/config/RetentionChange.ts"
import { TIERED } from "@chronik-effect/core/config/TierConfigs.ts"
import { IMPORT_SOURCE, UNFINISHED } from "@chronik-effect/core/config/TopicConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { apart, countOf, keyOf, logsOf, placesOf, type Span, spansBefore } from "../engine/Logs.ts"
import { counted, digits, type Look, type PlanEffect, present } from "../engine/Plan.ts"
import { lookAtReaders, type Reader, unreadBy } from "../engine/Readers.ts"
import type { Transition, Values } from "./ConfigValues.ts"

const SCAN_BYTES_MAX = 8 * 1024 * 1024

/** The topic configs that decide which records are deleted. */
export const LOSS_CONFIGS: ReadonlyArray<string> = [
  "cleanup.policy",
  "retention.ms",
  "retention.bytes",
  UNFINISHED,
  TIERED,
  IMPORT_SOURCE
]

export interface Affected extends Transition {
  readonly topic: string
  readonly metadata: TopicMetadata | undefined
}

/** What a topic will delete that it has kept so far. */
interface Threat {
  readonly text: string
  readonly ms: number | undefined
  readonly bytes: number | undefined
  /** Whether only finished records can expire by age. */
  readonly keepsUnfinished: boolean
  readonly compacts: boolean
  readonly isTiered: boolean
  readonly losesTier: boolean
}

export interface Loss {
  readonly topic: string
  readonly threat: Threat
  readonly total: number | undefined
  /** The part at the start of each log that retention or the end of the tier deletes. */
  readonly expired: ReadonlyArray<Span> | undefined
  /** The later records that compaction deletes. Unless `isComplete`, the count is a lower bound. */
  readonly compacted: { readonly count: number; readonly isComplete: boolean } | undefined
}

function rulesOf(values: Values): RetentionRules {
  // A topic deletes nothing while it is mirrored or restored.
  const policy = values(IMPORT_SOURCE).text ? "" : (values("cleanup.policy").text ?? "delete")
  return {
    deletes: policy.includes("delete"),
    compacts: policy.includes("compact"),
    retentionMs: Number(values("retention.ms").text ?? -1),
    retentionBytes: Number(values("retention.bytes").text ?? -1)
  }
}

const modeOf = (values: Values): string => values(UNFINISHED).text?.trim() || "auto"

export function threatOf({ before, after }: Transition): Threat | undefined {
  const keepsUnfinished = modeOf(after) === "keep"
  const endsKeeping = modeOf(before) === "keep" && !keepsUnfinished
  const [old, next] = [{ ...rulesOf(before), ...(endsKeeping && { retentionMs: -1 }) }, rulesOf(after)]
  const lowered = (name: "retentionMs" | "retentionBytes"): number | undefined =>
    limitOf(next, name) < limitOf(old, name) ? next[name] : undefined
  const isTiered = booleanOf(after(TIERED).text ?? "")
  const losesTier = booleanOf(before(TIERED).text ?? "") && !isTiered
  const text = present([newlyDeleted(old, next), losesTier && "the records that have left its disks"]).join(", and ")
  const compacts = next.compacts && !old.compacts
  const [ms, bytes] = [lowered("retentionMs"), lowered("retentionBytes")]
  return text ? { text, ms, bytes, keepsUnfinished, compacts, isTiered, losesTier } : undefined
}

/** Returns the size of each partition's largest replica. */
const sizesOf = Effect.fnUntraced(function* (client: KafkaClient, logs: ReadonlyArray<Span>) {
  const topics = [...Map.groupBy(logs, ({ topic }) => topic)].map(([topic, all]) => ({
    topic,
    partitions: all.map(({ partition }) => partition)
  }))
  const sizes = new Map<string, number>()
  for (const { errorCode, results } of yield* client.atEach((one) => one.request(DescribeLogDirsApi, { topics }))) {
    if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, "Describing the data directories")
    for (const { name: topic, partitions } of results.flatMap((directory) => directory.topics)) {
      for (const { partitionIndex: partition, partitionSize } of partitions) {
        const key = keyOf({ topic, partition })
        sizes.set(key, Math.max(partitionSize, sizes.get(key) ?? 0))
      }
    }
  }
  return sizes
})

/** Shortens the spans to the records that all share groups have finished. Without a group, none is finished. */
const finishedIn = Effect.fnUntraced(function* (client: KafkaClient, spans: ReadonlyArray<Span>, look: Look) {
  const readers = new Map<string, ReadonlyArray<Reader>>()
  for (const { topic, start, end } of spans)
    if (start < end && !readers.has(topic)) readers.set(topic, yield* lookAtReaders(client, topic, look))
  return spans.map((span) => {
    const starts = readers
      .get(span.topic)
      ?.flatMap((one) => (one.isShare ? (one.offsets.get(span.partition) ?? 0) : []))
    return { ...span, end: starts?.length ? Math.min(span.end, ...starts) : span.start }
  })
})

const expiredOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  logs: ReadonlyArray<Span>,
  { ms, bytes, keepsUnfinished, isTiered, losesTier }: Threat,
  look: Look
): Effect.fn.Return<ReadonlyArray<Span>, ClientError> {
  const cuts: Array<ReadonlyArray<Span>> = []
  if (ms !== undefined) {
    const old = yield* spansBefore(client, logs, Math.max(0, (yield* Clock.currentTimeMillis) - Math.floor(ms)))
    cuts.push(keepsUnfinished ? yield* finishedIn(client, old, look) : old)
  }
  if (losesTier) cuts.push(yield* spansBefore(client, logs, EARLIEST_LOCAL))
  if (bytes !== undefined && logs.length > 0) {
    const sizes = yield* sizesOf(client, logs)
    if (isTiered || logs.some((log) => !sizes.has(keyOf(log))))
      return yield* clientError("unsupported", "The brokers do not report the whole size of each partition.")
    // The estimate takes all records of a partition to have the same size.
    const keptOf = (log: Span): number =>
      Math.floor(((log.end - log.start) * bytes) / Math.max(1, sizes.get(keyOf(log))!))
    cuts.push(logs.map((log) => ({ ...log, end: log.end - keptOf(log) })))
  }
  return logs.map((log, at) => ({ ...log, end: Math.max(log.start, ...cuts.map((cut) => cut[at]!.end)) }))
})

/** Counts, by topic, the records without a key and those with the key of a later record. */
const compactedOf = Effect.fnUntraced(function* (client: KafkaClient, ranges: ReadonlyArray<Range>) {
  const keys = new Set<string>()
  const counts = new Map<string, number>()
  const visit = (record: ReadRecord, range: Range): void => {
    const key = record.key && `${keyOf(range)} ${record.key.join()}`
    if (key === null || keys.has(key)) counts.set(range.topic, (counts.get(range.topic) ?? 0) + 1)
    else keys.add(key)
  }
  return { isComplete: yield* apart(scan(client, ranges, visit, SCAN_BYTES_MAX)), counts }
})

/** Topics with the same threat share their requests. */
const lookAtThreat = Effect.fnUntraced(function* (
  client: KafkaClient,
  topics: ReadonlyArray<Affected>,
  threat: Threat,
  look: Look
): Effect.fn.Return<ReadonlyArray<Loss>> {
  const check = { _tag: "deleted-records" } as const
  const places = topics.flatMap(({ metadata }) => (metadata ? placesOf(metadata) : []))
  const all = places.length === 0 ? undefined : yield* look(check, logsOf(client, places))
  const logs = all?.filter(({ start, end }) => start < end)
  const expired = logs && (yield* look(check, expiredOf(client, logs, threat, look)))
  const rest = threat.compacts ? logs?.map((log, at) => ({ ...log, from: expired?.[at]?.end ?? log.start })) : []
  const compacted = rest && (yield* look(check, compactedOf(client, rest)))
  const [logsBy, expiredBy] = [logs, expired].map((spans) => spans && Map.groupBy(spans, ({ topic }) => topic))
  return topics.map(({ topic }) => ({
    topic,
    threat,
    total: logsBy && countOf(logsBy.get(topic) ?? []),
    expired: expiredBy && (expiredBy.get(topic) ?? []),
    compacted: compacted && { count: compacted.counts.get(topic) ?? 0, isComplete: compacted.isComplete }
  }))
})

export const lookAtLosses = (
  client: KafkaClient,
  topics: ReadonlyArray<Affected>,
  look: Look
): Effect.Effect<ReadonlyArray<Loss>> =>
  Effect.forEach(Map.groupBy(topics, (one) => JSON.stringify(threatOf(one))).values(), (alike) => {
    const threat = threatOf(alike[0]!)
    return threat ? lookAtThreat(client, alike, threat, look) : Effect.succeed([])
  }).pipe(Effect.map((losses) => losses.flat()))

/** The effect has no count unless all records were considered. */
export function lossEffect({ topic, threat, total, expired, compacted }: Loss): PlanEffect {
  const kept = threat.keepsUnfinished && threat.ms !== undefined ? " Unfinished jobs do not expire by age." : ""
  const effect = (now: string, count?: number): PlanEffect => ({
    kind: "records",
    topic,
    count,
    total,
    text: `From now on, topic ${topic} will delete ${threat.text}. ${now}${kept}`
  })
  if (total === undefined) return effect("The number of such records is unknown.")
  if (total === 0) return effect("It has no records now.", 0)
  const records = counted(total, "record")
  const count = countOf(expired ?? []) + (compacted?.count ?? 0)
  if (expired === undefined || !compacted?.isComplete)
    return effect(
      count > 0
        ? `That applies to at least ${digits(count)} of its ${records}.`
        : `That may apply to any of its ${records}.`
    )
  const amount = count === 0 ? "none" : `${threat.bytes === undefined ? "" : "about "}${digits(count)}`
  return effect(`That already applies to ${amount} of its ${records}.`, count)
}

/** With `auto`, the default retention time spares unfinished jobs, so even a longer time that is set can delete them. */
export const lookAtSparedJobs = Effect.fnUntraced(function* (
  client: KafkaClient,
  topics: ReadonlyArray<Affected>,
  look: Look
): Effect.fn.Return<ReadonlyArray<Loss>> {
  const unlimited = topics.flatMap((topic) => {
    const [from, to] = [topic.before("retention.ms"), topic.after("retention.ms")]
    const before: Values = (name) => (name === "retention.ms" ? { text: "-1", isOwn: false } : topic.before(name))
    if (from.isOwn || modeOf(topic.before) !== "auto" || modeOf(topic.after) === "keep") return []
    return to.isOwn || to.text !== from.text || modeOf(topic.after) === "expire" ? [{ ...topic, before }] : []
  })
  const losses = (yield* lookAtLosses(client, unlimited, look)).filter(({ expired = [] }) => countOf(expired) > 0)
  return yield* Effect.filter(losses, ({ topic, expired = [] }) =>
    Effect.map(lookAtReaders(client, topic, look), (all) =>
      all.some((one) => one.isShare && unreadBy(one, expired) > 0)
    )
  )
})
