/** No broker lists the groups or transactions of a coordinator partition that is moving, or has no leader. */
import { rmSync } from "node:fs"
import { startCluster } from "@chronik-effect/testkit/index.ts"
import { Kafka, logLevel, Partitioners } from "kafkajs"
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
  const deletion = await run("topic", "delete", "orders", "--dry-run")
  expect((deletion.stdout + deletion.stderr).replaceAll(/\s+/g, " ")).toContain("__consumer_offsets has no leader")
})

it.for([
  { from: 3, to: 1 },
  { from: 1, to: 3 }
])("a list has each entry once if its coordinator moves from node $from to $to meanwhile", async ({ from, to }) => {
  const single = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" }
  await using cluster = await startCluster({ nodes: 3, adminPort: 0, config: single, waitTimeout: "90 seconds" })
  const admin = cluster.adminClient
  await admin.createTopic({ topic: "orders" })
  await admin.resetGroup({ group: "readers", topics: [{ topic: "orders" }], to: "earliest" })
  const producer = new Kafka({ brokers: [cluster.node(1).bootstrap], logLevel: logLevel.NOTHING }).producer({
    transactionalId: "writer",
    createPartitioner: Partitioners.DefaultPartitioner,
    retry: { retries: 100, maxRetryTime: 500 }
  })
  await producer.connect()
  await (await producer.transaction()).abort()
  await producer.disconnect()
  const moveTo = async (node: number) => {
    for (const topic of ["__consumer_offsets", "__transaction_state"]) {
      await admin.reassign({ topic, replicas: [node, 2, 4 - node] })
      const leader = async () => {
        await admin.electPreferred()
        return (await admin.topic({ topic })).partitions[0]!.leader
      }
      await expect.poll(leader).toBe(node)
    }
  }
  await moveTo(from)
  const run = (...words: Array<string>) => commandLine(...words, "-b", cluster.node(2).bootstrap, "--timeout", "90s")
  using groups = cluster.faults.on("ListGroups", { node: 2 }).hold()
  using transactions = cluster.faults.on("ListTransactions", { node: 2 }).hold()
  const lists = Promise.all([run("group", "list"), run("transaction", "list")])
  await Promise.all([groups.waitUntilHeld(), transactions.waitUntilHeld()])
  await moveTo(to)
  groups.open()
  transactions.open()
  expect((await lists).map(({ stdout }) => stdout.match(/^(readers|writer)\b/gm))).toEqual([["readers"], ["writer"]])
})
