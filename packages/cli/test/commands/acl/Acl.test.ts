import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest"
import { commandLine, rowsOf } from "../../../../../test/support/CommandLine.ts"

let broker: EmbeddedBroker
const acl = async (...words: ReadonlyArray<string>) =>
  commandLine("acl", ...words, "--bootstrap-server", broker.bootstrap)

beforeAll(async () => {
  broker = await startEmbedded({
    config: { "authorizer.class.name": "standard", "super.users": "User:ANONYMOUS;User:root" }
  })
})
afterAll(() => broker.close())

test("acl add, list, test and remove agree with each other", async () => {
  expect((await acl("list")).stdout).toBe("No ACLs match.\n")
  const added = await acl("add", "alice", "read,describe-configs", "--topic", "orders-*", "--group", "billing")
  expect(rowsOf(added.stdout).slice(1)).toEqual([
    ["User:alice", "allow", "describe-configs", "group", "billing", "*"],
    ["User:alice", "allow", "describe-configs", "topic", "orders-*", "*"],
    ["User:alice", "allow", "read", "group", "billing", "*"],
    ["User:alice", "allow", "read", "topic", "orders-*", "*"]
  ])
  await acl("add", "User:*", "all", "--topic", "orders-secret", "--deny", "--host", "10.0.0.1")
  expect(JSON.parse((await acl("list", "--topic", "orders-secret", "--json")).stdout)).toEqual([
    {
      principal: "User:*",
      permission: "deny",
      operation: "all",
      resourceType: "topic",
      resourceName: "orders-secret",
      patternType: "literal",
      host: "10.0.0.1"
    }
  ])

  expect(await acl("test", "alice", "describe", "--topic", "orders-secret")).toEqual({
    code: 0,
    stdout: "User:alice may describe topic orders-secret: an ACL allows read on orders-* for User:alice from host *.\n",
    stderr: ""
  })
  const denied = await acl("test", "alice", "read", "--topic", "orders-secret", "--host", "10.0.0.1")
  expect([denied.code, denied.stdout]).toEqual([
    1,
    expect.stringContaining("denies all on orders-secret for User:* from host 10.0.0.1")
  ])
  expect((await acl("test", "alice", "write", "--topic", "orders-x")).stdout).toContain("none of them allows this")
  expect((await acl("test", "alice", "write", "--topic", "bills")).stdout).toContain("the resource has no ACLs")
  expect((await acl("test", "root", "alter", "--cluster")).stdout).toContain("it is a super user")

  expect(rowsOf((await acl("remove", "alice", "read")).stdout)).toHaveLength(3)
  expect(rowsOf((await acl("list", "alice")).stdout)).toHaveLength(3)
  expect(await acl("remove", "alcie", "--yes")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("No ACLs match")
  })
  expect(await acl("remove", "alcie", "--if-exists")).toMatchObject({ code: 0 })
  expect(await acl("remove", "alice", "--group", "billing", "--topic", "orders")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("No ACL for the topic orders matches")
  })
  await acl("remove", "alice")
  expect((await acl("list", "alice")).stdout).toBe("No ACLs match.\n")
})

test("invalid input is rejected with a message", async () => {
  const said = async (...words: ReadonlyArray<string>) => (await acl(...words)).stderr
  expect(await said("add", "alice", "red", "--topic", "t")).toContain(
    '"red" is not an operation. Valid operations: all, read'
  )
  expect(await said("add", "alice", "read")).toContain("Specify a resource with --topic")
  expect(await said("add", "alice", "create", "--group", "g")).toContain(
    "A group does not support create. It supports: read"
  )
  expect(await said("add", ":x", "read", "--topic", "t")).toContain("':x' is not a valid principal")
})

test("a broker without an authorizer says that it has none", async () => {
  await using open = await startEmbedded()
  const printed = await commandLine("acl", "list", "--bootstrap-server", open.bootstrap)
  expect([printed.code, printed.stderr]).toEqual([1, expect.stringContaining("all operations are allowed")])
})

test("--user names the SASL user; --user-principal, or --user with a principal, names a resource", async () => {
  const directory = mkdtempSync(join(tmpdir(), "chronik-acl-"))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  writeFileSync(join(directory, "password"), "secret")
  await using secured = await startEmbedded({
    users: { root: "secret" },
    config: { "authorizer.class.name": "standard", "super.users": "User:root" }
  })
  const login = ["-b", secured.bootstrap, "--user", "root", "--password-file", join(directory, "password")]
  const asRoot = async (...words: ReadonlyArray<string>) =>
    rowsOf((await commandLine("acl", ...words, ...login)).stdout)
  await asRoot("add", "bob", "all", "--topic", "orders")
  await asRoot("add", "bob", "create-tokens", "--user", "User:alice")
  await asRoot("add", "bob", "create-tokens", "--user-principal", "carol", "--user-principal", "User:dave")
  expect(
    (await asRoot("list"))
      .slice(1)
      .map((row) => row.slice(2, 5).join(" "))
      .sort()
  ).toEqual([
    "all topic orders",
    "create-tokens user User:alice",
    "create-tokens user User:carol",
    "create-tokens user User:dave"
  ])
})
