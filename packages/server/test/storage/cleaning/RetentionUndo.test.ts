import { effect } from "@effect/vitest"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { expect } from "vitest"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import { appendWaiting, makeBatch, openStream, SETTINGS, start } from "../log/PartitionStoreWorld.ts"

/** Two topics with an expired record each, on a node that checks retention every five minutes. */
const twoTopics = Effect.gen(function* () {
  const world = yield* start(DiskMemory.make())
  const stores = [1, 2].map((logId) => openStream(world, logId, { ...SETTINGS, retentionMs: 7 }))
  for (const store of stores) yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 10, timestamp: 0 }))
  const startsAfter = (seconds: number) =>
    Effect.map(TestClock.adjust(seconds * 1_000), () => stores.map((store) => store.logStartOffset))
  return { world, startsAfter, shorten: (at: number) => world.retention.postpone(stores[at]!.identity.topicId) }
})

effect("a topic whose retention was shortened just before a round keeps its records for another minute", () =>
  Effect.gen(function* () {
    const { world, startsAfter, shorten } = yield* twoTopics
    yield* startsAfter(299)
    shorten(0)
    expect(yield* startsAfter(59)).toEqual([0, 1])
    expect(yield* startsAfter(1)).toEqual([1, 1])
    yield* world.close
  })
)

effect("a shortened retention applies when its minute ends, and other topics wait for their check", () =>
  Effect.gen(function* () {
    const { world, startsAfter, shorten } = yield* twoTopics
    yield* startsAfter(10)
    shorten(0)
    expect(yield* startsAfter(59)).toEqual([0, 0])
    expect(yield* startsAfter(1)).toEqual([1, 0])
    expect(yield* startsAfter(229)).toEqual([1, 0])
    expect(yield* startsAfter(1)).toEqual([1, 1])
    yield* world.close
  })
)

effect("each change has its own minute, and a second change of a topic starts it again", () =>
  Effect.gen(function* () {
    const { world, startsAfter, shorten } = yield* twoTopics
    for (const at of [0, 1, 0]) {
      shorten(at)
      yield* startsAfter(10)
    }
    expect(yield* startsAfter(39)).toEqual([0, 0])
    expect(yield* startsAfter(1)).toEqual([0, 1])
    expect(yield* startsAfter(10)).toEqual([1, 1])
    yield* world.close
  })
)

effect("a full disk says what a shortened retention is deleting, instead of repeating its advice", () =>
  Effect.gen(function* () {
    const { world, startsAfter, shorten } = yield* twoTopics
    const message = () => world.health.all.map((problem) => problem.message).join()
    world.health.raise({ _tag: "disk-full", directory: "/data", lacksSpace: true, cause: "" })
    expect(message()).toContain("lower its retention")
    shorten(0)
    yield* startsAfter(1)
    expect(message()).toMatch(/A changed retention is deleting \d+B, which takes a minute or two\./)
    expect(message()).not.toContain("lower its retention")
    expect(yield* startsAfter(59)).toEqual([1, 0])
    expect(message()).toContain("is deleting")
    // That has not freed enough.
    yield* startsAfter(60)
    expect(message()).toContain("lower its retention")
    yield* world.close
  })
)

effect("a node announces the bytes that a shortened retention is about to free, and no others", () =>
  Effect.gen(function* () {
    const { world, startsAfter, shorten } = yield* twoTopics
    shorten(0)
    yield* startsAfter(1)
    expect(world.health.expiringBytes).toBe(makeBatch({ records: 1, bytes: 10 }).length)
    yield* world.close
  })
)
