/** One file for a standalone node, `cluster dev` and production. */
import { relative } from "node:path"
import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { expect, onTestFinished, test } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { DevCluster } from "../../../../test/support/cluster/DevCluster.ts"
import { fileWith } from "./Files.ts"

const ORDERS = "topics:\n  orders: { replicationFactor: 3, configs: { min.insync.replicas: 2 } }\n"

const exportOf = async ({ bootstrap }: { bootstrap: string }) =>
  (await commandLine("apply", "--export", "-b", bootstrap)).stdout

test("a standalone node gets one replica with a notice, and no entrance undoes another", async () => {
  await using broker = await startBroker({ topics: [{ name: "old", config: { "min.insync.replicas": "2" } }] })
  const file = fileWith(`${ORDERS}  old: { configs: { min.insync.replicas: 2 } }`)
  const apply = ({ bootstrap }: { bootstrap: string }, ...words: Array<string>) =>
    commandLine("apply", file, ...words, "-b", bootstrap)
  expect(JSON.parse((await apply(broker, "--json")).stdout)).toMatchObject({
    changes: [{ text: "create topic orders (1 replica, min.insync.replicas=1)" }],
    findings: [{ level: "notice", line: 2, reason: { _tag: "replicas-lowered", nodes: 1 } }]
  })
  expect((await commandLine("produce", "orders", "--file", fileWith("a"), "-b", broker.bootstrap)).code).toBe(0)
  expect(await apply(broker, "--prune")).toMatchObject({
    stdout: "No changes.\n",
    stderr: expect.stringContaining("lowered to 1")
  })
  await using fork = await broker.fork({ apply: file })
  expect(await exportOf(fork)).toBe(await exportOf(broker))
})

test.each([
  { stored: "2", written: 3, kept: 2 },
  { stored: "3", written: 2, kept: 2 }
])("a standalone node changes min.insync.replicas only toward the file's value: %j", async (values) => {
  await using broker = await startBroker({
    topics: [{ name: "old", config: { "min.insync.replicas": values.stored } }]
  })
  const file = fileWith(`topics: { old: { configs: { min.insync.replicas: ${values.written} } } }`)
  expect((await commandLine("apply", file, "--yes", "-b", broker.bootstrap)).code).toBe(0)
  expect(await exportOf(broker)).toContain(`min.insync.replicas: ${values.kept}`)
})

test("a cluster never gets fewer replicas, also while a node is down", async () => {
  await using cluster = await startCluster({ nodes: 3, waitTimeout: "60 seconds" })
  await cluster.kill(3)
  const apply = (text: string, ...words: Array<string>) =>
    commandLine("apply", fileWith(text), ...words, "-b", cluster.bootstrap)
  expect(await apply(ORDERS)).toMatchObject({ code: 0, stderr: expect.not.stringContaining("lowered") })
  expect(await exportOf(cluster)).toMatch(/replicationFactor: 3\s+configs:\s+min.insync.replicas: 2/)
  expect((await apply(ORDERS)).stdout).toBe("No changes.\n")
  expect(await apply("topics: { wide: { replicationFactor: 4 } }")).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("INVALID_REPLICATION_FACTOR")
  })
})

test("cluster dev applies the file of CHRONIK_APPLY before it is ready, and the command agrees", async () => {
  const access = `users: { shop: { passwordEnv: CHRONIK_SHOP } }
acls: [{ principal: shop, topic: orders, operations: read }]`
  const file = relative(process.cwd(), fileWith(ORDERS + access))
  const env = { CHRONIK_APPLY: file, CHRONIK_SHOP: "secret", CHRONIK_EPHEMERAL: "true" }
  const cluster = await DevCluster.start({ nodes: 2, env })
  onTestFinished(() => cluster.dispose())
  expect(await exportOf(cluster)).toMatch(/replicationFactor: 2\s+configs:\s+min.insync.replicas: 2.*shop/s)
  expect(cluster.shown).toMatch(/no effect on the nodes.*CHRONIK_EPHEMERAL.*lowered to 2.*ACLs are skipped/s)
  expect((await cluster.run("apply", fileWith(ORDERS))).stdout).toMatch(/^No changes\.\n/)
})

test.each([
  ["topics: { a: { partitons: 1 } }", /kafka.yaml:1: The key "partitons" is unknown/],
  ["topics: { a: { configs: { min.compaction.lag.ms: 2d, max.compaction.lag.ms: 1d } } }", /yaml:1: .*INVALID_CONFIG/]
])("cluster dev --apply stops at the mistake in %s", async (text, reason) => {
  await expect(DevCluster.start({ nodes: 1, flags: ["--apply", fileWith(text)] })).rejects.toThrow(reason)
})
