/** Tiered topics with unusual records or clients. The names cite the reports of other projects. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { TieredLogs } from "@chronik-effect/server/replication/TieredLogs.ts"
import { LogCleaner } from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import { Retention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { Context, Effect } from "effect"
import { expect, test, vi } from "vitest"
import { storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { batchesIn, fetchOne } from "../support/raw/Requests.ts"
import { archived } from "./ArchivingNode.ts"
import { LARGE, startTieredNode } from "./TieredNode.ts"

const run = Effect.runPromise
const HOUR_MS = 3_600_000

test("a client that skips an offset after an empty response gets a retriable error instead (brod 275)", async () => {
  await using node = await startTieredNode()
  await node.write(node.topic, "a").then(node.sync)
  const fetch = (options = {}) => fetchOne(node.peer, node.topic, { version: 10, ...options })
  node.store.fault = () => storeFailure("unavailable")
  expect((await fetch()).errorCode).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  expect((await fetch({ offset: 1 })).errorCode).toBe(ErrorCode.NONE)
  node.store.fault = undefined
  expect(batchesIn(await fetch({ maxWaitMs: HOUR_MS }))).toHaveLength(1)
})

test("a timestamp in the future keeps no segment on disk (KAFKA-20609)", async () => {
  await using node = await startTieredNode({ "local.retention.bytes": "-2", "local.retention.ms": "1" })
  await node.write(node.topic, "a", { timestamp: Date.now() + HOUR_MS / 2 })
  await expect.poll(() => node.sync().then(() => node.log.localStartOffset)).toBe(1)
})

test("records without timestamps expire although the catalog is loaded again and again", async () => {
  await using node = await startTieredNode({ "retention.ms": "20" })
  await node.write(node.topic, "a", { timestamp: -1 }).then(node.sync)
  const tiers = Context.get(node.services, TieredLogs)
  const extents = await run(tiers.extents(node.log))
  vi.spyOn(tiers, "extents").mockReturnValue(Effect.sync(() => structuredClone(extents)))
  const { round } = Context.get(node.services, Retention)
  await expect.poll(() => run(round).then(() => node.log.logStartOffset)).toBe(1)
})

test("a tier has no records that compaction had removed (KAFKA-15388)", async () => {
  const compacted = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0" }
  await using node = await startTieredNode({ ...compacted, "remote.storage.enable": "false" })
  for (const value of "abc") await node.write(node.topic, value.padEnd(LARGE)).then(node.sync)
  expect(await run(Context.get(node.services, LogCleaner).round)).toBe(1)
  const configs = [
    { name: "cleanup.policy", value: "delete" },
    { name: "remote.storage.enable", value: "true" }
  ]
  const resources = [{ resourceType: 2, resourceName: "orders", configs }]
  await node.peer.call(IncrementalAlterConfigsApi, 1, { resources })
  await node.sync()
  expect(node.log.localStartOffset).toBe(3)
  expect(await archived(node.store, node.topic)).toEqual(["1 b", "2 c"])
})
