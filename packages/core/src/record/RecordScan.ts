/**
 * A fast single pass over the records of a batch. It checks that they parse, and computes the actual timestamp range
 * and offset order, so that the broker need not trust the header.
 *
 * Every produced batch is scanned, so the scan allocates nothing: it stores its results in a reusable `RecordScan`,
 * reads only varints, and skips keys and values. It does not report why records are invalid; the slower `RecordReader`
 * determines that for the few rejected batches. Both accept exactly the same input.
 */
import { EMPTY_BYTES } from "../base/Bytes.ts"
import { readUnsignedVarint, readVarint, readVarlong } from "../base/Varint.ts"

/** -1 in zigzag form. */
const NULL = 1

/** A reusable scanner. Its fields hold the results of the last successful `scan`. */
export class RecordScan {
  /** The range of the record timestamps, relative to the batch's base timestamp. */
  timestampDeltaMin = 0
  timestampDeltaMax = 0
  /** Whether the offset deltas are 0 … n-1. */
  inOrder = true
  recordsWithoutKey = 0
  /** The bitwise OR of all record attributes. No bit has a meaning in magic 2. */
  attributes = 0

  private readonly cursor: { bytes: Uint8Array; pos: number; end: number } = { bytes: EMPTY_BYTES, pos: 0, end: 0 }

  /** Returns whether `bytes[start, end)` holds exactly `count` records. If not, the fields are invalid. */
  scan(bytes: Uint8Array, start: number, end: number, count: number): boolean {
    const { cursor } = this
    cursor.bytes = bytes
    cursor.end = end
    let deltaMin = Number.POSITIVE_INFINITY
    let deltaMax = Number.NEGATIVE_INFINITY
    let disorder = 0
    let withoutKey = 0
    let attributes = 0
    let pos = start
    for (let i = 0; i < count; i++) {
      // Most fields are one or two bytes and are decoded inline, because a call per field would double the cost.
      let byte = bytes[pos++]!
      if (byte > 0x7f) {
        const next = bytes[pos++]!
        byte = next < 0x80 ? (byte & 0x7f) | (next << 7) : this.readLongVarint(pos - 2)
        if (next > 0x7f) pos = cursor.pos
      }
      // In zigzag form, the value is twice the length, and odd values are negative.
      const recordEnd = pos + (byte >>> 1)
      if ((byte & 1) !== 0 || recordEnd > end || recordEnd <= pos) return false
      attributes |= bytes[pos++]!
      byte = bytes[pos++]!
      if (byte > 0x7f) byte = (byte & 0x7f) | (bytes[pos++]! << 7)
      let delta = (byte >> 1) ^ -(byte & 1)
      if (byte > 0x3fff) {
        delta = this.timestampDelta(pos - 2)
        pos = cursor.pos
      }
      if (delta < deltaMin) deltaMin = delta
      if (delta > deltaMax) deltaMax = delta
      byte = bytes[pos++]!
      if (byte > 0x7f) {
        const next = bytes[pos++]!
        byte = next < 0x80 ? (byte & 0x7f) | (next << 7) : this.readLongVarint(pos - 2)
        if (next > 0x7f) pos = cursor.pos
      }
      disorder |= byte ^ (i << 1)
      byte = bytes[pos++]!
      if (byte > 0x7f) {
        const next = bytes[pos++]!
        byte = next < 0x80 ? (byte & 0x7f) | (next << 7) : this.readLongVarint(pos - 2)
        if (next > 0x7f) pos = cursor.pos
      }
      if ((byte & 1) === 0) pos += byte >>> 1
      else if (byte === NULL) withoutKey++
      else return false
      if (pos >= recordEnd) return false
      byte = bytes[pos++]!
      if (byte > 0x7f) {
        const next = bytes[pos++]!
        byte = next < 0x80 ? (byte & 0x7f) | (next << 7) : this.readLongVarint(pos - 2)
        if (next > 0x7f) pos = cursor.pos
      }
      if ((byte & 1) === 0) pos += byte >>> 1
      else if (byte !== NULL) return false
      if (pos >= recordEnd) return false
      if (bytes[pos] === 0) pos++
      else pos = this.skipHeaders(pos, recordEnd)
      if (pos !== recordEnd) return false
    }
    if (pos !== end) return false
    this.timestampDeltaMin = deltaMin
    this.timestampDeltaMax = deltaMax
    this.inOrder = disorder === 0
    this.recordsWithoutKey = withoutKey
    this.attributes = attributes
    return true
  }

  /**
   * Reads a varint of any size, leaving it in zigzag form. If it is malformed, returns 0 and moves the cursor past any
   * possible end, so the next bounds check fails.
   */
  private readLongVarint(pos: number): number {
    this.cursor.pos = pos
    return this.checkVarint(readUnsignedVarint(this.cursor))
  }

  private timestampDelta(pos: number): number {
    this.cursor.pos = pos
    return this.checkVarint(readVarlong(this.cursor))
  }

  private checkVarint(value: number): number {
    if (!Number.isNaN(value)) return value
    this.cursor.pos = Number.MAX_SAFE_INTEGER
    return 0
  }

  /**
   * Skips the headers, starting with their count at `pos`. Returns the position after them, or -1 if they are malformed
   * or pass `end`.
   */
  private skipHeaders(pos: number, end: number): number {
    const { cursor } = this
    cursor.pos = pos
    const count = readVarint(cursor)
    if (!(count >= 0)) return -1
    for (let i = 0; i < count; i++) {
      const keyLength = readVarint(cursor)
      if (!(keyLength >= 0)) return -1
      cursor.pos += keyLength
      const valueLength = readVarint(cursor)
      if (!(valueLength >= -1)) return -1
      if (valueLength > 0) cursor.pos += valueLength
      if (cursor.pos > end) return -1
    }
    return cursor.pos
  }
}
