/**
 * The LZ4 frame format, as Kafka's clients read and write it.
 *
 * The decoder supports all of frame version 1: independent and linked blocks, stored blocks, content size, and block
 * and content checksums, which it verifies. It rejects dictionaries, because Kafka has no way to specify one. The
 * encoder writes the same format as the Java client: independent 64 KiB blocks, with only the header checksum.
 *
 * A frame need not declare its size, so the decoder derives an upper bound from the block headers. It allocates no more
 * than that bound or the caller's limit, and stops when the output is full.
 *
 * ```
 * frame = 04 22 4d 18, FLG, BD, [content size u64], [dictionary u32], header checksum u8, block…, 0 u32, [checksum u32]
 * block = size u32 (bit 31: stored as is), data, [checksum u32]           all little endian
 * data  = (token u8, [literal length], literals, offset u16, [match length])… ending with literals
 * ```
 */
import { xxHash32 } from "../base/XxHash32.ts"
import { CompressionFault } from "./Compression.ts"
import {
  decodersFor,
  LZ4_LAST_LITERALS_MIN as LAST_LITERALS,
  LZ4_MATCH_BYTES_MIN as MATCH_BYTES_MIN,
  OUTPUT_FULL
} from "./Lz77.ts"

const FRAME_MAGIC = 0x184d_2204
const FRAME_VERSION = 0x40
const FLAG_INDEPENDENT = 0x20
const FLAG_BLOCK_CHECKSUM = 0x10
const FLAG_CONTENT_SIZE = 0x08
const FLAG_CONTENT_CHECKSUM = 0x04
const FLAG_RESERVED = 0x02
const FLAG_DICTIONARY = 0x01
const STORED = 0x8000_0000
const TWO_32 = 4_294_967_296
const WINDOW_BYTES = 65_536
/** The most output that one byte of a block can stand for. */
const RATIO_MAX = 255

interface Block {
  readonly start: number
  readonly end: number
  readonly stored: boolean
}

interface Frame {
  readonly blocks: ReadonlyArray<Block>
  readonly blockBytesMax: number
  /** Whether matches may refer to earlier blocks. */
  readonly linked: boolean
  /** An upper bound for the size of the content. */
  readonly bound: number
  readonly declaredSize: number | undefined
  /** The content checksum, or undefined if the frame has none. */
  readonly checksum: number | undefined
}

/**
 * Returns a view that is valid until the next call of an LZ4 or snappy decoder. `isStrict` also rejects a block whose
 * last match is too close to its end, as the clients' decoders do.
 */
export function lz4Decompress(bytes: Uint8Array, bytesMax: number, isStrict = false): Uint8Array | CompressionFault {
  const frame = readFrame(bytes, bytesMax)
  if (frame instanceof CompressionFault) return frame
  const { lz4, memory, inputAt } = decodersFor(bytes, Math.min(frame.bound, bytesMax))
  let size = 0
  for (const { start, end, stored } of frame.blocks) {
    const blockStart = size
    const blockStop = size + frame.blockBytesMax
    const stop = Math.min(blockStop, bytesMax)
    if (!stored) size = lz4(inputAt + start, inputAt + end, frame.linked ? 0 : size, size, stop)
    else if (end - start > stop - size) size = OUTPUT_FULL
    else {
      memory.set(bytes.subarray(start, end), size)
      size += end - start
    }
    if (size === OUTPUT_FULL && stop < blockStop) return tooLarge(bytesMax)
    if (size < 0) return corrupt("a block is malformed")
    if (isStrict && !stored && memory[size] === 1 && size - blockStart >= LAST_LITERALS) {
      return corrupt("a block does not end with five literals")
    }
  }
  if ((frame.declaredSize ?? size) !== size) return corrupt("its content does not match the declared size")
  if (frame.checksum !== undefined && xxHash32(memory, 0, size) !== frame.checksum) {
    return corrupt("the content checksum is wrong")
  }
  return memory.subarray(0, size)
}

