/** A read for the archive passes on records only if the log still continues the archived copy when the read has ended. */
import type { UploadRange } from "@chronik-effect/core/archive/Calls.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Logger } from "effect"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { readRange } from "../../../src/archive/upload/LedLog.ts"
import type { Partition } from "../../../src/replication/Partition.ts"
import { appendWaiting, makeBatch, openStream, start } from "../../storage/log/PartitionStoreWorld.ts"

const LEADER = { leads: true, leaderEpoch: 4, isEpochCommitted: true, closedWith: 0, localStartOffset: 0 }
const BATCHES = 4

/** Reads a log from its file. `meanwhile` is applied to the log while the first read waits for the disk. */
const read = Effect.fnUntraced(function* (meanwhile: Partial<typeof LEADER>, error?: string) {
  const disk = new SimulatedDisk(1)
  const world = yield* Effect.acquireRelease(start(disk.service), ({ close }) => close)
  const store = openStream(world, 1)
  world.flusher.start()
  for (let i = 0; i < BATCHES; i++) yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 300_000 }))
  yield* world.flusher.idle
  const log = { ...LEADER, store }
  const { later } = disk
  disk.reject = (operation) => (operation === "read" ? error : undefined)
  disk.later = (operation, done) => {
    Object.assign(log, meanwhile)
    later(operation, done)
  }
  const range = { leaderEpoch: 4, baseOffset: 0, endOffset: BATCHES } as UploadRange
  let isUsed = false
  // The store is real. The leadership is a plain object, so that it can change in the middle of the read.
  const obstacle = yield* readRange(log as unknown as Partition, range, new Uint8Array(1 << 20), () => {
    isUsed = true
  })
  expect(isUsed).toBe(obstacle === undefined)
  return obstacle
})

it.live.each<[Partial<typeof LEADER>, string | undefined, string | undefined]>([
  [{}, undefined, undefined],
  [{ leads: false }, undefined, "moved"],
  [{ leaderEpoch: 5 }, undefined, "moved"],
  [{ isEpochCommitted: false }, undefined, "moved"],
  [{ closedWith: ErrorCode.KAFKA_STORAGE_ERROR }, undefined, "moved"],
  [{ localStartOffset: 1 }, undefined, "deleted"],
  [{}, "EIO", "unreadable"],
  [{ leads: false }, "EIO", "moved"],
  [{ localStartOffset: 1 }, "ENOENT", "deleted"]
])("after %j and the disk error %s, the obstacle is %s", ([meanwhile, error, obstacle]) =>
  read(meanwhile, error).pipe(
    Effect.provide(Logger.layer([])),
    Effect.map((found) => expect(found).toBe(obstacle))
  )
)
