import * as fc from "fast-check"
import { expect, test } from "vitest"
import { concatBytes } from "../../src/base/Bytes.ts"
import { fillerBatch } from "../../src/log/CleanBatch.ts"
import { buildBatch } from "../../src/record/BatchBuilder.ts"
import { buildMarkerBatch } from "../../src/record/ControlRecord.ts"
import { batchesForConsumer, isFitForConsumer } from "../../src/record/EmptyBatches.ts"
import * as RecordBatch from "../../src/record/RecordBatch.ts"

const marker = { producerId: 1, producerEpoch: 0, committed: false, coordinatorEpoch: 0, timestamp: 0 }
const batch = fc.oneof(
  { weight: 3, arbitrary: fc.nat().map((offset) => fillerBatch(offset, offset + 3, 0)) },
  fc.uint8Array().map((value) => buildBatch([{ value, timestamp: 0 }])),
  fc.constant(buildMarkerBatch(marker, 0))
)

test("a consumer gets all batches with records, or else only the last batch, however they are sliced", () =>
  fc.assert(
    fc.property(fc.array(fc.array(batch, { maxLength: 4 }), { maxLength: 4 }), (groups) => {
      const [stored, slices] = [groups.flat(), groups.map(concatBytes)]
      const withRecords = stored.filter((one) => RecordBatch.recordsCount(one, 0) > 0)
      const expected = withRecords.length > 0 ? withRecords : stored.slice(-1)
      expect(concatBytes(batchesForConsumer(slices))).toEqual(concatBytes(expected))
      expect(isFitForConsumer(slices)).toBe(expected.length === stored.length)
    }),
    { numRuns: 500 }
  ))

test("a batch whose count is damaged reaches the client, which verifies its checksum", () => {
  const intact = buildBatch([{ value: new Uint8Array(1), timestamp: 0 }])
  const damaged = intact.with(RecordBatch.RECORDS_COUNT_AT + 3, 0)
  expect(batchesForConsumer([damaged, intact])).toEqual([damaged, intact])
})
