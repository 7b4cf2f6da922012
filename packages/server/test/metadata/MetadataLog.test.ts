import { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { emptyImage, FORMAT_BASE, type MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { encodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { START_BLOCKS } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { describe, expect } from "@effect/vitest"
import { Effect, Fiber, Logger, References } from "effect"
import { SimulatedDisk } from "../../../../test/durability/SimulatedDisk.ts"
import { failureOf } from "../../../../test/support/Reasons.ts"
import { eventually } from "../../../../test/support/Until.ts"
import type { Disk } from "../../src/io/disk/Disk.ts"
import * as DiskMemory from "../../src/io/disk/DiskMemory.ts"
import { it } from "../Ambient.ts"
import { restartsOf } from "../actor/restarts.ts"
import { CLUSTER, creation, type MetadataNode, registration, startNode, topicId } from "./MetadataHarness.ts"
import { fillSegment, framesOf, recycle } from "./MetadataWal.ts"

const SNAPSHOTS = "/data/metadata"

const CONVERSION: Command = { _tag: "RaiseFormat", format: FORMAT_BASE, surveyedAt: 0 }

/** One change of each kind, so that a restart has to restore every kind of state. */
const HISTORY: ReadonlyArray<Command> = [
  CONVERSION,
  registration(1, 1),
  creation("a", 1, 3),
  creation("b", 2),
  {
    _tag: "AlterConfigs",
    resourceType: 2,
    resource: topicId(1),
    changes: [{ name: "retention.ms", op: 0, value: "7" }]
  },
  { _tag: "DeleteTopic", topicId: topicId(2) },
  { _tag: "CreatePartitions", topicId: topicId(1), from: 3, partitions: [{ replicas: [1], isr: [1], leader: 1 }] },
  { _tag: "AllocateProducerIds", commandId: "n1-1-1", nodeId: 1, count: 1000 },
  { _tag: "AlterConfigs", resourceType: 4, resource: "", changes: [{ name: "log.retention.ms", op: 0, value: "5" }] },
  { _tag: "SetFeature", name: "metadata.version", level: 30 },
  registration(1, 2)
]

const hex = (image: MetadataImage) => Buffer.from(encodeSnapshot(image)).toString("hex")
/** Omits the offset, because each start appends a no-op entry. */
const bytesOf = (node: MetadataNode) => hex(node.store.image().with({ offset: 0 }))
/** The log's initial no-op entry has index 1. */
const FIRST_COMMAND = 2
const replayAll = (commands: ReadonlyArray<Command>) =>
  commands
    .reduce((image, command, n) => replay(image, command, FIRST_COMMAND + n).image, emptyImage(CLUSTER))
    .with({ offset: 0 })
const proposeAll = (node: MetadataNode, commands: ReadonlyArray<Command>) =>
  Effect.forEach(commands, (command) => node.store.propose(command), { discard: true })
/** A node whose disk fails logs many errors. */
const quietly = <A, E, R>(body: Effect.Effect<A, E, R>) =>
  Effect.provideService(body, References.MinimumLogLevel, "None")
const snapshotNames = (disk: Disk["Service"]) => disk.list(SNAPSHOTS)
/** Called as the flusher would for a WAL segment whose records all precede the log's end. */
const settleAll = (node: MetadataNode) =>
  node.store.releaseSegment({ endAddress: node.wal.segments().at(-1)!.endAddress })

describe("a restart", () => {
  it.live("restores exactly the previous state after a clean shutdown", () =>
    Effect.gen(function* () {
      const disk = DiskMemory.make()
      const first = yield* startNode(disk)
      yield* proposeAll(first, HISTORY)
      const before = bytesOf(first)
      yield* first.close
      const second = yield* startNode(disk)
      expect(bytesOf(second)).toBe(before)
      // The log continues where it stopped.
      expect(yield* second.store.propose({ _tag: "AllocateProducerIds", nodeId: 1, count: 1 })).toMatchObject({
        first: 1000
      })
      yield* second.close
    })
  )

  it.live("after a crash at any moment, restores every acknowledged change and a prefix of the others", () =>
    quietly(
      Effect.gen(function* () {
        const prefixes = HISTORY.map((_, n) => hex(replayAll(HISTORY.slice(0, n))))
        prefixes.push(hex(replayAll(HISTORY)))
        const ends = new Set<string>()
        for (let seed = 1; seed <= 60; seed++) {
          const random = new Prng(seed)
          const disk = new SimulatedDisk(seed)
          const first = yield* startNode(disk.service)
          // A registration that is proposed before this entry is applied would add another one.
          yield* first.store.propose(CONVERSION)
          const snapshotAfter = random.between(0, HISTORY.length)
          const crashAt = disk.operations + random.between(1, 40)
          let responded = 1
          let survivor: SimulatedDisk | undefined
          disk.onOperation = () => {
            if (disk.operations === crashAt) survivor = disk.crash("uneven", seed)
          }
          const proposing = yield* Effect.forkChild(
            Effect.forEach(
              HISTORY.slice(1),
              (command, n) =>
                Effect.gen(function* () {
                  yield* first.store.propose(command, 60_000)
                  if (survivor === undefined) responded++
                  if (n === snapshotAfter) yield* settleAll(first)
                }),
              { concurrency: random.between(1, 4), discard: true }
            ),
            { startImmediately: true }
          )
          yield* Effect.exit(Fiber.join(proposing))
          survivor ??= disk.crash("uneven", seed)
          yield* Effect.exit(first.close)
          const second = yield* startNode(survivor.service)
          // The first entry of the second term follows the commands.
          const count = second.store.image().offset - FIRST_COMMAND - 1
          expect(count, `seed ${seed}`).toBeGreaterThanOrEqual(responded)
          expect(bytesOf(second), `seed ${seed}`).toBe(prefixes[count])
          ends.add(`${responded} ${count}`)
          yield* second.close
        }
        // The crashes hit different points, including between a write and its response.
        expect(ends.size).toBeGreaterThan(6)
      })
    )
  )

  it.live("starts from a snapshot and the entries after it, several times over", () =>
    Effect.gen(function* () {
      const disk = DiskMemory.make()
      for (let life = 0; life < 4; life++) {
        const node = yield* startNode(disk)
        yield* proposeAll(node, [creation(`x${life}`, 10 + 2 * life), creation(`y${life}`, 11 + 2 * life)])
        if (life % 2 === 0) yield* settleAll(node)
        yield* node.store.propose(registration(1, life + 1))
        yield* node.close
      }
      const last = yield* startNode(disk)
      expect(last.store.image().topicCount).toBe(8)
      // Four runs of four entries each, the format, and the first entry of the fifth run.
      expect(last.store.image().offset).toBe(4 * 4 + 3)
      expect(last.log.snapshotOffset()).toBe(13)
      yield* last.close
    })
  )
})

describe("snapshots", () => {
  it.live("are saved when the flusher needs them, not again while they cover the segment, and only two are kept", () =>
    Effect.gen(function* () {
      const disk = DiskMemory.make()
      const node = yield* startNode(disk)
      yield* settleAll(node)
      expect(snapshotNames(disk)).toEqual(["00000000000000000002.snapshot"])
      for (let n = 1; n <= 3; n++) {
        yield* node.store.propose(creation(`t${n}`, n))
        yield* settleAll(node)
        yield* settleAll(node)
      }
      expect(snapshotNames(disk)).toEqual(["00000000000000000004.snapshot", "00000000000000000005.snapshot"])
      expect(node.log.bytesSinceSnapshot()).toBe(0)
      yield* node.close
    })
  )

  it.live("replace recycled WAL segments", () =>
    Effect.gen(function* () {
      const disk = DiskMemory.make()
      const node = yield* startNode(disk)
      // Enough to seal segments of 128 KiB.
      for (let n = 0; n < 12; n++) yield* node.store.propose(creation(`t${n}`, n, 4_000))
      yield* recycle(node)
      const before = bytesOf(node)
      yield* node.close
      const again = yield* startNode(disk)
      expect(framesOf(again, WalRecordKind.Metadata).length).toBeLessThan(12)
      expect(bytesOf(again)).toBe(before)
      yield* again.close
    })
  )

  it.live("are durable by name before the log releases the entries that they cover", () =>
    quietly(
      Effect.gen(function* () {
        for (let seed = 1; seed <= 8; seed++) {
          const disk = new SimulatedDisk(seed)
          const node = yield* startNode(disk.service)
          for (let n = 0; n < 8; n++) yield* node.store.propose(creation(`t${n}`, n, 4_000), 60_000)
          yield* recycle(node)
          const before = bytesOf(node)
          const survivor = disk.crash("uneven", seed)
          yield* Effect.exit(node.close)
          const again = yield* startNode(survivor.service)
          expect(bytesOf(again), `seed ${seed}`).toBe(before)
          yield* again.close
        }
      })
    )
  )

  it.live("are on the disk, under their name, when saving them completes", () =>
    quietly(
      Effect.gen(function* () {
        for (let seed = 1; seed <= 20; seed++) {
          const disk = new SimulatedDisk(seed)
          const node = yield* startNode(disk.service)
          yield* node.store.propose(creation("t", 1))
          yield* settleAll(node)
          const survivor = disk.crash("uneven", seed)
          yield* Effect.exit(node.close)
          const again = yield* startNode(survivor.service)
          expect(again.log.snapshotOffset(), `seed ${seed}`).toBe(3)
          yield* again.close
        }
      })
    )
  )

  it.live("that are damaged and have no later log entry are also detected as missing", () =>
    quietly(
      Effect.gen(function* () {
        const disk = DiskMemory.make()
        const node = yield* startNode(disk)
        yield* proposeAll(node, HISTORY)
        yield* settleAll(node)
        yield* node.close
        for (const name of disk.list("/data/wal")) disk.remove(`/data/wal/${name}`)
        flipByte(disk, `${SNAPSHOTS}/${snapshotNames(disk).at(-1)}`, 40)
        const rejected = yield* Effect.flip(startNode(disk))
        expect((rejected as { message: string }).message).toContain(`entries 1 to ${HISTORY.length + 1} are neither in`)
      })
    )
  )

  it.live("that are damaged are skipped while the log still has their entries", () =>
    quietly(
      Effect.gen(function* () {
        const disk = DiskMemory.make()
        const node = yield* startNode(disk)
        yield* proposeAll(node, HISTORY)
        const before = bytesOf(node)
        yield* settleAll(node)
        yield* node.close
        flipByte(disk, `${SNAPSHOTS}/${snapshotNames(disk).at(-1)}`, 40)
        const again = yield* startNode(disk)
        expect(again.log.snapshotOffset()).toBe(0)
        expect(bytesOf(again)).toBe(before)
        yield* again.close
      })
    )
  )

  it.live("that are damaged, with the log recycled, keep the node from starting: nothing is lost silently", () =>
    quietly(
      Effect.gen(function* () {
        const disk = DiskMemory.make()
        const node = yield* startNode(disk)
        for (let n = 0; n < 12; n++) yield* node.store.propose(creation(`t${n}`, n, 4_000))
        yield* recycle(node)
        yield* node.close
        for (const name of snapshotNames(disk)) flipByte(disk, `${SNAPSHOTS}/${name}`, 40)
        const rejected = yield* Effect.flip(startNode(disk))
        expect(rejected).toMatchObject({ _tag: "MetadataUnreadable" })
        expect(String((rejected as { message: string }).message)).toMatch(
          /entries 1 to \d+ are neither in an intact snapshot/
        )
      })
    )
  )

  it.live.each([1, 2])("keep the node from starting if the newest %i of two are missing, until they are back", (lost) =>
    Effect.gen(function* () {
      const disk = DiskMemory.make()
      const node = yield* startNode(disk)
      for (const topic of [1, 2]) {
        yield* node.store.propose(creation(`t${topic}`, topic))
        yield* fillSegment(node)
        yield* recycle(node)
      }
      const before = bytesOf(node)
      yield* node.close
      const names = disk.list(SNAPSHOTS).toSorted()
      expect(names).toHaveLength(2)
      for (const name of names.slice(-lost)) disk.rename(`${SNAPSHOTS}/${name}`, `/data/${name}`)
      expect(yield* Effect.flip(startNode(disk))).toMatchObject({
        damage: expect.stringContaining("are neither in an intact snapshot nor in the write-ahead log")
      })
      for (const name of names.slice(-lost)) disk.rename(`/data/${name}`, `${SNAPSHOTS}/${name}`)
      const again = yield* startNode(disk)
      expect(bytesOf(again)).toBe(before)
      yield* again.close
    })
  )

  it.live("of another cluster are rejected", () =>
    Effect.gen(function* () {
      const disk = DiskMemory.make()
      const node = yield* startNode(disk)
      yield* node.store.propose(creation("t", 1))
      yield* settleAll(node)
      yield* node.close
      const rejected = yield* Effect.flip(startNode(disk, { clusterId: "other" }))
      expect((rejected as { message: string }).message).toContain("belongs to cluster test-cluster")
    })
  )

  it.live("that the disk rejects fail the flusher's call and keep the older snapshot", () =>
    Effect.gen(function* () {
      const disk = new SimulatedDisk(7)
      const node = yield* startNode(disk.service)
      yield* node.store.propose(creation("a", 1))
      yield* settleAll(node)
      yield* node.store.propose(creation("b", 2))
      disk.reject = (operation, path) => (operation === "datasync" && path.includes("metadata") ? "EIO" : undefined)
      const rejected = yield* Effect.exit(settleAll(node))
      expect(failureOf(rejected)).toContain(".snapshot.tmp: EIO")
      expect(snapshotNames(disk.service).filter((name) => name.endsWith(".snapshot"))).toEqual([
        "00000000000000000003.snapshot"
      ])
      expect(node.log.snapshotOffset()).toBe(3)
      disk.reject = () => undefined
      yield* settleAll(node)
      expect(node.log.snapshotOffset()).toBe(4)
      yield* node.close
    })
  )

  it.live("that are due wait until the log has a format that this release writes", () =>
    Effect.gen(function* () {
      const broker = new Map([["metadata.log.max.record.bytes.between.snapshots", "1000"]])
      const disk = DiskMemory.make()
      const node = yield* startNode(disk, { config: { broker } })
      yield* proposeAll(node, [creation("a", 1, 500), creation("b", 2), creation("c", 3), registration(1, 1)])
      yield* Effect.promise(() => eventually("the snapshot", () => node.log.snapshotOffset() > 0))
      // The entries 2 to 4 are the topics, and entry 5 raises the format.
      expect(snapshotNames(disk).map((name) => Number.parseInt(name, 10) > 5)).toEqual([true])
      yield* node.close
    })
  )

  it.live("that are due on a full disk wait for space, with one warning and no unfinished file", () => {
    const lines: Array<string> = []
    const logger = Logger.make(({ logLevel, message }) => void lines.push(`${logLevel}: ${message}`))
    return Effect.gen(function* () {
      const disk = new SimulatedDisk(7)
      const broker = new Map([["metadata.log.max.record.bytes.between.snapshots", "1000"]])
      const node = yield* startNode(disk.service, { config: { broker } })
      yield* node.store.propose(CONVERSION)
      let attempts = 0
      disk.reject = (operation, path) =>
        operation === "write" && path.includes(".snapshot") && ++attempts ? "ENOSPC" : undefined
      yield* node.store.propose(creation("a", 1, 500))
      yield* Effect.promise(() => eventually("a second attempt", () => attempts > 1))
      // The flusher's call does not wait, because the flusher may be able to free space.
      expect(failureOf(yield* Effect.exit(settleAll(node)))).toContain(".snapshot.tmp: ENOSPC")
      expect(disk.service.list(SNAPSHOTS)).toEqual([])
      disk.reject = () => undefined
      yield* Effect.promise(() => eventually("the snapshot", () => node.log.snapshotOffset() === 4))
      expect(lines).toEqual([expect.stringMatching(/^Warn: A snapshot of the metadata .* ENOSPC/)])
      expect(yield* restartsOf("metadata snapshots")).toBe(0)
      yield* node.close
    }).pipe(Effect.provide(Logger.layer([logger])))
  })
})

describe("the quorum of one", () => {
  it.live("takes two commits of the WAL to lead, at the first start and at every other", () =>
    Effect.gen(function* () {
      const disk = DiskMemory.make()
      for (let life = 1; life <= 3; life++) {
        const node = yield* startNode(disk)
        expect(node.blocks()).toBe(START_BLOCKS)
        expect(node.store.image().offset).toBe(life + 1)
        yield* node.close
      }
    })
  )

  it.live("begins a term at each start, with a vote of its own before the first entry", () =>
    Effect.gen(function* () {
      const disk = DiskMemory.make()
      for (let life = 1; life <= 3; life++) yield* Effect.flatMap(startNode(disk), (node) => node.close)
      const node = yield* startNode(disk)
      const found = framesOf(node, WalRecordKind.Vote, WalRecordKind.Metadata)
      expect(found.map(({ kind, term }) => `${kind} ${term}`)).toEqual(["3 1", "2 1", "3 2", "2 2", "3 3", "2 3"])
      yield* node.close
    })
  )

  it.live("of another directory is not adopted, because the directory id is part of a voter's identity (rule 18)", () =>
    Effect.gen(function* () {
      const disk = DiskMemory.make()
      const node = yield* startNode(disk)
      yield* settleAll(node)
      yield* node.close
      const rejected = yield* Effect.flip(startNode(disk, { self: { node: 1, directoryId: "directory-2" } }))
      expect(rejected).toMatchObject({ _tag: "MetadataUnreadable" })
      expect((rejected as { message: string }).message).toContain("has the members 1 (directory-1)")
    })
  )

  it.live("that has lost its vote continues in a later term, with what its snapshot holds", () =>
    quietly(
      Effect.gen(function* () {
        const disk = DiskMemory.make()
        const node = yield* startNode(disk)
        yield* proposeAll(node, HISTORY)
        const before = bytesOf(node)
        yield* settleAll(node)
        yield* node.close
        for (const name of disk.list("/data/wal")) disk.remove(`/data/wal/${name}`)
        const again = yield* startNode(disk)
        expect(bytesOf(again)).toBe(before)
        yield* again.close
        const third = yield* startNode(disk)
        expect(framesOf(third, WalRecordKind.Vote).map(({ term }) => term)).toEqual([2])
        yield* third.close
      })
    )
  )
})

const flipByte = (disk: Disk["Service"], path: string, at: number) => {
  const file = disk.open(path, "write")
  const byte = new Uint8Array(1)
  file.read(byte, 0, 1, at)
  byte[0]! ^= 0xff
  file.write(byte, 0, 1, at)
  file.close()
}
