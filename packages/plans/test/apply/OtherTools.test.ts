/** `apply` beside other tools that change the same cluster. */

import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { expect, test } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { fileWith } from "./Files.ts"

test("pruning keeps the state of Kafka Streams, Kafka Connect, MirrorMaker and Debezium", async () => {
  const kept = [
    "app-join-subscription-response-topic",
    "app-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000012-topic",
    "connect-cluster-offsets",
    "connect.configs",
    "mirrormaker2-cluster-status",
    "schema-changes.inventory",
    "schemahistory.shop"
  ]
  const pruned = ["connection-status", "subscription-topic"]
  await using broker = await startBroker({ topics: [...kept, ...pruned] })
  const { stdout } = await commandLine("apply", fileWith("topics: {}"), "--prune", "--dry-run", "-b", broker.bootstrap)
  expect(stdout.match(/(?<=^delete topic ).*/gm)).toEqual(pruned)
})

test("a reassignment in progress does not count as a higher replication factor", { timeout: 120_000 }, async () => {
  const [topic, file] = ["orders", fileWith("topics: { orders: { partitions: 1, replicationFactor: 1 } }")]
  await using cluster = await startCluster({ nodes: 3, apply: file, waitTimeout: "60 seconds" })
  const admin = cluster.adminClient
  const replicas = async () => (await admin.topic({ topic })).partitions[0]!.replicas
  for (let i = 0; i < 6; i++) await cluster.produce(topic, { value: "x".repeat(900_000) })
  await admin.alterConfigs({ kind: "broker", name: "", set: { "leader.replication.throttled.rate": 1024 } })
  await admin.reassign({ topic, replicas: (await replicas()).map((node) => (node === 1 ? 2 : 1)) })
  await expect.poll(replicas).toHaveLength(2)
  const apply = (word: string) => commandLine("apply", word, "-b", cluster.bootstrap)
  expect(await apply(file)).toEqual({ code: 0, stdout: "No changes.\n", stderr: "" })
  expect((await apply("--export")).stdout).toContain("replicationFactor: 1")
  expect(await replicas()).toHaveLength(2)
})

test("does not advise emptying the topics of a file that leaves them to other tools", async () => {
  await using broker = await startBroker({ apply: fileWith("topics: { orders: {} }") })
  const { stdout } = await commandLine("apply", fileWith("quotas: []"), "-b", broker.bootstrap)
  expect(stdout).toContain("To delete topics with all records, add the topics that you want to keep to the file")
})
