/** Judges one block of a damaged write-ahead log (`core/wal/Block`), and corrects a flipped bit in it. */
import {
  BATCH_HEADER_BYTES,
  BLOCK_HEADER_BYTES,
  type BlockHeader,
  decodeHeader,
  emptyHeader,
  isBatchKind,
  isExcludedFromCrc,
  MAGIC,
  RECORD_HEADER_BYTES,
  recordLength
} from "@chronik-effect/core/wal/Block.ts"
import { visitRecords } from "@chronik-effect/core/wal/Scanner.ts"
import { isIntact } from "./SegmentScan.ts"
import { type Source, withValidCrc } from "./Source.ts"

const LENGTH_AT = 40

export interface Block {
  readonly header: BlockHeader
  /**
   * - `verified`: the block's CRC matches. A large batch in it, which has only its own CRC, may still be damaged.
   * - `framed`: the CRC does not match, but the records fill the block exactly.
   * - `broken`: only a header is there.
   */
  readonly state: "verified" | "framed" | "broken"
  /** The whole block, if it took a correction to verify it. */
  readonly corrected?: Uint8Array
}

const headerOf = (bytes: Uint8Array): BlockHeader => {
  const header = emptyHeader()
  decodeHeader(new DataView(bytes.buffer, bytes.byteOffset), 0, header)
  return header
}

/** Follows up to `count` records. Returns the ranges under the CRC, of which the last ends with the last record. */
const coveredRanges = (bytes: Uint8Array, count: number): Array<number> | undefined => {
  const covered = [4]
  let at = BLOCK_HEADER_BYTES
  for (let i = 0; i < count && at < bytes.length; i++) {
    const [payload, length] = [at + RECORD_HEADER_BYTES, recordLength(bytes, at)]
    if (bytes[at] === 0 || payload + length > bytes.length) return undefined
    if (isExcludedFromCrc(bytes[at]!, length)) covered.push(payload + BATCH_HEADER_BYTES, payload + length)
    at = payload + length
  }
  return [...covered, at]
}

/** Returns the block that `rest` starts with, if any. `rest` ends with its chunk, and is at `position` in its file. */
export const blockAt = (
  rest: Uint8Array,
  position: number,
  segmentBytes: number,
  crc32: Source["crc32"]
): Block | undefined => {
  if (rest.length < BLOCK_HEADER_BYTES) return undefined
  const header = headerOf(rest)
  const isInPlace = ({ address }: BlockHeader): boolean => address % segmentBytes === position
  const hasMagic = new DataView(rest.buffer, rest.byteOffset).getUint32(4, true) === MAGIC
  if (!hasMagic && !(isInPlace(header) && header.length > 0)) return undefined
  const bytes = rest.subarray(0, Math.max(header.length, BLOCK_HEADER_BYTES))
  const covered = coveredRanges(bytes, Number.POSITIVE_INFINITY)
  const isFramed = covered?.at(-1) === header.length
  const attempts: Array<() => Uint8Array | undefined> = [
    () => (isFramed ? withValidCrc(bytes, 0, covered, crc32) : undefined),
    // The damage may be in a length or a kind, which moves the ranges.
    () => withValidCrc(bytes, 0, [4, bytes.length], crc32),
    () => withCountedLength(rest, header.recordCount, crc32)
  ]
  for (const attempt of attempts) {
    const valid = attempt()
    if (valid === undefined) continue
    const found = valid === bytes ? header : headerOf(valid)
    if (!isInPlace(found) || coveredRanges(valid, found.recordCount)?.at(-1) !== found.length) continue
    if (valid !== bytes && hasDamagedBatch(valid)) continue
    return { header: found, state: "verified", ...(valid === bytes ? {} : { corrected: valid }) }
  }
  return { header, state: isFramed && hasMagic && isInPlace(header) ? "framed" : "broken" }
}

/** Other damage can look like one wrong byte. The batches' own CRCs reveal that, before the correction ruins one of them. */
const hasDamagedBatch = (block: Uint8Array): boolean => {
  let isDamaged = false
  visitRecords(block, 0, block.length, (kind, _, at, length) => {
    if (isBatchKind(kind) && !isExcludedFromCrc(kind, length)) isDamaged ||= !isIntact(block.subarray(at, at + length))
  })
  return isDamaged
}

/** Returns the block with the length that its record count implies, if its CRC then matches. */
const withCountedLength = (rest: Uint8Array, count: number, crc32: Source["crc32"]): Uint8Array | undefined => {
  const covered = coveredRanges(rest, count)
  if (covered === undefined) return undefined
  const damaged = rest.subarray(0, covered.at(-1))
  const corrected = withValidCrc(damaged, 0, covered, crc32)
  const isLength = corrected?.subarray(LENGTH_AT, LENGTH_AT + 4).some((value, i) => value !== damaged[LENGTH_AT + i])
  return isLength ? corrected : undefined
}
