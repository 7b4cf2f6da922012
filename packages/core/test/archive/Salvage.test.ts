import * as fc from "fast-check"
import { expect, test } from "vitest"
import type { Extent } from "../../src/archive/Format.ts"
import { type Salvage, salvage } from "../../src/archive/Salvage.ts"
import { concatBytes, EMPTY_BYTES } from "../../src/base/Bytes.ts"
import { buildBatch } from "../../src/record/BatchBuilder.ts"
import { readMarker } from "../../src/record/ControlRecord.ts"
import * as RecordBatch from "../../src/record/RecordBatch.ts"

const batchAt = (baseOffset: number, count: number, value: Uint8Array, timestamp = 5): Uint8Array =>
  buildBatch(Array(count).fill({ value, timestamp }), { baseOffset, partitionLeaderEpoch: 3 })

/** The function uses no other fields. */
const extentOf = (batches: ReadonlyArray<Uint8Array>, baseOffset = 100) =>
  ({
    baseOffset,
    endOffset: RecordBatch.endOffset(batches.at(-1)!, 0),
    epoch: 3,
    maxTimestamp: 5,
    bytes: concatBytes(batches).length
  }) as Extent

const split = (bytes: Uint8Array): Array<Uint8Array> => {
  const size = bytes.length && RecordBatch.sizeInBytes(bytes, 0)
  return size === 0 ? [] : [bytes.subarray(0, size), ...split(bytes.subarray(size))]
}

/** A value may be a run of batches with the offsets of its own batch, or of the next. */
const logs = fc
  .array(fc.tuple(fc.integer({ min: 1, max: 3 }), fc.oneof(fc.uint8Array(), fc.nat(3))), { minLength: 1, maxLength: 6 })
  .map((shapes) => {
    let offset = 100
    return shapes.map(([count, value]) => {
      const nested = (shift: number) => concatBytes([0, 1].map((i) => batchAt(offset + shift + i, 1, Uint8Array.of(9))))
      const batch = batchAt(offset, count, typeof value === "number" ? nested(value) : value)
      offset += count
      return batch
    })
  })

/** Checks that the result has only original batches, and markers at exactly the lost offsets. Returns the kept indexes. */
const keptOf = (batches: ReadonlyArray<Uint8Array>, extent: Extent, { bytes, lost }: Salvage): Array<number> => {
  const [kept, skipped]: [Array<number>, Array<object>] = [[], []]
  let baseOffset = extent.baseOffset
  for (const batch of split(bytes)) {
    expect(Math.max(RecordBatch.baseOffset(batch, 0), extent.baseOffset)).toBe(baseOffset)
    const endOffset = RecordBatch.endOffset(batch, 0)
    if (RecordBatch.isControl(batch, 0)) skipped.push({ baseOffset, endOffset })
    else kept.push(batches.findIndex((one) => Buffer.compare(one, batch) === 0))
    baseOffset = endOffset
  }
  expect([baseOffset, skipped, kept.includes(-1)]).toEqual([extent.endOffset, lost, false])
  return kept
}

const untouched = (batches: ReadonlyArray<Uint8Array>, bytes: Uint8Array): Array<number> =>
  [...batches.keys()].filter((i) => {
    const start = concatBytes(batches.slice(0, i)).length
    return Buffer.compare(batches[i]!, bytes.subarray(start, start + batches[i]!.length)) === 0
  })

test("one flipped bit costs at most its batch, also if the first batch starts below the extent", async () => {
  const flips = fc.tuple(fc.nat(), fc.oneof(fc.nat(27), fc.constantFrom(7, 11, 26), fc.nat()), fc.nat(7))
  const property = fc.property(logs, flips, fc.nat(2), (batches, [index, at, bit], early) => {
    const extent = extentOf(batches, 100 + (early % RecordBatch.recordsCount(batches[0]!, 0)))
    const changed = batches.map((one) => one.slice())
    const hit = changed[index % changed.length]!
    hit[at % hit.length]! ^= 1 << bit
    const bytes = concatBytes(changed)
    expect(keptOf(batches, extent, salvage(extent, bytes))).toEqual(expect.arrayContaining(untouched(batches, bytes)))
  })
  await fc.assert(property, { numRuns: 5_000 })
})

test("an overwritten range costs only its batches, and several never invent a batch", async () => {
  const ranges = fc.array(fc.tuple(fc.nat(), fc.nat(200), fc.nat(255)), { minLength: 1, maxLength: 3 })
  const property = fc.property(logs, ranges, (batches, overwritten) => {
    const [extent, bytes] = [extentOf(batches), concatBytes(batches)]
    for (const [at, length, byte] of overwritten) bytes.fill(byte, at % bytes.length, (at % bytes.length) + length)
    fc.pre(untouched(batches, bytes).length < batches.length)
    const kept = keptOf(batches, extent, salvage(extent, bytes))
    if (overwritten.length === 1) expect(kept).toEqual(expect.arrayContaining(untouched(batches, bytes)))
  })
  await fc.assert(property, { numRuns: 3_000 })
})

const plain = (value: number, timestamp?: number) =>
  [100, 101, 102, 103].map((offset) => batchAt(offset, 1, Uint8Array.of(value), timestamp))

test.each<[string, Uint8Array, Array<number>]>([
  ["a truncated extent", concatBytes(plain(1)).subarray(0, -70), [0, 1]],
  ["two damaged values", concatBytes(plain(1).map((one, i) => (i % 2 ? one.with(-2, 7) : one))), [0, 2]],
  ["another pack of the same shape", concatBytes(plain(2)), []],
  ["a shorter pack", concatBytes(plain(2).slice(0, 2)), []],
  ["part of a later pack", concatBytes(plain(2, 6)).subarray(0, -1), []]
])("%s", (_, bytes, kept) => {
  expect(keptOf(plain(1), extentOf(plain(1)), salvage(extentOf(plain(1)), bytes))).toEqual(kept)
})

test("a lost abort marker is built again, and no marker exceeds the offsets of a batch", () => {
  const aborted = [{ producerId: 7, firstOffset: 1, lastOffset: 102 }]
  const { bytes } = salvage({ ...extentOf(plain(1)), endOffset: 2 ** 32, aborted }, EMPTY_BYTES)
  const markers = split(bytes).map((one) => [
    RecordBatch.endOffset(one, 0),
    readMarker(one, 0)?.committed || RecordBatch.producerId(one, 0)
  ])
  expect(markers).toEqual([
    [102, true],
    [103, 7],
    [102 + 2 ** 31, true],
    [2 ** 32, true]
  ])
})
