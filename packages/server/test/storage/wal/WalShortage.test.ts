/** The WAL when the disk or the process runs out of a resource, and when its files disappear. */
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { DiskError } from "@chronik-effect/server/io/disk/Disk.ts"
import { NodeHealth, ProblemList } from "@chronik-effect/server/observe/NodeHealth.ts"
import { storageError } from "@chronik-effect/server/storage/segment/StorageError.ts"
import { liveName } from "@chronik-effect/server/storage/wal/WalFile.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { DIRECTORY, recoveredOf, startNode, turns, until, type WalNode, write } from "./WalHarness.ts"

const SEGMENT_BYTES = 16_384

const startWatched = Effect.fnUntraced(function* (disk: SimulatedDisk, segmentsMax = 16) {
  const health = new ProblemList()
  const node = yield* Effect.provideService(startNode(disk.service, { segmentsMax }), NodeHealth, health)
  yield* Effect.addFinalizer(() => node.close)
  return { node, problems: () => health.all.map(({ kind, message }) => `${kind}: ${message}`) }
})

/** Numbers the WAL records from 1. */
const writeNext = Effect.fnUntraced(function* (node: WalNode, kind: number = WalRecordKind.Batch) {
  const isWritten = write(node, node.notified.length + 1, 900, kind)
  yield* node.wal.awaitDurable
  yield* turns(10)
  return isWritten
})

const fillUp = Effect.fnUntraced(function* (node: WalNode) {
  while (!node.wal.full()) yield* writeNext(node)
})

const pass = (seconds: number) =>
  Effect.repeat(Effect.andThen(TestClock.adjust(250), turns(30)), { times: 4 * seconds - 1 })

it.effect("a full disk is cleared once it has space again, even if a writer kept retrying until then", () =>
  Effect.gen(function* () {
    const disk = new SimulatedDisk(1)
    disk.capacityBytes = SEGMENT_BYTES + 100
    const { node, problems } = yield* startWatched(disk)
    yield* fillUp(node)
    yield* pass(1)
    expect(problems()).toEqual([expect.stringContaining("disk-full: The disk of /data/wal is full")])
    const insisting = yield* Effect.forkChild(
      Effect.forever(Effect.andThen(node.wal.progress, Effect.sync(node.wal.demandSpace)))
    )
    disk.capacityBytes = 1 << 20
    yield* pass(2)
    yield* Fiber.interrupt(insisting)
    yield* pass(3)
    expect(problems()).toEqual([])
  })
)

it.effect("a disk stays full while the space that was too small for a record is all that the log has", () =>
  Effect.gen(function* () {
    const disk = new SimulatedDisk(1)
    const health = new ProblemList()
    const options = { chunkBytes: 2 ** 20, segmentChunks: 2, blockBytesMax: 2 ** 20, metadataReserveBytes: 2 ** 19 }
    const node = yield* Effect.provideService(startNode(disk.service, options), NodeHealth, health)
    yield* Effect.addFinalizer(() => node.close)
    disk.reject = (operation) => (operation === "allocate" ? "ENOSPC" : undefined)
    while (!node.wal.full()) {
      write(node, node.notified.length + 1, 200_000)
      yield* node.wal.awaitDurable
      yield* turns(10)
    }
    yield* pass(3)
    expect(health.all.map(({ kind }) => kind)).toEqual(["disk-full"])
    disk.reject = () => undefined
    yield* pass(4)
    expect(health.all).toEqual([])
  })
)

it.effect("a lack of file descriptors is reported as such", () =>
  Effect.gen(function* () {
    const disk = new SimulatedDisk(1)
    const { node, problems } = yield* startWatched(disk)
    disk.reject = (operation) => (operation === "open" ? "EMFILE" : undefined)
    yield* fillUp(node)
    yield* pass(1)
    expect(problems()).toEqual([expect.stringMatching(/^out-of-descriptors: .*EMFILE.*ulimit -n/)])
    disk.reject = (operation) => (operation === "allocate" ? "ENOSPC" : undefined)
    yield* pass(2)
    expect(problems()).toEqual([expect.stringMatching(/^disk-full: .*ENOSPC/)])
    disk.reject = () => undefined
    yield* pass(4)
    expect(problems()).toEqual([])
  })
)

it.effect("a log that is full because the flusher has no file descriptors says so", () =>
  Effect.gen(function* () {
    const { node, problems } = yield* startWatched(new SimulatedDisk(1), 3)
    node.wal.reportFlushProgress(
      Number.POSITIVE_INFINITY,
      storageError(
        "/data/topics/t-0",
        new DiskError({ operation: "open", path: "/data/topics/t-0/0.log", code: "EMFILE" })
      )
    )
    yield* fillUp(node)
    yield* pass(1)
    expect(problems()).toEqual([expect.stringMatching(/^out-of-descriptors: .*t-0/)])
  })
)

