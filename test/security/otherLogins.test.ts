/** A change of a user takes effect, or names the login that remains. */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { DescribeUserScramCredentialsApi } from "@chronik-effect/core/protocol/messages/50_DescribeUserScramCredentials.ts"
import { PENDING_USERS } from "@chronik-effect/core/security/Credentials.ts"
import { warningFile } from "@chronik-effect/core/security/PendingUser.ts"
import { Effect } from "effect"
import { exportJWK, generateKeyPair } from "jose"
import { Kafka, logLevel, type SASLOptions } from "kafkajs"
import { afterAll, expect, it, onTestFinished, vi } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { commandLine } from "../support/CommandLine.ts"
import { ANY_PORT, type NodeOptions, Site, startNode } from "../support/Site.ts"

const directory = mkdtempSync(join(tmpdir(), "chronik-logins-"))
afterAll(() => rmSync(directory, { recursive: true, force: true }))

function file(name: string, text: string = name): string {
  writeFileSync(join(directory, name), text)
  return join(directory, name)
}

const listener = (name: string, protocol: "PLAINTEXT" | "SSL" | "SASL_PLAINTEXT") =>
  ({ name, host: "127.0.0.1", port: 0, protocol }) as const
const SASL = listener("CLIENTS", "SASL_PLAINTEXT")
const ADMIN = 'user_admin="admin"'
const SHOP = `${ADMIN} user_shop="leaked"`
const STATIC = "User shop has a static password on the listener CLIENTS of node 1,"

const cliAt =
  (bootstrap: string, user = "admin", password = user) =>
  (line: string, ...more: ReadonlyArray<string>) =>
    commandLine(...line.split(" "), ...more, "-b", bootstrap, "--user", user, "--password-file", file(password))
const fresh = ["--new-password-file", file("fresh")]

async function start(config: Readonly<Record<string, string>>, more: NodeOptions = {}) {
  const log: Array<string> = []
  const quiet = { spans: undefined, sample: 0, metrics: undefined, attached: () => {} }
  const node = await startNode({
    listeners: [SASL],
    config: { "connection.failed.authentication.delay.ms": "0", ...config },
    logLevel: "warn",
    observer: { ...quiet, log: ({ message }) => void log.push(message.join(" ")) },
    ...more,
    admin: ANY_PORT
  })
  onTestFinished(() => node.close())
  return { node, log, cli: cliAt(node.bootstrap) }
}

async function mutualTls(): Promise<Record<string, string>> {
  const made = await signedCertificates([{ file: "node.pem", subject: "CN=node", names: ["127.0.0.1"] }], 1)
  return {
    "ssl.keystore.location": file("node.pem", made.get("node.pem")),
    "ssl.truststore.location": file("ca.pem", made.get("ca.pem")),
    "ssl.client.auth": "required"
  }
}

async function logsIn(bootstrap: string, mechanism: string, username: string, password: string): Promise<boolean> {
  const sasl = { mechanism, username, password } as SASLOptions
  const admin = new Kafka({ brokers: [bootstrap], sasl, logLevel: logLevel.NOTHING, retry: { retries: 0 } }).admin()
  const isConnected = await admin.connect().then(
    () => true,
    () => false
  )
  await admin.disconnect()
  return isConnected
}

it.each(["sasl.jaas.config", "listener.name.clients.plain.sasl.jaas.config"])(
  "no command claims to have ended a password from %s",
  async (key) => {
    const { node, cli } = await start({ [key]: SHOP })
    const naming = expect.stringMatching(new RegExp(`${STATIC}.* where ${key} comes from`))
    expect(await cli("user passwd shop", ...fresh)).toMatchObject({ code: 1, stdout: "", stderr: naming })
    expect(await cli("user remove shop")).toMatchObject({ code: 1, stdout: "", stderr: naming })
    expect((await cli("user list")).stderr).toContain("static passwords in the nodes' settings: admin, shop.")
    const rejected = { code: 1, stdout: "", stderr: naming }
    expect(await cli("user add shop", ...fresh)).toMatchObject(rejected)
    const applied = await cli("apply", file("users.yaml", "users: { shop: { passwordFile: fresh } }"))
    expect(applied).toMatchObject({ code: 1, stderr: naming })
    // This is the first step to make a static user a stored one.
    expect(await cli("user add shop", "--new-password-file", file("leaked"))).toMatchObject({ code: 0 })
    expect(await cli("user passwd shop", ...fresh)).toMatchObject(rejected)
    expect(await cli("user remove shop")).toMatchObject(rejected)
    await expect(node.admin.setPassword({ user: "shop", password: "other" })).rejects.toThrow(STATIC)
    await expect(node.admin.deleteUser({ user: "shop" })).rejects.toThrow(STATIC)
    expect(await logsIn(node.bootstrap, "scram-sha-256", "shop", "leaked")).toBe(true)
  }
)

