/** Counts the work per slice of retention and deletion in a long log. */
import { installRuntime, runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { FiberRegistry, Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import * as Retention from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { PartitionStores } from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { expect, onTestFinished, vi } from "@effect/vitest"
import { Effect, Logger } from "effect"
import { installCountedSlices } from "../../../../../test/support/CountedSlices.ts"
import { until } from "../../../../../test/support/Until.ts"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import { it } from "../../Ambient.ts"
import { appendWaiting, makeBatch, openStream, SETTINGS, start } from "../log/PartitionStoreWorld.ts"

const batch = (): Uint8Array => makeBatch({ records: 1, bytes: 10, timestamp: 1 })
const BYTES = batch().length
const KEPT = 100

const logOf = Effect.fnUntraced(
  function* (segments: number, localSegments: number = KEPT) {
    const [disk, fibers] = [DiskMemory.make(), new FiberRegistry()]
    const world = yield* Effect.provideService(start(disk), Fibers, fibers)
    yield* Effect.addFinalizer(() => world.close)
    const store = openStream(world, 1, {
      ...SETTINGS,
      segmentBytes: BYTES,
      retentionMs: -1,
      localRetentionMs: -1,
      localRetentionBytes: localSegments * BYTES,
      retentionBytes: KEPT * BYTES
    })
    world.flusher.start()
    for (let index = 0; index < segments; index++) yield* appendWaiting(world, store, batch())
    yield* Effect.andThen(world.wal.awaitDurable, world.flusher.flushNow(store))
    expect(store.segments.files).toHaveLength(segments)
    return { disk, fibers, stores: world.stores, store }
  },
  Effect.provide(Logger.layer([]))
)

it.live("one round of retention deletes in steps, and keeps exactly retention.bytes", () =>
  Effect.gen(function* () {
    const step = Retention.SEGMENTS_PER_STEP
    const { stores, store } = yield* logOf(2 * step + 30 + KEPT)
    const startAt = vi.spyOn(store, "startAt")
    yield* Retention.Retention.use(({ round }) => round).pipe(
      Effect.provide(Retention.layer({ checkIntervalMs: 1e9 })),
      Effect.provideService(PartitionStores, stores)
    )
    expect(startAt.mock.calls.flat()).toEqual([step, 2 * step, 2 * step + 30])
  })
)

it.live("deleting a log removes its segments without visiting them", () =>
  Effect.gen(function* () {
    const { segments } = (yield* logOf(3)).store
    const visit = vi.spyOn(segments.files[0]!, "markRemoved")
    expect(segments.delete().map(({ isRemoved }) => isRemoved)).toEqual([true, true, true])
    expect([segments.files.length, segments.bytes, visit.mock.calls.length]).toEqual([0, 0, 0])
  })
)

it.live.each([
  { due: 10, examined: Retention.SEGMENTS_PER_STEP + 1 },
  { due: 550, examined: 600 }
])("planning the offload of $due segments examines $examined", ({ due, examined }) =>
  Effect.gen(function* () {
    const { store } = yield* logOf(600, 600 - due)
    const oldest = vi.spyOn(store.rolls, "oldest")
    expect(Retention.offloadOffsetOf(store)).toBe(due)
    expect(oldest.mock.results.at(-1)?.value).toHaveLength(examined)
    expect([Retention.backlogBytesOf(store), store.sizeBytes]).toEqual([due * BYTES, 600 * BYTES])
  })
)

it.live("a deleted log's files and claims go a few per slice, without a listing of them all", () =>
  Effect.gen(function* () {
    const { disk, stores, store } = yield* logOf(300)
    const [exists, list] = [vi.spyOn(disk, "exists"), vi.spyOn(disk, "list")]
    stores.context.claims.save()
    let most = 0
    const count = (): void => {
      most = Math.max(most, exists.mock.calls.length)
      exists.mockClear()
    }
    onTestFinished(installCountedSlices(10, count))
    stores.delete(store)
    yield* until("all claims are released", () => stores.context.journal.claims!.size === 0)
    count()
    expect(most).toBeLessThan(50)
    expect(list.mock.results.flatMap(({ value }) => value)).toEqual([])
    expect(disk.exists(store.segments.directory)).toBe(false)
  })
)

it.live("the file remover is stuck only if a large file has stopped shrinking", () =>
  Effect.gen(function* () {
    const { disk, fibers, stores, store } = yield* logOf(1)
    let now = runtime.micros()
    const before = installRuntime({ ...runtime, micros: () => now })
    onTestFinished(() => void installRuntime(before))
    const { mock } = vi.spyOn(disk, "removeLater").mockImplementationOnce(() => {})
    stores.delete(store)
    yield* until("a removal", () => mock.calls.length > 0)
    const [path, done, onProgress] = mock.calls[0]!
    const activities = [true, true, true, false].map((shrinks) => {
      if (shrinks) onProgress?.()
      now += 1_500_000
      return fibers.list({ limit: 1, search: "file remover" }).fibers[0]!.activity
    })
    disk.removeLater(path, done)
    expect(activities).toEqual(["busy", "busy", "busy", "stuck"])
  })
)
