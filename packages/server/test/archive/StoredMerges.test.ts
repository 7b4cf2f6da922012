import type { Uploaded } from "@chronik-effect/core/archive/Calls.ts"
import { keyOf, TIMELINES } from "@chronik-effect/core/archive/Names.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Deferred, Effect } from "effect"
import { expect, test } from "vitest"
import { MemoryStore } from "../../../transfer/test/objects/MemoryStore.ts"
import { Uploader } from "../../src/archive/upload/Uploader.ts"
import type { Partitions } from "../../src/replication/Partitions.ts"

test("merges from a slow store stop when their time is up, although the pack has room", async () => {
  const [store, timeline, batch] = [new MemoryStore(), "a", buildBatch([{ value: null }])]
  store.objects.set(TIMELINES + timeline, batch).set(keyOf(timeline, "packs", "old"), batch)
  const [offsets, bytes] = [{ baseOffset: 0, endOffset: 1 }, batch.length]
  const place = { pack: "old", packBytes: bytes, position: 0, bytes, crc32c: crc32c(batch, 0, bytes) }
  const stored = [{ ...offsets, ...place, epoch: 0, maxTimestamp: 0 }]
  const ranges = [0, 1, 2, 3].map((partition) => ({ topicId: "t", partition, leaderEpoch: 0, ...offsets, stored }))
  const uploader = new Uploader(store, {} as Partitions["Service"], () => 50 * store.requests.length)
  const reply = Deferred.makeUnsafe<Uploaded>()
  uploader.receive({ upload: { timeline, sequence: 1, budgetMs: 100, ranges }, reply })
  const uploaded = await Effect.runPromise(Effect.andThen(uploader.afterRound(), Deferred.await(reply)))
  expect(uploaded.ranges.map(({ extents }) => extents.length)).toEqual([1, 1, 0, 0])
})
