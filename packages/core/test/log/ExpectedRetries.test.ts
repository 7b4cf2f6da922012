import { describe, expect, it } from "vitest"
import { EXPECTED_RETRIES_MAX, ExpectedRetries, RETRY_WITHIN_MS } from "../../src/log/ExpectedRetries.ts"
import { buildBatch } from "../../src/record/BatchBuilder.ts"

const batch = (producerId: number, baseSequence: number, producerEpoch = 0) =>
  buildBatch([{ timestamp: 0, value: null }], { producerId, producerEpoch, baseSequence })

describe("ExpectedRetries", () => {
  it("batches sent after a rejected batch wait for it, within an epoch", () => {
    const returning = new ExpectedRetries()
    const waits = (producerId: number, sequence: number, epoch = 0) =>
      returning.isExpectedBefore(batch(producerId, sequence, epoch), 0, 0)
    returning.recordRejection(batch(1, 3), 0, 0)
    returning.recordRejection(batch(1, 2), 0, 0)
    returning.recordRejection(batch(1, 4), 0, 0)
    expect([1, 2, 3].map((sequence) => waits(1, sequence))).toEqual([false, false, true])
    expect([waits(2, 9), waits(1, 9, 1)]).toEqual([false, false])
    returning.recordRejection(batch(1, 7, 1), 0, 0)
    returning.recordRejection(batch(1, 0), 0, 0)
    expect([waits(1, 9), waits(1, 7, 1), waits(1, 8, 1)]).toEqual([false, false, true])
    returning.remove(1)
    expect([waits(1, 8, 1), returning.size]).toEqual([false, 0])
  })

  it("a batch that is not retried counts as abandoned", () => {
    const returning = new ExpectedRetries()
    const waitsAt = (ms: number) => returning.isExpectedBefore(batch(1, 1), 0, ms)
    returning.recordRejection(batch(1, 0), 0, 0)
    returning.recordRejection(batch(1, 0), 0, 1_000)
    expect([waitsAt(RETRY_WITHIN_MS + 1_000), waitsAt(RETRY_WITHIN_MS + 1_001), returning.size]).toEqual([
      true,
      false,
      0
    ])
  })

  it("markers are not ordered, and the oldest of very many producers are forgotten", () => {
    const returning = new ExpectedRetries()
    returning.recordRejection(batch(1, -1), 0, 0)
    expect(returning.size).toBe(0)
    for (let id = 0; id <= EXPECTED_RETRIES_MAX; id++) returning.recordRejection(batch(id, 0), 0, 0)
    expect(returning.size).toBe(EXPECTED_RETRIES_MAX)
    expect([0, 1, EXPECTED_RETRIES_MAX].map((id) => returning.isExpectedBefore(batch(id, 1), 0, 0))).toEqual([
      false,
      true,
      true
    ])
  })
})

it("expects no retry after it is cleared", () => {
  const retries = new ExpectedRetries()
  retries.recordRejection(batch(1, 0), 0, 0)
  retries.clear()
  expect(retries.isExpectedBefore(batch(1, 1), 0, 0)).toBe(false)
})
