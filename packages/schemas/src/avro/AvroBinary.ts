/**
 * The primitives of Avro's binary encoding: zig-zag varints, little-endian floats, and bytes after their length.
 * The reader checks every length against the remaining input before it allocates anything.
 */
import type { Walk } from "./AvroValues.ts"

/** The size of an encoded record. A small input can expand through defaults and large fixed types. */
const ENCODED_BYTES_MAX = 64 * 1024 * 1024
const WRONG_SCHEMA = "The record is damaged, or was written with another schema"

const NO_BYTES = new Uint8Array(0)
const utf8Decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })
const scratch = new DataView(new ArrayBuffer(8))
const scratchBytes = new Uint8Array(scratch.buffer)

export class BinaryReader {
  private readonly bytes: Uint8Array
  private readonly walk: Walk
  private at = 0

  constructor(bytes: Uint8Array, walk: Walk) {
    this.bytes = bytes
    this.walk = walk
  }

  malformed(reason: string): never {
    return this.walk.fail(`${reason} (at byte ${this.at} of ${this.bytes.length}). ${WRONG_SCHEMA}`)
  }

  end(): void {
    if (this.at < this.bytes.length) this.malformed("the payload continues after the end of the value")
  }

  byte(): number {
    const byte = this.bytes[this.at] ?? this.malformed("the payload ends too early")
    this.at++
    return byte
  }

  /** Returns a `number` if the varint has at most seven bytes, which is much faster than a `bigint`. */
  long(): number | bigint {
    let small = 0
    for (let unit = 1; unit < 2 ** 49; unit *= 128) {
      const byte = this.byte()
      small += (byte & 0x7f) * unit
      if (byte < 0x80) return small % 2 === 0 ? small / 2 : -(small + 1) / 2
    }
    let large = BigInt(small)
    for (let shift = 49n; ; shift += 7n) {
      const byte = this.byte()
      if (shift === 63n && byte > 1) this.malformed("an integer has more than 64 bits")
      large |= BigInt(byte & 0x7f) << shift
      if (byte < 0x80) return (large >> 1n) ^ -(large & 1n)
    }
  }

  int(): number {
    const value = Number(this.long())
    return value === (value | 0) ? value : this.malformed("an int has more than 32 bits")
  }

  float(size: 4 | 8): number {
    for (let i = 0; i < size; i++) scratchBytes[i] = this.byte()
    return size === 4 ? scratch.getFloat32(0, true) : scratch.getFloat64(0, true)
  }

  fixed(size: number): Uint8Array {
    if (size === 0) return NO_BYTES
    if (size < 0 || size > this.bytes.length - this.at) this.malformed(`a length of ${size} does not fit the payload`)
    this.at += size
    return this.bytes.subarray(this.at - size, this.at)
  }

  sized(): Uint8Array {
    return this.fixed(Number(this.long()))
  }

  string(): string {
    const bytes = this.sized()
    if (bytes.length === 0) return ""
    try {
      return utf8Decoder.decode(bytes)
    } catch {
      return this.malformed("a string is not valid UTF-8")
    }
  }

  /** Returns the number of items in the next block of an array or a map. The last block has none. */
  blockCount(): number {
    const count = Number(this.long())
    // A negative count is followed by the block's size, which only a reader that skips the block needs.
    if (count < 0) this.long()
    return Math.abs(count)
  }
}

export class BinaryWriter {
  private readonly walk: Walk
  private bytes = new Uint8Array(64)
  private at = 0

  constructor(walk: Walk) {
    this.walk = walk
  }

  result(): Uint8Array {
    return this.bytes.slice(0, this.at)
  }

  /** Makes room for `size` more bytes, and returns their offset. It may replace `this.bytes`. */
  private claim(size: number): number {
    const start = this.at
    this.at += size
    if (this.at > this.bytes.length) {
      if (this.at > ENCODED_BYTES_MAX) this.walk.fail(`the record would have more than ${ENCODED_BYTES_MAX} bytes`)
      const larger = new Uint8Array(Math.min(2 * this.at, ENCODED_BYTES_MAX))
      larger.set(this.bytes)
      this.bytes = larger
    }
    return start
  }

  byte(value: number): void {
    const start = this.claim(1)
    this.bytes[start] = value
  }

  repeat(value: number, count: number): void {
    const start = this.claim(count)
    this.bytes.fill(value, start, this.at)
  }

  fixed(bytes: Uint8Array): void {
    const start = this.claim(bytes.length)
    this.bytes.set(bytes, start)
  }

  sized(bytes: Uint8Array): void {
    this.long(bytes.length)
    this.fixed(bytes)
  }

  /** A `number` must fit in 32 bits. */
  long(value: number | bigint): void {
    if (typeof value === "number") {
      let rest = ((value << 1) ^ (value >> 31)) >>> 0
      for (; rest > 0x7f; rest >>>= 7) this.byte((rest & 0x7f) | 0x80)
      this.byte(rest)
    } else {
      let rest = (value << 1n) ^ (value >> 63n)
      for (; rest > 0x7fn; rest >>= 7n) this.byte(Number(rest & 0x7fn) | 0x80)
      this.byte(Number(rest))
    }
  }

  float(value: number, size: 4 | 8): void {
    if (size === 4) scratch.setFloat32(0, value, true)
    else scratch.setFloat64(0, value, true)
    for (let i = 0; i < size; i++) this.byte(scratchBytes[i]!)
  }
}
