/** What `apply` says about the part of a cluster that its file does not list, and how that part is pruned. */
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, test } from "vitest"
import { freePort } from "../../../../test/support/BrokerProcess.ts"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { fileWith, manyTopics } from "./Files.ts"

const BEFORE = `topics: { orders: { configs: { retention.ms: 1h } }, scratch: {}, app-changelog: {} }
users: { contractor: { passwordFile: p } }
acls:
  - { principal: shop, topic: orders, operations: read }
  - { principal: contractor, topic: orders, operations: read }
quotas: [{ clientId: batch, limits: { producer_byte_rate: 1MB } }]`

const AFTER = `topics: { orders: {} }
acls: [{ principal: shop, topic: orders, operations: read }]
quotas: []`

interface Printed {
  readonly changes: ReadonlyArray<{ readonly text: string }>
  readonly extras: ReadonlyArray<{ readonly section: string; readonly text: string; readonly kept: unknown }>
  readonly unknowns: ReadonlyArray<string>
  readonly findings: ReadonlyArray<{ readonly level: string; readonly reason: object; readonly message: string }>
}

async function jsonOf(...words: Array<string>): Promise<Printed> {
  const { code, stdout, stderr } = await commandLine("apply", ...words, "--json")
  expect(code, stderr).toBe(0)
  return JSON.parse(stdout)
}

/** Anonymous clients of the first listener are super users. */
async function startSecured(text: string) {
  const plain = `127.0.0.1:${await freePort()}`
  const sasl = `127.0.0.1:${await freePort()}`
  const broker = await startBroker({
    config: {
      listeners: `PLAINTEXT://${plain},SASL_PLAINTEXT://${sasl}`,
      "authorizer.class.name": "standard",
      "allow.everyone.if.no.acl.found": "false",
      "super.users": "User:ANONYMOUS"
    },
    apply: fileWith(text, { p: "secret" })
  })
  return { plain, sasl, [Symbol.asyncDispose]: broker.close }
}

test("every run lists what has left the file, and each named way removes only its part", async () => {
  await using broker = await startSecured(BEFORE)
  const words = [fileWith(AFTER), "-b", broker.plain]
  for (const flags of [[], ["--dry-run"]]) {
    expect(await commandLine("apply", ...words, ...flags)).toEqual({
      code: 0,
      stderr: "",
      stdout: `No changes.
The cluster has 1 topic that the file does not list. To delete it with all records, run apply with --prune-only topics:
  scratch
The cluster has 1 topic that the file does not list. Pruning keeps it, but "topic delete" can remove it:
  app-changelog (its name marks it as internal)
The cluster has 1 topic config that the file does not list. To remove it, run apply with --prune-only configs:
  retention.ms=3600000 of topic orders
The cluster has 1 user that the file does not list. To remove it, add "users: {}" to the file, and run apply with --prune-only users:
  contractor
The cluster has 1 ACL that the file does not list. To remove it, run apply with --prune-only acls:
  allow User:contractor read on topic orders
The cluster has 1 quota that the file does not list. To remove it, run apply with --prune-only quotas:
  producer_byte_rate=1048576 of client ID batch
`
    })
    expect(await jsonOf(...words, ...flags)).toMatchObject({
      changes: [],
      warnings: [],
      unknowns: [],
      extras: [
        { reason: { _tag: "unlisted-topic", topic: "app-changelog" }, kept: { _tag: "internal-name" } },
        { reason: { _tag: "unlisted-topic", topic: "scratch" }, kept: null },
        { reason: { _tag: "unlisted-config", topic: "orders", config: "retention.ms", value: "3600000" }, kept: null },
        { reason: { _tag: "unlisted-user", user: "contractor" }, kept: { _tag: "section-absent" } },
        { reason: { _tag: "unlisted-acl", principal: "User:contractor", operation: "read" }, kept: null },
        { reason: { _tag: "unlisted-quota", entity: { "client-id": "batch" }, value: 1_048_576 }, kept: null }
      ]
    })
  }
  const complete = [fileWith(`${AFTER}\nusers: {}`), "-b", broker.plain]
  for (const [section, change] of [
    ["acls", "delete ACL (allow User:contractor read on topic orders)"],
    ["configs", "configure topic orders (retention.ms from 3600000 to the default)"],
    ["users", "delete user contractor"],
    ["topics", "delete topic scratch"],
    ["quotas", "delete quota producer_byte_rate=1048576 of client ID batch"]
  ] as const) {
    const unconfirmed = await commandLine("apply", ...complete, "--prune-only", section)
    expect(unconfirmed).toMatchObject({ code: 1, stderr: expect.stringContaining("add --yes") })
    const { changes, extras } = await jsonOf(...complete, "--prune-only", section, "--yes")
    expect(changes.map(({ text }) => text)).toEqual([change])
    expect(extras).toEqual((await jsonOf(...complete)).extras)
  }
  expect((await jsonOf(...complete)).extras).toMatchObject([{ text: "app-changelog" }])
})

