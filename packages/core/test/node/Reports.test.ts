import { describe, expect, it } from "vitest"
import { ReportQueue } from "../../src/node/Reports.ts"

const tellingOf = (count: number) => {
  const all = Array.from({ length: count }, (_, i) => i)
  return { all, telling: new ReportQueue<number>(() => all) }
}

describe("partition reports", () => {
  it("include urgent updates before the next heartbeat is due", () => {
    const { telling } = tellingOf(10_000)
    expect(telling.isUrgent).toBe(false)
    telling.urgent(9_999)
    expect(telling.isUrgent).toBe(true)
    expect(telling.next().has(9_999)).toBe(true)
    expect(telling.isUrgent).toBe(false)
  })

  it("include routine updates in the next heartbeats, after urgent ones", () => {
    const { all, telling } = tellingOf(200)
    for (const one of all) telling.routine(one)
    expect(telling.isUrgent).toBe(false)
    telling.urgent(199)
    const told = [...telling.next(), ...telling.next()]
    expect([told[0], new Set(told).size]).toEqual([199, 200])
  })

  it("include every partition with something to report for a new controller, a heartbeat at a time", () => {
    const { all, telling } = tellingOf(10_000)
    const speaks = (one: number) => one % 4 === 0
    telling.queueAll(speaks)
    expect(telling.isUrgent).toBe(false)
    const slices = Array.from({ length: 17 }, () => [...telling.next()])
    expect(Math.max(...slices.map((slice) => slice.length))).toBeLessThanOrEqual(170)
    expect(new Set(slices.flat().filter(speaks))).toEqual(new Set(all.filter(speaks)))
  })

  it("repeat the other partitions periodically, a few at a time, since a heartbeat may be lost", () => {
    const { all, telling } = tellingOf(1_000)
    const told = new Set<number>()
    for (let heartbeat = 0; heartbeat < 51; heartbeat++) {
      const slice = telling.next()
      expect(slice.size).toBeLessThanOrEqual(20)
      for (const one of slice) told.add(one)
    }
    expect(told.size).toBe(all.length)
  })

  it("never include a removed partition", () => {
    const { telling } = tellingOf(0)
    telling.urgent(5)
    telling.forget(5)
    expect([telling.isUrgent, telling.next().size]).toEqual([false, 0])
  })
})
