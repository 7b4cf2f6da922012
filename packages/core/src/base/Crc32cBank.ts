/**
 * A CRC bank: one instance of the WebAssembly module in `Crc32cModule.ts`, with its own memory. It can checksum a range
 * of any length. The memory layout is:
 *
 * ```
 * | tables | last folded bytes | window | regions, starting at OWN_BYTES …
 * ```
 * Long input is first shortened by folding, which XORs its leading bytes into later bytes without changing the CRC.
 * Folding works in the window, a buffer that stays in the CPU's L1 cache. Only the remaining tail goes through the
 * lookup tables. The input is never modified.
 */
import { compileCrc, FOLD_LAG_MAX, FOLD_REACH_BYTES, FOLD_STEP_BYTES, fillTables, TABLE_BYTES } from "./Crc32cModule.ts"
import { instantiate } from "./Wasm.ts"

interface Exports {
  readonly crc: (position: number, length: number, crc: number) => number
  readonly fold: (from: number, window: number, to: number, length: number) => void
}

export const BANK_BYTES = 16 * 1024 * 1024
export const WINDOW_BYTES = 16 * 1024
const FOLDED = TABLE_BYTES
const WINDOW = FOLDED + FOLD_REACH_BYTES
export const OWN_BYTES = WINDOW + WINDOW_BYTES
/** For input shorter than this, the lookup tables alone are faster. */
export const FOLDED_BYTES_MIN = 2 * FOLD_REACH_BYTES

const fastestModule = compileCrc("vectors") ?? compileCrc("words")!

export class CrcBank {
  readonly buffer: ArrayBuffer
  readonly #memory: Uint8Array
  readonly #view: DataView
  readonly #tables: Exports["crc"]
  readonly #fold: Exports["fold"]

  constructor(module = fastestModule) {
    const { exports, buffer } = instantiate<Exports>(module, BANK_BYTES)
    this.buffer = buffer
    this.#memory = new Uint8Array(buffer)
    this.#view = new DataView(buffer)
    this.#tables = exports.crc
    this.#fold = exports.fold
    fillTables(new Uint32Array(buffer, 0, TABLE_BYTES / 4))
  }

  /** Computes the CRC of a range. `isInBank` is true if `bytes` is a view of `buffer`. */
  crc(bytes: Uint8Array, start: number, end: number, seed: number, isInBank: boolean): number {
    if (end - start >= FOLDED_BYTES_MIN) return this.#long(bytes, start, end, seed, isInBank)
    return (
      this.#tables(isInBank ? bytes.byteOffset + start : this.#copy(bytes, start, end, WINDOW), end - start, seed) >>> 0
    )
  }

  #long(bytes: Uint8Array, start: number, end: number, seed: number, isInBank: boolean): number {
    const memory = this.#memory
    const rest = end - FOLD_REACH_BYTES - ((end - start) % FOLD_STEP_BYTES)
    memory.fill(0, FOLDED, WINDOW)
    // XOR the running CRC into the first four input bytes, by storing it where only the longest fold distance
    // (`FOLD_LAG_MAX`) carries it to those bytes.
    this.#view.setInt32(WINDOW - FOLD_LAG_MAX, ~seed, true)
    for (let pos = start; pos < rest; pos += WINDOW_BYTES) {
      const length = Math.min(WINDOW_BYTES, rest - pos)
      this.#fold(
        isInBank ? bytes.byteOffset + pos : this.#copy(bytes, pos, pos + length, WINDOW),
        WINDOW,
        WINDOW,
        length
      )
      memory.copyWithin(FOLDED, FOLDED + length, WINDOW + length)
    }
    // XOR the folded bytes into the tail. The window is zeroed so that the tail itself is not folded any further.
    memory.fill(0, WINDOW, WINDOW + FOLD_REACH_BYTES)
    const last = this.#copy(bytes, rest, end, WINDOW + FOLD_REACH_BYTES)
    this.#fold(last, WINDOW, last, FOLD_REACH_BYTES)
    return this.#tables(last, end - rest, ~0) >>> 0
  }

  #copy(bytes: Uint8Array, start: number, end: number, to: number): number {
    this.#memory.set(start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end), to)
    return to
  }
}
