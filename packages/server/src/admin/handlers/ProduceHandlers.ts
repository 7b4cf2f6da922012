/** Admin handlers that write records, as they are or encoded with a schema. */

import { LATEST, listOffset } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { makeProducer } from "@chronik-effect/client/produce/Produce.ts"
import { encodeRecords } from "@chronik-effect/client/registry/RecordEncoder.ts"
import { RegistryClient } from "@chronik-effect/client/registry/RegistryClient.ts"
import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { headersOf, type RecordToProduce } from "@chronik-effect/core/admin/ProduceRpcs.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import { makeWriteChecks } from "@chronik-effect/plans/kinds/WriteChecks.ts"
import { decodeBase64 } from "@chronik-effect/platform/input/Base64.ts"
import { Clock, Effect } from "effect"
import { type InternalClient, partitionsOf } from "../caller/InternalClient.ts"
import type { NodeRegistry } from "./NodeRegistry.ts"
import { withFindings } from "./RowFindings.ts"
import { withRegistry } from "./SchemaHandlers.ts"

interface Outgoing extends RecordInput {
  readonly key: Uint8Array | null
  readonly partition: number | undefined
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

const send = Effect.fnUntraced(function* (client: KafkaClient, topic: string, records: ReadonlyArray<Outgoing>) {
  const { length: count } = (yield* client.placement(topic)).partitions
  const timestamp = yield* Clock.currentTimeMillis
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
    const { baseOffset } = yield* producer.send(topic, partition, inputs)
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

/** Checks the partitions first, so that one that does not exist leaves no records in the others. */
const write = Effect.fnUntraced(function* (
  kafka: InternalClient,
  registry: NodeRegistry | undefined,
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
  const written = yield* kafka((client) => send(client, topic, records))
  if (kafka.isUser) yield* kafka((client) => awaitThrottle(client, topic, written))
  return withFindings(written, findings)
})

const ENCODED =
  'is already encoded with a schema. Copy it with "produce", or pass the JSON of its "decodedKey" or "decodedValue".'

export const produceHandlers = (kafka: InternalClient, registry: NodeRegistry | undefined) => ({
  Produce: ({ topic, records }: Input<"Produce">) =>
    Effect.flatMap(outgoingOf(records), (outgoing) => write(kafka, registry, topic, outgoing)),
  ProduceWithSchema: ({ topic, records, keySchema: key, valueSchema: value }: Input<"ProduceWithSchema">) =>
    Effect.gen(function* () {
      if (key === undefined && value === undefined) {
        return yield* new InvalidInput({ message: "Set keySchema, valueSchema or both." })
      }
      const outgoing = yield* outgoingOf(records)
      // A schema id starts with a zero byte, and JSON never does. A string schema would encode such data a second time.
      const at = outgoing.findIndex((record) => (key && record.key?.[0] === 0) || (value && record.value?.[0] === 0))
      if (at >= 0) return yield* new InvalidInput({ message: `Record ${at + 1} ${ENCODED}` })
      const encoded = yield* withRegistry(registry, (client) => encodeRecords(client, { key, value }, outgoing))
      return yield* write(kafka, registry, topic, encoded)
    })
})
