/** Admin handlers that write records, as they are or encoded with a schema. */

import { decodeBase64 } from "@chronik-effect/client/Base64.ts"
import type { KafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { makeProducer } from "@chronik-effect/client/Produce.ts"
import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { headersOf, type RecordToProduce } from "@chronik-effect/core/admin/ProduceRpcs.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import { Clock, Effect } from "effect"
import type { NodeRegistry } from "../client/schemas/NodeRegistry.ts"
import { encodeRecords } from "../client/schemas/RecordEncoder.ts"
import type { InternalClient } from "./InternalClient.ts"
import { withRegistry } from "./SchemaHandlers.ts"

interface Outgoing extends RecordInput {
  readonly key: Uint8Array | null
  readonly partition: number | undefined
}

const bytesOf = (data: string | Uint8Array | null, base64: boolean): Uint8Array | null =>
  typeof data !== "string" ? data : base64 ? Buffer.from(data, "base64") : new TextEncoder().encode(data)

const toWrite = (record: RecordToProduce, nowMs: number): Outgoing => ({
  partition: record.partition,
  timestamp: record.createTimeMs ?? nowMs,
  key: bytesOf(record.key ?? null, record.base64?.includes("key") === true),
  value: bytesOf(record.value, record.base64?.includes("value") === true),
  headers: headersOf(record).map(({ name, value, valueBase64 }) => ({
    key: name,
    value: bytesOf(valueBase64 ?? value, valueBase64 !== undefined)
  }))
})

const hasInvalidBase64 = (record: RecordToProduce): boolean =>
  [
    ...(record.base64 ?? []).map((name) => record[name]),
    ...headersOf(record).map(({ valueBase64 }) => valueBase64)
  ].some((text) => typeof text === "string" && decodeBase64(text) === undefined)

const outgoingOf = (records: ReadonlyArray<RecordToProduce>): Effect.Effect<ReadonlyArray<Outgoing>, InvalidInput> =>
  records.some(hasInvalidBase64)
    ? Effect.fail(new InvalidInput({ message: "A record has invalid base64. Nothing was written." }))
    : Effect.map(Clock.currentTimeMillis, (nowMs) => records.map((record) => toWrite(record, nowMs)))

const write = Effect.fnUntraced(function* (client: KafkaClient, topic: string, records: ReadonlyArray<Outgoing>) {
  const { length: count } = (yield* client.placement(topic)).partitions
  const keylessPartition = (yield* Clock.currentTimeMillis) % count
  const placed = records.map((input, at) => ({
    at,
    input,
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

export const produceHandlers = (kafka: InternalClient, registry: NodeRegistry | undefined) => ({
  Produce: ({ topic, records }: Input<"Produce">) =>
    Effect.flatMap(outgoingOf(records), (outgoing) => kafka((client) => write(client, topic, outgoing))),
  ProduceWithSchema: ({ topic, records, keySchema: key, valueSchema: value }: Input<"ProduceWithSchema">) =>
    Effect.gen(function* () {
      if (key === undefined && value === undefined) {
        return yield* new InvalidInput({ message: "Set keySchema, valueSchema or both." })
      }
      const outgoing = yield* outgoingOf(records)
      const encoded = yield* withRegistry(registry, (client) => encodeRecords(client, { key, value }, outgoing))
      return yield* kafka((client) => write(client, topic, encoded))
    })
})
