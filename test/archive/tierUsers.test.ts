/** The readers of a tiered log other than Fetch: searches by time, share groups, the console and the metrics. */

import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { AcknowledgeType } from "@chronik-effect/core/share/Acknowledgements.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { makeInternalClient } from "@chronik-effect/server/admin/caller/InternalClient.ts"
import { recordHandlers, streamLimit } from "@chronik-effect/server/admin/handlers/RecordHandlers.ts"
import { lagTimeMetrics } from "@chronik-effect/server/admin/metrics/LagTimeMetrics.ts"
import { KafkaListener } from "@chronik-effect/server/network/KafkaListener.ts"
import { MetricPage } from "@chronik-effect/server/observe/MetricPage.ts"
import { GroupReport } from "@chronik-effect/server/progress/GroupReport.ts"
import { TieredLogs } from "@chronik-effect/server/replication/TieredLogs.ts"
import { ShareGroups } from "@chronik-effect/server/share/ShareGroups.ts"
import { Context, Effect, Latch, Stream } from "effect"
import { describe, expect, test, vi } from "vitest"
import { storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { configureGroup, connect, memberAt, subscribe } from "../share/ShareMember.ts"
import type { Peer } from "../support/raw/Peer.ts"
import { createTopic, latestOffset, NOW, produce, type Topic, utf8 } from "../support/raw/Requests.ts"
import { committedValues, TransactionClient } from "../support/raw/TransactionClient.ts"
import { keysIn, startNode } from "./ArchivingNode.ts"
import { startTieredNode } from "./TieredNode.ts"

const LARGEST = -3
const UNAVAILABLE = { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, offset: -1 }

const list = async (peer: Peer, { name }: Topic, timestamp: number, options = {}) => {
  const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp }] }]
  return (await peer.call(ListOffsetsApi, 11, { replicaId: -1, topics, ...options })).topics[0]!.partitions[0]!
}

const setUp = async (configs = {}, partitions = 1) => {
  const node = await startTieredNode(configs, { "offsets.topic.num.partitions": "1" }, partitions)
  const { store, topic, log } = node
  return {
    ...node,
    port: Context.get(node.services, KafkaListener).port,
    tiers: Context.get(node.services, TieredLogs),
    /** Writes one record per timestamp to each partition, and moves all records to the tier. */
    offload: async (...timestamps: Array<number>) => {
      for (let partition = 0; partition < partitions; partition++)
        for (const timestamp of timestamps) await node.write(topic, `at ${timestamp}`, { timestamp, partition })
      await node.sync()
      expect(log.localStartOffset).toBe(log.logEndOffset)
    },
    /** Makes the downloads of records wait. The archiver's reads of a single byte pass. */
    hold: () => {
      const [reached, released] = [Latch.makeUnsafe(), Latch.makeUnsafe()]
      store.fault = ({ operation, key }, perform) =>
        Effect.tap(perform, (bytes) =>
          operation === "get" && key.includes("/packs/") && (bytes as Uint8Array).length > 1
            ? Effect.andThen(reached.open, released.await)
            : Effect.void
        )
      return { reached: Effect.runPromise(reached.await), release: () => released.openUnsafe() }
    }
  }
}

