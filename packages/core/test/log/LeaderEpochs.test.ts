import { EPOCHS_MAX, LeaderEpochs } from "@chronik-effect/core/log/LeaderEpochs.ts"
import { describe, expect, it } from "vitest"

const of = (...pairs: Array<number>) => LeaderEpochs.fromPairs(pairs)

describe("LeaderEpochs", () => {
  it("responds to OffsetForLeaderEpoch as Kafka does", () => {
    const epochs = of(2, 0, 4, 10, 7, 30)
    expect(epochs.endOffsetFor(7, 50)).toEqual({ leaderEpoch: 7, endOffset: 50 })
    expect(epochs.endOffsetFor(4, 50)).toEqual({ leaderEpoch: 4, endOffset: 30 })
    expect(epochs.endOffsetFor(5, 50)).toEqual({ leaderEpoch: 4, endOffset: 30 })
    expect(epochs.endOffsetFor(3, 50)).toEqual({ leaderEpoch: 2, endOffset: 10 })
    expect(epochs.endOffsetFor(1, 50)).toEqual({ leaderEpoch: 1, endOffset: 0 })
    expect(epochs.endOffsetFor(8, 50)).toEqual({ leaderEpoch: -1, endOffset: -1 })
    expect(epochs.endOffsetFor(-1, 50)).toEqual({ leaderEpoch: -1, endOffset: -1 })
    expect(new LeaderEpochs().endOffsetFor(0, 0)).toEqual({ leaderEpoch: -1, endOffset: -1 })
  })

  it("keeps the first start of an epoch and rejects one that begins before the last", () => {
    const epochs = of(1, 5)
    expect(epochs.assign(1, 9)).toBe(false)
    expect(epochs.assign(0, 9)).toBe(false)
    expect(() => epochs.assign(2, 4)).toThrow("must not start before the previous epoch")
    expect(epochs.assign(2, 5)).toBe(true)
    expect([epochs.epochAt(4), epochs.epochAt(5), epochs.epochAt(99)]).toEqual([-1, 2, 2])
  })

  it("a truncation removes the epoch start record at that offset", () => {
    const epochs = of(1, 0, 2, 10, 3, 20)
    epochs.truncateTo(20)
    expect(epochs.toPairs()).toEqual([1, 0, 2, 10])
    epochs.truncateTo(11)
    expect(epochs.toPairs()).toEqual([1, 0, 2, 10])
    epochs.truncateTo(0)
    expect(epochs.size).toBe(0)
  })

  it("a moved log start drops epochs that ended, and the rest begins there", () => {
    const epochs = of(1, 0, 2, 10, 3, 20)
    epochs.startAt(15)
    expect(epochs.toPairs()).toEqual([2, 15, 3, 20])
    epochs.startAt(20)
    expect(epochs.toPairs()).toEqual([3, 20])
    epochs.startAt(99)
    expect(epochs.toPairs()).toEqual([3, 99])
  })

  it("reads Kafka's file", () => {
    expect(LeaderEpochs.decodeText("0\n2\n0 0\n2 8\n")!.toPairs()).toEqual([0, 0, 2, 8])
    for (const broken of ["", "1\n0\n", "0\n2\n0 0\n", "0\n1\nx y\n", "0\n1\n1 y\n", "0\n1\n1 2", "0\n2\n0 9\n1 3\n"]) {
      expect(LeaderEpochs.decodeText(broken), JSON.stringify(broken)).toBeUndefined()
    }
  })

  it("knows which positions are in the log, including zero-width epoch start records", () => {
    const epochs = of(1, 0, 3, 10, 4, 10, 7, 30)
    expect([epochs.firstEpoch, epochs.firstStart]).toEqual([1, 0])
    expect(epochs.contains(1, 10, 50)).toBe(true)
    expect(epochs.contains(3, 10, 50)).toBe(true)
    expect(epochs.contains(4, 10, 50)).toBe(true)
    expect(epochs.contains(3, 11, 50)).toBe(false)
    expect(epochs.contains(4, 30, 50)).toBe(true)
    expect(epochs.contains(5, 30, 50)).toBe(false)
    expect(epochs.contains(7, 50, 50)).toBe(true)
    expect(epochs.contains(7, 51, 50)).toBe(false)
    expect([epochs.startOf(4), epochs.startOf(5)]).toEqual([10, -1])
    expect([epochs.endOf(3, 50), epochs.endOf(5, 50), epochs.endOf(7, 50)]).toEqual([10, 30, 50])
    expect([epochs.largestTo(0), epochs.largestTo(6), epochs.firstAfter(4), epochs.firstAfter(7)]).toEqual([
      -1, 4, 7, -1
    ])
  })

  it("truncating at a position keeps its epoch's start record and removes later ones at the same offset", () => {
    const epochs = of(1, 0, 3, 10, 4, 10, 7, 30)
    epochs.truncateToPosition(3, 10)
    expect(epochs.toPairs()).toEqual([1, 0, 3, 10])
    epochs.truncateToPosition(1, 5)
    expect(epochs.toPairs()).toEqual([1, 0])
    expect(() => epochs.truncateToPosition(2, 5)).toThrow("a position that it contains")
    expect(() => of(1, 0, 3, 10).truncateToPosition(3, 9)).toThrow("before the start of the given epoch")
  })

  it.each([1, 3, 5_000])("keeps every end offset if one in %i epochs has records", (every) => {
    const all = Array.from({ length: 3_000 }, (_, epoch) => epoch)
    const startOf = (epoch: number): number => Math.ceil(epoch / every) * 2 ** 32
    const epochs = of(...of(...all.flatMap((epoch) => [epoch, startOf(epoch)])).toPairs())
    const ends = all.map((epoch) => epochs.endOffsetFor(epoch, startOf(all.length)).endOffset)
    expect(ends).toEqual(all.map((epoch) => startOf(epoch + 1)))
    const written = all.filter((epoch) => epoch % every === 0)
    expect(written.map((epoch) => epochs.epochAt(startOf(epoch)))).toEqual(written)
    expect(epochs.size).toBe(EPOCHS_MAX + Math.ceil((all.length - EPOCHS_MAX) / every))
  })

  it("reports no truncation for an epoch that an earlier release has merged, unless an election was unclean", () => {
    const later = Array.from({ length: EPOCHS_MAX - 1 }, (_, i) => [78 + i, 5_000 + i]).flat()
    const epochs = of(77, 0, ...later)
    expect(epochs.endOffsetFor(3, 9_000)).toEqual({ leaderEpoch: 3, endOffset: 5_000 })
    expect(of(~77, 0, ...later).endOffsetFor(3, 9_000).endOffset).toBe(0)
    epochs.startAt(5_002)
    expect(epochs.endOffsetFor(3, 9_000).endOffset).toBe(5_002)
  })
})

