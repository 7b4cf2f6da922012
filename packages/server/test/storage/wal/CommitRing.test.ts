import { expect, it } from "vitest"
import { CommitRing } from "../../../src/storage/wal/CommitRing.ts"
import { freshChunks } from "../../../src/storage/wal/SpareChunks.ts"
import { GEOMETRY } from "../../../src/storage/wal/WalLayer.ts"

const BYTES = 1024
const held = (ring: CommitRing) => [0, 1, 2, 3, 4, 5].filter((chunk) => ring.holds(chunk * BYTES, 1))

it("the ring still holds a whole segment when the next one begins", () => {
  const ring = new CommitRing(BYTES)
  for (let chunk = 0; chunk <= GEOMETRY.segmentChunks; chunk++) ring.enter(chunk * BYTES, chunk * BYTES)
  expect(held(ring)).toEqual([0, 1, 2, 3, 4])
})

it("a small ring reuses its oldest chunk, but only if that is on disk", () => {
  const ring = new CommitRing(BYTES, freshChunks, 2)
  ring.enter(0)
  const first = ring.chunkAt(0)
  ring.enter(BYTES, 0)
  ring.enter(2 * BYTES, BYTES)
  expect(held(ring)).toEqual([1, 2])
  expect(ring.chunkAt(2 * BYTES)).toBe(first)
  ring.enter(3 * BYTES, 2 * BYTES - 1)
  expect(held(ring)).toEqual([1, 2, 3])
})

it("a small ring does not reuse a leased chunk", () => {
  const ring = new CommitRing(BYTES, freshChunks, 2)
  ring.enter(0)
  const [first, lease] = [ring.chunkAt(0), ring.lease(0)]
  ring.enter(BYTES, BYTES)
  ring.enter(2 * BYTES, 2 * BYTES)
  expect(ring.chunkAt(2 * BYTES)).not.toBe(first)
  lease!.release()
  expect(ring.detachedChunks).toBe(0)
})
