/** Reads a whole file or stream into memory, up to a limit. A pipe or a device has no size, and may have no end. */
import { closeSync, fstatSync, openSync, readSync } from "node:fs"
import { sizeText } from "@chronik-effect/core/text/Units.ts"

/** The limit of settings, keys, certificates and schemas. */
export const FILE_BYTES_MAX: number = 16 * 1024 * 1024
const PIECE_BYTES = 64 * 1024

/** It has a code, like Node's own errors. */
export const tooLarge = (bytesMax: number): Error =>
  Object.assign(new Error(`it is larger than the limit of ${sizeText(bytesMax)}`), { code: "EFBIG" })

/** Throws Node's errors, or `tooLarge`. */
export function readWholeFile(path: string | URL, bytesMax: number = FILE_BYTES_MAX): Buffer {
  const descriptor = openSync(path, "r")
  try {
    if (fstatSync(descriptor).size > bytesMax) throw tooLarge(bytesMax)
    const pieces: Array<Buffer> = []
    const buffer = Buffer.allocUnsafe(PIECE_BYTES)
    for (let size = 0; size <= bytesMax;) {
      const length = readSync(descriptor, buffer, 0, PIECE_BYTES, null)
      if (length === 0) return Buffer.concat(pieces)
      pieces.push(Buffer.from(buffer.subarray(0, length)))
      size += length
    }
    throw tooLarge(bytesMax)
  } finally {
    closeSync(descriptor)
  }
}

/** Rejects with the stream's error, or with `tooLarge`. */
export async function readWholeStream(
  stream: AsyncIterable<Uint8Array>,
  bytesMax: number = FILE_BYTES_MAX
): Promise<Buffer> {
  const pieces: Array<Uint8Array> = []
  let size = 0
  for await (const piece of stream) {
    size += piece.length
    if (size > bytesMax) throw tooLarge(bytesMax)
    pieces.push(piece)
  }
  return Buffer.concat(pieces)
}
