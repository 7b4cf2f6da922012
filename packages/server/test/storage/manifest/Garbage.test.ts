import * as fs from "node:fs"
import * as os from "node:os"
import { applyRetention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Logger } from "effect"
import { TestClock } from "effect/testing"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import * as DiskNode from "../../../src/io/disk/DiskNode.ts"
import {
  append,
  appendWaiting,
  DATA,
  makeBatch,
  openStream,
  SETTINGS,
  start,
  sweep,
  type World
} from "../log/PartitionStoreWorld.ts"
import { turns, until } from "../wal/WalHarness.ts"

/** One partition with all its records in segment files, and the names of the `.log` files. */
const inFiles = (world: World, fileDeleteDelayMs: number) =>
  Effect.gen(function* () {
    const settings = { ...SETTINGS, fileDeleteDelayMs, retentionMs: 1, segmentBytes: 5_000 }
    const store = openStream(world, 1, settings)
    world.flusher.start()
    for (let i = 0; i < 5; i++) yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 3_000 }))
    yield* world.flusher.flushNow(store)
    expect(store.segments.files.length).toBe(5)
    return { store, paths: store.segments.files.map((file) => file.logPath) }
  })

it.effect("files are deleted file.delete.delay.ms after retention releases them", () =>
  Effect.gen(function* () {
    const disk = DiskMemory.make()
    const world = yield* start(disk)
    const { store, paths } = yield* inFiles(world, 60_000)
    expect(applyRetention(store, 1e9)).toBe(true)
    yield* TestClock.adjust("59 seconds")
    expect(paths.every((path) => disk.exists(path))).toBe(true)
    yield* TestClock.adjust("1 second")
    yield* until("the files are gone", () => !paths.some((path) => disk.exists(path)))
    yield* until("nothing waits", () => store.context.garbage.size === 0)
    yield* world.close
  })
)

it.effect("deletion is not delayed if the disk is nearly full or the flusher finds no space", () =>
  Effect.gen(function* () {
    const disk = DiskMemory.make()
    let usableBytes = 50
    const world = yield* start({ ...disk, space: () => ({ totalBytes: 100, usableBytes }) })
    const first = yield* inFiles(world, 60_000)
    usableBytes = 9
    applyRetention(first.store, 1e9)
    yield* until("the files are gone", () => !first.paths.some((path) => disk.exists(path)))
    usableBytes = 50
    first.store.context.garbage.remove(`${DATA}/topics/x`, 60_000)
    expect(first.store.context.garbage.size).toBe(1)
    first.store.context.garbage.hurry()
    yield* until("all of it was taken", () => first.store.context.garbage.size === 0)
    yield* world.close
  })
)

it.effect("a clean shutdown leaves nothing that the next start would not find", () =>
  Effect.gen(function* () {
    const disk = DiskMemory.make()
    const world = yield* start(disk)
    const { store } = yield* inFiles(world, 60_000)
    applyRetention(store, 1e9)
    yield* world.close
    const again = yield* start(disk)
    openStream(again, 1)
    yield* until("the files are gone", () => disk.list(store.segments.directory).length === 0)
    yield* again.close
  })
)

it.live("the remains of removed files after a crash are deleted at the next start", () =>
  Effect.gen(function* () {
    const disk = new SimulatedDisk(1)
    let world = yield* start(disk.service)
    const { store, paths } = yield* inFiles(world, 60_000)
    applyRetention(store, 1e9)
    yield* world.wal.awaitDurable
    const left = disk.crash("uneven", 1)
    yield* world.close
    expect(paths.some((path) => left.service.exists(path))).toBe(true)
    world = yield* start(left.service)
    const again = openStream(world, 1)
    expect(again.logStartOffset).toBe(5)
    yield* until("the files are gone", () => !paths.some((path) => left.service.exists(path)))
    yield* world.close
  })
)

it.live("deleting a topic does not follow a symbolic link in its directory", () =>
  Effect.gen(function* () {
    const { disk } = DiskNode
    const root = yield* Effect.acquireRelease(
      Effect.sync(() => fs.mkdtempSync(disk.join(os.tmpdir(), "chronik-garbage-"))),
      (made) => Effect.sync(() => disk.remove(made))
    )
    const world = yield* Effect.acquireRelease(start(disk, { dataDir: disk.join(root, "data") }), ({ close }) => close)
    const { store } = yield* inFiles(world, 0)
    const archive = disk.join(root, "archive")
    disk.makeDirectory(archive)
    fs.writeFileSync(disk.join(archive, "records"), "")
    fs.symlinkSync(archive, disk.join(store.segments.directory, "archive"))
    world.stores.delete(store)
    yield* Effect.repeat(Effect.yieldNow, { while: () => store.context.garbage.size > 0 })
    expect(disk.exists(store.segments.directory)).toBe(false)
    expect(disk.list(archive)).toEqual(["records"])
  })
)

