import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ByteWait } from "@chronik-effect/core/purgatory/ByteWait.ts"
import * as DiskMemory from "@chronik-effect/server/io/DiskMemory.ts"
import { Append } from "@chronik-effect/server/replication/Append.ts"
import { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { Deferred, Effect, Exit, type Fiber } from "effect"
import { describe, expect, it } from "vitest"
import { append, makeBatch, openStream, SETTINGS, start as startStorage } from "../storage/log/PartitionStoreWorld.ts"
import { DiskFaulty } from "../support/DiskFaulty.ts"
import { Answers, batchOf, readOffsets, run, startNode, turns, until } from "./PartitionHarness.ts"

const { KAFKA_STORAGE_ERROR, OUT_OF_ORDER_SEQUENCE_NUMBER, UNKNOWN_TOPIC_OR_PARTITION } = ErrorCode

describe("Partition", () => {
  it("assigns consecutive offsets in call order, whoever the caller is, and responds in that order", () =>
    run(
      Effect.gen(function* () {
        const node = yield* startNode(new DiskFaulty(1))
        const partition = node.partition(1)
        const answers = new Answers()
        for (let i = 0; i < 200; i++) {
          answers.send(partition, `${i}`, batchOf(1 + (i % 3)))
          if (i % 17 === 0) yield* Effect.yieldNow
        }
        yield* until("all responses", () => answers.told.length === 200)
        let next = 0
        const expected = Array.from({ length: 200 }, (_, i) => {
          const base = next
          next += 1 + (i % 3)
          return `${i}: at ${base}`
        })
        expect(answers.told).toEqual(expected)
        expect(partition.highWatermark).toBe(next)
        expect(readOffsets(partition)).toEqual(expected.map((line) => Number(line.split(" at ")[1])))
        expect(answers.copied).toBe(200)
      })
    ))

  it("a new producer's later batches do not overtake a deferred batch", () =>
    run(
      Effect.gen(function* () {
        const node = yield* startNode(new DiskFaulty(1))
        const partition = node.partition(1)
        const answers = new Answers()
        const of = (sequence: number) => batchOf(1, 40, { id: 7, sequence })
        partition.putOff(of(0))
        answers.send(partition, "second", of(1))
        answers.send(partition, "first", of(0))
        answers.send(partition, "second again", of(1))
        // Known by now: its sequence is in the log.
        partition.putOff(of(2))
        answers.send(partition, "fourth", of(3))
        answers.send(partition, "third", of(2))
        yield* until("all responses", () => answers.told.length === 5)
        const outOfOrder = `error ${OUT_OF_ORDER_SEQUENCE_NUMBER}`
        expect(answers.told.sort()).toEqual([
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
        const disk = new DiskFaulty(1)
        const node = yield* startNode(disk)
        const partition = node.partition(1)
        yield* turns(20)
        disk.manualSyncs = true
        const answers = new Answers()
        answers.send(partition, "one", batchOf(1), 1)
        answers.send(partition, "all", batchOf(1), -1)
        yield* until("a sync under way", () => disk.pendingSyncs.length > 0)
        expect(answers.told).toEqual([])
        expect([partition.highWatermark, partition.logEndOffset]).toEqual([0, 2])
        disk.manualSyncs = false
        disk.finishSync()
        yield* until("both responses", () => answers.told.length === 2)
        expect(answers.told).toEqual(["one: at 0", "all: at 1"])
      })
    ))

  it("returns the original's log append time to a retry, even from a cold file", () =>
    run(
      Effect.gen(function* () {
        const world = yield* startStorage(DiskMemory.make(), { warmBytes: 0 })
        const store = openStream(world, 1)
        const original = () =>
          makeBatch({ records: 1, bytes: 50, timestamp: 1234, producer: { id: 9, epoch: 0, sequence: 0 } })
        append(store, original())
        world.settler.begin()
        yield* world.wal.flushed
        yield* world.settler.settleNow(store)
        expect(store.read(0, 1, 1, true).cold).toBeDefined()
        const settings: TopicSettings = { ...SETTINGS, timestampType: "LogAppendTime" }
        const clocks = { nowMicros: () => 0, nowMillis: () => 1_000 }
        const replicas = { leaderEpoch: 0, replicas: 1, inSyncReplicas: 1, internal: false }
        const partition = new Partition(
          { ...store.identity, ...replicas, ...clocks, store, settings, wal: world.wal },
          (start) => void Effect.runFork(Effect.scoped(start))
        )
        const answered = yield* Deferred.make<readonly [Append, ErrorCode]>()
        const waiter = {
          copied: () => {},
          appended: (one: Append, code: ErrorCode) => void Deferred.doneUnsafe(answered, Exit.succeed([one, code]))
        }
        const retry = original()
        partition.append(new Append(waiter, undefined, retry, 0, retry.length, -1))
        const [{ baseOffset, storedTime }, errorCode] = yield* Deferred.await(answered)
        expect([errorCode, baseOffset, storedTime]).toEqual([ErrorCode.NONE, 0, 1234])
        yield* world.close
      })
    ))

  it("lets a duplicate wait for the original's sync, and responds with the original's offset", () =>
    run(
      Effect.gen(function* () {
        const disk = new DiskFaulty(1)
        const node = yield* startNode(disk)
        const partition = node.partition(1)
        yield* turns(20)
        disk.manualSyncs = true
        const answers = new Answers()
        answers.send(partition, "first", batchOf(2, 40, { id: 9, sequence: 0 }))
        answers.send(partition, "again", batchOf(2, 40, { id: 9, sequence: 0 }))
        answers.send(partition, "gap", batchOf(1, 40, { id: 9, sequence: 5 }))
        yield* turns(20)
        expect(answers.told).toEqual([`gap: error ${OUT_OF_ORDER_SEQUENCE_NUMBER}`])
        disk.manualSyncs = false
        disk.finishSync()
        yield* until("the responses", () => answers.told.length === 3)
        expect(answers.told.slice(1)).toEqual(["first: at 0", "again: at 0"])
        answers.send(partition, "late", batchOf(2, 40, { id: 9, sequence: 0 }))
        expect(answers.told.at(-1)).toBe("late: at 0")
        expect(partition.logEndOffset).toBe(2)
      })
    ))

  it("waits for space when the ring is full, keeps the order, and accepts everything once the disk is done", () =>
    run(
      Effect.gen(function* () {
        const disk = new DiskFaulty(1)
        const node = yield* startNode(disk, { pendingBytesMax: 16 * 1024 })
        const partition = node.partition(1)
        yield* turns(20)
        disk.manualSyncs = true
        const answers = new Answers()
        for (let i = 0; i < 60; i++) answers.send(partition, `${i}`, batchOf(1, 1_000))
        yield* turns(20)
        expect(partition.logEndOffset).toBeLessThan(30)
        expect(answers.copied).toBe(partition.logEndOffset)
        disk.manualSyncs = false
        while (disk.pendingSyncs.length > 0) disk.finishSync()
        yield* until("all responses", () => answers.told.length === 60)
        expect(answers.told).toEqual(Array.from({ length: 60 }, (_, i) => `${i}: at ${i}`))
        expect(readOffsets(partition)).toEqual(Array.from({ length: 60 }, (_, i) => i))
      })
    ))

  it("fails waiting appends once when it is closed, whether copied or not, and all later ones", () =>
    run(
      Effect.gen(function* () {
        const disk = new DiskFaulty(1)
        const node = yield* startNode(disk, { pendingBytesMax: 16 * 1024 })
        const partition = node.partition(1)
        yield* turns(20)
        disk.manualSyncs = true
        const answers = new Answers()
        let woken = 0
        const wait = new ByteWait(() => void woken++)
        wait.at(partition.readable(false), 1)
        wait.park(1)
        for (let i = 0; i < 40; i++) answers.send(partition, `${i}`, batchOf(1, 1_000))
        yield* turns(20)
        partition.close(UNKNOWN_TOPIC_OR_PARTITION)
        partition.close(KAFKA_STORAGE_ERROR)
        expect(new Set(answers.told).size).toBe(40)
        expect(answers.told).toHaveLength(40)
        expect(answers.told.every((line) => line.endsWith(`error ${UNKNOWN_TOPIC_OR_PARTITION}`))).toBe(true)
        expect(answers.copied).toBe(40)
        expect(woken).toBe(1)
        disk.manualSyncs = false
        while (disk.pendingSyncs.length > 0) disk.finishSync()
        yield* node.wal.flushed
        yield* turns(20)
        expect(answers.told).toHaveLength(40)
        answers.send(partition, "late", batchOf(1))
        expect(answers.told.at(-1)).toBe(`late: error ${UNKNOWN_TOPIC_OR_PARTITION}`)
      })
    ))

  it("ends its fiber when it is closed", () =>
    run(
      Effect.gen(function* () {
        const node = yield* startNode(new DiskFaulty(1))
        const partition = node.partition(1)
        const ran = Deferred.makeUnsafe<Fiber.Fiber<unknown, unknown>>()
        partition.control(
          Effect.withFiber((fiber) => Effect.sync(() => void Deferred.doneUnsafe(ran, Exit.succeed(fiber))))
        )
        const fiber = yield* Deferred.await(ran)
        yield* turns(5)
        partition.close(UNKNOWN_TOPIC_OR_PARTITION)
        yield* until("the end of the fiber", () => fiber.pollUnsafe() !== undefined)
      })
    ))

  it("completes what a dying fiber owed, goes offline at the first defect, and leaves the others alone", () =>
    run(
      Effect.gen(function* () {
        const node = yield* startNode(new DiskFaulty(1))
        const [sick, healthy] = [node.partition(4), node.partition(5)]
        const answers = new Answers()
        sick.control(Effect.andThen(Effect.yieldNow, Effect.die(new Error("planted"))))
        answers.send(sick, "behind", batchOf(1))
        yield* until("the response", () => answers.told.length === 1)
        expect(sick.store.failure).toEqual({ kind: "broken", reason: "An internal error occurred: Error: planted." })
        answers.send(sick, "after", batchOf(1))
        answers.send(healthy, "healthy", batchOf(1))
        yield* until("all responses", () => answers.told.length === 3)
        const refused = ["behind", "after"].map((name) => `${name}: error ${KAFKA_STORAGE_ERROR}`)
        expect(answers.told).toEqual([...refused, "healthy: at 0"])
      })
    ))

  it("wakes parked readers when the high watermark or the log start moves", () =>
    run(
      Effect.gen(function* () {
        const node = yield* startNode(new DiskFaulty(1))
        const partition = node.partition(1)
        const seen: Array<readonly [number, number]> = []
        const wait = new ByteWait(() => void seen.push([partition.logStartOffset, partition.highWatermark]))
        wait.at(partition.readable(false), 1000)
        wait.park(1)
        const answers = new Answers()
        answers.send(partition, "a", batchOf(3))
        yield* until("the response", () => answers.told.length === 1)
        partition.startAt(2)
        expect(seen).toEqual([
          [0, 3],
          [2, 3]
        ])
        wait.cancel()
        partition.startAt(3)
        expect(seen).toHaveLength(2)
      })
    ))

  it("wakes parked readers of either isolation when enough bytes are committed, and not for those in flight", () =>
    run(
      Effect.gen(function* () {
        const disk = new DiskFaulty(1)
        const node = yield* startNode(disk)
        const partition = node.partition(1)
        const answers = new Answers()
        const batch = batchOf(1, 500)
        const woken: Array<string> = []
        const park = (name: string, committedOnly: boolean, missing: number) => {
          const wait = new ByteWait(() => void woken.push(name))
          wait.at(partition.readable(committedOnly), 1e9)
          wait.park(missing)
        }
        answers.send(partition, "before", batch)
        yield* until("the response", () => answers.told.length === 1)
        park("all", false, 2 * batch.length)
        park("committed", true, 2 * batch.length)
        park("much", false, 2 * batch.length + 1)
        answers.send(partition, "first", batch)
        yield* until("the response", () => answers.told.length === 2)
        expect(woken).toEqual([])
        disk.manualSyncs = true
        answers.send(partition, "second", batch)
        yield* turns(20)
        expect(woken).toEqual([])
        disk.manualSyncs = false
        while (disk.pendingSyncs.length > 0) disk.finishSync()
        yield* until("the response", () => answers.told.length === 3)
        expect(woken).toEqual(["all", "committed"])
        answers.send(partition, "third", batch)
        yield* until("the response", () => answers.told.length === 4)
        expect(woken).toEqual(["all", "committed", "much"])
      })
    ))
})
