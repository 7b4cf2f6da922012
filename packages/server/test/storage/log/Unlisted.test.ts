/** An edit that was prepared before a truncation is rejected, and the bytes that were written for it are removed. */
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { sizeOnDisk } from "@chronik-effect/server/storage/segment/FileCheck.ts"
import { expect } from "@effect/vitest"
import { Effect } from "effect"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { it } from "../../Ambient.ts"
import { until } from "../../replication/PartitionHarness.ts"
import { COMPACTS, cleanerOf } from "../cleaning/CleanerWorld.ts"
import { append, ModelLog, makeBatch, openStream, readAll, SETTINGS, start } from "./PartitionStoreWorld.ts"

const begin = Effect.fnUntraced(function* (settings = SETTINGS) {
  const disk = new SimulatedDisk(1)
  const world = yield* Effect.acquireRelease(start(disk.service, { inlineSnapshotBytesMax: 0 }), ({ close }) => close)
  const [store, model] = [openStream(world, 1, settings), new ModelLog()]
  world.flusher.start()
  const add = (batch: Uint8Array) => model.add(append(store, batch)!)
  /** Replaces the batches from `offset` on, at the moment when a file with this suffix has been synced. */
  const replaceAfterSync = (suffix: string, offset: number, batches: ReadonlyArray<Uint8Array>) => {
    disk.reject = (operation, path) => {
      if (operation !== "datasync" || !path.endsWith(suffix)) return undefined
      disk.reject = () => undefined
      store.truncateTo(offset)
      model.truncateTo(offset)
      batches.forEach(add)
      return undefined
    }
  }
  const expectModel = Effect.fnUntraced(function* (found: PartitionStore) {
    expect([found.failure, found.logEndOffset, found.manifest.state.snapshot]).toEqual([
      undefined,
      model.end,
      undefined
    ])
    expect(Buffer.compare(yield* readAll(found, 0, model.end, 1e6), model.from(0))).toBe(0)
  })
  /** Checks the directory, the log, and the log after a crash, which it returns. */
  const verified = Effect.gen(function* () {
    expect(store.manifest.generation).toBe(1)
    yield* until("the garbage is removed", () => store.context.garbage.size === 0)
    const { directory, files } = store.segments
    const paths = disk.service.list(directory).map((name) => `${directory}/${name}`)
    expect(paths.filter((path) => !files.some((file) => file.paths.includes(path)))).toEqual([])
    expect(files.map(({ logPath }) => sizeOnDisk(disk.service, logPath))).toEqual(files.map(({ size }) => size))
    yield* expectModel(store)
    yield* world.wal.awaitDurable
    const next = yield* Effect.acquireRelease(start(disk.snapshot("uneven", 1).service), ({ close }) => close)
    const recovered = openStream(next, 1, settings)
    yield* expectModel(recovered)
    return recovered
  })
  return { world, store, add, replaceAfterSync, verified }
})

it.live.each([
  { file: "a new file", flushed: 0, offset: 3, again: 3 },
  { file: "a new file that is emptied", flushed: 0, offset: 0, again: 0 },
  { file: "a listed file", flushed: 2, offset: 3, again: 3 },
  { file: "a listed file that does not grow again", flushed: 2, offset: 2, again: 0 },
  { file: "a listed file that is truncated", flushed: 2, offset: 1, again: 5 },
  { file: "a listed file that is removed", flushed: 2, offset: 0, again: 6 }
])("a flush into $file", ({ flushed, offset, again }) =>
  Effect.gen(function* () {
    const { world, store, add, replaceAfterSync, verified } = yield* begin()
    // The new batches have the same offsets and sizes as the old ones, so the stale edit would fit.
    const batches = (count: number) => Array.from({ length: count }, () => makeBatch({ records: 1, bytes: 500 }))
    batches(6).forEach(add)
    yield* world.flusher.flushNow(store, flushed)
    replaceAfterSync(".log", offset, batches(again))
    yield* world.flusher.flushNow(store, 6)
    expect(store.index.size).toBe(0)
    yield* verified
  })
)

it.live("a compaction that removed a record in favor of a truncated one", () =>
  Effect.gen(function* () {
    const { world, store, add, replaceAfterSync, verified } = yield* begin({ ...COMPACTS, segmentBytes: 1_000 })
    const record = (key: string) => buildBatch([{ timestamp: 1, key: Buffer.from(key), value: new Uint8Array(800) }])
    for (const key of ["k", "k", "z"]) add(record(key))
    yield* world.flusher.flushNow(store)
    const cleaner = yield* cleanerOf(world)
    replaceAfterSync(".log", 1, [record("y")])
    yield* cleaner.round
    expect(cleaner.stats).toMatchObject({ abortedPasses: 1, filesReplaced: 0, uncleanable: 0 })
    expect((yield* verified).manifest.state.cleanedOffset).toBe(0)
  })
)

it.live("a producer snapshot that has a truncated batch", () =>
  Effect.gen(function* () {
    const { store, add, replaceAfterSync, verified } = yield* begin()
    const from = (id: number) => makeBatch({ records: 1, bytes: 10, producer: { id, epoch: 0, sequence: 0 } })
    for (const id of [1, 2]) add(from(id))
    replaceAfterSync(".snapshot", 1, [from(3)])
    yield* store.storedProducers.write()
    const { producers } = yield* verified
    expect([1, 2, 3].map((id) => producers.check(from(id), 0, Date.now()).duplicate?.baseOffset)).toEqual([
      0,
      undefined,
      1
    ])
  })
)
