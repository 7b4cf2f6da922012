import { Effect, Logger } from "effect"
import { expect, it } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { until } from "../../../../../test/support/Until.ts"
import { appendWaiting, makeBatch, openStream, start, type World } from "../log/PartitionStoreWorld.ts"

const run = <A>(effect: Effect.Effect<A, unknown>): Promise<A> =>
  Effect.runPromise(effect.pipe(Effect.provide(Logger.layer([]))))

const sealed = (world: World) => world.wal.segments().filter((segment) => segment.sealed).length

it("copies nothing that is deleted before its flush is due, and the rest when it is", () =>
  run(
    Effect.gen(function* () {
      const world = yield* start(new SimulatedDisk(1).service)
      const store = openStream(world, 1)
      world.flusher.start()
      const fill = Effect.gen(function* () {
        const from = sealed(world)
        while (sealed(world) < from + 3) yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 2_000 }))
      })
      yield* fill
      yield* world.wal.awaitDurable
      store.startAt(store.logEndOffset)
      yield* world.flusher.idle
      expect(world.flusher.stats).toMatchObject({ segments: 3, flushedBytes: 0 })
      yield* fill
      yield* until("the sealed segments are released", () => sealed(world) === 0, Infinity)
      expect(world.flusher.stats.segments).toBeGreaterThanOrEqual(6)
      expect(world.flusher.stats.flushedBytes).toBeGreaterThan(500_000)
      yield* world.close
    })
  ))
