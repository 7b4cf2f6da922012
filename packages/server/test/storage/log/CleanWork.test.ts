/**
 * Batches that decompress to megabytes: the result of a cleaning pass, and that their codecs never run on the event
 * loop.
 */

import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import { COMPACTS, cleanerOf, fingerprint, MIB, recordsOf, run } from "../cleaning/CleanerWorld.ts"
import { appendWaiting, openStream, start, type World } from "./PartitionStoreWorld.ts"

const RECORDS = 8_000

/** Creates JSON records, some of them tombstones, and tracks the newest for each key. */
const appendMany = (world: World, store: PartitionStore, random: Prng, codec: Codec, newest: Map<string, string>) => {
  const base = store.logEndOffset
  const records = Array.from({ length: RECORDS }, (_, i) => {
    const key = `customer-${random.below(RECORDS)}`
    const order = { key, at: base + i, address: { street: "Long Street", town: `Town ${random.below(50)}` } }
    const value = random.chance(0.05) ? null : Buffer.from(`${base + i} ${JSON.stringify(order)}`)
    newest.set(key, fingerprint(base + i, value))
    return { key: Buffer.from(key), value, timestamp: 1_000 + i }
  })
  return appendWaiting(world, store, buildBatch(records, { codec, compress }))
}

it.each([
  ["plain", Codec.NONE],
  ["gzip", Codec.GZIP],
  ["snappy", Codec.SNAPPY],
  ["lz4", Codec.LZ4],
  ["zstd", Codec.ZSTD]
])("keeps the newest record of each key of large batches: %s", (_, codec) =>
  run(
    Effect.scoped(
      Effect.gen(function* () {
        const world = yield* start(DiskMemory.make(), { chunkBytes: 4 * MIB })
        world.flusher.start()
        // Tombstones stay, because this pass only sets their delete horizon.
        const store = openStream(world, 1, { ...COMPACTS, deleteRetentionMs: 86_400_000 })
        const newest = new Map<string, string>()
        for (let i = 0; i < 3; i++) yield* appendMany(world, store, new Prng(i + 1), codec, newest)
        yield* world.flusher.flushNow(store)
        const before = store.segments.bytes
        const cleaner = yield* cleanerOf(world)
        yield* cleaner.round
        expect(cleaner.stats.uncleanable).toBe(0)
        expect(store.segments.bytes).toBeLessThan(before * 0.6)
        expect(yield* recordsOf(store, MIB)).toEqual(newest)
        yield* world.close
      })
    )
  )
)