it.effect("the name of a topic does not decide why the log is full", () =>
  Effect.gen(function* () {
    const { node, problems } = yield* startWatched(new SimulatedDisk(1), 3)
    const error = new DiskError({ operation: "write", path: "/data/topics/errors.EMFILE-0/0.log", code: "ENOSPC" })
    node.wal.reportFlushProgress(Number.POSITIVE_INFINITY, error)
    yield* fillUp(node)
    yield* pass(1)
    expect(problems()).toEqual([expect.stringContaining("disk-full: The disk of /data/wal is full")])
  })
)

it.effect("a crash loses nothing while a head segment that cannot grow is replaced by a recycled one", () =>
  Effect.gen(function* () {
    const disk = new SimulatedDisk(1)
    disk.capacityBytes = 2.5 * SEGMENT_BYTES + 100
    const { node } = yield* startWatched(disk)
    yield* fillUp(node)
    // The third segment is created from the reserve.
    for (let i = 0; i < 4; i++) {
      while (!write(node, node.notified.length + 1, 900, WalRecordKind.Metadata)) yield* node.wal.awaitSpace
      yield* node.wal.awaitDurable
    }
    const head = node.wal.segments().at(-1)!
    expect(head.sequence).toBe(2)
    const images: Array<{ image: SimulatedDisk; durable: number }> = []
    disk.onOperation = () => {
      for (let i = 0; i < 4; i++)
        images.push({ image: disk.snapshot("uneven", images.length), durable: node.notified.length })
    }
    node.wal.release(0)
    yield* turns(30)
    for (let i = 0; i < 3; i++) expect(yield* writeNext(node)).toBe(true)
    disk.onOperation = () => {}
    expect(node.wal.segments().map(({ sequence }) => sequence)).toEqual([1, 2, 3])
    expect(node.wal.segments()[1]!.endAddress - head.startAddress).toBeLessThan(SEGMENT_BYTES / 2)
    const kept = node.notified.length - node.wal.segments().reduce((sum, { frames }) => sum + frames, 0)
    for (const { image, durable } of images) {
      const next = yield* startNode(image.service)
      const found = recoveredOf(next)
      expect(found).toEqual(node.notified.slice(found[0]! - 1, found.at(-1)))
      expect(found[0]).toBeLessThanOrEqual(kept + 1)
      expect(found.at(-1)).toBeGreaterThanOrEqual(durable)
      yield* next.close
    }
  })
)

it.effect("segments that are deleted while the log runs are not recycled, and the log continues", () =>
  Effect.gen(function* () {
    const disk = new SimulatedDisk(1)
    const { node } = yield* startWatched(disk)
    const writeUpTo = Effect.fnUntraced(function* (sequence: number) {
      while (node.wal.segments().at(-1)!.sequence < sequence) yield* writeNext(node)
    })
    yield* writeUpTo(5)
    disk.service.remove(`${DIRECTORY}/${liveName(0)}`)
    for (let sequence = 0; sequence < 5; sequence++) node.wal.release(sequence)
    yield* until("all are recycled", () => node.wal.segments().length === 1)
    const free = disk.service.list(DIRECTORY).filter((name) => name.endsWith(".free"))
    expect(free).not.toEqual([])
    for (const name of free) disk.service.remove(`${DIRECTORY}/${name}`)
    yield* writeUpTo(9)
    const next = yield* startNode(disk.snapshot("uneven", 1).service)
    expect(recoveredOf(next).at(-1)).toBe(node.notified.length)
    yield* next.close
  })
)

it.effect.each([
  ["a clean stop", 70],
  ["a crash", 4]
] as const)("damage to the first block after %s is not taken for the end of the log", ([end, position]) =>
  Effect.gen(function* () {
    const options = { segmentChunks: 4 }
    let disk = new SimulatedDisk(1)
    const first = yield* startNode(disk.service, options)
    yield* writeNext(first)
    if (end === "a crash") disk = disk.snapshot("uneven", 1)
    yield* first.close
    const second = yield* startNode(disk.service, options)
    const { sequence } = second.wal.segments().at(-1)!
    for (let i = 0; i < 4; i++) yield* writeNext(second)
    const image = disk.snapshot("uneven", 2)
    yield* second.close
    image.damage(`${DIRECTORY}/${liveName(sequence)}`, position, 1)
    expect((yield* Effect.flip(startNode(image.service, options))).message).toContain("cannot be read")
  })
)
