/** Orders of events that random crashes rarely reach: background work that finishes late, and faults that combine. */
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Passages } from "@chronik-effect/server/observe/Passages.ts"
import { Recorder } from "@chronik-effect/server/observe/Recorder.ts"
import { PartitionState } from "@chronik-effect/server/replication/PartitionState.ts"
import { ReplicaWriter } from "@chronik-effect/server/replication/ReplicaWriter.ts"
import { ReplicaWrites } from "@chronik-effect/server/replication/ReplicaWrites.ts"
import { CHECKPOINT_FILE } from "@chronik-effect/server/storage/directory/Entries.ts"
import { flushBelow } from "@chronik-effect/server/storage/flush/Portions.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { Effect, Fiber, Queue, Scheduler } from "effect"
import { describe, expect, it } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { readWhole, writeWhole } from "../../../src/io/disk/Disk.ts"
import { run, until } from "../../replication/PartitionHarness.ts"
import { COMPACTS, cleanerOf } from "../cleaning/CleanerWorld.ts"
import {
  append,
  appendWaiting,
  type BatchShape,
  DATA,
  ModelLog,
  makeBatch,
  openStream,
  readAll,
  SETTINGS,
  start
} from "../log/PartitionStoreWorld.ts"
import { recoveredOf, startNode, writeAll } from "../wal/WalHarness.ts"

const DIRECT = 20_000
const LASTING = { ...SETTINGS, segmentBytes: 50_000, producerExpirationMs: Number.MAX_SAFE_INTEGER }

/** Starts a node with one log. `put` appends to the log and the model, and waits for the disk. */
const nodeOn = Effect.fnUntraced(function* (disk: SimulatedDisk, model = new ModelLog()) {
  const options = { directBytesMin: 10_000, inlineSnapshotBytesMax: 0 }
  const world = yield* Effect.acquireRelease(start(disk.service, options), ({ close }) => close)
  const store = openStream(world, 1, LASTING)
  const put = Effect.fnUntraced(function* (bytes: number, shape: Partial<BatchShape> = {}) {
    model.add(yield* appendWaiting(world, store, makeBatch({ records: 1, bytes, ...shape })))
    yield* world.wal.awaitDurable
  })
  return { disk, world, store, model, put }
})

const expectLog = Effect.fnUntraced(function* (store: PartitionStore, model: ModelLog, from = 0) {
  expect(store.logEndOffset).toBe(model.end)
  expect(Buffer.compare(yield* readAll(store, from, model.end, 1e6), model.from(from))).toBe(0)
})

const garbageRemoved = ({ context }: PartitionStore) =>
  until("the garbage is removed", () => context.garbage.size === 0)

it("removing a file's unlisted end spares the records that follow a truncation to that file", () =>
  run(
    Effect.gen(function* () {
      const { disk, world, store, model, put } = yield* nodeOn(new SimulatedDisk(1))
      for (const bytes of [DIRECT, 2 * DIRECT]) yield* put(bytes)
      yield* world.close
      const { directory, files } = store.segments
      const { logPath } = files[0]!
      const longer = Buffer.concat([readWhole(disk.service, logPath), Uint8Array.of(1)])
      writeWhole(disk.service, directory, logPath.slice(directory.length + 1), longer)
      const next = yield* nodeOn(disk, model)
      next.store.truncateTo(1)
      model.truncateTo(1)
      yield* next.put(DIRECT)
      yield* garbageRemoved(next.store)
      yield* expectLog(next.store, model)
    })
  ))

it("records that are appended after a file was found missing do not go into that file", () =>
  run(
    Effect.gen(function* () {
      const { disk, world, store, model, put } = yield* nodeOn(new SimulatedDisk(1))
      yield* put(DIRECT)
      disk.service.remove(store.segments.files[0]!.logPath)
      store.fail({ kind: "damaged", reason: "The file is missing." })
      yield* put(DIRECT)
      yield* world.close
      yield* expectLog((yield* nodeOn(disk)).store, model, 1)
    })
  ))

it("a lost checkpoint stops the start if it alone knew that a direct write was torn", () =>
  run(
    Effect.gen(function* () {
      const { disk, store, put } = yield* nodeOn(new SimulatedDisk(1))
      yield* put(DIRECT)
      const torn = disk.snapshot("uneven", 1)
      torn.damage(store.segments.files[0]!.logPath, 1_000, 1)
      const next = yield* nodeOn(torn)
      yield* next.put(100)
      const left = torn.snapshot("uneven", 1)
      left.service.remove(`${DATA}/${CHECKPOINT_FILE}`)
      const started = Effect.map(nodeOn(left), ({ store }) => `It started with ${store.logEndOffset} records.`)
      expect(yield* Effect.catch(started, (error) => Effect.succeed(String(error)))).toContain("edits are missing")
    })
  ))

it("a direct write that could not be verified does not fail the copy that replaces its replica", () =>
  run(
    Effect.gen(function* () {
      const { disk, put } = yield* nodeOn(new SimulatedDisk(1))
      yield* put(DIRECT)
      const left = disk.snapshot("uneven", 1)
      left.reject = (operation, path) => (operation === "read" && path.endsWith(".log") ? "EIO" : undefined)
      const { world, store } = yield* nodeOn(left)
      expect(store.failure?.kind).toBe("damaged")
      world.stores.drop(store, 5)
      expect(openStream(world, 1).failure).toBeUndefined()
    })
  ))

