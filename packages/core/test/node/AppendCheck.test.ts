import { describe, expect, it } from "vitest"
import { appendProblem } from "../../src/node/AppendCheck.ts"
import { buildBatch } from "../../src/record/BatchBuilder.ts"
import { setBaseOffset, setPartitionLeaderEpoch } from "../../src/record/RecordBatch.ts"
import type { AppendRequest, Batch } from "../../src/replication/AppendRequest.ts"

const TO = { node: 2, directoryId: "d2" }

const batchAt = (baseOffset: number, epoch: number): Batch<Uint8Array> => {
  const value = new Uint8Array(20)
  const data = buildBatch([
    { key: null, value },
    { key: null, value }
  ])
  setBaseOffset(data, 0, baseOffset)
  setPartitionLeaderEpoch(data, 0, epoch)
  return { epoch, baseOffset, endOffset: baseOffset + 2, data }
}

const frame = (...batches: ReadonlyArray<Batch<Uint8Array>>): AppendRequest<Uint8Array> => ({
  _tag: "Frame",
  topicId: "t",
  partition: 0,
  from: { node: 1, directoryId: "d1" },
  to: TO,
  epoch: 3,
  session: 0,
  previous: { epoch: 3, offset: 5 },
  end: { epoch: 3, offset: 9 },
  markers: [],
  batches,
  logStartOffset: 0,
  logStartEpoch: 0,
  highWatermark: 5,
  heldByAll: 0,
  uncleanEpoch: -1,
  startState: undefined,
  bulk: false
})

describe("an append request", () => {
  it("is accepted if its batches match its description", () => {
    expect(appendProblem(frame())).toBeUndefined()
    expect(appendProblem(frame(batchAt(5, 2), batchAt(7, 3)))).toBeUndefined()
  })

  it("is rejected if any byte of a batch changes", () => {
    const whole = batchAt(5, 3)
    for (let at = 0; at < whole.data.length; at++) {
      const data = whole.data.slice()
      data[at]! ^= 0x10
      expect(appendProblem(frame(batchAt(3, 3), { ...whole, data })), `byte ${at}`).toMatch(/^the batch at offset 5 /)
    }
  })

  it("is rejected if a batch is truncated, grows, or has a later epoch than its leader", () => {
    const whole = batchAt(5, 3)
    for (const length of [0, 12, 60, whole.data.length - 1]) {
      expect(appendProblem(frame({ ...whole, data: whole.data.subarray(0, length) }))).toContain("is incomplete")
    }
    expect(appendProblem(frame({ ...whole, endOffset: 8 }))).toContain("offsets 5 to 7")
    expect(appendProblem(frame(batchAt(5, 4)))).toContain("epoch 4")
  })
})
