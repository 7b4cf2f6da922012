/** A `PartitionStoreWorld` on a simulated disk that closes with the test, and keeps what it logs. Tests only. */

import { FiberRegistry, Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { parentOf } from "@chronik-effect/server/storage/segment/Names.ts"
import { Effect, Logger } from "effect"
import { SimulatedDisk } from "../../../../test/durability/SimulatedDisk.ts"
import { turns, until } from "../../../../test/support/Until.ts"
import { writeWhole } from "../../src/io/disk/Disk.ts"
import { appendWaiting, makeBatch, start } from "./log/PartitionStoreWorld.ts"

export { SimulatedDisk, turns, until }

/** A batch of this size goes straight to its segment file. Much smaller ones stay in the WAL. */
export const LARGE = 1_000

export const simulatedNode = Effect.fnUntraced(function* (disk: SimulatedDisk = new SimulatedDisk(1)) {
  const logged: Array<string> = []
  const fibers = new FiberRegistry()
  const world = yield* start(disk.service, { directBytesMin: LARGE }).pipe(
    Effect.provide(Logger.layer([Logger.make(({ message }) => void logged.push(String(message)))])),
    Effect.provideService(Fibers, fibers)
  )
  const resumeSyncs = (): void => {
    disk.manualSyncs = false
    while (disk.pendingSyncs.length > 0) disk.finishSync()
  }
  yield* Effect.addFinalizer(() => Effect.andThen(Effect.sync(resumeSyncs), world.close))
  const { journal, claims, garbage } = world.stores.context
  /** Appends a batch of one record for each size, and waits until all are durable. */
  const put = Effect.fnUntraced(function* (store: PartitionStore, ...sizes: ReadonlyArray<number>) {
    for (const bytes of sizes) yield* appendWaiting(world, store, makeBatch({ records: 1, bytes }))
    yield* world.wal.awaitDurable
  })
  /** Creates a file and its folder behind the node's back. */
  const create = (path: string, bytes: Uint8Array = new Uint8Array(10)): void => {
    disk.service.makeDirectory(parentOf(path))
    disk.service.syncDirectory(parentOf(parentOf(path)))
    writeWhole(disk.service, parentOf(path), path.slice(parentOf(path).length + 1), bytes)
  }
  const collected = until("the garbage is removed", () => garbage.size === 0)
  return { ...world, disk, logged, fibers, journal, claims, garbage, put, create, collected, resumeSyncs }
})

export type SimulatedNode = Effect.Success<ReturnType<typeof simulatedNode>>