it("a slow producer snapshot does not replace a newer one", () =>
  run(
    Effect.gen(function* () {
      const { disk, world, store, put } = yield* nodeOn(new SimulatedDisk(1))
      const putFrom = (id: number) => put(10, { producer: { id, epoch: 0, sequence: 0 } })
      yield* putFrom(1)
      const isSnapshot = ({ path }: { readonly path: string }) => path.endsWith(".snapshot")
      disk.manualSyncs = true
      const slow = yield* Effect.forkChild(store.storedProducers.write())
      yield* until("the snapshot is written", () => disk.pendingSyncs.some(isSnapshot))
      const [held] = disk.pendingSyncs.splice(disk.pendingSyncs.findIndex(isSnapshot), 1)
      disk.manualSyncs = false
      while (disk.pendingSyncs.length > 0) disk.finishSync()
      yield* putFrom(2)
      yield* store.storedProducers.write()
      store.startAt(2)
      disk.finishSync(disk.pendingSyncs.push(held!) - 1)
      yield* Fiber.join(slow)
      yield* world.wal.awaitDurable
      const { producers } = (yield* nodeOn(disk.snapshot("uneven", 1))).store
      expect([producers.epochOf(1), producers.epochOf(2)]).toEqual([0, 0])
    })
  ))

it("retries that change nothing do not use up the space that a full WAL keeps for deletions", () =>
  run(
    Effect.gen(function* () {
      const { world, store, put } = yield* nodeOn(new SimulatedDisk(1))
      const { journal } = store.context
      yield* put(100)
      yield* journal.proven
      const end = world.wal.endAddress()
      yield* journal.proven
      expect(world.wal.endAddress()).toBe(end)
      store.startAt(1)
      const edited = world.wal.endAddress()
      yield* journal.proven
      expect(world.wal.endAddress()).toBeGreaterThan(edited)
    })
  ))

it("a truncation between any two steps of a flush does not fail the replica", () =>
  run(
    Effect.gen(function* () {
      const { store } = yield* nodeOn(new SimulatedDisk(1))
      for (let steps = 0, isFlushed = false; !isFlushed; steps++) {
        for (let i = 0; i < 5; i++) append(store, makeBatch({ records: 1, bytes: 10 }))
        const stepwise = Effect.provideService(
          flushBelow(store, () => 5),
          Scheduler.MaxOpsBeforeYield,
          3
        )
        const flush = yield* Effect.forkChild(stepwise)
        for (let i = 0; i < steps; i++) yield* Effect.yieldNow
        isFlushed = store.index.size === 0
        store.truncateTo(0)
        yield* Fiber.join(flush)
        expect([store.failure, store.logEndOffset, store.segments.files]).toEqual([undefined, 0, []])
        yield* store.context.wal.awaitDurable
      }
    })
  ))

describe("a truncation inside a compacted range that spans the start of an epoch", () => {
  /** Returns a log whose offsets 0 to 5 are one filler, in which epoch 2 starts at offset 3. */
  const compacted = Effect.gen(function* () {
    const disk = new SimulatedDisk(1)
    const world = yield* Effect.acquireRelease(start(disk.service), ({ close }) => close)
    const store = openStream(world, 1, COMPACTS)
    const record = { timestamp: 1000, key: Uint8Array.of(1), value: Uint8Array.of(1) }
    world.flusher.start()
    for (const epoch of [1, 1, 1, 2, 2, 2, 2]) append(store, buildBatch([record]), epoch)
    yield* world.flusher.flushNow(store)
    yield* (yield* cleanerOf(world)).round
    expect(store.segments.files[0]!.locate(4).baseOffset).toBe(0)
    return { disk, world, store }
  })

  it("leaves a log that can be read after a restart", () =>
    run(
      Effect.gen(function* () {
        const { disk, world, store } = yield* compacted
        const config = { leaderEpoch: 2, replicas: 3, inSyncReplicas: 3, settings: COMPACTS }
        const writes = new ReplicaWrites(world.wal, yield* Queue.unbounded<void>(), () => {})
        const state = new PartitionState(store, config, { ...world, passages: new Passages(), nowMillis: () => 1000 })
        const writer = new ReplicaWriter(state, { writes, recorder: new Recorder() }, (queued) => writer.run(queued))
        writer.write(1, { _tag: "Truncate", to: { epoch: 2, offset: 4 } })
        yield* world.close
        const next = (yield* nodeOn(disk)).store
        expect([next.read(0, 4, 1e6, true).nextOffset, next.epochs.toPairs()]).toEqual([4, [1, 0, 2, 3]])
      })
    ))

  it("leaves no epoch beyond the log end if a crash loses the new filler", () =>
    run(
      Effect.gen(function* () {
        const { disk, world, store } = yield* compacted
        store.truncateTo(4, 2)
        yield* world.wal.awaitDurable
        const next = (yield* nodeOn(disk.snapshot("uneven", 1))).store
        expect([next.logEndOffset, next.epochs.toPairs()]).toEqual([0, [1, 0]])
      })
    ))
})

it("a durable run keeps its records in a power failure that follows a run without fsync", () =>
  run(
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      const unsafe = yield* startNode(disk.service, { durability: "unsafe-no-fsync" })
      yield* writeAll(unsafe, 0, 19, 2_000)
      yield* unsafe.close
      const durable = yield* Effect.acquireRelease(startNode(disk.service), ({ close }) => close)
      yield* writeAll(durable, 20, 20, 100)
      const next = yield* Effect.acquireRelease(startNode(disk.snapshot("uneven", 1).service), ({ close }) => close)
      expect(recoveredOf(next)).toEqual(Array.from({ length: 21 }, (_, i) => i))
    })
  ))