describe("ListOffsets", () => {
  test("knows the offsets of both parts after a restart, while the store is down (KAFKA-15351)", async () => {
    await using node = await setUp()
    const offsets = (peer: Peer) =>
      Promise.all([-2, -4, -5, -6].map(async (timestamp) => (await list(peer, node.topic, timestamp)).offset))
    expect(await offsets(node.peer)).toEqual([0, 0, -1, 0])
    await node.offload(1, 2, 3)
    await node.deleteBelow(node.topic, 1)
    node.store.fault = () => storeFailure("unavailable")
    await node.write(node.topic, "local", { timestamp: 4 })
    await node.stop()
    await using again = await startNode(node.store, {}, node.disk)
    expect(await offsets(again.peer)).toEqual([1, 3, 2, 3])
    expect(await list(again.peer, node.topic, -2)).toMatchObject({ leaderEpoch: -1 })
    for (const timestamp of [2, LARGEST])
      expect(await list(again.peer, node.topic, timestamp)).toMatchObject(UNAVAILABLE)
  })

  test.each([-5, 0, 5])("finds what an untiered topic finds, with timestamps that drift by %i", async (drift) => {
    await using node = await setUp()
    const topics = [node.topic, await createTopic(node.peer, "plain", { "retention.ms": "-1" })]
    const random = new Prng(7)
    const timestamps = new Set([LARGEST, 0, NOW + 1])
    for (let i = 0; i < 16; i++) {
      // The large batch is scanned in steps.
      const value = utf8("v".repeat(i === 4 ? 100_000 : 1))
      const records = [0, 1, 2].map(() => ({ timestamp: 100 + drift * i + (random.uint32() % 20), value }))
      for (const { timestamp } of records) timestamps.add(timestamp + (i % 2))
      const codec = [Codec.NONE, Codec.GZIP, Codec.LZ4][i % 3]!
      for (const topic of topics) await produce(node.peer, topic, buildBatch(records, { codec, compress }))
      if (i % 3 === 2 && i < 12) await node.offload()
    }
    const writer = new TransactionClient(node.peer, "open", 2)
    await writer.initialize()
    for (const topic of topics) await writer.send(topic, "uncommitted")
    timestamps.add(NOW)
    for (const start of [0, 2, 9, 13, 23, 35, 37]) {
      const [tiered, plain] = await Promise.all(
        topics.map(async (topic) => {
          await node.deleteBelow(topic, start)
          const committed = [...timestamps].map((one) => list(node.peer, topic, one, { isolationLevel: 1 }))
          return Promise.all([...committed, list(node.peer, topic, NOW), list(node.peer, topic, LARGEST)])
        })
      )
      expect(tiered).toEqual(plain)
      expect(tiered![1]!.offset).toBe(start)
    }
  })

  test("searches by the log append time", async () => {
    await using node = await setUp({ "message.timestamp.type": "LogAppendTime" })
    await node.write(node.topic, "a", { timestamp: 1 })
    const search = () => Promise.all([2, LARGEST].map((timestamp) => list(node.peer, node.topic, timestamp)))
    const local = await search()
    await node.offload()
    expect(await search()).toEqual(local)
    expect(local).toMatchObject([{ offset: 0 }, { offset: 0 }])
  })

  test.each([5, LARGEST])("a search for %i never returns a record that is deleted meanwhile", async (timestamp) => {
    await using node = await setUp()
    await node.offload(9, 1, 8)
    const { reached, release } = node.hold()
    const found = list(await connect(node.port), node.topic, timestamp)
    await reached
    await node.deleteBelow(node.topic, 1)
    release()
    expect(await found).toMatchObject({ offset: 2, timestamp: 8 })
  })

  test("finds a record that leaves the disk during the search", async () => {
    await using node = await setUp()
    await node.write(node.topic, "a")
    const { store } = node.log
    vi.spyOn(store, "offsetForTimestamp").mockImplementationOnce((...args) =>
      Effect.flatMap(
        Effect.promise(() => node.offload()),
        () => store.offsetForTimestamp(...args)
      )
    )
    expect(await list(node.peer, node.topic, 0)).toMatchObject({ offset: 0 })
  })

  test("a slow store delays only its searches, which time out (KAFKA-15859)", async () => {
    await using node = await setUp({}, 12)
    await node.offload(1)
    const { release } = node.hold()
    const reads = vi.spyOn(node.tiers, "read")
    const partitions = Array.from({ length: 12 }, (_, partitionIndex) => ({ partitionIndex, timestamp: 0 }))
    const all = (await connect(node.port)).call(ListOffsetsApi, 7, { topics: [{ name: "orders", partitions }] })
    await expect.poll(() => reads.mock.calls.length).toBe(8)
    await node.write(node.topic, "local", { timestamp: 2 })
    for (const timestamp of [2, LARGEST])
      expect(await list(node.peer, node.topic, timestamp)).toMatchObject({ offset: 1 })
    expect(await list(node.peer, node.topic, 0, { timeoutMs: 20 })).toMatchObject(UNAVAILABLE)
    release()
    expect((await all).topics[0]!.partitions).toMatchObject(
      partitions.map((one) => ({ ...one, timestamp: 1, offset: 0 }))
    )
  })
})

