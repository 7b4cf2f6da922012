import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ByteWait } from "@chronik-effect/core/purgatory/ByteWait.ts"
import { Actor } from "@chronik-effect/server/actor/Actor.ts"
import { FiberRegistry, Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import { Passages } from "@chronik-effect/server/observe/Passages.ts"
import { Append } from "@chronik-effect/server/replication/Append.ts"
import type { ReplicaSignal } from "@chronik-effect/server/replication/CommitPath.ts"
import { LocalCommit } from "@chronik-effect/server/replication/LocalCommit.ts"
import {
  MAILBOX_CAPACITY,
  Partition,
  type PartitionMessage,
  type PartitionSignal
} from "@chronik-effect/server/replication/Partition.ts"
import { PartitionState } from "@chronik-effect/server/replication/PartitionState.ts"
import { Deferred, Effect, Exit, Fiber } from "effect"
import { describe, expect, it, vi } from "vitest"
import { SimulatedDisk } from "../../../../test/durability/SimulatedDisk.ts"
import { append, makeBatch, openStream, SETTINGS, start as startStorage } from "../storage/log/PartitionStoreWorld.ts"
import { batchOf, Responses, readOffsets, run, startNode, turns, until } from "./PartitionHarness.ts"

const { KAFKA_STORAGE_ERROR, OUT_OF_ORDER_SEQUENCE_NUMBER, UNKNOWN_TOPIC_OR_PARTITION } = ErrorCode

describe("Partition", () => {
  it("assigns consecutive offsets in call order, whoever the caller is, and responds in that order", () =>
    run(
      Effect.gen(function* () {
        const node = yield* startNode(new SimulatedDisk(1))
        const partition = node.partition(1)
        const responses = new Responses()
        for (let i = 0; i < 200; i++) {
          responses.send(partition, `${i}`, batchOf(1 + (i % 3)))
          if (i % 17 === 0) yield* Effect.yieldNow
        }
        yield* until("all answers", () => responses.told.length === 200)
        let next = 0
        const expected = Array.from({ length: 200 }, (_, i) => {
          const base = next
          next += 1 + (i % 3)
          return `${i}: at ${base}`
        })
        expect(responses.told).toEqual(expected)
        expect(partition.highWatermark).toBe(next)
        expect(readOffsets(partition)).toEqual(expected.map((line) => Number(line.split(" at ")[1])))
        expect(responses.copied).toBe(200)
      })
    ))

  it("a new producer's later batches do not overtake a deferred batch", () =>
    run(
      Effect.gen(function* () {
        const node = yield* startNode(new SimulatedDisk(1))
        const partition = node.partition(1)
        const responses = new Responses()
        const of = (sequence: number) => batchOf(1, 40, { id: 7, sequence })
        partition.noteRejected(of(0))
        responses.send(partition, "second", of(1))
        responses.send(partition, "first", of(0))
        responses.send(partition, "second again", of(1))
        // Known by now: its sequence is in the log.
        partition.noteRejected(of(2))
        responses.send(partition, "fourth", of(3))
        responses.send(partition, "third", of(2))
        yield* until("all answers", () => responses.told.length === 5)
        const outOfOrder = `error ${OUT_OF_ORDER_SEQUENCE_NUMBER}`
        expect(responses.told.sort()).toEqual([
          "first: at 0",
          `fourth: ${outOfOrder}`,
          "second again: at 1",
          `second: ${outOfOrder}`,
          "third: at 2"
        ])
      })
    ))

  it("acknowledges and exposes nothing before the sync", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const node = yield* startNode(disk)
        const partition = node.partition(1)
        yield* turns(20)
        disk.manualSyncs = true
        const responses = new Responses()
        responses.send(partition, "one", batchOf(1), 1)
        responses.send(partition, "all", batchOf(1), -1)
        yield* until("a sync under way", () => disk.pendingSyncs.length > 0)
        expect(responses.told).toEqual([])
        expect([partition.highWatermark, partition.logEndOffset]).toEqual([0, 2])
        disk.manualSyncs = false
        disk.finishSync()
        yield* until("both answers", () => responses.told.length === 2)
        expect(responses.told).toEqual(["one: at 0", "all: at 1"])
      })
    ))

  it.each([
    ["warm", true, 1234],
    ["cold", true, 1234],
    ["warm", false, -1],
    ["cold", false, -1]
  ])("accepts a retry of a batch in a %s file (readable: %s), with the log append time %i", (kind, isReadable, time) =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const world = yield* startStorage(disk.service, kind === "cold" ? { warmBytes: 0 } : {})
        const store = openStream(world, 1)
        const original = () =>
          makeBatch({ records: 1, bytes: 50, timestamp: 1234, producer: { id: 9, epoch: 0, sequence: 0 } })
        append(store, original())
        world.flusher.start()
        yield* world.wal.awaitDurable
        yield* world.flusher.flushNow(store)
        if (kind === "cold") expect(store.read(0, 1, 1, true).cold).toBeDefined()
        if (!isReadable) disk.reject = (operation) => (operation === "read" ? "EIO" : undefined)
        const settings: TopicSettings = { ...SETTINGS, timestampType: "LogAppendTime" }
        const config = { leaderEpoch: 0, replicas: 1, inSyncReplicas: 1, settings }
        const state = new PartitionState(store, config, { ...world, passages: new Passages(), nowMillis: () => 1_000 })
        const spawn = yield* Actor.spawner
        const commit = new LocalCommit(state)
        const partition = new Partition({ internal: false, state, commit, spawn, fork: Effect.runFork })
        const responded = yield* Deferred.make<readonly [Append, ErrorCode]>()
        const waiter = {
          copied: () => {},
          appended: (one: Append, code: ErrorCode) => void Deferred.doneUnsafe(responded, Exit.succeed([one, code]))
        }
        const retry = original()
        partition.append(new Append(waiter, undefined, retry, 0, retry.length, -1))
        const [{ baseOffset, storedTime }, errorCode] = yield* Deferred.await(responded)
        expect([errorCode, baseOffset, storedTime]).toEqual([ErrorCode.NONE, 0, time])
        expect(world.stores.context.buffers.leasedBytes).toBe(0)
        yield* world.close
      })
    )
  )

  it("lets a duplicate wait for the original's sync, and responds with the original's offset", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const node = yield* startNode(disk)
        const partition = node.partition(1)
        yield* turns(20)
        disk.manualSyncs = true
        const responses = new Responses()
        responses.send(partition, "first", batchOf(2, 40, { id: 9, sequence: 0 }))
        responses.send(partition, "again", batchOf(2, 40, { id: 9, sequence: 0 }))
        responses.send(partition, "gap", batchOf(1, 40, { id: 9, sequence: 5 }))
        yield* turns(20)
        expect(responses.told).toEqual([`gap: error ${OUT_OF_ORDER_SEQUENCE_NUMBER}`])
        disk.manualSyncs = false
        disk.finishSync()
        yield* until("the answers", () => responses.told.length === 3)
        expect(responses.told.slice(1)).toEqual(["first: at 0", "again: at 0"])
        responses.send(partition, "late", batchOf(2, 40, { id: 9, sequence: 0 }))
        expect(responses.told.at(-1)).toBe("late: at 0")
        expect(partition.logEndOffset).toBe(2)
      })
    ))

  it("waits for space when the ring is full, keeps the order, and accepts everything once the disk is done", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const node = yield* startNode(disk, { pendingBytesMax: 16 * 1024 })
        const partition = node.partition(1)
        yield* turns(20)
        disk.manualSyncs = true
        const responses = new Responses()
        for (let i = 0; i < 60; i++) responses.send(partition, `${i}`, batchOf(1, 1_000))
        yield* turns(20)
        expect(partition.logEndOffset).toBeLessThan(30)
        expect(responses.copied).toBe(partition.logEndOffset)
        disk.manualSyncs = false
        while (disk.pendingSyncs.length > 0) disk.finishSync()
        yield* until("all answers", () => responses.told.length === 60)
        expect(responses.told).toEqual(Array.from({ length: 60 }, (_, i) => `${i}: at ${i}`))
        expect(readOffsets(partition)).toEqual(Array.from({ length: 60 }, (_, i) => i))
      })
    ))

  it("fails waiting appends once when it is closed, whether copied or not, and all later ones", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const node = yield* startNode(disk, { pendingBytesMax: 16 * 1024 })
        const partition = node.partition(1)
        yield* turns(20)
        disk.manualSyncs = true
        const responses = new Responses()
        let woken = 0
        const wait = new ByteWait(() => void woken++)
        wait.addPartition(partition.readable(false), 1)
        wait.waitFor(1)
        for (let i = 0; i < 40; i++) responses.send(partition, `${i}`, batchOf(1, 1_000))
        yield* turns(20)
        partition.close(UNKNOWN_TOPIC_OR_PARTITION)
        partition.close(KAFKA_STORAGE_ERROR)
        expect(new Set(responses.told).size).toBe(40)
        expect(responses.told).toHaveLength(40)
        expect(responses.told.every((line) => line.endsWith(`error ${UNKNOWN_TOPIC_OR_PARTITION}`))).toBe(true)
        expect(responses.copied).toBe(40)
        expect(woken).toBe(1)
        disk.manualSyncs = false
        while (disk.pendingSyncs.length > 0) disk.finishSync()
        yield* node.wal.awaitDurable
        yield* turns(20)
        expect(responses.told).toHaveLength(40)
        responses.send(partition, "late", batchOf(1))
        expect(responses.told.at(-1)).toBe(`late: error ${UNKNOWN_TOPIC_OR_PARTITION}`)
      })
    ))

  it("has a fiber from its first append until it is closed", () =>
    run(
      Effect.gen(function* () {
        const node = yield* startNode(new SimulatedDisk(1))
        const partition = node.partition(1)
        const listed = Effect.map(Fibers, (fibers) => fibers.list({ limit: 9, search: "partition t-1" }).fibers)
        const responses = new Responses()
        expect(partition.actor.isIdle).toBe(true)
        responses.send(partition, "a", batchOf(1))
        expect(partition.actor.waitsFor()).toBe("the local disk has not synced offset 0")
        yield* until("the response", () => responses.told.length === 1)
        expect([partition.actor.isIdle, (yield* listed).length]).toEqual([true, 1])
        partition.close(UNKNOWN_TOPIC_OR_PARTITION)
        expect(yield* listed).toEqual([])
      }).pipe(Effect.provideService(Fibers, new FiberRegistry()))
    ))

  it("rejects appends beyond its mailbox's capacity with a retriable error, and accepts the others in order", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const node = yield* startNode(disk, { pendingBytesMax: 16 * 1024 })
        const partition = node.partition(1)
        yield* turns(20)
        disk.manualSyncs = true
        const responses = new Responses()
        const batch = batchOf(1, 1_000)
        while (partition.actor.depth < MAILBOX_CAPACITY) responses.send(partition, "fits", batch)
        responses.send(partition, "extra", batch)
        expect(responses.told).toEqual([`extra: error ${ErrorCode.REQUEST_TIMED_OUT}`])
        expect(partition.actor.waitsFor()).toBe("the write-ahead log has no space")
        disk.manualSyncs = false
        while (disk.pendingSyncs.length > 0) disk.finishSync()
        yield* until("some responses", () => responses.told.length > 100)
        expect(responses.told.slice(1, 100)).toEqual(Array.from({ length: 99 }, (_, i) => `fits: at ${i}`))
        partition.close(UNKNOWN_TOPIC_OR_PARTITION)
      })
    ))

  it("is not fully committed while an append that followed a commit is still in its mailbox", () =>
    run(
      Effect.gen(function* () {
        const partition = (yield* startNode(new SimulatedDisk(1))).partition(1)
        yield* partition.appendBatch(batchOf(1))
        // The commit has resumed this fiber inside the actor, so the next append is queued.
        const responses = new Responses()
        responses.send(partition, "next", batchOf(1))
        expect([partition.highWatermark, partition.logEndOffset, partition.isFullyCommitted]).toEqual([1, 1, false])
        yield* until("the response", () => responses.told.length === 1)
        expect(partition.isFullyCommitted).toBe(true)
      })
    ))

  it("rejects a conditional append if another append has taken its offset", () =>
    run(
      Effect.gen(function* () {
        const partition = (yield* startNode(new SimulatedDisk(1))).partition(1)
        const atZero = partition.appendBatch(batchOf(1), -1, (append) => {
          append.expectedOffset = 0
        })
        yield* atZero
        expect((yield* Effect.flip(atZero)).errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE)
        expect(partition.logEndOffset).toBe(1)
      })
    ))

  it("fails DeleteRecords with KAFKA_STORAGE_ERROR if its fsync fails", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const partition = (yield* startNode(disk)).partition(1)
        yield* partition.appendBatch(batchOf(3))
        disk.manualSyncs = true
        const deleting = yield* Effect.forkChild(Effect.flip(partition.deleteRecords(2)))
        yield* until("a sync in progress", () => disk.pendingSyncs.length > 0)
        disk.finishSync(0, "EIO")
        expect((yield* Fiber.join(deleting)).errorCode).toBe(KAFKA_STORAGE_ERROR)
        disk.manualSyncs = false
      })
    ))

  type Input = Exclude<PartitionMessage | PartitionSignal, ReplicaSignal>["_tag"]
  const inputs: Record<Input, (partition: Partition) => Effect.Effect<unknown, unknown> | void> = {
    Append: (partition) => partition.appendBatch(batchOf(1)),
    DeleteRecords: (partition) => partition.deleteRecords(0),
    StartVerification: (partition) => partition.startVerification({ _tag: "Verify", producerId: 1 }),
    AbandonVerification: ({ actor }) =>
      actor.signal({ _tag: "AbandonVerification", verification: { producerId: 1, joins: false } }),
    Synced: ({ actor }) => actor.signal({ _tag: "Synced", sequence: 1 }),
    Configure: ({ actor }) => actor.signal({ _tag: "Configure", config: {} }),
    Retain: ({ actor }) => actor.signal({ _tag: "Retain", offset: 0 }),
    ExpireProducers: ({ actor }) => actor.signal({ _tag: "ExpireProducers", nowMillis: 0 }),
    ProducerAges: ({ actor }) => actor.signal({ _tag: "ProducerAges", producerIds: [], agesMs: [] }),
    BatchRejected: (partition) => partition.noteRejected(batchOf(1))
  }
  it.each(Object.entries(inputs))(
    "a defect in %s fails its waiters, takes it offline, and spares the others",
    (_, send) =>
      run(
        Effect.gen(function* () {
          const node = yield* startNode(new SimulatedDisk(1))
          const [sick, healthy] = [node.partition(4), node.partition(5)]
          const responses = new Responses()
          responses.send(sick, "before", batchOf(1))
          const planted = () => {
            throw new Error("planted")
          }
          vi.spyOn(sick.actor.behavior, "receive").mockImplementation(planted)
          vi.spyOn(sick.actor.behavior, "onSignal").mockImplementation(planted)
          const reply = send(sick)
          if (reply) expect(yield* Effect.flip(reply)).toMatchObject({ errorCode: ErrorCode.UNKNOWN_SERVER_ERROR })
          expect(sick.store.failure).toEqual({ kind: "broken", reason: "An internal error occurred: Error: planted." })
          responses.send(sick, "after", batchOf(1))
          responses.send(healthy, "healthy", batchOf(1))
          yield* until("all responses", () => responses.told.length === 3)
          const rejected = ["before", "after"].map((name) => `${name}: error ${KAFKA_STORAGE_ERROR}`)
          expect(responses.told).toEqual([...rejected, "healthy: at 0"])
        })
      )
  )

  it("wakes parked readers when the high watermark or the log start moves", () =>
    run(
      Effect.gen(function* () {
        const node = yield* startNode(new SimulatedDisk(1))
        const partition = node.partition(1)
        const seen: Array<readonly [number, number]> = []
        const wait = new ByteWait(() => void seen.push([partition.logStartOffset, partition.highWatermark]))
        wait.addPartition(partition.readable(false), 1000)
        wait.waitFor(1)
        const responses = new Responses()
        responses.send(partition, "a", batchOf(3))
        yield* until("the answer", () => responses.told.length === 1)
        partition.actor.signal({ _tag: "Retain", offset: 2 })
        expect(seen).toEqual([
          [0, 3],
          [2, 3]
        ])
        wait.cancel()
        partition.actor.signal({ _tag: "Retain", offset: 3 })
        expect(seen).toHaveLength(2)
      })
    ))

  it("wakes parked readers of either isolation when enough bytes are committed, and not for those in flight", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const node = yield* startNode(disk)
        const partition = node.partition(1)
        const responses = new Responses()
        const batch = batchOf(1, 500)
        const woken: Array<string> = []
        const park = (name: string, committedOnly: boolean, missing: number) => {
          const wait = new ByteWait(() => void woken.push(name))
          wait.addPartition(partition.readable(committedOnly), 1e9)
          wait.waitFor(missing)
        }
        responses.send(partition, "before", batch)
        yield* until("the answer", () => responses.told.length === 1)
        park("all", false, 2 * batch.length)
        park("committed", true, 2 * batch.length)
        park("much", false, 2 * batch.length + 1)
        responses.send(partition, "first", batch)
        yield* until("the answer", () => responses.told.length === 2)
        expect(woken).toEqual([])
        disk.manualSyncs = true
        responses.send(partition, "second", batch)
        yield* turns(20)
        expect(woken).toEqual([])
        disk.manualSyncs = false
        while (disk.pendingSyncs.length > 0) disk.finishSync()
        yield* until("the answer", () => responses.told.length === 3)
        expect(woken).toEqual(["all", "committed"])
        responses.send(partition, "third", batch)
        yield* until("the answer", () => responses.told.length === 4)
        expect(woken).toEqual(["all", "committed", "much"])
      })
    ))
})
