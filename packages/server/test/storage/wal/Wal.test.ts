import { expect, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { describe } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { failureOf } from "../../../../../test/support/Reasons.ts"
import { DiskError } from "../../../src/io/disk/Disk.ts"
import { make as makeMemory } from "../../../src/io/disk/DiskMemory.ts"
import {
  finishAll,
  manual,
  range,
  recoveredOf,
  startManual,
  startNode,
  turns,
  until,
  type WalNode,
  write,
  writeAll
} from "./WalHarness.ts"

const expectFailed = Effect.fnUntraced(function* (node: WalNode, reason: string) {
  yield* until("the failure is told", () => node.events.length > 0)
  expect(node.events).toEqual([expect.stringContaining(reason)])
  expect(write(node, 99, 50)).toBe(false)
  expect(failureOf(yield* Effect.exit(node.wal.awaitDurable))).toContain(reason)
  expect(failureOf(yield* Effect.exit(node.wal.awaitSpace))).toContain(reason)
  yield* turns(10)
  expect(node.events.length).toBe(1)
  yield* node.close
})

describe("group commit", () => {
  it.effect("one block holds everything reserved in one event-loop tick", () =>
    Effect.gen(function* () {
      const disk = manual()
      const node = yield* startManual(disk)
      for (const number of range(1, 7)) write(node, number, 50)
      yield* until("the block is in flight", () => disk.pendingSyncs.length === 1)
      for (const number of range(8, 12)) write(node, number, 50)
      yield* until("a second one is", () => disk.pendingSyncs.length === 2)
      for (const number of range(13, 20)) write(node, number, 50)
      yield* turns(5)
      expect(disk.pendingSyncs.length).toBe(2)
      expect(node.notified).toEqual([])
      disk.finishSync()
      expect(node.notified).toEqual(range(1, 7))
      yield* until("the rest left together", () => disk.pendingSyncs.length === 2)
      disk.finishSync()
      disk.finishSync()
      expect(node.blocks.map((block) => block.count)).toEqual([7, 5, 8])
      expect(node.blocks.map((block) => block.sequence)).toEqual([1, 2, 3])
      expect(node.wal.durableAddress()).toBe(node.blocks[2]!.endAddress)
      yield* finishAll(disk, node)
    })
  )

  it.effect("no writer is notified of a flush too early, whatever the notified writers write in response", () =>
    Effect.gen(function* () {
      const disk = manual()
      const node = yield* startManual(disk)
      write(node, 1, 50)
      // Fills more than a block within the committer's event-loop tick.
      const eager = Effect.andThen(
        node.wal.awaitDurable,
        Effect.sync(() => [3, 4, 5].map((number) => write(node, number, 3_000)))
      )
      const first = yield* Effect.forkChild(eager, { startImmediately: true })
      yield* until("one flies", () => disk.pendingSyncs.length === 1)
      write(node, 2, 50)
      const second = yield* Effect.forkChild(node.wal.awaitDurable, { startImmediately: true })
      yield* until("two fly", () => disk.pendingSyncs.length === 2)
      disk.finishSync()
      expect(yield* Fiber.join(first)).toEqual([true, true, true])
      yield* turns(5)
      expect(node.notified).toEqual([1])
      expect(second.pollUnsafe()).toBeUndefined()
      yield* finishAll(disk, node)
      yield* Fiber.join(second)
    })
  )

  it.effect("zeros follow a block to the end of its page, so that the kernel need not read that page", () =>
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      const node = yield* startNode(disk.service)
      node.onSealed = (sequence) => queueMicrotask(() => node.wal.release(sequence))
      const ends: Array<number> = []
      disk.onWrite = (_, position, bytes) => {
        const view = Buffer.from(bytes)
        if (view.toString("latin1", 4, 8) !== "CWAL") return
        ends.push((position + bytes.length) % 4096)
        expect(view.subarray(view.readUint32LE(40)).findIndex((byte) => byte !== 0)).toBe(-1)
      }
      // The ring is reused several times, so it has old records where the zeros belong.
      for (const number of range(1, 150)) yield* writeAll(node, number, number, 100 + 13 * number)
      expect(ends).toEqual(new Array(150).fill(0))
      yield* node.close
    })
  )

  it.effect("the zeros after a block spare the next block, which is already in the ring", () =>
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      const node = yield* startNode(disk.service, { blockBytesMax: 1024 })
      yield* writeAll(node, 1, 6, 700)
      expect(node.blocks.length).toBe(6)
      yield* node.close
      const restarted = yield* startNode(disk.service)
      expect(recoveredOf(restarted)).toEqual(range(1, 6))
      yield* restarted.close
    })
  )

  it.effect("a group commit completes only after all earlier ones", () =>
    Effect.gen(function* () {
      const disk = manual()
      const node = yield* startManual(disk)
      write(node, 1, 50)
      yield* until("one flies", () => disk.pendingSyncs.length === 1)
      const first = yield* Effect.forkChild(node.wal.awaitDurable, { startImmediately: true })
      write(node, 2, 50)
      yield* until("two fly", () => disk.pendingSyncs.length === 2)
      const second = yield* Effect.forkChild(node.wal.awaitDurable, { startImmediately: true })
      disk.finishSync(1)
      expect(node.notified).toEqual([])
      expect([first.pollUnsafe(), second.pollUnsafe()]).toEqual([undefined, undefined])
      disk.finishSync(0)
      expect(node.notified).toEqual([1, 2])
      yield* Fiber.join(first)
      yield* Fiber.join(second)
      yield* finishAll(disk, node)
    })
  )

  it.effect("blocks of two segments are never in flight together", () =>
    Effect.gen(function* () {
      const disk = manual()
      const node = yield* startManual(disk)
      const files = new Set<string>()
      for (let number = 1; number <= 60; number++) {
        while (!write(node, number, 900)) {
          if (disk.pendingSyncs.length > 0) disk.finishSync()
          yield* Effect.yieldNow
        }
        yield* Effect.yieldNow
        const blocks = disk.pendingSyncs.filter((sync) => sync.operation === "write").map((sync) => sync.path)
        expect(new Set(blocks).size).toBeLessThanOrEqual(1)
        for (const path of blocks) files.add(path)
      }
      expect(files.size).toBeGreaterThan(3)
      yield* finishAll(disk, node)
    })
  )

  it.effect("with syncs disabled, it issues none and still completes in order", () =>
    Effect.gen(function* () {
      for (const durability of ["ephemeral", "unsafe-no-fsync"] as const) {
        const disk = manual()
        const node = yield* startNode(disk.service, { durability })
        yield* writeAll(node, 1, 40, 700)
        expect(node.notified).toEqual(range(1, 40))
        expect(disk.pendingSyncs).toEqual([])
        yield* node.close
      }
    })
  )

  it.effect("stamps each block with the disk's clock", () =>
    Effect.gen(function* () {
      const node = yield* startNode(makeMemory())
      yield* writeAll(node, 1, 3, 100)
      expect(node.wal.stats()).toMatchObject({ frames: 3, pendingBytes: 0, flights: 0, full: false })
      expect(node.wal.stats().lastSyncMicros).toBeGreaterThan(0)
      yield* node.close
    })
  )
})

