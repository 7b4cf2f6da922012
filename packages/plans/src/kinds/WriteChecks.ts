/**
 * The checks of a write, for the command, the admin API and the console. A write has no plan, because its records can be
 * a stream. No check fails a write, and each one asks the cluster at most once, and only if a record needs the answer.
 */

import { mayDescribeConfigs } from "@chronik-effect/client/admin/Permitted.ts"
import { topicConfigs } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import type { RegistryClient } from "@chronik-effect/client/registry/RegistryClient.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import {
  type ExpiredReason,
  expiredSentence,
  isExpired,
  ORDINARY_AGE_MS
} from "@chronik-effect/core/config/ExpiredRecords.ts"
import { type RetentionRules, retentionRulesOf } from "@chronik-effect/core/config/TopicSettings.ts"
import type { Finding, Sentences } from "@chronik-effect/core/model/Reason.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import { type RecordPart, unframe } from "@chronik-effect/schemas/records/Framing.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import * as Schema from "effect/Schema"
import { type Failure, unchecked } from "../engine/Checks.ts"
import { counted, warningsFrom } from "../engine/Plan.ts"
import { UNKNOWN_LIMITS } from "./ConfigValues.ts"

const CHECK_MS = 1_000

type WriteReason =
  | ExpiredReason
  | {
      readonly _tag: "topic-created"
      readonly topic: string
      readonly partitions: number
      readonly similar: string | undefined
    }
  | { readonly _tag: "schema-not-used"; readonly topic: string; readonly part: RecordPart; readonly subject: string }
  | {
      readonly _tag: "key-partitioner"
      readonly topic: string
      readonly partitioner: "murmur2"
      readonly partition: number
      readonly partitions: number
      readonly isTombstone: boolean
    }

export const WRITE_SENTENCES: Sentences<WriteReason> = {
  "older-than-retention": expiredSentence,
  "topic-created": ({ topic, partitions, similar }) =>
    `Topic ${topic} did not exist, so it was created with ${counted(partitions, "partition")}.` +
    didYouMean(topic, similar === undefined ? [] : [similar]),
  "schema-not-used": ({ part, subject }) =>
    `The subject ${subject} exists, but a ${part} is not encoded with a schema. Consumers that expect a schema will fail.`,
  "key-partitioner": ({ topic, partitioner, partition, isTombstone }) =>
    `The ${partitioner} hash of a key chose partition ${partition} of ${topic}, as in Kafka's Java client. Clients such as ` +
    "librdkafka use another hash, and may have put that key in another partition, where compaction would keep its " +
    `${isTombstone ? "value despite the tombstone" : "old value"}. In that case, specify the record's partition.`
}

/** A record without `partition` goes where its key belongs, and one without `timestamp` gets the present time. */
export interface Written extends RecordInput {
  readonly partition?: number | undefined
}

export interface WriteTarget {
  readonly topic: string
  readonly partitions: number
  /** The partition of every record that names none. */
  readonly partition?: number | undefined
  readonly registry: Effect.Effect<RegistryClient | undefined, Failure>
}

type Rules = Result.Result<RetentionRules & { readonly keepsTimestamps: boolean }, Failure>

const briefly = <A>(observation: Effect.Effect<A, Failure>): Effect.Effect<Result.Result<A, Failure>> =>
  observation.pipe(
    Effect.provideService(RetryMsMax, 0),
    Effect.timeoutOrElse({
      duration: CHECK_MS,
      orElse: () => Effect.fail({ message: "The cluster did not respond in time." })
    }),
    Effect.result
  )

const rulesOf = Effect.fnUntraced(function* (client: KafkaClient, topic: string) {
  if (!(yield* mayDescribeConfigs(client, topic)))
    return yield* Effect.fail({ message: 'That needs "describe-configs" on the topic.' })
  const configs = new Map((yield* topicConfigs(client, topic)).map(({ name, value }) => [name, value]))
  return {
    ...retentionRulesOf((name) => configs.get(name) ?? UNKNOWN_LIMITS[name] ?? ""),
    keepsTimestamps: configs.get("message.timestamp.type") !== "LogAppendTime"
  }
})

