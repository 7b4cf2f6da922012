/**
 * Decompresses ordinary zstd batches with one reused context and buffer, by calling Node's own zstd library.
 *
 * `node:zlib` allocates a context, a window and an output buffer per call, and copies from the window to the output. It
 * still handles all input that this module declines, so it alone rejects data.
 */
import { fromCLibrary } from "../runtime/CLibrary.ts"

type Decompress = (bytes: Uint8Array, bytesMax: number) => Uint8Array | undefined

const OUTPUT_BYTES = 2 * 1024 * 1024
/** Enough for the context and one block of input. The library allocates nothing else. */
const CONTEXT_BYTES = 512 * 1024
/** `ZSTD_d_stableOutBuffer`: the output serves as the window. */
const STABLE_OUTPUT = 1001
/** `ZSTD_reset_session_only` */
const RESET_SESSION = 1
const SINGLE_SEGMENT = 0x20
const LAST_BLOCK = 1
const RUN_BLOCK = 2
const BLOCK_BYTES_MAX = 128 * 1024
/** A frame that holds the byte 7 three times. */
const TEST_FRAME = Uint8Array.of(0x28, 0xb5, 0x2f, 0xfd, 0, 0, 0x1b, 0, 0, 7)

/**
 * Returns a view that is valid until the next call. Returns undefined unless `bytes` is exactly one valid frame whose
 * content fits `bytesMax` and the buffer, and the library is available.
 */
export const zstdDecompressBorrowed: Decompress = (bytes, bytesMax) => {
  // In content that is larger than the window, a match could reach data that the consumers' decoders have dropped.
  const windowBytes = (bytes[4]! & SINGLE_SEGMENT) === 0 ? 2 ** (10 + (bytes[5]! >> 3)) : OUTPUT_BYTES
  const limit = Math.min(bytesMax, windowBytes, OUTPUT_BYTES)
  return seemsToFit(bytes, limit) ? library()?.(bytes, limit) : undefined
}

/** Counts the frame's blocks, so that large content is not decompressed twice. */
const seemsToFit = (bytes: Uint8Array, limit: number): boolean => {
  const descriptor = bytes[4]!
  let pos = ((descriptor & SINGLE_SEGMENT) === 0 ? [6, 8, 10, 14] : [6, 7, 9, 13])[descriptor >> 6]!
  for (let size = 0; size < limit && pos + 3 <= bytes.length; size += BLOCK_BYTES_MAX) {
    const header = bytes[pos]! | (bytes[pos + 1]! << 8) | (bytes[pos + 2]! << 16)
    if ((header & LAST_BLOCK) !== 0) return true
    pos += 3 + ((header & RUN_BLOCK) === 0 ? header >> 3 : 1)
  }
  return false
}

const library = fromCLibrary((ffi) => {
  const zstd = ffi.dlopen(null, {
    ZSTD_initStaticDStream: { arguments: ["pointer", "u64"], return: "pointer" },
    ZSTD_DCtx_setParameter: { arguments: ["pointer", "i32", "i32"], return: "u64" },
    ZSTD_DCtx_reset: { arguments: ["pointer", "i32"], return: "u64" },
    ZSTD_decompressStream: { arguments: ["pointer", "pointer", "pointer"], return: "u64" }
  }).functions
  // The output, the context, and a `ZSTD_outBuffer` and a `ZSTD_inBuffer` (address, size, position).
  const memory = new ArrayBuffer(OUTPUT_BYTES + CONTEXT_BYTES + 48)
  const structs = new BigUint64Array(memory, OUTPUT_BYTES + CONTEXT_BYTES)
  const address = ffi.getRawPointer(memory)
  const structsAddress = address + BigInt(structs.byteOffset)
  const context = zstd.ZSTD_initStaticDStream(address + BigInt(OUTPUT_BYTES), BigInt(CONTEXT_BYTES))
  if (!context || zstd.ZSTD_DCtx_setParameter(context, STABLE_OUTPUT, 1) !== 0n) return undefined
  const decompress: Decompress = (bytes, bytesMax) => {
    // Reading `buffer` moves a small array out of the heap, where its address could change.
    const { buffer, byteOffset, length } = bytes
    if (!(buffer instanceof ArrayBuffer)) return undefined
    structs.set([address, BigInt(bytesMax), 0n, ffi.getRawPointer(buffer) + BigInt(byteOffset), BigInt(length), 0n])
    zstd.ZSTD_DCtx_reset(context, RESET_SESSION)
    const isComplete = zstd.ZSTD_decompressStream(context, structsAddress, structsAddress + 24n) === 0n
    return isComplete && Number(structs[5]) === length ? new Uint8Array(memory, 0, Number(structs[2])) : undefined
  }
  return decompress(TEST_FRAME, 3)?.join() === "7,7,7" ? decompress : undefined
})
