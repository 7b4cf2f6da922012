/** Plans across the nodes of a cluster, and the log lines of calls with and without a plan. */

import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { expect, it, vi } from "vitest"
import { freePort } from "../../../../test/support/BrokerProcess.ts"
import { IN_TIME } from "../../../../test/support/Time.ts"

const topic = "orders"

it("logs a likely mistake of a direct call, and names the topic of a plan in the audit log", async () => {
  const lines: Array<string> = []
  using _log = vi.spyOn(console, "error").mockImplementation((...words) => void lines.push(words.join(" ")))
  await using broker = await startBroker({
    topics: [topic, "unused"],
    logLevel: "info",
    config: { "audit.log.enable": true }
  })
  const admin = broker.adminClient
  await admin.produce({ topic, records: [{ value: "a" }] })
  await admin.deleteTopic({ topic: "unused" })
  await expect(admin.addPartitions({ topic, partitions: 1 })).rejects.toThrow("INVALID_PARTITIONS")
  expect(await admin.alterConfigs({ kind: "topic", name: topic, set: { "retention.ms": 30 } })).toBeUndefined()
  await admin.applyPlan({ ...(await admin.plan({ call: "deleteTopic", topic })), yes: true })
  await expect.poll(() => lines.join(), IN_TIME).toContain("DeleteTopics orders: done")
  expect(lines.filter((line) => line.includes("may be a mistake"))).toEqual([
    expect.stringMatching(/alterConfigs.*only 30 milliseconds/)
  ])
})

it("applies a plan on another node, and deletes a topic whose leader is down", { timeout: 120_000 }, async () => {
  const topics = [{ name: topic, partitions: 3, replicationFactor: 1 }]
  await using cluster = await startCluster({ nodes: 3, adminPort: 0, topics, waitTimeout: "60 seconds" })
  const adminAt = (id: number) => connectAdmin({ address: cluster.node(id).admin! })
  const [first, second] = [adminAt(1), adminAt(2)]
  await first.produce({
    topic,
    records: [0, 1, 2].map((partition) => ({ partition, value: "a", createTimeMs: Date.now() - 7_200_000 }))
  })
  const plan = await first.plan({ call: "alterConfigs", kind: "broker", name: "", set: { "log.retention.ms": "1h" } })
  expect([plan.effects.at(-1), plan.unknowns]).toMatchObject([{ topic, count: 3 }, []])
  expect((await second.applyPlan({ ...plan, yes: true })).repeated).toBe(false)
  await expect(first.applyPlan({ ...plan, yes: true })).rejects.toMatchObject({ code: "STALE_PLAN" })
  await cluster.kill(3)
  const deletion = await first.plan({ call: "deleteTopic", topic })
  expect(deletion.unknowns).toContainEqual(expect.stringContaining("Could not check the records of orders"))
  await second.applyPlan({ ...deletion, yes: true })
  await expect(second.plan({ call: "deleteTopic", topic })).rejects.toMatchObject({ _tag: "NotFound" })
})

it("warns the program that makes a direct call, and tells a user no names", async () => {
  using warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {})
  await using broker = await startBroker({
    topics: ["a", "b", "c", "unused"],
    adminPort: 0,
    config: {
      listeners: `PLAINTEXT://127.0.0.1:${await freePort()},SASL_PLAINTEXT://127.0.0.1:${await freePort()}`,
      "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "super.users": "User:alice"
    }
  })
  const [address, login] = [broker.admin!, { user: "alice", password: "secret" }]
  await broker.adminClient.setPassword(login)
  await broker.adminClient.deleteTopic({ topic: "unused" })
  const clients = { a: broker.adminClient, b: connectAdmin({ address }), c: connectAdmin({ address, ...login }) }
  for (const [name, admin] of Object.entries(clients))
    expect(await admin.alterConfigs({ kind: "topic", name, set: { "retention.ms": 30 } })).toBeUndefined()
  expect(warn.mock.calls.flat().filter((text) => String(text).includes("may be a mistake"))).toEqual(
    ["only 30 milliseconds", "only 30 milliseconds", "mistake. The node's log"].map((text) =>
      expect.stringContaining(text)
    )
  )
})

it("hides the observation of a direct call from the kit's request log and faults", { timeout: 120_000 }, async () => {
  using warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {})
  await using cluster = await startCluster({ topics: [{ name: topic, partitions: 3 }], waitTimeout: "60 seconds" })
  await cluster.produce(
    topic,
    [0, 1, 2].map((partition) => ({ partition, value: "a" }))
  )
  cluster.faults.on("ListOffsets").error("TOPIC_AUTHORIZATION_FAILED")
  const { effects } = await cluster.adminClient.plan({ call: "deleteTopic", topic })
  await cluster.adminClient.deleteTopic({ topic })
  expect([effects[0]?.count, cluster.requests()]).toEqual([3, []])
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("deleteTopic may be a mistake"))
  cluster.faults.clear()
})

it("does not rewind a group again after a restart", async () => {
  await using broker = await startBroker({ topics: [topic] })
  const [admin, scope] = [broker.adminClient, { group: "billing", topics: [{ topic }] }]
  await broker.produce(topic, { value: "a" })
  await admin.resetGroup({ ...scope, to: "latest" })
  const plan = await admin.plan({ call: "resetGroup", ...scope, to: "earliest" })
  await admin.applyPlan({ ...plan, yes: true })
  await admin.resetGroup({ ...scope, to: "latest" })
  await broker.restart()
  await expect(admin.applyPlan({ ...plan, yes: true })).rejects.toMatchObject({
    code: "STALE_PLAN",
    message: expect.stringContaining("before a restart")
  })
})
