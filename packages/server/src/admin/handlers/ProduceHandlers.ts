/** Admin handlers that write records, as they are, encoded with a schema, or copied from a stored record. */

import { boundsAt } from "@chronik-effect/client/admin/LogBounds.ts"
import { readOffsets, STABLE } from "@chronik-effect/client/admin/LogOffsets.ts"
import { LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { readPage } from "@chronik-effect/client/jobs/Pages.ts"
import { BatchingProducer } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { type Fate, trySendAll } from "@chronik-effect/client/produce/SendAll.ts"
import { encodeRecords } from "@chronik-effect/client/registry/RecordEncoder.ts"
import { RegistryClient } from "@chronik-effect/client/registry/RegistryClient.ts"
import { InvalidInput, NotFound } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { headersOf, type RecordToProduce } from "@chronik-effect/core/admin/ProduceRpcs.ts"
import { jsonShapeProblem } from "@chronik-effect/core/base/JsonShape.ts"
import { roleOf } from "@chronik-effect/core/model/TopicRoles.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import { inEveryPartition, makeSpreadTombstones, mayCompact } from "@chronik-effect/plans/kinds/Tombstones.ts"
import { makeWriteChecks, type WriteAllowances, type WriteRejection } from "@chronik-effect/plans/kinds/WriteChecks.ts"
import { rulesOnce, type WriteTarget } from "@chronik-effect/plans/kinds/WriteTarget.ts"
import { decodeBase64 } from "@chronik-effect/platform/input/Base64.ts"
import { schemaHeaderOf } from "@chronik-effect/schemas/records/Framing.ts"
import { Effect } from "effect"
import { type InternalClient, partitionsOf } from "../caller/InternalClient.ts"
import type { NodeRegistry } from "./NodeRegistry.ts"
import { withFindings } from "./RowFindings.ts"
import { withRegistry } from "./SchemaHandlers.ts"

interface Outgoing extends RecordInput {
  readonly key: Uint8Array | null
  readonly partition: number | undefined
  /** Compresses the record if it is too large otherwise. Its original may have fitted only that way. */
  readonly compress?: boolean
}

const bytesOf = (data: string | Uint8Array | null, base64: boolean): Uint8Array | null =>
  typeof data !== "string" ? data : base64 ? Buffer.from(data, "base64") : new TextEncoder().encode(data)

const toWrite = (record: RecordToProduce): Outgoing => ({
  partition: record.partition,
  ...(record.createTimeMs !== undefined && { timestamp: record.createTimeMs }),
  key: bytesOf(record.key ?? null, record.base64?.includes("key") === true),
  value: bytesOf(record.value, record.base64?.includes("value") === true),
  headers: headersOf(record).map(({ name, nameBase64, value, valueBase64 }) => ({
    key: name,
    ...(nameBase64 !== undefined && { keyBytes: Buffer.from(nameBase64, "base64") }),
    value: bytesOf(valueBase64 ?? value, valueBase64 !== undefined)
  }))
})

const hasInvalidBase64 = (record: RecordToProduce): boolean =>
  [
    ...(record.base64 ?? []).map((name) => record[name]),
    ...headersOf(record).flatMap(({ nameBase64, valueBase64 }) => [nameBase64, valueBase64])
  ].some((text) => typeof text === "string" && decodeBase64(text) === undefined)

const outgoingOf = (records: ReadonlyArray<RecordToProduce>): Effect.Effect<ReadonlyArray<Outgoing>, InvalidInput> =>
  records.some(hasInvalidBase64)
    ? Effect.fail(
        new InvalidInput({
          message: `Record ${records.findIndex(hasInvalidBase64) + 1} has invalid base64. Nothing was written.`
        })
      )
    : Effect.succeed(records.map(toWrite))

/** `at` is the index of the record in the request. The copies of a tombstone share it. */
type Numbered = Outgoing & { readonly at: number }

interface Place {
  readonly partition: number
  readonly offset: number
}

/** Each partition accepts or rejects its own records, so a write can fail in part. */
function withProgress(error: ClientError, records: ReadonlyArray<Numbered>, fates: ReadonlyArray<Fate>): ClientError {
  const states = new Map<number, string>()
  for (const [at, { partition }] of records.entries()) {
    const fate = fates[at]!
    const state = typeof fate === "object" ? "stored" : fate
    states.set(partition!, (states.get(partition!) ?? state) === state ? state : "may be stored")
  }
  const sentence = (state: string, verb: string): string | false => {
    const partitions = [...states.keys()].filter((partition) => states.get(partition) === state)
    return partitions.length > 0 && `The records for these partitions ${verb}: ${partitions.join(", ")}.`
  }
  const first = records[0]!.at
  const sentences = [
    first > 0 && `The first ${first} records were written. Send the others again.`,
    sentence("stored", "were written"),
    sentence("may be stored", "may have been written"),
    states.size > 1 && sentence("not stored", "were not written")
  ]
  return error.with({ message: [error.message, ...sentences.filter(Boolean)].join(" ") })
}

/** The records of a partition are one batch. */
const PRODUCER_OPTIONS = {
  idempotent: false,
  reusesMetadata: true,
  batchBytesMax: Number.POSITIVE_INFINITY,
  splits: []
}

/** Returns the place of each record of the request. That of a tombstone is the place of its first copy. */
const send = Effect.fnUntraced(function* (
  client: KafkaClient,
  { topic, partitions }: WriteTarget,
  records: ReadonlyArray<Numbered>,
  timestamp: number
): Effect.fn.Return<ReadonlyArray<Place>, ClientError> {
  const placed = records.map((record) => {
    const { key, partition = key === null ? timestamp % partitions : partitionOfKey(key, partitions) } = record
    return { timestamp, ...record, partition }
  })
  const producer = new BatchingProducer(client, client.scope, PRODUCER_OPTIONS)
  const { fates, error } = yield* trySendAll(producer, topic, placed)
  if (error !== undefined) return yield* withProgress(error, placed, fates)
  return fates.flatMap((fate, i) =>
    typeof fate === "object" && records[i]!.at !== records[i - 1]?.at
      ? { partition: fate.partition, offset: fate.offset }
      : []
  )
})

const THROTTLE_MS_MAX = 15_000

/** A quota delays the next request of a connection. A user's connections end with the call, so the call sends that request. */
const awaitThrottle = (client: KafkaClient, topic: string, written: ReadonlyArray<{ readonly partition: number }>) =>
  boundsAt(client, topic, new Set(written.map(({ partition }) => partition)), LATEST).pipe(
    Effect.timeout(THROTTLE_MS_MAX),
    Effect.catch((error) => Effect.logDebug("Stopped waiting for a user's quota.", error))
  )

interface ProduceParts {
  readonly registry: NodeRegistry | undefined
  readonly stampMs: () => number
}

const rejected = ({ reason, message }: WriteRejection): InvalidInput => {
  const advice =
    reason._tag === "older-than-retention"
      ? 'To write it anyway, set "allowExpired".'
      : 'Encode it with "produceWithSchema", or set "allowUnencoded".'
  return new InvalidInput({ message: `${message} ${advice} Nothing was written.`, reason })
}

interface WriteRequest extends WriteAllowances {
  readonly topic: string
  /** Whether the only record is a tombstone for the whole topic, although it names a partition. */
  readonly tombstone?: boolean | undefined
}

/** Checks all records first, so that a rejected one leaves none of the others in the topic. */
const write = Effect.fnUntraced(function* (
  kafka: InternalClient,
  { registry, stampMs }: ProduceParts,
  { topic, tombstone, allowExpired, allowUnencoded }: WriteRequest,
  records: ReadonlyArray<Outgoing>
) {
  const named = new Set(records.flatMap(({ partition }) => partition ?? []))
  // This also refreshes the partition count, which decides where a key belongs.
  yield* partitionsOf(kafka, topic, [...named])
  const { length: partitions } = (yield* kafka((client) => client.placement(topic))).partitions
  const target = { topic, partitions, rules: yield* kafka((client) => rulesOnce(client, topic)) }
  const subjects = Effect.succeed(registry && new RegistryClient(registry.transport))
  const check = yield* makeWriteChecks({ ...target, allowExpired, allowUnencoded, registry: subjects })
  const findings = yield* Effect.mapError(check(records), rejected)
  const numbered = records.map((record, at): Numbered => ({ ...record, at }))
  const spread =
    tombstone && (yield* mayCompact(target))
      ? numbered.map((record) => inEveryPartition(record, record.partition!, partitions))
      : yield* kafka((client) => makeSpreadTombstones(client, target)(numbered))
  const timestamp = stampMs()
  let written: ReadonlyArray<Place> = []
  for (const slice of spread) written = written.concat(yield* kafka((client) => send(client, target, slice, timestamp)))
  if (kafka.isUser) yield* kafka((client) => awaitThrottle(client, topic, written))
  return withFindings(written, findings)
})

/** Returns undefined if the partition has no committed record at the offset. */
const recordAt = Effect.fnUntraced(function* (
  client: KafkaClient,
  { topic, partition, offset }: Input<"ResendRecord">
) {
  const { end } = (yield* readOffsets(client, [{ topic, partition }], { end: STABLE }))[0]!
  if (offset < 0 || offset >= end) return undefined
  return (yield* readPage(client, { topic, partition, from: offset, end: offset + 1 })).records[0]
})

/** The node copies the record, because a request is too small for the largest ones. */
const copyOf = Effect.fnUntraced(function* (kafka: InternalClient, request: Input<"ResendRecord">) {
  const { topic, topicId, partition, offset, tombstone } = request
  if (roleOf(topic) !== undefined) {
    const message = `The topic ${topic} is internal. Its records are the state of the cluster or of a job queue, which a copy or a tombstone would change. Nothing was written.`
    return yield* new InvalidInput({ message })
  }
  yield* partitionsOf(kafka, topic, [partition])
  const record = yield* kafka((client) => recordAt(client, request))
  if (topicId !== undefined && topicId !== (yield* kafka((client) => client.placement(topic, true))).topicId)
    return yield* new NotFound({ message: `Topic "${topic}" was deleted and created again.`, code: "UNKNOWN_TOPIC_ID" })
  const place = `offset ${offset} of ${topic}-${partition}`
  if (record === undefined)
    return yield* new NotFound({
      message: `There is no committed record at ${place}. It may have been deleted or compacted.`
    })
  const { key, value, headers } = record
  if (!tombstone) return { partition, key, value, headers, compress: true } satisfies Outgoing
  if (key === null) return yield* new InvalidInput({ message: `The record at ${place} has no key to delete.` })
  return { partition, key, value: null, headers: headers.filter((one) => one.key === schemaHeaderOf("key")) }
})

const ENCODED =
  'is already encoded with a schema. Copy it with "produce", or pass the JSON of its "decodedKey" or "decodedValue".'

/** Other text is encoded as one string, whatever it contains. */
const JSON_CONTAINER = /^\s*[{[/]/

/** A record's JSON is a string in the request, so the limits on the request's shape have not covered it. */
const checkShapes = Effect.fnUntraced(function* (records: ReadonlyArray<Outgoing>, part: "key" | "value") {
  const decoder = new TextDecoder()
  for (const [at, record] of records.entries()) {
    const text = decoder.decode(record[part] ?? undefined)
    const excess = JSON_CONTAINER.test(text) ? jsonShapeProblem(text) : undefined
    if (excess !== undefined) return yield* new InvalidInput({ message: `The ${part} of record ${at + 1} ${excess}` })
  }
})

export const produceHandlers = (kafka: InternalClient, parts: ProduceParts) => ({
  Produce: (request: Input<"Produce">) =>
    Effect.flatMap(outgoingOf(request.records), (outgoing) => write(kafka, parts, request, outgoing)),
  ResendRecord: Effect.fnUntraced(function* (request: Input<"ResendRecord">) {
    // The topic already has these bytes.
    const [place] = yield* write(kafka, parts, { ...request, allowUnencoded: true }, [yield* copyOf(kafka, request)])
    return place!
  }),
  ProduceWithSchema: ({ records, keySchema: key, valueSchema: value, ...request }: Input<"ProduceWithSchema">) =>
    Effect.gen(function* () {
      if (key === undefined && value === undefined) {
        return yield* new InvalidInput({ message: "Set keySchema, valueSchema or both." })
      }
      const outgoing = yield* outgoingOf(records)
      // A schema id starts with a zero byte, and JSON never does. A string schema would encode such data a second time.
      const at = outgoing.findIndex((record) => (key && record.key?.[0] === 0) || (value && record.value?.[0] === 0))
      if (at >= 0) return yield* new InvalidInput({ message: `Record ${at + 1} ${ENCODED}` })
      if (key !== undefined) yield* checkShapes(outgoing, "key")
      if (value !== undefined) yield* checkShapes(outgoing, "value")
      const encoded = yield* withRegistry(parts.registry, (client) => encodeRecords(client, { key, value }, outgoing))
      return yield* write(kafka, parts, request, encoded)
    })
})
