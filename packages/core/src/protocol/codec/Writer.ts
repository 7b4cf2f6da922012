/**
 * A writer that encodes Kafka's big-endian primitive types, one message at a time.
 *
 * Small values go into a chunk of memory that is filled from front to back, and only `rewind` reuses it. So the parts
 * that `finish` returns stay valid while the writer continues with the next message. `records` are never copied: they
 * become external slices between the parts, and their owner must keep them unchanged until the parts have been sent.
 *
 * A value that does not fit its type is a bug in the caller and fails an assertion.
 */
import { assert } from "../../base/Assert.ts"
import { uuidToBytes } from "../../base/Uuid.ts"
import { RecordSlices } from "./RecordSlices.ts"

const CHUNK_BYTES = 64 * 1024
/**
 * If a chunk has less space left than this, the next message starts in a new chunk. That avoids moving the message as
 * it grows.
 */
const CHUNK_REST_BYTES = 512
/** A chunk that has grown beyond this size is filled only once, so that one large message does not keep its memory. */
const REUSED_BYTES_MAX = 1024 * 1024
const SHORT_TEXT_MAX = 64
const STRING_BYTES_MAX = 32767

const utf8 = new TextEncoder()

/** A cache of encoded UUIDs, because the same topic ids are written again and again. */
const uuidSlots: Array<string> = new Array(256).fill("")
const uuidBytes = new Uint8Array(256 * 16)

const utf8Length = (text: string): number => {
  let length = text.length
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i)
    if (unit < 0x80) continue
    if (unit < 0x800) length += 1
    else {
      length += 2
      const next = unit >= 0xd800 && unit < 0xdc00 ? text.charCodeAt(i + 1) : 0
      if (next >= 0xdc00 && next < 0xe000) i++
    }
  }
  return length
}

const unsignedVarintLength = (value: number): number =>
  value < 0x80 ? 1 : value < 0x4000 ? 2 : value < 0x200000 ? 3 : value < 0x10000000 ? 4 : 5

export class Writer {
  private bytes: Uint8Array
  private start = 0
  private pos = 0
  private external: Array<Uint8Array> = []
  /** The position of each external slice, relative to `start`. Invariant: ascending, and parallel to `external`. */
  private splitPoints: Array<number> = []
  private externalBytes = 0

  constructor(chunkBytes = CHUNK_BYTES) {
    this.bytes = new Uint8Array(chunkBytes)
  }

  /** The size of the current message in bytes, including external slices. */
  get length(): number {
    return this.pos - this.start + this.externalBytes
  }

  /** Discards the unfinished message. */
  reset(): this {
    this.pos = this.start
    if (this.external.length === 0) return this
    this.external = []
    this.splitPoints = []
    this.externalBytes = 0
    return this
  }

  /**
   * Lets the next message overwrite the earlier ones, unless the chunk is very large. Call it between messages, once
   * none of their parts is in use.
   */
  rewind(): void {
    assert(this.length === 0, "a writer must not be rewound in the middle of a message")
    if (this.bytes.length <= REUSED_BYTES_MAX) this.start = this.pos = 0
  }

  /** Returns the message as a list of parts, and prepares the writer for the next message. */
  finish(): Array<Uint8Array> {
    const { bytes, start, splitPoints, external } = this
    const parts: Array<Uint8Array> = external.length === 0 ? [bytes.subarray(start, this.pos)] : []
    if (external.length > 0) {
      let from = start
      for (let i = 0; i < external.length; i++) {
        const splitPoint = start + splitPoints[i]!
        if (splitPoint > from) parts.push(bytes.subarray(from, splitPoint))
        parts.push(external[i]!)
        from = splitPoint
      }
      if (this.pos > from) parts.push(bytes.subarray(from, this.pos))
    }
    this.start = this.pos
    if (bytes.length - this.start < CHUNK_REST_BYTES) {
      this.bytes = new Uint8Array(CHUNK_BYTES)
      this.start = 0
    }
    this.reset()
    return parts
  }

  /** Returns the message as one array. Copies if there are external slices. */
  finishBytes(): Uint8Array {
    const length = this.length
    const parts = this.finish()
    if (parts.length === 1) return parts[0]!
    const whole = new Uint8Array(length)
    let at = 0
    for (const part of parts) {
      whole.set(part, at)
      at += part.length
    }
    return whole
  }

  bool(value: boolean): void {
    const p = this.reserve(1)
    this.bytes[p] = value ? 1 : 0
  }

  int8(value: number): void {
    assert((value << 24) >> 24 === value, "an int8 field must hold an 8-bit integer")
    const p = this.reserve(1)
    this.bytes[p] = value
  }

