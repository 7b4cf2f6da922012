import { expect, test } from "vitest"
import { batchesIn, createTopic, fetchOne } from "../badinput/Requests.ts"
import { startNode } from "./ArchivingNode.ts"
import { MemoryStore } from "./stores/MemoryStore.ts"

test("a fetch reads offloaded records", async () => {
  await using node = await startNode(new MemoryStore())
  const topic = await createTopic(node.peer, "orders", {
    "remote.storage.enable": "true",
    "local.retention.bytes": "0",
    "retention.ms": "-1"
  })
  await node.sync()
  for (const value of "abc") await node.write(topic, value)
  await node.sync()
  expect(batchesIn(await fetchOne(node.peer, topic, { offset: 1, maxWaitMs: 20_000 }))).toHaveLength(2)
  expect(node.archive.tierReads.bytes).toBeGreaterThan(0)
})
