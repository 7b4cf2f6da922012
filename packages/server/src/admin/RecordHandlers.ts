/** Admin handlers that search, tail, write and delete the records of a topic. */
import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { headersOf, type RecordToProduce } from "@chronik-effect/core/admin/ProduceRpcs.ts"
import type { ReadFrom, RecordView } from "@chronik-effect/core/admin/RecordRpcs.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import { Clock, Effect, Option, Stream } from "effect"
import * as Admin from "../client/kafka/Admin.ts"
import { decodeBase64 } from "../client/kafka/Base64.ts"
import { makeProducer } from "../client/kafka/Produce.ts"
import { type FoundRecord, firstOffset, type StartAt, TopicReader } from "../client/kafka/TopicReader.ts"
import { adminErrorOf, type InternalClient } from "./InternalClient.ts"

const VALUE_BYTES_MAX = 65_536
/** The number of partitions whose start offsets are looked up concurrently. */
const CONCURRENCY = 16

const startOf = (from: typeof ReadFrom.Type): StartAt => {
  if (from === "earliest") return { _tag: "Time", timestampMs: Admin.EARLIEST }
  if (from === "latest") return { _tag: "Time", timestampMs: Admin.LATEST }
  if ("offset" in from) return { _tag: "Offset", offset: from.offset }
  return "last" in from ? { _tag: "Last", count: from.last } : { _tag: "Time", timestampMs: from.timeMs }
}

const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })
const lenient = new TextDecoder()

/**
 * Decodes UTF-8, or returns undefined if the bytes are invalid. If truncation has split the last character, its bytes
 * are dropped.
 */
const textOf = (bytes: Uint8Array, isTruncated: boolean): string | undefined => {
  for (let dropped = 0; dropped < (isTruncated ? 4 : 1); dropped++) {
    try {
      return strict.decode(bytes.subarray(0, bytes.length - dropped))
    } catch {
      // Retry without the last byte.
    }
  }
  return undefined
}

const headerValueOf = (bytes: Uint8Array | null): { value: string | null; valueBase64?: string } => {
  const value = bytes === null ? null : textOf(bytes, false)
  return value !== undefined
    ? { value }
    : { value: lenient.decode(bytes!), valueBase64: Buffer.from(bytes!).toString("base64") }
}

export const viewOf = (topic: string, record: FoundRecord, valueBytesMax: number): RecordView => {
  const base64: Array<"key" | "value"> = []
  const field = (name: "key" | "value", bytes: Uint8Array | null, bytesMax: number): string | null => {
    if (bytes === null) return null
    const part = bytes.subarray(0, bytesMax)
    const text = textOf(part, part.length < bytes.length)
    if (text !== undefined) return text
    base64.push(name)
    return Buffer.from(part).toString("base64")
  }
  const key = field("key", record.key, Number.POSITIVE_INFINITY)
  const value = field("value", record.value, valueBytesMax)
  return {
    topic,
    partition: record.partition,
    offset: record.offset,
    timestampMs: record.timestamp,
    key,
    value,
    ...(base64.length === 0 ? {} : { base64 }),
    headers: record.headers.map((header) => ({
      name: header.key,
      ...headerValueOf(header.value)
    })),
    valueBytes: record.value?.length ?? 0
  }
}

const exactBytesOf = ({ key, value, headers }: FoundRecord): RecordView["bytes"] => ({
  key,
  value,
  headers: headers.map((header) => ({ name: header.key, value: header.value }))
})

/** Returns whether the record contains `search`, ignoring case. */
const matchesSearch = (record: FoundRecord, search: string): boolean => {
  const holds = (bytes: Uint8Array | null) => bytes !== null && lenient.decode(bytes).toLowerCase().includes(search)
  return (
    holds(record.value) ||
    holds(record.key) ||
    record.headers.some(({ key, value }) => key.toLowerCase().includes(search) || holds(value))
  )
}

/** The records found, and the partitions that have more to read. */
type Page = readonly [ReadonlyArray<FoundRecord>, Option.Option<ReadonlyArray<number>>]

