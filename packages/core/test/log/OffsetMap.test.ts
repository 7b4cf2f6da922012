import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { fingerprint, OffsetMap } from "@chronik-effect/core/log/OffsetMap.ts"
import { describe, expect, it } from "vitest"

const key = (text: string): Uint8Array => new TextEncoder().encode(text)

describe("OffsetMap", () => {
  it("agrees with a map of strings, whatever the keys look like", () => {
    for (let seed = 1; seed <= 6; seed++) {
      const random = new Prng(seed)
      const map = new OffsetMap(1 << 20, 0, 4_000, seed)
      const model = new Map<string, number>()
      for (let offset = 0; offset < 4_000; offset++) {
        const text = "x".repeat(random.below(9)) + random.below(800)
        const bytes = key(`..${text}`)
        expect(map.put(bytes, 2, bytes.length - 2, offset)).toBe(true)
        model.set(text, offset)
      }
      expect(map.size).toBe(model.size)
      for (const [text, offset] of model) expect(map.get(key(text), 0, text.length)).toBe(offset)
      for (let i = 0; i < 100; i++) expect(map.get(key(`absent${i}`), 0, 6 + String(i).length)).toBe(-1)
    }
  })

  it("knows the empty key, and keys of any length", () => {
    const map = new OffsetMap(1 << 20, 0, 1_000, 7)
    const long = new Uint8Array(300_000).fill(3)
    expect(map.put(long, 0, 0, 1)).toBe(true)
    expect(map.put(long, 0, long.length, 2)).toBe(true)
    expect(map.put(long, 0, long.length - 1, 3)).toBe(true)
    expect(map.put(long, 0, 5, 4)).toBe(true)
    expect([0, long.length, long.length - 1, 5, 6].map((n) => map.get(long, 0, n))).toEqual([1, 2, 3, 4, -1])
  })

  it("stays within its memory, reports when it is full, and still updates known keys", () => {
    for (const memory of [4_096, 65_536, 1_000_000]) {
      const map = new OffsetMap(memory, 0, Number.MAX_SAFE_INTEGER, 1)
      let taken = 0
      while (map.put(key(`key-${taken}`), 0, key(`key-${taken}`).length, taken)) taken++
      expect(map.memoryBytes).toBeLessThanOrEqual(memory)
      expect(taken).toBe(map.size)
      expect(taken).toBeGreaterThan(memory / 14)
      expect(map.put(key("key-0"), 0, 5, taken)).toBe(true)
      expect(map.get(key("key-0"), 0, 5)).toBe(taken)
      expect(map.get(key(`key-${taken}`), 0, key(`key-${taken}`).length)).toBe(-1)
    }
  })

  it("allocates no more slots than the expected number of keys", () => {
    expect(new OffsetMap(128 << 20, 0, 100, 1).memoryBytes).toBeLessThan(10_000)
  })

  it("asserts that offsets rise", () => {
    const map = new OffsetMap(4_096, 0, 10, 1)
    map.put(key("a"), 0, 1, 5)
    expect(() => map.put(key("a"), 0, 1, 4)).toThrow("must increase")
  })

  it("holds ten million keys in the default memory, since another pass would reread the whole log", () => {
    expect(new OffsetMap(128 << 20, 0, 20_000_000, 1).sizeMax).toBeGreaterThan(10_000_000)
  })

  it("uses fingerprints whose words collide no more often than chance", () => {
    const families: ReadonlyArray<readonly [string, (i: number) => Uint8Array]> = [
      ["decimal", (i) => key(`key-${i}`)],
      ["big-endian", (i) => Uint8Array.of(0, 0, 0, 0, i >>> 24, i >>> 16, i >>> 8, i)],
      ["high bits", (i) => Uint8Array.of(0, (i << 4) & 0xff, i >>> 4, i >>> 12)],
      ["two words apart", (i) => Uint8Array.of(i, i >>> 8, 0, 0, 9, 9, 9, 9, 0, 0, i >>> 16, i >>> 3)]
    ]
    const count = 100_000
    const into = new Int32Array(4)
    for (const [name, make] of families) {
      const seen = [new Set<number>(), new Set<number>(), new Set<number>(), new Set<number>()]
      for (let i = 0; i < count; i++) {
        const bytes = make(i)
        fingerprint(bytes, 0, bytes.length, 5, into)
        seen.forEach((words, lane) => void words.add(into[lane]!))
      }
      // 1.2 collisions are expected among this many 32-bit words.
      for (const words of seen) expect(count - words.size, name).toBeLessThan(10)
    }
  })
})

it("is sized for the offsets of its pass, and takes no later one", () => {
  const map = new OffsetMap(1 << 20, 1_000, 1_060, 1)
  expect([1_000, 1_059, 1_060].map((offset) => map.put(key("k"), 0, 1, offset))).toEqual([true, true, false])
  expect([map.get(key("k"), 0, 1), map.get(key("x"), 0, 1), map.size, map.memoryBytes]).toEqual([1_059, -1, 1, 1_200])
})