  int16(value: number): void {
    assert((value << 16) >> 16 === value, "an int16 field must hold a 16-bit integer")
    const p = this.reserve(2)
    this.bytes[p] = value >> 8
    this.bytes[p + 1] = value
  }

  uint16(value: number): void {
    assert((value & 0xffff) === value, "a uint16 field must hold an unsigned 16-bit integer")
    const p = this.reserve(2)
    this.bytes[p] = value >> 8
    this.bytes[p + 1] = value
  }

  int32(value: number): void {
    assert((value | 0) === value, "an int32 field must hold a 32-bit integer")
    this.putInt32(this.reserve(4), value)
  }

  uint32(value: number): void {
    assert(value >>> 0 === value, "a uint32 field must hold an unsigned 32-bit integer")
    this.putInt32(this.reserve(4), value)
  }

  /** Writes an int64. Also accepts a bigint, although it is typed as a number: see `Reader.int64`. */
  int64(value: number): void {
    const p = this.reserve(8)
    if (typeof value === "number") {
      assert(Number.isSafeInteger(value), "an int64 given as a number must be a safe integer; use a bigint beyond 2^53")
      const high = Math.floor(value / 4294967296)
      this.putInt32(p, high)
      this.putInt32(p + 4, value - high * 4294967296)
    } else {
      const wide = value as unknown as bigint
      assert(typeof wide === "bigint" && BigInt.asIntN(64, wide) === wide, "an int64 field must hold a 64-bit integer")
      this.putInt32(p, Number(wide >> 32n))
      this.putInt32(p + 4, Number(wide & 0xffffffffn))
    }
  }

  float64(value: number): void {
    const p = this.reserve(8)
    new DataView(this.bytes.buffer, this.bytes.byteOffset + p, 8).setFloat64(0, value)
  }

  uuid(value: string): void {
    const p = this.reserve(16)
    const slot = (Math.imul(value.charCodeAt(3), 31) + Math.imul(value.charCodeAt(12), 7) + value.charCodeAt(19)) & 255
    const at = slot * 16
    if (uuidSlots[slot] !== value) {
      uuidToBytes(value, uuidBytes, at)
      uuidSlots[slot] = value
    }
    const bytes = this.bytes
    for (let i = 0; i < 16; i++) bytes[p + i] = uuidBytes[at + i]!
  }

  unsignedVarint(value: number): void {
    const p = this.reserve(5)
    this.pos = this.putUnsignedVarint(p, value)
  }

  string(value: string): void {
    if (value.length <= SHORT_TEXT_MAX) {
      const p = this.reserve(2 + value.length)
      if (this.putAscii(value, p + 2)) {
        this.bytes[p] = 0
        this.bytes[p + 1] = value.length
        return
      }
      this.pos = p
    }
    const length = utf8Length(value)
    assert(length <= STRING_BYTES_MAX, "a non-compact string can be at most 32767 bytes")
    this.int16(length)
    this.utf8(value, length)
  }

  nullableString(value: string | null): void {
    if (value === null) this.int16(-1)
    else this.string(value)
  }

  compactString(value: string): void {
    if (value.length <= SHORT_TEXT_MAX) {
      const p = this.reserve(1 + value.length)
      if (this.putAscii(value, p + 1)) {
        this.bytes[p] = value.length + 1
        return
      }
      this.pos = p
    }
    const length = utf8Length(value)
    assert(length <= STRING_BYTES_MAX, "a string can be at most 32767 bytes")
    this.unsignedVarint(length + 1)
    this.utf8(value, length)
  }

  compactNullableString(value: string | null): void {
    if (value === null) this.unsignedVarint(0)
    else this.compactString(value)
  }

  byteString(value: Uint8Array | RecordSlices): void {
    this.int32(value.length)
    this.copy(value)
  }

  nullableByteString(value: Uint8Array | RecordSlices | null): void {
    if (value === null) this.int32(-1)
    else this.byteString(value)
  }

  compactByteString(value: Uint8Array | RecordSlices): void {
    this.unsignedVarint(value.length + 1)
    this.copy(value)
  }

  compactNullableByteString(value: Uint8Array | RecordSlices | null): void {
    if (value === null) this.unsignedVarint(0)
    else this.compactByteString(value)
  }

  /** Writes the length of the record batches, then adds the caller's buffers as separate parts. */
  records(value: Uint8Array | RecordSlices): void {
    this.int32(value.length)
    this.slice(value)
  }

  nullableRecords(value: Uint8Array | RecordSlices | null): void {
    if (value === null) this.int32(-1)
    else this.records(value)
  }