describe("a share group", () => {
  const join = async ({ peer, topic, port }: Awaited<ReturnType<typeof setUp>>, configs = {}) => {
    await configureGroup(peer, { "share.auto.offset.reset": "earliest", ...configs })
    await subscribe(peer, topic)
    return memberAt(port, topic)
  }

  test("waits for a store that is down, and then gets the committed records of both parts", async () => {
    await using node = await setUp()
    const writer = new TransactionClient(node.peer, "writer", 2)
    await writer.initialize()
    for (const commits of [true, false, true]) {
      await writer.send(node.topic, "job")
      await writer.end(commits)
    }
    await expect.poll(() => node.log.lastStableOffset).toBe(6)
    await node.offload()
    await node.write(node.topic, "local")
    node.store.fault = () => storeFailure("unavailable")
    const member = await join(node, { "share.isolation.level": "read_committed" })
    expect(await member.fetch()).toBe("KAFKA_STORAGE_ERROR")
    const progress = await Effect.runPromise(Context.get(node.services, ShareGroups).progress("g"))
    expect(progress).toMatchObject({ partitions: [{ lag: 7 }] })
    node.store.fault = undefined
    await expect.poll(() => member.fetch()).toBe("0-0#1 4-4#1 6-6#1")
  })

  test("passes over a lost pack with remote.log.skip.damaged, as a search by time does", async () => {
    await using node = await setUp({ "remote.log.skip.damaged": "true" })
    await node.offload(1, 2)
    const lost = keysIn(node.store, "packs").at(-1)!
    await node.offload(3)
    node.store.objects.delete(lost)
    const member = await join(node)
    await expect.poll(() => member.fetch()).toBe("2-2#1")
    expect(await list(node.peer, node.topic, 1)).toMatchObject({ offset: 2, timestamp: 3 })
  })

  test("starts by duration in the tier", async () => {
    await using node = await setUp()
    await node.offload(1, Date.now())
    const member = await join(node, { "share.auto.offset.reset": "by_duration:PT1H" })
    expect(await member.fetch()).toBe("1-1#1")
  })

  test("gets local records while many other partitions wait for the store", async () => {
    await using node = await setUp({}, 6)
    await node.offload(1)
    await node.deleteBelow(node.topic, 1)
    await node.write(node.topic, "local")
    const member = await join(node)
    node.hold()
    const partitions = [5, 4, 3, 2, 1, 0].map((partitionIndex) => ({ partitionIndex }))
    const { responses } = await member.fetchResponse({ topics: [{ topicId: node.topic.topicId, partitions }] })
    expect(responses[0]!.partitions.flatMap((one) => one.acquiredRecords)).toMatchObject([{ firstOffset: 1 }])
  })

  test("writes a dead letter only when it can copy the original from the tier", async () => {
    await using node = await setUp()
    const dead = await createTopic(node.peer, "dlq.orders", { "errors.deadletterqueue.group.enable": "true" })
    const member = await join(node, {
      "errors.deadletterqueue.topic.name": dead.name,
      "errors.deadletterqueue.copy.record.enable": "true"
    })
    await node.write(node.topic, "poison")
    expect(await member.fetch()).toBe("0-0#1")
    await node.offload()
    node.store.fault = () => storeFailure("unavailable")
    await member.ack(0, 0, AcknowledgeType.REJECT)
    await expect.poll(() => node.archive.totals.failedRequests).toBeGreaterThan(0)
    expect(await latestOffset(node.peer, dead)).toBe(0)
    node.store.fault = undefined
    await expect.poll(() => committedValues(node.peer, dead)).toEqual(["poison"])
  })
})

test("the admin API does not take a slow store for the end of the records", async () => {
  await using node = await setUp()
  await node.offload(1, 2)
  const { release } = node.hold()
  const fetches = vi.spyOn(node.tiers, "request")
  const records = Effect.flatMap(makeInternalClient(), (kafka) =>
    Stream.runCollect(recordHandlers(kafka, undefined, streamLimit({ count: 0 }, false)).Records({ topic: "orders" }))
  ).pipe(Effect.scoped, Effect.runPromiseWith(node.services))
  // The first fetch also asks for the catalog.
  await expect.poll(() => fetches.mock.calls.length).toBeGreaterThan(2)
  release()
  expect(await records).toMatchObject([{ offset: 0 }, { offset: 1 }])
})

test("a scrape measures the lag in local records while the store hangs, and later in the tier", async () => {
  await using node = await setUp()
  await node.offload(1)
  await node.write(node.topic, "local", { timestamp: 2 })
  const { timed } = new GroupReport(0)
  for (const [i, offset] of [0, 0, 0, 0, 0, 1].entries())
    timed.members.add({
      group: `g${i}`,
      topic: "orders",
      activity: "members",
      lag: 1,
      offsets: [{ partition: 0, offset }]
    })
  const measured = async () => {
    const page = new MetricPage()
    await Effect.runPromiseWith(node.services)(lagTimeMetrics(page, timed))
    return page.text().match(/g\d/g)
  }
  const { release } = node.hold()
  expect(await measured()).toEqual(["g5"])
  release()
  await expect.poll(measured).toHaveLength(6)
})
