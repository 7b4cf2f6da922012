/**
 * The block decoders of LZ4 and snappy, in WebAssembly. Both formats alternate between literals, which are copied from
 * the input, and matches, which repeat earlier output.
 *
 * Most copies are a few bytes long, and a loop that stops at the exact byte spends its time on mispredicted branches. So
 * the decoders copy whole steps, and the next copy overwrites the excess. They may also read a few bytes beyond the
 * input before they notice that it has ended. The memory has spare space for both:
 *
 * ```
 * | output | spare | input | spare |
 * ```
 */
import {
  add,
  advance,
  and,
  atLeast,
  breakIf,
  type Code,
  compile,
  doWhile,
  equal,
  greater,
  instantiate,
  LANES,
  type Lane,
  less,
  load8,
  load16,
  load32,
  loop,
  or,
  returnIf,
  set,
  shiftLeft,
  shiftRight,
  store8,
  subtract,
  type Variable,
  variable,
  type WasmFunction,
  when,
  whileDo
} from "../base/Wasm.ts"

export const MALFORMED = -1
export const OUTPUT_FULL = -2
export const LZ4_MATCH_BYTES_MIN = 4
/** The format requires a block that has a match to end with this many literals. */
export const LZ4_LAST_LITERALS_MIN = 5

const STEP_BYTES = 16
/** Enough for a batch of the clients' default size, even in one LZ4 block of the largest size. */
const SHARED_BYTES = 6 * 1024 * 1024

const pos = variable(0)
const end = variable(1)
const first = variable(2)
const at = variable(3)
const stop = variable(4)
const token = variable(5)
const length = variable(6)
const offset = variable(7)
const from = variable(8)
const copyEnd = variable(9)

const readByte = (into: Variable): Code => [...set(into, load8(pos)), ...advance(pos, 1)]

/** Copies at least `bytes` bytes. If the ranges overlap, they must be at least one lane apart. */
const copy = (lane: Lane, to: Code, source: Code, bytes: number): Code =>
  Array.from({ length: Math.ceil(bytes / lane.bytes) }, (_, i) =>
    lane.store(to, i * lane.bytes, lane.load(source, i * lane.bytes))
  ).flat()

const copySteps = doWhile(
  [copy(LANES.words, at, from, STEP_BYTES), advance(from, STEP_BYTES), advance(at, STEP_BYTES)],
  less(at, copyEnd)
)
const copyBytes = doWhile([store8(at, 0, load8(from)), advance(from, 1), advance(at, 1)], less(at, copyEnd))
const reserve = [returnIf(greater(length, subtract(stop, at)), OUTPUT_FULL), set(copyEnd, add(at, length))]

const copyLiterals: ReadonlyArray<Code> = [
  returnIf(or(greater(pos, end), greater(length, subtract(end, pos))), MALFORMED),
  ...reserve,
  set(from, pos),
  copySteps,
  set(at, copyEnd),
  advance(pos, length)
]

const copyMatch: ReadonlyArray<Code> = [
  // An offset of 0 wraps around to the largest value.
  returnIf(or(greater(pos, end), atLeast(subtract(offset, 1), subtract(at, first))), MALFORMED),
  ...reserve,
  set(from, subtract(at, offset)),
  when(atLeast(offset, 8), [copySteps], [copyBytes]),
  set(at, copyEnd)
]

/** An LZ4 length of 15 continues in the following bytes, up to the first one below 255. */
const lz4Length = (nibble: Code): ReadonlyArray<Code> => [
  set(length, nibble),
  when(equal(length, 15), [
    doWhile([returnIf(atLeast(pos, end), MALFORMED), readByte(from), advance(length, from)], equal(from, 255))
  ])
]

/**
 * Decodes the most frequent sequences, whose lengths fit in their token, with copies of a fixed size. It stops before
 * any other or invalid sequence, and near the end of the input or output.
 */
