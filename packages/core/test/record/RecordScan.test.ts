import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import { BatchBuilder } from "../../src/record/BatchBuilder.ts"
import * as RecordBatch from "../../src/record/RecordBatch.ts"
import { RecordScan } from "../../src/record/RecordScan.ts"
import { RecordReader } from "../../src/record/Records.ts"
import { recordInput } from "./batches.ts"

const scan = new RecordScan()

/** Returns the slow reader's result in the scan's format, or undefined if the bytes are malformed. */
const slowly = (batch: Uint8Array) => {
  const reader = new RecordReader(batch, 0, batch, RecordBatch.RECORDS_AT, batch.length)
  const deltas: Array<number> = []
  let [attributes, recordsWithoutKey, inOrder] = [0, 0, true]
  while (reader.next()) {
    deltas.push(reader.timestamp - RecordBatch.baseTimestamp(batch, 0))
    attributes |= reader.attributes
    if (reader.keyLength < 0) recordsWithoutKey++
    if (reader.offsetDelta !== reader.index) inOrder = false
  }
  if (reader.malformed) return undefined
  const [timestampDeltaMin, timestampDeltaMax] = [Math.min(...deltas), Math.max(...deltas)]
  return { timestampDeltaMin, timestampDeltaMax, attributes, recordsWithoutKey, inOrder }
}

const quickly = (batch: Uint8Array) =>
  scan.scan(batch, RecordBatch.RECORDS_AT, batch.length, RecordBatch.recordsCount(batch, 0)) ? { ...scan } : undefined

const agree = (batch: Uint8Array): void => {
  const slow = slowly(batch)
  if (slow === undefined) expect(quickly(batch)).toBeUndefined()
  else expect(quickly(batch)).toMatchObject(slow)
}

const batchOf = fc
  .tuple(fc.array(recordInput, { minLength: 1, maxLength: 20 }), fc.array(fc.nat(200), { maxLength: 20 }))
  .map(([records, gaps]) => {
    const builder = new BatchBuilder()
    let offsetDelta = 0
    for (const [i, record] of records.entries()) {
      builder.appendAt(offsetDelta, record)
      offsetDelta += 1 + (gaps[i] ?? 0)
    }
    return builder.finish()
  })

describe("the scan of a batch's records", () => {
  it("finds what the reader finds", async () => {
    await fc.assert(fc.property(batchOf, agree))
  })

  it("accepts and rejects the same damaged bytes", async () => {
    const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 3 })
    const counts = fc.constantFrom(-1, 0, 0, 0, 0, 1)
    await fc.assert(
      fc.property(batchOf, damage, counts, (batch, changes, more) => {
        for (const [place, byte] of changes) {
          batch[RecordBatch.RECORDS_AT + (place % (batch.length - RecordBatch.RECORDS_AT))] = byte
        }
        batch[RecordBatch.RECORDS_COUNT_AT + 3]! += more
        agree(batch)
      }),
      { numRuns: 3000 }
    )
  })

  it.each([63, 64, -64, -65, 8191, 8192, -8192, -8193])("reads a timestamp delta of %i", (delta) => {
    const builder = new BatchBuilder()
    for (const timestamp of [10_000, 10_000 + delta]) builder.append({ timestamp })
    agree(builder.finish())
  })

  it("does not read beyond the given end", () => {
    const builder = new BatchBuilder()
    for (let i = 0; i < 3; i++) builder.append({ value: new Uint8Array(100) })
    const batch = builder.finish()
    expect(scan.scan(batch, RecordBatch.RECORDS_AT, batch.length, 3)).toBe(true)
    for (let end = RecordBatch.RECORDS_AT; end < batch.length; end++) {
      expect(scan.scan(batch, RecordBatch.RECORDS_AT, end, 3)).toBe(false)
    }
  })
})
