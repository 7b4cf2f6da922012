/** Reading offloaded records. The names cite the reports of other brokers' faults. */
import { type FetchedRecords, visitBatches } from "@chronik-effect/client/consume/Fetch.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { makeTierReader } from "@chronik-effect/server/archive/tier/TierReader.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context, Effect, Latch } from "effect"
import { expect, test, vi } from "vitest"
import { storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { batchesIn, createTopic, type FetchOptions, fetchOne, fetchRequest } from "../support/raw/Requests.ts"
import { TransactionClient } from "../support/raw/TransactionClient.ts"
import { eventually } from "../support/Until.ts"
import { keysIn } from "./ArchivingNode.ts"
import { startTieredNode, TIERED } from "./TieredNode.ts"

/** A fetch that is not woken fails its test. */
const FOREVER = { maxWaitMs: 3_600_000 }

const offsetsIn = (response: FetchedRecords) => batchesIn(response).map((one) => RecordBatch.baseOffset(one, 0))

const setUp = async () => {
  const node = await startTieredNode()
  const { topic, log } = node
  const offload = async (values: string) => {
    for (const value of values) await node.write(topic, value)
    await node.sync()
    expect(log.localStartOffset).toBe(log.highWatermark)
  }
  const fetch = (options: FetchOptions = {}) => fetchOne(node.peer, topic, { ...FOREVER, ...options })
  return { ...node, offload, fetch }
}

test("a fetch obeys its limits, and needs one request beside the archiver", async () => {
  await using node = await setUp()
  await node.offload("abc")
  node.store.requests.length = 0
  expect(offsetsIn(await node.fetch({ offset: 1, minBytes: 1e6 }))).toEqual([1, 2])
  const first = await node.fetch({ partitionMaxBytes: 1, lastFetchedEpoch: 0 })
  expect(offsetsIn(first)).toEqual([0])
  expect(first).toMatchObject({ logStartOffset: 0, highWatermark: 3 })
  expect(node.store.requests).toHaveLength(1)
})

test("a fetch does not skip an archived batch that does not fit", async () => {
  await using node = await setUp()
  const topics = [await createTopic(node.peer, "first"), node.topic]
  await node.write(node.topic, "a".padEnd(2_000))
  await node.offload("")
  for (const topic of topics) await node.write(topic, "local")
  expect(offsetsIn(await node.fetch())).toContain(0)
  const { responses } = await node.peer.call(FetchApi, 16, fetchRequest(topics, { partitionMaxBytes: 1_000 }))
  expect(responses.map(({ partitions }) => offsetsIn(partitions[0]!))).toEqual([[0], []])
})

test("a hanging store delays no local partition, and one fetch serves many archived ones (KAFKA-14915)", async () => {
  await using node = await setUp()
  const topics = [node.topic, await createTopic(node.peer, "cold", TIERED), await createTopic(node.peer, "local")]
  for (const topic of topics) await node.write(topic, "a")
  await node.offload("")
  const isUp = Latch.makeUnsafe()
  node.store.fault = (_, perform) => isUp.whenOpen(perform)
  const fetchAll = async () => {
    const { responses } = await node.peer.call(FetchApi, 16, fetchRequest(topics, FOREVER))
    return responses.map(({ partitions }) => offsetsIn(partitions[0]!))
  }
  expect(await fetchAll()).toEqual([[], [], [0]])
  isUp.openUnsafe()
  await eventually("the downloads", () => node.archive.tierReads.bytes > 100)
  expect(await fetchAll()).toEqual([[0], [0], [0]])
})

test("a fetch that may not wait still waits for its download", async () => {
  await using node = await setUp()
  await node.offload("a")
  expect(offsetsIn(await node.fetch({ maxWaitMs: 0, minBytes: 0 }))).toEqual([0])
})

test.concurrent.each(["(rejected)", "does not exist", "is damaged"])(
  'a consumer keeps its position while the store reports "%s", and then continues',
  async (problem) => {
    await using node = await setUp()
    await node.offload("ab")
    const { store } = node
    const key = keysIn(store, "packs").at(-1)!
    const pack = store.objects.get(key)!
    if (problem === "(rejected)") store.fault = () => storeFailure("rejected")
    else if (problem === "does not exist") store.objects.delete(key)
    else store.objects.set(key, pack.with(pack.length / 2 - 2, 0))
    const response = await node.fetch({ maxWaitMs: 0 })
    expect(response).toMatchObject({ errorCode: 0, highWatermark: 2, records: { length: 0 } })
    await expect.poll(() => node.archive.tierReads.lastFailure?.message).toContain(problem)
    store.fault = undefined
    store.objects.set(key, pack)
    expect(offsetsIn(await node.fetch())).toEqual([0, 1])
  }
)

test("a read from disk that offloading overtakes is no error (KAFKA-16073)", async () => {
  await using node = await setUp()
  await node.write(node.topic, "a")
  const { log } = node
  const cold = { offset: 0, endOffset: 1, maxBytes: 1_000, minOneBatch: true }
  const readCold = log.store.readCold.bind(log.store)
  const read = vi.spyOn(log, "read").mockReturnValue({ ...log.read(0, 0, 0, false), bytes: 1, cold })
  vi.spyOn(log.store, "readCold").mockImplementationOnce((plan) => {
    read.mockRestore()
    return Effect.flatMap(
      Effect.promise(() => node.offload("")),
      () => readCold(plan)
    )
  })
  expect(await node.fetch()).toMatchObject({ errorCode: 0, logStartOffset: 0, records: { length: 0 } })
  expect(offsetsIn(await node.fetch())).toEqual([0])
})

test("read_committed skips a transaction that spans extents and the local start (KAFKA-17801)", async () => {
  await using node = await setUp()
  const [aborting, committing, open] = ["a", "c", "o"].map((id) => new TransactionClient(node.peer, id, 2))
  for (const one of [aborting, committing, open]) await one!.initialize()
  for (const one of [aborting, committing, aborting]) await one!.send(node.topic, "x".padEnd(600_000)).then(node.sync)
  for (const one of [aborting, committing, open]) await one!.send(node.topic, "x".padEnd(600_000))
  await aborting!.end(false)
  await committing!.end(true)
  await eventually("the markers", () => node.log.lastStableOffset === 5)
  await node.sync()
  expect(node.log.localStartOffset).toBe(3)
  for (const partitionMaxBytes of [1, 1e7]) {
    const seen: Array<number> = []
    for (let offset = 0; offset < 5;) {
      const response = await node.fetch({ offset, partitionMaxBytes, isolationLevel: 1 })
      offset = visitBatches(
        response,
        offset,
        (bytes, pos) => void seen.push(RecordBatch.baseOffset(bytes, pos))
      ) as number
    }
    expect(seen).toEqual([1, 4])
  }
})

test("another node loads the catalog once, and reads new entries only if the tier has grown", async () => {
  await using node = await setUp()
  const { store, log } = node
  const { image } = Context.get(node.services, MetadataStore)
  const parts = { store, image, journal: () => undefined, cacheBytes: 1e7, nowMs: () => 0, wallMs: () => 0 }
  const check = Effect.gen(function* () {
    const reader = yield* makeTierReader(parts)
    const requestsAfter = Effect.fnUntraced(function* (step: () => Promise<unknown>) {
      yield* Effect.promise(step)
      store.requests.length = 0
      const [extents] = yield* Effect.all([reader.extents(log), reader.extents(log)], { concurrency: 2 })
      expect(extents.at(-1)?.endOffset).toBe(log.tier?.endOffset)
      return store.requests.map(({ operation, key }) => `${operation} ${key.split("/")[1]}`)
    })
    expect(yield* requestsAfter(node.sync)).toEqual([])
    expect(yield* requestsAfter(() => node.offload("a"))).toContain("list checkpoints")
    expect(yield* requestsAfter(() => createTopic(node.peer, "other").then(node.sync))).toEqual([])
    expect(yield* requestsAfter(() => node.offload("b"))).toEqual([
      "list journal",
      "list spare",
      "get journal",
      "get journal"
    ])
  })
  await Effect.runPromise(Effect.scoped(check))
})
