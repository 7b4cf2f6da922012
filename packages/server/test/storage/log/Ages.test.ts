/** The ages of producers and of records without timestamps, across restarts and copies. */

import { mkdtempDisposableSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { BATCHES_REMEMBERED, PRODUCERS_PER_TABLE } from "@chronik-effect/core/log/ProducerState.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { buildMarkerBatch } from "@chronik-effect/core/record/ControlRecord.ts"
import { answerOf } from "@chronik-effect/server/replication/ProducerAges.ts"
import { expireAllProducers } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { rebuildProducers, rewindProducers } from "@chronik-effect/server/storage/log/ProducerRecovery.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { vi } from "vitest"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import { disk } from "../../../src/io/disk/DiskNode.ts"
import { appendWaiting, makeBatch, openStream, SETTINGS, start } from "./PartitionStoreWorld.ts"

const HOUR_MS = 3_600_000
const batchOf = (id: number, timestamp = 1) =>
  makeBatch({ records: 1, bytes: 1, timestamp, producer: { id, epoch: 0, sequence: 0 } })

it.effect.each([
  { what: "a snapshot", hours: 23, kept: 1 },
  { what: "a snapshot", hours: 25, kept: 0 },
  { what: "a rebuilt state", hours: 23, kept: 1 },
  { what: "a rebuilt state", hours: 25, kept: 0 }
])(
  "after $hours hours, a restart with $what keeps $kept of a day's producers and untimed records",
  ({ what, hours, kept }) =>
    Effect.gen(function* () {
      using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-ages-"))
      const settings = { ...SETTINGS, retentionMs: 24 * HOUR_MS }
      yield* TestClock.setTime(Date.now())
      const before = yield* start(disk, { dataDir: folder.path })
      const written = openStream(before, 1, settings)
      before.flusher.start()
      yield* appendWaiting(before, written, batchOf(7, -1))
      yield* before.wal.awaitDurable
      yield* before.flusher.flushNow(written, 1)
      yield* before.close
      yield* TestClock.adjust(hours * HOUR_MS)
      const after = yield* start(disk, { dataDir: folder.path })
      const store = openStream(after, 1, settings)
      if (what === "a rebuilt state") rebuildProducers(store)
      expect(store.producers.size, "opening a log expires nothing").toBe(1)
      yield* expireAllProducers(store)
      expect(after.stores.context.producerBudget.used).toBe(kept)
      yield* after.retention.round
      expect(store.logEndOffset - store.logStartOffset).toBe(kept)
      yield* after.close
    })
)

it.effect("one retention round frees all expired producers of a large state", () =>
  Effect.gen(function* () {
    const world = yield* start(DiskMemory.make())
    const { producers } = openStream(world, 1)
    for (let id = 0; id <= PRODUCERS_PER_TABLE; id++) producers.appended(batchOf(id), 0, id, -24 * HOUR_MS)
    yield* world.retention.round
    expect(world.stores.context.producerBudget.used).toBe(0)
    yield* world.close
  })
)

it.effect("only a leader that has all of the follower's log tells the ages of producers", () =>
  Effect.gen(function* () {
    const world = yield* start(DiskMemory.make())
    const store = openStream(world, 1)
    yield* appendWaiting(world, store, batchOf(7))
    const lastEpoch = store.epochs.epochAt(0)
    const question = { topicId: "", partition: 1, endOffset: 1, lastEpoch, producerIds: [7, 8] }
    expect(answerOf({ leads: true, store }, question)).toEqual([0, -1])
    expect(answerOf({ leads: false, store }, question)).toBeNull()
    expect(answerOf({ leads: true, store }, { ...question, endOffset: 2 })).toBeNull()
    expect(answerOf({ leads: true, store }, { ...question, lastEpoch: lastEpoch + 1 })).toBeNull()
    yield* world.close
  })
)

it.effect("a replay after a deep truncation expires no producer, even one that the snapshot lacks", () =>
  Effect.gen(function* () {
    // A starting node may not know yet that the expiration time is now longer than this.
    yield* TestClock.setTime(30 * HOUR_MS)
    const world = yield* start(DiskMemory.make())
    const store = openStream(world, 1)
    for (const id of [7, 8]) yield* appendWaiting(world, store, batchOf(id))
    // The snapshot began at offset 1, and remembers only truncated batches of producer 7.
    store.producers.clear()
    for (let i = 0; i <= BATCHES_REMEMBERED; i++) store.producers.appended(batchOf(7), 0, 2 * i, HOUR_MS)
    expect(rewindProducers(store, 2, 1)).toBeUndefined()
    expect([7, 8].map((id) => store.producers.ageOf(id, 30 * HOUR_MS))).toEqual([29 * HOUR_MS, 0])
    yield* world.close
  })
)

it.effect("a file that starts without a timestamp rolls by its first one", () =>
  Effect.gen(function* () {
    const world = yield* start(DiskMemory.make())
    const store = openStream(world, 1, { ...SETTINGS, segmentMs: 100 })
    world.flusher.start()
    for (const timestamp of [-1, 0, 100, 101]) {
      yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 1, timestamp }))
      yield* Effect.andThen(world.wal.awaitDurable, world.flusher.flushNow(store, store.logEndOffset))
    }
    expect(store.segments.files.map(({ entry }) => entry)).toMatchObject([{ firstTimestamp: 0 }, { baseOffset: 3 }])
    yield* world.close
  })
)

it.effect("a replay after a deep truncation never loads the producers that were forgotten", () =>
  Effect.gen(function* () {
    const world = yield* start(DiskMemory.make())
    const store = openStream(world, 1)
    for (const id of [7, 8, 9]) yield* appendWaiting(world, store, batchOf(id))
    store.producers.clear()
    for (let i = 0; i <= BATCHES_REMEMBERED; i++) store.producers.appended(batchOf(7), 0, 3 * i, HOUR_MS)
    const appended = vi.spyOn(store.producers, "appended")
    expect(rewindProducers(store, 3)).toBeUndefined()
    expect(appended.mock.calls.map(([, , baseOffset]) => baseOffset)).toEqual([0])
    yield* world.close
  })
)

it.effect("that replay keeps the aborted transactions of a forgotten producer", () =>
  Effect.gen(function* () {
    const world = yield* start(DiskMemory.make())
    const store = openStream(world, 1)
    const producer = { producerId: 8, producerEpoch: 0 }
    const aborted = buildBatch([{ timestamp: 1, value: null }], { ...producer, baseSequence: 0, transactional: true })
    const marker = buildMarkerBatch({ ...producer, committed: false, coordinatorEpoch: 0, timestamp: 1 })
    for (const batch of [batchOf(7), aborted, marker]) yield* appendWaiting(world, store, batch)
    store.producers.clear()
    for (let i = 0; i <= BATCHES_REMEMBERED; i++) store.producers.appended(batchOf(7), 0, 3 * i, HOUR_MS)
    expect(rewindProducers(store, 3)).toBeUndefined()
    expect([store.producers.transactions.isAborted(8, 1), store.producers.epochOf(8)]).toEqual([true, -1])
    yield* world.close
  })
)
