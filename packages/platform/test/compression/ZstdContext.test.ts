import { constants, zstdCompressSync } from "node:zlib"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { describe, expect, it } from "vitest"
import { decompress, decompressProduced } from "../../src/compression/Compression.ts"
import { zstdDecompressBorrowed } from "../../src/compression/ZstdContext.ts"
import { fromCLibrary } from "../../src/runtime/CLibrary.ts"

const { ZSTD_c_checksumFlag, ZSTD_c_contentSizeFlag, ZSTD_c_windowLog } = constants
const BYTES_MAX = 8 * 1024 * 1024
const content = Buffer.from(Array.from({ length: 100 }, (_, i) => `{"id":${i * i},"paid":true}`).join())
const unsized = { [ZSTD_c_contentSizeFlag]: 0 }
const hasFfi = fromCLibrary((ffi) => ffi)() !== undefined

const agree = (bytes: Uint8Array, bytesMax = BYTES_MAX): void => {
  const [produced, read] = [decompressProduced, decompress].map((one) => one(Codec.ZSTD, bytes, bytesMax))
  if (produced instanceof Uint8Array && read instanceof Uint8Array) expect(Buffer.compare(produced, read)).toBe(0)
  else expect(produced).toEqual(read)
}

describe.each([
  ["a size", {}],
  ["no size", unsized],
  ["a checksum", { ...unsized, [ZSTD_c_checksumFlag]: 1 }]
])("a produced zstd frame with %s", (_, params) => {
  const frame = zstdCompressSync(content, { params })

  it("reuses the buffer where node:ffi is available, even after a truncated frame", () => {
    const bufferOf = (bytes: Uint8Array) => (decompressProduced(Codec.ZSTD, bytes, BYTES_MAX) as Uint8Array).buffer
    const first = bufferOf(zstdCompressSync(Buffer.concat([content, new Uint8Array(1_000_000)]), { params }))
    agree(frame.subarray(0, 50))
    expect(bufferOf(frame) === first || !hasFfi).toBe(true)
  })

  it("gives the result of node:zlib if it is changed, truncated, extended or too large", () => {
    for (let at = 0; at < frame.length; at++) {
      agree(frame.subarray(0, at))
      for (const bit of at < 12 ? [0, 1, 2, 3, 4, 5, 6, 7] : [at % 8]) agree(frame.with(at, frame[at]! ^ (1 << bit)))
    }
    for (const tail of [Uint8Array.of(0), frame]) agree(Buffer.concat([frame, tail]))
    for (const limit of [0, content.length - 1, content.length]) agree(frame, limit)
  })
})

it.each([
  ["its window", new Uint8Array(1024 * 1024), 19],
  ["the buffer", new Uint8Array(2 * 1024 * 1024 + 1), 22]
])("zstd content that is larger than %s is left to node:zlib", (_, bytes, windowLog) => {
  const frame = zstdCompressSync(bytes, { params: { ...unsized, [ZSTD_c_windowLog]: windowLog } })
  expect(zstdDecompressBorrowed(frame, BYTES_MAX)?.length).toBeUndefined()
  agree(frame)
})