  compactRecords(value: Uint8Array | RecordSlices): void {
    this.unsignedVarint(value.length + 1)
    this.slice(value)
  }

  compactNullableRecords(value: Uint8Array | RecordSlices | null): void {
    if (value === null) this.unsignedVarint(0)
    else this.compactRecords(value)
  }

  /** Writes the number of elements, or -1 for null. */
  arrayLength(count: number): void {
    this.int32(count)
  }

  compactArrayLength(count: number): void {
    this.unsignedVarint(count + 1)
  }

  structPresence(present: boolean): void {
    this.int8(present ? 1 : -1)
  }

  taggedStructPresence(present: boolean): void {
    this.unsignedVarint(present ? 1 : 0)
  }

  /** Starts a tagged field whose size is not yet known. Pass the result to `closeTag`. */
  openTag(tag: number): number {
    this.unsignedVarint(tag)
    return this.reserve(1) - this.start
  }

  /**
   * Inserts the size before the bytes written since `openTag`. This may move them, which is cheap because tagged fields
   * are small.
   */
  closeTag(mark: number): void {
    const at = this.start + mark
    const size = this.pos - at - 1
    const prefix = unsignedVarintLength(size)
    assert(
      this.splitPoints.length === 0 || this.splitPoints[this.splitPoints.length - 1]! <= mark,
      "a tagged field cannot hold records"
    )
    if (prefix > 1) {
      this.reserve(prefix - 1)
      // `reserve` may have moved the message to a larger chunk, so recompute positions from `start`.
      this.bytes.copyWithin(this.start + mark + prefix, this.start + mark + 1, this.start + mark + 1 + size)
    }
    this.putUnsignedVarint(this.start + mark, size)
  }

  /** Overwrites the int32 at offset `at` in the message. It must come before any external slice. */
  patchInt32(at: number, value: number): void {
    assert(this.splitPoints.length === 0 || at + 4 <= this.splitPoints[0]!, "only the head of a message can be patched")
    this.putInt32(this.start + at, value)
  }

  /** Copies raw bytes into the message, without a length prefix. */
  copy(value: Uint8Array | RecordSlices): void {
    if (value instanceof RecordSlices) {
      for (const slice of value.slices) this.copy(slice)
      return
    }
    const p = this.reserve(value.length)
    this.bytes.set(value, p)
  }

  /** Adds raw bytes as an external slice, without copying and without a length prefix. */
  slice(value: Uint8Array | RecordSlices): void {
    if (value.length === 0) return
    if (value instanceof RecordSlices) {
      for (const slice of value.slices) this.slice(slice)
      return
    }
    this.external.push(value)
    this.splitPoints.push(this.pos - this.start)
    this.externalBytes += value.length
  }

  private utf8(value: string, length: number): void {
    const p = this.reserve(length)
    const { written } = utf8.encodeInto(value, this.bytes.subarray(p, p + length))
    assert(written === length, "the encoded length of a string must match its computed UTF-8 length")
  }

  /** Writes ASCII text. Returns false if the text is not ASCII, in which case the written bytes are invalid. */
  private putAscii(value: string, at: number): boolean {
    const bytes = this.bytes
    let high = 0
    for (let i = 0; i < value.length; i++) {
      const unit = value.charCodeAt(i)
      high |= unit
      bytes[at + i] = unit
    }
    return high < 0x80
  }

  private putInt32(p: number, value: number): void {
    const bytes = this.bytes
    bytes[p] = value >>> 24
    bytes[p + 1] = value >>> 16
    bytes[p + 2] = value >>> 8
    bytes[p + 3] = value
  }

  private putUnsignedVarint(p: number, value: number): number {
    assert(value >>> 0 === value, "an unsigned varint must hold an unsigned 32-bit integer")
    const bytes = this.bytes
    let rest = value
    while (rest > 0x7f) {
      bytes[p++] = (rest & 0x7f) | 0x80
      rest >>>= 7
    }
    bytes[p++] = rest
    return p
  }

  /**
   * Reserves `length` bytes and returns their start position. It may replace `this.bytes`, so call it before reading
   * that field.
   */
  private reserve(length: number): number {
    if (this.pos + length > this.bytes.length) this.grow(length)
    const pos = this.pos
    this.pos = pos + length
    return pos
  }

  private grow(length: number): void {
    const used = this.pos - this.start
    const next = new Uint8Array(Math.max(CHUNK_BYTES, (used + length) * 2))
    next.set(this.bytes.subarray(this.start, this.pos))
    this.bytes = next
    this.start = 0
    this.pos = used
  }
}
