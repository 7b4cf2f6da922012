import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { DiskError } from "@chronik-effect/server/io/Disk.ts"
import { make as makeMemory } from "@chronik-effect/server/io/DiskMemory.ts"
import { DETACHED_CHUNKS_MAX, RING_CHUNKS } from "@chronik-effect/server/storage/wal/CommitRing.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Exit, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { describe } from "vitest"
import { DiskFaulty } from "../../support/DiskFaulty.ts"
import { DIRECTORY, payloadOf, recoveredOf, startNode, turns, until, type WalNode, write } from "./WalHarness.ts"

const manual = (seed = 1) => {
  const disk = new DiskFaulty(seed)
  disk.manualSyncs = true
  return disk
}

/** Completes every sync that zeroes the spare segment, and holds back the syncs of blocks. */
const flushSegments = Effect.fnUntraced(function* (disk: DiskFaulty) {
  for (let i = 0; i < 20; i++) {
    yield* turns(2)
    while (disk.pendingSyncs.length > 0) disk.finishSync()
  }
})

const startManual = Effect.fnUntraced(function* (disk: DiskFaulty) {
  const node = yield* startNode(disk.service)
  yield* flushSegments(disk)
  return node
})

const finishAll = Effect.fnUntraced(function* (disk: DiskFaulty, node: WalNode) {
  disk.manualSyncs = false
  while (disk.pendingSyncs.length > 0) disk.finishSync()
  yield* node.close
})

/** Writes until the number is reached, waiting for space. */
const writeAll = Effect.fnUntraced(function* (node: WalNode, from: number, to: number, length: number) {
  for (let number = from; number <= to; number++) {
    while (!write(node, number, length)) yield* node.wal.awaitSpace
  }
  yield* node.wal.awaitDurable
})

const range = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, i) => from + i)

const expectFailed = Effect.fnUntraced(function* (node: WalNode, reason: string) {
  yield* until("the failure is told", () => node.events.length > 0)
  expect(node.events).toEqual([expect.stringContaining(reason)])
  expect(write(node, 99, 50)).toBe(false)
  expect(Exit.isFailure(yield* Effect.exit(node.wal.awaitDurable))).toBe(true)
  expect(Exit.isFailure(yield* Effect.exit(node.wal.awaitSpace))).toBe(true)
  yield* turns(10)
  expect(node.events.length).toBe(1)
  yield* node.close
})

it.effect("a start finds metadata and votes without reading all records again", () =>
  Effect.gen(function* () {
    const disk = new DiskFaulty(1)
    const first = yield* startNode(disk.service)
    const others: Array<number> = []
    for (let number = 1; number <= 60; number++) {
      const kind = number === 20 ? WalRecordKind.Metadata : number % 25 === 0 ? WalRecordKind.Vote : WalRecordKind.Batch
      if (kind !== WalRecordKind.Batch) others.push(number)
      while (!write(first, number, 500, kind)) yield* first.wal.awaitSpace
      yield* first.wal.awaitDurable
    }
    yield* first.close
    const second = yield* startNode(disk.service)
    const found: Array<number> = []
    second.wal.recovered.metadata((kind, _stream, _address, bytes, at) => {
      expect(kind).not.toBe(WalRecordKind.Batch)
      found.push(new DataView(bytes.buffer, bytes.byteOffset + at).getUint32(0))
    })
    expect(others).toEqual([20, 25, 50])
    expect(found).toEqual(others)
    expect(recoveredOf(second)).toEqual(range(1, 60))
    yield* second.close
  })
)

