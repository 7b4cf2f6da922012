import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import { utf8Bytes, writeInt16, writeInt32, writeInt64 } from "../../src/base/Bytes.ts"
import { ErrorCode } from "../../src/model/ErrorCode.ts"
import { acceptRecords, type StoredForm } from "../../src/record/Acceptance.ts"
import { BatchBuilder, buildBatch } from "../../src/record/BatchBuilder.ts"
import type { BatchRules } from "../../src/record/BatchRules.ts"
import { CompressionFault } from "../../src/record/Compression.ts"
import * as RecordBatch from "../../src/record/RecordBatch.ts"
import { readAllRecords } from "../../src/record/Records.ts"
import { makeRejection } from "../../src/record/Validation.ts"
import { compress, decompress, NOW, recordInput, rules } from "./batches.ts"

const { Codec } = RecordBatch
const codec = fc.constantFrom(Codec.NONE, Codec.SNAPPY, Codec.LZ4)
const AS_IT_CAME: StoredForm = { codec: undefined, level: undefined }
const BYTES_MAX = 1 << 20

const accept = (batch: Uint8Array, form = AS_IT_CAME, changes: Partial<BatchRules> = {}, bytesMax = BYTES_MAX) =>
  acceptRecords(
    batch,
    { ...rules, ...changes },
    form,
    { compress, decompress, decompressedBytesMax: bytesMax },
    makeRejection()
  )

const accepted = (...args: Parameters<typeof accept>): Uint8Array => {
  const stored = accept(...args)
  if (!(stored instanceof Uint8Array)) throw new Error(`refused: ${JSON.stringify(stored)}`)
  expect(RecordBatch.verifyCrc(stored, 0)).toBe(true)
  expect(RecordBatch.sizeInBytes(stored, 0)).toBe(stored.length)
  return stored
}
const timely = fc
  .array(recordInput, { minLength: 1, maxLength: 80 })
  .map((records) => records.map((record) => ({ ...record, timestamp: Math.min(record.timestamp, NOW) })))

describe("what the header claims", () => {
  it("the max timestamp is corrected to match the records", async () => {
    const claims = fc.constantFrom(-1, 0, NOW - 1, NOW * 2, Number.MAX_SAFE_INTEGER, -NOW)
    await fc.assert(
      fc.property(timely, codec, claims, (records, codec, claim) => {
        const batch = buildBatch(records, { codec, compress })
        const right = batch.slice()
        writeInt64(batch, RecordBatch.MAX_TIMESTAMP_AT, claim)
        RecordBatch.updateCrc(batch, 0)
        expect(accepted(batch)).toEqual(right)
      })
    )
  })

  it("a batch with a correct header is unchanged", () => {
    const batch = buildBatch([{ timestamp: 5 }, { timestamp: 3 }])
    const before = batch.slice()
    expect(accepted(batch)).toBe(batch)
    expect(batch).toEqual(before)
  })

  it("the delete-horizon bit is cleared: only compaction gives the base time that meaning", () => {
    const batch = buildBatch([{ timestamp: 5 }])
    const right = batch.slice()
    writeInt16(batch, RecordBatch.ATTRIBUTES_AT, RecordBatch.DELETE_HORIZON_FLAG)
    RecordBatch.updateCrc(batch, 0)
    expect(accepted(batch)).toEqual(right)
  })

  it("records are numbered from 0 without gaps, in any codec", async () => {
    const deltas = fc.array(fc.nat(100_000), { minLength: 80, maxLength: 80 })
    await fc.assert(
      fc.property(timely, deltas, codec, (records, gaps, codec) => {
        const builder = new BatchBuilder()
        let offsetDelta = gaps[0]!
        for (const [i, record] of records.entries()) {
          builder.appendAt(offsetDelta, record)
          offsetDelta += 1 + gaps[i]!
        }
        const batch = builder.finish({ codec, compress })
        writeInt32(batch, RecordBatch.LAST_OFFSET_DELTA_AT, records.length - 1)
        RecordBatch.updateCrc(batch, 0)
        const read = readAllRecords(accepted(batch), 0, decompress, BYTES_MAX)
        expect(read).toEqual(records.map((record, offset) => ({ offset, ...record })))
      })
    )
  })
})

describe("the topic's codec", () => {
  it("replaces the producer's codec and keeps the records", async () => {
    await fc.assert(
      fc.property(timely, codec, codec, (records, from, to) => {
        const stored = accepted(buildBatch(records, { codec: from, compress }), { codec: to, level: undefined })
        expect(RecordBatch.codecId(stored, 0)).toBe(to)
        expect(readAllRecords(stored, 0, decompress, BYTES_MAX)).toEqual(
          records.map((record, offset) => ({ offset, ...record }))
        )
      })
    )
  })

  it("does not make a batch larger than max.message.bytes", () => {
    const batch = buildBatch([{ value: new Uint8Array(5000) }], { codec: Codec.LZ4, compress })
    const plain = { codec: Codec.NONE, level: undefined }
    expect(accept(batch, plain, { maxMessageBytes: 4000 })).toBe(ErrorCode.MESSAGE_TOO_LARGE)
    expect(accepted(batch, plain, { maxMessageBytes: 6000 }).length).toBeGreaterThan(5000)
  })
})

it("a batch that decompresses too far is reported and left unchanged", () => {
  const batch = buildBatch([{ key: utf8Bytes("k"), value: new Uint8Array(100_000) }], { codec: Codec.LZ4, compress })
  const before = batch.slice()
  const fault = accept(batch, AS_IT_CAME, {}, 50_000)
  expect(fault).toBeInstanceOf(CompressionFault)
  expect(fault).toMatchObject({ kind: "tooLarge" })
  expect(batch).toEqual(before)
})
