import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { flushBelow } from "@chronik-effect/server/storage/flush/Portions.ts"
import { lastOfRun } from "@chronik-effect/server/storage/log/WalBatches.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { appendWaiting, makeBatch, openStream, start } from "./PartitionStoreWorld.ts"

const written = Effect.gen(function* () {
  const disk = new SimulatedDisk(1)
  const world = yield* start(disk.service, { verifiesRecent: true })
  yield* Effect.addFinalizer(() => world.close)
  const store = openStream(world, 1)
  yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 3_000 }))
  return { disk, world, store, address: store.index.address(0) }
})

it.live.each([
  ["base offset", 7],
  ["leader epoch", 15],
  ["value", 2_000]
] as const)("a read rejects a batch whose %s has changed in the commit ring", ([, position]) =>
  Effect.gen(function* () {
    const { world, store, address } = yield* written
    world.wal.view(address + position, 1)![0]! ^= 1
    expect(() => store.read(0, 1, 10_000, true)).toThrow("the batch at offset 0 is damaged in the WAL")
  })
)

it.live("the flusher verifies every batch of a run that it reads from the WAL's file", () =>
  Effect.gen(function* () {
    const { disk, world, store } = yield* written
    while (store.index.size < 12 || world.wal.view(store.index.address(11), 1) !== undefined)
      yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 3_000 }))
    const last = lastOfRun(store, 0, store.logEndOffset, 10_000)
    expect(last).toBe(2)
    const position = (store.index.address(last) % world.wal.segmentBytes) + 2_000
    disk.damage(`/data/wal/${disk.service.list("/data/wal").toSorted()[0]}`, position, 1)
    // A run ends with its flush, even if the next batch is adjacent.
    yield* flushBelow(store, () => 1)
    expect(store.segments.endOffset).toBe(1)
    const error = yield* Effect.flip(flushBelow(store, () => last + 1))
    expect(error.message).toContain("the batch at offset 2 is damaged in the WAL")
  })
)

it.live("a read rejects a batch that has left the commit ring and has changed in the WAL's file", () =>
  Effect.gen(function* () {
    const { disk, world, store, address } = yield* written
    while (world.wal.view(address, 1) !== undefined)
      yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 20_000 }))
    disk.damage(
      `/data/wal/${disk.service.list("/data/wal").toSorted()[0]}`,
      (address % world.wal.segmentBytes) + 2_000,
      1
    )
    expect(() => store.read(0, 1, 10_000, true)).toThrow("the batch at offset 0 is damaged in the WAL")
  })
)

it.live.each(["the WAL's file", "a segment file"])("small reads from %s do not pin a buffer each", (source) =>
  Effect.gen(function* () {
    const { world, store, address } = yield* written
    const expected = Buffer.from(world.wal.view(address, store.index.length(0))!)
    while (world.wal.view(address, 1) !== undefined)
      yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 20_000 }))
    if (source === "a segment file") yield* flushBelow(store, () => 2)
    const { buffers } = store.context
    const reads = Array.from({ length: 300 }, () => store.read(0, 1, 10_000, true))
    const next = store.read(1, 2, 10_000, true)
    expect(buffers.leasedBytes).toBeLessThan(12 * 2 ** 20)
    expect(reads.every(({ slices }) => Buffer.concat(slices).equals(expected))).toBe(true)
    for (const { leases } of [...reads, next]) for (const lease of leases) lease.release()
    expect(buffers.leasedBytes).toBe(0)
  })
)

it.live.each([
  ["the WAL", 0],
  ["a cold file and the WAL", 2 ** 31],
  ["cold files", 2 ** 32 + 1]
] as const)("a read continues past fillers to the first record, in %s", ([, flushedTo]) =>
  Effect.gen(function* () {
    const world = yield* start(new SimulatedDisk(1).service, { warmBytes: 0 })
    yield* Effect.addFinalizer(() => world.close)
    const store = openStream(world, 1)
    for (const batch of [
      fillerBatch(0, 2 ** 31, 0),
      fillerBatch(0, 2 ** 31, 0),
      makeBatch({ records: 1, bytes: 3_000 })
    ])
      yield* appendWaiting(world, store, batch)
    yield* flushBelow(store, () => flushedTo)
    const warm = store.read(0, store.logEndOffset, 1_000, true)
    expect(warm.cold !== undefined).toBe(flushedTo > 0)
    const read = warm.cold === undefined ? warm : yield* store.readCold(warm.cold)
    for (const lease of read.leases) lease.release()
    expect(read).toMatchObject({ nextOffset: store.logEndOffset, hasEmptyBatch: true })
  })
)
