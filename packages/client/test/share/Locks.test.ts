import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { expect, it } from "vitest"
import { type Acknowledgement, batchesOf, type Delivery, Locks } from "../../src/share/Locks.ts"

const batchAt = (baseOffset: number) => buildBatch([{ value: Uint8Array.of(1) }, { value: null }], { baseOffset })

function acquire(records: Uint8Array) {
  const locks = new Locks(true, () => {})
  const deliveries: Array<Delivery> = []
  const acquiredRecords = [{ firstOffset: 1, lastOffset: 9, deliveryCount: 1 }]
  const error = locks.acquire(
    { topic: "jobs", topicId: "id" },
    { partitionIndex: 0, records, acquiredRecords },
    0,
    deliveries
  )
  const due = locks.due(0).map(({ type, firstOffset, lastOffset }) => `${type} ${firstOffset}-${lastOffset}`)
  return { offsets: deliveries.map(({ record }) => record.offset), due, error: error?.kind }
}

it("delivers only acquired records, and reports missing offsets as gaps", () => {
  expect(acquire(Buffer.concat([batchAt(0), batchAt(5)]))).toEqual({ offsets: [1, 5, 6], due: ["gap 2-4", "gap 7-9"] })
})

it("releases the offsets of a corrupt batch", () => {
  const records = Buffer.concat([batchAt(0), batchAt(5).fill(7, -1)])
  expect(acquire(records)).toEqual({ offsets: [1], due: ["release 2-9"], error: "protocol" })
})

it("merges only adjacent accepts that stand for the same", () => {
  const at = (offset: number, type = "accept", standsFor = 0) =>
    ({ firstOffset: offset, lastOffset: offset, type, standsFor }) as Acknowledgement
  const batches = batchesOf([at(0), at(1), at(3), at(4, "release"), at(5), at(6, "accept", 1)])
  expect(batches.map((one) => `${one.firstOffset}-${one.lastOffset}`).join(" ")).toBe("0-1 3-3 4-4 5-5 6-6")
})
