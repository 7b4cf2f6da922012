/**
 * Short histories that combine truncation, deletion, compaction and reassignment. After a crash, the log must be
 * unchanged.
 */
import { cpSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { buildMarkerBatch } from "@chronik-effect/core/record/ControlRecord.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import * as LogCleaner from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import { Flusher } from "@chronik-effect/server/storage/flush/Flusher.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { PartitionStores } from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { describe, expect } from "@effect/vitest"
import { Context, Effect, Layer } from "effect"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { Disk } from "../../../src/io/disk/Disk.ts"
import * as DiskNode from "../../../src/io/disk/DiskNode.ts"
import { it } from "../../Ambient.ts"
import {
  append,
  appendWaiting,
  makeBatch,
  openStream,
  readAll,
  SETTINGS,
  start,
  type World,
  type WorldOptions
} from "./PartitionStoreWorld.ts"

const LARGE = 12_000
const OPTIONS = { directBytesMin: 10_000 }
const COMPACTED = { ...SETTINGS, compacts: true, maxCompactionLagMs: 1e12, minCleanableDirtyRatio: 0 }

const by = (producerId: number, baseSequence: number, transactional = false) => ({
  producerId,
  producerEpoch: 0,
  baseSequence,
  transactional
})

/** Its key is the first letter of its text. */
const record = (text: string, producer: Partial<ReturnType<typeof by>> = {}, bytes = 0) =>
  buildBatch(
    [{ timestamp: Date.now(), key: Buffer.from(text[0]!), value: Buffer.from(`<=${text}=>`.padEnd(bytes)) }],
    producer
  )

const marker = (producerId: number, committed: boolean) =>
  buildMarkerBatch({ producerId, producerEpoch: 0, committed, coordinatorEpoch: 0, timestamp: Date.now() })

const put = (world: World, store: PartitionStore, ...batches: ReadonlyArray<Uint8Array>) =>
  Effect.forEach(batches, (batch) => Effect.andThen(appendWaiting(world, store, batch), world.wal.awaitDurable))

const texts = (store: PartitionStore) =>
  Effect.map(readAll(store, store.logStartOffset, store.logEndOffset, 1e6), (bytes) =>
    Array.from(
      Buffer.from(bytes)
        .toString("latin1")
        .matchAll(/<=(\w+)=>/g),
      ([, text]) => text
    )
  )

const storedAt = (store: PartitionStore, batch: Uint8Array) =>
  store.producers.check(batch, 0, Date.now()).duplicate?.baseOffset

const begin = Effect.fnUntraced(function* (
  settings: TopicSettings = SETTINGS,
  disk = new SimulatedDisk(1),
  options: WorldOptions = OPTIONS
) {
  const world = yield* start(disk.service, options)
  const store = openStream(world, 1, settings)
  world.flusher.start()
  const crashed = Effect.suspend(() =>
    Effect.map(start(disk.snapshot("uneven", 1).service, OPTIONS), (next) => openStream(next, 1, settings))
  )
  return { disk, world, store, crashed }
})

/** For histories in which directories are removed. */
const beginOnRealDisk = Effect.gen(function* () {
  const disk = Context.get(yield* Layer.build(DiskNode.layer), Disk)
  const folder = mkdtempSync(join(tmpdir(), "chronik-histories-"))
  yield* Effect.addFinalizer(() => Effect.sync(() => rmSync(folder, { recursive: true })))
  const startIn = (name: string) =>
    Effect.acquireRelease(start(disk, { dataDir: join(folder, name) }), ({ close }) => close)
  const world = yield* startIn("first")
  const store = openStream(world, 1, { ...SETTINGS, fileDeleteDelayMs: 60_000 })
  store.noteHosted(1)
  world.flusher.start()
  const crashed = Effect.suspend(() => {
    cpSync(join(folder, "first"), join(folder, "second"), { recursive: true })
    return Effect.map(startIn("second"), (next) => openStream(next, 1))
  })
  return { world, store, crashed }
})

const compact = Effect.fnUntraced(function* (world: World) {
  const settings = () => ({
    enabled: false,
    backoffMs: 1e6,
    dedupeBufferBytes: 1e6,
    ioBytesPerSecondMax: Number.POSITIVE_INFINITY
  })
  const built = yield* Layer.build(LogCleaner.layer({ compress, settings })).pipe(
    Effect.provideService(PartitionStores, world.stores),
    Effect.provideService(Flusher, world.flusher)
  )
  yield* Context.get(built, LogCleaner.LogCleaner).round
  yield* world.wal.awaitDurable
})

/** Writes to another partition until the WAL has released everything that it holds now. */
const turnWalOver = Effect.fnUntraced(function* (world: World) {
  const other = openStream(world, 2)
  for (let i = 0; i < 120; i++) {
    yield* put(world, other, makeBatch({ records: 1, bytes: 9000 }))
    yield* world.flusher.idle
  }
})

const leaveAndReturn = Effect.fnUntraced(function* (world: World, store: PartitionStore, at: number) {
  world.stores.drop(store, at)
  yield* world.wal.awaitDurable
  const next = openStream(world, 1, store.identity.settings())
  next.noteHosted(at + 1)
  yield* world.wal.awaitDurable
  return next
})

describe("a truncation that is still in the WAL", () => {
  it.live("leaves no hole in files that were compacted since", () =>
    Effect.gen(function* () {
      const { world, store, crashed } = yield* begin(COMPACTED)
      yield* put(world, store, record("x"), record("k1"), record("k2"), record("cut"))
      store.truncateTo(3)
      yield* put(world, store, record("k3"), record("k4"))
      yield* world.flusher.flushNow(store)
      yield* put(world, store, record("z"))
      yield* compact(world)
      expect(yield* texts(yield* crashed)).toEqual(["x", "k4", "z"])
    })
  )

  it.live("does not bring back aborted records that compaction has removed", () =>
    Effect.gen(function* () {
      const { world, store, crashed } = yield* begin(COMPACTED)
      yield* put(world, store, record("x"), record("cut"))
      store.truncateTo(1)
      yield* put(world, store, record("aborted", by(7, 0, true)), marker(7, false))
      yield* world.flusher.flushNow(store)
      yield* put(world, store, record("z"))
      yield* compact(world)
      yield* world.flusher.flushNow(store)
      expect(yield* texts(yield* crashed)).toEqual(["x", "z"])
    })
  )

  it.live("removes nothing from large batches of a topic that is compacted later", () =>
    Effect.gen(function* () {
      const settings = { ...COMPACTED, compacts: false }
      const { world, store, crashed } = yield* begin(settings)
      yield* put(world, store, record("x"), ...["k1", "k2", "k3"].map((text) => record(text, {}, LARGE)))
      settings.compacts = true
      yield* world.flusher.flushNow(store)
      world.stores.context.pending.uncleaned.add(store.logId)
      yield* compact(world)
      expect(yield* texts(yield* crashed)).toEqual(["x", "k3"])
    })
  )

  it.live("keeps the high watermark where it has put it", () =>
    Effect.gen(function* () {
      const { world, store, crashed } = yield* begin()
      yield* put(world, store, record("a"), record("b"), record("c"))
      store.noteHighWatermark(3)
      store.truncateTo(1)
      yield* put(world, store, record("d"), record("e"))
      yield* world.stores.context.journal.checkpoint()
      expect((yield* crashed).manifest.state.highWatermark).toBe(1)
    })
  )
})

describe("a replica that has left a node and come back", () => {
  it.live("has none of the batches that its former log left in the WAL", () =>
    Effect.gen(function* () {
      const { world, store, crashed } = yield* begin()
      store.noteHosted(1)
      yield* put(world, store, record("a"), record("old1"), record("old2"))
      yield* put(world, yield* leaveAndReturn(world, store, 5), record("a"), record("new"))
      yield* world.stores.context.journal.checkpoint()
      expect(yield* texts(yield* crashed)).toEqual(["a", "new"])
    })
  )

  it.live("has none of its former files, also the second time within the delay of their removal", () =>
    Effect.gen(function* () {
      let { world, store, crashed } = yield* beginOnRealDisk
      for (const at of [5, 9]) {
        yield* put(world, store, record("old1"), record("old2"))
        yield* world.flusher.flushNow(store)
        store = yield* leaveAndReturn(world, store, at)
      }
      expect((yield* crashed).logEndOffset).toBe(0)
    })
  )
})

describe("the producer state from deleted records", () => {
  it.live.each(["with", "without"])("outlives the WAL, %s files", (files) =>
    Effect.gen(function* () {
      const { world, store, crashed } = yield* begin()
      yield* put(world, store, record("a", by(7, 0, true)), record("b", by(8, 0)))
      if (files === "with") yield* world.flusher.flushNow(store)
      yield* put(world, store, marker(7, true), record("c", by(8, 1)))
      store.startAt(4)
      yield* turnWalOver(world)
      const after = yield* crashed
      expect(after.producers.transactions.openCount).toBe(0)
      expect(storedAt(after, record("c", by(8, 1)))).toBe(3)
    })
  )

  it.live("is read before the files that follow them", () =>
    Effect.gen(function* () {
      const { world, store, crashed } = yield* begin()
      yield* put(world, store, record("a", by(7, 0, true), LARGE))
      yield* world.flusher.flushNow(store)
      yield* put(world, store, marker(7, true))
      store.startAt(2)
      yield* put(world, store, record("b", by(9, 0, true), LARGE), marker(9, true))
      expect((yield* crashed).producers.transactions.openCount).toBe(0)
    })
  )

  it.live("outlives a truncation after which the log is reread", () =>
    Effect.gen(function* () {
      const { world, store } = yield* begin()
      yield* put(world, store, record("a", by(8, 0)))
      store.startAt(1)
      for (let i = 0; i < 6; i++) yield* put(world, store, record("b", by(7, i)))
      store.truncateTo(2)
      expect([by(8, 0), by(7, 0), by(7, 1)].map((one) => storedAt(store, record("a", one)))).toEqual([0, 1, undefined])
    })
  )
})

it.live("a producer snapshot has no effect before the truncation that it follows is durable", () =>
  Effect.gen(function* () {
    const { disk, world, store } = yield* begin(SETTINGS, new SimulatedDisk(1), { inlineSnapshotBytesMax: 0 })
    yield* put(world, store, record("a", by(7, 0)))
    yield* world.flusher.flushNow(store)
    yield* put(world, store, record("old", by(9, 0)))
    const images = [disk.snapshot("uneven", 0)]
    disk.onOperation = () => void images.push(disk.snapshot("uneven", images.length))
    store.truncateTo(1)
    append(store, record("new", by(8, 0)))
    yield* store.storedProducers.write()
    yield* world.wal.awaitDurable
    disk.onOperation = () => {}
    const found = new Set<string>()
    for (const image of [...images, disk.snapshot("uneven", 0)]) {
      const next = yield* start(image.service)
      const after = openStream(next, 1)
      const kept = yield* texts(after)
      expect(storedAt(after, record("old", by(9, 0)))).toBe(kept.includes("old") ? 1 : undefined)
      expect(storedAt(after, record("new", by(8, 0)))).toBe(kept.includes("new") ? 1 : undefined)
      found.add(kept.join())
      yield* next.close
    }
    expect([...found]).toEqual(["a,old", "a,new"])
  })
)

it.live("the clean checkpoint of an empty node does not hide what is written after it", () =>
  Effect.gen(function* () {
    const disk = new SimulatedDisk(1)
    yield* (yield* start(disk.service)).close
    const { world, store, crashed } = yield* begin(SETTINGS, disk)
    yield* put(world, store, record("a"))
    disk.reject = (operation, path) => (path.includes("checkpoint") && operation === "write" ? "ENOSPC" : undefined)
    yield* world.close
    expect(yield* texts(yield* crashed)).toEqual(["a"])
  })
)
