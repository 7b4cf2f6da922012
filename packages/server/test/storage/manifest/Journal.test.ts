import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Fiber, Logger } from "effect"
import { TestClock } from "effect/testing"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { run, turns, until } from "../../replication/PartitionHarness.ts"
import { append, makeBatch, openStream, start, type World } from "../log/PartitionStoreWorld.ts"

it.each([
  ["is on its way to the disk", undefined],
  ["fails on its way to the disk", "EIO"]
])("a segment is not covered by a checkpoint that %s", (_, error) =>
  run(
    Effect.gen(function* () {
      const disk = new SimulatedDisk(7)
      const world = yield* start(disk.service)
      const store = openStream(world, 1)
      append(store, makeBatch({ records: 5, bytes: 100 }))
      store.startAt(3)
      yield* world.wal.awaitDurable
      disk.manualSyncs = true
      yield* Effect.addFinalizer(() =>
        Effect.sync(() => {
          disk.manualSyncs = false
          while (disk.pendingSyncs.length > 0) disk.finishSync()
        })
      )
      // Another checkpoint is being written while the flusher is about to release a segment.
      const other = yield* Effect.forkChild(Effect.exit(world.stores.context.journal.checkpoint()), {
        startImmediately: true
      })
      const isWritten = () => disk.pendingSyncs.some(({ path }) => path.includes("checkpoint"))
      yield* until("the checkpoint is synced", isWritten)
      const covered = yield* Effect.forkChild(world.stores.context.journal.checkpoint(world.wal.endAddress()), {
        startImmediately: true
      })
      yield* turns(20)
      expect(covered.pollUnsafe()).toBeUndefined()
      disk.finishSync(0, error)
      expect((yield* Fiber.join(other))._tag).toBe(error === undefined ? "Success" : "Failure")
      if (error !== undefined) {
        yield* until("another one is synced", isWritten)
        disk.finishSync()
      }
      yield* Fiber.join(covered)
      disk.manualSyncs = false
      yield* world.close
    })
  )
)

/** Records edits until one has to wait. */
const stall = ({ stores, wal }: World): boolean => {
  const { journal } = stores.context
  while (journal.drain()) journal.record(9, { _tag: "Drop", at: 1, kept: { name: "n".repeat(400), at: 1 } })
  return wal.full()
}

it.effect.each(["space", "a checkpoint", "both at once"] as const)(
  "edits that find the WAL full take effect at once, hold back batches, and are saved in order by %s",
  (savedBy) =>
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      const world = yield* start(disk.service)
      const { journal } = world.stores.context
      const [store, other] = [openStream(world, 1), openStream(world, 2)]
      const small = () => makeBatch({ records: 1, bytes: 1 })
      for (let i = 0; i < 5; i++) append(store, small())
      disk.reject = (operation) => (operation === "allocate" ? "ENOSPC" : undefined)
      yield* until("the WAL is full", () => stall(world))
      yield* world.wal.awaitDurable
      stall(world)
      // Any other order gives the epochs other start offsets.
      store.beginEpoch(1)
      store.truncateTo(3)
      store.beginEpoch(2)
      expect([store.logEndOffset, store.epochs.toPairs()]).toEqual([3, [0, 0, 2, 3]])
      expect([append(other, small()), other.mark(1)]).toEqual([undefined, false])
      if (savedBy !== "space") {
        disk.manualSyncs = true
        const checkpoint = yield* Effect.forkChild(journal.checkpoint())
        yield* until("the checkpoint is written", () =>
          disk.pendingSyncs.some(({ path }) => path.includes("checkpoint"))
        )
        disk.manualSyncs = false
        if (savedBy === "both at once") disk.reject = () => undefined
        while (savedBy === "both at once" && !journal.drain()) yield* TestClock.adjust("1 second")
        disk.finishSync(disk.pendingSyncs.findIndex(({ path }) => path.includes("checkpoint")))
        yield* Fiber.join(checkpoint)
        expect(journal.drain()).toBe(true)
      }
      const images = savedBy === "space" ? [] : [disk.snapshot("uneven", 1)]
      disk.reject = () => undefined
      while (append(other, small()) === undefined) yield* TestClock.adjust("1 second")
      other.notePromise(4)
      yield* journal.durable
      for (const image of [...images, disk.snapshot("uneven", 2)]) {
        const next = yield* start(image.service)
        const { logEndOffset, epochs } = openStream(next, 1)
        expect([logEndOffset, epochs.toPairs()]).toEqual([3, [0, 0, 2, 3]])
        expect(openStream(next, 2).manifest.state.promised).toBe(images.includes(image) ? 0 : 4)
        yield* next.close
      }
      yield* world.close
    }).pipe(Effect.provide(Logger.layer([])))
)

it("a small batch, copy or mark that would fit does not overtake a large edit that waits", () =>
  run(
    Effect.gen(function* () {
      const world = yield* start(new SimulatedDisk(1).service)
      const { journal } = world.stores.context
      const store = openStream(world, 1)
      const batch = append(store, makeBatch({ records: 1, bytes: 1 }))!
      // The WAL accepts only a limited number of bytes in one tick.
      while (journal.drain()) journal.record(9, { _tag: "Drop", at: 1, kept: { name: "n".repeat(30_000), at: 1 } })
      expect([append(store, batch.slice()), journal.relocate(1, batch), store.mark(1)]).toEqual([
        undefined,
        false,
        false
      ])
      expect(world.wal.reserve(WalRecordKind.Mark, 1, 0, 0)).toBeGreaterThan(0)
      yield* journal.durable
      expect(append(store, batch.slice())).toBeDefined()
      yield* world.close
    })
  ))