/**
 * Returns whether Kafka's Java client can read a valid frame. It fails on linked blocks, on empty blocks, and on blocks
 * that compression has made larger than the block size.
 */
export function lz4IsPortable(bytes: Uint8Array): boolean {
  const frame = readFrame(bytes, Number.POSITIVE_INFINITY)
  if (frame instanceof CompressionFault || frame.linked) return false
  // An empty compressed block consists of one token.
  return frame.blocks.every(
    ({ start, end, stored }) => end - start > (stored ? 0 : 1) && end - start <= frame.blockBytesMax
  )
}

/** Validates the frame's structure and the checksums of its header and blocks. */
function readFrame(bytes: Uint8Array, bytesMax: number): Frame | CompressionFault {
  if (bytes.length < 7 || word(bytes, 0) !== FRAME_MAGIC) return corrupt("it does not start with a frame header")
  const flags = bytes[4]!
  const blockSize = bytes[5]!
  if ((flags & 0xc0) !== FRAME_VERSION || (flags & FLAG_RESERVED) !== 0) return corrupt("the frame version is unknown")
  if ((flags & FLAG_DICTIONARY) !== 0) return corrupt("it needs a dictionary")
  if ((blockSize & 0x8f) !== 0 || blockSize < 0x40) return corrupt("the block size is unknown")
  const blockBytesMax = 1 << (8 + 2 * (blockSize >> 4))
  let pos = 6
  let declaredSize: number | undefined
  if ((flags & FLAG_CONTENT_SIZE) !== 0) {
    if (bytes.length < 15) return corrupt("it ends inside the frame header")
    declaredSize = word(bytes, 10) * TWO_32 + word(bytes, 6)
    if (declaredSize > bytesMax) return tooLarge(bytesMax)
    pos = 14
  }
  if (((xxHash32(bytes, 4, pos) >>> 8) & 0xff) !== bytes[pos]) return corrupt("the header checksum is wrong")
  pos++
  const blocks: Array<Block> = []
  const blockTail = (flags & FLAG_BLOCK_CHECKSUM) === 0 ? 0 : 4
  const linked = (flags & FLAG_INDEPENDENT) === 0
  let bound = 0
  for (;;) {
    if (pos + 4 > bytes.length) return corrupt("it ends before its end mark")
    const field = word(bytes, pos)
    pos += 4
    if (field === 0) break
    const stored = field >= STORED
    const end = pos + (stored ? field - STORED : field)
    if (end + blockTail > bytes.length) return corrupt("it ends inside a block")
    if (blockTail !== 0 && xxHash32(bytes, pos, end) !== word(bytes, end)) return corrupt("a block checksum is wrong")
    // No such block fits its limit, and the decoder's 32-bit lengths could overflow in it.
    if (end - pos > 2 * blockBytesMax) return corrupt("a block is malformed")
    bound += Math.min(blockBytesMax, (end - pos) * (stored ? 1 : RATIO_MAX))
    blocks.push({ start: pos, end, stored })
    pos = end + blockTail
  }
  let checksum: number | undefined
  if ((flags & FLAG_CONTENT_CHECKSUM) !== 0) {
    if (pos + 4 > bytes.length) return corrupt("it ends before its content checksum")
    checksum = word(bytes, pos)
    pos += 4
  }
  if (pos !== bytes.length) return corrupt("there are extra bytes after the frame")
  return { blocks, blockBytesMax, linked, bound, declaredSize, checksum }
}

