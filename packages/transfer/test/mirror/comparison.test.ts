/** The comparison of a compacted partition with its copy. */
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { endOffset, setBaseOffset } from "@chronik-effect/core/record/RecordBatch.ts"
import { expect, it } from "vitest"
import { Comparison } from "../../src/mirror/records/Comparison.ts"

const batch = (offset: number, value: string | null, timestamp = 1) => {
  const bytes = buildBatch([{ timestamp, key: Buffer.from("k"), value: value === null ? null : Buffer.from(value) }])
  setBaseOffset(bytes, 0, offset)
  return bytes
}

it.for<[string, Uint8Array | undefined, Uint8Array, Partial<Comparison>]>([
  ["another value differs", batch(0, "a"), batch(0, "b"), { differsAt: 0 }],
  ["another timestamp differs", batch(0, "a"), batch(0, "a", 2), { differsAt: 0 }],
  ["one side may lack a tombstone", undefined, batch(0, null), { differsAt: undefined, unmatched: new Map() }],
  ["a gap before a batch is noted", batch(1, "a"), batch(1, "a"), { gapEnd: 2 }],
  ["a gap at the end is noted", batch(0, "a"), batch(0, "a"), { gapEnd: 2 }]
])("%s", ([, original, copy, expected]) => {
  const comparison = new Comparison(0, { remainder: 0, divisor: 1 })
  comparison.add(original, copy, 0, endOffset(copy, 0))
  comparison.close(2)
  expect(comparison).toMatchObject(expected)
})
