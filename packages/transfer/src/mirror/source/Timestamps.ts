/**
 * Makes a batch's timestamps fit a broker that stores them only up to 2^53. A record's result does not depend on its
 * batch, and a result stays as it is, so both sides of a comparison can pass through here.
 */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered } from "@chronik-effect/client/connection/Refusal.ts"
import { recordsOf } from "@chronik-effect/client/consume/Fetch.ts"
import { utf8Bytes, writeInt64 } from "@chronik-effect/core/base/Bytes.ts"
import { readVarint } from "@chronik-effect/core/base/Varint.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import * as Effect from "effect/Effect"

const HEADER = "__mirror.timestamp"
/** The latest `Date`. A conversion to milliseconds would be a guess, and could make retention delete the record. */
const LATEST_MS = 8_640_000_000_000_000

export const oddTimestampsNote = (topic: string): string =>
  `Topic ${topic} has timestamps beyond 2^53, probably in nanoseconds, which the target cannot store. Their records ` +
  `get the timestamp ${LATEST_MS} (or none, if it was negative), and keep the original in the header ${HEADER}. ` +
  "Make their producer send milliseconds before the cutover."

const storable = (timestamp: bigint): number =>
  Number.isSafeInteger(Number(timestamp)) ? Number(timestamp) : timestamp > 0n ? LATEST_MS : RecordBatch.NO_TIMESTAMP

/** Reads the timestamp delta of a well-formed record without rounding. */
const exactDelta = (bytes: Uint8Array, recordStart: number): bigint => {
  const cursor = { bytes, pos: recordStart, end: bytes.length }
  readVarint(cursor)
  let zigzag = 0n
  for (let pos = cursor.pos + 1, shift = 0n; ; pos++, shift += 7n) {
    zigzag |= BigInt(bytes[pos]! & 0x7f) << shift
    if (bytes[pos]! < 0x80) return (zigzag >> 1n) ^ -(zigzag & 1n)
  }
}

/** A batch that cannot be read stays as it is, so that the target reports what is wrong with it. */
const rebuilt = (batch: Uint8Array, onReplaced: (() => void) | undefined): Uint8Array => {
  const [reader, codec] = [recordsOf(batch, 0), RecordBatch.codecId(batch, 0)]
  if (!("next" in reader) || !RecordBatch.isCodec(codec)) return batch
  const view = new DataView(batch.buffer, batch.byteOffset)
  const base = view.getBigInt64(RecordBatch.BASE_TIMESTAMP_AT)
  const appendTime = RecordBatch.isLogAppendTime(batch, 0) ? view.getBigInt64(RecordBatch.MAX_TIMESTAMP_AT) : undefined
  // Only this base keeps every delta within 2^53.
  const builder = new BatchBuilder(0)
  let [pos, previous, hasReplaced] = [reader.recordsStart, -1, false]
  for (; reader.next(); pos += reader.sizeInBytes, previous = reader.offsetDelta) {
    if (reader.offsetDelta <= previous || reader.offsetDelta > RecordBatch.lastOffsetDelta(batch, 0)) return batch
    const original = appendTime ?? BigInt.asIntN(64, base + exactDelta(reader.bytes, pos))
    const timestamp = storable(original)
    const added = BigInt(timestamp) === original ? [] : [{ key: HEADER, value: utf8Bytes(`${original}`) }]
    hasReplaced ||= added.length > 0
    const headers = [...reader.headers(), ...added]
    builder.appendAt(reader.offsetDelta, { timestamp, key: reader.key(), value: reader.value(), headers })
  }
  if (reader.malformed || builder.count === 0) return batch
  if (hasReplaced) onReplaced?.()
  return builder.finish({
    baseOffset: RecordBatch.baseOffset(batch, 0),
    lastOffset: RecordBatch.lastOffset(batch, 0),
    partitionLeaderEpoch: RecordBatch.partitionLeaderEpoch(batch, 0),
    codec,
    compress,
    ...(appendTime !== undefined && { logAppendTime: storable(appendTime) })
  })
}

/** Takes a batch without a producer, and may change it in place. */
export const withStorableTimestamps = (batch: Uint8Array, onReplaced?: () => void): Uint8Array => {
  const base = RecordBatch.baseTimestamp(batch, 0)
  let largest = RecordBatch.maxTimestamp(batch, 0)
  // Redpanda has stored batches without this field, which retention and searches by time need.
  const isUnset = largest <= 0 && base > 0
  if (!Number.isSafeInteger(base) || !(isUnset || Number.isSafeInteger(largest))) return rebuilt(batch, onReplaced)
  if (!isUnset) return batch
  for (const reader = recordsOf(batch, 0); "next" in reader && reader.next();)
    largest = Math.max(largest, reader.timestamp)
  if (largest > Number.MAX_SAFE_INTEGER) return rebuilt(batch, onReplaced)
  writeInt64(batch, RecordBatch.MAX_TIMESTAMP_AT, Math.max(largest, RecordBatch.NO_TIMESTAMP))
  RecordBatch.updateCrc(batch, 0)
  return batch
}

/** Returns the plan's notes. Each broker searches the partitions that it leads. The copy warns of what this misses. */
export const planTimestamps = Effect.fnUntraced(function* (
  source: KafkaClient,
  wanted: ReadonlyArray<{ readonly name: string; readonly partitions: number }>
): Effect.fn.Return<ReadonlyArray<string>, ClientError> {
  const timestamp = Number.MAX_SAFE_INTEGER
  const topics = wanted.map(({ name, partitions: length }) => ({
    name,
    partitions: Array.from({ length }, (_, partitionIndex) => ({ partitionIndex, timestamp }))
  }))
  const request = { replicaId: -1, topics, timeoutMs: source.timeoutMs }
  const responses = yield* ifOffered(source.atResponding((at) => at.request(ListOffsetsApi, request)))
  const odd = (responses?.results ?? [])
    .flatMap((response) => response.topics)
    .filter(({ partitions }) => partitions.some((one) => one.timestamp > timestamp))
  return [...new Set(odd.map(({ name }) => oddTimestampsNote(name)))].sort()
})
