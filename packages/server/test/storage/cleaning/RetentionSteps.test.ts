/** Retention deletes in steps. Each of them must spare the same records as a single step would. */
import { makeWallClock, WallClock } from "@chronik-effect/server/actor/WallClock.ts"
import { NodeHealth, ProblemList } from "@chronik-effect/server/observe/NodeHealth.ts"
import { SEGMENTS_PER_STEP } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { expect, it } from "@effect/vitest"
import { Clock, Effect, Logger } from "effect"
import { TestClock } from "effect/testing"
import { until } from "../../../../../test/support/Until.ts"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import { appendWaiting, makeBatch, openStream, SETTINGS, start, type World } from "../log/PartitionStoreWorld.ts"

const DAY_MS = 86_400_000
const NOW_MS = 100 * DAY_MS

const startNode = Effect.acquireRelease(
  Effect.flatMap(TestClock.setTime(NOW_MS), () => start(DiskMemory.make())),
  (world) => world.close
)

/** Opens a log with a week's retention, and with one file for each of these ages in days. */
const logOf = Effect.fnUntraced(function* (world: World, logId: number, ages: ReadonlyArray<number>) {
  const batches = ages.map((days) => makeBatch({ records: 1, bytes: 10, timestamp: NOW_MS - days * DAY_MS }))
  const settings = { ...SETTINGS, segmentBytes: batches[0]!.length, retentionMs: 7 * DAY_MS }
  const store = openStream(world, logId, settings)
  world.flusher.start()
  for (const batch of batches) yield* appendWaiting(world, store, batch)
  yield* Effect.andThen(world.wal.awaitDurable, world.flusher.flushNow(store))
  expect(store.segments.files).toHaveLength(ages.length)
  return { store, settings }
})

it.effect("a step does not delete the segments that it has not examined", () =>
  Effect.gen(function* () {
    const world = yield* startNode
    const { store } = yield* logOf(world, 1, [...Array(SEGMENTS_PER_STEP + 1).fill(8), 6, 6])
    yield* world.retention.round
    expect(store.logStartOffset).toBe(SEGMENTS_PER_STEP + 1)
  })
)

it.effect("a retention that is shortened between two steps can still be undone", () =>
  Effect.gen(function* () {
    const world = yield* startNode
    const { store, settings } = yield* logOf(world, 1, [8, 6])
    const next = yield* logOf(world, 2, [8])
    store.listen({
      startAt: (offset) => {
        store.startAt(offset)
        settings.retentionMs = 7
        world.retention.postpone(store.identity.topicId)
      }
    })
    yield* TestClock.adjust("5 minutes")
    yield* until("the round reaches the next log", () => next.store.logStartOffset === 1)
    expect(store.logStartOffset).toBe(1)
  })
)

it.effect("no step counts the time by which the clock is ahead of the other nodes", () =>
  Effect.gen(function* () {
    yield* TestClock.setTime(NOW_MS)
    const clock = makeWallClock(yield* Clock.Clock)
    const world = yield* Effect.provideService(startNode, WallClock, clock)
    clock.hear(2, { wallMs: NOW_MS - 30 * DAY_MS, isVouched: true })
    const { store } = yield* logOf(world, 1, [38, 36])
    yield* Effect.provide(world.retention.round, Logger.layer([]))
    expect(store.logStartOffset).toBe(1)
  })
)

it.effect("the size of held records covers all segments, and the hold is logged once", () =>
  Effect.gen(function* () {
    const health = new ProblemList()
    const world = yield* Effect.provideService(startNode, NodeHealth, health)
    const { store, settings } = yield* logOf(world, 1, [...Array(SEGMENTS_PER_STEP + 3).fill(8), 6])
    world.retention.respect(() => Effect.succeed(() => ({ offset: 1, group: "workers", areOffsetsKnown: true })))
    const logged: Array<string> = []
    const logger = Logger.layer([Logger.make(({ message }) => void logged.push(String(message)))])
    yield* Effect.provide(Effect.repeat(world.retention.round, { times: 2 }), logger)
    expect(store.logStartOffset).toBe(1)
    const bytes = (SEGMENTS_PER_STEP + 2) * settings.segmentBytes
    expect(health.warnings).toEqual([
      { _tag: "records-held", topic: "t", group: "workers", areOffsetsKnown: true, bytes }
    ])
    expect(logged).toEqual([expect.stringContaining("share group workers has not finished them")])
  })
)

it.effect("the size of held records covers all partitions of a topic", () =>
  Effect.gen(function* () {
    const health = new ProblemList()
    const world = yield* Effect.provideService(startNode, NodeHealth, health)
    const { settings } = yield* logOf(world, 1, [8, 6])
    yield* logOf(world, 2, [8, 8, 6])
    world.retention.respect(() => Effect.succeed(() => ({ offset: 0, group: "workers", areOffsetsKnown: true })))
    yield* Effect.provide(world.retention.round, Logger.layer([]))
    expect(health.warnings).toMatchObject([{ _tag: "records-held", topic: "t", bytes: 3 * settings.segmentBytes }])
  })
)
