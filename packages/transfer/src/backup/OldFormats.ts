/**
 * Converts message formats 0 and 1, which Apache Kafka serves as they were stored, to record batches.
 *
 * ```
 * message = offset int64, size int32, CRC-32 uint32, magic int8, attributes int8, [timestamp int64], key, value
 * ```
 * The value of a compressed message holds other messages, and its offset is that of the last one. Only format 1 has
 * timestamps, and its inner offsets are relative.
 */
import { crc32 } from "node:zlib"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { concatBytes, readInt32, readInt64, readUint32 } from "@chronik-effect/core/base/Bytes.ts"
import { xxHash32 } from "@chronik-effect/core/base/XxHash32.ts"
import { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { compress, decompress } from "@chronik-effect/platform/compression/Compression.ts"

const CRC_AT = 12
const ATTRIBUTES_AT = 17
const TIMESTAMP_AT = 18
const CONTENT_BYTES_MAX = 256 * 1024 * 1024
/** A batch takes far more memory than a tiny message. */
const BATCHES_MAX = 16_384
const GROWTH_MAX = 3

interface Message {
  readonly offset: number
  readonly magic: number
  readonly attributes: number
  readonly timestamp: number
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
}

/**
 * Returns fetched bytes, or a first part of them, in format 2. Each outer message becomes one batch, so the batches do
 * not depend on where the fetch began.
 */
export function toRecordBatches(bytes: Uint8Array): Uint8Array | ClientError {
  let pos = 0
  while (isWhole(bytes, pos) && !isOld(bytes, pos)) pos = endOf(bytes, pos)
  if (!isWhole(bytes, pos)) return bytes
  const batches = [bytes.subarray(0, pos)]
  const builder = new BatchBuilder()
  let room = GROWTH_MAX * bytes.length
  for (; isWhole(bytes, pos) && room > 0 && batches.length <= BATCHES_MAX; pos = endOf(bytes, pos)) {
    const batch = isOld(bytes, pos) ? convert(bytes, pos, builder) : bytes.subarray(pos, endOf(bytes, pos))
    if (typeof batch === "string")
      return clientError("protocol", `The message at offset ${readInt64(bytes, pos)} ${batch}.`)
    batches.push(batch)
    room -= batch.length
  }
  return concatBytes(batches)
}

const endOf = (bytes: Uint8Array, pos: number): number => pos + RecordBatch.sizeInBytes(bytes, pos)

const isWhole = (bytes: Uint8Array, pos: number): boolean =>
  pos + TIMESTAMP_AT <= bytes.length && pos + TIMESTAMP_AT <= endOf(bytes, pos) && endOf(bytes, pos) <= bytes.length

const isOld = (bytes: Uint8Array, pos: number): boolean => bytes[pos + RecordBatch.MAGIC_AT]! < RecordBatch.MAGIC

/** Returns the batch, or what is wrong with the message. */
function convert(bytes: Uint8Array, pos: number, builder: BatchBuilder): Uint8Array | string {
  const outer = readMessage(bytes, pos)
  if (typeof outer === "string") return outer
  const codec = outer.attributes & RecordBatch.CODEC_MASK
  if (!RecordBatch.isCodec(codec)) return `has the unknown codec ${codec}`
  builder.reset()
  let baseOffset: number | string = outer.offset
  if (codec === RecordBatch.Codec.NONE) builder.append(outer)
  else baseOffset = appendInner(outer, codec, builder)
  if (typeof baseOffset === "string") return baseOffset
  const isAppendTime = outer.magic === 1 && (outer.attributes & RecordBatch.LOG_APPEND_TIME_FLAG) !== 0
  // The mirror compares checksums across runs, and gzip's output depends on the host and the version of Node.
  const stableCodec = codec === RecordBatch.Codec.GZIP ? RecordBatch.Codec.LZ4 : codec
  return builder.finish({
    baseOffset,
    codec: stableCodec,
    compress,
    ...(isAppendTime && { logAppendTime: outer.timestamp })
  })
}

/** Appends the messages inside `outer`. Returns the offset of the first one, or what is wrong. */
function appendInner(outer: Message, codec: RecordBatch.Codec, builder: BatchBuilder): number | string {
  if (outer.value === null) return "is compressed, but has no value"
  const isOldLz4 = outer.magic === 0 && codec === RecordBatch.Codec.LZ4
  const content = decompress(codec, isOldLz4 ? withHeaderChecksum(outer.value) : outer.value, CONTENT_BYTES_MAX)
  if (content instanceof CompressionFault) return `cannot be decompressed (${content.message})`
  let first: number | undefined
  let lastDelta = -1
  for (let pos = 0; pos < content.length; pos = endOf(content, pos)) {
    const inner = isWhole(content, pos) ? readMessage(content, pos) : "is incomplete"
    if (typeof inner === "string") return `holds a message that ${inner}`
    if (inner.magic !== outer.magic || (inner.attributes & RecordBatch.CODEC_MASK) !== 0)
      return "holds a message that is compressed or has another format"
    first ??= inner.offset
    const delta = inner.offset - first
    if (delta <= lastDelta || delta > 0x7fff_ffff) return "holds messages whose offsets are out of order"
    builder.appendAt(delta, inner)
    lastDelta = delta
  }
  if (first === undefined) return "is compressed, but holds no messages"
  return outer.magic === 0 ? first : outer.offset - lastDelta
}

/** Returns a whole message, or what is wrong with it. */
function readMessage(bytes: Uint8Array, pos: number): Message | string {
  const end = endOf(bytes, pos)
  if (crc32(bytes.subarray(pos + RecordBatch.MAGIC_AT, end)) !== readUint32(bytes, pos + CRC_AT))
    return "has an invalid CRC"
  const magic = RecordBatch.magic(bytes, pos)
  let at = pos + TIMESTAMP_AT + (magic === 0 ? 0 : 8)
  const readField = (): Uint8Array | null => {
    const length = readInt32(bytes, at)
    at += 4 + Math.max(0, length)
    return length < 0 ? null : bytes.subarray(at - length, at)
  }
  const [key, value] = [readField(), readField()]
  if (at !== end) return "has a key or a value of the wrong size"
  const offset = readInt64(bytes, pos)
  const timestamp = magic === 0 ? RecordBatch.NO_TIMESTAMP : readInt64(bytes, pos + TIMESTAMP_AT)
  if (Math.max(Math.abs(offset), Math.abs(timestamp)) >= 2 ** 52) return "has an offset or a timestamp beyond 2^52"
  return { offset, magic, attributes: bytes[pos + ATTRIBUTES_AT]!, timestamp, key, value }
}

/** Corrects the checksum of an LZ4 frame's header, which format 0 computes over the wrong bytes (KIP-57). */
function withHeaderChecksum(frame: Uint8Array): Uint8Array {
  const copy = new Uint8Array(frame)
  const hasContentSize = (copy[4]! & 0x08) !== 0
  const at = hasContentSize ? 14 : 6
  if (at < copy.length) copy[at] = xxHash32(copy, 4, at) >>> 8
  return copy
}
