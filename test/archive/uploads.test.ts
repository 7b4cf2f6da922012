/** How the batches of a log get into a store: off the event loop, and with a checksum that the store verifies. */
import { hash, randomBytes } from "node:crypto"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Pack } from "@chronik-effect/server/archive/upload/Pack.ts"
import { CodecThread } from "@chronik-effect/server/io/threads/CodecThread.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { openStore } from "@chronik-effect/transfer/objects/Open.ts"
import { Context, Deferred, Effect } from "effect"
import { expect, onTestFinished, test, vi } from "vitest"
import { startDamagingLink } from "../../packages/transfer/test/objects/DamagingLink.ts"
import { KEYS } from "../../packages/transfer/test/objects/Endpoint.ts"
import { MemoryStore } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { startRealServer } from "../../packages/transfer/test/objects/RealServers.ts"
import { createTopic, deleteTopic } from "../support/raw/Requests.ts"
import { archived, keysIn, newDisk, startNode } from "./ArchivingNode.ts"

const KEPT = { "retention.ms": "-1" }
const randomText = (length: number): string => randomBytes(length / 2).toString("hex")
const hashes = (lines: ReadonlyArray<string>): ReadonlyArray<string> => lines.map((line) => hash("md5", line))
const numbered = (values: ReadonlyArray<string>): ReadonlyArray<string> => values.map((value, i) => `${i} ${value}`)

test("the event loop neither reads nor hashes large batches", async () => {
  const store = new MemoryStore()
  await using node = await startNode(store)
  const topic = await createTopic(node.peer, "orders", KEPT)
  await node.sync()
  const values = Array.from({ length: 25 }, () => randomText(400_000))
  for (const value of values) await node.write(topic, value)
  using read = vi.spyOn(Context.get(node.services, Partitions).find("orders", 0)!.store, "read")
  using submitted = vi.spyOn(CodecThread.prototype, "submit")
  await node.sync()
  expect(read).not.toHaveBeenCalled()
  const packBytes = keysIn(store, "packs").map((key) => store.objects.get(key)!.length)
  expect(submitted.mock.calls.map(([job]) => job.bytes.length).sort()).toEqual(packBytes.sort())
  expect(hashes(await archived(store, topic))).toEqual(hashes(numbered(values)))
})

test("a batch that does not fit starts the next pack, and one above a pack's size gets its own", async () => {
  const store = new MemoryStore()
  await using node = await startNode(store, {}, newDisk(), {}, { packBytes: 400_000, readBytes: 100_000 })
  const topic = await createTopic(node.peer, "orders", KEPT)
  await node.sync()
  const values = [300_000, 300_000, 900_000, 100_000].map(randomText)
  for (const value of values) await node.write(topic, value)
  await node.sync()
  const sizes = keysIn(store, "packs").map((key) => Math.round(store.objects.get(key)!.length / 100_000))
  expect(sizes.sort()).toEqual([1, 3, 3, 9])
  expect(hashes(await archived(store, topic))).toEqual(hashes(numbered(values)))
})

test("each object of a buffer gets the MD5 of its own bytes", async () => {
  const store = new MemoryStore()
  const isRight: Array<boolean> = []
  const put: ObjectStore["put"] = Effect.fnUntraced(function* (key, chunks, known) {
    if (known?.md5 !== undefined) isRight.push((yield* known.md5) === hash("md5", Buffer.concat(chunks)))
    yield* store.put(key, chunks, known)
  })
  await using node = await startNode({ ...store, put })
  const [small, large] = [await createTopic(node.peer, "small", KEPT), await createTopic(node.peer, "large", KEPT)]
  await node.sync()
  for (const topic of [small, large, large, large]) await node.write(topic, randomText(400_000))
  await node.sync()
  expect(isRight).toEqual([true, true])
})

test("nodes that run one after another in a process use the same buffer", async () => {
  using submitted = vi.spyOn(CodecThread.prototype, "submit")
  for (let i = 0; i < 2; i++) {
    await using node = await startNode(new MemoryStore())
    await node.write(await createTopic(node.peer, "orders", KEPT), randomText(400_000))
    await node.sync()
  }
  expect(submitted.mock.calls.length).toBeGreaterThan(1)
  expect(new Set(submitted.mock.calls.map(([job]) => job.bytes.buffer)).size).toBe(1)
})

