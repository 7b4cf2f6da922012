import { expect, test } from "vitest"
import { Tombstones } from "../../src/log/Tombstones.ts"
import { buildBatch } from "../../src/record/BatchBuilder.ts"
import { HEADER_BYTES } from "../../src/record/RecordBatch.ts"
import { RecordReader } from "../../src/record/Records.ts"

/** Returns what a replay visits. `a=1` is a value, `a` a tombstone, and `=1` a value without a key. */
const replayed = (log: string, { start = 0, end = 100, bytesMax = 1e6 } = {}): string => {
  const entries = log.split(" ")
  const batch = buildBatch(
    entries.map((entry) => {
      const [key, value] = entry.split("=")
      return {
        timestamp: 0,
        key: key ? Buffer.from(key) : null,
        value: value === undefined ? null : Buffer.from(value)
      }
    })
  )
  const read = () => new RecordReader(batch, 0, batch, HEADER_BYTES, batch.length)
  const tombstones = new Tombstones(start, end, bytesMax)
  for (const reader = read(); reader.next();) tombstones.note(reader)
  const reader = read()
  return entries.filter(() => reader.next() && !tombstones.deletes(reader)).join(" ")
}

test.for([
  ["a=1 b=1 a=2", "a=1 b=1 a=2"],
  ["a=1 b=1 a=2 a a=3", "b=1 a a=3"],
  ["a=1 a a=2 a", "a a"],
  ["a=1 a= ab", "a=1 a= ab"],
  ["=1 a= a", "=1 a"]
])("%s is replayed as %s", ([log, expected]) => expect(replayed(log!)).toBe(expected))

test("a tombstone outside the range deletes nothing", () => {
  expect(replayed("c a=1 b=1 a b", { start: 1, end: 4 })).toBe("c b=1 a b")
})

test("beyond its memory, the values of further keys are replayed", () => {
  const keys = Array.from({ length: 20 }, (_, i) => `k${i}`)
  const log = [...keys.map((key) => `${key}=1`), ...keys]
  expect(replayed(log.join(" "), { bytesMax: 0 })).toBe(log.slice(14).join(" "))
})
