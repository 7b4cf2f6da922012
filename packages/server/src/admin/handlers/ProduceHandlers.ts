/** Admin handlers that write records, as they are, encoded with a schema, or copied from a stored record. */

import { LATEST, listOffset } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { readPage } from "@chronik-effect/client/jobs/Pages.ts"
import { makeProducer } from "@chronik-effect/client/produce/Produce.ts"
import { encodeRecords } from "@chronik-effect/client/registry/RecordEncoder.ts"
import { RegistryClient } from "@chronik-effect/client/registry/RegistryClient.ts"
import { InvalidInput, NotFound } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { headersOf, type RecordToProduce } from "@chronik-effect/core/admin/ProduceRpcs.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { roleOf } from "@chronik-effect/core/model/TopicRoles.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { makeWriteChecks } from "@chronik-effect/plans/kinds/WriteChecks.ts"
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

const send = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  records: ReadonlyArray<Outgoing>,
  timestamp: number
) {
  const { length: count } = (yield* client.placement(topic)).partitions
  const keylessPartition = timestamp % count
  const placed = records.map((input, at) => ({
    at,
    input: { timestamp, ...input },
    partition: input.partition ?? (input.key === null ? keylessPartition : partitionOfKey(input.key, count))
  }))
  const producer = yield* makeProducer(client)
  const offsets: Array<{ readonly partition: number; readonly offset: number }> = []
  for (const [partition, part] of Map.groupBy(placed, (one) => one.partition)) {
    const inputs = part.map(({ input }) => input)
    const { baseOffset } = yield* Effect.catchIf(
      producer.send(topic, partition, inputs),
      ({ code }) => code === ErrorCode.MESSAGE_TOO_LARGE && inputs.some(({ compress }) => compress),
      () => producer.send(topic, partition, inputs, Codec.GZIP)
    )
    part.forEach(({ at }, i) => {
      offsets[at] = { partition, offset: baseOffset + i }
    })
  }
  return offsets
})

const THROTTLE_MS_MAX = 15_000

/** A quota delays the next request of a connection. A user's connections end with the call, so the call sends that request. */
const awaitThrottle = (client: KafkaClient, topic: string, written: ReadonlyArray<{ readonly partition: number }>) =>
  Effect.forEach(new Set(written.map(({ partition }) => partition)), (one) =>
    listOffset(client, topic, one, LATEST)
  ).pipe(
    Effect.timeout(THROTTLE_MS_MAX),
    Effect.catch((error) => Effect.logDebug("Stopped waiting for a user's quota.", error))
  )

interface ProduceParts {
  readonly registry: NodeRegistry | undefined
  readonly stampMs: () => number
}

/** Checks the partitions first, so that one that does not exist leaves no records in the others. */
const write = Effect.fnUntraced(function* (
  kafka: InternalClient,
  { registry, stampMs }: ProduceParts,
  topic: string,
  records: ReadonlyArray<Outgoing>
) {
  const named = new Set(records.flatMap(({ partition }) => partition ?? []))
  // This also refreshes the partition count, which decides where a key belongs.
  yield* partitionsOf(kafka, topic, [...named])
  const findings = yield* kafka(
    Effect.fnUntraced(function* (client) {
      const { length: partitions } = (yield* client.placement(topic)).partitions
      const subjects = Effect.succeed(registry && new RegistryClient(registry.transport))
      const check = yield* makeWriteChecks(client, { topic, partitions, registry: subjects })
      return yield* check(records)
    })
  )
  const written = yield* kafka((client) => send(client, topic, records, stampMs()))
  if (kafka.isUser) yield* kafka((client) => awaitThrottle(client, topic, written))
  return withFindings(written, findings)
})

const READ_COMMITTED = 1

/** Returns undefined if the partition has no committed record at the offset. */
const recordAt = Effect.fnUntraced(function* (
  client: KafkaClient,
  { topic, partition, offset }: Input<"ResendRecord">
) {
  const end = yield* listOffset(client, topic, partition, LATEST, READ_COMMITTED)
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

export const produceHandlers = (kafka: InternalClient, parts: ProduceParts) => ({
  Produce: ({ topic, records }: Input<"Produce">) =>
    Effect.flatMap(outgoingOf(records), (outgoing) => write(kafka, parts, topic, outgoing)),
  ResendRecord: Effect.fnUntraced(function* (request: Input<"ResendRecord">) {
    const [place] = yield* write(kafka, parts, request.topic, [yield* copyOf(kafka, request)])
    return place!
  }),
  ProduceWithSchema: ({ topic, records, keySchema: key, valueSchema: value }: Input<"ProduceWithSchema">) =>
    Effect.gen(function* () {
      if (key === undefined && value === undefined) {
        return yield* new InvalidInput({ message: "Set keySchema, valueSchema or both." })
      }
      const outgoing = yield* outgoingOf(records)
      // A schema id starts with a zero byte, and JSON never does. A string schema would encode such data a second time.
      const at = outgoing.findIndex((record) => (key && record.key?.[0] === 0) || (value && record.value?.[0] === 0))
      if (at >= 0) return yield* new InvalidInput({ message: `Record ${at + 1} ${ENCODED}` })
      const encoded = yield* withRegistry(parts.registry, (client) => encodeRecords(client, { key, value }, outgoing))
      return yield* write(kafka, parts, topic, encoded)
    })
})
