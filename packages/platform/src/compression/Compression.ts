/**
 * The compression codecs for record batches. Implements the `Compressor` and `Decompressor` ports of core.
 *
 * gzip and zstd come from Node. LZ4 and snappy are implemented in core because of their framing (see `Lz4.ts`,
 * `Snappy.ts`). All of them are synchronous and meant for small inputs; potentially large inputs go through
 * `CodecPool.ts`. `bytesMax` limits how much memory a malicious batch can make the broker allocate.
 */
import { constants, gunzipSync, gzipSync, zstdCompressSync, zstdDecompressSync } from "node:zlib"
import { CompressionFault, type Compressor, type Decompressor } from "@chronik-effect/core/record/Compression.ts"
import { lz4Compress, lz4Decompress } from "@chronik-effect/core/record/Lz4.ts"
import { CODEC_NAMES, Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { snappyCompress, snappyDecompress } from "@chronik-effect/core/record/Snappy.ts"
import { codeOf, reasonOf } from "../runtime/Thrown.ts"
import { zstdDecompressBorrowed } from "./ZstdContext.ts"

/** Compresses `bytes`. LZ4 and snappy have only one level. */
export const compress: Compressor = (codec, bytes, level) => {
  switch (codec) {
    case Codec.NONE:
      return bytes
    case Codec.GZIP:
      return gzipSync(bytes, { level: level ?? constants.Z_DEFAULT_COMPRESSION })
    case Codec.SNAPPY:
      return snappyCompress(bytes)
    case Codec.LZ4:
      return lz4Compress(bytes)
    case Codec.ZSTD:
      return zstdCompressSync(bytes, {
        params: level === undefined ? {} : { [constants.ZSTD_c_compressionLevel]: level }
      })
  }
}

export const decompress: Decompressor = (codec, bytes, bytesMax) => {
  const content = decompressBorrowed(codec, bytes, bytesMax, false)
  const isBorrowed = content instanceof Uint8Array && (codec === Codec.LZ4 || codec === Codec.SNAPPY)
  return isBorrowed ? content.slice() : content
}

/**
 * Decompresses the records of a Produce request. Unlike `decompress`, it rejects data that the clients' decoders would
 * reject, and the next call of either function may overwrite its result.
 */
export const decompressProduced: Decompressor = (codec, bytes, bytesMax) =>
  decompressBorrowed(codec, bytes, bytesMax, true)

function decompressBorrowed(
  codec: Codec,
  bytes: Uint8Array,
  bytesMax: number,
  isStrict: boolean
): Uint8Array | CompressionFault {
  switch (codec) {
    case Codec.NONE:
      return bytes.length <= bytesMax ? bytes : tooLarge(codec, bytesMax)
    case Codec.GZIP:
      return decompressWithNode(codec, gunzipSync, bytes, bytesMax)
    case Codec.SNAPPY:
      return snappyDecompress(bytes, bytesMax, isStrict)
    case Codec.LZ4:
      return lz4Decompress(bytes, bytesMax, isStrict)
    case Codec.ZSTD:
      return (
        (isStrict ? zstdDecompressBorrowed(bytes, bytesMax) : undefined) ??
        decompressWithNode(codec, zstdDecompressSync, bytes, bytesMax)
      )
  }
}

type NodeDecompress = (
  bytes: Uint8Array,
  options: { readonly maxOutputLength: number; readonly chunkSize: number; readonly info: true }
) => unknown

/** The result of Node's codecs with the `info` option, which Node's type declarations omit. */
interface Inflated {
  readonly buffer: Uint8Array
  readonly engine: { readonly bytesWritten: number }
}

/**
 * The maximum output per input byte. A header that declares more is wrong, and no memory is allocated for the excess.
 */
const RATIO_MAX = { [Codec.GZIP]: 1032, [Codec.ZSTD]: 32_768 } as const
const CHUNK_BYTES_MIN = 64
const CHUNK_BYTES = 16 * 1024
/** The ratio that is assumed for data that declares no size. Few batches compress better. */
const RATIO_ASSUMED = 6

/**
 * Runs one of Node's codecs. The codec's exceptions are caused by client data, so this function returns them as values.
 */
function decompressWithNode(
  codec: typeof Codec.GZIP | typeof Codec.ZSTD,
  nodeDecompress: NodeDecompress,
  bytes: Uint8Array,
  bytesMax: number
): Uint8Array | CompressionFault {
  const declaredBytes = contentBytes(codec, bytes)
  // Check the declared size only for zstd. gzip stores the size in its last bytes, which are arbitrary if the data is
  // truncated.
  if (codec === Codec.ZSTD && declaredBytes > bytesMax) return tooLarge(codec, bytesMax)
  // Try to decompress into one chunk. Otherwise Node concatenates chunks, which holds the content in
  // memory twice.
  const expected = Math.min(estimateContentBytes(codec, bytes), bytes.length * RATIO_MAX[codec], bytesMax) + 1
  try {
    // Node does not accept a limit of 0 bytes.
    const options = {
      maxOutputLength: Math.max(1, bytesMax),
      chunkSize: Math.max(declaredBytes < 0 ? CHUNK_BYTES : CHUNK_BYTES_MIN, expected)
    }
    const { buffer, engine } = nodeDecompress(bytes, { ...options, info: true }) as Inflated
    if (engine.bytesWritten !== bytes.length) {
      return new CompressionFault("corrupt", `The ${CODEC_NAMES[codec]} data is corrupt: it has trailing bytes.`)
    }
    return buffer.length <= bytesMax ? buffer : tooLarge(codec, bytesMax)
  } catch (error) {
    if (codeOf(error) === "ERR_BUFFER_TOO_LARGE") return tooLarge(codec, bytesMax)
    return new CompressionFault("corrupt", `The ${CODEC_NAMES[codec]} data is corrupt: ${reasonOf(error)}.`)
  }
}

/** Returns the uncompressed size that the data declares, or else a generous guess. */
export function estimateContentBytes(codec: Codec, bytes: Uint8Array): number {
  const declared = codec === Codec.NONE ? bytes.length : contentBytes(codec, bytes)
  return declared < 0 ? bytes.length * RATIO_ASSUMED : declared
}

/**
 * Returns the uncompressed size that the data declares, or -1 if it declares none. Reads only a few bytes. Corrupt data
 * may declare a wrong size.
 */
function contentBytes(codec: Codec, bytes: Uint8Array): number {
  return codec === Codec.GZIP ? gzipContentBytes(bytes) : codec === Codec.ZSTD ? zstdContentBytes(bytes) : -1
}

/**
 * Returns the size that the last gzip member declares, which is wrong only in corrupt data. Returns -1 if the data is
 * too short.
 */
function gzipContentBytes(bytes: Uint8Array): number {
  return bytes.length < 18 ? -1 : littleEndian(bytes, bytes.length - 4, 4)
}

/** Returns the size that the first zstd frame declares, or -1 if it declares none. */
function zstdContentBytes(bytes: Uint8Array): number {
  if (bytes.length < 18 || littleEndian(bytes, 0, 4) !== 0xfd2f_b528) return -1
  const descriptor = bytes[4]!
  const single = (descriptor & 0x20) !== 0
  const sizeBytes = [single ? 1 : 0, 2, 4, 8][descriptor >>> 6]!
  const dictionaryBytes = [0, 1, 2, 4][descriptor & 3]!
  const size = littleEndian(bytes, 5 + (single ? 0 : 1) + dictionaryBytes, sizeBytes)
  return sizeBytes === 0 ? -1 : sizeBytes === 2 ? size + 256 : size
}

function littleEndian(bytes: Uint8Array, pos: number, count: number): number {
  let value = 0
  for (let i = count - 1; i >= 0; i--) value = value * 256 + bytes[pos + i]!
  return value
}

function tooLarge(codec: Codec, bytesMax: number): CompressionFault {
  return new CompressionFault(
    "tooLarge",
    `The ${CODEC_NAMES[codec]} data decompresses to more than the allowed ${bytesMax} bytes.`
  )
}
