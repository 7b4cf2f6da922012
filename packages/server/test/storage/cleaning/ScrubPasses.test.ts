/** What a pass of the scrub reads, finds and reports, and when it runs. */

import { Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import * as Scrub from "@chronik-effect/server/storage/cleaning/Scrub.ts"
import { PartitionStores } from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { BUFFER_BYTES } from "@chronik-effect/server/storage/segment/SegmentFileBuffers.ts"
import { liveName } from "@chronik-effect/server/storage/wal/WalFile.ts"
import { describe, expect } from "@effect/vitest"
import { Context, Effect, Layer } from "effect"
import { TestClock } from "effect/testing"
import { readWhole } from "../../../src/io/disk/Disk.ts"
import { it } from "../../Ambient.ts"
import { append, DATA, makeBatch, openStream, SETTINGS } from "../log/PartitionStoreWorld.ts"
import { LARGE, type SimulatedNode, simulatedNode, turns } from "../SimulatedNode.ts"

const MINUTE_MS = 60_000
/** At this rate, a small read takes one second. */
const RATE = 64 * 1024

/** Lets time pass, and then lets the scrub run until it waits again. */
const elapse = (ms: number) => Effect.andThen(TestClock.adjust(ms), turns(3))

const scrubOf = Effect.fnUntraced(function* ({ disk, stores, fibers }: SimulatedNode, intervalMs = MINUTE_MS) {
  // Reads take no time, so that only the test's clock drives the scrub.
  const { later } = disk
  disk.later = (operation, done) => (operation === "read" ? done() : later(operation, done))
  const settings = { bytesPerSecond: RATE, intervalMs }
  const listeners = new Set<() => void>()
  const subscribe: Scrub.Subscribe = (listener) => {
    listeners.add(listener)
    return () => listeners.delete(listener)
  }
  const built = yield* Layer.build(Scrub.layer(() => settings, subscribe)).pipe(
    Effect.provideService(PartitionStores, stores),
    Effect.provideService(Fibers, fibers)
  )
  const { stats } = Context.get(built, Scrub.Scrub)
  const fiber = () => fibers.list({ limit: 1, search: "scrub" }).fibers[0]
  const finishPass = Effect.gen(function* () {
    const { passes } = stats
    for (let i = 0; i < 20 && stats.passes === passes; i++) yield* elapse(MINUTE_MS / 2)
    expect([stats.passes, fiber()?.restarts, stores.context.buffers.leasedBytes]).toEqual([passes + 1, 0, 0])
  })
  const configure = (change: Partial<Scrub.ScrubSettings>) => {
    Object.assign(settings, change)
    for (const listener of listeners) listener()
    return turns(3)
  }
  return { stats, listeners, fiber, finishPass, configure }
})

/** Returns a log with three files of three batches each. The last file is open. */
const threeFiles = Effect.fnUntraced(function* (node: SimulatedNode, logId: number) {
  const store = openStream(node, logId)
  for (let i = 0; i < 3; i++) {
    store.closeFile()
    yield* node.put(store, LARGE, LARGE, LARGE)
  }
  return store
})

const setUp = Effect.gen(function* () {
  const node = yield* simulatedNode()
  const [first, store] = [yield* threeFiles(node, 1), yield* threeFiles(node, 2)]
  return { ...node, ...(yield* scrubOf(node)), first, store, files: store.segments.files }
})

const damaged = (reason: string) => ({ kind: "damaged", reason: expect.stringContaining(reason) })

describe("a pass finds", () => {
  const FIELDS = { "base offset": 7, length: 11, "leader epoch": 15, magic: 16, "last offset": 26, records: 500 }

  it.effect.each(Object.entries(FIELDS))(
    "a flipped bit in the %s of any batch, though earlier passes read it",
    ([, at]) =>
      Effect.gen(function* () {
        const { disk, first, store, files, finishPass } = yield* setUp
        for (const { logPath, size } of files.toReversed()) {
          for (let batch = 2; batch >= 0; batch--) {
            yield* finishPass
            expect(store.failure).toBeUndefined()
            disk.damage(logPath, (batch * size) / 3 + at, 1)
            yield* finishPass
            expect([first.failure, store.failure]).toEqual([undefined, damaged(logPath)])
            disk.damage(logPath, (batch * size) / 3 + at, 1)
          }
        }
      })
  )

  it.effect.each([0, 1, 2])("that file %i is missing or short, although the node has it open", (n) =>
    Effect.gen(function* () {
      const { disk, logged, create, first, store, files, finishPass } = yield* setUp
      const [missing, { logPath, size }] = [first.segments.files[n]!.logPath, files[n]!]
      yield* finishPass
      disk.service.remove(missing)
      create(logPath, readWhole(disk.service, logPath).subarray(0, -1))
      const reasons = [
        `The file ${missing} is missing.`,
        `The file ${logPath} has ${size - 1} bytes instead of ${size}.`
      ]
      for (let pass = 0; pass < 2; pass++) {
        yield* finishPass
        expect([first.failure, store.failure]).toEqual(reasons.map(damaged))
        expect(logged).toEqual(reasons.map((reason) => expect.stringContaining(`has failed. ${reason}`)))
      }
    })
  )

  it.effect("damage in the last byte of a file that takes many reads", () =>
    Effect.gen(function* () {
      const node = yield* simulatedNode()
      const store = openStream(node, 1, { ...SETTINGS, segmentBytes: 4 * BUFFER_BYTES })
      yield* node.put(store, LARGE, BUFFER_BYTES + 1, LARGE)
      const { stats, finishPass } = yield* scrubOf(node)
      const { logPath, size } = store.segments.files[0]!
      yield* elapse(MINUTE_MS)
      yield* elapse(1_000)
      yield* elapse(15_000)
      expect(stats.bytesRead, "a large read counts with its size").toBeLessThan(size)
      yield* finishPass
      expect([stats.bytesRead, store.failure]).toEqual([size, undefined])
      node.disk.damage(logPath, size - 1, 1)
      yield* finishPass
      expect(store.failure).toEqual(damaged("invalid checksum"))
    })
  )

  it.effect("damage in a log that is newer than the previous pass", () =>
    Effect.gen(function* () {
      const node = yield* setUp
      yield* node.finishPass
      const store = openStream(node, 3)
      yield* node.put(store, LARGE)
      node.disk.damage(store.segments.files[0]!.logPath, 500, 1)
      yield* node.finishPass
      expect(store.failure).toEqual(damaged("invalid checksum"))
    })
  )

  it.effect("offsets that are neither in a file nor in the WAL", () =>
    Effect.gen(function* () {
      const { journal, put, store, finishPass } = yield* setUp
      yield* put(store, 1, 1, 1)
      journal.record(store.logId, { _tag: "LoseBatches", offset: 11 })
      yield* finishPass
      expect(store.failure).toEqual(damaged("Offsets 9 to 10 are missing"))
    })
  )

  it.effect.each(["open", "read"])("a file that fails to %s, but concludes nothing from a shortage", (failing) =>
    Effect.gen(function* () {
      const { disk, store, files, finishPass } = yield* setUp
      const failures = []
      for (const code of ["ENOMEM", "EIO", "ENOMEM", undefined]) {
        disk.reject = (operation, path) => (operation === failing && path === files[1]!.logPath ? code : undefined)
        yield* finishPass
        failures.push(store.failure)
      }
      expect(failures).toEqual([undefined, damaged("EIO"), damaged("EIO"), undefined])
    })
  )
})

describe("a failed replica", () => {
  it.effect("is read first, and is healthy once its damaged file is deleted", () =>
    Effect.gen(function* () {
      const node = yield* setUp
      const { disk, store, files, finishPass } = node
      yield* threeFiles(node, 3)
      disk.damage(files[0]!.logPath, 500, 1)
      yield* finishPass
      yield* finishPass
      expect(store.failure).toEqual(damaged("invalid checksum"))
      store.startAt(3)
      const read = new Set<string>()
      disk.reject = (operation, path) => void (operation === "read" && read.add(/t-\d/.exec(path)![0]))
      yield* finishPass
      expect([store.failure, ...read]).toEqual([undefined, "t-2", "t-1", "t-3"])
      expect(disk.service.list(store.segments.directory)).not.toContain("replica-failed.json")
    })
  )

  it.effect.each([
    { before: "incomplete", during: undefined },
    { before: "broken", during: undefined },
    { before: undefined, during: "damaged" },
    { before: "damaged", during: "incomplete" }
  ] as const)("stays failed if it was $before before the pass, and $during during it", ({ before, during }) =>
    Effect.gen(function* () {
      const { first, finishPass } = yield* setUp
      if (before !== undefined) first.fail({ kind: before, reason: "Before." })
      yield* elapse(MINUTE_MS)
      if (during !== undefined) first.fail({ kind: during, reason: "During." })
      yield* finishPass
      expect(first.failure?.kind).toBe(during ?? before)
    })
  )

  it.effect("stays failed while a batch in the WAL is damaged", () =>
    Effect.gen(function* () {
      const before = yield* simulatedNode()
      yield* before.put(openStream(before, 1), LARGE, 100, 100)
      yield* before.close
      const node = yield* simulatedNode(before.disk)
      const store = openStream(node, 1)
      const flip = () => node.disk.damage(`${DATA}/wal/${liveName(0)}`, store.index.address(1) + 100, 1)
      const { stats, finishPass } = yield* scrubOf(node)
      flip()
      expect(() => store.read(2, 3, 1e6, true)).toThrow("damaged in the WAL")
      yield* finishPass
      expect(store.failure).toEqual(damaged("damaged in the WAL"))
      flip()
      yield* finishPass
      expect([store.failure, stats.passBytes]).toEqual([undefined, store.sizeBytes])
    })
  )

  it.effect("stays failed if a batch is flushed and damaged during the pass", () =>
    Effect.gen(function* () {
      const { disk, put, store, finishPass } = yield* setUp
      yield* put(store, 100)
      store.fail({ kind: "damaged", reason: "Before." })
      yield* elapse(MINUTE_MS)
      yield* put(store, LARGE)
      disk.damage(store.segments.files[3]!.logPath, 100, 1)
      yield* finishPass
      expect(store.failure?.kind).toBe("damaged")
    })
  )

  it.effect("stays failed if its producer state lacks a batch, and asks for a restart", () =>
    Effect.gen(function* () {
      const before = yield* simulatedNode()
      const old = openStream(before, 1)
      append(old, makeBatch({ records: 1, bytes: LARGE, producer: { id: 1, epoch: 0, sequence: 0 } }))
      yield* before.journal.proven
      const node = yield* simulatedNode(before.disk.snapshot("lost", 1))
      const flip = () => node.disk.damage(old.segments.files[0]!.logPath, 500, 1)
      flip()
      const store = openStream(node, 1)
      flip()
      yield* (yield* scrubOf(node)).finishPass
      expect(store.failure?.kind).toBe("damaged")
      expect(node.logged.at(-1)).toContain("is readable again. Restart the node")
    })
  )
})

it.effect.each([
  { change: "grows", batches: 9 },
  { change: "is truncated", batches: 4 },
  { change: "loses its oldest records", batches: 5 },
  { change: "is deleted", batches: 3 }
])("a log that $change during a pass is not damaged", ({ change, batches }) =>
  Effect.gen(function* () {
    const { stores, put, first, store, files, stats, finishPass } = yield* setUp
    yield* elapse(MINUTE_MS)
    if (change === "is truncated") first.truncateTo(4)
    if (change === "loses its oldest records") first.startAt(7)
    if (change === "is deleted") stores.delete(first)
    if (change === "grows") {
      first.closeFile()
      yield* put(first, LARGE)
    }
    stores.delete(store)
    yield* finishPass
    expect([first.failure, stats.bytesRead]).toEqual([undefined, (batches * files[0]!.size) / 3])
    expect(stats.passBytesDone).toBe(stats.passBytes)
  })
)

it.effect("each pass reads each file once, at the configured rate, and reports its progress", () =>
  Effect.gen(function* () {
    const { put, store, files, stats, configure, fiber } = yield* setUp
    yield* put(store, 1)
    const { size } = files[0]!
    for (let passes = 0; passes < 2; passes++) {
      yield* elapse(MINUTE_MS)
      for (let read = 1; read <= 6; read++) {
        yield* elapse(999)
        const bytesRead = (6 * passes + read) * size
        expect(stats).toEqual({ passes, bytesRead, passBytes: 6 * size, passBytesDone: read * size })
        yield* elapse(1)
      }
    }
    yield* elapse(MINUTE_MS)
    expect(fiber()).toMatchObject({ part: "log", activity: "idle" })
    yield* configure({ bytesPerSecond: 0 })
    yield* elapse(10 * MINUTE_MS)
    expect([stats.passBytesDone, fiber()?.waitsFor]).toEqual([2 * size, "a settings change"])
    yield* configure({ bytesPerSecond: 2 * RATE })
    yield* elapse(500)
    expect(stats.passBytesDone).toBe(3 * size)
  })
)

it.effect.each([5_000, 10 * MINUTE_MS])("passes are %i ms apart, and the first starts within a minute", (intervalMs) =>
  Effect.gen(function* () {
    const { stats, configure } = yield* scrubOf(yield* simulatedNode(), intervalMs)
    for (const [passes, ms] of [Math.min(intervalMs, MINUTE_MS), intervalMs, intervalMs].entries()) {
      yield* elapse(ms - 1)
      yield* configure({})
      expect(stats.passes).toBe(passes)
      yield* elapse(1)
      expect(stats.passes).toBe(passes + 1)
    }
  })
)

it.effect("a stopped scrub no longer listens for settings", () =>
  Effect.gen(function* () {
    const { listeners } = yield* Effect.scoped(scrubOf(yield* simulatedNode()))
    expect(listeners.size).toBe(0)
  })
)

it.effect("a long pass begins in the middle of a log, and still reads each file once", () =>
  Effect.gen(function* () {
    const node = yield* simulatedNode()
    const logs = [yield* threeFiles(node, 1), yield* threeFiles(node, 2)]
    const files = logs.flatMap(({ segments }) => segments.files)
    const bytes = files.length * files[0]!.size
    // A pass of 4,000 s has a period of 2 ** 23 ms.
    yield* TestClock.setTime(0.75 * 2 ** 23)
    const { stats, configure } = yield* scrubOf(node, 1e12)
    yield* configure({ bytesPerSecond: bytes / 4_000 })
    const read = new Set<string>()
    node.disk.reject = (operation, path) => void (operation === "read" && path.endsWith(".log") && read.add(path))
    while (stats.passes === 0) yield* elapse(10 * MINUTE_MS)
    expect([...read]).toEqual([4, 5, 0, 1, 2, 3].map((i) => files[i]!.logPath))
    expect(stats.bytesRead).toBe(bytes)
  })
)