it.live("a partition's directory that an operator has renamed is not removed", () =>
  Effect.gen(function* () {
    const disk = DiskMemory.make()
    const world = yield* start(disk)
    const { segments } = (yield* inFiles(world, 0)).store
    yield* world.close
    disk.rename(segments.directory, `${DATA}/topics/old-${segments.name}`)
    const again = yield* start(disk)
    openStream(again, 1)
    expect(sweep(again)).toBe(0)
    yield* again.close
  })
)

it.live.each([true, false])(
  "files that retention removes on a full WAL are not missed after a crash (peers: %s)",
  (hasPeers) =>
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      let world = yield* start(disk.service, { hasPeers })
      const { store, paths } = yield* inFiles(world, 0)
      yield* world.stores.context.journal.checkpoint()
      disk.reject = (operation, path) =>
        operation === "allocate" || (operation === "write" && !path.includes("/wal/")) ? "ENOSPC" : undefined
      const fillWal = () => {
        while (store.mark(0));
        return world.wal.full()
      }
      for (const offset of [2, 4]) {
        yield* until("the WAL is full", fillWal)
        store.startAt(offset)
        expect(store.mark(0)).toBe(false)
        yield* until("the files are gone", () => !paths.slice(0, offset).some((path) => disk.service.exists(path)))
      }
      disk.service.syncDirectory(store.segments.directory)
      const left = disk.crash("uneven", 1)
      yield* world.close
      world = yield* start(left.service, { hasPeers })
      const { failure, logStartOffset, logEndOffset } = openStream(world, 1)
      expect([failure, logStartOffset, logEndOffset]).toEqual([undefined, 4, 5])
      yield* world.close
    })
)

const STATES = ["small", "large and saved", "large and unsaved"] as const

it.effect.each(STATES.flatMap((state) => ["records", "topic"].map((deleted) => ({ state, deleted }))))(
  "deleting the $deleted frees a full disk, with a producer state that is $state",
  ({ state, deleted }) =>
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      let world = yield* start(disk.service)
      const settings = { ...SETTINGS, fileDeleteDelayMs: 0, producerExpirationMs: Number.MAX_SAFE_INTEGER }
      const [store, other] = [openStream(world, 1, settings), openStream(world, 2)]
      const from = (id: number) => makeBatch({ records: 1, bytes: 3_000, producer: { id, epoch: 0, sequence: 0 } })
      world.flusher.start()
      disk.reject = (_, path) => (state === "large and unsaved" && path.endsWith(".snapshot") ? "ENOSPC" : undefined)
      for (let i = 0; i < 300; i++)
        yield* appendWaiting(world, store, state === "small" ? makeBatch({ records: 1, bytes: 3_000 }) : from(i))
      yield* world.flusher.flushNow(store)
      yield* world.flusher.idle
      expect(store.manifest.state.snapshot?.stored !== undefined).toBe(state === "large and saved")
      const paths = store.segments.files.map(({ logPath }) => logPath)
      yield* appendWaiting(world, store, from(300))
      // Whatever the node frees by itself is taken at once.
      disk.onOperation = () => {
        disk.capacityBytes = disk.usedBytes
      }
      disk.onOperation("write", "")
      disk.reject = () => undefined
      const small = () => makeBatch({ records: 1, bytes: 3_000 })
      yield* until("the WAL is full", () => {
        while (append(other, small()) !== undefined || other.mark(0));
        return world.wal.full()
      })
      if (deleted === "topic") world.stores.delete(store)
      else store.startAt(300)
      for (let i = 0; i < 20 && paths.some(disk.service.exists); i++)
        yield* Effect.andThen(TestClock.adjust("1 second"), turns(50))
      expect(paths.filter(disk.service.exists)).toEqual([])
      const left = disk.crash("uneven", 1)
      yield* world.close
      world = yield* start(left.service)
      const { failure, logStartOffset, logEndOffset, producers } = openStream(world, 1, settings)
      expect([failure, logStartOffset, logEndOffset]).toEqual(
        deleted === "topic" ? [undefined, 0, 0] : [undefined, 300, 301]
      )
      const stored = state === "large and saved" ? [7, 300] : [300]
      for (const id of deleted === "topic" ? [] : stored)
        expect(producers.check(from(id), 0, 0).duplicate?.baseOffset).toBe(id)
      yield* world.close
    }).pipe(Effect.provide(Logger.layer([])))
)
