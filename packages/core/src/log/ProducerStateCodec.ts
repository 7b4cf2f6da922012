/**
 * The encoding of producers in snapshots and checkpoints. The enclosing record gives their count or total length.
 *
 * **Format** Per producer: id i64, epoch i16, lastAppendMillis i64, a flag i8 (1 if older batches were evicted), batch
 * count i8. Then per batch, oldest first: epoch i16, first sequence i32, last sequence i32, base offset i64, end offset
 * i64.
 */
import { assert } from "../base/Assert.ts"
import { readInt16, readInt32, readInt64, writeInt16, writeInt32, writeInt64 } from "../base/Bytes.ts"
import { NO_ROW, type ProducerTable } from "./ProducerTable.ts"

const PRODUCER_BYTES = 20
const BATCH_BYTES = 26

export const encodedLength = (table: ProducerTable): number => {
  let length = table.size * PRODUCER_BYTES
  for (const row of table.rows()) length += table.batches(row) * BATCH_BYTES
  return length
}

/** Encodes the table's producers into `bytes` at `start`, and returns the end position. */
export const encodeProducers = (table: ProducerTable, bytes: Uint8Array, start: number): number => {
  let pos = start
  for (const row of table.rows()) {
    const batches = table.batches(row)
    writeInt64(bytes, pos, table.producerId(row))
    writeInt16(bytes, pos + 8, table.epoch(row))
    writeInt64(bytes, pos + 10, Math.floor(table.lastAppendMillis(row)))
    bytes[pos + 18] = table.hasEvicted(row) ? 1 : 0
    bytes[pos + 19] = batches
    pos += PRODUCER_BYTES + batches * BATCH_BYTES
    let at = pos
    for (let batch = table.newest(row); batch !== NO_ROW; batch = table.before(batch)) {
      at -= BATCH_BYTES
      writeInt16(bytes, at, table.batchEpoch(batch))
      writeInt32(bytes, at + 2, table.firstSequence(batch))
      writeInt32(bytes, at + 6, table.lastSequence(batch))
      writeInt64(bytes, at + 10, table.baseOffset(batch))
      writeInt64(bytes, at + 18, table.endOffset(batch))
    }
  }
  return pos
}

/** Decodes producers. The caller has verified the checksum of `bytes`, so any inconsistency is a bug. */
export const decodeProducers = (bytes: Uint8Array, tableFor: (producerId: number) => ProducerTable): void => {
  let pos = 0
  while (pos < bytes.length) {
    assert(pos + PRODUCER_BYTES <= bytes.length, "encoded producers must not end in a partial entry")
    const producerId = readInt64(bytes, pos)
    const table = tableFor(producerId)
    const row = table.add(producerId, readInt16(bytes, pos + 8), readInt64(bytes, pos + 10))
    const [forgotten, batches] = [bytes[pos + 18] === 1, bytes[pos + 19]!]
    pos += PRODUCER_BYTES
    assert(
      pos + batches * BATCH_BYTES <= bytes.length,
      "an encoded producer must contain as many batches as its count says"
    )
    for (let i = 0; i < batches; i++, pos += BATCH_BYTES) {
      const baseOffset = readInt64(bytes, pos + 10)
      const lastOffsetDelta = readInt64(bytes, pos + 18) - baseOffset - 1
      table.addBatch(row, readInt16(bytes, pos), readInt32(bytes, pos + 2), lastOffsetDelta, baseOffset)
    }
    if (forgotten) table.setEvicted(row)
  }
}
