import { describe, expect, it } from "vitest"
import { instantiate } from "../../src/base/Wasm.ts"
import { compileDecoders, type Decoders, MALFORMED, OUTPUT_FULL } from "../../src/record/Lz77.ts"

const FIRST = 100
const INPUT = 1000
const counting = (from: number, length: number) => Array.from({ length }, (_, i) => from + i)

/** Encodes sequences of literals, offset and extra match length, followed by 40 literals. */
const blockOf = (...sequences: ReadonlyArray<readonly [number, number, number]>) => {
  const [block, content]: [Array<number>, Array<number>] = [[], []]
  const rest = (length: number) => (length < 15 ? [] : [length - 15])
  for (const [count, offset, match] of sequences) {
    const literals = counting(content.length, count)
    block.push((Math.min(count, 15) << 4) | Math.min(match, 15), ...rest(count), ...literals, offset, 0, ...rest(match))
    content.push(...literals)
    for (let i = 0; i < match + 4; i++) content.push(content.at(-offset)!)
  }
  return { block: [...block, 0xf0, 25, ...counting(200, 40)], content: [...content, ...counting(200, 40)] }
}

describe.each(["vectors", "words"] as const)("the LZ4 block decoder with %s", (lanes) => {
  const { exports, buffer } = instantiate<Decoders>(compileDecoders(lanes)!, 2 * INPUT)
  const memory = new Uint8Array(buffer, 0, 2 * INPUT)
  const decode = (block: ReadonlyArray<number>, bytesMax = 500, length = block.length) => {
    memory.fill(0).set(block, INPUT)
    const end = exports.lz4(INPUT, INPUT + length, FIRST, FIRST, FIRST + bytesMax)
    return end < 0 ? end : memory.subarray(FIRST, end).join()
  }

  it("decodes every short sequence, unless its offset leaves the block", () => {
    for (const literals of [0, 1, 8, 9, 14, 15, 16]) {
      for (const match of [0, 4, 5, 12, 13, 14, 15, 16]) {
        for (const offset of counting(0, 26 + literals)) {
          const { block, content } = blockOf([20, 19, 0], [literals, offset, match])
          expect(decode(block)).toBe(offset === 0 || offset > 24 + literals ? MALFORMED : content.join())
        }
      }
    }
  })

  const { block, content } = blockOf([20, 19, 0], ...Array(5).fill([14, 20, 14]))

  it("stops at any output limit", () => {
    for (const limit of counting(0, content.length)) expect(decode(block, limit)).toBe(OUTPUT_FULL)
  })

  it("accepts a truncated block only if it ends with complete literals", () => {
    const accepted = counting(0, block.length).filter((length) => decode(block, 500, length) !== MALFORMED)
    expect(accepted).toEqual([22, 39, 56, 73, 90, 107])
  })
})
