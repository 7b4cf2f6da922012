/** The test clock on a cluster. */
import { afterAll, beforeAll, expect, test } from "vitest"
import { type Cluster, startCluster } from "../src/index.ts"

let cluster: Cluster

beforeAll(async () => {
  const compacted = ["prices", "stock"].map((name) => ({ name, config: { "cleanup.policy": "compact" } }))
  cluster = await startCluster({ topics: ["orders", { name: "single", replicationFactor: 1 }, ...compacted] })
})
afterAll(() => cluster.close())

const RECORDS = [
  { key: "a", value: "a1" },
  { key: "b", value: "b1" },
  { key: "a", value: "a2" },
  { key: "b", value: null }
]

const values = async (topic: string) => (await cluster.topic(topic).records()).map(({ value }) => value)

test("every replica applies the time, and the leaders stay", async () => {
  await cluster.produce("orders", { value: "old" })
  await cluster.produce("prices", RECORDS)
  const leaders = () => [cluster.controller(), cluster.leaderOf("orders", 0)]
  const before = leaders()
  await cluster.clock.advance("365 days")
  expect(leaders()).toEqual(before)
  for (const { id } of cluster.nodes) {
    for (const topic of ["orders", "prices"]) await cluster.moveLeader(topic, 0, id)
    expect([await values("orders"), await values("prices")]).toEqual([[], ["a2"]])
  }
})

test("a node that was down catches up, and records that arrive later are fresh", async () => {
  const id = cluster.leaderOf("single", 0)
  for (const topic of ["orders", "single"]) await cluster.produce(topic, { value: "old" })
  await cluster.produce("stock", RECORDS)
  await cluster.moveLeader("orders", 0, id)
  await cluster.kill(id, { wait: false })
  await cluster.clock.advance("30 days")
  expect(await values("orders")).toEqual([])

  await cluster.restart(id)
  expect(await values("single")).toEqual([])
  await cluster.moveLeader("stock", 0, id)
  expect(await values("stock")).toEqual(["a2"])
  await cluster.produce("single", { value: "fresh" })
  await cluster.clock.advance("6 days")
  expect(await values("single")).toEqual(["fresh"])
})

test("time that passes without a majority is applied when the network heals", async () => {
  await cluster.produce("orders", { value: "old" })
  await cluster.partition(1, 2, 3)
  await cluster.clock.advance("8 days")
  await cluster.heal()
  expect(await values("orders")).toEqual([])
})
