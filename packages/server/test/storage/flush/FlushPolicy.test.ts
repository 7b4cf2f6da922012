import { FlushPolicy } from "@chronik-effect/server/storage/flush/FlushPolicy.ts"
import { Effect, Logger } from "effect"
import { expect, it } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { until } from "../../../../../test/support/Until.ts"
import { appendWaiting, makeBatch, openStream, start, type World } from "../log/PartitionStoreWorld.ts"

const run = <A>(effect: Effect.Effect<A, unknown>): Promise<A> =>
  Effect.runPromise(effect.pipe(Effect.provide(Logger.layer([]))))

const sealed = (world: World) => world.wal.segments().filter((segment) => segment.sealed).length

it.each([
  ["all sealed segments together while the WAL is quiet", true, 1e9, 2],
  ["one segment at a time under load", false, 1e9, 0],
  ["one segment at a time on a nearly full disk", true, 1e6, 0]
])("a partition flushes %s", (_, isQuiet, usableBytes, expected) =>
  run(
    Effect.gen(function* () {
      const { service } = new SimulatedDisk(1)
      const world = yield* start(service)
      const store = openStream(world, 1)
      const makePolicy = () =>
        new FlushPolicy(world.wal, { ...service, space: () => ({ totalBytes: 1e9, usableBytes }) }, "/")
      const loaded = makePolicy()
      while (sealed(world) < 3) yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 20_000 }))
      const segments = world.wal.segments()
      expect((isQuiet ? makePolicy() : loaded).newestDue(segments[0]!)).toEqual(segments[expected])
      yield* world.close
    })
  )
)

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
