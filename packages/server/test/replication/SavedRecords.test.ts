import type { AppendRequest } from "@chronik-effect/core/replication/AppendRequest.ts"
import type { Discard } from "@chronik-effect/core/replication/Output.ts"
import { ProblemList } from "@chronik-effect/server/observe/NodeHealth.ts"
import { listSaved } from "@chronik-effect/server/replication/SavedFiles.ts"
import {
  CONFLICTS_FOLDER,
  type Save,
  SavedRecords,
  TRUNCATED_FOLDER
} from "@chronik-effect/server/replication/SavedRecords.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Queue } from "effect"
import { TestClock } from "effect/testing"
import * as DiskMemory from "../../src/io/disk/DiskMemory.ts"
import { appendWaiting, DATA, makeBatch, openStream, start } from "../storage/log/PartitionStoreWorld.ts"

/** `SavedRecords` only passes it back. */
const FRAME = { _tag: "Frame", batches: [] } as unknown as AppendRequest<Uint8Array>

/** `truncated/` has space for two saved copies of the record. */
const setUp = Effect.gen(function* () {
  const disk = DiskMemory.make()
  const world = yield* Effect.acquireRelease(start(disk), ({ close }) => close)
  const store = openStream(world, 1)
  yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 20_000 }))
  const redelivered = yield* Queue.unbounded<AppendRequest<Uint8Array>>()
  const parts = {
    context: store.context,
    written: Effect.void,
    redeliver: (frame: AppendRequest<Uint8Array>) => void Queue.offerUnsafe(redelivered, frame),
    truncatedBytesMax: 80_000
  }
  const saved = new SavedRecords(parts, new ProblemList(), yield* Queue.unbounded<Save>())
  yield* Effect.forkScoped(saved.run)
  const save = Effect.fnUntraced(function* (reason: Discard["reason"]) {
    const discard = { fromOffset: 0, end: { epoch: 0, offset: 1 }, reason }
    expect(saved.save(store, discard, FRAME)).toBe("saving")
    return saved.save(store, discard, yield* Queue.take(redelivered))
  })
  return { disk, save, count: (folder: string) => listSaved(disk, disk.join(DATA, folder)).length }
})

it.effect("truncated records are deleted after a day", () =>
  Effect.gen(function* () {
    const { save, count } = yield* setUp
    yield* save("unknown")
    yield* TestClock.adjust("12 hours")
    yield* save("unclean")
    yield* TestClock.adjust("12 hours")
    expect(count(TRUNCATED_FOLDER)).toBe(2)
    yield* TestClock.adjust("10 minutes")
    expect(count(TRUNCATED_FOLDER)).toBe(1)
    yield* TestClock.adjust("12 hours")
    expect(count(TRUNCATED_FOLDER)).toBe(0)
  })
)

it.effect("the size limit of truncated records holds until files expire, and does not apply to conflicts", () =>
  Effect.gen(function* () {
    const { disk, save, count } = yield* setUp
    for (const state of ["saved", "saved", "not-saved"]) {
      expect(yield* save("unknown")).toBe(state)
      yield* TestClock.adjust("1 second")
    }
    expect(disk.list(disk.join(DATA, TRUNCATED_FOLDER, "t"))).toHaveLength(2)
    yield* TestClock.adjust("25 hours")
    for (const reason of ["unknown", "unknown", "committed"] as const) {
      expect(yield* save(reason)).toBe("saved")
      yield* TestClock.adjust("1 second")
    }
    expect([count(TRUNCATED_FOLDER), count(CONFLICTS_FOLDER)]).toEqual([2, 1])
  })
)
