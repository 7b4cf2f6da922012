/**
 * The checks of a write, for the command, the admin API and the console. A write has no plan, because its records can be
 * a stream. Each check asks the cluster at most once, and only if a record needs the answer.
 */

import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import type { RegistryClient } from "@chronik-effect/client/registry/RegistryClient.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { isExpired, ORDINARY_AGE_MS } from "@chronik-effect/core/config/ExpiredRecords.ts"
import { durationInWords } from "@chronik-effect/core/config/RetentionChange.ts"
import { type Finding, findingOf, type Sentences } from "@chronik-effect/core/model/Reason.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import { type RecordPart, unframe } from "@chronik-effect/schemas/records/Framing.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import * as Schema from "effect/Schema"
import { type Failure, unchecked } from "../engine/Checks.ts"
import { counted, warningsFrom } from "../engine/Plan.ts"
import type { WriteTarget, Written } from "./WriteTarget.ts"

const REGISTRY_MS = 3_000
/** Kafka's default, which stands in for a retention that the user may not see. */
const DEFAULT_RETENTION_MS = 7 * 86_400_000
const PARTS: ReadonlyArray<RecordPart> = ["key", "value"]

type RejectionReason =
  | {
      readonly _tag: "older-than-retention"
      readonly topic: string
      readonly timestampMs: number
      readonly ageMs: number
      /** Absent if it is unknown. */
      readonly retentionMs?: number
    }
  | { readonly _tag: "schema-not-used"; readonly topic: string; readonly part: RecordPart; readonly subject: string }

/** Why none of the checked records may be written. Each entrance adds its name for the option that allows them. */
export type WriteRejection = Finding<RejectionReason>

const REJECTIONS: Sentences<RejectionReason> = {
  "older-than-retention": ({ topic, timestampMs, ageMs, retentionMs }) =>
    `A record is already ${durationInWords(ageMs)} old (timestamp ${timestampMs}), but topic ${topic} keeps records for ` +
    (retentionMs === undefined
      ? `an unknown time (${durationInWords(DEFAULT_RETENTION_MS)} by default)`
      : durationInWords(retentionMs)) +
    ", so the next retention check may delete it. Raise retention.ms, or leave the timestamp out. Timestamps are in milliseconds.",
  "schema-not-used": ({ part, subject }) =>
    `The subject ${subject} exists, but a ${part} is not encoded with a schema. Consumers that expect a schema would fail.`
}

type WriteReason =
  | {
      readonly _tag: "topic-created"
      readonly topic: string
      readonly partitions: number
      readonly similar: string | undefined
    }
  | {
      readonly _tag: "key-partitioner"
      readonly topic: string
      readonly partitioner: "murmur2"
      readonly partition: number
      readonly partitions: number
    }

export const WRITE_SENTENCES: Sentences<WriteReason> = {
  "topic-created": ({ topic, partitions, similar }) =>
    `Topic ${topic} did not exist, so it was created with ${counted(partitions, "partition")}.` +
    didYouMean(topic, similar === undefined ? [] : [similar]),
  "key-partitioner": ({ topic, partitioner, partition }) =>
    `The ${partitioner} hash of a key chose partition ${partition} of ${topic}, as in Kafka's Java client. Clients such as ` +
    "librdkafka use another hash, and may have put that key in another partition, where compaction would keep its " +
    "old value. In that case, specify the record's partition."
}

/** The records that the caller wants written, although they look like a mistake. */
export interface WriteAllowances {
  readonly allowExpired?: boolean | undefined
  readonly allowUnencoded?: boolean | undefined
}

export interface CheckedTarget extends WriteTarget, WriteAllowances {
  readonly registry: Effect.Effect<RegistryClient | undefined, Failure>
}

type Check = (records: ReadonlyArray<Written>) => Effect.Effect<ReadonlyArray<Finding>, WriteRejection>

const reject = (reason: RejectionReason): Effect.Effect<never, WriteRejection> =>
  Effect.fail(findingOf("warning", REJECTIONS, reason))

/** A negative timestamp means that the record has none. */
const timeOf = ({ timestamp = -1 }: Written): number => (timestamp < 0 ? Number.POSITIVE_INFINITY : timestamp)

const oldestOf = (records: ReadonlyArray<Written>): Written | undefined =>
  records.reduce<Written | undefined>(
    (oldest, one) => (oldest && timeOf(oldest) <= timeOf(one) ? oldest : one),
    undefined
  )

