import { expect, it } from "vitest"
import { ratesOf } from "../src/model/Rates.ts"

const sample = (node: number, clockMs: number, records: number, ...buckets: ReadonlyArray<number>) => {
  const produceDurations = buckets.map((requests, at) => ({ atMostMs: 2 ** at, requests }))
  return { node, totals: { clockMs, recordsIn: records, bytesIn: 10 * records, bytesOut: 0, produceDurations } }
}

it("adds up the rates by each node's clock, and takes the p99 of all new requests", () => {
  const before = [sample(1, 0, 0), sample(2, 7_000, 50, 0, 0, 50)]
  const now = [sample(1, 1_000, 190, 190, 0, 0), sample(2, 9_000, 60, 0, 9, 51)]
  expect(ratesOf(before, now)).toEqual({ nodes: 2, recordsIn: 195, bytesIn: 1_950, bytesOut: 0, produceP99Ms: 2 })
})

it("leaves out a node that has restarted, returned or gone", () => {
  const before = [sample(1, 0, 0, 4), sample(2, 0, 900), sample(4, 0, 900)]
  const now = [sample(1, 1_000, 5, 4), sample(2, 1_000, 3), sample(3, 1_000, 900)]
  expect(ratesOf(before, now)).toMatchObject({ nodes: 1, recordsIn: 5, produceP99Ms: undefined })
})
