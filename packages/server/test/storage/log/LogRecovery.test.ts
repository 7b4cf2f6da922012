import { Cause, Effect, Exit, Logger } from "effect"
import { describe, expect, it } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { startCountingCalls } from "../../../../../test/support/CallCount.ts"
import { failureOf } from "../../../../../test/support/Reasons.ts"
import { DiskError } from "../../../src/io/disk/Disk.ts"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import {
  append,
  appendWaiting,
  ModelLog,
  makeBatch,
  openStream,
  readAll,
  start,
  sweep,
  type World
} from "./PartitionStoreWorld.ts"

const run = <A>(effect: Effect.Effect<A, unknown>): Promise<A> =>
  Effect.runPromise(effect.pipe(Effect.provide(Logger.layer([]))))

/** Writes to another partition until all earlier data has left the WAL. */
const pushOut = (world: World, rounds: number) =>
  Effect.gen(function* () {
    const filler = openStream(world, 99)
    for (let i = 0; i < rounds * 30; i++) yield* appendWaiting(world, filler, makeBatch({ records: 1, bytes: 30_000 }))
    yield* world.wal.awaitDurable
    yield* world.flusher.idle
  })

describe("recovery of partition logs", () => {
  it("epochs, marks, log start and high watermark survive the recycling of the segments that held them", () =>
    run(
      Effect.gen(function* () {
        let disk = new SimulatedDisk(3)
        for (const end of ["stop", "crash"] as const) {
          const first = yield* start(disk.service)
          first.flusher.start()
          const store = openStream(first, end === "stop" ? 1 : 2)
          store.noteHosted(11)
          for (let i = 0; i < 5; i++) append(store, makeBatch({ records: 1, bytes: 20 }))
          store.notePromise(3)
          store.beginEpoch(3)
          append(store, makeBatch({ records: 1, bytes: 20 }), 3)
          store.beginEpoch(4, true)
          store.beginEpoch(4)
          store.notePromise(7)
          store.startAt(2)
          store.noteHighWatermark(5)
          yield* pushOut(first, 3)
          if (end === "crash") {
            const next = disk.crash("uneven", 1)
            yield* first.close
            disk = next
          } else yield* first.close
          const world = yield* start(disk.service)
          const again = openStream(world, store.logId)
          expect(again.epochs.toPairs()).toEqual([0, 2, 3, 5, ~4, 6])
          expect([again.epochs.isUnclean(3), again.epochs.isUnclean(4)]).toEqual([false, true])
          expect([again.manifest.state.promised, again.manifest.state.hostedAt]).toEqual([7, 11])
          expect([again.logStartOffset, again.logEndOffset, again.manifest.state.highWatermark]).toEqual([2, 6, 5])
          expect(again.epochs.endOffsetFor(0, again.logEndOffset)).toEqual({ leaderEpoch: 0, endOffset: 5 })
          expect(again.epochs.endOffsetFor(4, again.logEndOffset)).toEqual({ leaderEpoch: 4, endOffset: 6 })
          yield* world.close
        }
      })
    ))

  it("a dropped replica leaves only its promise and the metadata offset at which it ended", () =>
    run(
      Effect.gen(function* () {
        let disk = new SimulatedDisk(5)
        for (const rounds of [0, 3]) {
          const first = yield* start(disk.service)
          first.flusher.start()
          const store = openStream(first, 1)
          for (let i = 0; i < 5; i++) yield* appendWaiting(first, store, makeBatch({ records: 1, bytes: 20 }))
          store.notePromise(7)
          first.stores.drop(store, 40 + rounds)
          // With the segments that held all of it recycled, or not.
          yield* pushOut(first, rounds)
          const next = disk.crash("uneven", 1)
          yield* first.close
          disk = next
          const world = yield* start(disk.service)
          expect(world.stores.context.journal.log(1).state.hostedAt).toBe(40 + rounds)
          const again = openStream(world, 1)
          expect([again.logStartOffset, again.logEndOffset, again.manifest.state.promised]).toEqual([0, 0, 7])
          expect(again.epochs.size).toBe(0)
          const last = disk.crash("uneven", 2)
          yield* world.close
          disk = last
        }
      })
    ))

  it("a truncation of flushed files persists after the WAL has recycled its record", () =>
    run(
      Effect.gen(function* () {
        let disk = new SimulatedDisk(4)
        let world = yield* start(disk.service)
        world.flusher.start()
        const store = openStream(world, 1)
        const log = new ModelLog()
        for (let i = 0; i < 100; i++)
          log.add(yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 9000 })))
        yield* pushOut(world, 2)
        expect(store.segments.endOffset).toBe(100)
        store.truncateTo(37)
        log.truncateTo(37)
        log.add(append(store, makeBatch({ records: 1, bytes: 50 }))!)
        yield* pushOut(world, 3)
        const next = disk.crash("uneven", 9)
        yield* world.close
        disk = next
        world = yield* start(disk.service)
        const again = openStream(world, 1)
        expect(again.logEndOffset).toBe(38)
        expect(Buffer.compare(yield* readAll(again, 0, 38, 50_000), log.from(0))).toBe(0)
        yield* world.close
      })
    ))

  it("relocated copies are not mistaken for the end of a log whose rest was flushed", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(8)
        let world = yield* start(disk.service)
        const store = openStream(world, 1)
        const filler = openStream(world, 99)
        const log = new ModelLog()
        const fill = Effect.gen(function* () {
          for (let i = 0; i < 9; i++) yield* appendWaiting(world, filler, makeBatch({ records: 1, bytes: 30_000 }))
        })
        // A little in the first segment and a lot in the second. Once both are flushed, the little has been relocated
        // to the third.
        for (let i = 0; i < 3; i++) log.add(yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 100 })))
        yield* fill
        for (let i = 0; i < 9; i++) log.add(yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 9000 })))
        yield* fill
        yield* world.wal.awaitDurable
        world.flusher.start()
        yield* world.flusher.idle
        expect(world.flusher.stats.relocatedBatches).toBeGreaterThanOrEqual(3)
        expect([store.segments.endOffset, store.index.size]).toEqual([12, 0])
        while (world.wal.segments().length > 1) yield* Effect.yieldNow
        for (let i = 0; i < 50; i++) yield* Effect.yieldNow
        const next = disk.crash("uneven", 4)
        yield* world.close
        world = yield* start(next.service)
        const again = openStream(world, 1)
        expect(again.logEndOffset).toBe(12)
        expect(Buffer.compare(yield* readAll(again, 0, 12, 50_000), log.from(0))).toBe(0)
        yield* world.close
      })
    ))

  it("records older than the oldest remembered leader epoch are not mistaken for damage", () =>
    run(
      Effect.gen(function* () {
        const world = yield* start(DiskMemory.make())
        world.flusher.start()
        const store = openStream(world, 1)
        const log = new ModelLog()
        // An earlier release has merged the records' epoch into this one.
        store.reset(0, 1, false, undefined)
        for (let i = 0; i < 100; i++)
          log.add(yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 9000 })))
        yield* pushOut(world, 2)
        expect(store.epochs.firstEpoch).toBe(1)
        expect(Buffer.from(yield* readAll(store, 0, 100, 20_000)).equals(log.from(0))).toBe(true)
        expect(store.failure).toBeUndefined()
        yield* world.close
      })
    ))

  it("a damaged checkpoint stops the start with a message", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(5)
        const world = yield* start(disk.service)
        append(openStream(world, 1), makeBatch({ records: 1, bytes: 10 }))
        yield* world.close
        disk.damage("/data/partitions.checkpoint", 60, 4)
        const exit = yield* Effect.exit(start(disk.service))
        expect(Exit.isFailure(exit) && (Cause.squash(exit.cause) as Error).message).toContain(
          "checkpoint has an invalid checksum"
        )
      })
    ))

  it("a replica that loses its last file keeps its log end, even if the WAL has forgotten the records", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(6)
        const first = yield* start(disk.service, { hasPeers: true })
        first.flusher.start()
        const store = openStream(first, 1)
        // A checkpoint always follows the WAL's first cycle.
        yield* pushOut(first, 2)
        for (let i = 0; i < 100; i++) yield* appendWaiting(first, store, makeBatch({ records: 1, bytes: 9000 }))
        yield* pushOut(first, 2)
        const last = store.segments.files.at(-1)!
        expect(last.endOffset).toBe(100)
        const next = disk.crash("uneven", 4).service
        yield* first.close
        next.remove(last.logPath)
        for (const life of ["after the crash", "after a stop"]) {
          const world = yield* start(next, { hasPeers: true })
          const { logEndOffset, failure } = openStream(world, 1)
          expect([logEndOffset, failure?.kind], life).toEqual([100, "damaged"])
          yield* world.close
        }
      })
    ))

  it("a file that cannot be opened stops its replica only, and the next start has all records", () =>
    run(
      Effect.gen(function* () {
        const disk = DiskMemory.make()
        let world = yield* start(disk)
        world.flusher.start()
        const store = openStream(world, 1)
        const log = new ModelLog()
        for (let i = 0; i < 100; i++)
          log.add(yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 9000 })))
        yield* pushOut(world, 2)
        const { logPath } = store.segments.files[0]!
        yield* world.close
        const open: typeof disk.open = (path, mode) => {
          if (path === logPath) throw new DiskError({ operation: "open", path, code: "EIO" })
          return disk.open(path, mode)
        }
        world = yield* start({ ...disk, open })
        expect([1, 99].map((logId) => openStream(world, logId).failure?.kind)).toEqual(["damaged", undefined])
        yield* world.close
        world = yield* start(disk)
        expect(Buffer.compare(yield* readAll(openStream(world, 1), 0, 100, 50_000), log.from(0))).toBe(0)
        yield* world.close
      })
    ))

  it("a directory that is missing after a crash can be put back", () =>
    run(
      Effect.gen(function* () {
        const first = new SimulatedDisk(7)
        let world = yield* start(first.service)
        world.flusher.start()
        const store = openStream(world, 1)
        const log = new ModelLog()
        for (let i = 0; i < 100; i++)
          log.add(yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 9000 })))
        yield* pushOut(world, 2)
        log.add(append(store, makeBatch({ records: 1, bytes: 50 }))!)
        yield* world.wal.awaitDurable
        const disk = first.crash("uneven", 1).service
        yield* world.close
        const { directory } = store.segments
        const list = (path: string) => disk.list(path).filter((name) => disk.join(path, name) !== directory)
        world = yield* start({ ...disk, list })
        expect(openStream(world, 1).failure?.kind).toBe("damaged")
        yield* world.close
        world = yield* start(disk)
        const again = openStream(world, 1)
        expect(again.logStartOffset).toBe(0)
        expect(Buffer.compare(yield* readAll(again, 0, 101, 50_000), log.from(0))).toBe(0)
        yield* world.close
      })
    ))

  it("a missing segment file is an error of reads that need it, and no offset is used twice", () =>
    run(
      Effect.gen(function* () {
        const disk = DiskMemory.make()
        let world = yield* start(disk)
        world.flusher.start()
        const store = openStream(world, 1)
        for (let i = 0; i < 200; i++) yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 9000 }))
        yield* pushOut(world, 2)
        const files = store.segments.files.map((file) => file)
        yield* world.close
        for (const path of files[1]!.paths) disk.remove(path)
        world = yield* start(disk)
        const again = openStream(world, 1)
        expect(again.logEndOffset).toBe(200)
        const read = (offset: number) => Effect.exit(readAll(again, offset, 200, 20_000))
        expect(Exit.isSuccess(yield* read(files[2]!.baseOffset))).toBe(true)
        for (const offset of [0, files[1]!.baseOffset]) {
          expect(failureOf(yield* read(offset)), `offset ${offset}`).toContain(".log: ENOENT")
        }
        yield* world.close
      })
    ))

  it("duplicates are known after a crash, whether the first copy is in files or in the WAL", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(6)
        const world = yield* start(disk.service)
        world.flusher.start()
        const store = openStream(world, 1)
        const sent: Array<Uint8Array> = []
        for (let i = 0; i < 60; i++) {
          const batch = makeBatch({ records: 1, bytes: 9000, producer: { id: 5, epoch: 0, sequence: i } })
          sent.push(yield* appendWaiting(world, store, batch))
        }
        yield* pushOut(world, 2)
        expect(store.index.size).toBe(0)
        const next = disk.crash("uneven", 2)
        yield* world.close
        const second = yield* start(next.service)
        const again = openStream(second, 1)
        const duplicate = again.producers.check(sent[58]!, 0, 1000)
        expect(duplicate.duplicate).toEqual({ baseOffset: 58, endOffset: 59 })
        expect(again.producers.check(sent[3]!, 0, 1000).errorCode).toBe(45)
        yield* second.close
      })
    ))

  it("ten thousand partitions open with bounded work each, after a stop and after a crash", () =>
    run(
      Effect.gen(function* () {
        const disk = DiskMemory.make()
        const options = { chunkBytes: 4 * 1024 * 1024 }
        const count = 10_000
        let world = yield* start(disk, options)
        for (let logId = 1; logId <= count; logId++) {
          const store = openStream(world, logId)
          if (logId % 100 === 0) yield* Effect.yieldNow
          yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 20 }))
        }
        sweep(world)
        yield* world.close
        for (const kind of ["clean", "after a crash"]) {
          // No WAL segment has been recycled, so the WAL alone has everything.
          if (kind !== "clean") disk.remove("/data/partitions.checkpoint")
          const stopCounting = startCountingCalls()
          world = yield* start(disk, options)
          for (let logId = 1; logId <= count; logId++) openStream(world, logId)
          expect(stopCounting() / count, `calls per partition, ${kind}`).toBeLessThan(250)
          expect(world.stores.find(count)!.logEndOffset).toBe(1)
          sweep(world)
          yield* world.close
        }
      })
    ))
})

