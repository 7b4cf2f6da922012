/** Ordinary mistakes of an operator, made with the command line against a real cluster of three nodes. */
import { afterAll, beforeAll, expect, it } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"
import { Site } from "../../../../../test/support/Site.ts"
import { declining } from "../Declining.ts"

const site = new Site()
const run = (line: string) => commandLine(...line.split(" "), "-b", site.node().bootstrap)
const previewRecovery = () => commandLine("cluster", "recover", "--data-dir", site.dataDir(3))
const stopAll = () => Promise.all(site.nodes.map(({ report }) => site.shutDown(report.nodeId)))

beforeAll(async () => {
  await site.startCluster(3, () => ({ admin: "off" }))
  await run("topic create orders payments --replication-factor 3")
  await site.shutDown(3)
})
afterAll(() => site[Symbol.asyncDispose]())

it("cluster reassign needs a yes if --replicas lowers the replication factor", async () => {
  expect(await run("cluster reassign payments --replicas 2,1,3")).toMatchObject({
    code: 0,
    stderr: expect.not.stringContaining("warning")
  })
  const stderr = expect.stringContaining("this leaves 1 replica instead of 3. The replicas are a list of node IDs")
  expect(await run("cluster reassign payments --replicas 3")).toMatchObject({ code: 1, stderr })
  expect(await run("cluster reassign payments --replicas 3 --yes")).toMatchObject({ code: 0, stderr })
})

it("cluster remove-node names the node that is down, if it is asked to remove another one", async () => {
  await expect.poll(async () => (await run("cluster status")).stdout).toContain("Node 3, down")
  const stderr = expect.stringContaining("These other nodes are down: 3. Check that node 2 is the one to remove.")
  expect(await run("cluster remove-node 2")).toMatchObject({ code: 1, stderr })
})

it("cluster recover asks on a terminal before it splits a running cluster", async () => {
  const stderr = expect.stringMatching(/still accepts connections.*Continue\?.*was not made/s)
  expect(await declining("cluster", "recover", "--data-dir", site.dataDir(3), "--execute")).toMatchObject({
    code: 1,
    stderr
  })
  expect((await previewRecovery()).stdout).toContain("Removed nodes: 1, 2.")
})

it("cluster recover does not split a running cluster without a terminal", async () => {
  const stderr = expect.stringMatching(/still accepts connections.*add --yes/s)
  const recovery = await commandLine("cluster", "recover", "--data-dir", site.dataDir(3), "--execute")
  expect(recovery).toMatchObject({ code: 1, stderr })
  expect((await previewRecovery()).stdout).toContain("Removed nodes: 1, 2.")
})

it("cluster recover warns only while other nodes of the cluster are running", async () => {
  expect((await previewRecovery()).stderr).toContain("The peer port of nodes 1, 2 still accepts connections")
  await stopAll()
  expect(await previewRecovery()).toMatchObject({ code: 0, stderr: "" })
})
