import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { describe } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { DIRECTORY, range, recoveredOf, startNode, turns, until, write, writeAll } from "./WalHarness.ts"

it.effect("a start finds metadata and votes without reading all records again", () =>
  Effect.gen(function* () {
    const disk = new SimulatedDisk(1)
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

describe("the next start", () => {
  it.effect("finds every WAL record and distinguishes a clean shutdown from a crash", () =>
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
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
      const third = yield* startNode(disk.crash("uneven", 5).service)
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
      const disk = new SimulatedDisk(1)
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
      const disk = new SimulatedDisk(1)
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
        const survivor = disk.snapshot("uneven", life)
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
      let disk = new SimulatedDisk(1)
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
        const crashed = disk.crash("uneven", life)
        yield* node.close
        disk = crashed
      }
    })
  )
})
