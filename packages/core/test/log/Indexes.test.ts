import { OffsetIndex } from "@chronik-effect/core/log/OffsetIndex.ts"
import { TimeIndex } from "@chronik-effect/core/log/TimeIndex.ts"
import { describe, expect, it } from "vitest"

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex")

describe("OffsetIndex", () => {
  it("has Kafka's layout: relative last offset, position", () => {
    const index = new OffsetIndex(1000)
    index.append(1005, 4200)
    index.append(1300, 9000)
    expect(hex(index.bytes)).toBe("00000005000010680000012c00002328")
    expect(index.entryBefore(1004)).toBe(-1)
    expect(index.entryBefore(1005)).toBe(0)
    expect(index.entryBefore(99_999)).toBe(1)
  })

  it("keeps only the plausible entries of a file", () => {
    const index = new OffsetIndex(0)
    for (const [offset, position] of [
      [5, 100],
      [9, 200],
      [10, 300],
      [20, 400]
    ] as const)
      index.append(offset, position)
    // Damage makes the third offset 8.
    index.bytes[19] = 8
    expect(OffsetIndex.sanitized(0, index.bytes.slice(), 1000).size).toBe(2)
    expect(OffsetIndex.sanitized(0, index.bytes.slice(), 150).size).toBe(1)
    expect(OffsetIndex.sanitized(0, new Uint8Array(24), 1000).size).toBe(0)
    expect(OffsetIndex.sanitized(0, index.bytes.slice(0, 13), 1000).size).toBe(1)
  })

  it("is truncated by position", () => {
    const index = new OffsetIndex(0)
    for (let i = 1; i < 5; i++) index.append(i, i * 100)
    index.truncateTo(300)
    expect(index.size).toBe(2)
  })
})

describe("TimeIndex", () => {
  it("has Kafka's layout: timestamp, relative offset", () => {
    const index = new TimeIndex(10)
    expect(index.maybeAppend(1_700_000_000_000, 15)).toBe(true)
    expect(index.maybeAppend(1_700_000_000_000, 20)).toBe(false)
    expect(index.maybeAppend(-1, 20)).toBe(false)
    expect(hex(index.bytes)).toBe("0000018bcfe5680000000005")
  })

  it("returns where to start searching", () => {
    const index = new TimeIndex(0)
    index.maybeAppend(100, 5)
    index.maybeAppend(200, 9)
    expect([99, 100, 101, 200, 201].map((timestamp) => index.offsetBefore(timestamp))).toEqual([0, 0, 5, 5, 9])
    index.truncateTo(9)
    expect(index.size).toBe(1)
    expect(TimeIndex.sanitized(0, index.bytes.slice(), 5).size).toBe(0)
    expect(TimeIndex.sanitized(0, new Uint8Array(36), 5).size).toBe(1)
  })
})

it("both indexes keep their entries when they grow and are loaded again", () => {
  const [offsets, times] = [new OffsetIndex(100), new TimeIndex(100)]
  for (let i = 0; i < 20; i++) {
    offsets.append(100 + i, 10 + 10 * i)
    times.maybeAppend(i, 100 + i)
  }
  expect([9, 10, 19, 200].map((position) => offsets.entryAt(position))).toEqual([-1, 0, 0, 19])
  expect([
    OffsetIndex.sanitized(100, offsets.bytes, 200).size,
    TimeIndex.sanitized(100, times.bytes, 119).size
  ]).toEqual([19, 19])
  expect([
    new OffsetIndex(100, offsets.bytes.slice(0, 13)).size,
    new TimeIndex(100, times.bytes.slice(0, 13)).size
  ]).toEqual([1, 1])
  offsets.truncateTo(0)
  times.truncateTo(0)
  expect([offsets.size, times.size]).toEqual([0, 0])
})

it.each([
  ["timestamp", 5, 8],
  ["offset", 6, 7]
])("a time index neither adds nor loads an entry that repeats the %s", (_, timestamp, offset) => {
  const [first, second] = [new TimeIndex(0), new TimeIndex(0)]
  expect([first.maybeAppend(-1, 0), first.maybeAppend(5, 7), first.maybeAppend(timestamp, offset)]).toEqual([
    false,
    true,
    false
  ])
  second.maybeAppend(timestamp, offset)
  expect(TimeIndex.sanitized(0, Buffer.concat([first.bytes, second.bytes]), 99).size).toBe(1)
})
