/**
 * The interface through which pure code uses the compression codecs. `platform/compression/Compression.ts` implements it.
 *
 * Failures are returned as values, not thrown. Compressed data comes from clients, so corrupt input and decompression
 * bombs are expected.
 */
import type { Codec } from "./RecordBatch.ts"

/** The reason why data could not be decompressed. */
export class CompressionFault {
  readonly _tag = "CompressionFault"
  /** `corrupt`: the data is invalid for the codec. `tooLarge`: the output would exceed the size limit. */
  readonly kind: "corrupt" | "tooLarge"
  /** A complete sentence for the client. */
  readonly message: string

  constructor(kind: "corrupt" | "tooLarge", message: string) {
    this.kind = kind
    this.message = message
  }
}

/** Decompresses into a new array of at most `bytesMax` bytes, or returns the input for `Codec.NONE`. Never throws. */
export type Decompressor = (codec: Codec, bytes: Uint8Array, bytesMax: number) => Uint8Array | CompressionFault

/**
 * Compresses into a new array, or returns the input for `Codec.NONE`. `level` is as in `compression.<codec>.level` and
 * defaults to the codec's default.
 */
export type Compressor = (codec: Codec, bytes: Uint8Array, level?: number) => Uint8Array
