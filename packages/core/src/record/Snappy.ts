/**
 * Snappy compression, both raw and with the framing of the Java library ("xerial").
 *
 * Java clients use the framing, while librdkafka writes raw blocks. The decoder accepts both, as well as concatenated
 * frames. The encoder writes frames with 32 KiB blocks like Java, which every client can read.
 *
 * ```
 * framed = 82 "SNAPPY" 00, version int32 = 1, compatible version int32 = 1, (length int32, raw)…      big endian
 * raw    = content length varint, element…
 * element, by the two low bits of its tag:                                                            little endian
 *   0 literals (length - 1 in 6 bits, or in 1-4 bytes if 60-63)    1 copy (length 4-11, offset 11 bits)
 *   2 copy (length 1-64, offset u16)                               3 copy (length 1-64, offset u32)
 * ```
 */
import { readInt32 } from "../base/Bytes.ts"
import { readUnsignedVarint, type VarintCursor, writeUnsignedVarint } from "../base/Varint.ts"
import { CompressionFault } from "./Compression.ts"
import { decodersFor } from "./Lz77.ts"

const FRAME_HEADER = Uint8Array.of(0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0, 0, 0, 0, 1, 0, 0, 0, 1)
const FRAME_MAGIC_BYTES = 8
/** The first four bytes of a frame header as an int32. If a block length has this value, another frame starts there. */
const FRAME_MAGIC_HEAD = readInt32(FRAME_HEADER, 0)
const BLOCK_BYTES = 32 * 1024
const HASH_BITS = 13

interface Block {
  readonly start: number
  readonly end: number
  /** The size of the content. */
  readonly length: number
}

/**
 * Returns a view that is valid until the next call of an LZ4 or snappy decoder. `isStrict` also checks the headers of
 * concatenated frames, as the Java library does.
 */
export function snappyDecompress(bytes: Uint8Array, bytesMax: number, isStrict = false): Uint8Array | CompressionFault {
  const blocks = isFramed(bytes) ? readFrames(bytes, isStrict) : [readBlock(bytes, 0, bytes.length)]
  if (!blocks.every((block) => block !== undefined)) return corrupt()
  const size = blocks.reduce((sum, { length }) => sum + length, 0)
  if (size > bytesMax)
    return new CompressionFault("tooLarge", "The snappy data decompresses to more than the size limit.")
  const { snappy, memory, inputAt } = decodersFor(bytes, size)
  let at = 0
  for (const { start, end, length } of blocks) {
    // A match can refer only to its own block.
    if (snappy(inputAt + start, inputAt + end, at, at, at + length) !== at + length) return corrupt()
    at += length
  }
  return memory.subarray(0, size)
}

function isFramed(bytes: Uint8Array): boolean {
  if (bytes.length < FRAME_HEADER.length) return false
  for (let i = 0; i < FRAME_MAGIC_BYTES; i++) if (bytes[i] !== FRAME_HEADER[i]) return false
  return true
}

/** Returns the blocks of all frames, or only undefined if one is malformed. */
function readFrames(bytes: Uint8Array, isStrict: boolean): ReadonlyArray<Block | undefined> {
  const blocks: Array<Block> = []
  for (let pos = FRAME_HEADER.length; pos < bytes.length;) {
    const remaining = bytes.length - pos
    const blockBytes = remaining < 4 ? -1 : readInt32(bytes, pos)
    if (blockBytes === FRAME_MAGIC_HEAD && remaining >= FRAME_HEADER.length) {
      const isValid = isFramed(bytes.subarray(pos)) && readInt32(bytes, pos + FRAME_MAGIC_BYTES) >= 1
      if (isStrict && !isValid) return [undefined]
      pos += FRAME_HEADER.length
      continue
    }
    const isWhole = blockBytes >= 0 && blockBytes <= remaining - 4
    const block = isWhole ? readBlock(bytes, pos + 4, pos + 4 + blockBytes) : undefined
    if (block === undefined) return [undefined]
    blocks.push(block)
    pos = block.end
  }
  return blocks
}

/**
 * Reads a block's declared length, and returns undefined if it is impossible. An element expands 3 bytes to at most 64,
 * so a much higher ratio means corrupt data.
 */
