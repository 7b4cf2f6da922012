import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { expect, it } from "vitest"
import { Demand, type Fetcher } from "../../src/share/Demand.ts"

const BUSY: Fetcher = { emptyFetches: 0, fetchedAtMs: 0, holdsRecords: true, isQuiet: false, hasSideTopic: false }

it("reserves ahead only once per record, and neither during a pause nor out of turn", () => {
  const demand = new Demand(() => {})
  const other = { ...BUSY }
  demand.fetchers.add(BUSY).add(other)
  demand.isPaused = true
  expect(demand.reserveAhead(BUSY, 2)).toBeUndefined()
  demand.isPaused = false
  expect(demand.reserveAhead(BUSY, 2)).toEqual({ maxRecords: 2, maxWaitMs: 0 })
  demand.add(2)
  expect(demand.reserve(other, 0)).toBeUndefined()
  expect(demand.reserveAhead(BUSY, 2)).toBeUndefined()
})

it.each([0, 1, 2])("grants no more than was requested if a reclaimed fetch acquires %i records after all", (main) => {
  const demand = new Demand(() => {})
  demand.fetchers.add(BUSY)
  demand.add(2)
  const late = demand.reserve(BUSY, 0)!
  demand.reclaim(late)
  demand.reclaim(late)
  expect(demand.reserve(BUSY, 0)?.maxRecords).toBe(2)
  demand.settle(BUSY, late, { main, side: 0 }, 0)
  demand.add(3)
  expect(demand.reserve(BUSY, 0)?.maxRecords).toBe(3 - main)
})

/** Runs a fetch per millisecond at leaders whose main topic has an endless backlog. */
function drain(leaders: number, hasSideRecords: boolean) {
  const random = new Prng(leaders)
  const demand = new Demand(() => {})
  const fetchers = Array.from({ length: leaders }, (_, index) => ({ ...BUSY, hasSideTopic: index === 0, records: 0 }))
  const side = { turns: 0, records: 0 }
  for (const fetcher of fetchers) demand.fetchers.add(fetcher)
  for (let nowMs = 0, unused = 0; nowMs < 3_000; nowMs++) {
    demand.isPaused = true
    for (const fetcher of fetchers) demand.reserve(fetcher, nowMs)
    demand.isPaused = false
    if (unused === 0) demand.add(random.between(1, 5))
    for (const fetcher of random.shuffle(fetchers)) {
      const turn = demand.reserve(fetcher, nowMs)
      if (turn === undefined) continue
      const main = turn.isSideTurn ? 0 : turn.maxRecords
      const acquired = { main, side: hasSideRecords ? turn.maxRecords - main : 0 }
      demand.settle(fetcher, turn, acquired, nowMs)
      unused = turn.maxRecords - main - acquired.side
      fetcher.records += main
      side.records += acquired.side
      side.turns += Number(main === 0)
      break
    }
  }
  return { fetchers, side }
}

it.each([1, 3, 9])(
  "gives a side topic half of the records, and each of %i leaders its share of the rest",
  (leaders) => {
    const { fetchers, side } = drain(leaders, true)
    for (const { records } of fetchers) expect(Math.abs((records * leaders) / side.records - 1)).toBeLessThan(0.2)
  }
)

it("gives an empty side topic four turns per second", () => {
  expect(drain(3, false).side.turns).toBe(12)
})
