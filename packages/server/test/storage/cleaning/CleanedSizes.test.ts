/**
 * Runs batches of every size through a cleaning pass, and compares the readable records before and after with a model.
 * The sizes are at and around the size of every buffer that a batch passes through, up to the largest batch that a log
 * accepts.
 */

import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { MAX_MESSAGE_BYTES_LIMIT } from "@chronik-effect/core/config/TopicConfig.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { readAllRecords } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { BUFFER_BYTES } from "@chronik-effect/server/storage/segment/SegmentFileBuffers.ts"
import { Effect } from "effect"
import { describe, expect, it } from "vitest"
import type { Disk } from "../../../src/io/disk/Disk.ts"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import { appendWaiting, openStream, readAll, start, type World } from "../log/PartitionStoreWorld.ts"
import { COMPACTS, cleanerOf, fingerprint, MIB, recordsOf, run } from "./CleanerWorld.ts"

const HEADER = RecordBatch.HEADER_BYTES

/** One record in a batch of exactly `size` bytes. */
const batchOfSize = (key: string, size: number, salt: number): Uint8Array => {
  for (let length = size - HEADER - 16, tries = 0; tries < 4; tries++) {
    const value = Buffer.alloc(length, `${salt} `)
    const batch = buildBatch([{ key: Buffer.from(key), value, timestamp: 1_000 + salt }])
    if (batch.length === size) return batch
    length += size - batch.length
  }
  throw new Error(`no batch has ${size} bytes`)
}

interface Model {
  /** The newest record of each key: its offset and a fingerprint of its value. */
  readonly newest: Map<string, string>
}

type Sizes = ReadonlyArray<readonly [key: string, size: number]>

const filled = Effect.fnUntraced(function* (world: World, logId: number, sizes: Sizes) {
  const store = openStream(world, logId, COMPACTS)
  const model: Model = { newest: new Map() }
  for (const [key, size] of sizes) {
    const batch = batchOfSize(key, size, store.logEndOffset)
    yield* appendWaiting(world, store, batch)
    const [record] = readAllRecords(batch, 0, decompress, 1 << 25)!
    model.newest.set(key, fingerprint(record!.offset, record!.value))
  }
  yield* world.flusher.flushNow(store)
  return { store, model }
})

/** Each entry of `logs` is a separate partition on one node. */
const cleans = (...logs: ReadonlyArray<Sizes>) =>
  Effect.scoped(
    Effect.gen(function* () {
      const world = yield* start(DiskMemory.make(), { chunkBytes: 16 * MIB })
      world.flusher.start()
      const cleaner = yield* cleanerOf(world)
      for (const [i, sizes] of logs.entries()) {
        const { store, model } = yield* filled(world, i + 1, sizes)
        expect(yield* recordsOf(store, MIB)).toEqual(model.newest)
        yield* cleaner.round
        expect(cleaner.stats.uncleanable).toBe(0)
        expect(cleaner.stats.passes).toBe(i + 1)
        for (const readBytes of [1, 5 * MIB]) expect(yield* recordsOf(store, readBytes)).toEqual(model.newest)
        world.stores.delete(store)
      }
      yield* world.close
    })
  )

describe("a pass over batches of any size", () => {
  it("keeps the newest record of each key where batches are larger than a buffer", () =>
    run(
      cleans([
        ["a", 2 * MIB],
        ["a", 2 * MIB],
        ["b", 2 * MIB],
        ["c", 100],
        ["a", 2 * MIB],
        ["d", 100]
      ])
    ))

  it("at every distance of a buffer's end, with and without a filler before it", () =>
    run(
      cleans(
        ...[-2 * HEADER, -HEADER - 1, -HEADER, -HEADER + 1, -1, 0, 1, HEADER, 2 * HEADER].map(
          (distance) =>
            [
              ["gone", 100],
              ["a", BUFFER_BYTES + distance],
              ["b", 100],
              ["c", BUFFER_BYTES - 100 + distance],
              ["gone", 100],
              ["gone", 100],
              ["d", BUFFER_BYTES - 100 - HEADER + distance],
              ["e", 3 * HEADER],
              ["gone", 100]
            ] as const
        )
      )
    ))

  it("up to the greatest batch, between small ones", () =>
    run(
      cleans([
        ["gone", 100],
        ["a", MAX_MESSAGE_BYTES_LIMIT],
        ["gone", MAX_MESSAGE_BYTES_LIMIT],
        ["b", MAX_MESSAGE_BYTES_LIMIT - 1],
        ["c", 100],
        ["gone", 200]
      ])
    ))

  it("at random", () =>
    run(
      cleans(
        ...Array.from({ length: 5 }, (_, seed) => {
          const random = new Prng(seed + 1)
          return Array.from({ length: 16 }, () => {
            const near = random.pick([200, 4_096, BUFFER_BYTES / 2, BUFFER_BYTES, 2 * BUFFER_BYTES])
            return [`key-${random.below(6)}`, near + random.between(-90, 90)] as const
          })
        })
      )
    ))
})

/** Passes each write to a cleaned file through `spoil` first. */
const spoiling = (spoil: (bytes: Uint8Array) => Uint8Array): Disk["Service"] => {
  const disk = DiskMemory.make()
  const open: Disk["Service"]["open"] = (path, mode) => {
    const file = disk.open(path, mode)
    if (!/\d\.\d+\.log$/.test(path)) return file
    const write = file.writeLater.bind(file)
    const writeLater: typeof file.writeLater = (bytes, start, length, position, done) => {
      const spoilt = spoil(bytes.slice(start, start + length))
      write(spoilt, 0, spoilt.length, position, done)
    }
    return Object.assign(file, { writeLater })
  }
  return { ...disk, open }
}

describe("a cleaned file that is not what it should be", () => {
  it.each([
    ["a flipped bit", (bytes: Uint8Array) => bytes.with(bytes.length - 1, bytes.at(-1)! ^ 1)],
    ["a lost end", (bytes: Uint8Array) => bytes.subarray(0, bytes.length - 1)],
    ["a filler in the wrong place", (bytes: Uint8Array) => bytes.copyWithin(200, 0, HEADER)]
  ])("never replaces the log: %s", (_, spoil) => {
    const errors: Array<string> = []
    const world = Effect.scoped(
      Effect.gen(function* () {
        const world = yield* start(spoiling(spoil))
        world.flusher.start()
        const sizes = Array.from({ length: 9 }, (_, i) => [`key-${i % 3}`, 1_000] as const)
        const { store } = yield* filled(world, 1, sizes)
        const before = yield* readAll(store, 0, store.logEndOffset, MIB)
        yield* (yield* cleanerOf(world)).round
        expect(yield* readAll(store, 0, store.logEndOffset, MIB)).toEqual(before)
        expect(errors.join()).toContain("the log is left unchanged")
        expect(store.segments.files[0]!.entry.id).toBe(0)
        yield* world.close
      })
    )
    return run(world, errors).then(() => expect(errors.join()).toContain("is disabled until the next start"))
  })
})
