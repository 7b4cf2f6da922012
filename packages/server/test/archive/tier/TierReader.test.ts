/** The reader of tiers with little memory, on archives whose layout each test chooses. */

import { abortedBetween } from "@chronik-effect/core/archive/Aborted.ts"
import { clusterStateOf } from "@chronik-effect/core/archive/ClusterState.ts"
import { ARCHIVE_FORMAT, type Extent } from "@chronik-effect/core/archive/Format.ts"
import { formatEntryName, keyOf, packName } from "@chronik-effect/core/archive/Names.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { defaultBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { emptyImage, type MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ByteWait } from "@chronik-effect/core/purgatory/ByteWait.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { writeEntry } from "@chronik-effect/transfer/archive/Journal.ts"
import { writePage } from "@chronik-effect/transfer/archive/PageStore.ts"
import { Array as Arrays, Effect, Fiber, Logger, type Scope } from "effect"
import { TestClock } from "effect/testing"
import { expect, test } from "vitest"
import { MemoryStore, storeFailure } from "../../../../transfer/test/objects/MemoryStore.ts"
import { makeTierReader } from "../../../src/archive/tier/TierReader.ts"
import type { Partition } from "../../../src/replication/Partition.ts"
import type { TieredLogs, TierMiss } from "../../../src/replication/TieredLogs.ts"

const timeline = "a".repeat(16)
const CACHE_BYTES = 1_000_000
const state = {
  ...clusterStateOf(emptyImage(""), defaultBrokerConfig()),
  topics: [{ name: "orders", topicId: "t", internal: false, partitions: 200, replicationFactor: 1, configs: {} }]
}

/** For each extent, the sizes of its records. 0 stands for an empty batch. */
type Layout = ReadonlyArray<ReadonlyArray<number>>

const batchAt = (offset: number, bytes: number): Uint8Array => {
  const batch = bytes === 0 ? fillerBatch(0, 1, 0) : buildBatch([{ value: new Uint8Array(bytes), timestamp: 0 }])
  RecordBatch.setBaseOffset(batch, 0, offset)
  RecordBatch.setPartitionLeaderEpoch(batch, 0, 0)
  return batch
}

const setUp = Effect.fnUntraced(function* (layout: Layout, partitions = 1, levels = 0) {
  const store = new MemoryStore()
  const logs = Array.from(
    { length: partitions },
    (_, partition) => ({ topic: "orders", topicId: "t", partition, settings: { skipsDamaged: false } }) as Partition
  )
  let variables = new Map<string, string>()
  let [sequence, objects] = [0, 0]
  const newName = () => packName(sequence, String(++objects), false)
  const seal = (extents: ReadonlyArray<Extent>) => writePage(store, timeline, { name: newName(), extents })
  /** Replaces the extents of every log. */
  const commit = Effect.fnUntraced(function* (layout: Layout, endOffset = layout.flat().length) {
    const [parent, id] = [`${sequence}`, `${++sequence}`]
    const name = formatEntryName({ sequence, timeMs: 1, kind: "point", writer: "1", id, parent })
    const tier = { startOffset: 0, endOffset, timeline, epoch: 0 }
    variables = new Map([[`archive/${timeline}`, JSON.stringify({ timeline, location: "", writers: [], head: name })]])
    const changes = logs.map((log) => {
      Object.assign(log, { tier, localStartOffset: endOffset })
      variables.set(`tier/t/${log.partition}`, JSON.stringify(tier))
      return { topicId: "t", partition: log.partition, startOffset: 0, replaces: true, extents: [] as Array<Extent> }
    })
    let offset = 0
    for (const sizes of layout) {
      const offsets = { baseOffset: offset, endOffset: offset + sizes.length, epoch: 0, maxTimestamp: 0 }
      const data = Buffer.concat(sizes.map((bytes) => batchAt(offset++, bytes)))
      const place = { position: 0, bytes: data.length, packBytes: data.length, crc32c: crc32c(data, 0, data.length) }
      for (const { extents } of changes) {
        extents.push({ ...offsets, ...place, pack: newName() })
        store.objects.set(keyOf(timeline, "packs", extents.at(-1)!.pack), data)
      }
    }
    for (let level = 0; level < levels; level++)
      for (const change of changes) change.extents = yield* Effect.forEach(Arrays.chunksOf(change.extents, 32), seal)
    yield* writeEntry(store, ARCHIVE_FORMAT, timeline, "journal", { name, state, packsFrom: 0, logs: changes })
  })
  yield* commit(layout)
  // The reader uses only the variables.
  const image = () => ({ variables }) as unknown as MetadataImage
  const clock = { nowMs: 0 }
  const clocks = { nowMs: () => clock.nowMs, wallMs: () => 0 }
  const reader = yield* makeTierReader({ store, image, journal: () => undefined, cacheBytes: CACHE_BYTES, ...clocks })
  return { store, reader, logs, log: logs[0]!, commit, clock, firstPack: [...store.objects.keys()][0]! }
})

