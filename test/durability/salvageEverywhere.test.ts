/** `salvage` on an in-memory disk. `salvageEverywhere.ts` runs the sweep over all damages, of which this takes a sample. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { BLOCK_ALIGNMENT, MAGIC } from "@chronik-effect/core/wal/Block.ts"
import { Disk, DiskError, readWhole, writeWhole } from "@chronik-effect/server/io/disk/Disk.ts"
import * as DiskMemory from "@chronik-effect/server/io/disk/DiskMemory.ts"
import type { SalvageReport } from "@chronik-effect/server/salvage/Report.ts"
import { NodeIdentity } from "@chronik-effect/server/storage/directory/NodeIdentity.ts"
import { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { liveName } from "@chronik-effect/server/storage/wal/WalFile.ts"
import { Context, Effect, Layer } from "effect"
import { beforeAll, expect, it } from "vitest"
import { batchOf, createTopic, deleteTopic, latestOffset, produce, sequenced } from "../support/raw/Requests.ts"
import { committedValues } from "../support/raw/TransactionClient.ts"
import { buildWorld, type Node, SOURCE, salvageImage, startNode, TARGET, type World } from "./SalvageWorld.ts"
import { damage, damagesOf, sweep } from "./salvageEverywhere.ts"

let world: World
beforeAll(async () => {
  world = await buildWorld(true)
})

const copy = (stop: "clean" | "crashed" = "clean") => {
  const image = DiskMemory.copyImage(world[stop])
  return { image, disk: DiskMemory.make(image) }
}
const folderOf = (topic: string, partition = 0): string =>
  `${SOURCE}/topics/${topic}-${partition}.${world.metadata.topic(topic)!.topicId}`
const FIRST_FILE = "00000000000000000000.log"
const countsOf = ({ partitions }: SalvageReport): Record<string, number> =>
  Object.fromEntries(
    partitions.flatMap(({ topic, partition, records }) => (records ? [[`${topic}-${partition}`, records]] : []))
  )
const lossesOf = ({ losses }: SalvageReport) => losses.map(({ message, ...loss }) => loss)

/** Overwrites the last bytes of a batch in the source, beyond what a checksum can correct. */
const destroy = (image: DiskMemory.MemoryImage, topic: string, offset: number): void => {
  const { bytes } = world.batches.find((one) => one.topic === topic && one.baseOffset === offset)!
  for (const path of image.files.keys()) {
    const at = Buffer.from(readWhole(DiskMemory.make(image), path)).indexOf(bytes)
    if (at >= 0) damage(image, { kind: "overwrite", path, from: at + bytes.length - 8, end: at + bytes.length })
  }
}

it.each(["clean", "crashed"] as const)("returns every untouched batch and lists the rest (%s)", async (stop) => {
  const damages = damagesOf(world[stop]).filter(({ kind }, i) => kind === "remove" || i % 61 === 0)
  const { cases, whole } = await sweep(world, world[stop], damages)
  expect(whole).toBeGreaterThan(0)
  expect(cases - whole).toBeGreaterThan(30)
})

it.each(["clean", "crashed"] as const)(
  "loses nothing of an intact directory (%s), nor of its own result",
  async (stop) => {
    const { image, disk } = copy(stop)
    const report = await salvageImage(disk)
    const notes = [expect.stringMatching(/gone-0.* was not copied, because its topic is deleted/)]
    expect(report).toMatchObject({ whole: true, losses: [], notes, nodeId: 1, clusterId: world.metadata.clusterId })
    expect(await salvageImage(disk, TARGET, "/again")).toEqual({ ...report, notes: [] })
    const stored = world.batches.find(({ bytes }) => RecordBatch.producerId(bytes, 0) === 77)
    for (const _ of ["first start", "second start"]) {
      await using node = await startNode(image, "/again")
      const retry = await produce(node.peer, world.metadata.topic("tiny")!, sequenced(77, 0))
      expect(retry.baseOffset, "a retry gets the offset of the stored batch").toBe(stored?.baseOffset)
    }
  }
)

