import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { applyRetention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { effect } from "@effect/vitest"
import { Effect, Logger } from "effect"
import { TestClock } from "effect/testing"
import { describe, expect, it } from "vitest"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import {
  appendWaiting,
  makeBatch,
  openStream,
  readAll,
  SETTINGS,
  start,
  type World
} from "../log/PartitionStoreWorld.ts"

const run = <A>(effect: Effect.Effect<A, unknown>): Promise<A> =>
  Effect.runPromise(effect.pipe(Effect.provide(Logger.layer([]))))

/** 200 batches, a second apart, in files of about 50 KB, and a younger tail in the WAL. */
const filled = (world: World, settings: Partial<TopicSettings>) =>
  Effect.gen(function* () {
    const store = openStream(world, 1, { ...SETTINGS, segmentBytes: 50_000, ...settings })
    world.flusher.start()
    for (let i = 0; i < 200; i++) {
      yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 3000, timestamp: i * 1000 }))
    }
    yield* world.wal.awaitDurable
    yield* world.flusher.idle
    expect(store.segments.files.length).toBeGreaterThan(5)
    expect(store.index.size).toBeGreaterThan(5)
    return store
  })

describe("Retention", () => {
  it("removes whole files by age, and the files are gone from the disk", () =>
    run(
      Effect.gen(function* () {
        const disk = DiskMemory.make()
        const world = yield* start(disk)
        const store = yield* filled(world, { retentionMs: 100_000 })
        const files = store.segments.files.map((file) => file.endOffset)
        expect(applyRetention(store, 150_000)).toBe(true)
        // Everything before second 50 has expired. A file is deleted once its newest record has expired.
        expect(store.logStartOffset).toBe(files.findLast((end) => (end - 1) * 1000 < 50_000))
        expect(applyRetention(store, 150_000)).toBe(false)
        expect((yield* readAll(store, store.logStartOffset, 200, 1e6)).length).toBeGreaterThan(0)
        expect(store.read(store.logStartOffset - 1, 200, 1e6, true).bytes).toBe(0)
        const logs = () => disk.list(store.segments.directory).filter((name) => name.endsWith(".log")).length
        while (logs() > store.segments.files.length) yield* Effect.yieldNow
        yield* world.close
      })
    ))

  it("by size, gets the high watermark from the owner and moves the log start through it", () =>
    run(
      Effect.gen(function* () {
        const world = yield* start(DiskMemory.make())
        const store = yield* filled(world, { retentionBytes: 300_000 })
        const moved: Array<number> = []
        store.listen({ highWatermark: () => 20, startAt: (offset) => void moved.push(offset) })
        applyRetention(store, 0)
        expect(moved).toEqual([store.segments.files.findLast((file) => file.endOffset <= 20)!.endOffset])
        store.listen({})
        applyRetention(store, 0)
        expect(store.sizeBytes).toBeGreaterThanOrEqual(300_000)
        expect(store.sizeBytes).toBeLessThan(360_000)
        yield* world.close
      })
    ))

  it("removes the part in the WAL too when all of it is old; what was removed does not come back", () =>
    run(
      Effect.gen(function* () {
        const disk = DiskMemory.make()
        let world = yield* start(disk)
        const store = yield* filled(world, { retentionMs: 1 })
        expect(applyRetention(store, 1e9)).toBe(true)
        expect([store.logStartOffset, store.logEndOffset, store.segments.files.length, store.index.size]).toEqual([
          200, 200, 0, 0
        ])
        yield* world.wal.awaitDurable
        yield* world.close
        world = yield* start(disk)
        const again = openStream(world, 1)
        expect([again.logStartOffset, again.logEndOffset]).toEqual([200, 200])
        yield* appendWaiting(world, again, makeBatch({ records: 1, bytes: 10 }))
        expect(again.logEndOffset).toBe(201)
        yield* world.close
      })
    ))

  it("removes complete segments that are still in the WAL, by age and by size, also after a start", () =>
    run(
      Effect.gen(function* () {
        const disk = DiskMemory.make()
        const settings = { ...SETTINGS, segmentMs: 1_000, segmentBytes: 1_200, retentionMs: 3_000 }
        let world = yield* start(disk)
        let store = openStream(world, 1, settings)
        for (let i = 0; i < 40; i++) {
          yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 20, timestamp: i * 600 }))
        }
        // Two records per segment: the third record is 1,200 ms after the first.
        expect(applyRetention(store, 12_000)).toBe(true)
        expect(store.logStartOffset).toBe(14)
        expect(applyRetention(store, 12_000)).toBe(false)
        yield* world.close
        world = yield* start(disk)
        store = openStream(world, 1, settings)
        expect(applyRetention(store, 15_000)).toBe(true)
        expect(store.logStartOffset).toBe(20)
        // The active segment is also deleted once all of it has expired, and a new one starts.
        applyRetention(store, 1e9)
        expect([store.logStartOffset, store.logEndOffset]).toEqual([40, 40])
        yield* world.close
        world = yield* start(disk)
        const bySize = openStream(world, 2, { ...settings, retentionMs: -1, retentionBytes: 2_000 })
        for (let i = 0; i < 60; i++) yield* appendWaiting(world, bySize, makeBatch({ records: 1, bytes: 32 }))
        applyRetention(bySize, 1e12)
        expect(bySize.sizeBytes).toBeGreaterThanOrEqual(2_000)
        expect(bySize.sizeBytes).toBeLessThan(3_200)
        expect(bySize.segments.files.length).toBe(0)
        yield* world.close
      })
    ))

  it("counts the age of records without timestamps from when they were seen", () =>
    run(
      Effect.gen(function* () {
        const world = yield* start(DiskMemory.make())
        const store = openStream(world, 1, { ...SETTINGS, retentionMs: 3_000 })
        yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 20, timestamp: -1 }))
        const now = store.context.nowMillis()
        expect(applyRetention(store, now)).toBe(false)
        expect(applyRetention(store, now + 60_000)).toBe(true)
        yield* world.close
      })
    ))

  it("forgets producers that have expired, whatever the policy", () =>
    run(
      Effect.gen(function* () {
        const world = yield* start(DiskMemory.make())
        const store = openStream(world, 1, { ...SETTINGS, deletes: false })
        yield* appendWaiting(
          world,
          store,
          makeBatch({ records: 1, bytes: 10, producer: { id: 1, epoch: 0, sequence: 0 } })
        )
        applyRetention(store, Date.now())
        expect(store.producers.size).toBe(1)
        applyRetention(store, Date.now() + store.producers.expirationMs)
        expect(store.producers.size).toBe(0)
        yield* world.close
      })
    ))
})

const DAY_MS = 86_400_000

effect("records without timestamps age from when the last of their file came, not the first", () =>
  Effect.gen(function* () {
    const world = yield* start(DiskMemory.make())
    const store = openStream(world, 1, { ...SETTINGS, retentionMs: 7 * DAY_MS })
    world.flusher.start()
    const sendAndFlush = Effect.gen(function* () {
      yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 10, timestamp: -1 }))
      yield* world.wal.awaitDurable
      yield* world.flusher.flushNow(store, store.logEndOffset)
      yield* world.retention.round
    })
    yield* sendAndFlush
    yield* TestClock.adjust("6 days")
    yield* sendAndFlush
    expect(store.segments.files).toHaveLength(1)
    yield* TestClock.adjust("2 days")
    yield* world.retention.round
    expect([store.logStartOffset, store.logEndOffset]).toEqual([0, 2])
    yield* TestClock.adjust("6 days")
    yield* world.retention.round
    expect(store.logStartOffset).toBe(2)
    yield* world.close
  })
)
