import type { Uploaded } from "@chronik-effect/core/archive/Calls.ts"
import { keyOf, TIMELINES } from "@chronik-effect/core/archive/Names.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Deferred, Effect } from "effect"
import { expect, test } from "vitest"
import { MemoryStore, storeFailure } from "../../../../transfer/test/objects/MemoryStore.ts"
import { Uploader } from "../../../src/archive/upload/Uploader.ts"
import type { Partitions } from "../../../src/replication/Partitions.ts"

/** Merges one stored batch for each of four partitions. Each request to the store takes 50 ms. */
function merge(store: MemoryStore, budgetMs: number): Promise<Uploaded> {
  const [timeline, batch] = ["a", buildBatch([{ value: null }])]
  store.objects.set(TIMELINES + timeline, batch).set(keyOf(timeline, "packs", "old"), batch)
  const [offsets, bytes] = [{ baseOffset: 0, endOffset: 1 }, batch.length]
  const place = { pack: "old", packBytes: bytes, position: 0, bytes, crc32c: crc32c(batch, 0, bytes) }
  const stored = [{ ...offsets, ...place, epoch: 0, maxTimestamp: 0 }]
  const ranges = [0, 1, 2, 3].map((partition) => ({ topicId: "t", partition, leaderEpoch: 0, ...offsets, stored }))
  const uploader = new Uploader(store, {} as Partitions["Service"], () => 50 * store.requests.length)
  const reply = Deferred.makeUnsafe<Uploaded>()
  uploader.receive({ upload: { timeline, sequence: 1, budgetMs, ranges }, reply })
  return Effect.runPromise(Effect.andThen(uploader.afterRound(), Deferred.await(reply)))
}

test("merges from a slow store stop when their time is up, although the pack has room", async () => {
  const { ranges, problem } = await merge(new MemoryStore(), 100)
  expect([ranges.map(({ extents }) => extents.length), problem]).toEqual([[1, 1, 0, 0], null])
})

test.each(["timelines/", "packs/old", "put"])(
  "an upload that fails at %s says why, and claims no extent",
  async (at) => {
    const store = new MemoryStore()
    const failure = storeFailure("rejected")
    store.fault = ({ operation, key }, perform) => (operation === at || key.includes(at) ? failure : perform)
    const { ranges, problem } = await merge(store, 1_000)
    const { message } = await Effect.runPromise(Effect.flip(failure))
    expect([ranges.flatMap(({ extents }) => extents), problem]).toEqual([[], message])
  }
)