it.each([
  ["an abort marker", 4],
  ["a commit marker before an aborted transaction", 2]
])("keeps the outcomes of transactions after losing %s", async (_, offset) => {
  const { image, disk } = copy()
  destroy(image, "ledger", offset)
  const range = { firstOffset: offset, lastOffset: offset }
  expect(lossesOf(await salvageImage(disk))).toEqual([{ kind: "records", topic: "ledger", partition: 0, ...range }])
  await using node = await startNode(image, TARGET)
  const values = await committedValues(node.peer, world.metadata.topic("ledger")!)
  expect(values.map((value) => value.slice(0, 11))).toEqual([
    "committed 1",
    "committed 2",
    "committed 3",
    "committed 4"
  ])
})

it("does not ruin an intact batch if other damage in its block looks like a flipped bit in it", async () => {
  const { image, disk } = copy()
  const path = `${SOURCE}/wal/${liveName(1)}`
  const wal = Buffer.from(readWhole(disk, path))
  const lastByteOf = (offset: number): number => {
    const { bytes } = world.batches.find((one) => one.topic === "__transaction_state" && one.baseOffset === offset)!
    return wal.indexOf(bytes) + bytes.length - 1
  }
  const [intact, damaged] = [lastByteOf(6), lastByteOf(8)]
  let block = intact - (intact % BLOCK_ALIGNMENT)
  while (wal.readUInt32LE(block + 4) !== MAGIC) block -= BLOCK_ALIGNMENT
  wal[damaged]! ^= 1
  const lookalike = wal.with(intact, wal[intact]! ^ 1).subarray(block + 4, block + wal.readUInt32LE(block + 40))
  wal.writeUInt32LE(disk.crc32(lookalike) >>> 0, block)
  image.files.get(path)!.write(wal, 0, wal.length, 0)
  expect(lossesOf(await salvageImage(disk))).toMatchObject([{ kind: "records", firstOffset: 8, lastOffset: 8 }])
})

it.each([6, 7, 15])("corrects byte %i of a batch in a segment file, which no checksum covers", async (from) => {
  const flip = { kind: "flip", path: `${folderOf("orders", 1)}/${FIRST_FILE}`, from, end: from + 1 } as const
  expect((await sweep(world, world.clean, [flip])).whole).toBe(1)
})

it("lets a producer continue whose last batch is lost, at an offset that was not used before", async () => {
  const { image, disk } = copy()
  const last = world.batches.findLast(({ topic }) => topic === "tiny")!
  destroy(image, "tiny", last.baseOffset)
  await salvageImage(disk)
  await using node = await startNode(image, TARGET)
  const tiny = world.metadata.topic("tiny")!
  expect((await produce(node.peer, tiny, sequenced(77, 5))).errorCode).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
  expect(await produce(node.peer, tiny, sequenced(77, 1))).toMatchObject({ errorCode: 0, baseOffset: last.endOffset })
})

it("recognizes group offsets and schemas without the metadata, and names the other small topics", async () => {
  const { image, disk } = copy()
  disk.remove(`${SOURCE}/metadata`)
  const report = await salvageImage(disk)
  expect(countsOf(report)).toMatchObject({ "orders-0": 8, "orders-1": 8, "_schemas-0": 1, "salvaged-log-3-0": 5 })
  expect(lossesOf(report)).toContainEqual({ kind: "name", topic: "salvaged-log-3" })
  expect(lossesOf(report)).toContainEqual({ kind: "configs", topic: "orders" })
  await using node = await startNode(image, TARGET)
  const { topics } = await node.peer.call(OffsetFetchApi, 7, { groupId: "billing", topics: null })
  expect(topics).toMatchObject([{ name: "orders", partitions: [{ partitionIndex: 1, committedOffset: 4 }] }])
  expect(node.metadata.image().topic("orders")?.configs.get("retention.ms")).toBe("-1")
})

it("reads a directory that has only its topics folder", async () => {
  const { image, disk } = copy()
  for (const name of disk.list(SOURCE)) if (name !== "topics") disk.remove(`${SOURCE}/${name}`)
  expect(countsOf(await salvageImage(disk))).toMatchObject({ "orders-0": 6, "orders-1": 8, "ledger-0": 4 })
  await using node = await startNode(image, TARGET)
  expect(node.metadata.image().topic("orders")?.topicId).toBe(world.metadata.topic("orders")!.topicId)
})

