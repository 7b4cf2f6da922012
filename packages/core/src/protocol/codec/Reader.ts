/**
 * A cursor that reads Kafka's big-endian primitive types from the bytes of one message.
 *
 * Every length is checked against the remaining bytes before anything is allocated, and the number of array elements
 * per message is limited, so malicious input causes at most a `ProtocolError`. `bytes` and `records` fields are
 * returned as zero-copy views of the frame; the caller must copy any that outlive the frame. Strings are always copies.
 * Short ASCII strings are interned in a small table, because topic names and client ids repeat constantly and reusing a
 * string object makes later Map lookups cheaper.
 *
 * Both length encodings are supported: classic (int16 for strings, int32 for bytes and arrays, -1 = null) and compact
 * (unsigned varint of length + 1, 0 = null). The caller picks the one that its version uses.
 */
import { uuidFromBytes } from "../../base/Uuid.ts"
import { ProtocolError } from "./ProtocolError.ts"

/** The default limit on the total number of array elements in one message, regardless of frame size. */
export const MAX_ELEMENTS = 1 << 21

const SHORT_TEXT_MAX = 64
const TEXT_SLOTS = 2048
const UUID_SLOTS = 1024

/**
 * Methods of Node's Buffer that decode text much faster than TextDecoder. They exist only if the Uint8Array is a
 * Buffer.
 */
interface TextSlices {
  readonly latin1Slice?: (start: number, end: number) => string
  readonly utf8Slice?: (start: number, end: number) => string
}

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true })
const textSlots: Array<string> = new Array(TEXT_SLOTS).fill("")
const uuidSlots: Array<string> = new Array(UUID_SLOTS).fill("")
const uuidWords = new Int32Array(UUID_SLOTS * 4)

const utf8Text = (bytes: Uint8Array, start: number, end: number): string => {
  const slices = bytes as Uint8Array & TextSlices
  return slices.utf8Slice === undefined ? utf8.decode(bytes.subarray(start, end)) : slices.utf8Slice(start, end)
}

const asciiText = (bytes: Uint8Array, start: number, end: number): string => {
  const slices = bytes as Uint8Array & TextSlices
  if (slices.latin1Slice !== undefined) return slices.latin1Slice(start, end)
  let text = ""
  for (let i = start; i < end; i++) text += String.fromCharCode(bytes[i]!)
  return text
}

const shortText = (bytes: Uint8Array, start: number, end: number): string => {
  let hash = end - start
  let high = 0
  for (let i = start; i < end; i++) {
    const byte = bytes[i]!
    hash = Math.imul(hash, 31) + byte
    high |= byte
  }
  if (high > 0x7f) return utf8Text(bytes, start, end)
  const slot = (hash ^ (hash >>> 15)) & (TEXT_SLOTS - 1)
  const seen = textSlots[slot]!
  if (seen.length === end - start) {
    let i = start
    while (i < end && seen.charCodeAt(i - start) === bytes[i]) i++
    if (i === end) return seen
  }
  const text = asciiText(bytes, start, end)
  textSlots[slot] = text
  return text
}

export class Reader {
  /** The frame's bytes; the message is `[pos, end)`. */
  bytes: Uint8Array
  pos: number
  end: number
  private readonly elementsMax: number
  private elementsLeft: number

  constructor(bytes: Uint8Array, start = 0, end: number = bytes.length, elementsMax: number = MAX_ELEMENTS) {
    this.elementsMax = elementsMax
    this.elementsLeft = elementsMax
    this.bytes = bytes
    this.pos = start
    this.end = end
  }

  /** Points this reader at another message. */
  reset(bytes: Uint8Array, start: number, end: number): this {
    this.bytes = bytes
    this.pos = start
    this.end = end
    this.elementsLeft = this.elementsMax
    return this
  }

  get remaining(): number {
    return this.end - this.pos
  }

  /** Advances by `length` bytes and returns their start position. */
  advance(length: number): number {
    const pos = this.pos
    if (length > this.end - pos) this.failTruncated(length)
    this.pos = pos + length
    return pos
  }

  bool(): boolean {
    return this.bytes[this.advance(1)] !== 0
  }

  int8(): number {
    return (this.bytes[this.advance(1)]! << 24) >> 24
  }

  int16(): number {
    const p = this.advance(2)
    const b = this.bytes
    return (((b[p]! << 8) | b[p + 1]!) << 16) >> 16
  }

  uint16(): number {
    const p = this.advance(2)
    const b = this.bytes
    return (b[p]! << 8) | b[p + 1]!
  }

  int32(): number {
    const p = this.advance(4)
    const b = this.bytes
    return (b[p]! << 24) | (b[p + 1]! << 16) | (b[p + 2]! << 8) | b[p + 3]!
  }

  uint32(): number {
    return this.int32() >>> 0
  }

  /**
   * Reads an int64. Values beyond 2^53 are returned as a bigint, but typed as a number because the hot path never sees
   * them.
   */
  int64(): number {
    const high = this.int32()
    const small = this.int32()
    if (high === small >> 31) return small
    const low = small >>> 0
    const value = high * 4294967296 + low
    if (Number.isSafeInteger(value)) return value
    return ((BigInt(high) << 32n) | BigInt(low)) as unknown as number
  }

  float64(): number {
    const p = this.advance(8)
    return new DataView(this.bytes.buffer, this.bytes.byteOffset + p, 8).getFloat64(0)
  }