const run = (body: () => Effect.fn.Return<void, unknown, Scope.Scope>) =>
  Effect.runPromise(Effect.gen(body).pipe(Effect.scoped, Effect.provide([TestClock.layer(), Logger.layer([])])))

/** Reads the logs to their ends as Fetch does, and returns their size. */
const consume = Effect.fnUntraced(function* (reader: TieredLogs, logs: ReadonlyArray<Partition>, maxBytes: number) {
  const offsets = new Map(logs.map((log) => [log, 0]))
  let bytes = 0
  while (offsets.size > 0) {
    const misses: Array<TierMiss> = []
    const before = bytes
    for (const [log, offset] of offsets) {
      const read = reader.readCached(log, offset, log.localStartOffset, maxBytes, bytes === before)
      if (typeof read === "number") misses.push({ log, offset: read, maxBytes })
      if (typeof read === "number" || read.bytes === 0) continue
      expect(RecordBatch.baseOffset(read.slices[0]!, 0)).toBe(offset)
      bytes += read.bytes
      offsets.set(log, read.nextOffset)
      if (read.nextOffset === log.localStartOffset) offsets.delete(log)
    }
    const downloads = reader.request(misses, bytes > before)
    const { promise, resolve } = Promise.withResolvers<void>()
    const wait = new ByteWait(resolve)
    for (const one of downloads) wait.addPartition(one, 0)
    wait.waitFor(1)
    if (bytes === before) yield* Effect.promise(() => promise)
    wait.cancel()
    yield* Effect.yieldNow
  }
  return bytes
})

const times = <A>(count: number, value: A): Array<A> => Array(count).fill(value)

test.each([
  ["one consumer of 200 partitions", 1, 200, [times(20, 10_000)], 25_000],
  ["50 consumers", 50, 1, [times(40, 10_000)], 65_536],
  ["consumers of batches that exceed the cache", 5, 1, [[10, 3_000_000, 10], [1_200_000]], 65_536],
  ["a consumer of tiny extents", 1, 2, times(200, [10]), 65_536]
])("%s: each byte is downloaded about once, in at most 16 requests at a time", (_, consumers, each, layout, maxBytes) =>
  run(function* () {
    const { store, reader, logs } = yield* setUp(layout, consumers * each)
    let [running, most] = [0, 0]
    store.fault = (_, perform) =>
      Effect.gen(function* () {
        most = Math.max(most, ++running)
        for (let turn = 0; turn < 5; turn++) yield* Effect.yieldNow
        running--
        return yield* perform
      })
    const all = Array.from({ length: consumers }, (_, i) =>
      consume(reader, logs.slice(i * each, (i + 1) * each), maxBytes)
    )
    const bytes = (yield* Effect.all(all, { concurrency: "unbounded" })).reduce((a, b) => a + b)
    expect(reader.totals.bytes / bytes).toBeLessThan(1.3)
    expect(most).toBeGreaterThan(4)
    expect(most).toBeLessThanOrEqual(16)
  })
)

test("a fetch downloads small extents concurrently, although other readers have filled the cache", () =>
  run(function* () {
    const { reader, logs } = yield* setUp([[10], [1, 60_000]], 20)
    for (const log of logs) yield* reader.read(log, 1, 1)
    const misses = logs.map((log) => ({ log, offset: 0, maxBytes: 65_536 }))
    expect(reader.request(misses, false)).toHaveLength(16)
  }))

test("a read finds an offset deep in an extent, and continues past empty batches", () =>
  run(function* () {
    const { reader, log } = yield* setUp([[...times(30, 100_000), 0], [0], [0, 10, 10]])
    expect((yield* reader.read(log, 25, 1)).nextOffset).toBe(26)
    expect((yield* reader.read(log, 30, 1)).nextOffset).toBe(34)
  }))

test("a read uses no extent that was replaced before it joined the tier, or whose pack was swept", () =>
  run(function* () {
    const { store, reader, log, commit } = yield* setUp([[1]])
    yield* commit([[1, 2]], 1)
    expect((yield* reader.read(log, 0, 1e6)).nextOffset).toBe(1)
    yield* commit([[1, 3], [4]])
    expect([...(yield* reader.read(log, 1, 1)).batches]).toEqual([...batchAt(1, 3)])
    for (const key of store.objects.keys()) if (key.includes("packs")) store.objects.delete(key)
    yield* commit([[1, 3, 4]])
    expect((yield* reader.read(log, 2, 1)).nextOffset).toBe(3)
  }))

