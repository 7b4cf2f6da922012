import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { type BulkRead, readBulk } from "@chronik-effect/server/storage/log/BulkReader.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { vi } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import {
  appendWaiting,
  ModelLog,
  makeBatch,
  openStream,
  readAll,
  SETTINGS,
  start,
  type WorldOptions
} from "./PartitionStoreWorld.ts"

const BATCHES = 300

const filledWith = Effect.fnUntraced(function* (options: WorldOptions) {
  const random = new Prng(1)
  const below = (limit: number) => random.uint32() % limit
  const disk = new SimulatedDisk(1)
  const world = yield* start(disk.service, options)
  yield* Effect.addFinalizer(() => world.close)
  const store = openStream(world, 1, { ...SETTINGS, segmentBytes: 500_000 })
  const model = new ModelLog()
  world.flusher.start()
  for (let i = 0; i < BATCHES; i++) {
    const batch = makeBatch({ records: 1 + below(4), bytes: below(below(3) === 0 ? 40_000 : 600) })
    model.add(yield* appendWaiting(world, store, batch))
  }
  yield* world.flusher.idle
  const read = (offset: number, endOffset: number, { room = 500_000, verifiesAll = false } = {}) =>
    readBulk(store, { offset, endOffset, into: new Uint8Array(room), bytesMin: 20_000, verifiesAll })
  const positionOf = (index: number): number =>
    model.batches.slice(0, index).reduce((sum, { bytes }) => sum + bytes.length, 0)
  return { disk, store, model, below, read, positionOf, file: store.segments.files[0]! }
})
const filled = filledWith({})

it.live("a run has all whole batches of one file that fit, whatever the offset and the limits", () =>
  Effect.gen(function* () {
    const { store, model, below, read } = yield* filled
    let runs = 0
    for (let i = 0, offset = 0; i < 500; i++) {
      const [endOffset, room] = [offset + below(model.end), 1 + below(300_000)]
      const found = yield* read(offset, endOffset, { room, verifiesAll: i % 2 === 0 })
      if (found !== undefined) {
        runs++
        const end = Math.min(endOffset, store.segments.find(offset).endOffset)
        let bytes = 0
        const fits = ({ length }: Uint8Array): boolean => {
          bytes += length
          return bytes <= room
        }
        const expected = model.batches.filter((one) => one.base >= offset && one.end <= end && fits(one.bytes))
        expect([offset, found.nextOffset]).toEqual([expected[0]!.base, expected.at(-1)!.end])
        expect(Buffer.concat(expected.map((one) => one.bytes)).equals(found.slices[0]!)).toBe(true)
      }
      offset = found !== undefined && below(2) === 0 ? found.nextOffset : below(model.end)
    }
    expect(runs).toBeGreaterThan(150)
  })
)

it.live.each([
  ["base offset", 7],
  ["size", 8],
  ["leader epoch", 15]
] as const)("a run ends before a batch with a damaged %s", ([, at]) =>
  Effect.gen(function* () {
    const { disk, model, read, positionOf, file } = yield* filled
    disk.damage(file.logPath, positionOf(10) + at, 0x10)
    expect((yield* read(0, model.end))?.nextOffset).toBe(model.batches[10]!.base)
    expect(yield* read(model.batches[10]!.base, model.end)).toBeUndefined()
  })
)

it.live("there is no run with damaged records, unless an ordinary read would not verify them either", () =>
  Effect.gen(function* () {
    const { disk, store, model, read, positionOf, file } = yield* filled
    disk.damage(file.logPath, positionOf(11) - 1, 1)
    expect(yield* read(0, model.end)).toBeDefined()
    expect(yield* read(0, model.end, { verifiesAll: true })).toBeUndefined()
    expect(yield* read(0, model.end)).toBeUndefined()
    expect(() => store.read(0, model.end, 500_000, true)).toThrow("invalid checksum")
  })
)

it.live.each(["truncated", "expired", "unreadable"] as const)(
  "there is no run if its file is %s during the read",
  (change) =>
    Effect.gen(function* () {
      const { disk, store, model, read, file } = yield* filled
      const { later } = disk
      if (change === "unreadable") disk.reject = (operation) => (operation === "read" ? "EIO" : undefined)
      disk.later = (operation, done) => {
        disk.later = later
        if (change === "truncated") store.truncateTo(model.batches[5]!.base)
        if (change === "expired") store.startAt(file.endOffset)
        later(operation, done)
      }
      expect(yield* read(0, model.end)).toBeUndefined()
      expect(disk.later).toBe(later)
    })
)

