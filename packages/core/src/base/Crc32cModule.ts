/**
 * The WebAssembly module for `Crc32c.ts`, which computes CRC-32C with sixteen lookup tables ("slicing by
 * 16").
 *
 * The module exports `crc(position, length, crc) → crc`, which continues from a finalized CRC (0 for the first call).
 * The sixteen tables of 256 words start at address 0, and `fillTables` fills them before the first call.
 *
 * Each loop iteration reads 16 bytes as four words w0…w3, with the running CRC XORed into w0. Byte j of the 16 is
 * looked up in table 15 - j. `(w >>> (8k - 2)) & 0x3fc` is byte k times four, which is its byte address in the table.
 *
 * Long input is first shortened without tables by `fold(from, window, to, length)`. The CRC polynomial divides x^209 +
 * x^144 + x^54 + x^39 + x^14 + 1, and therefore also its repeated squares. So a byte can be removed from the front of
 * the input and XORed into five later bytes, at the distances in `FOLD_LAGS`, without changing the CRC. For the later
 * byte, this means `to[i] = from[i] ^ window[i - lag] ^ …`, where `window` holds the removed bytes. `length` is a
 * multiple of `FOLD_STEP_BYTES`. The method is known as Chorba (Sam Russell).
 */
import {
  add,
  advance,
  and,
  type Code,
  compile,
  doWhile,
  LANES,
  type Lane,
  less,
  load8,
  load32,
  set,
  shiftLeft,
  shiftRight,
  variable,
  type WasmFunction,
  whileDo,
  xor
} from "./Wasm.ts"

export const TABLE_BYTES = 16 * 1024

/**
 * The number of bytes that each power of x in the folding polynomial stands for. It makes the fold distances long
 * enough that the CPU completes a store before it loads that value again.
 */
const FOLD_SCALE = 4
const FOLD_LAGS = [144, 54, 39, 14, 0].map((exponent) => (209 - exponent) * FOLD_SCALE)
export const FOLD_LAG_MAX = Math.max(...FOLD_LAGS)
export const FOLD_STEP_BYTES = 64
/** The longest lag, rounded up to whole steps. This many bytes are left for the lookup tables. */
export const FOLD_REACH_BYTES = Math.ceil(FOLD_LAG_MAX / FOLD_STEP_BYTES) * FOLD_STEP_BYTES

/** Reflected Castagnoli polynomial. */
const POLYNOMIAL = 0x82f6_3b78

/** Fills the 16 tables in the layout that `crc` expects. */
export function fillTables(tables: Uint32Array): void {
  for (let n = 0; n < 256; n++) {
    let crc = n
    for (let bit = 0; bit < 8; bit++) crc = (crc & 1) === 0 ? crc >>> 1 : (crc >>> 1) ^ POLYNOMIAL
    tables[n] = crc
  }
  for (let n = 256; n < 4096; n++) {
    const above = tables[n - 256]!
    tables[n] = (above >>> 8) ^ tables[above & 255]!
  }
}

/** Emits the XOR of a list as a balanced tree, because short dependency chains matter more than instruction count. */
function xorAll(values: ReadonlyArray<Code>): Code {
  if (values.length === 1) return values[0]!
  const middle = values.length >> 1
  return xor(xorAll(values.slice(0, middle)), xorAll(values.slice(middle)))
}

function crcFunction(): WasmFunction {
  const [position, length, crc, end] = [variable(0), variable(1), variable(2), variable(3)]
  const word = (w: number) => variable(4 + w)
  const lookup = (w: number, k: number): Code => {
    const shifted = k === 0 ? shiftLeft(word(w), 2) : shiftRight(word(w), 8 * k - 2)
    return load32(and(shifted, 0x3fc), (15 - (4 * w + k)) * 1024)
  }
  const four = [0, 1, 2, 3]
  const body = [
    set(crc, xor(crc, -1)),
    set(end, add(position, and(length, -16))),
    whileDo(less(position, end), [
      ...four.map((w) => set(word(w), w === 0 ? xor(load32(position), crc) : load32(position, 4 * w))),
      set(crc, xorAll(four.flatMap((w) => four.map((k) => lookup(w, k))))),
      advance(position, 16)
    ]),
    set(end, add(position, and(length, 15))),
    whileDo(less(position, end), [
      set(crc, xor(load32(shiftLeft(and(xor(crc, load8(position)), 255), 2)), shiftRight(crc, 8))),
      advance(position, 1)
    ])
  ]
  return { parameters: 3, locals: 5, body, result: xor(crc, -1) }
}

function foldFunction(lane: Lane): WasmFunction {
  const [from, window, to, length] = [variable(0), variable(1), variable(2), variable(3)]
  const step = Array.from({ length: FOLD_STEP_BYTES / lane.bytes }, (_, i) => {
    const at = i * lane.bytes
    const folded = FOLD_LAGS.map((lag) => lane.load(window, FOLD_REACH_BYTES - lag + at))
    return lane.store(to, at, folded.reduce(lane.xor, lane.load(from, at)))
  })
  const pointers = [from, window, to].map((pointer) => advance(pointer, FOLD_STEP_BYTES))
  const body = [
    // Move the window pointer back first, because a load instruction cannot have a negative offset.
    advance(window, -FOLD_REACH_BYTES),
    doWhile([...step, ...pointers, advance(length, -FOLD_STEP_BYTES)], length)
  ]
  return { parameters: 4, locals: 0, body, result: 0 }
}

/** Returns the module. `vectors` gives undefined on CPUs on which WebAssembly has no SIMD support. */
export const compileCrc = (lanes: keyof typeof LANES): object | undefined =>
  compile({ crc: crcFunction(), fold: foldFunction(LANES[lanes]) })