  /** Reads a UUID and returns it in Kafka's text form: 22 characters of base64url. */
  uuid(): string {
    const p = this.advance(16)
    const bytes = this.bytes
    const a = (bytes[p]! << 24) | (bytes[p + 1]! << 16) | (bytes[p + 2]! << 8) | bytes[p + 3]!
    const b = (bytes[p + 4]! << 24) | (bytes[p + 5]! << 16) | (bytes[p + 6]! << 8) | bytes[p + 7]!
    const c = (bytes[p + 8]! << 24) | (bytes[p + 9]! << 16) | (bytes[p + 10]! << 8) | bytes[p + 11]!
    const d = (bytes[p + 12]! << 24) | (bytes[p + 13]! << 16) | (bytes[p + 14]! << 8) | bytes[p + 15]!
    const hash = Math.imul(a ^ b ^ c ^ d, 0x9e3779b1)
    const slot = (hash >>> 16) & (UUID_SLOTS - 1)
    const at = slot * 4
    const words = uuidWords
    const seen = uuidSlots[slot]!
    if (words[at] === a && words[at + 1] === b && words[at + 2] === c && words[at + 3] === d && seen !== "") return seen
    const uuid = uuidFromBytes(bytes, p)
    uuidSlots[slot] = uuid
    words[at] = a
    words[at + 1] = b
    words[at + 2] = c
    words[at + 3] = d
    return uuid
  }

  unsignedVarint(): number {
    const first = this.bytes[this.advance(1)]!
    return first < 0x80 ? first : this.unsignedVarintRest(first)
  }

  string(): string {
    const length = this.int16()
    if (length < 0) this.failNull("string")
    return this.text(length)
  }

  nullableString(): string | null {
    const length = this.int16()
    if (length >= 0) return this.text(length)
    return length === -1 ? null : this.failBadLength("string", length)
  }

  compactString(): string {
    const length = this.unsignedVarint() - 1
    if (length < 0) this.failNull("string")
    return this.text(length)
  }

  compactNullableString(): string | null {
    const length = this.unsignedVarint() - 1
    return length < 0 ? null : this.text(length)
  }

  byteString(): Uint8Array {
    const length = this.int32()
    if (length < 0) this.failNull("bytes")
    return this.slice(length)
  }

  nullableByteString(): Uint8Array | null {
    const length = this.int32()
    if (length >= 0) return this.slice(length)
    return length === -1 ? null : this.failBadLength("bytes", length)
  }

  compactByteString(): Uint8Array {
    const length = this.unsignedVarint() - 1
    if (length < 0) this.failNull("bytes")
    return this.slice(length)
  }

  compactNullableByteString(): Uint8Array | null {
    const length = this.unsignedVarint() - 1
    return length < 0 ? null : this.slice(length)
  }

  /** Reads the length of an array whose elements are at least `elementBytes` long. Returns -1 for null. */
  nullableArrayLength(elementBytes: number): number {
    const length = this.int32()
    if (length < -1) this.failBadLength("array", length)
    return this.boundedCount(length, elementBytes)
  }

  arrayLength(elementBytes: number): number {
    const length = this.int32()
    if (length < 0) this.failNull("array")
    return this.boundedCount(length, elementBytes)
  }

  compactNullableArrayLength(elementBytes: number): number {
    return this.boundedCount(this.unsignedVarint() - 1, elementBytes)
  }

  compactArrayLength(elementBytes: number): number {
    const length = this.unsignedVarint() - 1
    if (length < 0) this.failNull("array")
    return this.boundedCount(length, elementBytes)
  }

  /** Reads the presence flag of an untagged nullable struct. */
  structPresent(): boolean {
    return this.int8() >= 0
  }

  /** Reads the presence flag of a nullable struct in a tagged field. */
  taggedStructPresent(): boolean {
    return this.unsignedVarint() !== 0
  }

  /** Reads the size of a tagged field and returns its end position. */
  tagEnd(): number {
    const size = this.unsignedVarint()
    if (size > this.end - this.pos) this.failTruncated(size)
    return this.pos + size
  }

  /** Checks that reading a known tagged field consumed exactly its declared size. */
  closeTag(tag: number, end: number): void {
    if (this.pos !== end) throw new ProtocolError(`tagged field ${tag} does not match its declared size`)
  }

  /** Skips a tag section that has no known fields. */
  skipTags(): void {
    let count = this.unsignedVarint()
    while (count-- > 0) {
      this.unsignedVarint()
      this.pos = this.tagEnd()
    }
  }

  private text(length: number): string {
    const start = this.advance(length)
    return length <= SHORT_TEXT_MAX
      ? shortText(this.bytes, start, start + length)
      : utf8Text(this.bytes, start, start + length)
  }

  private slice(length: number): Uint8Array {
    const start = this.advance(length)
    return this.bytes.subarray(start, start + length)
  }

  private boundedCount(count: number, elementBytes: number): number {
    if (count <= 0) return count
    if (count * elementBytes > this.end - this.pos) this.failTruncated(count * elementBytes)
    this.elementsLeft -= count
    if (this.elementsLeft < 0) throw new ProtocolError(`a message can have at most ${this.elementsMax} array elements`)
    return count
  }

  private unsignedVarintRest(first: number): number {
    let value = first & 0x7f
    for (let shift = 7; shift < 28; shift += 7) {
      const byte = this.bytes[this.advance(1)]!
      value |= (byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
    const last = this.bytes[this.advance(1)]!
    if (last > 0x0f) throw new ProtocolError("an unsigned varint is longer than 32 bits")
    // Convert to unsigned, because the fifth byte reaches the sign bit.
    return (value | (last << 28)) >>> 0
  }

  private failTruncated(wanted: number): never {
    throw new ProtocolError(
      `expected ${wanted} bytes at position ${this.pos}, but the message has only ${this.end - this.pos} left`
    )
  }

  private failNull(what: string): never {
    throw new ProtocolError(`expected a non-null ${what} at position ${this.pos}`)
  }

  private failBadLength(what: string, length: number): never {
    throw new ProtocolError(`${what} length ${length} at position ${this.pos} is negative`)
  }
}