type Check = (records: ReadonlyArray<Written>) => Effect.Effect<ReadonlyArray<Finding>>

const retentionCheck = (topic: string, rules: Effect.Effect<Rules>): Check =>
  Effect.fnUntraced(function* (records) {
    const nowMs = yield* Clock.currentTimeMillis
    const timestampMs = records.reduce(
      (oldest, { timestamp = -1 }) => (timestamp >= 0 && timestamp < oldest ? timestamp : oldest),
      nowMs
    )
    const ageMs = nowMs - timestampMs
    if (ageMs === 0) return []
    const found = yield* rules
    if (Result.isFailure(found))
      return ageMs > ORDINARY_AGE_MS ? [unchecked({ _tag: "retention", topic }, found.failure)] : []
    const { keepsTimestamps, retentionMs } = found.success
    return warningsFrom(WRITE_SENTENCES, [
      keepsTimestamps &&
        isExpired(found.success, timestampMs, nowMs) && {
          _tag: "older-than-retention",
          topic,
          timestampMs,
          ageMs,
          retentionMs
        }
    ])
  })

/** If the topic's policy is unknown, only a tombstone gets the warning, because most topics are not compacted. */
const partitionerCheck = ({ topic, partitions, partition: named }: WriteTarget, rules: Effect.Effect<Rules>): Check =>
  Effect.fnUntraced(function* (records) {
    if (partitions === 1 || named !== undefined) return []
    const hashed = records.filter(({ key, partition }) => key && partition === undefined)
    const record = hashed.find(({ value }) => !value) ?? hashed[0]
    if (!record?.key) return []
    const isTombstone = !record.value
    const matters = Result.match(yield* rules, { onSuccess: ({ compacts }) => compacts, onFailure: () => isTombstone })
    const partition = partitionOfKey(record.key, partitions)
    return warningsFrom(WRITE_SENTENCES, [
      matters && { _tag: "key-partitioner", topic, partitioner: "murmur2", partition, partitions, isTombstone }
    ])
  })

/** The list has only the subjects that the client may see. Most writes need no registry, so a failure is no finding. */
const subjectsOf = ({ topic, registry }: WriteTarget): Effect.Effect<ReadonlyArray<string>> =>
  registry.pipe(
    Effect.flatMap(
      (client) =>
        client?.call(
          "GET",
          `/subjects?subjectPrefix=${encodeURIComponent(`${topic}-`)}`,
          Schema.Array(Schema.String)
        ) ?? Effect.succeed([])
    ),
    briefly,
    Effect.flatMap(Effect.fromResult),
    Effect.catch((error) => Effect.as(Effect.logDebug("Cannot check whether the topic has a subject.", error), []))
  )

const schemaCheck = (topic: string, part: RecordPart, subjects: Effect.Effect<ReadonlyArray<string>>): Check =>
  Effect.fnUntraced(function* (records) {
    const isPlain = ({ [part]: bytes, headers = [] }: Written): boolean =>
      !!bytes && unframe(bytes, headers, part) === undefined
    const subject = `${topic}-${part}`
    const isUnused = records.some(isPlain) && (yield* subjects).includes(subject)
    return warningsFrom(WRITE_SENTENCES, [isUnused && { _tag: "schema-not-used", topic, part, subject }])
  })

/** Returns a function that checks the next records of a write. Each check reports only once. */
export const makeWriteChecks = Effect.fnUntraced(function* (
  client: KafkaClient,
  target: WriteTarget
): Effect.fn.Return<Check> {
  const { topic } = target
  const rules = yield* Effect.cached(briefly(rulesOf(client, topic)))
  const subjects = yield* Effect.cached(subjectsOf(target))
  const open = new Set([
    retentionCheck(topic, rules),
    partitionerCheck(target, rules),
    schemaCheck(topic, "key", subjects),
    schemaCheck(topic, "value", subjects)
  ])
  return Effect.fnUntraced(function* (records) {
    const findings: Array<Finding> = []
    for (const check of open) {
      const found = yield* check(records)
      if (found.length > 0) open.delete(check)
      findings.push(...found)
    }
    return findings
  })
})
