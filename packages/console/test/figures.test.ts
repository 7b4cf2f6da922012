/** The console's figures cover all nodes and all rows, or say what they leave out. */

import { startCluster } from "@chronik-effect/testkit/index.ts"
import { expect, it } from "vitest"
import { openBrowser, openPage } from "./Browser.ts"

it("finds the largest topic and lag beyond the first page, and names a missing node", {
  tags: ["chromium"],
  timeout: 240_000
}, async () => {
  const small = Array.from({ length: 200 }, (_, i) => `a-${i}`)
  const topics = [...small.map((name) => ({ name, partitions: 1 })), { name: "wide", partitions: 3 }]
  await using cluster = await startCluster({
    nodes: 3,
    adminPort: 0,
    waitTimeout: "90 seconds",
    topics: topics.map((one) => ({ ...one, replicationFactor: 1 }))
  })
  await using browser = await openBrowser()
  const admin = cluster.adminClient
  await admin.produce({
    topic: "wide",
    records: [0, 1, 2].map((partition) => ({ partition, value: "x".repeat(100_000) }))
  })
  await Promise.all(
    [...small, "wide"].map((topic) => admin.resetGroup({ group: topic, to: "earliest", topics: [{ topic }] }))
  )
  await admin.alterConfigs({ kind: "broker", name: "", set: { "leader.replication.throttled.rate": 9_000_000 } })
  expect((await admin.throughput()).nodes.map(({ totals }) => totals.bytesIn > 100_000)).toEqual([true, true, true])

  const { page } = await openPage(browser, `http://${cluster.node(1).admin}/`)
  page.setDefaultTimeout(60_000)
  const open = (name: string) => page.getByRole("link", { name, exact: true }).click()
  const sortBy = (name: string) => page.getByRole("button", { name, exact: true }).click()
  const firstRow = (name: RegExp) => page.locator("tbody tr:first-child").and(page.getByRole("row", { name })).waitFor()
  await page.getByText("These figures cover all 3 nodes.").waitFor()
  const clients = page.getByRole("region", { name: "Busiest clients" })
  await admin.createTopic({ topic: "busy" })
  await expect
    .poll(
      async () => {
        await admin.produce({ topic: "busy", records: [{ value: "x" }] })
        return clients.innerText()
      },
      { timeout: 60_000 }
    )
    .toMatch(/\tbusy\t/)
  await page.getByText("limits reassignments and rebuilds to 9000000").waitFor()
  expect(await page.locator("nav ul").innerText()).not.toMatch(/\d/)
  await open("Groups")
  await sortBy("Lag")
  await firstRow(/^wide Empty classic no member 3$/)
  await sortBy("Lag")
  await firstRow(/^a-0 Empty classic empty 0$/)
  await open("Topics")
  await sortBy("Size")
  await firstRow(/^wide 3 3 1 293(\.\d)?KiB/)
  expect(await page.locator("tbody tr").count()).toBe(200)

  await cluster.kill(3)
  await firstRow(/^wide – 3 1 ≥ 195(\.\d)?KiB/)
  await page.getByText("The sizes leave out node 3").waitFor()
  await open("Groups")
  await sortBy("Lag")
  await firstRow(/^wide Empty classic no member ≥ 2$/)
  await open("wide")
  await page.getByText("Lag: at least 2 offsets").waitFor()
  await page.getByText(/wide-\d: The state is unknown, because no leader/).waitFor()
  await open("Cluster")
  await page.getByText("These figures cover only 2 of 3 nodes. Node 3").waitFor()
  await clients.getByText("This list covers only 2 of 3 nodes. Node 3").waitFor()
  await page.getByText("This list lacks the events of node 3.").waitFor()
  await page.locator(".events").getByText("Node 3 is down.").waitFor()
})
