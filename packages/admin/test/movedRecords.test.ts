import { startCluster } from "@chronik-effect/testkit/index.ts"
import { expect, it } from "vitest"

it("streams every record although the partition leaves its leader meanwhile", { timeout: 120_000 }, async () => {
  const topics = [{ name: "orders", partitions: 1, replicationFactor: 1 }]
  await using cluster = await startCluster({ nodes: 3, topics, waitTimeout: "60 seconds" })
  const admin = cluster.adminClient
  const batch = Array.from({ length: 50 }, () => ({ value: "x".repeat(10_000) }))
  for (let i = 0; i < 20; i++) await cluster.produce("orders", batch)
  const placed = async () => (await admin.topic({ topic: "orders" })).partitions[0]!.replicas
  const replicas = [((await placed())[0]! % 3) + 1]
  const offsets: Array<number> = []
  for await (const { offset } of admin.records({ topic: "orders" })) {
    if (offsets.push(offset) > 1) continue
    await admin.reassign({ topic: "orders", replicas })
    await expect.poll(placed, { timeout: 60_000 }).toEqual(replicas)
  }
  expect(offsets).toEqual(Array.from({ length: 1_000 }, (_, offset) => offset))
})