describe("group commit", () => {
  it.effect("one block holds everything reserved in one event-loop tick", () =>
    Effect.gen(function* () {
      const disk = manual()
      const node = yield* startManual(disk)
      for (const number of range(1, 9)) write(node, number, 50)
      yield* until("the block is in flight", () => disk.pendingSyncs.length === 1)
      for (const number of range(10, 12)) write(node, number, 50)
      yield* until("a second one is", () => disk.pendingSyncs.length === 2)
      for (const number of range(13, 20)) write(node, number, 50)
      yield* turns(5)
      expect(disk.pendingSyncs.length).toBe(2)
      expect(node.notified).toEqual([])
      disk.finishSync()
      expect(node.notified).toEqual(range(1, 9))
      yield* until("the rest left together", () => disk.pendingSyncs.length === 2)
      disk.finishSync()
      disk.finishSync()
      expect(node.blocks.map((block) => block.count)).toEqual([9, 3, 8])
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
        expect(Exit.isFailure(yield* Fiber.join(waiter))).toBe(true)
        yield* expectFailed(node, 'operation "datasync" failed')
        expect(node.notified).toEqual([])
      }
    })
  )

  it.effect("of a write is final, even if only its second half failed", () =>
    Effect.gen(function* () {
      for (const code of ["EIO", "ESHORT", "ENOSPC"]) {
        const disk = new DiskFaulty(1)
        const node = yield* startNode(disk.service)
        yield* writeAll(node, 1, 3, 100)
        disk.reject = (operation) => (operation === "write" ? code : undefined)
        write(node, 4, 600)
        yield* until("it was tried", () => node.events.length > 0)
        disk.reject = () => undefined
        yield* expectFailed(node, code)
        const next = yield* startNode(disk.crash(1).service)
        expect(recoveredOf(next)).toEqual([1, 2, 3])
        yield* next.close
      }
    })
  )

  it.effect("of a sync loses nothing that was reported durable, though the kernel marks the pages clean", () =>
    Effect.gen(function* () {
      const disk = new DiskFaulty(1)
      const node = yield* startNode(disk.service)
      yield* writeAll(node, 1, 3, 100)
      disk.reject = (operation) => (operation === "datasync" ? "EIO" : undefined)
      write(node, 4, 600)
      yield* expectFailed(node, "EIO")
      // The process restarts and finds WAL record 4 in the page cache. Then the host crashes.
      disk.reject = () => undefined
      const again = disk.kill(1)
      const second = yield* startNode(again.service)
      expect(recoveredOf(second)).toEqual([1, 2, 3, 4])
      const third = yield* startNode(again.crash(1).service)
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
      const disk = new DiskFaulty(1)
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
      const node = yield* startNode(new DiskFaulty(1).service, { segmentsMax: 5 })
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
      const disk = new DiskFaulty(1)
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
        yield* turns(300)
        expect(size()).toEqual([49, 64])
        yield* node.close
      })
  )
})

describe("reading", () => {
  it.effect("gives the same bytes from the ring and from the file, and from the file alone later", () =>
    Effect.gen(function* () {
      const node = yield* startNode(makeMemory(), { segmentsMax: 100 })
      const addresses = new Map<number, number>()
      for (const number of range(1, 60)) {
        const payload = payloadOf(number, 900)
        let address = -1
        while (address < 0) {
          address = node.wal.reserve(WalRecordKind.Batch, number % 7, payload.length, number + 1)
          if (address < 0) yield* node.wal.awaitSpace
        }
        node.wal.chunkAt(address).set(payload, node.wal.positionAt(address))
        addresses.set(number, address)
      }
      yield* node.wal.awaitDurable
      const into = new Uint8Array(1000)
      const chunkOf = (address: number) => Math.floor(address / 8192)
      let viewed = 0
      for (const [number, address] of addresses) {
        node.wal.read(address, 900, into, 50)
        expect(into.subarray(50, 950)).toEqual(payloadOf(number, 900))
        const view = node.wal.view(address, 900)
        if (view !== undefined) expect(view).toEqual(payloadOf(number, 900))
        viewed += view === undefined ? 0 : 1
        expect(view === undefined).toBe(chunkOf(address) <= chunkOf(node.wal.durableAddress() - 1) - RING_CHUNKS)
      }
      expect(viewed).toBeGreaterThan(20)
      expect(node.wal.view(node.wal.durableAddress(), 1)).toBeUndefined()
      expect(() => node.wal.read(77 * node.wal.segmentBytes, 1, into, 0)).toThrow("WAL address")
      yield* node.close
    })
  )

  it.effect("under a lease stays unchanged while the ring wraps, for a bounded number of chunks", () =>
    Effect.gen(function* () {
      const node = yield* startNode(makeMemory(), { segmentsMax: 100 })
      const held: Array<{ view: Uint8Array; copy: Uint8Array; release: () => void }> = []
      for (let number = 1; node.wal.stats().detachedChunks < DETACHED_CHUNKS_MAX; number++) {
        const address = node.wal.reserve(WalRecordKind.Batch, 1, 3000, number)
        node.wal.chunkAt(address).set(payloadOf(number, 3000), node.wal.positionAt(address))
        yield* node.wal.awaitDurable
        const view = node.wal.view(address, 3000)!
        const lease = node.wal.lease(address)
        if (lease !== undefined) held.push({ view, copy: view.slice(), release: lease.release })
        expect(number).toBeLessThan(200)
      }
      const address = node.wal.reserve(WalRecordKind.Batch, 1, 100, 0)
      expect(node.wal.lease(address)).toBeUndefined()
      for (const { view, copy } of held) expect(view).toEqual(copy)
      for (const { release } of held) {
        release()
        release()
      }
      expect(node.wal.stats().detachedChunks).toBe(0)
      expect(node.wal.lease(address)).toBeDefined()
      expect(node.wal.lease(0)).toBeUndefined()
      yield* node.close
    })
  )
})

