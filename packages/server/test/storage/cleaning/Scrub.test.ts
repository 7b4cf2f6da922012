import * as ScrubModule from "@chronik-effect/server/storage/cleaning/Scrub.ts"
import { PartitionStores } from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { expect } from "@effect/vitest"
import { Context, Effect, Layer } from "effect"
import { TestClock } from "effect/testing"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import { it } from "../../Ambient.ts"
import { appendWaiting, makeBatch, openStream, start } from "../log/PartitionStoreWorld.ts"

const HOUR_MS = 3_600_000

it.effect("the scrub reads its settings only when they change or a pass is due", () =>
  Effect.gen(function* () {
    const world = yield* start(DiskMemory.make())
    let settings = { bytesPerSecond: 0, intervalMs: 6 * HOUR_MS }
    let reads = 0
    let changed = () => {}
    const read = () => {
      reads++
      return settings
    }
    const layer = ScrubModule.layer(read, (listener) => {
      changed = listener
      return () => {}
    })
    const built = yield* Layer.build(Layer.provide(layer, Layer.succeed(PartitionStores, world.stores)))
    const { stats } = Context.get(built, ScrubModule.Scrub)
    const expectIdleAfter = Effect.fnUntraced(function* (change: Partial<typeof settings>, passes: number) {
      settings = { ...settings, ...change }
      changed()
      yield* TestClock.adjust("61 seconds")
      reads = 0
      yield* TestClock.adjust(HOUR_MS)
      expect({ passes: stats.passes, reads }).toEqual({ passes, reads: 0 })
    })
    yield* expectIdleAfter({}, 0)
    yield* expectIdleAfter({ bytesPerSecond: 1_000 }, 1)
    yield* TestClock.adjust(5 * HOUR_MS)
    yield* expectIdleAfter({}, 2)
    yield* expectIdleAfter({ intervalMs: 1.01 * HOUR_MS, bytesPerSecond: 0 }, 2)
    settings = { ...settings, bytesPerSecond: 1_000 }
    changed()
    yield* TestClock.adjust("1 second")
    expect(stats.passes).toBe(3)
    yield* world.close
  })
)

it.effect("the scrub reaches every log even if no pass ends before a restart", () =>
  Effect.gen(function* () {
    const world = yield* start(DiskMemory.make())
    world.flusher.start()
    for (const logId of [1, 2, 3]) {
      const store = openStream(world, logId)
      yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 1_000 * logId }))
      yield* world.wal.awaitDurable
      yield* world.flusher.flushNow(store, 1)
    }
    const firstRead = Effect.gen(function* () {
      const layer = ScrubModule.layer(
        () => ({ bytesPerSecond: 1, intervalMs: HOUR_MS }),
        () => () => {}
      )
      const built = yield* Layer.build(Layer.provide(layer, Layer.succeed(PartitionStores, world.stores)))
      const { stats } = Context.get(built, ScrubModule.Scrub)
      yield* TestClock.adjust("15 minutes")
      yield* Effect.repeat(
        Effect.promise(() => new Promise(setImmediate)),
        { until: () => stats.bytesRead > 0 }
      )
      return Math.floor(stats.bytesRead / 1_000)
    })
    expect(new Set(yield* Effect.replicateEffect(Effect.scoped(firstRead), 20))).toEqual(new Set([1, 2, 3]))
    yield* world.close
  })
)