const readTopic = (kafka: InternalClient, request: Input<"Records">) =>
  Effect.gen(function* () {
    const { topic, follow = false, valueBytesMax = VALUE_BYTES_MAX } = request
    const client = yield* kafka.dedicated
    const known = (yield* client.placement(topic)).partitions.map((one) => one.partitionIndex)
    const partitions = request.partitions ?? known
    const unknown = partitions.find((partition) => !known.includes(partition))
    if (unknown !== undefined) {
      const message = `Topic "${topic}" has no partition ${unknown}. Its partitions are 0 to ${known.length - 1}.`
      return yield* new InvalidInput({ message })
    }
    const start = startOf(request.from ?? (follow ? "latest" : "earliest"))
    const each = <E>(lookUp: (partition: number) => Effect.Effect<number, E>) =>
      Effect.forEach(partitions, (partition) => Effect.map(lookUp(partition), (found) => [partition, found] as const), {
        concurrency: CONCURRENCY
      })
    const ends = follow ? undefined : new Map(yield* each((one) => Admin.lastStableOffset(client, topic, one)))
    const reader = new TopicReader(client, topic, new Map(yield* each((one) => firstOffset(client, topic, one, start))))
    const search = request.search?.toLowerCase() ?? ""
    const endOf = (partition: number) => ends?.get(partition) ?? Number.POSITIVE_INFINITY
    const isOpen = (partition: number) => reader.positions.get(partition)! < endOf(partition)
    const end: Page = [[], Option.none()]
    const records = Stream.paginate(partitions.filter(isOpen) as ReadonlyArray<number>, (open) =>
      Effect.gen(function* () {
        if (open.length === 0) return end
        const before = [...reader.positions.values()].join()
        const found = yield* reader.round(open)
        const wanted = found.filter(
          (record) => record.offset < endOf(record.partition) && (search === "" || matchesSearch(record, search))
        )
        // Without `follow`, stop when a read makes no progress, instead of waiting for records that an open transaction
        // holds back.
        const isOver = !follow && [...reader.positions.values()].join() === before
        return [wanted, isOver ? Option.none() : Option.some(open.filter(isOpen))] satisfies Page as Page
      })
    )
    const limited = request.limit === undefined ? records : Stream.take(records, Math.max(0, request.limit))
    return Stream.map(limited, (record): RecordView => {
      const view = viewOf(topic, record, valueBytesMax)
      return request.bytes === true ? { ...view, bytes: exactBytesOf(record) } : view
    })
  })

const bytesOf = (data: string | Uint8Array | null, base64: boolean): Uint8Array | null =>
  typeof data !== "string" ? data : base64 ? Buffer.from(data, "base64") : new TextEncoder().encode(data)

const toWrite = (record: RecordToProduce, nowMs: number): RecordInput & { readonly key: Uint8Array | null } => ({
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

/** The offset that means the high watermark in Kafka's protocol. */
const ALL = -1

export const recordHandlers = (kafka: InternalClient) => ({
  DeleteRecords: ({ topic, partition, offset = ALL }: Input<"DeleteRecords">) =>
    Effect.map(
      kafka((client) => Admin.deleteRecords(client, topic, partition, offset)),
      (startOffset) => ({ startOffset })
    ),
  Records: (request: Input<"Records">) =>
    Stream.unwrap(readTopic(kafka, request)).pipe(
      Stream.mapError((error) => (error._tag === "ClientError" ? adminErrorOf(error) : error))
    ),
  Produce: (request: Input<"Produce">) =>
    request.records.some(hasInvalidBase64)
      ? Effect.fail(new InvalidInput({ message: "A record has invalid base64. Nothing was written." }))
      : kafka((client) =>
          Effect.gen(function* () {
            const { topic, records } = request
            const now = yield* Clock.currentTimeMillis
            const { length: count } = (yield* client.placement(topic)).partitions
            const keylessPartition = now % count
            const placed = records.map((record, at) => {
              const input = toWrite(record, now)
              return {
                at,
                input,
                partition:
                  record.partition ?? (input.key === null ? keylessPartition : partitionOfKey(input.key, count))
              }
            })
            const producer = yield* makeProducer(client)
            const offsets: Array<{ readonly partition: number; readonly offset: number }> = []
            for (const [partition, part] of Map.groupBy(placed, (one) => one.partition)) {
              const { baseOffset } = yield* producer.send(
                topic,
                partition,
                part.map(({ input }) => input)
              )
              part.forEach(({ at }, i) => {
                offsets[at] = { partition, offset: baseOffset + i }
              })
            }
            return offsets
          })
        )
})