it.live("an ordinary read continues a run that has ended inside a batch", () =>
  Effect.gen(function* () {
    const { store, model, read } = yield* filled
    const { nextOffset } = (yield* read(0, model.end, { room: 100_001 }))!
    const rest = yield* readAll(store, nextOffset, model.end, 100_000)
    expect(Buffer.compare(rest, model.from(nextOffset))).toBe(0)
  })
)

it.live("with log.verify.recent.reads, there is no run with recent records that are damaged", () =>
  Effect.gen(function* () {
    const { disk, model, read, positionOf, file } = yield* filledWith({ verifiesRecent: true })
    disk.damage(file.logPath, positionOf(11) - 1, 1)
    expect(yield* read(0, model.end)).toBeUndefined()
  })
)

/** One file has 20 batches of two records and about 1 KB each, and ends with a batch without records. */
const small = Effect.fnUntraced(function* (indexIntervalBytes: number) {
  const disk = new SimulatedDisk(1)
  const world = yield* Effect.acquireRelease(start(disk.service), ({ close }) => close)
  const store = openStream(world, 1, { ...SETTINGS, indexIntervalBytes })
  const batches = Array.from({ length: 20 }, () => makeBatch({ records: 2, bytes: 1_000 }))
  for (const batch of [...batches, fillerBatch(40, 41, 0)]) yield* appendWaiting(world, store, batch)
  world.flusher.start()
  yield* Effect.andThen(world.wal.awaitDurable, world.flusher.flushNow(store))
  const file = store.segments.files[0]!
  const reads = vi.spyOn(file.context.handles, "inPool")
  const read = (offset: number, plan: Partial<BulkRead> = {}) => {
    reads.mockClear()
    return readBulk(store, {
      offset,
      endOffset: 99,
      into: new Uint8Array(30_000),
      bytesMin: 0,
      verifiesAll: true,
      ...plan
    })
  }
  return { disk, store, file, read, reads, size: batches[0]!.length }
})
const NO_INDEX = 1_000_000

it.live.each([NO_INDEX, 2_500])(
  "a run starts at each batch, and nowhere else, with index.interval.bytes=%i",
  (interval) =>
    Effect.gen(function* () {
      const { store, read } = yield* small(interval)
      for (let offset = 40; offset >= 0; offset--) {
        const run = offset % 2 === 1 ? undefined : expect.objectContaining({ nextOffset: 41, hasRecords: offset < 40 })
        expect(yield* read(offset), `offset ${offset}`).toEqual(run)
      }
      store.startAt(4)
      expect([yield* read(2), (yield* read(4, { endOffset: 9 }))?.nextOffset]).toEqual([undefined, 8])
    })
)

it.live("the search for the first batch gives up at once if it passes the offset, meets damage or has no room", () =>
  Effect.gen(function* () {
    const { disk, file, read, reads, size } = yield* small(NO_INDEX)
    expect([yield* read(1), reads.mock.calls.length]).toEqual([undefined, 1])
    expect([yield* read(2, { into: new Uint8Array(10) }), reads.mock.calls.length]).toEqual([undefined, 1])
    disk.damage(file.logPath, size + 7, 0x10)
    expect([yield* read(6), reads.mock.calls.length]).toEqual([undefined, 1])
  })
)

it.live("the search for the first batch goes on if a read ends with a header, or inside one", () =>
  Effect.gen(function* () {
    const { read, size } = yield* small(NO_INDEX)
    for (const room of [fillerBatch(40, 41, 0).length, size + 10])
      expect((yield* read(40, { into: new Uint8Array(room) }))?.nextOffset).toBe(41)
  })
)

it.live("a run does not start at an indexed batch whose damaged base offset is the requested one", () =>
  Effect.gen(function* () {
    const { disk, file, read, size } = yield* small(2_500)
    const { position } = file.scanStart(30)
    disk.damage(file.logPath, position + 7, ((2 * position) / size) ^ 30)
    expect([position < 15 * size, yield* read(30)]).toEqual([true, undefined])
  })
)

it.live("a short run is left to an ordinary read, and a run reads little beyond its end", () =>
  Effect.gen(function* () {
    const { file, read, reads, size } = yield* small(2_500)
    const lookups = vi.spyOn(file, "scanStart")
    expect([yield* read(0, { bytesMin: file.size + 1 }), lookups.mock.calls]).toEqual([undefined, []])
    expect((yield* read(0, { bytesMin: file.size }))?.bytes).toBe(file.size)
    expect([yield* read(30, { bytesMin: 10 * size }), reads.mock.calls]).toEqual([undefined, []])
    const into = new Uint8Array(30_000)
    expect((yield* read(20, { endOffset: 22, into }))?.bytes).toBe(size)
    expect(into.findLastIndex((byte) => byte !== 0)).toBeLessThan(8 * 1024)
  })
)