test("a topic that is deleted during a read is not read again", async () => {
  await using node = await startNode(new MemoryStore())
  const topic = await createTopic(node.peer, "orders", KEPT)
  await node.sync()
  await node.write(topic, randomText(400_000))
  const { store } = Context.get(node.services, Partitions).find("orders", 0)!
  const { handles } = store.context
  const inPool = handles.inPool.bind(handles)
  const deleted = Deferred.makeUnsafe<void>()
  using reading = vi
    .spyOn(handles, "inPool")
    .mockImplementation((path, start) => Effect.tap(inPool(path, start), () => Deferred.await(deleted)))
  using read = vi.spyOn(store, "read")
  const synced = node.sync()
  await expect.poll(() => reading).toHaveBeenCalled()
  await deleteTopic(node.peer, topic)
  await expect.poll(() => store.deleted).toBe(true)
  Deferred.doneUnsafe(deleted, Effect.void)
  await synced
  expect(read).not.toHaveBeenCalled()
})

test("a pack that outgrows its buffer keeps what it has", async () => {
  const store = new MemoryStore()
  const batches = [100, 200_000].map((length) => buildBatch([{ value: randomBytes(length) }]))
  const pack = new Pack(new Uint8Array(new SharedArrayBuffer(1_000)), 500)
  const offsets = { baseOffset: 0, endOffset: 1 }
  const ranges = batches.map(({ length: bytes }, partition) => {
    const place = { pack: "old", packBytes: bytes, position: 0, bytes, crc32c: 0 }
    const stored = [{ ...offsets, ...place, epoch: 0, maxTimestamp: 0 }]
    return { topicId: "t", partition, leaderEpoch: 0, ...offsets, stored }
  })
  using submitted = vi.spyOn(CodecThread.prototype, "submit")
  const extents = await Effect.runPromise(
    Effect.gen(function* () {
      for (const [i, range] of ranges.entries()) yield* pack.addStored(() => Effect.succeed(batches[i]), range, i)
      return yield* pack.put(store, "timeline", "new", pack.piecesOf(ranges))
    })
  )
  expect(Buffer.concat([...store.objects.values()]).equals(Buffer.concat(batches))).toBe(true)
  expect(extents.map(([, extent]) => extent.crc32c)).toEqual(batches.map((one) => crc32c(one, 0, one.length)))
  // A message to the thread would copy ordinary memory.
  expect(submitted).not.toHaveBeenCalled()
})

const archiveTwice = async (store: ObjectStore): Promise<void> => {
  await using node = await startNode(store)
  const topic = await createTopic(node.peer, "orders", KEPT)
  const values = Array.from({ length: 6 }, () => randomText(400_000))
  for (const [i, value] of values.entries()) {
    await node.write(topic, value)
    if (i % 3 === 2) await node.sync()
  }
  expect(hashes(await archived(store, topic))).toEqual(hashes(numbered(values)))
}

for (const [kind, bestChecksum] of [
  ["minio", "x-amz-checksum-crc32c"],
  ["garage", "x-amz-checksum-crc32c"],
  ["seaweedfs", "content-md5"]
] as const) {
  test(`${kind} rejects each upload in which a bit flips`, { tags: [kind, "full"], timeout: 120_000 }, async () => {
    const server = await startRealServer(kind)
    onTestFinished(server.close)
    const variables = { ...KEYS, AWS_REGION: kind === "garage" ? "garage" : "us-east-1" }
    for (const sparesProbe of [false, true]) {
      const link = await startDamagingLink(server, sparesProbe)
      onTestFinished(link.close)
      await openStore(link.location(`${sparesProbe}`), variables).pipe(
        Effect.flatMap((store) => Effect.promise(() => archiveTwice(store))),
        Effect.scoped,
        Effect.runPromise
      )
      const lastPack = link.damaged.findLast(({ url }) => url.includes("/packs/"))
      expect(lastPack?.checksums).toBe(sparesProbe ? bestChecksum : "content-md5")
      expect(link.damaged.filter(({ status }) => status < 400)).toEqual([])
    }
  })
}
