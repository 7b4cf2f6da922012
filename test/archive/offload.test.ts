/** When a tiered log's records leave the disk and the archive. The names cite the reports of other brokers' faults. */

import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { prepare } from "@chronik-effect/plans/engine/Engine.ts"
import { KINDS } from "@chronik-effect/plans/kinds/Kinds.ts"
import { type ArchiveCall, Nodes } from "@chronik-effect/server/archive/journal/Nodes.ts"
import { Tuning } from "@chronik-effect/server/archive/service/Tuning.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { KafkaListener } from "@chronik-effect/server/network/KafkaListener.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { tierDeleter } from "@chronik-effect/server/replication/TierStart.ts"
import { Retention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { Context, Effect } from "effect"
import { describe, expect, test, vi } from "vitest"
import { storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { TransactionClient } from "../support/raw/TransactionClient.ts"
import { archived, keysIn, pointOf, startNode } from "./ArchivingNode.ts"
import { LARGE, startTieredNode } from "./TieredNode.ts"

const run = Effect.runPromise
const HOUR_MS = 3_600_000

const setUp = async (configs = {}) => {
  const node = await startTieredNode(configs)
  const { store, topic, log } = node
  return {
    ...node,
    starts: () => ({ log: log.logStartOffset, local: log.localStartOffset }),
    round: () => run(node.archive.trySync()),
    retain: () => run(Context.get(node.services, Retention).round),
    read: () => archived(store, topic),
    extents: async () => (await pointOf(store)).catalog.log(log).extents,
    fill: async (values: string, timestamp = Date.now()) => {
      for (const value of values) await node.write(topic, value.padEnd(LARGE), { timestamp })
    },
    configure: async (changes: Record<string, string>) => {
      const configs = Object.entries(changes).map(([name, value]) => ({ name, value, configOperation: 0 }))
      const resources = [{ resourceType: 2, resourceName: "orders", configs }]
      const { responses } = await node.peer.call(IncrementalAlterConfigsApi, 1, { resources })
      expect(responses[0]!.errorCode).toBe(0)
    }
  }
}

describe("offloading", () => {
  test.each([
    [{ "local.retention.bytes": String(2 * LARGE) }, 2],
    [{ "local.retention.bytes": "-2", "local.retention.ms": String(HOUR_MS) }, 1],
    [{ "local.retention.bytes": "-2" }, 0],
    [{ "remote.storage.enable": "false" }, 0]
  ])("with %o moves the local start to %i, and then makes no request (Redpanda 14484)", async (configs, local) => {
    await using node = await setUp(configs)
    await node.fill("a", Date.now() - 2 * HOUR_MS)
    await node.fill("bcd")
    await node.sync()
    expect(node.starts()).toEqual({ log: 0, local })
    node.store.requests.length = 0
    await node.sync()
    expect(node.store.requests.filter(({ operation }) => operation === "put")).toEqual([])
    expect(await node.read()).toEqual(["0 a", "1 b", "2 c", "3 d"])
  })

  test.each([
    ["put", "packs"],
    ["put", "journal"],
    ["get", "journal"],
    ["get", "packs"]
  ])("deletes nothing while the store forbids a %s of %s", async (forbidden, folder) => {
    await using node = await setUp()
    node.store.fault = ({ operation, key }, perform) =>
      operation === forbidden && key.includes(folder) ? storeFailure("rejected") : perform
    await node.fill("ab")
    expect(await node.failedSync()).toContain("(rejected)")
    await node.retain()
    expect(node.starts()).toEqual({ log: 0, local: 0 })
    node.store.fault = undefined
    await node.sync()
    expect(node.starts()).toEqual({ log: 0, local: 2 })
  })

  test("first replaces a lost pack, and keeps the tier below it", async () => {
    await using node = await setUp({ "local.retention.bytes": String(2 * LARGE) })
    for (const value of "abc") await node.fill(value).then(node.round)
    node.store.objects.delete(keysIn(node.store, "packs")[2]!)
    await node.fill("de").then(node.round)
    expect(node.starts()).toEqual({ log: 0, local: 2 })
    await node.sync()
    expect(node.starts()).toEqual({ log: 0, local: 3 })
    expect(await node.read()).toEqual(["0 a", "1 b", "2 c", "3 d", "4 e"])
  })

  test.each(["a file", "memory"])("never accepts a recent batch that is damaged in %s", async (place) => {
    await using node = await setUp()
    const { store } = node.log
    if (place === "a file") {
      await node.fill("a")
      node.disk.files.get(store.segments.find(0).logPath)!.clear(100, 1)
    } else {
      await node.write(node.topic, "a")
      const { index } = store.manifest
      store.context.wal.view(index.address(0), index.length(0))!.fill(0, -2)
    }
    await node.round()
    expect([node.log.tier, keysIn(node.store, "packs")]).toEqual([undefined, []])
    expect(store.failure?.reason).toMatch(/invalid checksum|damaged in the WAL/)
  })

  test("waits for an open transaction in the same extent", async () => {
    await using node = await setUp()
    const client = new TransactionClient(node.peer, "teller", 2)
    await client.initialize()
    await node.fill("ab")
    await client.send(node.topic, "open")
    await node.sync()
    expect(node.log.tier).toBeUndefined()
    await client.end(false)
    await expect.poll(() => node.sync().then(node.starts)).toEqual({ log: 0, local: 4 })
  })

  test("merges a tier's small extents from the store, with their aborted transactions", async () => {
    await using node = await setUp()
    const client = new TransactionClient(node.peer, "teller", 2)
    await client.initialize()
    const expected: Array<string> = []
    for (let i = 0; i < Tuning.defaultValue().mergeInterval; i++) {
      await client.send(node.topic, `v${i}`)
      await node.round()
      await client.end(i % 3 > 0)
      await node.round()
      if (i % 3 > 0) expected.push(`${2 * i} v${i}`)
    }
    expect(await node.read()).toEqual(expected)
    expect((await node.extents()).length).toBeLessThan(expected.length)
  })
})

describe("a tiered log's start", () => {
  test("counts no byte twice toward retention.bytes (KAFKA-20732)", async () => {
    await using node = await setUp({ "local.retention.bytes": String(2 * LARGE), "retention.bytes": String(4 * LARGE) })
    for (const values of ["a", "b", "cde"]) await node.fill(values).then(node.round)
    await node.retain()
    expect(node.starts()).toEqual({ log: 0, local: 3 })
    await node.fill("fg").then(node.round)
    await node.retain()
    expect(node.starts()).toEqual({ log: 2, local: 5 })
  })

  test("follows one rule for age in both parts (KAFKA-20091)", async () => {
    await using node = await setUp({ "retention.ms": String(3 * HOUR_MS) })
    for (const hours of [4, 2, 4]) await node.fill("a", Date.now() - hours * HOUR_MS).then(node.round)
    await node.fill("b", Date.now() - 4 * HOUR_MS)
    await node.retain()
    expect(node.starts()).toEqual({ log: 1, local: 3 })
    await node.configure({ "retention.ms": String(HOUR_MS) })
    await node.retain()
    expect(node.starts()).toEqual({ log: 4, local: 4 })
    await node.sync()
    expect(await node.extents()).toEqual([])
  })

  test("passes no record of unknown age", async () => {
    await using node = await setUp({ "retention.ms": String(HOUR_MS) })
    await node.write(node.topic, "a", { timestamp: -1 }).then(node.sync)
    await node.retain()
    expect(node.starts(), "without a timestamp").toEqual({ log: 0, local: 1 })
    await node.stop()
    node.store.fault = () => storeFailure("unavailable")
    await using again = await startNode(node.store, {}, node.disk)
    await run(Context.get(again.services, Retention).round)
    expect(Context.get(again.services, Partitions).find("orders", 0)!.logStartOffset, "without the catalog").toBe(0)
  })

  test("obeys retention.bytes while the store is down", async () => {
    await using node = await setUp({ "retention.bytes": String(2 * LARGE) })
    await node.fill("a").then(node.round)
    node.store.fault = () => storeFailure("unavailable")
    await node.fill("bcd")
    await node.retain()
    expect(node.starts()).toEqual({ log: 2, local: 2 })
    node.store.fault = undefined
    await node.sync()
    expect(await node.read()).toEqual(["2 c", "3 d"])
  })

  test("stays where DeleteRecords put it during an upload (Redpanda 27952)", async () => {
    await using node = await setUp()
    await node.fill("abc")
    node.store.fault = ({ operation }, perform) =>
      operation === "put"
        ? Effect.andThen(
            Effect.promise(() => node.deleteBelow(node.topic, 1)),
            perform
          )
        : perform
    await node.sync()
    expect(node.starts()).toEqual({ log: 1, local: 3 })
    expect((await node.deleteBelow(node.topic, 2)).topics[0]!.partitions[0]!.lowWatermark).toBe(2)
    await node.sync()
    expect(await node.read()).toEqual(["2 c"])
  })

  test("is not moved by a leader's report, or by a deletion in another leader epoch", async () => {
    await using node = await setUp()
    for (const value of "ab") await node.write(node.topic, value)
    await node.sync()
    const metadata = Context.get(node.services, MetadataStore)
    const cutAfterReport = async (startOffset: number, endOffset: number) => {
      const report = { ...node.topic, ...metadata.image().topic("orders")!.partitions[0]!, startOffset, endOffset }
      const nodes = new Nodes("round", metadata, (() => Effect.succeed([report])) as ArchiveCall)
      await run(Effect.gen(() => nodes.poll(report.leader)))
      return (await run(nodes.cut())).logs
    }
    expect(await cutAfterReport(2, 2)).toMatchObject([{ startOffset: 0, tierEnd: 2 }])
    expect(await cutAfterReport(0, 1)).toEqual([])
    using _epoch = vi.spyOn(node.log, "epoch", "get").mockReturnValue(7)
    const { errorCode } = await run(Effect.flip(Effect.scoped(tierDeleter(metadata, HOUR_MS)(node.log, 1))))
    expect([errorCode, node.starts().log]).toEqual([ErrorCode.NOT_LEADER_OR_FOLLOWER, 0])
  })

  test("becomes the local start when tiered storage is turned off, and stays there", async () => {
    await using node = await setUp({ "local.retention.bytes": String(LARGE) })
    await node.fill("abc").then(node.round)
    const set = { "remote.storage.enable": "false", "remote.log.delete.on.disable": "true" }
    const { port } = Context.get(node.services, KafkaListener)
    const planned = Effect.flatMap(makeKafkaClient({ bootstrap: `127.0.0.1:${port}` }), (client) =>
      prepare(KINDS.alterConfigs, client, { call: "alterConfigs", kind: "topic", name: "orders", set })
    )
    expect((await run(Effect.scoped(planned))).plan.effects.at(-1)).toMatchObject({ kind: "records", count: 2 })
    await node.configure(set)
    await node.configure({ "remote.storage.enable": "true" })
    await node.fill("d").then(node.round)
    expect(node.starts()).toEqual({ log: 2, local: 3 })
    expect(await node.read()).toEqual(["2 c", "3 d"])
  })
})
