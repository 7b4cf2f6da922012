import { EarlyBatches } from "@chronik-effect/core/log/EarlyBatches.ts"
import { EXPECTED_RETRIES_MAX, RETRY_WITHIN_MS } from "@chronik-effect/core/log/ExpectedRetries.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import { expect, it } from "vitest"

const batch = (baseSequence: number, producerId = 7): Uint8Array =>
  buildBatch([{ timestamp: 1, value: null }], { producerId, producerEpoch: 0, baseSequence })

it("returns a copy of a rejected first batch's header once, and only for its producer and partition", () => {
  const [early, first] = [new EarlyBatches(), batch(0)]
  early.recordRejection("t", 0, first, 0)
  first.fill(0)
  expect(early.take("u", 0, batch(1), 0)).toBeUndefined()
  expect(early.take("t", 1, batch(1), 0)).toBeUndefined()
  expect(early.take("t", 0, batch(1, 8), 0)).toBeUndefined()
  expect(early.take("t", 0, batch(1), RETRY_WITHIN_MS)).toEqual({
    header: Uint8Array.from(batch(0).subarray(0, HEADER_BYTES)),
    atMs: 0
  })
  expect(early.size).toBe(0)
})

it("ignores later batches, batches without a producer, and malformed input", () => {
  const early = new EarlyBatches()
  for (const bytes of [batch(1), batch(0, -1), batch(0).subarray(0, HEADER_BYTES - 1), new Uint8Array(100)])
    early.recordRejection("t", 0, bytes, 0)
  early.recordRejection("t".repeat(250), 0, batch(0), 0)
  expect(early.size).toBe(0)
})

it("forgets the oldest rejection at its limit, and each one when its retry is overdue", () => {
  const [early, first] = [new EarlyBatches(), batch(0)]
  for (let partition = 0; partition <= EXPECTED_RETRIES_MAX; partition++)
    early.recordRejection("t", partition, first, 0)
  expect([early.take("t", 0, first, 0), early.size]).toEqual([undefined, EXPECTED_RETRIES_MAX])
  early.recordRejection("t", 1, first, 1)
  expect([early.take("t", 2, first, RETRY_WITHIN_MS + 1), early.size]).toEqual([undefined, 1])
})
