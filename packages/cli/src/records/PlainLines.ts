/** Copies keys and values straight from a batch into a buffer for stdout, without an object per record. */
import type { RecordReader } from "@chronik-effect/core/record/Records.ts"
import type { OutputFormat } from "./RecordOutput.ts"

const BYTES_FIRST = 64 * 1024

export class PlainLines {
  /** The number of bytes in the buffer. Lower it to discard the last ones. */
  length = 0
  #bytes = new Uint8Array(BYTES_FIRST)
  readonly #separator: Uint8Array | undefined
  readonly #delimiter: Uint8Array

  constructor({ keySeparator, delimiter }: Pick<OutputFormat, "keySeparator" | "delimiter">) {
    this.#separator = keySeparator === undefined ? undefined : Buffer.from(keySeparator)
    this.#delimiter = Buffer.from(delimiter)
  }

  /** Adds the reader's current record. */
  add({ bytes, keyStart, keyLength, valueStart, valueLength, sizeInBytes }: RecordReader): void {
    const separator = this.#separator
    const needed = this.length + sizeInBytes + (separator?.length ?? 0) + this.#delimiter.length
    if (needed > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(needed, 2 * this.#bytes.length))
      larger.set(this.#bytes.subarray(0, this.length))
      this.#bytes = larger
    }
    if (separator !== undefined) {
      this.#copy(bytes, keyStart, keyLength)
      this.#copy(separator, 0, separator.length)
    }
    this.#copy(bytes, valueStart, valueLength)
    this.#copy(this.#delimiter, 0, this.#delimiter.length)
  }

  /** Empties the buffer. The result is valid until the next `add`. */
  take(): Uint8Array {
    const lines = this.#bytes.subarray(0, this.length)
    this.length = 0
    return lines
  }

  /** A length of -1 stands for null. */
  #copy(source: Uint8Array, start: number, length: number): void {
    if (length <= 0) return
    const [target, at] = [this.#bytes, this.length]
    // A view costs more than a short loop.
    if (length > 32) target.set(new Uint8Array(source.buffer, source.byteOffset + start, length), at)
    else for (let i = 0; i < length; i++) target[at + i] = source[start + i]!
    this.length = at + length
  }
}
