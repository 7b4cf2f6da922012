/**
 * One instance of `Crc32cModule.ts` with its memory, and how a range of any length goes through it.
 *
 * ```
 * | tables | what was folded last | window | regions, from OWN_BYTES on …
 * ```
 * Long data is folded through the window, which stays in the processor's first cache; the tables see only its end. The data
 * itself is never changed.
 */
import {
  assembleModule,
  FOLD_LAG_MAX,
  FOLD_REACH_BYTES,
  FOLD_STEP_BYTES,
  fillTables,
  TABLE_BYTES
} from "./Crc32cModule.ts"

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer }
  readonly crc: (position: number, length: number, crc: number) => number
  readonly fold: (from: number, window: number, to: number, length: number) => void
}

/** The part of the host's global that is used here: the compiler's own types for it come only with the DOM. */
declare const WebAssembly: {
  readonly validate: (bytes: Uint8Array<ArrayBuffer>) => boolean
  readonly Module: new (bytes: Uint8Array<ArrayBuffer>) => object
  readonly Instance: new (module: object) => { readonly exports: Exports }
}

export const BANK_BYTES = 16 * 1024 * 1024
export const WINDOW_BYTES = 16 * 1024
const FOLDED = TABLE_BYTES
const WINDOW = FOLDED + FOLD_REACH_BYTES
export const OWN_BYTES = WINDOW + WINDOW_BYTES
/** Below this the tables alone are quicker. */
export const FOLDED_BYTES_MIN = 2 * FOLD_REACH_BYTES

const withVectors = assembleModule(BANK_BYTES)
const quickest = new WebAssembly.Module(
  WebAssembly.validate(withVectors) ? withVectors : assembleModule(BANK_BYTES, "words")
)

export class CrcBank {
  readonly buffer: ArrayBuffer
  readonly #memory: Uint8Array
  readonly #view: DataView
  readonly #tables: Exports["crc"]
  readonly #fold: Exports["fold"]

  constructor(module = quickest) {
    const { memory, crc, fold } = new WebAssembly.Instance(module).exports
    this.buffer = memory.buffer
    this.#memory = new Uint8Array(memory.buffer)
    this.#view = new DataView(memory.buffer)
    this.#tables = crc
    this.#fold = fold
    fillTables(new Uint32Array(memory.buffer, 0, TABLE_BYTES / 4))
  }

  /** `isHere`: `bytes` is a view of `buffer`. */
  crc(bytes: Uint8Array, start: number, end: number, seed: number, isHere: boolean): number {
    if (end - start >= FOLDED_BYTES_MIN) return this.#long(bytes, start, end, seed, isHere)
    return (
      this.#tables(isHere ? bytes.byteOffset + start : this.#copy(bytes, start, end, WINDOW), end - start, seed) >>> 0
    )
  }

  #long(bytes: Uint8Array, start: number, end: number, seed: number, isHere: boolean): number {
    const memory = this.#memory
    const rest = end - FOLD_REACH_BYTES - ((end - start) % FOLD_STEP_BYTES)
    memory.fill(0, FOLDED, WINDOW)
    // The CRC so far belongs into the first four bytes: the longest lag, and no other, takes it there.
    this.#view.setInt32(WINDOW - FOLD_LAG_MAX, ~seed, true)
    for (let pos = start; pos < rest; pos += WINDOW_BYTES) {
      const length = Math.min(WINDOW_BYTES, rest - pos)
      this.#fold(isHere ? bytes.byteOffset + pos : this.#copy(bytes, pos, pos + length, WINDOW), WINDOW, WINDOW, length)
      memory.copyWithin(FOLDED, FOLDED + length, WINDOW + length)
    }
    // The rest takes what was folded, and gives nothing on.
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
