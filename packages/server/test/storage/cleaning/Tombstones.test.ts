/** Tombstones in a replicated log are removed only after every replica has them. */
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { makeWallClock, WallClock } from "@chronik-effect/server/actor/WallClock.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { Clock, Effect } from "effect"
import { expect, it } from "vitest"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import { appendWaiting, openStream, start, type World } from "../log/PartitionStoreWorld.ts"
import { COMPACTS, cleanerOf, recordsOf, run } from "./CleanerWorld.ts"

const put = (world: World, store: PartitionStore, key: string, value: string | null) =>
  appendWaiting(
    world,
    store,
    buildBatch([{ key: Buffer.from(key), value: value === null ? null : Buffer.from(value), timestamp: 1_000 }])
  )

/** A log with the tombstone for "gone" at offset 1, and the offset that all replicas have reached. */
const replicated = Effect.fnUntraced(function* () {
  const disk = DiskMemory.make()
  const world = yield* start(disk)
  world.flusher.start()
  const store = openStream(world, 1, { ...COMPACTS, deleteRetentionMs: 0 })
  const held = { byAll: 0 }
  store.listen({ heldByAll: () => held.byAll })
  yield* put(world, store, "gone", "old")
  yield* put(world, store, "gone", null)
  yield* put(world, store, "stays", "new")
  yield* world.flusher.flushNow(store)
  const cleaner = yield* cleanerOf(world)
  const keys = Effect.map(recordsOf(store, 1_000), (records) => [...records.keys()])
  return { disk, world, store, held, cleaner, keys }
})

it("keeps a tombstone while a replica lacks it, without rechecking it repeatedly", () =>
  run(
    Effect.scoped(
      Effect.gen(function* () {
        const { world, held, cleaner, keys } = yield* replicated()
        held.byAll = 1
        while ((yield* cleaner.round) > 0);
        expect(yield* keys).toEqual(["gone", "stays"])
        const { passes } = cleaner.stats
        yield* cleaner.round
        expect(cleaner.stats.passes).toBe(passes)
        held.byAll = 3
        while ((yield* cleaner.round) > 0);
        expect(yield* keys).toEqual(["stays"])
        yield* world.close
      })
    )
  ))

it("does not replace a file that has lost a tombstone when a replica was added meanwhile", () =>
  run(
    Effect.scoped(
      Effect.gen(function* () {
        const { disk, world, store, held, cleaner, keys } = yield* replicated()
        held.byAll = 3
        yield* cleaner.round
        const names = disk.list(store.segments.directory)
        const isRewriting = () => disk.list(store.segments.directory).some((name) => !names.includes(name))
        store.listen({ heldByAll: () => (isRewriting() ? 0 : 3) })
        yield* cleaner.round
        expect(cleaner.stats.abortedPasses).toBe(1)
        expect(yield* keys).toEqual(["gone", "stays"])
        yield* world.close
      })
    )
  ))

it("a jump of the clock ends neither a tombstone's time nor the minimum compaction lag", () => {
  const real = Effect.runSync(Effect.clockWith(Effect.succeed))
  const hourMs = 3_600_000
  let nowMs = 1_000
  const clock: Clock.Clock = Object.create(real, { currentTimeMillisUnsafe: { value: () => nowMs } })
  return run(
    Effect.gen(function* () {
      const world = yield* start(DiskMemory.make())
      world.flusher.start()
      const deleting = openStream(world, 1, { ...COMPACTS, deleteRetentionMs: hourMs })
      const lagging = openStream(world, 2, { ...COMPACTS, minCompactionLagMs: hourMs })
      const cleaner = yield* cleanerOf(world)
      const clean = Effect.gen(function* () {
        for (const store of [deleting, lagging]) {
          yield* put(world, store, "stays", "new")
          yield* world.flusher.flushNow(store)
        }
        while ((yield* cleaner.round) > 0);
        return [(yield* recordsOf(deleting, 1_000)).has("gone"), lagging.manifest.state.cleanedOffset]
      })
      yield* put(world, deleting, "gone", null)
      expect(yield* clean).toEqual([true, 0])
      nowMs += 365 * 24 * hourMs
      expect(yield* clean).toEqual([true, 0])
      nowMs += 2 * hourMs
      expect(yield* clean).toEqual([false, 3])
      // The operator may accept the new time, so a new tombstone needs its horizon by that time.
      yield* put(world, deleting, "later", null)
      yield* clean
      expect(deleting.manifest.state.deleteHorizonMillis).toBe(nowMs + hourMs)
      yield* world.close
    }).pipe(
      Effect.scoped,
      Effect.provideService(Clock.Clock, clock),
      Effect.provideService(WallClock, makeWallClock(clock))
    )
  )
})
