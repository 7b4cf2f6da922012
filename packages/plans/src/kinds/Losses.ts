/**
 * Finds out which records topics will lose to a new retention, to compaction, or with their tier, and when.
 *
 * The new limits apply to single records, which gives an upper bound on any broker. Only a node knows its segments and
 * holds, so it says which of those records go when (`PreviewConfigs`).
 */

import type { LogPreview } from "@chronik-effect/client/admin/ConfigPreview.ts"
import type { TopicPartition } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { EARLIEST_LOCAL } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type Range, scan } from "@chronik-effect/client/jobs/Pages.ts"
import { booleanOf, invalidReason } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { type LossConfigs, type Threat, threatOf } from "@chronik-effect/core/config/DataLoss.ts"
import { TIERED } from "@chronik-effect/core/config/TierConfigs.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { retentionRulesOf } from "@chronik-effect/core/config/TopicSettings.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { apart, countOf, keyOf, logsOf, placesOf, type Span, spansBefore } from "../engine/Logs.ts"
import type { Look } from "../engine/Plan.ts"
import { lookAtReaders, unreadBy } from "../engine/Readers.ts"
import { type Transition, UNKNOWN_LIMITS, type Values } from "./ConfigValues.ts"

const SCAN_BYTES_MAX = 8 * 1024 * 1024

export interface Affected extends Transition {
  readonly topic: string
  readonly metadata: TopicMetadata | undefined
}

/** Returns the node's preview of each log, or undefined if the brokers offer none. */
export type Preview = (
  logs: ReadonlyArray<TopicPartition>
) => Effect.Effect<ReadonlyArray<LogPreview> | undefined, ClientError>

/** The part at the start of a log that retention or the end of the tier deletes. */
export interface Expired extends Span {
  /** The end of the records that go with the tier. */
  readonly tierEnd: number
  readonly preview: LogPreview | undefined
}

/** The later records that compaction deletes. Unless `isComplete`, the counts are lower bounds. */
interface Compacted {
  readonly count: number
  /** Those that the cleaner's next pass deletes. */
  readonly soon: number
  readonly isComplete: boolean
}

export interface Loss {
  readonly topic: string
  readonly threat: Threat
  readonly total: number | undefined
  /** Whether compaction has left offsets without a record, which the counts include. */
  readonly hasGaps: boolean
  readonly expired: ReadonlyArray<Expired> | undefined
  readonly compacted: Compacted | undefined
}

const lossConfigsOf = (values: Values): LossConfigs => ({
  text: (name) => {
    const { text } = values(name)
    // Only a new plan validates its change first. The broker rejects such a value later.
    const isInvalid = name in UNKNOWN_LIMITS && invalidReason(TOPIC_CONFIGS.get(name)!, text ?? "") !== undefined
    return (isInvalid ? undefined : text) ?? UNKNOWN_LIMITS[name] ?? ""
  },
  hasRetentionTime: values("retention.ms").isSet
})

export const threatIn = ({ before, after }: Transition): Threat | undefined =>
  threatOf(lossConfigsOf(before), lossConfigsOf(after))

/** Returns the size of each partition's largest replica. */
const sizesOf = Effect.fnUntraced(function* (client: KafkaClient, logs: ReadonlyArray<Span>, isTiered: boolean) {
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
  if (isTiered || logs.some((log) => !sizes.has(keyOf(log))))
    return yield* clientError("unsupported", "The brokers do not report the whole size of each partition.")
  return logs.map((log) => sizes.get(keyOf(log))!)
})

/** Returns the offset below which a log of `size` bytes loses its records to a limit of `bytes`. */
function endBySize({ start, end }: Span, size: number, bytes: number | undefined, isPreviewed: boolean): number {
  if (bytes === undefined || size <= bytes) return 0
  // Without its segments, the only bound is the whole log.
  if (!isPreviewed) return end
  // A node has counted the records that go soon. For those that wait, the estimate takes all to have the same size.
  return end - Math.floor(((end - start) * bytes) / size)
}

const expiredOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  logs: ReadonlyArray<Span>,
  { ms, bytes, losesTier, isTiered }: Threat & { readonly isTiered: boolean },
  preview: Preview
): Effect.fn.Return<ReadonlyArray<Expired>, ClientError> {
  if (logs.length === 0) return []
  const previews = yield* apart(preview(logs))
  const nowMs = yield* Clock.currentTimeMillis
  const old = ms === undefined ? undefined : yield* spansBefore(client, logs, Math.max(0, nowMs - ms))
  const archived = losesTier ? yield* spansBefore(client, logs, EARLIEST_LOCAL) : undefined
  const sizes = bytes === undefined || previews ? undefined : yield* sizesOf(client, logs, isTiered)
  return logs.map((log, at) => {
    const { heldOffset = -1, expiredOffset = 0, bytes: size = sizes?.[at] ?? 0 } = previews?.[at] ?? {}
    const byAge = Math.min(old?.[at]?.end ?? 0, heldOffset < 0 ? log.end : heldOffset)
    const bySize = endBySize(log, size, bytes, previews !== undefined)
    const tierEnd = archived?.[at]?.end ?? log.start
    const end = Math.min(log.end, Math.max(tierEnd, byAge, bySize, expiredOffset))
    return { ...log, end, tierEnd, preview: previews?.[at] }
  })
})

/** Counts, by topic, the records without a key, those with the key of a later record, and the remaining tombstones. */
const compactedOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  ranges: ReadonlyArray<Range>,
  expired: ReadonlyArray<Expired> = []
) {
  const passEnds = new Map(expired.map((log) => [keyOf(log), log.preview?.compactedOffset ?? 0]))
  /** Whether the newest record of each key is a tombstone. */
  const keys = new Map<string, boolean>()
  const counts = new Map<string, { count: number; soon: number }>()
  const visit = (record: ReadRecord, range: Range): void => {
    const key = record.key && `${keyOf(range)} ${record.key.join()}`
    const isRemoved = key === null || keys.has(key)
    const tombstones = key === null ? 0 : Number(record.value === null) - Number(keys.get(key) ?? false)
    if (key !== null) keys.set(key, record.value === null)
    const { count = 0, soon = 0 } = counts.get(range.topic) ?? {}
    const isSoon = isRemoved && record.offset < (passEnds.get(keyOf(range)) ?? 0)
    counts.set(range.topic, { count: count + Number(isRemoved) + tombstones, soon: soon + Number(isSoon) })
  }
  return { isComplete: yield* apart(scan(client, ranges, visit, SCAN_BYTES_MAX)), counts }
})

interface Sources {
  readonly client: KafkaClient
  readonly preview: Preview
  readonly look: Look
}

/** Topics with the same threat share their requests. */
const lookAtThreat = Effect.fnUntraced(function* (
  { client, preview, look }: Sources,
  topics: ReadonlyArray<Affected>,
  threat: Threat
): Effect.fn.Return<ReadonlyArray<Loss>> {
  const check = { _tag: "deleted-records" } as const
  const places = topics.flatMap(({ metadata }) => (metadata ? placesOf(metadata) : []))
  const all = places.length === 0 ? undefined : yield* look(check, logsOf(client, places))
  const logs = all?.filter(({ start, end }) => start < end)
  const isTiered = topics.some(({ after }) => booleanOf(after(TIERED).text ?? ""))
  const expired = logs && (yield* look(check, expiredOf(client, logs, { ...threat, isTiered }, preview)))
  const rest = threat.compacts ? logs?.map((log, at) => ({ ...log, from: expired?.[at]?.end ?? log.start })) : []
  const compacted = rest && (yield* look(check, compactedOf(client, rest, expired)))
  const logsBy = logs && Map.groupBy(logs, ({ topic }) => topic)
  const expiredBy = expired && Map.groupBy(expired, ({ topic }) => topic)
  return topics.map(({ topic, before }) => ({
    topic,
    threat,
    hasGaps: retentionRulesOf(lossConfigsOf(before).text).compacts,
    total: logsBy && countOf(logsBy.get(topic) ?? []),
    expired: expiredBy && (expiredBy.get(topic) ?? []),
    compacted: compacted && { count: 0, soon: 0, ...compacted.counts.get(topic), isComplete: compacted.isComplete }
  }))
})

function matters({ client, look }: Sources, { topic, threat, expired = [] }: Loss): Effect.Effect<boolean> {
  if (!threat.needsShareGroups) return Effect.succeed(true)
  // Such a topic loses only the expired records that a share group has not finished.
  if (countOf(expired) === 0) return Effect.succeed(false)
  const readers = lookAtReaders(client, topic, look)
  return Effect.map(readers, (all) => all.some((one) => one.isShare && unreadBy(one, expired) > 0))
}

export const lookAtLosses = (sources: Sources, topics: ReadonlyArray<Affected>): Effect.Effect<ReadonlyArray<Loss>> =>
  Effect.forEach(Map.groupBy(topics, (one) => JSON.stringify(threatIn(one))).values(), (alike) => {
    const threat = threatIn(alike[0]!)
    return threat ? lookAtThreat(sources, alike, threat) : Effect.succeed([])
  }).pipe(Effect.flatMap((losses) => Effect.filter(losses.flat(), (loss) => matters(sources, loss))))