test("the flags that select what is pruned", async () => {
  await using broker = await startSecured(BEFORE)
  const words = [fileWith(AFTER), "--dry-run", "-b", broker.plain]
  const pruned = async (...flags: Array<string>) =>
    (await jsonOf(...flags, ...words)).changes.map(({ text }) => text.split(" ", 2).join(" "))
  expect(await pruned("--prune")).toEqual(["configure topic", "delete topic", "delete quota", "delete ACL"])
  expect(await pruned("--prune", "--prune-only", "acls")).toEqual(["delete ACL"])
  expect(await pruned("--prune-only", "acls,quotas", "--prune-only=configs")).toHaveLength(3)
  for (const [section, message] of [
    ["users", 'add "users: {}"'],
    ["acl", 'Did you mean "acls"?'],
    ["", "must be one of"]
  ] as const) {
    const rejected = await commandLine("apply", ...words, "--prune-only", section)
    expect(rejected).toMatchObject({ code: 2, stderr: expect.stringContaining(message) })
  }
})

test("pruning keeps the configs of a protected topic that the file lists", async () => {
  const config = { "retention.ms": "-1" }
  await using broker = await startBroker({ topics: ["orders", "dlq.mail"].map((name) => ({ name, config })) })
  const file = fileWith("topics: { orders: {}, dlq.mail: {} }")
  expect(await jsonOf(file, "--prune", "--yes", "-b", broker.bootstrap)).toMatchObject({
    changes: [{ text: "configure topic orders (retention.ms from -1 to the default)" }],
    extras: [{ reason: { _tag: "unlisted-config", topic: "dlq.mail" }, kept: { _tag: "dead-letter-topic" } }]
  })
})

test("pruning leaves the config that keeps a queue's jobs, and a file can change it", async () => {
  await using broker = await startBroker({ topics: [{ name: "jobs", config: { "retention.unfinished": "keep" } }] })
  const prune = (topic: string) =>
    jsonOf(fileWith(`topics: { jobs: ${topic} }`), "--prune", "--yes", "-b", broker.bootstrap)
  expect(await prune("{}")).toMatchObject({ changes: [], extras: [] })
  expect(await prune("{ configs: { retention.unfinished: expire } }")).toMatchObject({
    changes: [{ text: "configure topic jobs (retention.unfinished from keep to expire)" }]
  })
})

test("a long list is bounded in the text, shows a grant of everything first, and is complete in JSON", async () => {
  const narrow = Array.from({ length: 30 }, (_, i) => `  - { principal: a, topic: topic-${i}, operations: read }\n`)
  const broad = '  - { principal: z, group: "*", operations: all }'
  await using broker = await startSecured(`${manyTopics(30, "")}acls:\n${narrow.join("")}${broad}`)
  const words = [fileWith("quotas: []"), "-b", broker.plain]
  const { stdout } = await commandLine("apply", ...words)
  expect(stdout.trim().split("\n")).toHaveLength(25)
  expect(stdout).toMatch(/31 ACLs .*"acls: \[\]".*\n {2}allow User:z all on group \*\n(.*\n){9} {2}and 21 more/)
  expect((await jsonOf(...words)).extras).toHaveLength(61)
})

test("a cluster that matches has no extras, whatever internal topics it has", async () => {
  await using broker = await startBroker({ topics: ["orders", "_schemas", "queue.wait.mail-1"] })
  await commandLine("group", "reset", "g", "--topic", "orders", "--to-earliest", "--execute", "-b", broker.bootstrap)
  expect((await commandLine("topic", "list", "--internal", "-b", broker.bootstrap)).stdout).toContain("__consumer")
  const words = ["apply", fileWith("topics: { orders: {}, __consumer_offsets: {} }"), "-b", broker.bootstrap]
  expect(await commandLine(...words)).toEqual({ code: 0, stdout: "No changes.\n", stderr: "" })
})

test("what the caller may not list is unknown, and the run succeeds", async () => {
  await using broker = await startSecured(`topics: { secret: {} }
users: { team: { passwordFile: p }, auditor: { passwordFile: p } }
acls:
  - { principal: team, topic: team-*, operations: all }
  - { principal: auditor, topic: "*", operations: all }
  - { principal: auditor, cluster: true, operations: all }
  - { principal: auditor, topic: sec*, operations: describe, deny: true }`)
  const runAs = (user: string) =>
    jsonOf(fileWith("topics: { team-a: {} }"), "-b", broker.sasl, "--user", user, "--password-file", fileWith("secret"))
  const { changes, extras, findings, unknowns } = await runAs("team")
  expect([changes.length, extras]).toEqual([1, []])
  const cause = { error: "CLUSTER_AUTHORIZATION_FAILED" }
  expect(findings).toMatchObject([
    { level: "unknown", reason: { _tag: "topics-hidden" } },
    ...["acls", "users", "quotas"].map((section) => ({ reason: { _tag: "section-not-listed", section, cause } }))
  ])
  expect(unknowns).toEqual(findings.map(({ message }) => message))
  expect((await runAs("auditor")).findings).toMatchObject([{ reason: { _tag: "topics-hidden" } }])
})

test("a section that the run does not need may keep failing", async () => {
  await using broker = await startBroker()
  broker.faults.on("DescribeClientQuotas").error("REQUEST_TIMED_OUT")
  expect(await jsonOf(fileWith("topics: { a: {} }"), "-b", broker.bootstrap)).toMatchObject({
    changes: [{ text: "create topic a" }],
    findings: [{ level: "unknown", reason: { _tag: "section-not-listed", section: "quotas" } }]
  })
})
