import { flushBelow } from "@chronik-effect/server/storage/flush/Portions.ts"
import { BackgroundPace } from "@chronik-effect/server/storage/wal/BackgroundPace.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { appendWaiting, makeBatch, openStream, start } from "../log/PartitionStoreWorld.ts"

it.live("a gentle flush ends although a record is deleted during each of its rests", () =>
  Effect.gen(function* () {
    const world = yield* start(new SimulatedDisk(1).service)
    yield* Effect.addFinalizer(() => world.close)
    const store = openStream(world, 1)
    for (let i = 0; i < 20; i++) yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 100 }))
    const pace = new BackgroundPace(world.wal.budget, "flush")
    pace.rest = () => Effect.sync(() => store.startAt(store.logStartOffset + 1))
    yield* flushBelow(store, () => 20, { pace })
    expect([store.logStartOffset, store.segments.endOffset]).toEqual([1, 20])
  })
)
