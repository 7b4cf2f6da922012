import { PRODUCERS_PER_TABLE, type ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import { Effect, Logger } from "effect"
import { describe, expect, it } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { append, appendWaiting, makeBatch, openStream, SETTINGS, start, type World } from "./PartitionStoreWorld.ts"

const run = <A>(effect: Effect.Effect<A, unknown>): Promise<A> =>
  Effect.runPromise(effect.pipe(Effect.provide(Logger.layer([]))))

/** Writes to another partition until all earlier data has left the WAL. */
const pushOut = (world: World, fillers = 60) =>
  Effect.gen(function* () {
    const filler = openStream(world, 99)
    for (let i = 0; i < fillers; i++) yield* appendWaiting(world, filler, makeBatch({ records: 1, bytes: 30_000 }))
    yield* world.wal.awaitDurable
    yield* world.flusher.idle
  })

/** Returns every producer's epoch and the offsets of its last five single-record batches. */
const told = (state: ProducerState) =>
  new Map(
    Array.from(state.entries(), ({ producerId, epoch, lastSequence }) => {
      const offsets = [0, 1, 2, 3, 4, 5].map(
        (back) => state.checkSequence(producerId, epoch, lastSequence - back, 1, 1000).duplicate?.baseOffset
      )
      return [producerId, [epoch, lastSequence, ...offsets]]
    })
  )

/** The test node's clock and the timestamps of its appends are years apart. */
const REMEMBERING = { ...SETTINGS, producerExpirationMs: Number.MAX_SAFE_INTEGER }

describe("producer snapshots", () => {
  it("are consistent if the log grew while they were written", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(7)
        const world = yield* start(disk.service, { chunkBytes: 1024 * 1024 })
        world.flusher.start()
        const store = openStream(world, 1, REMEMBERING)
        const producers = PRODUCERS_PER_TABLE + 1000
        const numbered = (id: number, sequence: number) =>
          makeBatch({ records: 1, bytes: 1, producer: { id, epoch: 0, sequence } })
        for (let id = 0; id < producers; id++) yield* appendWaiting(world, store, numbered(id, 0))
        // Some entries in each table. With five earlier batches, a batch counted twice would evict another.
        const busy = Array.from({ length: producers / 7 }, (_, i) => i * 7)
        for (let i = 1; i < 5; i++) for (const id of busy) yield* appendWaiting(world, store, numbered(id, i))
        let [writes, sequence] = [0, 5]
        disk.reject = (operation, path) => {
          if (operation !== "write" || !path.includes("producers.")) return undefined
          if (writes++ % 3 !== 0) return undefined
          for (const id of busy) {
            if (append(store, numbered(id, sequence)) === undefined) throw new Error("the WAL has no space")
          }
          sequence++
          return undefined
        }
        yield* pushOut(world, 200)
        disk.reject = () => undefined
        expect(writes).toBeGreaterThan(3)
        yield* world.wal.awaitDurable
        const known = told(store.producers)
        expect(known.size).toBe(producers)
        const left = disk.crash("uneven", 2)
        yield* world.close
        const again = yield* start(left.service, { chunkBytes: 1024 * 1024 })
        expect(told(openStream(again, 1, REMEMBERING).producers)).toEqual(known)
        yield* again.close
      })
    ))
})