test("a changed bit anywhere in a batch never reaches a read of part of its extent, and costs only that batch", () =>
  run(function* () {
    const { length } = batchAt(0, 1)
    for (let position = 0; position < 2 * length; position++) {
      const { store, reader, log, firstPack } = yield* setUp([[1, 1, 300_000]])
      store.objects.get(firstPack)![position]! ^= 0x80
      const field = position % length
      const isEpoch = field >= RecordBatch.PARTITION_LEADER_EPOCH_AT && field < RecordBatch.MAGIC_AT
      for (const offset of [1, 0]) {
        const outcome = yield* Effect.match(reader.read(log, offset, 1), {
          onFailure: String,
          onSuccess: ({ batches }) => [...batches]
        })
        if (isEpoch || offset !== Math.floor(position / length))
          expect(outcome, `byte ${position}`).toEqual([...batchAt(offset, 1)])
        else
          expect(outcome, `byte ${position}`).toMatch(`offsets ${offset} to ${offset} of orders-0. Put an intact copy`)
      }
    }
  }))

test("lost batches are skipped only while the topic says so, the store responds, and they are not back", () =>
  run(function* () {
    const { store, reader, log, firstPack, clock } = yield* setUp([[1, 1], [1]])
    const read = (skipsDamaged: boolean) => {
      Object.assign(log.settings, { skipsDamaged })
      const onSuccess = ({ batches }: { batches: Uint8Array }) =>
        RecordBatch.isControl(batches, 0) ? "skipped" : "served"
      return Effect.match(reader.read(log, 1, 1), { onFailure: String, onSuccess })
    }
    const objects = new Map(store.objects)
    store.objects.delete(firstPack)
    expect(yield* read(true)).toBe("skipped")
    expect(yield* read(false)).toContain("remote.log.skip.damaged=true")
    for (const reason of ["unavailable", "rejected"] as const) {
      store.fault = () => storeFailure(reason)
      expect(yield* read(true)).toContain(reason)
    }
    store.fault = undefined
    expect(yield* read(true)).toBe("skipped")
    clock.nowMs += 1_000
    store.objects.clear()
    expect(yield* read(true)).toContain("mount its disk")
    for (const [key, bytes] of objects) store.objects.set(key, bytes)
    expect(yield* read(true)).toBe("served")
  }))

test.each(["journal", "packs"])("a request for %s that hangs fails, and the next read succeeds", (folder) =>
  run(function* () {
    const { store, reader, log } = yield* setUp([[1]])
    const { promise: hangs, resolve } = Promise.withResolvers<void>()
    store.fault = ({ key }, perform) => (key.includes(folder) ? Effect.callback(() => resolve()) : perform)
    const failure = yield* Effect.forkChild(Effect.flip(reader.read(log, 0, 1)))
    yield* Effect.promise(() => hangs)
    store.fault = undefined
    yield* TestClock.adjust(180_000)
    expect((yield* Fiber.join(failure)).message).toContain("did not respond")
    expect((yield* reader.read(log, 0, 1)).nextOffset).toBe(1)
  })
)

test("an open transaction is followed only to its marker, and counts as aborted without one (KAFKA-16780)", () => {
  const [first, second] = [1, 12].map((firstOffset) => ({ producerId: 7, firstOffset }))
  // The search uses only the ends and the transactions of these extents.
  const extents = [
    { endOffset: 10, open: [first] },
    { endOffset: 20, open: [second] }
  ] as unknown as Array<Extent>
  const unneeded = {
    endOffset: 30,
    get aborted(): never {
      throw new Error("followed too far")
    }
  } as unknown as Extent
  expect(abortedBetween([...extents, unneeded], 0, 10)).toEqual([])
  expect(abortedBetween(extents, 0, 13)).toMatchObject([second])
})

test("consumers of more pages than the cache holds read them about once per 16 extents", () =>
  run(function* () {
    const { store, reader, logs } = yield* setUp(times(33, [10]), 150, 3)
    store.requests.length = 0
    const sizes = yield* Effect.forEach(logs, (log) => consume(reader, [log], 65_536), { concurrency: "unbounded" })
    expect(sizes).toEqual(times(150, 33 * batchAt(0, 10).length))
    const pageReads = store.requests.filter(({ key }) => key.includes("/pages/")).length
    expect(pageReads).toBeGreaterThan(150 * 4)
    expect(pageReads).toBeLessThan(150 * 12)
  }))

test("a read continues through a page that has only empty batches", () =>
  run(function* () {
    const { reader, log } = yield* setUp([...times(70, [0]), [10]], 1, 2)
    expect((yield* reader.read(log, 0, 1)).nextOffset).toBe(71)
  }))

test("a reader follows the journal if its pages were replaced and deleted", () =>
  run(function* () {
    const { store, reader, log, commit } = yield* setUp(times(40, [10]), 1, 1)
    yield* reader.read(log, 0, 1)
    for (const key of store.objects.keys()) if (key.includes("/pages/")) store.objects.delete(key)
    yield* commit(times(40, [10]))
    expect((yield* reader.read(log, 35, 1)).nextOffset).toBe(36)
    expect(reader.totals.failures).toBe(0)
  }))
