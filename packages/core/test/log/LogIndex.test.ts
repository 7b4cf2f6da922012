import { LogIndex } from "@chronik-effect/core/log/LogIndex.ts"
import * as fc from "fast-check"
import { describe, expect, it } from "vitest"

interface Entry {
  base: number
  end: number
  address: number
  length: number
  timestamp: number
}

const entriesOf = (index: LogIndex): Array<Entry> =>
  Array.from({ length: index.size }, (_, i) => ({
    base: index.baseOffset(i),
    end: index.endOffsetOf(i),
    address: index.address(i),
    length: index.length(i),
    timestamp: index.maxTimestamp(i)
  }))

describe("LogIndex", () => {
  it("behaves as a list of batches", async () => {
    const step = fc.oneof(
      {
        weight: 8,
        arbitrary: fc.record({
          do: fc.constant("append" as const),
          count: fc.constantFrom(1, 2, 9, 2 ** 31),
          gap: fc.constantFrom(0, 5, 2 ** 31)
        })
      },
      {
        weight: 1,
        arbitrary: fc.record({
          do: fc.constant("dropFirst" as const),
          share: fc.double({ min: 0, max: 1, noNaN: true })
        })
      },
      {
        weight: 1,
        arbitrary: fc.record({
          do: fc.constant("keepFirst" as const),
          share: fc.double({ min: 0, max: 1, noNaN: true })
        })
      },
      { weight: 1, arbitrary: fc.record({ do: fc.constant("carry" as const), count: fc.integer({ min: 1, max: 5 }) }) }
    )
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 80 }), fc.constantFrom(0, 2 ** 40), (script, origin) => {
        const index = new LogIndex()
        let model: Array<Entry> = []
        let offset = origin
        let address = origin + 17
        for (const now of script) {
          if (now.do === "append") {
            const entry = { base: offset, end: offset + now.count, address, length: 70, timestamp: 2 ** 45 + offset }
            index.append(entry.base, entry.end, entry.address, entry.length, entry.timestamp)
            model.push(entry)
            offset = entry.end
            address += 70 + now.gap
          } else if (now.do === "dropFirst") {
            const count = Math.floor(now.share * model.length)
            index.dropFirst(count)
            model = model.slice(count)
          } else if (now.do === "keepFirst") {
            const count = Math.floor(now.share * model.length)
            index.keepFirst(count)
            model = model.slice(0, count)
            offset = model.at(-1)?.end ?? offset
          } else {
            for (let i = 0; i < Math.min(now.count, model.length); i++) {
              index.moveTo(i, address)
              model[i]!.address = address
              address += 70
            }
          }
          expect(entriesOf(index)).toEqual(model)
          const rising = model.slice(index.risingFrom).map((entry) => entry.address)
          expect(rising).toEqual([...rising].sort((a, b) => a - b))
        }
        for (const probe of [origin, offset - 1, offset, origin + 3]) {
          const expected = model.findIndex((entry) => entry.end > probe)
          expect(index.indexOf(probe)).toBe(expected < 0 ? model.length : expected)
        }
      })
    )
  })

  it("uses no memory when empty, and releases memory", () => {
    const index = new LogIndex()
    expect(index.memoryBytes).toBe(0)
    for (let i = 0; i < 1000; i++) index.append(i, i + 1, i * 100, 90, 0)
    expect(index.memoryBytes).toBeLessThan(2048 * 24)
    index.dropFirst(1000)
    expect(index.memoryBytes).toBe(0)
    expect([index.firstOffset, index.endOffset]).toEqual([-1, -1])
  })

  it("does not grow while a window slides over it", () => {
    const index = new LogIndex()
    for (let i = 0; i < 100_000; i++) {
      index.append(i, i + 1, i * 100, 90, 0)
      if (index.size > 100) index.dropFirst(50)
    }
    expect(index.memoryBytes).toBeLessThan(1024 * 24)
  })
})

it("knows from which batch the addresses rise, after relocations", () => {
  const index = new LogIndex()
  for (const [offset, address] of [10, 20, 30, 40, 50].entries()) index.append(offset, offset + 1, address, 1, 0)
  index.dropFirst(2)
  expect(index.risingFrom).toBe(0)
  index.moveTo(1, 60)
  index.moveTo(0, 70)
  index.append(5, 6, 90, 1, 0)
  expect([entriesOf(index).map(({ address }) => address), index.risingFrom]).toEqual([[70, 60, 50, 90], 2])
  index.append(6, 7, 80, 1, 0)
  expect(index.risingFrom).toBe(4)
  index.keepFirst(0)
  expect([index.risingFrom, index.memoryBytes]).toEqual([0, 0])
})

it("reuses its memory while batches are flushed as fast as they arrive", () => {
  const index = new LogIndex()
  for (let offset = 0; offset < 20; offset++) {
    index.append(offset, offset + 1, offset, 1, 0)
    if (index.size > 2) index.dropFirst(1)
    expect(index.firstOffset).toBe(Math.max(0, offset - 1))
  }
  index.keepFirst(1)
  expect(index.indexOfExact(19)).toBe(-1)
  index.clear()
  expect(index.memoryBytes).toBe(128)
})
