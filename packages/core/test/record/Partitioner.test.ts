import { describe, expect, it } from "vitest"
import { murmur2, partitionOfKey } from "../../src/record/Partitioner.ts"

describe("the partition of a key", () => {
  // The values that Kafka's own clients are tested against.
  it.each([
    ["21", -973932308],
    ["foobar", -790332482],
    ["a-little-bit-long-string", -985981536],
    ["a-little-bit-longer-string", -1486304829],
    ["lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58897971],
    ["abc", 479470107]
  ])("murmur2 of %s", (key, hash) => expect(murmur2(new TextEncoder().encode(key))).toBe(hash))

  it("is never negative", () => {
    for (let i = 0; i < 1_000; i++) {
      const partition = partitionOfKey(new TextEncoder().encode(`key ${i}`), 7)
      expect(partition).toBeGreaterThanOrEqual(0)
      expect(partition).toBeLessThan(7)
    }
  })
})
