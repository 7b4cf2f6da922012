import { effect } from "@effect/vitest"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { expect } from "vitest"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import { appendWaiting, makeBatch, openStream, SETTINGS, start } from "../log/PartitionStoreWorld.ts"

effect("a topic whose retention was shortened just before a round keeps its records for another minute", () =>
  Effect.gen(function* () {
    const world = yield* start(DiskMemory.make())
    const stores = [1, 2].map((logId) => openStream(world, logId, { ...SETTINGS, retentionMs: 7 }))
    for (const store of stores) yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 10, timestamp: 0 }))
    yield* TestClock.adjust("299 seconds")
    world.retention.postpone(stores[0]!.identity.topicId)
    yield* TestClock.adjust("60 seconds")
    expect(stores.map((store) => store.logStartOffset)).toEqual([0, 1])
    yield* TestClock.adjust("1 second")
    expect(stores.map((store) => store.logStartOffset)).toEqual([1, 1])
    yield* world.close
  })
)
