/** No broker lists the groups or transactions of a coordinator partition without a leader, so the commands say so. */
import { rmSync } from "node:fs"
import { startCluster } from "@chronik-effect/testkit/index.ts"
import { expect, it, onTestFinished } from "vitest"
import { temporaryDirectory } from "../../../../test/support/BrokerProcess.ts"
import { commandLine } from "../../../../test/support/CommandLine.ts"

const config = {
  "offsets.topic.num.partitions": "3",
  "offsets.topic.replication.factor": "1",
  "transaction.state.log.num.partitions": "3",
  "transaction.state.log.replication.factor": "1",
  "transaction.state.log.min.isr": "1"
}

it("backup fails for an unavailable coordinator, and transaction list warns", async () => {
  await using cluster = await startCluster({ nodes: 3, adminPort: 0, config, waitTimeout: "90 seconds" })
  const admin = cluster.adminClient
  const directory = temporaryDirectory()
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const run = (...words: Array<string>) => commandLine(...words, "-b", cluster.node(1).bootstrap, "--timeout", "90s")
  await admin.createTopic({ topic: "orders", replicationFactor: 3 })
  // These two calls create the coordinators' topics.
  await admin.resetGroup({ group: "readers", topics: [{ topic: "orders" }], to: "earliest" })
  expect((await run("transaction", "describe", "none")).stderr).toContain("TRANSACTIONAL_ID_NOT_FOUND")
  expect(await run("transaction", "list")).toEqual({ code: 0, stdout: "There are no transactional IDs.\n", stderr: "" })

  // A backup first waits for all coordinators, so it fails only for one that fails afterward.
  using gate = cluster.faults.on("ListGroups").hold()
  const backup = run("backup", directory, "--json")
  await gate.waitUntilHeld()
  await cluster.kill(3)
  const findings = [{ reason: { _tag: "coordinator-unavailable", listed: "transactions" } }]
  await expect.poll(() => admin.transactions(), { timeout: 60_000 }).toMatchObject({ findings })
  gate.open()
  expect(await backup).toMatchObject({ code: 1, stderr: expect.stringContaining('"groups-unlisted"') })

  expect(await run("transaction", "list")).toEqual({
    code: 0,
    stdout: "",
    stderr: expect.stringContaining("The list may lack transactions")
  })
})