const unencodedOf = (records: ReadonlyArray<Written>, part: RecordPart): Written | undefined =>
  records.find(({ [part]: bytes, headers = [] }) => !!bytes && unframe(bytes, headers, part) === undefined)

/** Returns at most three of the records. If the checks accept them, they accept all. */
export const suspectsOf = (records: ReadonlyArray<Written>): ReadonlyArray<Written> =>
  [oldestOf(records), ...PARTS.map((part) => unencodedOf(records, part))].filter((one) => one !== undefined)

const retentionCheck = ({ topic, rules }: WriteTarget): Check =>
  Effect.fnUntraced(function* (records) {
    const nowMs = yield* Clock.currentTimeMillis
    const timestampMs = timeOf(oldestOf(records) ?? {})
    const ageMs = nowMs - timestampMs
    if (ageMs <= 0) return []
    const reason = { _tag: "older-than-retention", topic, timestampMs, ageMs } as const
    const found = yield* rules
    if (Result.isFailure(found)) {
      if (ageMs > DEFAULT_RETENTION_MS) return yield* reject(reason)
      return ageMs > ORDINARY_AGE_MS ? [unchecked({ _tag: "retention", topic }, found.failure)] : []
    }
    const { obeysTimestamps, retentionMs } = found.success
    return obeysTimestamps && isExpired(found.success, timestampMs, nowMs)
      ? yield* reject({ ...reason, retentionMs })
      : []
  })

/** Only a search of the whole topic could tell where the key's old value is. */
const partitionerCheck = ({ topic, partitions, partition: named, rules }: WriteTarget): Check =>
  Effect.fnUntraced(function* (records) {
    if (partitions === 1 || named !== undefined) return []
    const key = records.find(({ key, value, partition }) => key && value && partition === undefined)?.key
    if (!key) return []
    const found = yield* rules
    const partition = partitionOfKey(key, partitions)
    return warningsFrom(WRITE_SENTENCES, [
      Result.isSuccess(found) &&
        found.success.compacts && { _tag: "key-partitioner", topic, partitioner: "murmur2", partition, partitions }
    ])
  })

type Subjects = Effect.Effect<Result.Result<ReadonlyArray<string>, Failure>>

/** The list has only the subjects that the client may see. */
const subjectsOf = ({ topic, registry }: CheckedTarget): Subjects =>
  registry.pipe(
    Effect.flatMap(
      (client) =>
        client?.call(
          "GET",
          `/subjects?subjectPrefix=${encodeURIComponent(`${topic}-`)}`,
          Schema.Array(Schema.String)
        ) ?? Effect.succeed([])
    ),
    Effect.provideService(RetryMsMax, 0),
    Effect.timeoutOrElse({
      duration: REGISTRY_MS,
      orElse: () => Effect.fail({ message: `The schema registry did not respond within ${REGISTRY_MS / 1_000} s.` })
    }),
    Effect.result
  )

/** Most writes need no registry, so its failure stops none. */
const schemaCheck = (topic: string, subjects: Subjects): Check =>
  Effect.fnUntraced(function* (records) {
    const unencoded = PARTS.filter((part) => unencodedOf(records, part) !== undefined)
    if (unencoded.length === 0) return []
    const found = yield* subjects
    if (Result.isFailure(found)) return [unchecked({ _tag: "topic-subjects", topic }, found.failure)]
    const part = unencoded.find((one) => found.success.includes(`${topic}-${one}`))
    return part ? yield* reject({ _tag: "schema-not-used", topic, part, subject: `${topic}-${part}` }) : []
  })

/** Returns a function that checks the next records of a write, before they are sent. It returns each finding only once. */
export const makeWriteChecks = Effect.fnUntraced(function* (target: CheckedTarget): Effect.fn.Return<Check> {
  const subjects = yield* Effect.cached(subjectsOf(target))
  const checks = [
    ...(target.allowExpired ? [] : [retentionCheck(target)]),
    ...(target.allowUnencoded ? [] : [schemaCheck(target.topic, subjects)]),
    partitionerCheck(target)
  ]
  const reported = new Set<Check>()
  return Effect.fnUntraced(function* (records) {
    const findings: Array<Finding> = []
    for (const check of checks) {
      const found = yield* check(records)
      if (found.length === 0 || reported.has(check)) continue
      reported.add(check)
      findings.push(...found)
    }
    return findings
  })
})
