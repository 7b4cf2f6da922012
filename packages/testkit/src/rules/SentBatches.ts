/** Decodes the record batches of a Produce request for the request log. The bytes may be corrupt. */
import type { Decompressor } from "@chronik-effect/core/record/Compression.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { type ReadRecord, readAllRecords } from "@chronik-effect/core/record/Records.ts"
import type { SentBatch, SentRecord } from "./LoggedRequest.ts"
import { fieldOf, type Part } from "./Parts.ts"

const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024

const decoder = new TextDecoder("utf-8", { ignoreBOM: true })

/** Decodes a key, value or header. A leading byte order mark stays in the text, as it does for a consumer. */
export const recordText = (bytes: Uint8Array | null): string | null => (bytes === null ? null : decoder.decode(bytes))

const sentRecord = ({ key, value, timestamp, headers }: ReadRecord): SentRecord => ({
  key: recordText(key),
  value: recordText(value),
  keyBytes: key,
  valueBytes: value,
  timestamp,
  headers: Object.fromEntries(headers.map((header) => [header.key, recordText(header.value)]))
})

export const sentBatches = (parts: ReadonlyArray<Part>, decompress: Decompressor): ReadonlyArray<SentBatch> => {
  const batches: Array<SentBatch> = []
  for (const { topic, partition, path } of parts) {
    if (topic === undefined || partition === undefined) continue
    const bytes = fieldOf(path.at(-1)!.entry, "records")
    if (!(bytes instanceof Uint8Array)) continue
    for (let at = 0; at + RecordBatch.HEADER_BYTES <= bytes.length;) {
      const size = RecordBatch.sizeInBytes(bytes, at)
      if (size < RecordBatch.HEADER_BYTES || at + size > bytes.length) break
      batches.push({
        topic,
        partition,
        producerId: RecordBatch.producerId(bytes, at),
        producerEpoch: RecordBatch.producerEpoch(bytes, at),
        baseSequence: RecordBatch.baseSequence(bytes, at),
        transactional: RecordBatch.isTransactional(bytes, at),
        compression: RecordBatch.CODEC_NAMES[RecordBatch.codecId(bytes, at)] ?? "none",
        records: readAllRecords(bytes, at, decompress, DECOMPRESSED_BYTES_MAX)?.map(sentRecord) ?? []
      })
      at += size
    }
  }
  return batches
}
