/** The work for many tiered partitions, in counts of commands and requests. */
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { Tuning } from "@chronik-effect/server/archive/service/Tuning.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context, Effect } from "effect"
import { expect, test } from "vitest"
import { MemoryStore } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { createTopic } from "../support/raw/Requests.ts"
import { startNode } from "./ArchivingNode.ts"

const PARTITIONS = Array.from({ length: 6 }, (_, partition) => partition)
const TIERED = { "remote.storage.enable": "true", "local.retention.bytes": "0", "retention.ms": "-1" }

const setUp = async () => {
  const node = await startNode(new MemoryStore())
  const topic = await createTopic(node.peer, "orders", TIERED, PARTITIONS.length)
  await node.sync()
  const writeAll = async () => {
    await Promise.all(PARTITIONS.map((partition) => node.write(topic, "a", { partition })))
    await Effect.runPromise(node.archive.trySync())
  }
  return { ...node, writeAll }
}

test("DeleteRecords advances all of its tiers with one metadata command", async () => {
  await using node = await setUp()
  await node.writeAll()
  let commands = 0
  Context.get(node.services, MetadataStore).subscribe(() => void commands++)
  const partitions = PARTITIONS.map((partitionIndex) => ({ partitionIndex, offset: 1 }))
  const request = { topics: [{ name: "orders", partitions }], timeoutMs: 10_000 }
  const { topics } = await node.peer.call(DeleteRecordsApi, 1, request)
  expect(topics[0]!.partitions.map(({ lowWatermark }) => lowWatermark)).toEqual(PARTITIONS.map(() => 1))
  expect(commands).toBe(1)
})

test("small extents stay on disk until the tier's own are merged", async () => {
  await using node = await setUp()
  const logs = PARTITIONS.map((partition) => Context.get(node.services, Partitions).find("orders", partition)!)
  const hasLocalRecords = () => logs.some((log) => log.localStartOffset < log.logEndOffset)
  for (let i = 0; i < Tuning.defaultValue().mergeInterval && !hasLocalRecords(); i++) await node.writeAll()
  expect(hasLocalRecords()).toBe(true)
  await expect.poll(() => node.sync().then(hasLocalRecords)).toBe(false)
})