describe("failure", () => {
  it.effect("of the first group commit fails the second, although its own sync succeeds (rule 34)", () =>
    Effect.gen(function* () {
      for (const order of [
        [0, 0],
        [1, 0]
      ]) {
        const disk = manual()
        const node = yield* startManual(disk)
        write(node, 1, 50)
        yield* until("one flies", () => disk.pendingSyncs.length === 1)
        write(node, 2, 50)
        yield* until("two fly", () => disk.pendingSyncs.length === 2)
        const waiter = yield* Effect.forkChild(Effect.exit(node.wal.awaitDurable), { startImmediately: true })
        const first = disk.pendingSyncs[0]
        for (const index of order) disk.finishSync(index, disk.pendingSyncs[index] === first ? "EIO" : undefined)
        expect(node.notified).toEqual([])
        expect(failureOf(yield* Fiber.join(waiter))).toContain('"datasync" failed')
        yield* expectFailed(node, 'operation "datasync" failed')
        expect(node.notified).toEqual([])
      }
    })
  )

  it.effect("of a write is final, even if only its second half failed", () =>
    Effect.gen(function* () {
      for (const code of ["EIO", "ESHORT", "ENOSPC"]) {
        const disk = new SimulatedDisk(1)
        const node = yield* startNode(disk.service)
        yield* writeAll(node, 1, 3, 100)
        disk.reject = (operation) => (operation === "write" ? code : undefined)
        write(node, 4, 600)
        yield* until("it was tried", () => node.events.length > 0)
        disk.reject = () => undefined
        yield* expectFailed(node, code)
        const next = yield* startNode(disk.crash("uneven", 1).service)
        expect(recoveredOf(next)).toEqual([1, 2, 3])
        yield* next.close
      }
    })
  )

  it.effect("of a sync loses nothing that was reported durable, though the kernel marks the pages clean", () =>
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      const node = yield* startNode(disk.service)
      yield* writeAll(node, 1, 3, 100)
      disk.reject = (operation) => (operation === "datasync" ? "EIO" : undefined)
      write(node, 4, 600)
      yield* expectFailed(node, "EIO")
      // The process restarts and finds WAL record 4 in the page cache. Then the host crashes.
      disk.reject = () => undefined
      const again = disk.crash("killed", 1)
      const second = yield* startNode(again.service)
      expect(recoveredOf(second)).toEqual([1, 2, 3, 4])
      const third = yield* startNode(again.crash("uneven", 1).service)
      expect(recoveredOf(third)).toEqual([1, 2, 3, 4])
      yield* second.close
      yield* third.close
    })
  )
})

describe("a WAL record that refers to another file", () => {
  it.effect("is durable once that file is synced too, and a failed sync stops the log", () =>
    Effect.gen(function* () {
      const node = yield* startNode(makeMemory())
      const { wal } = node
      let done: (error: DiskError | undefined) => void = () => {}
      let released = 0
      const also = (path: string) => ({
        path,
        sync: (respond: typeof done) => {
          done = respond
        },
        release: () => {
          released++
        }
      })
      const place = (endOffset: number) => {
        expect(wal.canReserveDirect(1_000, 20)).toBe(true)
        wal.reserveDirect(1, 20, endOffset, 1_000, [also("a")])
      }
      place(1)
      place(2)
      yield* turns(20)
      expect(node.notified).toEqual([])
      expect(released).toBe(1)
      expect(wal.canReserveDirect(1 << 30, 20)).toBe(false)
      done(undefined)
      yield* until("both are reported", () => node.notified.length === 2)
      expect(released).toBe(2)
      place(3)
      yield* turns(20)
      done(new DiskError({ operation: "datasync", path: "a", code: "EIO" }))
      yield* expectFailed(node, "EIO")
      expect(node.notified).toEqual([0, 1])
      yield* node.close
    })
  )
})