it("a node rejects a static user's password from its data directory", async () => {
  const dataDir = join(directory, "data")
  const { log, node } = await start({ "sasl.jaas.config": SHOP }, { dataDir })
  // The command waits only a moment for the node.
  await vi.waitFor(async () => {
    const printed = await commandLine("user", "passwd", "shop", "--data-dir", dataDir, ...fresh)
    expect(printed).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(STATIC)
    })
  }, 60_000)
  expect(log).toContainEqual(expect.stringContaining(STATIC))
  expect(await node.admin.users()).toEqual([])
})

it("a rejection ends with the static password that has caused it", async () => {
  const dataDir = join(directory, "former")
  mkdirSync(join(dataDir, PENDING_USERS), { recursive: true })
  writeFileSync(join(dataDir, PENDING_USERS, warningFile("shop")), STATIC)
  await start({ "sasl.jaas.config": ADMIN }, { dataDir })
  await vi.waitFor(async () => {
    const printed = await commandLine("user", "passwd", "shop", "--data-dir", dataDir, ...fresh)
    expect(printed).toEqual({ code: 0, stdout: "User shop can now authenticate.\n", stderr: "" })
  }, 60_000)
})

it("without a mapping rule, a certificate can only be a user with a distinguished name", async () => {
  const config = { "sasl.jaas.config": ADMIN, ...(await mutualTls()) }
  const { cli } = await start(config, { listeners: [SASL, listener("MUTUAL", "SSL")] })
  for (const user of ["bob", "CN=bob"]) {
    await cli(`user add ${user}`, ...fresh)
    expect((await cli(`user remove ${user}`)).stderr.includes("A client certificate")).toBe(user === "CN=bob")
  }
})

it("a new user is told of a list of PLAIN users that lacks it", async () => {
  const { node, cli } = await start({ "listener.name.clients.plain.sasl.jaas.config": ADMIN })
  expect((await cli("user add bob", ...fresh)).stderr).toContain("User bob cannot use PLAIN on the listener CLIENTS")
  expect(await logsIn(node.bootstrap, "plain", "bob", "fresh")).toBe(false)
})

it("the plan of a removal names every login that remains, and asks about none that is intended", async () => {
  const keys = JSON.stringify({ keys: [await exportJWK((await generateKeyPair("ES256")).publicKey)] })
  const config = {
    "sasl.jaas.config": ADMIN,
    "delegation.token.secret.key": "a key for tokens",
    "sasl.oauthbearer.allow.unverified.audience": "true",
    "sasl.oauthbearer.allow.unverified.issuer": "true",
    "sasl.oauthbearer.jwks.endpoint.url": `file://${file("keys.json", keys)}`,
    ...(await mutualTls()),
    "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/"
  }
  const listeners = [SASL, listener("MUTUAL", "SSL"), listener("OPEN", "PLAINTEXT")]
  const { node, cli } = await start(config, { listeners })
  const admin = connectAdmin({ address: `127.0.0.1:${node.report.admin!.port}` })
  await admin.createDelegationToken({ owner: "User:bob" })
  await admin.createDelegationToken({ owner: "User:eve", renewers: ["User:bob"] })
  await admin.createDelegationToken({ owner: "User:eve" })
  // This token expires while the users' keys are derived, and stays stored.
  await admin.createDelegationToken({ owner: "User:bob", maxLifetimeMs: 1 })
  for (const user of ["bob", "eve"]) await cli(`user add ${user}`, ...fresh)
  expect(await admin.plan({ call: "deleteUser", user: "bob" })).toMatchObject({
    warnings: [expect.stringContaining("2 delegation tokens")],
    findings: [
      { reason: { _tag: "oauth-login", listeners: ["CLIENTS"] } },
      { reason: { _tag: "certificate-login", listeners: ["MUTUAL"] } },
      { reason: { _tag: "anonymous-listener", listeners: ["OPEN"] } },
      { reason: { _tag: "delegation-tokens", details: ["2"] } }
    ]
  })
  const stopped = { code: 1, stderr: expect.stringContaining("may renew 2 delegation tokens") }
  expect(await cli("user passwd bob", ...fresh)).toMatchObject(stopped)
  expect(await cli("user remove bob")).toMatchObject(stopped)
})

