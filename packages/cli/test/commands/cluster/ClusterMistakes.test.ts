/** Ordinary mistakes of an operator, made with the command line against a real cluster of three nodes. */
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { startCluster } from "@chronik-effect/server/Cluster.ts"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import type { RunningNode } from "@chronik-effect/server/config/StartReport.ts"
import { afterAll, beforeAll, expect, it, vi } from "vitest"
import { freePort } from "../../../../../test/support/BrokerProcess.ts"
import { commandLine } from "../../../../../test/support/CommandLine.ts"
import { declining } from "../Declining.ts"

const root = mkdtempSync(join(tmpdir(), "mistakes-"))
let running: Array<RunningNode> = []
const run = (line: string) => commandLine(...line.split(" "), "-b", running[0]!.bootstrap)
const previewRecovery = () => commandLine("cluster", "recover", "--data-dir", join(root, "3"))
const stopAll = () => Promise.all(running.splice(0).map((node) => node.close()))

beforeAll(async () => {
  const peers = await Promise.all([1, 2, 3].map(async (node) => ({ node, host: "127.0.0.1", port: await freePort() })))
  const shared = { ...defaultNodeConfig, kafkaPort: 0, admin: "off", logLevel: "none", peers } as const
  running = await Promise.all(
    peers.map(({ node }) => startCluster({ ...shared, nodeId: node, dataDir: join(root, String(node)) }))
  )
  await vi.waitUntil(async () => (await run("cluster status")).code === 0, { timeout: 60_000 })
  await run("topic create orders payments --replication-factor 3")
  await running.pop()!.close()
})
afterAll(async () => {
  await stopAll()
  rmSync(root, { recursive: true })
})

it("cluster reassign warns if --replicas lowers the replication factor", async () => {
  expect(await run("cluster reassign payments --replicas 2,1,3")).toMatchObject({
    code: 0,
    stderr: expect.not.stringContaining("warning")
  })
  const stderr = expect.stringContaining("this leaves 1 replica instead of 3. The replicas are a list of node IDs")
  expect(await run("cluster reassign payments --replicas 3")).toMatchObject({ code: 0, stderr })
})

it("cluster remove-node names the node that is down, if it is asked to remove another one", async () => {
  await expect.poll(async () => (await run("cluster status")).stdout).toContain("Node 3, down")
  const stderr = expect.stringContaining("These other nodes are down: 3. Check that node 2 is the one to remove.")
  expect(await run("cluster remove-node 2")).toMatchObject({ code: 1, stderr })
})

it("cluster recover asks on a terminal before it splits a running cluster", async () => {
  const stderr = expect.stringMatching(/still accepts connections.*Continue\?.*was not made/s)
  expect(await declining("cluster", "recover", "--data-dir", join(root, "3"), "--execute")).toMatchObject({
    code: 1,
    stderr
  })
  expect((await previewRecovery()).stdout).toContain("Removed nodes: 1, 2.")
})

it("cluster recover warns only while other nodes of the cluster are running", async () => {
  expect((await previewRecovery()).stderr).toContain("The peer port of nodes 1, 2 still accepts connections")
  await stopAll()
  expect(await previewRecovery()).toMatchObject({ code: 0, stderr: "" })
})
