import { Effect, Logger } from "effect"
import { describe, expect, it } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import type { Disk } from "../../../src/io/disk/Disk.ts"
import {
  append,
  appendWaiting,
  ModelLog,
  makeBatch,
  openStream,
  readAll,
  SETTINGS,
  start
} from "./PartitionStoreWorld.ts"

const run = <A>(effect: Effect.Effect<A, unknown>): Promise<A> =>
  Effect.runPromise(effect.pipe(Effect.provide(Logger.layer([]))))

const LARGE = { records: 2, bytes: 20_000 }
const OPTIONS = { directBytesMin: 10_000 }

/** Wraps the disk and tracks the writes to each kind of file. */
const counting = (disk: Disk["Service"]) => {
  const bytes = { wal: 0, log: 0, read: 0 }
  const counted: Disk["Service"] = {
    ...disk,
    open: (path, mode) => {
      const file = disk.open(path, mode)
      const kind = path.endsWith(".log") ? "log" : "wal"
      return {
        ...file,
        read: (into, at, length, position) => {
          bytes.read += length
          return file.read(into, at, length, position)
        },
        write: (from, at, length, position) => {
          // The zeros that follow a block to the end of its page do not count.
          bytes[kind] += kind === "log" ? length : from.subarray(at, at + length).findLastIndex(Boolean) + 1
          file.write(from, at, length, position)
        }
      }
    }
  }
  return { disk: counted, bytes }
}