it("reads folders and files that a node has set aside, and keeps them apart from the current logs", async () => {
  const { image, disk } = copy()
  const bytes = readWhole(disk, `${folderOf("orders", 1)}/${FIRST_FILE}`)
  const other = "AAAAAAAAQACAAAAAAAAAAA"
  for (const name of [`foreign-1.${other}.stray`, "9.12.salvaged"])
    writeWhole(disk, `${SOURCE}/topics/${name}`, FIRST_FILE, bytes)
  const firstBatch = world.batches.find(({ topic, partition }) => topic === "orders" && partition === 1)!
  writeWhole(disk, folderOf("orders", 1), `${FIRST_FILE}.tail.stray`, bytes.subarray(firstBatch.bytes.length))
  const report = await salvageImage(disk)
  const counts = { "orders-1": 8, "foreign-1": 8, "salvaged-9.12.salvaged-0": 8, "orders.salvaged-1": 6 }
  expect(countsOf(report)).toMatchObject(counts)
  expect(report.partitions).toContainEqual({
    topic: "orders.salvaged",
    partition: 1,
    startOffset: 2,
    endOffset: 8,
    records: 6
  })
  await using node = await startNode(image, TARGET)
  expect(node.metadata.image().topic("foreign")?.topicId).toBe(other)
})

it("joins two strays of which one continues the other", async () => {
  const { disk } = copy()
  const folder = folderOf("orders", 1)
  const bytes = readWhole(disk, `${folder}/${FIRST_FILE}`)
  const cut = RecordBatch.sizeInBytes(bytes, 0)
  writeWhole(disk, folder, `${FIRST_FILE}.stray`, bytes.subarray(0, cut))
  writeWhole(disk, folder, `${FIRST_FILE}.tail.stray`, bytes.subarray(cut))
  expect(countsOf(await salvageImage(disk))).toMatchObject({ "orders.salvaged-1": 8 })
})

it("keeps two strays with the same offsets", async () => {
  const { disk } = copy()
  for (const [partition, suffix] of [".stray", ".2.stray"].entries())
    writeWhole(
      disk,
      folderOf("orders"),
      FIRST_FILE + suffix,
      readWhole(disk, `${folderOf("orders", partition)}/${FIRST_FILE}`)
    )
  expect(countsOf(await salvageImage(disk))).toMatchObject({ "orders.salvaged-0": 8, "orders.salvaged.2-0": 6 })
})

/** Runs a node on a copy of the clean directory, and returns the directory as a kill leaves it. */
const killedAfter = async (use: (node: Node) => Promise<unknown>, image = copy().image) => {
  await using node = await startNode(image, SOURCE)
  await use(node)
  const killed = DiskMemory.copyImage(image)
  return { image: killed, disk: DiskMemory.make(killed) }
}

it("reads the restored folder of a deleted topic", async () => {
  const bytes = readWhole(copy().disk, `${folderOf("orders", 1)}/${FIRST_FILE}`)
  const { image, disk } = await killedAfter(({ peer }) => deleteTopic(peer, world.metadata.topic("orders")!))
  writeWhole(disk, `${folderOf("orders", 1)}.stray`, FIRST_FILE, bytes)
  const counts = countsOf(await salvageImage(disk))
  expect([counts["orders-0"], counts["orders-1"]]).toEqual([undefined, 8])
  await using node = await startNode(image, TARGET)
  expect(await latestOffset(node.peer, world.metadata.topic("orders")!, 1)).toBe(8)
})

it("notices that the write-ahead log is older than the node's latest writes", async () => {
  const later = await killedAfter(({ peer }) =>
    produce(peer, world.metadata.topic("tiny")!, batchOf(["x".repeat(4000)]))
  )
  const { disk } = copy()
  writeWhole(disk, SOURCE, "recent-writes", readWhole(later.disk, `${SOURCE}/recent-writes`))
  expect(lossesOf(await salvageImage(disk))).toContainEqual({ kind: "unknown" })
})

it.each([0, 1])(
  "notices that segment %i, the newest of the write-ahead log, is missing after a kill",
  async (newest) => {
    const { disk } = await killedAfter(async ({ peer, services }) => {
      const topic = await createTopic(peer, "t")
      const { durableAddress, segmentBytes } = Context.get(services, Wal)
      do await produce(peer, topic, batchOf(["x".repeat(2000)]))
      while (durableAddress() <= newest * segmentBytes)
    }, DiskMemory.emptyImage())
    disk.remove(`${SOURCE}/wal/${liveName(newest)}`)
    const message = expect.stringContaining("If the newest records of a partition were there, they are lost")
    expect((await salvageImage(disk)).losses).toContainEqual({ kind: "unknown", message })
  }
)

