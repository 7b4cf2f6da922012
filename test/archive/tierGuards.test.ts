/** What protects offloaded records from a wrong clock, an extreme config, a freed buffer and a repaired journal. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { PreviewConfigsApi } from "@chronik-effect/core/protocol/private/PreviewConfigs.ts"
import { readPartitions, releaseReads } from "@chronik-effect/server/handlers/fetch/FetchRead.ts"
import type { FetchTarget } from "@chronik-effect/server/handlers/fetch/FetchTargets.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { type CachedRead, TieredLogs, TierUnavailable } from "@chronik-effect/server/replication/TieredLogs.ts"
import { Retention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { Context, Effect, Logger } from "effect"
import { expect, test, vi } from "vitest"
import { storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { fetchOne } from "../support/raw/Requests.ts"
import { committedValues, TransactionClient } from "../support/raw/TransactionClient.ts"
import { startNode } from "./ArchivingNode.ts"
import { LARGE, startTieredNode } from "./TieredNode.ts"

const DAY_MS = 86_400_000
const LONG_MAX = "9223372036854775807"

test("a clock that jumps a year ahead expires no offloaded record, and the node warns once", async () => {
  await using node = await startTieredNode({ "retention.ms": String(DAY_MS) })
  await node.write(node.topic, "a", { timestamp: Date.now() }).then(node.sync)
  const { now } = Date
  using _ = vi.spyOn(Date, "now").mockImplementation(() => now() + 365 * DAY_MS)
  const warnings: Array<string> = []
  const logger = Logger.layer([Logger.make(({ message }) => warnings.push(String(message)))])
  const { round } = Context.get(node.services, Retention)
  await Effect.runPromise(Effect.provide(Effect.andThen(round, round), logger))
  expect([node.log.logStartOffset, node.log.localStartOffset]).toEqual([0, 1])
  expect(warnings).toEqual([expect.stringContaining("The clock has jumped ahead by 365 days")])
})

test("a node previews no retention of a log whose catalog it cannot read", async () => {
  await using node = await startTieredNode()
  await node.write(node.topic, "a", { timestamp: Date.now() - 2 * DAY_MS }).then(node.sync)
  const configs = [{ name: "retention.ms", value: String(DAY_MS) }]
  const request = { resourceType: 2, resourceName: "orders", configs, replicas: [{ topic: "orders", partition: 0 }] }
  const preview = async () => (await node.peer.call(PreviewConfigsApi, 0, request)).replicas
  expect(await preview()).toMatchObject([{ errorCode: ErrorCode.NONE, expiredOffset: 1 }])
  // A node keeps its catalog in memory, so a fault of the store would not do.
  const unavailable = Effect.fail(new TierUnavailable({ message: "The archive lacks records." }))
  const tiers = Context.get(node.services, TieredLogs)
  vi.spyOn(tiers, "extents").mockReturnValue(unavailable)
  expect(await preview()).toMatchObject([{ errorCode: ErrorCode.KAFKA_STORAGE_ERROR }])
})

test("the largest retention.ms expires nothing, and leaves retention.bytes in effect (KAFKA-17995)", async () => {
  const limits = { "retention.ms": LONG_MAX, "local.retention.ms": LONG_MAX, "retention.bytes": "2000" }
  await using node = await startTieredNode(limits)
  for (const value of "abc") await node.write(node.topic, value.padEnd(1_000), { timestamp: 1 }).then(node.sync)
  await Effect.runPromise(Context.get(node.services, Retention).round)
  expect([node.log.logStartOffset, node.log.localStartOffset]).toEqual([1, 3])
})

test.each([1, LARGE])("a fetch of %i bytes shares no memory with the cache, which may free it", async (bytes) => {
  await using node = await startTieredNode()
  await node.write(node.topic, "a".repeat(bytes)).then(node.sync)
  const [partitions, tiered] = [Context.get(node.services, Partitions), Context.get(node.services, TieredLogs)]
  const { batches } = await Effect.runPromise(tiered.read(node.log, 0, 1))
  const options = { byId: false, committedOnly: false, closest: undefined, accessCheck: undefined }
  const epochs = { currentLeaderEpoch: -1, lastFetchedEpoch: -1 }
  const target = { topic: "orders", partition: 0, fetchOffset: 0, maxBytes: 1, ...epochs } as FetchTarget
  const reads = readPartitions({ ...options, partitions, tiered, runFork: Effect.runFork }, [target], 1)
  for (const slice of (tiered.readCached(node.log, 0, 1, 1, true) as CachedRead).slices) slice.fill(0)
  expect([batches, ...reads[0]!.read!.slices].map((one) => String.fromCharCode(one.at(-2)!))).toEqual(["a", "a"])
  releaseReads(reads)
})

test("a committed transaction does not count as aborted while a repaired journal lacks its marker", async () => {
  await using first = await startTieredNode()
  const { store, topic, log } = first
  const clients = ["a", "b"].map((id) => new TransactionClient(first.peer, id, 2))
  for (const client of clients) {
    await client.initialize()
    await first.sync()
    await client.send(topic, "x".repeat(LARGE))
  }
  await clients[0]!.end(true)
  await expect.poll(() => log.lastStableOffset).toBe(1)
  const older = new Set(store.objects.keys())
  await first.sync().then(first.stop)
  for (const key of store.objects.keys()) if (!older.has(key)) store.objects.delete(key)
  store.fault = ({ operation, key }, perform) =>
    operation === "put" && key.includes("packs") ? storeFailure("unavailable") : perform
  await using node = await startNode(store, {}, first.disk)
  await node.failedSync()
  expect((await fetchOne(node.peer, topic, { isolationLevel: 1 })).abortedTransactions ?? []).toEqual([])
  await expect.poll(() => node.archive.tierReads.lastFailure?.message).toContain("lacks the outcome of a transaction")
  store.fault = undefined
  await node.sync()
  await expect.poll(() => committedValues(node.peer, topic)).toHaveLength(1)
})
