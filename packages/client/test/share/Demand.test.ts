import { expect, it } from "vitest"
import { Demand } from "../../src/share/Demand.ts"

it("reserves ahead only once per record, and neither during a pause nor out of turn", () => {
  const demand = new Demand()
  const busy = { emptyFetches: 0, fetchedAtMs: 0, holdsRecords: true }
  demand.pauses++
  expect(demand.reserveAhead(busy, 2)).toBeUndefined()
  demand.pauses--
  expect(demand.reserveAhead(busy, 2)).toEqual({ maxRecords: 2, maxWaitMs: 0 })
  demand.add(2)
  expect(demand.reserve({ ...busy }, 0)).toBeUndefined()
  expect(demand.reserveAhead(busy, 2)).toBeUndefined()
})