it("never calls the volume of a cluster member whole", async () => {
  const other = { nodeId: 2, incarnation: 1, directoryId: "other", endpoints: [], rack: null }
  const { disk } = await killedAfter(({ metadata }) =>
    Effect.runPromise(metadata.propose({ _tag: "RegisterNode", ...other }))
  )
  expect(await salvageImage(disk)).toMatchObject({ whole: false, losses: [{ kind: "replica" }] })
})

it("reads the files that a cluster member has moved aside for a rebuild", async () => {
  const { disk } = copy()
  const expected = await salvageImage(disk, SOURCE, "/expected")
  for (const name of ["wal", "metadata", "topics", "partitions.checkpoint"]) {
    disk.rename(`${SOURCE}/${name}`, `${SOURCE}/${name}.AAAAAAAAQACAAAAAAAAAAA.damaged`)
  }
  expect(await salvageImage(disk)).toEqual({ ...expected, notes: [expect.stringContaining("gone-0")] })
})

it("reads the files of another write-ahead log that a node has set aside", async () => {
  const { disk } = copy()
  for (const name of disk.list(`${SOURCE}/wal`)) disk.rename(`${SOURCE}/wal/${name}`, `${SOURCE}/wal/${name}.stray`)
  expect(countsOf(await salvageImage(disk))).toMatchObject({ "late-0": 6, "later-0": 2, "salvaged-log-3-0": 5 })
})

const failingReads = (disk: Disk["Service"], path: string, code: string): Disk["Service"] => ({
  ...disk,
  open: (at, mode) => {
    const file = disk.open(at, mode)
    const read = file.read.bind(file)
    const failing: typeof read = (into, start, length, position) => {
      if (position < 4096) throw new DiskError({ operation: "read", path, code })
      return read(into, start, length, position)
    }
    return at === path ? Object.assign(file, { read: failing }) : file
  }
})

it("loses only the batches in an unreadable sector, but stops at a missing permission", async () => {
  const path = `${folderOf("orders", 1)}/${FIRST_FILE}`
  const report = await salvageImage(failingReads(copy().disk, path, "EIO"))
  // Offsets 4 and 5 are still in the WAL too.
  expect(report.losses.map(({ message }) => message)).toEqual([
    "orders-1: offsets 0 to 3.",
    "orders-1: offsets 6 to 7."
  ])
  await expect(salvageImage(failingReads(copy().disk, path, "EACCES"))).rejects.toThrow(`${path}: EACCES`)
})

it("leaves a directory that does not start, wherever it is interrupted", async () => {
  let interruptions = 0
  for (; ; interruptions++) {
    const { disk } = copy()
    let left = interruptions
    const step = (path: string): void => {
      if (left-- === 0) throw new DiskError({ operation: "write", path, code: "ENOSPC" })
    }
    const failing: Disk["Service"] = {
      ...disk,
      open: (path, mode) => {
        const file = disk.open(path, mode)
        if (mode === "create") step(path)
        return file
      },
      rename: (from, to) => {
        step(from)
        disk.rename(from, to)
      }
    }
    const result = await salvageImage(failing).catch((error: DiskError) => error.code)
    if (result !== "ENOSPC") break
    const start = Layer.build(NodeIdentity.layer({ directory: TARGET, nodeId: 1, lock: false }))
    const error = await Effect.runPromise(start.pipe(Effect.flip, Effect.scoped, Effect.provideService(Disk, disk)))
    expect(error.message).toContain('"chronik-effect salvage" did not finish')
    await expect(salvageImage(disk)).rejects.toThrow("holds a salvage that did not finish")
    await expect(salvageImage(disk, TARGET, "/again")).rejects.toThrow("is the result of a salvage that did not finish")
  }
  expect(interruptions).toBeGreaterThan(15)
})

it.each(["node.json", "wal", "metadata", "partitions.checkpoint"])(
  "is what a node advises without its %s",
  async (name) => {
    const { image, disk } = copy()
    disk.remove(`${SOURCE}/${name}`)
    await expect(startNode(image, SOURCE)).rejects.toThrow('run "chronik-effect salvage --data-dir DAMAGED --to NEW"')
  }
)
