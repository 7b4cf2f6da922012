/**
 * Imports disks of format 7, with a crash at each disk operation, and with damage.
 *
 * `testdata/format-7-images.json.br` has disks that the storage simulator of format 7 left behind. `format-7.json` is
 * what that version recovered from them.
 * - `relocated`: relocated batches, truncations, an unproven direct write and both producer snapshots
 * - `swap`: an interrupted compaction; `torn`: a torn direct write; `clean`: a graceful shutdown
 * - `dropped`: a replica that has left the node; `rehosted`: one that has returned
 */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { brotliDecompressSync, crc32 } from "node:zlib"
import { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import { FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { maxTimestamp } from "@chronik-effect/core/record/RecordBatch.ts"
import { readWhole } from "@chronik-effect/server/io/disk/Disk.ts"
import { readOldCheckpoint } from "@chronik-effect/server/storage/legacy/OldCheckpoint.ts"
import { Effect, Logger } from "effect"
import { expect, it } from "vitest"
import { withAmbient } from "../../packages/server/test/Ambient.ts"
import { makeBatch, topicIdOf } from "../../packages/server/test/storage/log/PartitionStoreWorld.ts"
import { diskOf, markOld, startImported, summaryOf } from "./OldImages.ts"
import { LOSSES, type SimulatedDisk } from "./SimulatedDisk.ts"

const testdata = (name: string): Buffer => readFileSync(join(import.meta.dirname, "testdata", name))
const IMAGES: Record<string, Array<[path: string, content?: string]>> = JSON.parse(
  brotliDecompressSync(testdata("format-7-images.json.br")).toString()
)
const EXPECTED = JSON.parse(testdata("format-7.json").toString())
const CHECKPOINT = "/data/partitions.checkpoint"
const HAS_CHECKPOINT = "/data/wal/has-checkpoint"
const NAME = `t-1.${topicIdOf(1)}`
const LOG = `/data/topics/${NAME}`
const NOTHING = new Uint8Array(0)

type Files = Map<string, Uint8Array | undefined>

const fileAt = (offset: number, suffix = "log"): string => `${LOG}/${String(offset).padStart(20, "0")}.${suffix}`
const filesOf = (name: string): Files =>
  new Map(
    IMAGES[name]!.map(([path, text]) => [
      path,
      text === undefined ? text : Uint8Array.from(Buffer.from(text, "latin1"))
    ])
  )

const oldDisk = (name: string, change: (files: Files) => void = () => {}): SimulatedDisk => {
  const files = filesOf(name)
  change(files)
  const disk = diskOf(files)
  markOld(disk.service)
  return disk
}

/** Starts the node, waits until the garbage is gone, and stops it. */
const recover = (disk: SimulatedDisk, hasPeers = true) =>
  Effect.gen(function* () {
    const { store, stores } = yield* startImported(disk.service, hasPeers)
    while (disk.alive && stores.context.garbage.size > 0) yield* Effect.yieldNow
    return yield* summaryOf(store)
  }).pipe(Effect.scoped, Effect.provide(Logger.layer([])), withAmbient, Effect.runPromise)

const formatOf = (disk: SimulatedDisk): number =>
  JSON.parse(Buffer.from(readWhole(disk.service, "/data/node.json")).toString()).format

const checkpointOf = (magic: string, numbers: ReadonlyArray<number>): Uint8Array => {
  const body = new Uint8Array(Float64Array.from(numbers).buffer)
  const bytes = Buffer.concat([Buffer.from(magic), Buffer.alloc(4), body])
  bytes.writeUInt32LE(crc32(body), 4)
  return new Uint8Array(bytes)
}

it.each(Object.keys(IMAGES))("the %s disk keeps everything, wherever its import is interrupted", async (name) => {
  let crashes = 0
  for (let isFinished = false; !isFinished; crashes++) {
    const disk = oldDisk(name)
    const at = disk.operations + crashes + 1
    let left: SimulatedDisk | undefined
    disk.onOperation = () => {
      if (disk.operations === at) left = disk.crash(LOSSES[crashes % LOSSES.length]!, crashes)
    }
    await recover(disk).catch((error) => {
      if (disk.alive) throw error
    })
    isFinished = left === undefined
    left ??= disk.crash("lost", 0)
    if (readOldCheckpoint(left.service, "/data") === "imported") expect(formatOf(left)).toBe(FORMAT_BASE)
    expect(await recover(left), `after a crash at operation ${crashes}`).toEqual(EXPECTED[name])
    const leftovers = [...left.service.list("/data/topics"), ...left.service.list(LOG)]
    expect(leftovers.filter((one) => /deleted|swap|cleaned|^producers\.\d$|epoch|tmp/.test(one))).toEqual([])
  }
  expect(crashes).toBeGreaterThan(20)
})

it.each(["relocated", "swap", "torn", "clean"])("the files of the %s disk get their timestamps", (name) =>
  Effect.gen(function* () {
    const { store } = yield* startImported(oldDisk(name).service, true)
    expect(store.segments.files.length).toBeGreaterThan(0)
    for (const file of store.segments.files) {
      const timestamps: Array<number> = []
      file.scan(file.start, (bytes, pos) => timestamps.push(maxTimestamp(bytes, pos)) > 0)
      expect(file.entry.maxTimestamp).toBe(Math.max(...timestamps))
    }
  }).pipe(Effect.scoped, Effect.provide(Logger.layer([])), withAmbient, Effect.runPromise)
)

it("bytes and names that a killed process left in the page cache survive a power loss after the import", async () => {
  const files = filesOf("relocated")
  const isOfLog = (path: string): boolean => path.startsWith(LOG)
  const disk = diskOf(new Map([...files].filter(([path]) => !isOfLog(path))))
  markOld(disk.service)
  for (const [path, bytes] of [...files].filter(([path]) => isOfLog(path))) {
    if (bytes === undefined) disk.service.makeDirectory(path)
    else disk.service.open(path, "create").write(bytes, 0, bytes.length, 0)
  }
  await recover(disk)
  expect(await recover(disk.crash("lost", 0))).toEqual(EXPECTED.relocated)
})

it.each([
  ["relocated", 4, "damaged", [0, 34]],
  ["clean", 21, "damaged", [20, 28]],
  // This file held an unproven direct write, which now looks torn.
  ["torn", 11, "incomplete", [3, 24]]
])("the %s log without its file at %i is %s, and keeps its other files", async (name, base, failure, offsets) => {
  const disk = oldDisk(name, (files) => files.delete(fileAt(base)))
  const before = disk.service.list(LOG)
  for (const _ of ["import", "restart"]) {
    expect(await recover(disk)).toMatchObject({ failure, offsets })
    expect(disk.service.list(LOG)).toEqual(expect.arrayContaining([...before]))
  }
})

it("an unreadable file fails the startup, and leaves the directory to the old version", async () => {
  const disk = oldDisk("relocated")
  disk.reject = (_, path) => (path === fileAt(4) ? "EACCES" : undefined)
  await expect(recover(disk)).rejects.toThrow(/Cannot upgrade the data directory \/data\..*4\.log: EACCES\. No data/)
  expect(formatOf(disk)).toBe(7)
  disk.reject = () => undefined
  expect(await recover(disk)).toEqual(EXPECTED.relocated)
})

it("a file that a clean shutdown listed is found under its name from before the last rename", async () => {
  const disk = oldDisk("clean", (files) => {
    files.set(fileAt(21, "23.swap"), files.get(fileAt(21))).delete(fileAt(21))
    files.set(fileAt(23, "25.swap"), NOTHING)
  })
  expect(await recover(disk)).toEqual(EXPECTED.clean)
})

it("a standalone log whose first file was emptied keeps its start offset", async () => {
  const disk = oldDisk("relocated", (files) => files.set(fileAt(0), NOTHING))
  expect(await recover(disk, false)).toMatchObject({ failure: "damaged", offsets: [0, 34] })
})

it("a start marker shows that the first files were deleted on purpose", async () => {
  const disk = oldDisk("relocated", (files) => files.set(`${LOG}/3.start`, NOTHING).delete(fileAt(0)))
  expect(await recover(disk)).toMatchObject({ failure: null, offsets: [3, 34] })
})

it.each([
  ["has its old name", NAME],
  ["was renamed", "1.2.damaged"]
])("the directory of a failed replica that was dropped and %s is kept, but not used", async (_, name) => {
  const path = `/data/topics/${name}`
  const disk = oldDisk("dropped", (files) => {
    files.set(path, undefined).set(`${path}/replica-failed.json`, NOTHING)
    files.set(fileAt(0).replace(LOG, path), filesOf("relocated").get(fileAt(0)))
  })
  expect(await recover(disk)).toEqual(EXPECTED.dropped)
  expect(disk.service.list(path)).toHaveLength(2)
})

it("a checkpoint must exist, and the WAL must reach it, only if has-checkpoint exists", async () => {
  const ahead = checkpointOf("CKPR", [2 ** 30 + 512, 0, 0])
  const lost = oldDisk("relocated", (files) => files.set(HAS_CHECKPOINT, NOTHING).delete(CHECKPOINT))
  await expect(recover(lost)).rejects.toThrow("partitions.checkpoint is missing")
  const short = oldDisk("relocated", (files) => files.set(HAS_CHECKPOINT, NOTHING).set(CHECKPOINT, ahead))
  await expect(recover(short)).rejects.toThrow("the log ends earlier")
  short.service.remove(HAS_CHECKPOINT)
  expect(await recover(short)).toMatchObject({ offsets: EXPECTED.relocated.offsets })
})

it("a damaged checkpoint, or a lost imported one, fails the startup", async () => {
  const flipped = oldDisk("clean", (files) => files.get(CHECKPOINT)!.fill(1, 20, 21))
  await expect(recover(flipped)).rejects.toThrow("has an invalid checksum")
  const disk = oldDisk("torn")
  await recover(disk)
  disk.service.remove(CHECKPOINT)
  await expect(recover(disk)).rejects.toThrow("partitions.checkpoint is missing")
})

it.each([
  ["CKP2", [], { cleanedOffset: 0, deleteHorizonMillis: Number.POSITIVE_INFINITY, promised: 0 }],
  ["CKPC", [11, 99], { cleanedOffset: 11, deleteHorizonMillis: 99, promised: 0 }],
  ["CKPR", [11, 99, 4, 7, 2], { cleanedOffset: 11, promised: 4, hostedAt: 7, hasProducers: true }]
])("a checkpoint with the magic %s is read", (magic, numbers, fields) => {
  const disk = diskOf(new Map([[CHECKPOINT, checkpointOf(magic, [512, 0, 1, 9, 3, 20, 15, 0, ...numbers, 2, 1, 3])]]))
  const entry = { startOffset: 3, highWatermark: 20, flushedOffset: 15, epochs: [1, 3], ...fields }
  const entries = new Map([[9, expect.objectContaining(entry)]])
  expect(readOldCheckpoint(disk.service, "/data")).toEqual({ address: 512, isClean: false, entries })
})

it.each(["CEPS", "CEPT"])("a large producer snapshot with the magic %s is imported", async (magic) => {
  const state = new ProducerState()
  for (let id = 100; id < 400; id++) {
    state.appended(makeBatch({ records: 1, bytes: 1, producer: { id, epoch: 2, sequence: 7 } }), 0, 1, 2 ** 42)
  }
  const body = state.encode().subarray(magic === "CEPS" ? 0 : 4)
  const header = Buffer.alloc(magic === "CEPS" ? 8 : 24)
  for (const [i, value] of [34, 34, body.length].slice(0, header.length / 8).entries()) {
    header.writeBigInt64BE(BigInt(value), 8 * i)
  }
  const bytes = Buffer.concat([Buffer.from(magic), Buffer.alloc(4), header, body])
  bytes.writeUInt32BE(crc32(Buffer.concat(magic === "CEPS" ? [header, body] : [body, header])), 4)
  const disk = oldDisk("relocated", (files) => files.set(`${LOG}/producers.0`, new Uint8Array(bytes)))
  const { producers } = await recover(disk)
  expect(producers).toHaveLength(300)
  expect(producers[0]).toEqual([100, 2, 7, 1, -1, -1])
  expect((await recover(disk.crash("lost", 0))).producers).toEqual(producers)
})

it("a log without epochs in the checkpoint or the WAL gets those of leader-epoch-checkpoint", async () => {
  const disk = oldDisk("clean", (files) => {
    files.set(CHECKPOINT, checkpointOf("CKP2", [2 ** 30, 0, 1, 1, 20, 20, 28, 0, 0]))
    files.set(`${LOG}/leader-epoch-checkpoint`, new TextEncoder().encode("0\n1\n13 20\n"))
  })
  expect((await recover(disk)).epochs).toEqual([13, 20])
})
