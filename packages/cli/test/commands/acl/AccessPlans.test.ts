/** The plans for ACLs, users, quotas and tokens, through the commands and the admin API. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import type { AdminApi } from "@chronik-effect/admin/api/AdminApi.ts"
import { openClients } from "@chronik-effect/admin/NodeClient.ts"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { afterEach, beforeEach, expect, it, onTestFinished } from "vitest"
import { commandLine, type Printed } from "../../../../../test/support/CommandLine.ts"

const READ = { principal: "User:bob", operation: "read", resourceType: "topic", resourceName: "orders" } as const
const ALTER = { ...READ, operation: "alter", resourceType: "cluster", resourceName: "kafka-cluster" } as const
const STALE = { code: "STALE_PLAN" }

let broker: EmbeddedBroker
let admin: AdminApi
let directory: string
const run = (user: string, line: string, ...more: ReadonlyArray<string>): Promise<Printed> =>
  commandLine(
    ...line.split(" "),
    ...more,
    "--user",
    user,
    "--password-file",
    join(directory, "old"),
    "-b",
    broker.bootstrap
  )

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "access-plans-"))
  for (const password of ["old", "new"]) writeFileSync(join(directory, password), password)
  const config = {
    "authorizer.class.name": "standard",
    listeners: "SASL_PLAINTEXT://127.0.0.1:0",
    "sasl.enabled.mechanisms": MECHANISMS.join(),
    "super.users": "User:root",
    "allow.everyone.if.no.acl.found": true,
    "delegation.token.secret.key": "the-key-of-all-tokens"
  }
  broker = await startEmbedded({ config, adminPort: 0 })
  admin = broker.adminClient
  for (const user of ["root", "alice"]) await admin.setPassword({ user, password: "old", iterations: 4_096 })
})
afterEach(async () => {
  await broker.close()
  rmSync(directory, { recursive: true })
})

it("warns about the first and the last ACL of an open resource, and about no other", async () => {
  expect((await run("root", "acl add bob read --topic ord*")).stderr).toContain("first ACL for topic ord*")
  expect((await run("root", "acl add bob read --topic orders")).stderr).not.toContain("warning")
  expect((await run("root", "acl remove bob --topic orders")).stderr).toBe(
    'User:bob will lose the ACL that allows "read" on topic orders. Another ACL allows this access.\n'
  )
  expect((await run("root", "acl remove bob")).stderr).toContain("all users will have full access")
  expect((await run("root", "acl add * read --topic orders --deny")).stderr).toContain("only super users will keep")
})

it.each(["rebalance", "transfer-leadership 1"])(
  "the dry run of cluster %s warns about a missing permission",
  async (line) => {
    await admin.createAcls({ acls: [{ ...ALTER, principal: "User:alice", operation: "describe" }] })
    const denied = { code: 0, stderr: expect.stringMatching(/not make it.*CLUSTER_AUTHORIZATION_FAILED/) }
    expect(await run("alice", `cluster ${line} --dry-run`)).toMatchObject(denied)
  }
)

it("the dry run of a transfer fails on a standalone node, as the real run does", async () => {
  const rejected = { code: 1, stderr: expect.stringContaining("it is not part of a cluster") }
  for (const more of [["--dry-run"], []])
    expect(await run("root", "cluster transfer-leadership 1", ...more)).toMatchObject(rejected)
})

it("warns users who would lock themselves out", async () => {
  const locksOut = async (user: string, line: string) =>
    (await run(user, `acl ${line} --cluster --dry-run`)).stderr.includes(`You (User:${user}) will lose "alter"`)
  expect(await locksOut("alice", "add bob all")).toBe(true)
  expect(await locksOut("alice", "add alice all")).toBe(false)
  expect(await locksOut("root", "add bob all")).toBe(false)
  await admin.createAcls({ acls: [ALTER, { ...ALTER, principal: "User:alice" }] })
  expect(await locksOut("alice", "remove alice")).toBe(true)
  expect(await locksOut("alice", "remove bob")).toBe(false)
  expect(await locksOut("alice", "add * all --deny --host 127.0.0.1")).toBe(true)
  const clients = openClients()
  onTestFinished(() => clients.close())
  const alice = clients.connect({ address: broker.admin!, user: "alice", password: "old" })
  const { warnings } = await alice.plan({ call: "deleteAcls", acls: [{ ...ALTER, principal: "User:alice" }] })
  expect(warnings).toEqual([expect.stringContaining("You (User:alice) will lose")])
})

it("a user who may not list ACLs can still add and remove them", async () => {
  await run("root", "acl add alice alter --cluster")
  await run("root", "acl add alice describe --cluster --deny")
  const result = {
    code: 0,
    stdout: expect.stringContaining("User:bob"),
    stderr: expect.stringContaining("Could not check")
  }
  expect(await run("alice", "acl add bob read --topic orders")).toEqual(result)
  expect(await run("alice", "acl remove bob")).toEqual(result)
})

it("a plan for ACLs is stale only if its consequences change", async () => {
  const other = { ...READ, principal: "User:carol" }
  await admin.createAcls({ acls: [READ, other] })
  expect((await admin.plan({ call: "createAcls", acls: [READ] })).effects).toEqual([])
  const first = await admin.plan({ call: "deleteAcls", acls: [READ] })
  const second = await admin.plan({ call: "deleteAcls", acls: [other] })
  await admin.createAcls({ acls: [{ ...READ, resourceName: "unrelated" }] })
  expect((await admin.applyPlan(first)).result).toMatchObject([READ])
  await expect(admin.applyPlan(second)).rejects.toMatchObject(STALE)
})

it("users can remove themselves completely, with a warning", async () => {
  const stderr = expect.stringContaining("You are authenticated as alice")
  expect(await run("alice", "user remove alice --yes")).toMatchObject({ code: 0, stderr })
  expect(await admin.users()).toMatchObject([{ user: "root" }])
  expect((await admin.plan({ call: "deleteUser", user: "root" })).warnings.join()).toContain("the last user")
})

const MECHANISMS = ["SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN"]

it.each(MECHANISMS)("users who use %s can change their own password for every mechanism", async (own) => {
  const as = (mechanism: string, password: string, ...words: ReadonlyArray<string>) => {
    const file = join(directory, "client.properties")
    const jaas = `sasl.jaas.config=M required username="alice" password="${password}";`
    writeFileSync(file, `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=${mechanism}\n${jaas}`)
    return commandLine("user", ...words, "--command-config", file, "-b", broker.bootstrap)
  }
  expect(await as(own, "old", "passwd", "alice", "--new-password-file", join(directory, "new"))).toMatchObject({
    code: 0
  })
  for (const mechanism of MECHANISMS) expect(await as(mechanism, "new", "list")).toMatchObject({ code: 0 })
})

it("a plan holds no password", async () => {
  const change = { call: "setPassword", user: "alice", password: "hunter2" } as const
  const plan = await admin.plan(change)
  expect(JSON.stringify(plan)).not.toContain("hunter2")
  await expect(admin.applyPlan(plan)).rejects.toThrow("The password is empty")
  await admin.applyPlan({ ...(await admin.plan(change)), change })
  expect((await run("alice", "user list")).stderr).toContain("Authentication")
})

it("a plan shows a lowered quota, and is stale after another change", async () => {
  const entity = { user: "alice" }
  await admin.alterQuotas({ entity, set: { producer_byte_rate: 5_000 } })
  const plan = await admin.plan({ call: "alterQuotas", entity, set: { producer_byte_rate: 10 } })
  expect(plan).toMatchObject({
    effects: [{ from: 5_000, to: 10 }],
    warnings: [expect.stringContaining("only 10 bytes")]
  })
  await admin.alterQuotas({ entity, reset: ["producer_byte_rate"] })
  await expect(admin.applyPlan({ ...plan, yes: true })).rejects.toMatchObject(STALE)
})

it("a plan expires a token without showing its secret", async () => {
  const { tokenId, hmac } = await admin.createDelegationToken({ owner: "User:alice" })
  const plan = await admin.plan({ call: "expireDelegationToken", tokenId })
  expect(plan.effects).toMatchObject([{ name: "User:alice" }])
  expect(JSON.stringify(plan)).not.toContain(hmac)
  await admin.applyPlan(plan)
  expect(await admin.delegationTokens()).toEqual([])
})
