import { expect, test } from "vitest"
import { BatchBuilder, type BatchOptions } from "../../src/record/BatchBuilder.ts"
import * as RecordBatch from "../../src/record/RecordBatch.ts"
import { readAllRecords } from "../../src/record/Records.ts"
import { trimmedBatch } from "../../src/share/TrimmedBatch.ts"

/** Has the even offsets from 100 to 118. */
const batchOf = (options: BatchOptions = {}) => {
  const builder = new BatchBuilder()
  for (let at = 0; at < 10; at++) builder.appendAt(2 * at, { timestamp: at, value: new Uint8Array(2_000).fill(at) })
  return {
    firstOffset: 100,
    lastOffset: 118,
    isDeliverable: true,
    bytes: builder.finish({ baseOffset: 100, ...options })
  }
}
const recordsOf = (bytes: Uint8Array) => readAllRecords(bytes, 0, (_, same) => same, 1e6)!

test.each([
  [0, 100],
  [102, 106],
  [103, 107],
  [118, 200]
])("keeps exactly the records from %i to %i", (first, last) => {
  const batch = batchOf()
  const trimmed = trimmedBatch(batch, first, last)
  expect(recordsOf(trimmed)).toEqual(recordsOf(batch.bytes).filter(({ offset }) => first <= offset && offset <= last))
  expect([RecordBatch.verifyCrc(trimmed, 0), RecordBatch.lastOffset(trimmed, 0)]).toEqual([true, 118])
})

test("a batch stays whole if it is compressed or damaged, or has no record in the range", () => {
  const [plain, damaged] = [batchOf(), batchOf()]
  const compressed = batchOf({ codec: RecordBatch.Codec.GZIP, compress: (_, same) => same })
  damaged.bytes[1_000] = 1
  expect(trimmedBatch(plain, 101, 101)).toBe(plain.bytes)
  for (const batch of [compressed, damaged]) expect(trimmedBatch(batch, 100, 100)).toBe(batch.bytes)
})