describe("a large batch", () => {
  it("is written once, into its partition's file, together with small ones before it", () =>
    run(
      Effect.gen(function* () {
        const { disk, bytes } = counting(new SimulatedDisk(1).service)
        const world = yield* start(disk, OPTIONS)
        const store = openStream(world, 1)
        const model = new ModelLog()
        const before = { ...bytes }
        for (let i = 0; i < 20; i++) {
          model.add(yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 40 })))
          model.add(yield* appendWaiting(world, store, makeBatch(LARGE)))
          yield* world.wal.awaitDurable
        }
        expect(store.index.size).toBe(0)
        expect(store.segments.endOffset).toBe(model.end)
        expect(store.segments.files.length).toBeGreaterThan(1)
        expect(bytes.log).toBe(model.from(0).length)
        expect(bytes.wal - before.wal).toBeLessThan(20 * 1_000)
        const read = yield* readAll(store, 0, model.end, 50_000)
        expect(Buffer.compare(read, model.from(0))).toBe(0)
        yield* world.close
      })
    ))

  it("goes through the WAL while all files that may be open wait for a sync", () =>
    run(
      Effect.gen(function* () {
        const world = yield* start(new SimulatedDisk(1).service, { ...OPTIONS, openFilesMax: 2 })
        const stores = [1, 2, 3].map((logId) => openStream(world, logId))
        const last = stores.at(-1)!
        for (const store of stores) append(store, makeBatch(LARGE))
        expect([stores.map(({ index }) => index.size), last.context.handles.size]).toEqual([[0, 0, 1], 2])
        yield* world.wal.awaitDurable
        yield* appendWaiting(world, last, makeBatch(LARGE))
        expect([last.index.size, last.context.handles.size]).toEqual([0, 2])
        yield* world.close
      })
    ))

  it("from an idempotent producer is soon covered by a snapshot, so that recovery need not read it", () =>
    run(
      Effect.gen(function* () {
        const world = yield* start(new SimulatedDisk(1).service, OPTIONS)
        world.flusher.start()
        const store = openStream(world, 1, { ...SETTINGS, segmentBytes: 1_000_000 })
        for (let sequence = 0; sequence < 9; sequence++) {
          const producer = { id: 7, epoch: 0, sequence }
          yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 500_000, producer }))
        }
        yield* world.flusher.idle
        expect(store.segments.endOffset).toBe(9)
        expect(store.manifest.state.snapshot?.fromOffset).toBe(9)
        yield* world.close
      })
    ))

  it("after more small batches than it can write along with itself has them flushed, so that later ones are written once", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const world = yield* start(disk.service, OPTIONS)
        world.flusher.start()
        const store = openStream(world, 1)
        const model = new ModelLog()
        for (let i = 0; i < 260; i++)
          model.add(yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 10 })))
        for (const isDirect of [false, true]) {
          model.add(yield* appendWaiting(world, store, makeBatch(LARGE)))
          expect(store.segments.endOffset === model.end).toBe(isDirect)
          yield* world.wal.awaitDurable
          yield* world.flusher.idle
        }
        const next = disk.crash("uneven", 1)
        yield* world.close
        const again = yield* start(next.service, OPTIONS)
        const read = yield* readAll(openStream(again, 1), 0, model.end, 50_000)
        expect(Buffer.compare(read, model.from(0))).toBe(0)
        yield* again.close
      })
    ))

  it("is not read by a reader that wants the next batch", () =>
    run(
      Effect.gen(function* () {
        const { disk, bytes } = counting(new SimulatedDisk(1).service)
        const world = yield* start(disk, OPTIONS)
        const store = openStream(world, 1)
        const batches: Array<Uint8Array> = []
        for (let i = 0; i < 6; i++) {
          batches.push(yield* appendWaiting(world, store, makeBatch({ records: 2, bytes: 40_000 })))
          yield* world.wal.awaitDurable
        }
        // Reads backward, so that no read starts where the previous one ended.
        for (let i = 5; i >= 0; i--) {
          bytes.read = 0
          const { slices } = store.read(2 * i, 12, 41_000, true)
          expect(Buffer.compare(Buffer.concat(slices), batches[i]!)).toBe(0)
          expect(bytes.read).toBeLessThan(60_000)
        }
        yield* world.close
      })
    ))

  it("that was torn ends the log before it, and what is written there later is kept", () =>
    run(
      Effect.gen(function* () {
        const ends = new Set<number>()
        for (let seed = 0; seed < 40; seed++) {
          let disk = new SimulatedDisk(seed)
          const model = new ModelLog()
          for (let life = 0; life < 3; life++) {
            const world = yield* start(disk.service, OPTIONS)
            const store = openStream(world, 1)
            const sequence = () => ({ producer: { id: 7, epoch: 0, sequence: model.end } })
            expect(store.logEndOffset).toBeGreaterThanOrEqual(model.end)
            // The batch is complete, so it is kept although it was never acknowledged.
            if (store.logEndOffset > model.end) model.add(yield* readAll(store, model.end, store.logEndOffset, 1e6))
            ends.add(store.logEndOffset)
            const read = yield* readAll(store, 0, model.end, 1e6)
            expect(Buffer.compare(read, model.from(0))).toBe(0)
            if (model.end > 0) expect([...store.producers.entries()][0]?.lastSequence).toBe(model.end - 1)
            for (let i = 0; i < 3; i++) {
              model.add(yield* appendWaiting(world, store, makeBatch({ ...LARGE, ...sequence() })))
              yield* world.wal.awaitDurable
            }
            expect(store.index.size).toBe(0)
            disk.manualSyncs = true
            append(store, makeBatch({ ...LARGE, ...sequence() }))
            // Its group commit starts in the next event-loop ticks, and the host crashes before it completes.
            for (let turn = 0; turn < 3; turn++) yield* Effect.yieldNow
            const next = disk.crash("uneven", seed)
            yield* world.close
            disk = next
          }
        }
        // Some were torn and some were whole.
        expect(ends.size).toBeGreaterThan(3)
      })
    ))

  it("goes through the log when its files reject it, and leaves no file behind", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const world = yield* start(disk.service, OPTIONS)
        const store = openStream(world, 1)
        const model = new ModelLog()
        disk.reject = (operation, path) => (operation === "write" && path.endsWith(".log") ? "ENOSPC" : undefined)
        for (let i = 0; i < 4; i++) {
          model.add(yield* appendWaiting(world, store, makeBatch(LARGE)))
          yield* world.wal.awaitDurable
        }
        expect(store.index.size).toBe(4)
        expect(disk.service.list(store.segments.directory).filter((name) => name.endsWith(".log"))).toEqual([])
        expect(Buffer.compare(yield* readAll(store, 0, model.end, 1e6), model.from(0))).toBe(0)
        yield* world.close
      })
    ))

  it.each([
    ["file", "datasync"],
    ["directory", "syncDirectory"]
  ])("is never reported as durable if the sync of its %s fails", (_, sync) =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const world = yield* start(disk.service, OPTIONS)
        const store = openStream(world, 1)
        disk.reject = (operation, path) =>
          operation === sync && path.startsWith(store.segments.directory) ? "EIO" : undefined
        append(store, makeBatch(LARGE))
        expect(store.index.size).toBe(0)
        expect((yield* Effect.flip(world.wal.awaitDurable)).message).toContain("EIO")
        yield* world.close
      })
    )
  )

  it("is durable only after its directory was synced, even if descriptors are short at first", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const world = yield* start(disk.service, OPTIONS)
        const store = openStream(world, 1)
        let attempts = 0
        disk.reject = (operation, path) =>
          operation === "syncDirectory" && path === store.segments.directory && ++attempts === 1 ? "EMFILE" : undefined
        append(store, makeBatch(LARGE))
        yield* world.wal.awaitDurable
        expect(attempts).toBe(2)
        yield* world.close
      })
    ))
})