function readBlock(bytes: Uint8Array, pos: number, end: number): Block | undefined {
  const cursor: VarintCursor = { bytes, pos, end }
  const length = readUnsignedVarint(cursor)
  return length >= 0 && length <= 32 * (end - cursor.pos) ? { start: cursor.pos, end, length } : undefined
}

export function snappyCompress(bytes: Uint8Array): Uint8Array {
  const blocksCount = Math.ceil(bytes.length / BLOCK_BYTES)
  // Each block needs its length field plus the format's worst case of 32 + n + n / 6 bytes.
  const output = new Uint8Array(FRAME_HEADER.length + blocksCount * 36 + bytes.length + Math.ceil(bytes.length / 6))
  output.set(FRAME_HEADER)
  const positions = new Int32Array(1 << HASH_BITS)
  let at = FRAME_HEADER.length
  for (let start = 0; start < bytes.length; start += BLOCK_BYTES) {
    const end = Math.min(start + BLOCK_BYTES, bytes.length)
    const content = writeUnsignedVarint(output, at + 4, end - start)
    const blockEnd = compressBlock(bytes, start, end, output, content, positions.fill(-1))
    const blockBytes = blockEnd - at - 4
    output[at] = blockBytes >>> 24
    output[at + 1] = blockBytes >>> 16
    output[at + 2] = blockBytes >>> 8
    output[at + 3] = blockBytes
    at = blockEnd
  }
  return output.slice(0, at)
}

/** Compresses one block greedily, with one candidate per hash. Returns the output position after the block. */
function compressBlock(
  bytes: Uint8Array,
  start: number,
  end: number,
  output: Uint8Array,
  at: number,
  positions: Int32Array
): number {
  let pos = start
  let literalStart = start
  let misses = 32
  while (pos + 4 <= end) {
    const next = word(bytes, pos)
    const hash = Math.imul(next, 0x1e35_a7bd) >>> (32 - HASH_BITS)
    const candidate = positions[hash]!
    positions[hash] = pos
    if (candidate < 0 || word(bytes, candidate) !== next) {
      pos += misses++ >> 5
      continue
    }
    misses = 32
    let length = 4
    while (pos + length < end && bytes[candidate + length] === bytes[pos + length]) length++
    at = writeLiterals(bytes, literalStart, pos, output, at)
    at = writeCopy(pos - candidate, length, output, at)
    pos += length
    literalStart = pos
  }
  return writeLiterals(bytes, literalStart, end, output, at)
}

function writeLiterals(bytes: Uint8Array, start: number, end: number, output: Uint8Array, at: number): number {
  const last = end - start - 1
  if (last < 0) return at
  if (last < 60) output[at++] = last << 2
  else if (last < 256) {
    output[at++] = 60 << 2
    output[at++] = last
  } else {
    output[at++] = 61 << 2
    output[at++] = last
    output[at++] = last >>> 8
  }
  for (let pos = start; pos < end; pos++) output[at++] = bytes[pos]!
  return at
}

/** Writes a copy as elements of at most 64 bytes, split so that the last element has at least 4. */
function writeCopy(offset: number, length: number, output: Uint8Array, at: number): number {
  let rest = length
  while (rest >= 68) {
    at = writeFarCopy(offset, 64, output, at)
    rest -= 64
  }
  if (rest > 64) {
    at = writeFarCopy(offset, 60, output, at)
    rest -= 60
  }
  if (rest >= 12 || offset >= 2048) return writeFarCopy(offset, rest, output, at)
  output[at++] = ((offset >>> 8) << 5) | ((rest - 4) << 2) | 1
  output[at++] = offset
  return at
}

function writeFarCopy(offset: number, length: number, output: Uint8Array, at: number): number {
  output[at++] = ((length - 1) << 2) | 2
  output[at++] = offset
  output[at++] = offset >>> 8
  return at
}

function word(bytes: Uint8Array, pos: number): number {
  return bytes[pos]! | (bytes[pos + 1]! << 8) | (bytes[pos + 2]! << 16) | (bytes[pos + 3]! << 24)
}

function corrupt(): CompressionFault {
  return new CompressionFault("corrupt", "The snappy data is corrupt.")
}