describe("the next start", () => {
  it.effect("finds every WAL record and distinguishes a clean shutdown from a crash", () =>
    Effect.gen(function* () {
      const disk = new DiskFaulty(1)
      const first = yield* startNode(disk.service)
      expect(first.wal.recovered.cleanStop).toBe(false)
      yield* writeAll(first, 1, 50, 600)
      write(first, 51, 10, WalRecordKind.Vote)
      yield* first.close
      const second = yield* startNode(disk.service)
      expect(second.wal.recovered).toMatchObject({ cleanStop: true, tornBytes: 0 })
      expect(recoveredOf(second)).toEqual(range(1, 51))
      expect(recoveredOf(second)).toEqual(range(1, 51))
      yield* writeAll(second, 52, 60, 600)
      const third = yield* startNode(disk.crash(5).service)
      expect(third.wal.recovered.cleanStop).toBe(false)
      expect(recoveredOf(third)).toEqual(range(1, 60))
      const sealed = third.wal.segments().map((segment) => segment.sealed)
      expect(sealed.pop()).toBe(false)
      expect(sealed.every(Boolean)).toBe(true)
      expect(third.events).toEqual([])
      yield* second.close
      yield* third.close
    })
  )

  it.effect("rejects a log with a flipped bit in what was acknowledged, by name", () =>
    Effect.gen(function* () {
      const disk = new DiskFaulty(1)
      const node = yield* startNode(disk.service)
      for (const number of range(1, 5)) yield* writeAll(node, number, number, 100)
      yield* node.close
      disk.damage(`${DIRECTORY}/${"0".repeat(20)}.wal`, 512 + 100, 4)
      const error = yield* Effect.flip(startNode(disk.service))
      expect(error._tag).toBe("WalCorrupt")
      expect(error.message).toContain("00000000000000000000.wal, byte 512")
      expect(error.message).toContain("Block 2 cannot be read, but the later block 3 shows that it was on disk.")
      disk.damage(`${DIRECTORY}/${"0".repeat(20)}.wal`, 512 + 100, 4)
      const repaired = yield* startNode(disk.service)
      expect(recoveredOf(repaired)).toEqual(range(1, 5))
      yield* repaired.close
    })
  )

  it.effect("writes no block before the name of its file is durable", () =>
    Effect.gen(function* () {
      const disk = new DiskFaulty(1)
      let held: Array<() => void> | undefined = []
      const service: typeof disk.service = {
        ...disk.service,
        syncDirectoryLater: (path, done) => {
          const run = () => disk.service.syncDirectoryLater(path, done)
          if (held === undefined) run()
          else held.push(run)
        }
      }
      for (let life = 1; life <= 3; life++) {
        held = []
        const node = yield* startNode(service)
        write(node, life, 100)
        yield* until("it is committed, whatever the maintainer waits for", () => node.notified.length === 1)
        const survivor = disk.image(life)
        const found = yield* startNode(survivor.service)
        expect(recoveredOf(found)).toEqual(range(1, life))
        yield* found.close
        for (const run of held.splice(0)) run()
        held = undefined
        yield* node.close
      }
    })
  )

  it.effect("recycles files: their number and size stay bounded, old blocks are never read", () =>
    Effect.gen(function* () {
      let disk = new DiskFaulty(1)
      let next = 1
      for (let life = 1; life <= 4; life++) {
        const node = yield* startNode(disk.service)
        const kept = recoveredOf(node)
        expect(kept).toEqual(range(next - kept.length, next - 1))
        for (const segment of node.wal.segments()) if (segment.sealed) node.wal.release(segment.sequence)
        node.onSealed = (sequence) => node.wal.release(sequence)
        yield* writeAll(node, next, next + 99, 700)
        next += 100
        yield* turns(30)
        expect(disk.service.list(DIRECTORY).length).toBeLessThanOrEqual(2 + 3 + 2)
        expect(node.wal.segments().length).toBeLessThanOrEqual(2)
        const crashed = disk.crash(life)
        yield* node.close
        disk = crashed
      }
    })
  )
})
