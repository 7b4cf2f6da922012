/** The checks of a creation, a write and a reset need no permission beyond that of the operation, and cause no denial. */
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, it, vi } from "vitest"
import { commandLine } from "../../../cli/test/commands/CommandLine.ts"
import { fileWith } from "../apply/Files.ts"

it("checks what a user with the least permissions may see", async () => {
  const lines: Array<string> = []
  using _log = vi.spyOn(console, "error").mockImplementation((...words) => void lines.push(words.join(" ")))
  await using broker = await startBroker({
    adminPort: 0,
    logLevel: "info",
    schemaRegistry: true,
    users: { root: "secret", alice: "secret" },
    config: { "authorizer.class.name": "standard", "super.users": "User:root", "audit.log.enable": true }
  })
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
  expect(await write({ value: null })).toMatchObject([{ reason: { _tag: "key-partitioner", isTombstone: true } }])
  expect(await write({ value: "a", createTimeMs: 1 })).toMatchObject([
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
