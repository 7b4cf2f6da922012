/** What a log does at the edges of its data: below its start, in compacted ranges, and next to damage. */
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { buildMarkerBatch } from "@chronik-effect/core/record/ControlRecord.ts"
import { applyRetention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { segmentName } from "@chronik-effect/server/storage/segment/Names.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { writeWhole } from "../../../src/io/disk/Disk.ts"
import { run, until } from "../../replication/PartitionHarness.ts"
import { COMPACTS, cleanerOf } from "../cleaning/CleanerWorld.ts"
import { appendWaiting, type BatchShape, makeBatch, openStream, SETTINGS, start } from "./PartitionStoreWorld.ts"

/** Starts a node with one log. Batches of 10 kB or more go straight to files, and every snapshot is a file. */
const nodeOn = Effect.fnUntraced(function* (disk: SimulatedDisk, settings = SETTINGS) {
  const options = { directBytesMin: 10_000, inlineSnapshotBytesMax: 0, chunkBytes: 256 * 1024 }
  const world = yield* Effect.acquireRelease(start(disk.service, options), ({ close }) => close)
  const store = openStream(world, 1, settings)
  const put = Effect.fnUntraced(function* (bytes: number, shape: Partial<BatchShape> = {}, to = store) {
    yield* appendWaiting(world, to, makeBatch({ records: 1, bytes, ...shape }))
    yield* world.wal.awaitDurable
  })
  return { disk, world, store, put }
})

it("a kept file stays until the copy has its last offset, whatever unlisted file lies next to it", () =>
  run(
    Effect.gen(function* () {
      const { disk, world, store, put } = yield* nodeOn(new SimulatedDisk(1), { ...SETTINGS, segmentBytes: 50_000 })
      for (let i = 0; i < 5; i++) yield* put(20_000)
      const paths = store.segments.files.map(({ logPath }) => logPath)
      expect(store.segments.files.map(({ baseOffset }) => baseOffset)).toEqual([0, 2, 4])
      writeWhole(
        disk.service,
        store.segments.directory,
        `${segmentName({ baseOffset: 3, id: 0 })}.log`,
        Uint8Array.of()
      )
      store.fail({ kind: "damaged", reason: "A file is damaged." })
      world.stores.drop(store, 5)
      const copy = openStream(world, 1)
      copy.noteHosted(6)
      const keptAfter = Effect.fnUntraced(function* (batches: number) {
        for (let i = 0; i < batches; i++) yield* put(10, {}, copy)
        world.stores.kept.trim(copy)
        yield* until("the garbage is removed", () => copy.context.garbage.size === 0)
        return paths.map((path) => disk.service.exists(path))
      })
      expect(yield* keptAfter(3)).toEqual([false, true, true])
      expect(yield* keptAfter(1)).toEqual([false, false, true])
    })
  ))

it("a batch may straddle the log start while deleted batches wait for a producer snapshot", () =>
  run(
    Effect.gen(function* () {
      const { disk, world, store, put } = yield* nodeOn(new SimulatedDisk(1))
      yield* put(10, { records: 3, producer: { id: 7, epoch: 0, sequence: 0 } })
      store.startAt(3)
      expect(store.manifest.awaitsSnapshot).toBe(true)
      const filler = fillerBatch(1, 6, 0)
      expect(store.append(filler, 0, filler.length, 1, 0, 0)).toBeGreaterThanOrEqual(0)
      yield* world.wal.awaitDurable
      const next = (yield* nodeOn(disk.snapshot("uneven", 1))).store
      expect([next.failure, next.read(3, 6, 1e6, true).nextOffset, next.producers.epochOf(7)]).toEqual([
        undefined,
        6,
        0
      ])
    })
  ))

it("a damaged header of a large batch does not become producer state", () =>
  run(
    Effect.gen(function* () {
      const { disk, store, put } = yield* nodeOn(new SimulatedDisk(1))
      yield* put(70_000, { producer: { id: 7, epoch: 0, sequence: 0 } })
      yield* put(10)
      yield* store.context.journal.proven
      const intact = (yield* nodeOn(disk.snapshot("uneven", 1))).store
      expect([intact.failure, intact.producers.epochOf(7)]).toEqual([undefined, 0])
      const left = disk.snapshot("uneven", 1)
      const PRODUCER_EPOCH_AT = 52
      left.damage(store.segments.files[0]!.logPath, PRODUCER_EPOCH_AT, 1)
      const next = (yield* nodeOn(left)).store
      expect([next.failure?.kind, next.producers.epochOf(7)]).toEqual(["damaged", -1])
    })
  ))

it.each(["offsetForTimestamp", "maxTimestamp"] as const)(
  "%s fails at a damaged header instead of skipping the file",
  (search) =>
    run(
      Effect.gen(function* () {
        const { disk, world, store, put } = yield* nodeOn(new SimulatedDisk(1))
        for (const timestamp of [1000, 2000, 3000, 5000]) yield* put(100, { timestamp })
        world.flusher.start()
        yield* world.flusher.flushNow(store)
        yield* put(100, { timestamp: 4000 })
        store.startAt(1)
        const file = store.segments.files[0]!
        const MAGIC_AT = 16
        disk.damage(file.logPath, file.locate(2).position + MAGIC_AT, 1)
        const found = search === "maxTimestamp" ? store.maxTimestamp(5) : store.offsetForTimestamp(2500, 5)
        expect(yield* Effect.catch(found, () => Effect.succeed(store.failure?.kind))).toBe("damaged")
      })
    )
)

it("a file that compaction has emptied expires with the records after it", () =>
  run(
    Effect.gen(function* () {
      const settings = { ...COMPACTS, deletes: true, retentionMs: 60_000, segmentBytes: 1_500 }
      const { world, store } = yield* nodeOn(new SimulatedDisk(1), settings)
      const timestamp = store.context.nowMillis() - 50_000
      world.flusher.start()
      for (const key of [1, 1, 2]) {
        yield* appendWaiting(
          world,
          store,
          buildBatch([{ timestamp, key: Uint8Array.of(key), value: new Uint8Array(1_000) }])
        )
      }
      yield* world.flusher.flushNow(store)
      yield* (yield* cleanerOf(world)).round
      expect(store.segments.files.map(({ entry }) => entry.maxTimestamp)).toEqual([-1, timestamp, timestamp])
      const startAtAge = (ageMs: number) => {
        applyRetention(store, timestamp + ageMs)
        return store.logStartOffset
      }
      expect([startAtAge(60_000), startAtAge(60_001)]).toEqual([0, 3])
    })
  ))

it.each([true, false])(
  "a restart after a truncation reopens no transaction whose marker is gone (committed: %s)",
  (committed) =>
    run(
      Effect.gen(function* () {
        const settings = { ...COMPACTS, segmentBytes: 1_000 }
        const { disk, world, store } = yield* nodeOn(new SimulatedDisk(1), settings)
        const batchOf = (producerId: number, baseSequence: number) =>
          buildBatch([{ timestamp: 1000, key: Uint8Array.of(baseSequence), value: new Uint8Array(1_000) }], {
            producerId,
            producerEpoch: 0,
            baseSequence,
            transactional: producerId === 1
          })
        const marker = buildMarkerBatch({
          producerId: 1,
          producerEpoch: 0,
          committed,
          coordinatorEpoch: 0,
          timestamp: 1000
        })
        const others = Array.from({ length: 7 }, (_, sequence) => batchOf(2, sequence))
        for (const batch of [batchOf(1, 0), marker, ...others]) yield* appendWaiting(world, store, batch)
        world.flusher.start()
        yield* world.flusher.flushNow(store)
        yield* store.storedProducers.write()
        store.producers.transactions.firstUnstable(store.logEndOffset)
        store.startAt(1)
        const cleaner = yield* cleanerOf(world)
        while (store.read(1, 2, 1e6, true).hasRecords) yield* cleaner.round
        // Producer 2 loses all its remembered batches, so the state is rebuilt from the log.
        store.truncateTo(4)
        yield* world.wal.awaitDurable
        const next = (yield* nodeOn(disk.snapshot("uneven", 1), settings)).store
        expect([store, next].map(({ producers }) => producers.transactions.firstUnstable(4))).toEqual([-1, -1])
      })
    )
)
