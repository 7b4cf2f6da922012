import { Effect, Fiber } from "effect"
import { expect, it } from "vitest"
import { run, turns, until } from "../../replication/PartitionHarness.ts"
import { DiskFaulty } from "../../support/DiskFaulty.ts"
import { append, makeBatch, openStream, start } from "../log/PartitionStoreWorld.ts"

it.each([
  ["is on its way to the disk", undefined],
  ["fails on its way to the disk", "EIO"]
])("a segment is not covered by a checkpoint that %s", (_, error) =>
  run(
    Effect.gen(function* () {
      const disk = new DiskFaulty(7)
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