it.each([0, 1])(
  "a log whose files cannot be read at startup remembers its truncation (%i batches after it)",
  (behind) =>
    run(
      Effect.gen(function* () {
        let disk = new SimulatedDisk(1)
        let world = yield* start(disk.service, { hasPeers: true })
        const crash = Effect.gen(function* () {
          yield* world.wal.awaitDurable
          const left = disk.crash("uneven", 1)
          yield* world.close
          disk = left
          world = yield* start(disk.service, { hasPeers: true })
        })
        const large = (sequence: number) =>
          makeBatch({ records: 1, bytes: 35_000, producer: { id: 7, epoch: 0, sequence } })
        const store = openStream(world, 1)
        world.flusher.start()
        for (let i = 0; i < 5; i++) yield* appendWaiting(world, store, large(i))
        yield* pushOut(world, 1)
        store.truncateTo(2)
        store.beginEpoch(1)
        for (let i = 0; i < behind; i++) append(store, makeBatch({ records: 1, bytes: 40_000 }), 1)
        yield* crash
        disk.reject = (operation, path) => (operation === "open" && path.endsWith(".log") ? "EIO" : undefined)
        expect(openStream(world, 1).failure?.kind).toBe("damaged")
        disk.reject = () => undefined
        world.flusher.start()
        yield* pushOut(world, 1)
        yield* crash
        const { logEndOffset, epochs, segments, producers } = openStream(world, 1)
        expect([logEndOffset, epochs.toPairs(), segments.files[0]!.size]).toEqual([
          2 + behind,
          [0, 0, 1, 2],
          2 * large(0).length
        ])
        expect(producers.check(large(2), 0, Date.now()).duplicate).toBeUndefined()
        yield* world.close
      })
    )
)
