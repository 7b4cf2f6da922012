import { crc32 } from "node:zlib"
import { Effect } from "effect"
import * as fc from "fast-check"
import { expect, it } from "vitest"
import { Disk, writeWhole } from "../../../src/io/Disk.ts"
import * as DiskMemory from "../../../src/io/DiskMemory.ts"
import {
  CHECKPOINT_FILE,
  type CheckpointContent,
  encodeCheckpoint,
  readCheckpoint
} from "../../../src/storage/log/Checkpoint.ts"

const disk = Effect.runSync(Disk.pipe(Effect.provide(DiskMemory.layer)))
disk.makeDirectory("/data")

const offset = fc.maxSafeNat()
const list = fc.array(fc.maxSafeInteger(), { maxLength: 8 })
const clean = fc.record({
  logEndOffset: offset,
  files: fc.array(fc.array(fc.maxSafeInteger(), { minLength: 6, maxLength: 6 }), { maxLength: 3 }),
  batches: list,
  producers: fc.uint8Array({ maxLength: 30 })
})
const numbers = {
  logId: offset,
  logStartOffset: offset,
  highWatermark: offset,
  flushedOffset: offset,
  cleanedOffset: offset,
  deleteHorizonMillis: fc.oneof(offset, fc.constant(Number.POSITIVE_INFINITY)),
  promised: offset,
  hostedAt: offset,
  dropped: fc.boolean(),
  hasProducers: fc.boolean(),
  epochs: list
}
const anyEntry = fc.record(
  { ...numbers, clean },
  {
    requiredKeys: [
      "logId",
      "logStartOffset",
      "highWatermark",
      "flushedOffset",
      "cleanedOffset",
      "deleteHorizonMillis",
      "promised",
      "hostedAt",
      "dropped",
      "hasProducers",
      "epochs"
    ]
  }
)
const entry = anyEntry.filter(({ dropped, hasProducers }) => !(dropped && hasProducers))
const content: fc.Arbitrary<CheckpointContent> = fc.record({
  address: offset,
  clean: fc.boolean(),
  partitions: fc.array(entry, { maxLength: 5 })
})

const write = (bytes: Uint8Array) => writeWhole(disk, "/data", CHECKPOINT_FILE, bytes)
const encode = (value: CheckpointContent) => encodeCheckpoint(value, (bytes, seed) => crc32(bytes, seed))

it("reads back what was written", () => {
  fc.assert(
    fc.property(content, (value) => {
      write(encode(value))
      expect(readCheckpoint(disk, "/data")).toEqual(value)
    })
  )
})

it("is absent before it was written", () => {
  expect(readCheckpoint(disk, "/nowhere")).toBeUndefined()
})

it("rejects a file with any flipped bit or a missing end", () => {
  fc.assert(
    fc.property(content, fc.nat(), fc.nat(7), fc.boolean(), (value, place, bit, truncation) => {
      const bytes = encode(value)
      const at = place % bytes.length
      if (truncation) write(bytes.subarray(0, at))
      else {
        bytes[at]! ^= 1 << bit
        write(bytes)
      }
      expect(() => readCheckpoint(disk, "/data")).toThrow("damaged or was written by another version")
    })
  )
})

const PARTITION = {
  logId: 7,
  logStartOffset: 1,
  highWatermark: 9,
  flushedOffset: 5,
  promised: 0,
  hostedAt: 0,
  dropped: false,
  hasProducers: false,
  epochs: [0, 0, 2, 3]
}

// One partition: log id 7, start 1, high watermark 9, flushed 5, not clean, epochs 0 and 2.
it.each([
  ["compaction was noted", 0x3250_4b43, [], { cleanedOffset: 0, deleteHorizonMillis: Number.POSITIVE_INFINITY }],
  ["replicas promised", 0x4350_4b43, [4, 77], { cleanedOffset: 4, deleteHorizonMillis: 77 }]
])("reads a checkpoint from before %s", (_, magic, known, expected) => {
  const numbers = [4096, 0, 1, 7, 1, 9, 5, 0, ...known, 4, 0, 0, 2, 3]
  const bytes = new Uint8Array(8 + 8 * numbers.length)
  const view = new DataView(bytes.buffer)
  numbers.forEach((value, i) => {
    view.setFloat64(8 + 8 * i, value, true)
  })
  view.setUint32(0, magic, true)
  view.setUint32(4, crc32(bytes.subarray(8)), true)
  write(bytes)
  expect(readCheckpoint(disk, "/data")?.partitions).toEqual([{ ...PARTITION, ...expected }])
})