it("an empty cache knows no epoch, whatever the log start is", () => {
  const epochs = of()
  epochs.startAt(5)
  expect([epochs.firstEpoch, epochs.firstStart, epochs.uncleanEpoch]).toEqual([-1, -1, -1])
  expect(epochs.contains(-1, 0, 9)).toBe(false)
})

it("an epoch contains no offset before its start, and the start never moves back", () => {
  const epochs = of(1, 5, 2, 10)
  epochs.startAt(0)
  expect([epochs.contains(1, 4, 20), epochs.contains(2, 9, 20), epochs.contains(2, 10, 20)]).toEqual([
    false,
    false,
    true
  ])
})

describe("an unclean election", () => {
  const history = () => of(0, 0, ~1, 10, 2, 20, ~3, 30, ~4, 40)

  it("is remembered for its epoch only", () => {
    expect([0, 1, 2, 3].map((epoch) => history().isUnclean(epoch))).toEqual([false, true, false, true])
    expect(history().uncleanEpoch).toBe(4)
  })

  it.each([10, 20])("passes to the oldest epoch when the log starts at %i", (offset) => {
    const epochs = history()
    epochs.startAt(offset)
    expect(epochs.isUnclean(epochs.firstEpoch)).toBe(true)
  })

  it("is forgotten when its epoch is truncated", () => {
    const epochs = history()
    epochs.keepTo(3)
    expect([epochs.latestEpoch, epochs.uncleanEpoch]).toEqual([3, 3])
    epochs.truncateTo(30)
    expect([epochs.latestEpoch, epochs.uncleanEpoch]).toEqual([2, 1])
    epochs.clear()
    expect([epochs.latestEpoch, epochs.uncleanEpoch]).toEqual([-1, -1])
  })
})
