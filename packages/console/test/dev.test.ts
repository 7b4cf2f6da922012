/** Injects faults into the nodes of `cluster dev` from the console, and recovers them. */
import { expect, it } from "vitest"
import { DevCluster, PATIENCE_MS } from "../../../test/support/cluster/DevCluster.ts"
import { openBrowser, openPage } from "./Browser.ts"

/** The offset from a node's Kafka port to its admin port. */
const ADMIN = 2_000

it("isolates, pauses, kills and starts a node", { tags: ["full", "chromium"], timeout: PATIENCE_MS }, async () => {
  const cluster = await DevCluster.start()
  const browser = await openBrowser()
  try {
    const { page, errors } = await openPage(browser, `http://localhost:${cluster.port + ADMIN}/`)
    page.setDefaultTimeout(60_000)
    const state = (node: number, text: string) =>
      page.getByRole("row", { name: `${node} 127.0.0.1:${cluster.port + node - 1} ${text}` }).waitFor()
    const press = (name: string) => page.getByRole("button", { name }).click()
    for (const node of [1, 2, 3]) await state(node, "up")
    for (const topic of ["orders", "_schemas"]) {
      const data = { topic, partitions: 1, replicationFactor: 3 }
      expect((await page.request.post(`${page.url()}api/CreateTopic`, { data })).status()).toBe(200)
    }
    await press("Isolate node 2")
    await state(2, "down")
    await page.getByRole("heading", { name: "Node 2 has a problem: no-controller" }).waitFor()
    await page.getByRole("link", { name: "orders-0" }).waitFor()
    await page.getByText("1 partition of an internal topic is unhealthy").waitFor()
    expect(await page.getByRole("link", { name: "_schemas-0" }).count()).toBe(0)
    await page.getByLabel("Show internal topics").check()
    await page.getByRole("link", { name: "_schemas-0" }).waitFor()
    await press("Reconnect node 2")
    await state(2, "up")
    await press("Pause node 3")
    await state(3, "down")
    await press("Resume node 3")
    await state(3, "up")
    const strict = { topic: "strict", partitions: 1, replicationFactor: 3, configs: { "min.insync.replicas": 3 } }
    expect((await page.request.post(`${page.url()}api/CreateTopic`, { data: strict })).status()).toBe(200)
    await press("Kill node 3")
    await state(3, "down")
    await page.getByRole("link", { name: "Topics" }).click()
    await page.getByRole("row", { name: /^strict .* 1 partition rejects writes$/ }).waitFor()
    await page.getByRole("row", { name: /^orders .* 1 partition under-replicated$/ }).waitFor()
    await page.goBack()
    await press("Start node 3")
    await state(3, "up")
    // The node that serves the page cannot be stopped from it.
    expect(await page.getByRole("button", { name: /node 1$/ }).count()).toBe(0)
    expect(errors).toEqual([])
    // The command line sees the same state.
    expect(await cluster.order("mend", 2)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("is not cut off")
    })
  } finally {
    await browser.close()
    await cluster.dispose()
  }
})
