import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import { crc32c, crcMemory } from "../../src/base/Crc32c.ts"
import { CrcBank, FOLDED_BYTES_MIN, OWN_BYTES, WINDOW_BYTES } from "../../src/base/Crc32cBank.ts"
import { compileCrc, FOLD_REACH_BYTES } from "../../src/base/Crc32cModule.ts"
import { Prng } from "../../src/base/Prng.ts"

/** Bit by bit, straight from the definition. */
function reference(bytes: Uint8Array): number {
  let crc = 0xffff_ffff
  for (const byte of bytes) {
    crc ^= byte
    for (let bit = 0; bit < 8; bit++) crc = (crc & 1) === 0 ? crc >>> 1 : (crc >>> 1) ^ 0x82f6_3b78
  }
  return (crc ^ 0xffff_ffff) >>> 0
}

const ascii = (text: string) => new TextEncoder().encode(text)
const region = crcMemory(300_000)

describe("golden vectors", () => {
  it.each([
    ["123456789", ascii("123456789"), 0xe306_9283],
    ["nothing", new Uint8Array(0), 0],
    ["32 zeros (RFC 3720)", new Uint8Array(32), 0x8a91_36aa],
    ["32 ones (RFC 3720)", new Uint8Array(32).fill(0xff), 0x62a8_ab43],
    ["0 … 31 (RFC 3720)", Uint8Array.from({ length: 32 }, (_, i) => i), 0x46dd_794e],
    ["31 … 0 (RFC 3720)", Uint8Array.from({ length: 32 }, (_, i) => 31 - i), 0x113f_db5c]
  ])("%s", (_name, bytes, crc) => {
    expect(crc32c(bytes, 0, bytes.length)).toBe(crc)
    region.set(bytes)
    expect(crc32c(region, 0, bytes.length)).toBe(crc)
  })
})

describe("against the definition", () => {
  it("any range, in the WebAssembly memory and outside", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 400 }), fc.nat(400), fc.nat(400), fc.nat(40), (bytes, a, b, shift) => {
        const start = Math.min(a, b, bytes.length)
        const end = Math.min(Math.max(a, b), bytes.length)
        const expected = reference(bytes.subarray(start, end))
        expect(crc32c(bytes, start, end)).toBe(expected)
        const inside = region.subarray(shift, shift + bytes.length)
        inside.set(bytes)
        expect(crc32c(inside, start, end)).toBe(expected)
      })
    )
  })

  it("around the size of the copy window", () => {
    const bytes = new Prng(1).bytes(200_000)
    region.set(bytes)
    for (const length of [65_535, 65_536, 65_537, 131_072, 131_073, 199_990]) {
      const expected = reference(bytes.subarray(7, 7 + length))
      expect(crc32c(bytes, 7, 7 + length)).toBe(expected)
      expect(crc32c(region, 7, 7 + length)).toBe(expected)
    }
  })

  it("rejects a range outside the bytes", () => {
    expect(() => crc32c(region, 0, region.length + 1)).toThrow("within the bounds")
    expect(() => crc32c(region, -1, 1)).toThrow("within the bounds")
    expect(() => crc32c(region, 2, 1)).toThrow("within the bounds")
  })
})

describe("memory", () => {
  it("regions are zeroed, separate, and share the WebAssembly memory", () => {
    const a = crcMemory(10)
    const b = crcMemory(10)
    expect(a.buffer).toBe(region.buffer)
    expect(b.buffer).toBe(region.buffer)
    a.fill(1)
    expect(Array.from(b)).toEqual(new Array(10).fill(0))
    expect(b.byteOffset).toBeGreaterThanOrEqual(a.byteOffset + 10)
  })

  it("a check outside does not touch a region", () => {
    const marked = crcMemory(100).fill(7)
    crc32c(new Prng(2).bytes(200_000), 0, 200_000)
    expect(marked.every((byte) => byte === 7)).toBe(true)
    expect(crc32c(ascii("123456789"), 0, 9)).toBe(0xe306_9283)
  })

  it("regions of every bank are checked in place", () => {
    const bytes = new Prng(2).bytes(1_000)
    const expected = reference(bytes)
    const regions = Array.from({ length: 20 }, () => crcMemory(1024 * 1024))
    expect(new Set(regions.map((one) => one.buffer)).size).toBeGreaterThan(1)
    for (const one of regions) one.set(bytes, 77)
    for (const one of regions) expect(crc32c(one, 77, 1_077)).toBe(expected)
    expect(crc32c(bytes, 0, 1_000)).toBe(expected)
  })

  it("beyond 64 MiB a region is ordinary memory and still checks", () => {
    const beyond = crcMemory(65 * 1024 * 1024)
    expect(beyond.buffer).not.toBe(region.buffer)
    beyond.set(ascii("123456789"), 1000)
    expect(crc32c(beyond, 1000, 1009)).toBe(0xe306_9283)
  })
})

describe.each(["vectors", "words"] as const)("folding by %s", (lanes) => {
  const bank = new CrcBank(compileCrc(lanes)!)
  const bytes = new Prng(3).bytes(4 * WINDOW_BYTES)
  const inside = new Uint8Array(bank.buffer, OWN_BYTES, bytes.length)
  inside.set(bytes)

  it("handles every length around its size thresholds, and leaves the data unchanged", () => {
    for (const edge of [FOLDED_BYTES_MIN, WINDOW_BYTES + FOLD_REACH_BYTES, 2 * WINDOW_BYTES + FOLD_REACH_BYTES]) {
      for (let end = edge - 70; end < edge + 140; end++) {
        const expected = reference(bytes.subarray(3, end))
        expect([bank.crc(bytes, 3, end, 0, false), bank.crc(inside, 3, end, 0, true)]).toEqual([expected, expected])
      }
    }
    expect(inside).toEqual(bytes)
  })

  it("continues from the CRC of the preceding bytes", async () => {
    const whole = reference(bytes)
    await fc.assert(
      fc.property(fc.nat(bytes.length), (cut) => {
        expect(bank.crc(inside, cut, bytes.length, bank.crc(bytes, 0, cut, 0, false), true)).toBe(whole)
      })
    )
  })
})

declare const WebAssembly: { readonly Module: new (bytes: Uint8Array<ArrayBuffer>) => object }
