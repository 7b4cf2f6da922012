import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { COMPACTS, cleanerOf, recordsOf, run } from "../cleaning/CleanerWorld.ts"
import { append, ModelLog, makeBatch, openStream, readAll, start, type World } from "./PartitionStoreWorld.ts"

// A new replica of an old compacted log receives billions of offsets in a few fillers.
it("reads, recovers, flushes and truncates a log whose batches in the WAL span more than 2^32 offsets", () =>
  Effect.gen(function* () {
    const disk = new SimulatedDisk(1)
    const log = new ModelLog()
    const check = Effect.fnUntraced(function* (world: World) {
      const store = openStream(world, 1)
      expect([store.logEndOffset, store.failure]).toEqual([log.end, undefined])
      for (const [i, { base, end }] of log.batches.entries()) {
        expect(yield* readAll(store, end - 1, log.end, 1_000)).toEqual(log.from(base))
        if (i % 2 === 1) expect((yield* store.offsetForTimestamp(i * 1_000, log.end))?.offset).toBe(base)
      }
      return store
    })
    const first = yield* start(disk.service)
    for (let i = 1; i < 10; i += 2) {
      log.add(append(openStream(first, 1), fillerBatch(0, 2 ** 31 - 1, 0))!)
      log.add(append(openStream(first, 1), makeBatch({ records: 2, bytes: 20, timestamp: i * 1_000 }))!)
    }
    yield* check(first)
    yield* first.close

    const second = yield* start(disk.service)
    second.flusher.start()
    yield* second.flusher.flushNow(yield* check(second))
    const store = yield* check(second)
    expect(store.segments.endOffset).toBe(log.end)
    log.truncateTo(log.batches[7]!.base)
    store.truncateTo(log.end)
    yield* check(second)
    yield* second.close
  }).pipe(run))

it("compacts away every record of a segment that has the maximum of 2^31 offsets", () =>
  Effect.gen(function* () {
    const world = yield* start(new SimulatedDisk(1).service)
    world.flusher.start()
    const store = openStream(world, 1, COMPACTS)
    const record = () => buildBatch([{ key: Buffer.from("k"), value: Buffer.from("v"), timestamp: 1_000 }])
    for (const batch of [fillerBatch(0, 2 ** 31 - 1, 0), record(), record()]) append(store, batch)
    yield* world.flusher.flushNow(store)
    append(store, record())
    yield* world.wal.awaitDurable
    expect(store.segments.files.map(({ endOffset }) => endOffset)).toEqual([2 ** 31, 2 ** 31 + 1])

    expect(yield* (yield* cleanerOf(world)).round).toBe(1)
    expect(yield* readAll(store, 0, 2 ** 31, 1_000)).toEqual(fillerBatch(0, 2 ** 31, 0))
    expect([...(yield* recordsOf(store, 1_000))]).toEqual([["k", `${2 ** 31 + 1} 1 v`]])
    yield* world.close
  }).pipe(Effect.scoped, run))
