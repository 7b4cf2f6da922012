/** Plans, and the checks of a creation, a write and a reset, need no permission beyond that of the operation, and cause no denial. */
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { type Broker, startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { expect, it, vi } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { prepare } from "../../src/engine/Engine.ts"
import { KINDS } from "../../src/kinds/Kinds.ts"
import { fileWith } from "../apply/Files.ts"

const SECURED = {
  adminPort: 0,
  logLevel: "info",
  users: { root: "secret", alice: "secret" },
  config: { "authorizer.class.name": "standard", "super.users": "User:root", "audit.log.enable": true }
} as const

const describing = (resourceType: "topic" | "group", resourceName: string) =>
  ({ principal: "User:alice", operation: "describe", resourceType, resourceName }) as const

/** Works as the command line does. The admin API gives a plan only to a user who may make the change. */
function asAlice<A, E>({ bootstrap }: Broker, use: (client: KafkaClient) => Effect.Effect<A, E>): Promise<A> {
  const client = makeKafkaClient({ bootstrap, login: { user: "alice", password: "secret" } })
  return Effect.runPromise(Effect.scoped(Effect.flatMap(client, use)))
}

it("checks what a user with the least permissions may see", async () => {
  const lines: Array<string> = []
  using _log = vi.spyOn(console, "error").mockImplementation((...words) => void lines.push(words.join(" ")))
  await using broker = await startBroker({ ...SECURED, schemaRegistry: true })
  const allow = { principal: "User:alice", resourceName: "*" }
  await broker.adminClient.createAcls({
    acls: [
      ...(["create", "write", "read"] as const).map((operation) => ({
        ...allow,
        resourceType: "topic" as const,
        operation
      })),
      { ...allow, resourceType: "group", operation: "read" }
    ]
  })
  const alice = connectAdmin({ address: broker.admin!, user: "alice", password: "secret" })
  const topic = "orders"
  const created = await alice.createTopic({ topic, partitions: 3, configs: { "local.retention.ms": "1d" } })
  expect(created.findings).toMatchObject([{ level: "unknown", reason: { check: { _tag: "topic-defaults", topic } } }])

  const denials = () => lines.filter((line) => /denied/i.test(line))
  const before = denials().length
  const write = async (record: { readonly value: string | null; readonly createTimeMs?: number }) =>
    (await alice.produce({ topic, records: [{ key: "k", ...record }] }))[0]!.findings
  expect(await write({ value: "a" })).toBeUndefined()
  // The topic may be compacted, and may have the default retention.
  await write({ value: null })
  const rows = await Array.fromAsync(alice.records({ topic }))
  expect(rows.flatMap(({ value, partition }) => (value === null ? partition : [])).sort()).toEqual([0, 1, 2])
  await expect(write({ value: "a", createTimeMs: 1 })).rejects.toThrow("an unknown time (7 days by default)")
  expect(await write({ value: "a", createTimeMs: Date.now() - 86_400_000 })).toMatchObject([
    { level: "unknown", reason: { check: { _tag: "retention" } } }
  ])
  const login = ["-b", broker.bootstrap, "--user", "alice", "--password-file", fileWith("secret")]
  expect(await commandLine("produce", topic, "-k", "k", "--file", fileWith("a\n"), ...login)).toMatchObject({
    code: 0,
    stderr: "1 record written to orders.\n"
  })
  const [move] = await alice.resetGroup({ group: "fresh", topics: [{ topic }], to: "latest" })
  expect(move!.findings).toMatchObject([{ reason: { _tag: "group-created", group: "fresh" } }])
  expect(denials().slice(before)).toEqual([])

  await commandLine("topic", "describe", topic, ...login)
  await expect.poll(() => denials().length).toBeGreaterThan(before)
})

it("a user who may describe a topic, but not delete it, sees that in the plan and causes no denial", async () => {
  const lines: Array<string> = []
  using _log = vi.spyOn(console, "error").mockImplementation((...words) => void lines.push(words.join(" ")))
  await using broker = await startBroker({ ...SECURED, topics: ["orders"] })
  // The plan also looks for the topic's waiting jobs.
  await broker.adminClient.createAcls({
    acls: ["orders", waitTopicOf("orders")].map((name) => describing("topic", name))
  })
  const { plan } = await asAlice(broker, (client) =>
    prepare(KINDS.deleteTopic, client, { call: "deleteTopic", topic: "orders" })
  )
  expect(plan.findings.filter(({ level }) => level === "notice")).toMatchObject([
    { reason: { _tag: "not-permitted" }, message: expect.stringContaining("TOPIC_AUTHORIZATION_FAILED") }
  ])
  expect(plan.warnings).toEqual([])
  expect((await broker.adminClient.topic({ topic: "orders" })).partitions).toHaveLength(1)

  // The log keeps its order, so a denial of the plan would come before this one.
  await asAlice(broker, (client) => Effect.ignore(client.metadata(["hidden"])))
  const denials = () => lines.filter((line) => /denied/i.test(line))
  await expect.poll(() => denials().join()).toContain("hidden")
  expect(denials().filter((line) => !line.includes("hidden"))).toEqual([])
})

it("the records that a share group holds are unknown to a user who may not see the topic's configs", async () => {
  const [topic, group] = ["jobs", "workers"]
  await using broker = await startBroker({ ...SECURED, logLevel: "none", topics: [topic] })
  await broker.adminClient.resetGroup({ group, topics: [{ topic }], to: "earliest", share: true })
  await broker.adminClient.createAcls({ acls: [describing("topic", topic), describing("group", group)] })
  const { plan } = await asAlice(broker, (client) => prepare(KINDS.deleteGroup, client, { call: "deleteGroup", group }))
  expect(plan.unknowns).toContainEqual(
    expect.stringMatching(/expired records of jobs stay only for this group.*"describe-configs"/)
  )
})
