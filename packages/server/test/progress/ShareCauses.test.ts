import { type Deliveries, sumDeliveries } from "@chronik-effect/core/admin/Deliveries.ts"
import { expect, it } from "vitest"
import { shareCauses } from "../../src/progress/ShareCauses.ts"

const HOUR_MS = 3_600_000

/** Returns a function that surveys one group. */
function watch() {
  const counts = new Map()
  return (afterMs: number, deliveries: Partial<Deliveries>, topic = "t") =>
    shareCauses({ group: "g", topic, counts }, { ...sumDeliveries([]), ...deliveries }, 1e9 + afterMs).map(
      ({ reason, forMs }) => ({ ...reason, forMs })
    )
}

it.each([
  ["discarded", "jobs-discarded"],
  ["deleted", "unfinished-records-deleted"]
])("reports %s records for an hour after their number last changed", (count, _tag) => {
  const at = watch()
  expect(at(0, {})).toEqual([])
  expect(at(5, { [count]: 2 })).toEqual([{ _tag, group: "g", topic: "t", records: 2, forMs: 0 }])
  expect(at(6, {}, "other")).toEqual([])
  expect(at(HOUR_MS + 4, { [count]: 2 })).toMatchObject([{ forMs: HOUR_MS - 1 }])
  expect(at(HOUR_MS + 5, { [count]: 2 })).toEqual([])
  expect(at(HOUR_MS + 6, { [count]: 3 })).toMatchObject([{ records: 3, forMs: 0 }])
})

it("reports pending dead letters only if none has been written for a second", () => {
  const at = watch()
  expect(at(0, { deadLettersPending: 1 })).toEqual([])
  expect(at(1_000, { deadLettersPending: 2 })).toMatchObject([{ _tag: "dead-letters-pending", records: 2 }])
  expect(at(2_000, { deadLettersPending: 2, deadLettered: 1 })).toEqual([])
  expect(at(2_500, { deadLettered: 1 })).toEqual([])
  expect(at(9_000, { deadLettersPending: 1, deadLettered: 1 })).toEqual([])
})
