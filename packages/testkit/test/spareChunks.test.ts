import { CommitRing, RING_CHUNKS } from "@chronik-effect/server/storage/wal/CommitRing.ts"
import { spareChunks } from "@chronik-effect/server/storage/wal/SpareChunks.ts"
import { GEOMETRY } from "@chronik-effect/server/storage/wal/WalLayer.ts"
import { expect, test } from "vitest"
import { startBroker } from "../src/index.ts"

test.for([false, true])(
  "a stopped broker's WAL buffer is reused, and holds nothing of its data (crash: %s)",
  async (crash) => {
    // This reference keeps the spare from being collected.
    const chunk = spareChunks.take(GEOMETRY.chunkBytes)
    const isZero = () => Buffer.compare(chunk, new Uint8Array(chunk.length)) === 0
    spareChunks.giveBack(chunk, 0)
    await using broker = await startBroker({ topics: ["orders"] })
    await broker.produce("orders", { value: "x".repeat(5_000) })
    await broker.restart({ crash })
    await broker.produce("orders", { value: "y" })
    expect(isZero()).toBe(false)
    expect(await broker.topic("orders").records()).toHaveLength(2)
    await broker.stop({ crash })
    expect(isZero()).toBe(true)
  }
)

test("a WAL that skipped to its next segment, and so used one buffer twice, passes on none of its data", () => {
  const bytes = 1 << 16
  const ring = new CommitRing(bytes, spareChunks)
  ring.enter(0)
  ring.chunkAt(0).fill(1)
  ring.enter(RING_CHUNKS * bytes)
  ring.close(RING_CHUNKS * bytes + 100)
  expect(spareChunks.take(bytes).includes(1)).toBe(false)
})
