import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { type Disk, readWhole } from "../../../src/io/disk/Disk.ts"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import { appendWaiting, DATA, openStream, readAll, start, sweep, type World } from "../log/PartitionStoreWorld.ts"
import { until } from "../wal/WalHarness.ts"

const SECRET = "born in 1815, likes poetry"
const KEPT = "weather of Tuesday"

const holds = (disk: Disk["Service"], text: string): boolean => {
  const within = (path: string): boolean => {
    const names = disk.list(path)
    if (names.length > 0) return names.some((name) => within(disk.join(path, name)))
    return !/\/topics(?:\/[^/]+)?$/.test(path) && Buffer.from(readWhole(disk, path)).includes(text)
  }
  return within(DATA)
}

const send = (world: World, store: PartitionStore, text: string) =>
  appendWaiting(world, store, buildBatch([{ timestamp: 1, value: Buffer.from(text) }]))

const node = Effect.fnUntraced(function* (disk: Disk["Service"]) {
  const world = yield* start(disk)
  const stores = [1, 2].map((logId) => openStream(world, logId))
  sweep(world)
  world.flusher.start()
  return { world, personal: stores[0]!, other: stores[1]! }
})

const stillThere = Effect.fnUntraced(function* (other: PartitionStore) {
  expect(Buffer.from(yield* readAll(other, 0, other.logEndOffset, 1e6)).includes(KEPT)).toBe(true)
})

it.effect("deleted records have left a quiet node's disk after an hour, and nothing else has", () =>
  Effect.gen(function* () {
    const disk = DiskMemory.make()
    const { world, personal, other } = yield* node(disk)
    yield* TestClock.adjust("2 hours")
    for (let i = 0; i < 30; i++) yield* send(world, personal, SECRET)
    yield* send(world, other, KEPT)
    yield* world.wal.awaitDurable
    personal.startAt(30)
    yield* TestClock.adjust("59 minutes")
    expect(holds(disk, SECRET)).toBe(true)
    yield* TestClock.adjust("1 minute")
    yield* until("the records are gone", () => !holds(disk, SECRET))
    yield* stillThere(other)
    const { segments } = world.flusher.stats
    // Nothing was dropped since, so the node does no more work.
    yield* send(world, personal, "later")
    yield* TestClock.adjust("2 days")
    expect(world.flusher.stats.segments).toBe(segments)
    yield* world.close
  })
)

it.effect("so have those of a deleted topic, and what was dropped before a start", () =>
  Effect.gen(function* () {
    const disk = DiskMemory.make()
    let { world, personal, other } = yield* node(disk)
    yield* send(world, personal, SECRET)
    yield* send(world, other, KEPT)
    yield* world.flusher.flushNow(personal)
    world.stores.delete(personal)
    yield* world.close
    expect(holds(disk, SECRET)).toBe(true)
    ;({ world, other } = yield* node(disk))
    yield* TestClock.adjust("1 hour")
    yield* until("the records are gone", () => !holds(disk, SECRET))
    yield* stillThere(other)
    yield* world.close
  })
)

it.effect("a segment in use loses the old blocks behind its end, while it is written to", () =>
  Effect.gen(function* () {
    const disk = DiskMemory.make()
    const { world, personal, other } = yield* node(disk)
    // Several cycles of the WAL, so that every file has been used.
    for (let i = 0; i < 40; i++) yield* send(world, personal, SECRET.repeat(1_500))
    yield* world.wal.awaitDurable
    yield* world.flusher.idle
    yield* world.flusher.flushNow(personal)
    personal.startAt(40)
    yield* world.flusher.erase
    for (let i = 0; i < 200; i++) {
      yield* send(world, other, KEPT.repeat(20))
      yield* Effect.yieldNow
    }
    yield* until("the records are gone", () => !holds(disk, SECRET))
    const bytes = Buffer.from(yield* readAll(other, 0, 200, 1e6))
    expect(bytes.toString("latin1").split(KEPT).length - 1).toBe(4_000)
    yield* world.close
  })
)