export function lz4Compress(bytes: Uint8Array): Uint8Array {
  const blocksCount = Math.ceil(bytes.length / WINDOW_BYTES)
  const output = new Uint8Array(11 + blocksCount * (4 + 16 + 256) + bytes.length)
  setWord(output, 0, FRAME_MAGIC)
  output[4] = FRAME_VERSION | FLAG_INDEPENDENT
  output[5] = 0x40
  output[6] = (xxHash32(output, 4, 6) >>> 8) & 0xff
  const positions = new Int32Array(1 << HASH_BITS)
  let at = 7
  for (let start = 0; start < bytes.length; start += WINDOW_BYTES) {
    const end = Math.min(start + WINDOW_BYTES, bytes.length)
    const compressed = compressBlock(bytes, start, end, output, at + 4, positions.fill(-1)) - (at + 4)
    if (compressed < end - start) {
      setWord(output, at, compressed)
      at += 4 + compressed
    } else {
      setWord(output, at, STORED + end - start)
      output.set(bytes.subarray(start, end), at + 4)
      at += 4 + end - start
    }
  }
  // Write the end mark explicitly: if the last block was stored uncompressed, its longer compressed form is still in
  // the buffer.
  setWord(output, at, 0)
  return output.slice(0, at + 4)
}

const HASH_BITS = 13
/** The format allows no match to start in the last twelve bytes of a block. */
const MATCH_START_MARGIN = 12

/**
 * Compresses one block greedily, with one candidate per hash, and skips faster through incompressible data. Returns the
 * output position after the block.
 */
function compressBlock(
  bytes: Uint8Array,
  start: number,
  end: number,
  output: Uint8Array,
  at: number,
  positions: Int32Array
): number {
  const matchStartEnd = end - MATCH_START_MARGIN
  const matchEnd = end - LAST_LITERALS
  let pos = start
  let literalStart = start
  let misses = 64
  while (pos < matchStartEnd) {
    const next = word(bytes, pos)
    const hash = Math.imul(next, 0x9e37_79b1) >>> (32 - HASH_BITS)
    const candidate = positions[hash]!
    positions[hash] = pos
    // A block is no larger than the window, so every earlier position in it is within reach.
    if (candidate < 0 || word(bytes, candidate) !== next) {
      pos += misses++ >> 6
      continue
    }
    misses = 64
    const offset = pos - candidate
    let match = MATCH_BYTES_MIN
    while (pos + match < matchEnd && bytes[candidate + match] === bytes[pos + match]) match++
    at = writeSequence(bytes, literalStart, pos, offset, match - MATCH_BYTES_MIN, output, at)
    pos += match
    literalStart = pos
  }
  return writeLiterals(bytes, literalStart, end, 0, output, at)
}

function writeSequence(
  bytes: Uint8Array,
  literalStart: number,
  literalEnd: number,
  offset: number,
  match: number,
  output: Uint8Array,
  at: number
): number {
  at = writeLiterals(bytes, literalStart, literalEnd, Math.min(match, 15), output, at)
  output[at++] = offset
  output[at++] = offset >>> 8
  return match < 15 ? at : writeLength(match - 15, output, at)
}

function writeLiterals(
  bytes: Uint8Array,
  start: number,
  end: number,
  matchNibble: number,
  output: Uint8Array,
  at: number
): number {
  const length = end - start
  output[at++] = (Math.min(length, 15) << 4) | matchNibble
  if (length >= 15) at = writeLength(length - 15, output, at)
  for (let pos = start; pos < end; pos++) output[at++] = bytes[pos]!
  return at
}

function writeLength(rest: number, output: Uint8Array, at: number): number {
  for (; rest >= 255; rest -= 255) output[at++] = 255
  output[at++] = rest
  return at
}

function word(bytes: Uint8Array, pos: number): number {
  return (bytes[pos]! | (bytes[pos + 1]! << 8) | (bytes[pos + 2]! << 16) | (bytes[pos + 3]! << 24)) >>> 0
}

function setWord(bytes: Uint8Array, pos: number, value: number): void {
  bytes[pos] = value
  bytes[pos + 1] = value >>> 8
  bytes[pos + 2] = value >>> 16
  bytes[pos + 3] = value >>> 24
}

function corrupt(what: string): CompressionFault {
  return new CompressionFault("corrupt", `The LZ4 frame is corrupt: ${what}.`)
}

function tooLarge(bytesMax: number): CompressionFault {
  return new CompressionFault("tooLarge", `The LZ4 frame decompresses to more than the limit of ${bytesMax} bytes.`)
}
