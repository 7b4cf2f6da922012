/** A node rejects a revocation that a startup file would undo, and judges by what that file says now. */
import { rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import kafkajs from "kafkajs"
import { expect, it, vi } from "vitest"
import { withFile } from "../../packages/cli/src/commands/serve/ServeApply.ts"
import { commandLine } from "../support/CommandLine.ts"
import { type NodeOptions, Site } from "../support/Site.ts"

const { AclOperationTypes, AclPermissionTypes, AclResourceTypes, Kafka, logLevel, ResourcePatternTypes } = kafkajs

const OPEN = { "authorizer.class.name": "standard", "super.users": "User:ANONYMOUS" }
const USERS = "users:\n  vendor: { passwordFile: password }\n"
const ACLS = "acls:\n  - { principal: intern, topic: salaries, operations: [read] }\n"
const TOPICS = "topics: { salaries: {} }\n"
const REMOVE_ACL = "acl remove intern read --topic salaries --yes".split(" ")

function write(site: Site, name: string, text: string): string {
  writeFileSync(join(site.folder, name), text)
  return join(site.folder, name)
}

/** Starts a node as `serve --apply` does. */
async function startWith(site: Site, path: string, options: NodeOptions = {}): Promise<void> {
  const values = { ...defaultNodeConfig, peers: site.peers, broker: new Map(Object.entries(OPEN)) }
  const mode = withFile({ values, startNode: ({ gate }) => site.start({ config: OPEN, ...options, gate }) }, path, {
    warn: () => {},
    info: () => {}
  })
  await mode.startNode(values)
}

function fileIn(site: Site): string {
  write(site, "password", "first")
  return write(site, "kafka.yaml", USERS + ACLS + TOPICS)
}

const attempt = (site: Site, ...words: ReadonlyArray<string>) => commandLine(...words, "-b", site.bootstrap)
const failure = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) })

it("rejects a removal from every client, until the entry has left the file", async () => {
  await using site = new Site()
  const path = fileIn(site)
  await startWith(site, path)
  const { admin } = site.node()
  expect(await attempt(site, "user", "remove", "vendor", "--yes")).toMatchObject(failure(`${path}:2 lists the user`))
  expect(await attempt(site, ...REMOVE_ACL)).toMatchObject(failure(`${path}:4 lists an ACL`))
  await expect(admin.deleteUser({ user: "vendor" })).rejects.toThrow(`${path}:2`)
  await expect(admin.deleteAcls({ acls: await admin.acls() })).rejects.toThrow(`${path}:4`)
  const kafkaJs = new Kafka({ brokers: [site.bootstrap], logLevel: logLevel.NOTHING }).admin()
  const everyAcl = {
    resourceType: AclResourceTypes.ANY,
    resourcePatternType: ResourcePatternTypes.ANY,
    operation: AclOperationTypes.ANY,
    permissionType: AclPermissionTypes.ANY
  }
  await expect(kafkaJs.deleteAcls({ filters: [everyAcl] }).finally(kafkaJs.disconnect)).rejects.toMatchObject({
    type: "POLICY_VIOLATION"
  })
  expect([await admin.acls(), await admin.users()]).toMatchObject([{ length: 1 }, { length: 1 }])

  write(site, "kafka.yaml", TOPICS)
  await site.run("user", "remove", "vendor", "--yes")
  await site.run(...REMOVE_ACL)
  await site.stop()
  await startWith(site, path)
  expect([await site.node().admin.acls(), await site.node().admin.users()]).toEqual([[], []])
})

it("does not take a broken or missing file for an empty one, and sees a new entry", async () => {
  await using site = new Site()
  const path = fileIn(site)
  await startWith(site, path)
  write(site, "kafka.yaml", "acls: [")
  expect(await attempt(site, ...REMOVE_ACL)).toMatchObject(failure("as of the last start"))
  rmSync(path)
  expect(await attempt(site, ...REMOVE_ACL)).toMatchObject(failure("as of the last start"))
  await site.node().admin.setPassword({ user: "later", password: "secret" })
  write(site, "kafka.yaml", "users: { later: { passwordEnv: NOT_SET } }")
  await expect(site.node().admin.deleteUser({ user: "later" })).rejects.toThrow(`${path}:1`)
})

it("rejects only the new password that a start would replace", async () => {
  await using site = new Site()
  await startWith(site, fileIn(site))
  write(site, "other", "second")
  const other = write(site, "other.yaml", "users: { vendor: { passwordFile: other } }")
  expect(await attempt(site, "apply", other, "--yes")).toMatchObject(failure("lists another password for vendor"))
  write(site, "password", "second")
  await site.run("apply", other, "--yes")
  await site.node().admin.setPassword({ user: "vendor", password: "third" })
})

it("does not start with a file whose password a static one would override", async () => {
  await using site = new Site()
  const startAs = (password: string) =>
    startWith(site, fileIn(site), {
      config: { ...OPEN, listeners: "SASL_PLAINTEXT://127.0.0.1:0", "sasl.jaas.config": `user_vendor="${password}"` }
    })
  await expect(startAs("leaked")).rejects.toThrow("User vendor has a static password")
  await startAs("first")
})

it("asks the other nodes, but lets one start with a newer file", async () => {
  await using site = new Site()
  const path = fileIn(site)
  await site.planCluster(3)
  const options = (nodeId: number) => ({ nodeId, config: OPEN })
  await Promise.all([site.start(options(1)), site.start(options(2)), startWith(site, path, options(3))])
  await site.shutDown(2)
  write(site, "other", "second")
  await startWith(site, write(site, "other.yaml", "users: { vendor: { passwordFile: other } }"), options(2))
  const { admin } = site.node(1)
  await vi.waitFor(async () => expect(await admin.cluster()).toMatchObject({ healthy: true }), 60_000)
  const acls = await admin.acls()
  await expect(admin.deleteAcls({ acls })).rejects.toThrow("the next start of node 3")
  await site.shutDown(3)
  expect(await admin.deleteAcls({ acls })).toHaveLength(1)
})

it("rejects a revocation while a node with a startup file is down", async () => {
  await using site = new Site()
  const path = fileIn(site)
  await site.planCluster(3)
  await Promise.all([1, 2, 3].map((nodeId) => startWith(site, path, { nodeId, config: OPEN })))
  const { admin } = site.node(1)
  const acls = await admin.acls()
  await site.shutDown(3)
  writeFileSync(path, "topics: { orders: {} }")
  await expect(admin.deleteAcls({ acls })).rejects.toThrow("Node 3 is down or runs an older release")
  await expect(admin.deleteUser({ user: "vendor" })).rejects.toThrow("Node 3 is down or runs an older release")
  await startWith(site, path, { nodeId: 3, config: OPEN })
  await vi.waitFor(async () => expect(await admin.deleteAcls({ acls })).toHaveLength(1), 60_000)
})