it("only a caller that may describe the cluster learns of other logins", async () => {
  const { node } = await start({ "sasl.jaas.config": SHOP, "authorizer.class.name": "standard" })
  const login = { user: "shop", password: "leaked" }
  const request = { users: [], includeOtherLogins: true }
  const response = await makeKafkaClient({ bootstrap: node.bootstrap, login }).pipe(
    Effect.flatMap((client) => client.at(toAny(), (at) => at.request(DescribeUserScramCredentialsApi, request))),
    Effect.scoped,
    Effect.runPromise
  )
  expect(response).toMatchObject({ errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED, otherLogins: [] })
})

it("a plan asks every node, and does not vouch for one that is down", async () => {
  await using site = new Site()
  await site.startCluster(3, (node) => ({
    durability: "ephemeral",
    clusterSecret: new TextEncoder().encode("in common"),
    listeners: [SASL],
    config: { "sasl.jaas.config": node === 3 ? SHOP : ADMIN }
  }))
  const cli = cliAt(site.node().bootstrap)
  const warns = (line: string, text: string) =>
    vi.waitFor(async () => expect((await cli(line)).stderr).toContain(text), 60_000)
  await warns("user add shop --dry-run", "static password on the listener CLIENTS of node 3,")
  await expect(site.node().admin.setPassword({ user: "shop", password: "other" })).rejects.toThrow("of node 3,")
  expect(await cli("user add shop", "--new-password-file", file("leaked"))).toMatchObject({ code: 0 })
  await site.shutDown(3)
  await warns("user remove shop --dry-run", "Could not check node 3 for static passwords")
})

it("a command uses the SCRAM mechanism on offer, and changes both of its own credentials", async () => {
  const { node } = await start(
    { "sasl.jaas.config": ADMIN, "listener.name.strict.sasl.enabled.mechanisms": "SCRAM-SHA-512" },
    { listeners: [SASL, listener("STRICT", "SASL_PLAINTEXT")] }
  )
  const strict = `127.0.0.1:${node.report.listeners[1]!.port}`
  await cliAt(strict)("user add bob", "--new-password-file", file("leaked"))
  expect(await cliAt(strict, "bob", "leaked")("user passwd bob", ...fresh)).toMatchObject({ code: 0 })
  for (const mechanism of ["scram-sha-256", "scram-sha-512"])
    expect(await logsIn(node.bootstrap, mechanism, "bob", "fresh")).toBe(true)
})

it("a command sends a password in clear text only on request", async () => {
  const { cli } = await start({ "sasl.jaas.config": ADMIN, "sasl.enabled.mechanisms": "PLAIN" })
  expect((await cli("topic list")).stderr).toContain("it offers PLAIN, not SCRAM-SHA-256")
  expect((await cli("topic list --sasl-mechanisms SCRAM-SHA-512,PLAIN")).code).toBe(0)
  expect((await cli("topic list --sasl-mechanisms GSSAPI")).stderr).toContain("--sasl-mechanisms must be")
})

it.each([
  ["SCRAM-SHA-256,PLAIN", "SCRAM-SHA-256,PLAIN", false],
  ["PLAIN,SCRAM-SHA-256", "SCRAM-SHA-256", false],
  ["PLAIN", "SCRAM-SHA-256,PLAIN", true]
])(
  "-b with %s at a broker with %s sends the password to another host in clear text: %s",
  async (own, offered, sends) => {
    // This form of the loopback address counts as another host.
    const host = "::ffff:127.0.0.1"
    const acls = { "authorizer.class.name": "standard", "super.users": "User:admin" }
    await using node = await startNode({
      listeners: [{ ...SASL, host }],
      config: { ...acls, "sasl.jaas.config": ADMIN, "sasl.enabled.mechanisms": offered },
      admin: { ...ANY_PORT, host, key: Buffer.from("the-admin-key-of-this-test") }
    })
    const { code, stderr } = await cliAt(`[${host}]:${node.port}`)("fibers --sasl-mechanisms", own)
    expect([code, stderr]).toEqual(
      sends ? [0, ""] : [1, expect.stringMatching(/password would go to .* in clear text/)]
    )
  }
)
