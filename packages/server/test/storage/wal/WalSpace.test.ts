import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { describe } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { make as makeMemory } from "../../../src/io/disk/DiskMemory.ts"
import {
  DIRECTORY,
  finishAll,
  manual,
  range,
  startManual,
  startNode,
  turns,
  until,
  write,
  writeAll
} from "./WalHarness.ts"

describe("room", () => {
  it.effect("is denied beyond the pending byte limit, and freed by the next commit", () =>
    Effect.gen(function* () {
      const disk = manual()
      const node = yield* startManual(disk)
      let reserved = 0
      while (write(node, reserved + 1, 1000)) reserved++
      expect(reserved).toBeGreaterThanOrEqual(10)
      expect(node.wal.stats().pendingBytes).toBeLessThanOrEqual(16384)
      expect(node.wal.full()).toBe(false)
      const space = yield* Effect.forkChild(node.wal.awaitSpace, { startImmediately: true })
      yield* until("a block flies", () => disk.pendingSyncs.length > 0)
      expect(space.pollUnsafe()).toBeUndefined()
      disk.finishSync()
      yield* Fiber.join(space)
      // Without a spare segment, the end of this one is reserved for metadata. The spare is created after the first
      // commit.
      yield* until("there is space", () => {
        if (disk.pendingSyncs.length > 0) disk.finishSync()
        return write(node, reserved + 1, 1000)
      })
      yield* finishAll(disk, node)
    })
  )

  it.effect("runs out when the flusher lags, and returns with a release, lowest first", () =>
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      const node = yield* startNode(disk.service, { segmentsMax: 5 })
      let next = 1
      const fill = Effect.gen(function* () {
        for (let idle = 0; idle < 40; idle++) {
          if (write(node, next, 1500)) {
            next++
            idle = 0
          }
          yield* Effect.yieldNow
        }
      })
      yield* fill
      expect(node.wal.segments().map((segment) => [segment.sequence, segment.sealed])).toEqual([
        [0, true],
        [1, true],
        [2, false]
      ])
      expect(node.wal.full()).toBe(false)
      expect(node.events).toEqual(["sealed 0", "sealed 1"])
      expect(write(node, 9000, 30, WalRecordKind.Metadata)).toBe(true)
      const space = yield* Effect.forkChild(node.wal.awaitSpace, { startImmediately: true })
      node.wal.release(1)
      yield* turns(30)
      expect(node.wal.segments()[0]!.sequence).toBe(0)
      node.wal.release(0)
      yield* Fiber.join(space)
      yield* until("both are gone", () => node.wal.segments()[0]!.sequence === 2)
      yield* fill
      expect(node.wal.segments().map((segment) => segment.sequence)).toEqual([2, 3, 4])
      yield* node.close
    })
  )

  it.effect("grows with the flusher's progress in a segment, and reserves the rest for relocation", () =>
    Effect.gen(function* () {
      const node = yield* startNode(new SimulatedDisk(1).service, { segmentsMax: 5 })
      let next = 1
      const fill = Effect.gen(function* () {
        for (let idle = 0; idle < 40; idle++) {
          if (write(node, next, 1500)) {
            next++
            idle = 0
          }
          yield* Effect.yieldNow
        }
        return node.wal.segments().at(-1)!.endAddress / node.wal.segmentBytes
      })
      const full = yield* fill
      expect(full).toBeGreaterThan(2.5)
      expect(full).toBeLessThanOrEqual(3)
      const space = yield* Effect.forkChild(node.wal.awaitSpace, { startImmediately: true })
      node.wal.reportFlushProgress(0.5)
      yield* Fiber.join(space)
      const half = yield* fill
      expect(half).toBeGreaterThan(3)
      expect(half).toBeLessThanOrEqual(3.5)
      expect(node.wal.relocate(1, 1500)).toBeGreaterThan(0)
      expect(write(node, next, 1500)).toBe(false)
      // The flusher cannot make progress, so only a full disk rejects producers, as if there were no flusher.
      node.wal.reportFlushProgress(Number.POSITIVE_INFINITY)
      expect(yield* fill).toBeGreaterThan(4.5)
      yield* node.close
    })
  )

  it.effect("runs out on a full disk with full(), leaves some for metadata, and returns on its own", () =>
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      disk.capacityBytes = 16384 + 100
      const node = yield* startNode(disk.service, { metadataReserveBytes: 4096 })
      let next = 1
      while (!node.wal.full()) {
        if (write(node, next, 1000)) next++
        yield* Effect.yieldNow
      }
      expect(next).toBeGreaterThan(5)
      for (const number of range(5000, 5003)) expect(write(node, number, 500, WalRecordKind.Metadata)).toBe(true)
      expect(write(node, 5004, 1000, WalRecordKind.Batch)).toBe(false)
      yield* node.wal.awaitDurable
      expect(node.notified).toEqual([...range(1, next - 1), ...range(5000, 5003)])
      const space = yield* Effect.forkChild(node.wal.awaitSpace, { startImmediately: true })
      yield* TestClock.adjust("3 seconds")
      expect(node.wal.full()).toBe(true)
      disk.capacityBytes = 1 << 20
      yield* TestClock.adjust("1 second")
      yield* until("a segment could be made", () => !node.wal.full())
      yield* Fiber.join(space)
      yield* writeAll(node, next, next + 9, 1000)
      expect(node.events).toEqual(["sealed 0"])
      yield* node.close
    })
  )

  it.effect("accepts a WAL record as large as a chunk minus its overhead, and no larger one", () =>
    Effect.gen(function* () {
      const node = yield* startNode(makeMemory())
      expect(node.wal.recordBytesMax).toBe(8192 - 4096)
      yield* writeAll(node, 1, 9, node.wal.recordBytesMax)
      expect(node.notified).toEqual(range(1, 9))
      expect(() => node.wal.reserve(WalRecordKind.Batch, 1, node.wal.recordBytesMax + 1, 0)).toThrow(
        "must not exceed 4096 bytes"
      )
      yield* node.close
    })
  )
})

describe("the disk", () => {
  it.effect(
    "is allocated as the log grows: little for an empty log, and a whole segment and a spare before they are needed",
    () =>
      Effect.gen(function* () {
        const MIB = 1 << 20
        const disk = makeMemory()
        const size = () => {
          const files = disk.list(DIRECTORY).filter((name) => name.endsWith(".wal"))
          return files.map((name) => {
            const file = disk.open(disk.join(DIRECTORY, name), "read")
            const bytes = file.size()
            file.close()
            return bytes / MIB
          })
        }
        const node = yield* startNode(disk, { chunkBytes: 16 * MIB, segmentChunks: 4, blockBytesMax: 4 * MIB })
        yield* writeAll(node, 1, 1, 100)
        yield* turns(300)
        expect(size()).toEqual([9])
        yield* writeAll(node, 2, 9, MIB)
        yield* turns(300)
        expect(size()).toEqual([25])
        yield* writeAll(node, 10, 20, MIB)
        // The maintainer may rest on a real timer.
        yield* until("the spare is filled", () => size()[1] === 64, Infinity)
        yield* turns(300)
        expect(size()).toEqual([49, 64])
        yield* node.close
      })
  )
})