const lz4ShortSequences = (lane: Lane): Code =>
  loop([
    breakIf(greater(add(pos, 2 * STEP_BYTES), end)),
    breakIf(greater(add(at, 3 * STEP_BYTES), stop)),
    set(token, load8(pos)),
    set(length, and(token, 15)),
    breakIf(atLeast(token, 0xf0)),
    breakIf(equal(length, 15)),
    set(from, add(pos, shiftRight(token, 4))),
    set(copyEnd, add(at, shiftRight(token, 4))),
    set(offset, load16(from, 1)),
    breakIf(less(offset, lane.bytes)),
    breakIf(greater(offset, subtract(copyEnd, first))),
    copy(lane, at, add(pos, 1), 14),
    copy(lane, copyEnd, subtract(copyEnd, offset), 14 + LZ4_MATCH_BYTES_MIN),
    set(pos, add(from, 3)),
    set(at, add(copyEnd, add(length, LZ4_MATCH_BYTES_MIN)))
  ])

const lz4 = (lane: Lane): WasmFunction => ({
  parameters: 5,
  locals: 5,
  body: [
    whileDo(less(pos, end), [
      lz4ShortSequences(lane),
      readByte(token),
      ...lz4Length(shiftRight(token, 4)),
      ...copyLiterals,
      when(equal(pos, end), [store8(at, 0, less(length, LZ4_LAST_LITERALS_MIN)), returnIf(equal(pos, end), at)]),
      set(offset, load16(pos)),
      advance(pos, 2),
      ...lz4Length(and(token, 15)),
      advance(length, LZ4_MATCH_BYTES_MIN),
      ...copyMatch
    ])
  ],
  // A block must end with literals, so a block that is empty or ends with a match is truncated.
  result: MALFORMED
})

const snappy = (): WasmFunction => {
  /** Reads a little-endian number of `count` bytes, from 1 to 4. */
  const readNumber = (into: Variable, count: Code): ReadonlyArray<Code> => [
    set(from, count),
    set(into, and(load32(pos), shiftRight(-1, subtract(32, shiftLeft(from, 3))))),
    advance(pos, from)
  ]
  const literals = [
    when(atLeast(length, 60), [...readNumber(length, subtract(length, 59)), returnIf(equal(length, -1), MALFORMED)]),
    advance(length, 1),
    ...copyLiterals
  ]
  const nearMatch = [
    readByte(offset),
    set(offset, or(offset, shiftLeft(shiftRight(token, 5), 8))),
    set(length, add(and(length, 7), 4))
  ]
  const farMatch = [...readNumber(offset, add(shiftLeft(and(token, 1), 1), 2)), advance(length, 1)]
  const match = [when(and(token, 2), farMatch, nearMatch), ...copyMatch]
  const element = [readByte(token), set(length, shiftRight(token, 2)), when(and(token, 3), match, literals)]
  return { parameters: 5, locals: 5, body: [whileDo(less(pos, end), element)], result: at }
}

/**
 * Decodes the block in `memory[pos, end)` to `memory[at, stop)`. Matches may refer back as far as `first`. Returns the
 * position after the output, `MALFORMED` or `OUTPUT_FULL`.
 */
type DecodeBlock = (pos: number, end: number, first: number, at: number, stop: number) => number

export interface Decoders {
  /** Sets the byte after the output to 1 if the block ends with fewer than `LZ4_LAST_LITERALS_MIN` literals, or else to 0. */
  readonly lz4: DecodeBlock
  readonly snappy: DecodeBlock
  /** The output starts at position 0. */
  readonly memory: Uint8Array
}

/** `vectors` gives undefined on CPUs on which WebAssembly has no SIMD support. */
export const compileDecoders = (lanes: keyof typeof LANES): object | undefined =>
  compile({ lz4: lz4(LANES[lanes]), snappy: snappy() })

let module: object | undefined
let shared: Decoders | undefined

function makeDecoders(bytes: number): Decoders {
  module ??= compileDecoders("vectors") ?? compileDecoders("words")!
  const { exports, buffer } = instantiate<Omit<Decoders, "memory">>(module, bytes)
  return { ...exports, memory: new Uint8Array(buffer) }
}

/**
 * Returns decoders whose memory has space for `outputBytes`, and a copy of `input` at `inputAt`. The next call reuses
 * that memory, unless it is large.
 */
export function decodersFor(input: Uint8Array, outputBytes: number): Decoders & { readonly inputAt: number } {
  const inputAt = outputBytes + 2 * STEP_BYTES
  const bytes = inputAt + input.length + STEP_BYTES
  shared ??= makeDecoders(SHARED_BYTES)
  const decoders = bytes <= SHARED_BYTES ? shared : makeDecoders(bytes)
  decoders.memory.set(input, inputAt)
  return { ...decoders, inputAt }
}
