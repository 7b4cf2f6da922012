import { Effect } from "effect"
import { describe, expect, it } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import type { Disk } from "../../../src/io/disk/Disk.ts"
import {
  appendWaiting,
  ModelLog,
  makeBatch,
  openStream,
  readAll,
  start,
  sweep,
  type World
} from "../log/PartitionStoreWorld.ts"

const run = <A>(effect: Effect.Effect<A, unknown>): Promise<A> => Effect.runPromise(effect)

/**
 * Writes about `bytes` bytes to the WAL, a third each to one busy partition, several moderate ones and several quiet
 * ones.
 */
const fill = (world: World, logs: Map<number, ModelLog>, streams: ReadonlyArray<number>, bytes: number) =>
  Effect.gen(function* () {
    let written = 0
    for (let i = 0; written < bytes; i++) {
      const quiet = i % 40 === 0
      const logId = quiet ? streams[i % streams.length]! : streams[0]!
      const batch = makeBatch({ records: 1 + (i % 3), bytes: quiet ? 60 : 900, timestamp: 1000 + i })
      written += batch.length
      const store = world.stores.find(logId) ?? openStream(world, logId)
      logs.get(logId)!.add(yield* appendWaiting(world, store, batch))
    }
  })

const check = (world: World, logs: Map<number, ModelLog>) =>
  Effect.gen(function* () {
    for (const [logId, log] of logs) {
      const store = world.stores.find(logId) ?? openStream(world, logId)
      expect(store.logEndOffset).toBe(log.end)
      const bytes = yield* readAll(store, log.start, log.end, 40_000)
      expect(Buffer.compare(bytes, log.from(log.start))).toBe(0)
    }
  })

const newLogs = (count: number) => new Map(Array.from({ length: count }, (_, i) => [i + 1, new ModelLog()]))

/** Wraps the disk and tracks the operations that block the event loop on the device or the journal. */
const watched = (disk: Disk["Service"]) => {
  const waits = new Set<string>()
  const watchedDisk: Disk["Service"] = {
    ...disk,
    open: (path, mode) => {
      const file = disk.open(path, mode)
      return {
        ...file,
        datasyncNow: () => {
          waits.add(`datasync ${path}`)
          file.datasyncNow()
        },
        allocate: (position, length) => {
          waits.add(`allocate ${path}`)
          file.allocate(position, length)
        }
      }
    },
    syncDirectory: (path) => {
      waits.add(`syncDirectory ${path}`)
      disk.syncDirectory(path)
    },
    remove: (path) => {
      waits.add(`remove ${path}`)
      disk.remove(path)
    }
  }
  return { disk: watchedDisk, waits }
}

describe("Flusher", () => {
  it("and its WAL do all blocking disk work in the thread pool", () =>
    run(
      Effect.gen(function* () {
        const { disk, waits } = watched(new SimulatedDisk(1).service)
        const world = yield* start(disk, { directBytesMin: 10_000 })
        const logs = newLogs(6)
        for (const logId of logs.keys()) openStream(world, logId)
        world.flusher.start()
        waits.clear()
        for (let round = 0; round < 2; round++) {
          yield* fill(world, logs, [...logs.keys()], 2_000_000)
          const store = world.stores.find(2)!
          logs.get(2)!.add(yield* appendWaiting(world, store, makeBatch({ records: 2, bytes: 20_000 })))
          store.noteHighWatermark(store.logEndOffset)
          yield* world.wal.awaitDurable
          yield* world.flusher.idle
        }
        expect(disk.exists("/data/partitions.checkpoint")).toBe(true)
        expect([...waits]).toEqual([])
        yield* check(world, logs)
        yield* world.close
      })
    ))

  it("copies one log at a time", () =>
    run(
      Effect.gen(function* () {
        const { service } = new SimulatedDisk(1)
        const concurrency: Array<number> = []
        let writing = 0
        const open: Disk["Service"]["open"] = (path, mode) => {
          const file = service.open(path, mode)
          const writeLater: typeof file.writeLater = (bytes, from, length, position, done) => {
            concurrency.push(++writing)
            setImmediate(() => {
              writing--
              file.writeLater(bytes, from, length, position, done)
            })
          }
          return path.endsWith(".log") ? { ...file, writeLater } : file
        }
        const world = yield* start({ ...service, open })
        const stores = [openStream(world, 1), openStream(world, 2)]
        while (!world.wal.segments()[0]!.sealed) {
          for (const store of stores) yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 2_000 }))
        }
        yield* world.wal.awaitDurable
        world.flusher.start()
        yield* world.flusher.idle
        expect(concurrency).toEqual([1, 1])
        yield* world.close
      })
    ))

  it("flushes a busy partition, relocates quiet ones, and every read stays the same", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const world = yield* start(disk.service)
        const logs = newLogs(6)
        for (const logId of logs.keys()) openStream(world, logId)
        world.flusher.start()
        yield* fill(world, logs, [...logs.keys()], 1_500_000)
        yield* world.wal.awaitDurable
        yield* world.flusher.idle
        expect(world.flusher.stats.segments).toBeGreaterThan(3)
        expect(world.flusher.stats.relocatedBatches).toBeGreaterThan(0)
        expect(world.stores.find(1)!.segments.files.length).toBeGreaterThan(3)
        expect(world.stores.find(2)!.segments.files.length).toBe(0)
        expect(world.wal.segments().length).toBeLessThan(4)
        yield* check(world, logs)
        yield* world.close
      })
    ))

  it("comes back after a clean shutdown and after a crash with the same logs", () =>
    run(
      Effect.gen(function* () {
        let disk = new SimulatedDisk(2)
        const logs = newLogs(5)
        for (let life = 0; life < 6; life++) {
          const world = yield* start(disk.service)
          yield* check(world, logs)
          sweep(world)
          world.flusher.start()
          yield* fill(world, logs, [...logs.keys()], 600_000)
          yield* world.wal.awaitDurable
          yield* world.flusher.idle
          yield* check(world, logs)
          if (life % 2 === 0) yield* world.close
          else {
            const next = disk.crash("uneven", life)
            yield* world.close
            disk = next
          }
        }
      })
    ))
})
