import { isShortage } from "@chronik-effect/server/storage/directory/Shortage.ts"
import { Effect } from "effect"
import { expect, it, vi } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { until } from "../../../../../test/support/Until.ts"
import {
  appendWaiting,
  ModelLog,
  makeBatch,
  openStream,
  readAll,
  SETTINGS,
  start,
  topicIdOf,
  type World
} from "../log/PartitionStoreWorld.ts"

const run = <A>(effect: Effect.Effect<A, unknown>): Promise<A> => Effect.runPromise(effect)

const openTopic = (world: World, topic: string, logId: number) =>
  world.stores.open({ topic, topicId: topicIdOf(logId), partition: logId, logId, settings: () => SETTINGS })

it.each([
  ["ENAMETOOLONG", "t"],
  ["EACCES", "t"],
  ["EIO", "t"],
  ["EIO", "errors.ENOSPC"],
  ["EACCES", "EMFILE"]
])("a partition whose files fail with %s blocks no other and loses nothing: topic %s", (code, topic) =>
  run(
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      const broken = (path: string) => path.includes(topicIdOf(2))
      disk.reject = (operation, path) => (operation === "open" && broken(path) ? code : undefined)
      const world = yield* start(disk.service)
      const progress = vi.spyOn(world.wal, "reportFlushProgress")
      const logs = [1, 2, 3].map((logId) => ({ store: openTopic(world, topic, logId), log: new ModelLog() }))
      world.flusher.start()
      const write = Effect.fnUntraced(function* (rounds: number) {
        for (let i = 0; i < rounds; i++) {
          for (const { store, log } of logs) {
            // The broken partition gets less data than the others, but more than would be relocated anyway.
            if (store.logId === 2 && i % 10 > 0) continue
            log.add(yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 2_000 })))
          }
        }
        yield* world.wal.awaitDurable
        yield* world.flusher.idle
      })
      const check = Effect.gen(function* () {
        for (const { store, log } of logs) {
          const bytes = yield* readAll(store, 0, log.end, 100_000)
          expect(Buffer.compare(bytes, log.from(0))).toBe(0)
        }
      })
      yield* write(500)
      expect(logs.map(({ store }) => store.segments.files.length > 0)).toEqual([true, false, true])
      expect(world.wal.segments().length).toBeLessThan(4)
      // A pause of the flusher would reject the writes of all partitions.
      expect(progress.mock.calls.flatMap(([, cause]) => cause ?? [])).toEqual([])
      yield* check
      disk.reject = () => undefined
      yield* write(200)
      expect(logs[1]!.store.segments.files.length).toBeGreaterThan(0)
      yield* check
      yield* world.close
    })
  )
)

it.each([
  ["open", "ENOSPC"],
  ["write", "ENOSPC"],
  ["write", "EDQUOT"],
  ["write", "ESHORT"],
  ["open", "EMFILE"],
  ["open", "ENFILE"],
  ["read", "EMFILE"],
  ["read", "ENOMEM"],
  ["write", "EAGAIN"]
])("a flush whose %s fails with %s is paused, and fails no replica", (failing, code) =>
  run(
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      const world = yield* start(disk.service)
      const progress = vi.spyOn(world.wal, "reportFlushProgress")
      const store = openTopic(world, "errors.EIO", 1)
      for (let i = 0; i < 400; i++) yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 2_000 }))
      yield* world.wal.awaitDurable
      // A flush reads the WAL, and writes the partition's files.
      const folder = failing === "read" ? "/wal/" : topicIdOf(1)
      disk.reject = (operation, path) => (operation === failing && path.includes(folder) ? code : undefined)
      world.flusher.start()
      yield* Effect.forkChild(world.flusher.idle)
      const causes = () => progress.mock.calls.flatMap(([, cause]) => cause ?? [])
      yield* until("the flush has failed", () => causes().length > 0 || store.failure !== undefined)
      expect(store.failure).toBeUndefined()
      expect(isShortage(causes()[0])).toBe(true)
      disk.reject = () => undefined
      yield* world.close
    })
  )
)

it("a truncation that fails on one partition's files blocks no other, and is not forgotten", () =>
  run(
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      const world = yield* start(disk.service)
      const truncation = openStream(world, 1)
      const other = openStream(world, 2)
      const logs = [new ModelLog(), new ModelLog()] as const
      world.flusher.start()
      const write = Effect.fnUntraced(function* (store: typeof truncation, log: ModelLog, rounds: number) {
        for (let i = 0; i < rounds; i++) {
          log.add(yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 2_000 })))
        }
        yield* world.wal.awaitDurable
        yield* world.flusher.idle
      })
      yield* write(truncation, logs[0], 200)
      yield* world.flusher.flushNow(truncation)
      expect(truncation.segments.endOffset).toBe(200)
      disk.reject = (operation, path) =>
        path.includes(topicIdOf(1)) && (operation === "truncate" || operation === "rename") ? "EIO" : undefined
      truncation.truncateTo(20)
      logs[0].truncateTo(20)
      // After several cycles of the WAL, the original truncation record is gone.
      yield* write(other, logs[1], 1_500)
      expect(other.segments.files.length).toBeGreaterThan(0)
      expect(world.wal.segments().length).toBeLessThan(4)
      const next = yield* start(disk.crash("killed", 1).service)
      for (const [logId, log] of [
        [1, logs[0]],
        [2, logs[1]]
      ] as const) {
        const store = openStream(next, logId)
        expect(store.logEndOffset).toBe(log.end)
        expect(Buffer.compare(yield* readAll(store, 0, log.end, 100_000), log.from(0))).toBe(0)
      }
      yield* next.close
    })
  ))
