/** The limits of the cache of downloaded records. */
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { expect, test } from "vitest"
import { ChunkCache } from "../../../src/archive/tier/ChunkCache.ts"

test.each([
  [1, 1_024],
  [4_096, 256]
])("a cache of 1 MiB with chunks of %i bytes keeps the newest %i (Redpanda 12980)", (bytes, kept) => {
  const cache = new ChunkCache(1 << 20, () => 0)
  const extents = Array.from({ length: 1_100 }, (_, position) => ({ pack: "p", position, bytes }) as Extent)
  const place = { boundaries: [{ offset: 0, position: 0 }], end: { offset: 1, position: bytes } }
  for (const extent of extents) cache.add(extent, { ...place, bytes: new Uint8Array(bytes) })
  expect(extents.filter((extent) => cache.find(extent, 0))).toEqual(extents.slice(-kept))
})
