/**
 * Assembles the WebAssembly module for `Crc32c.ts`, which computes CRC-32C with sixteen lookup tables ("slicing by
 * 16").
 *
 * The module is small enough to be written out as instructions here, so there is no binary blob and no build step. It
 * exports `memory` (fixed in size, because growing would detach every view of it) and `crc(position, length, crc) →
 * crc`, which continues from a finalized CRC (0 for the first call). The sixteen tables of 256 words start at address
 * 0, and `fillTables` fills them before the first call.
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

export const TABLE_BYTES = 16 * 1024
const PAGE_BYTES = 65_536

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

type Code = ReadonlyArray<number>

const POSITION = 0
const LENGTH = 1
const CRC = 2
const END = 3
const WORD = 4

const I32 = 0x7f
const VOID = 0x40
const AND: Code = [0x71]
const XOR: Code = [0x73]
const SHL: Code = [0x74]
const SHR: Code = [0x76]
const ADD: Code = [0x6a]
const LESS: Code = [0x49]
const NOT_LESS: Code = [0x4f]

const local = (index: number): Code => [0x20, index]
const assign = (index: number, ...value: ReadonlyArray<Code>): Code => [...value.flat(), 0x21, index]
const constant = (value: number): Code => [0x41, ...signed(value)]
const loadWord = (offset: number): Code => [0x28, 2, ...unsigned(offset)]
const loadByte: Code = [0x2d, 0, 0]
const breakIf = (depth: number): Code => [0x0d, depth]
const block = (...body: ReadonlyArray<Code>): Code => [0x02, VOID, ...body.flat(), 0x0b]
const loop = (...body: ReadonlyArray<Code>): Code => [0x03, VOID, ...body.flat(), 0x0b]

function unsigned(value: number): Code {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...unsigned(value >>> 7)]
}

function signed(value: number): Code {
  return value >= -64 && value < 64 ? [value & 0x7f] : [(value & 0x7f) | 0x80, ...signed(value >> 7)]
}

/** Emits the table lookup for byte `k` of word `w`. */
function lookup(w: number, k: number): Code {
  const shift = k === 0 ? [...constant(2), ...SHL] : [...constant(8 * k - 2), ...SHR]
  return [...local(WORD + w), ...shift, ...constant(0x3fc), ...AND, ...loadWord((15 - (4 * w + k)) * 1024)]
}

/** Emits the XOR of a list as a balanced tree, because short dependency chains matter more than instruction count. */
function xorAll(values: ReadonlyArray<Code>): Code {
  if (values.length === 1) return values[0]!
  const middle = values.length >> 1
  return [...xorAll(values.slice(0, middle)), ...xorAll(values.slice(middle)), ...XOR]
}

function crcBody(): Code {
  const invert = assign(CRC, local(CRC), constant(-1), XOR)
  const endAfter = (mask: number) => assign(END, local(POSITION), local(LENGTH), constant(mask), AND, ADD)
  const done = [...local(POSITION), ...local(END), ...NOT_LESS, ...breakIf(1)]
  const advance = (bytes: number) => [
    ...assign(POSITION, local(POSITION), constant(bytes), ADD),
    ...local(POSITION),
    ...local(END),
    ...LESS,
    ...breakIf(0)
  ]
  const words = [0, 1, 2, 3]
  const sixteen = [
    ...assign(WORD, local(POSITION), loadWord(0), local(CRC), XOR),
    ...words.slice(1).flatMap((w) => assign(WORD + w, local(POSITION), loadWord(4 * w))),
    ...assign(CRC, xorAll(words.flatMap((w) => [0, 1, 2, 3].map((k) => lookup(w, k)))))
  ]
  const one = assign(
    CRC,
    [
      ...local(CRC),
      ...local(POSITION),
      ...loadByte,
      ...XOR,
      ...constant(255),
      ...AND,
      ...constant(2),
      ...SHL,
      ...loadWord(0)
    ],
    [...local(CRC), ...constant(8), ...SHR],
    XOR
  )
  // `done` is the first check in each loop and exits the enclosing block, so the body never runs for an empty range.
  return [
    ...invert,
    ...endAfter(-16),
    ...block(loop(done, sixteen, advance(16))),
    ...endAfter(15),
    ...block(loop(done, one, advance(1))),
    ...invert,
    ...local(CRC),
    0x0b
  ]
}

/** The unit that is loaded, XORed and stored in one instruction. */
interface Lane {
  readonly bytes: number
  readonly load: Code
  readonly xor: Code
  readonly store: Code
}

const LANES = {
  vectors: { bytes: 16, load: [0xfd, 0x00], xor: [0xfd, 0x51], store: [0xfd, 0x0b] },
  words: { bytes: 8, load: [0x29], xor: [0x85], store: [0x37] }
} satisfies Record<string, Lane>

function foldBody(lane: Lane): Code {
  const [from, window, to, length] = [0, 1, 2, 3]
  const add = (index: number, bytes: number) => assign(index, local(index), constant(bytes), ADD)
  const load = (index: number, offset: number) => [...local(index), ...lane.load, 0, ...unsigned(offset)]
  const one = (at: number): Code => [
    ...local(to),
    ...load(from, at),
    ...FOLD_LAGS.flatMap((lag) => [...load(window, FOLD_REACH_BYTES - lag + at), ...lane.xor]),
    ...[...lane.store, 0, ...unsigned(at)]
  ]
  const step = Array.from({ length: FOLD_STEP_BYTES / lane.bytes }, (_, i) => one(i * lane.bytes))
  const advance = [from, window, to].map((index) => add(index, FOLD_STEP_BYTES))
  return [
    // Move the window pointer back first, because a load instruction cannot have a negative offset.
    ...add(window, -FOLD_REACH_BYTES),
    ...loop(...step, ...advance, add(length, -FOLD_STEP_BYTES), local(length), breakIf(0)),
    0x0b
  ]
}

const section = (id: number, content: Code): Code => [id, ...unsigned(content.length), ...content]
const name = (text: string): Code => [text.length, ...Array.from(text, (character) => character.charCodeAt(0))]

/** Returns the module's binary. Pass `words` for CPUs on which WebAssembly has no SIMD support. */
export function assembleModule(memoryBytes: number, lanes: keyof typeof LANES = "vectors"): Uint8Array<ArrayBuffer> {
  const pages = unsigned(memoryBytes / PAGE_BYTES)
  const bodies = [
    [1, 5, I32, ...crcBody()],
    [0, ...foldBody(LANES[lanes])]
  ]
  return Uint8Array.from([
    ...[0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00],
    ...section(1, [2, ...[0x60, 3, I32, I32, I32, 1, I32], ...[0x60, 4, I32, I32, I32, I32, 0]]),
    ...section(3, [2, 0, 1]),
    ...section(5, [1, 1, ...pages, ...pages]),
    ...section(7, [3, ...name("memory"), 2, 0, ...name("crc"), 0, 0, ...name("fold"), 0, 1]),
    ...section(10, [2, ...bodies.flatMap((code) => [...unsigned(code.length), ...code])])
  ])
}
