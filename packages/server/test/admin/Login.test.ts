/** The ways to authenticate a user at the admin port, and what it may do at an external registry. */

import { once } from "node:events"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { createServer, type Server } from "node:http"
import { get } from "node:https"
import type { AddressInfo } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { text } from "node:stream/consumers"
import { pathToFileURL } from "node:url"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { exportJWK, generateKeyPair, SignJWT } from "jose"
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest"
import { ask } from "../../../../test/support/AdminPort.ts"
import { ANY_PORT, startNode } from "../../../../test/support/Site.ts"
import { signedCertificates } from "../../../cli/src/commands/cert/Cert.ts"

const directory = mkdtempSync(join(tmpdir(), "chronik-login-"))
const wanted = [{ file: "own.pem", subject: "CN=carol", names: ["127.0.0.1"] }]
let files: ReadonlyMap<string, string>

beforeAll(async () => {
  files = await signedCertificates(wanted, 1)
  for (const [file, pem] of files) writeFileSync(join(directory, file), pem)
})
afterAll(() => rmSync(directory, { recursive: true }))

const certificateIn = (made: typeof files) => ({ cert: made.get("own.pem"), key: made.get("own.pem") })
const bearer = (token: string) => ({ headers: { authorization: `Bearer ${token}` } })

/** Starts a node, and returns a function that makes a call over HTTPS. */
const start = async (config: Readonly<Record<string, string>>) => {
  const stores = {
    "ssl.keystore.location": join(directory, "own.pem"),
    "ssl.truststore.location": join(directory, "ca.pem")
  }
  const node = await startNode({
    admin: { ...ANY_PORT, key: Buffer.from("key") },
    config: { ...stores, ...config }
  })
  onTestFinished(() => node.close())
  return (tag: string, options: object) =>
    new Promise<string>((resolve, reject) => {
      const url = `https://127.0.0.1:${node.report.admin!.port}/api/${tag}`
      get(url, { ca: files.get("ca.pem"), agent: false, ...options }, (body) => resolve(text(body))).on("error", reject)
    })
}

it("accepts a trusted client certificate, and ignores any other", async () => {
  await using registry = createServer((_, response) => response.end("[]"))
  await once(registry.listen(0, "127.0.0.1"), "listening")
  const call = await start({
    listeners: "SSL://127.0.0.1:0",
    "ssl.client.auth": "required",
    "schema.registry.url": `http://127.0.0.1:${(registry.address() as AddressInfo).port}`
  })
  const [own, foreign] = [certificateIn(files), certificateIn(await signedCertificates(wanted, 1))]
  expect(await call("Status", own)).toContain('"principal":"User:CN=carol"')
  expect(await call("Status", foreign)).toContain("requires its admin key")
  expect(await call("Fibers", { ...foreign, ...bearer("key") })).toContain('"fibers"')
  expect(await call("Users", own)).toBe("[]\n")
  for (const tag of ["Fibers", "Subjects"]) expect(await call(tag, own)).toMatch(/"Forbidden".*has no authorizer/)
})

it("accepts a password or a token, with a certificate if the listener requires one", async () => {
  const { privateKey, publicKey } = await generateKeyPair("ES256")
  const keys = join(directory, "keys.json")
  writeFileSync(keys, JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), kid: "a", alg: "ES256" }] }))
  const call = await start({
    listeners: "SASL_SSL://127.0.0.1:0",
    "listener.name.sasl_ssl.ssl.client.auth": "required",
    "sasl.jaas.config": 'user_alice="secret"',
    "sasl.oauthbearer.allow.unverified.audience": "true",
    "sasl.oauthbearer.allow.unverified.issuer": "true",
    "sasl.oauthbearer.jwks.endpoint.url": pathToFileURL(keys).href
  })
  const token = new SignJWT({ sub: "bob" }).setProtectedHeader({ alg: "ES256", kid: "a" }).setExpirationTime("1h")
  const own = certificateIn(files)
  expect(await call("Status", { ...own, ...bearer(await token.sign(privateKey)) })).toContain('"principal":"User:bob"')
  expect(await call("Status", { ...own, auth: "alice:secret" })).toContain('"principal":"User:alice"')
  expect(await call("Status", { auth: "alice:secret" })).toContain("also need a client certificate")
  expect(await call("Status", own)).toContain("identifies no user")
  const post = { method: "POST", headers: { "content-type": "application/json" } }
  await call("CreateTopic?topic=t", { ...own, ...post, auth: "alice:secret" })
  const expiring = bearer(await token.setExpirationTime(Date.now() / 1_000 + 0.5).sign(privateKey))
  expect(await call("Records?topic=t&follow=true", { ...own, ...expiring })).toContain("expired token")
  const proxied = { ...own, auth: "alice:wrong", headers: { via: "1.1 proxy" } }
  expect(await call("Status", proxied)).toContain("password is wrong")
})

/** Starts a node with the user alice and an external registry. Returns the clients of alice and of the admin key. */
const startBeside = async (registry: Server, logLevel: "none" | "info" = "none") => {
  await once(registry.listen(0, "127.0.0.1"), "listening")
  const config = {
    listeners: "SASL_PLAINTEXT://127.0.0.1:0",
    "sasl.jaas.config": 'user_alice="secret"',
    "authorizer.class.name": "standard",
    "schema.registry.url": `http://127.0.0.1:${(registry.address() as AddressInfo).port}`
  }
  const node = await startNode({
    admin: { ...ANY_PORT, key: Buffer.from("key") },
    config,
    logLevel,
    logFormat: "json"
  })
  onTestFinished(() => node.close())
  const address = `127.0.0.1:${node.report.admin!.port}`
  const admin = connectAdmin({ address, key: "key" })
  const grant = (operation: "describe" | "alter") =>
    admin.createAcls({
      acls: [{ principal: "User:alice", operation, resourceType: "cluster", resourceName: "kafka-cluster" }]
    })
  return { admin, grant, alice: connectAdmin({ address, user: "alice", password: "secret" }) }
}

it("changes an external registry only for a user who may alter the cluster", async () => {
  const methods: Array<string | undefined> = []
  await using registry = createServer(({ method }, response) => {
    methods.push(method)
    response.end("[]")
  })
  const { alice, grant } = await startBeside(registry)
  await grant("describe")
  await alice.subjects()
  await expect(alice.deleteSubject({ subject: "s" })).rejects.toThrow('"alter" on the cluster')
  expect(methods).not.toContain("DELETE")
  await grant("alter")
  await alice.deleteSubject({ subject: "s" })
  expect(methods).toContain("DELETE")
})

it("neither logs nor returns a denial if a write cannot look for its subject in an external registry", async () => {
  await using registry = createServer((_, response) => response.writeHead(403).end("{}"))
  using written = vi.spyOn(console, "error").mockReturnValue()
  const denials = () => written.mock.calls.filter(([line]) => String(line).includes("was denied"))
  const { admin, alice, grant } = await startBeside(registry, "info")
  await admin.createTopic({ topic: "t", configs: { "max.message.bytes": "1000" } })
  await admin.createAcls({
    acls: [{ principal: "User:alice", operation: "write", resourceType: "topic", resourceName: "t" }]
  })
  const tooLarge = () => alice.produce({ topic: "t", records: [{ value: "x".repeat(2_000) }] })
  const rejection = { _tag: "InvalidInput", code: "MESSAGE_TOO_LARGE" }
  await expect(tooLarge()).rejects.toMatchObject(rejection)
  expect(denials()).toEqual([])
  await expect(alice.subjects()).rejects.toMatchObject({ _tag: "Forbidden" })
  expect(denials()).toHaveLength(1)
  await grant("describe")
  await expect(tooLarge()).rejects.toMatchObject(rejection)
})

it("checks the admin client's password at a port without a key, but not a proxy's", async () => {
  const config = { listeners: "SASL_PLAINTEXT://127.0.0.1:0", "sasl.jaas.config": 'user_alice="secret"' }
  const node = await startNode({ admin: ANY_PORT, config })
  onTestFinished(() => node.close())
  const status = (password: string) =>
    connectAdmin({ address: `127.0.0.1:${node.report.admin!.port}`, user: "alice", password }).status()
  expect(await status("secret")).toMatchObject({ principal: "User:alice" })
  await expect(status("other")).rejects.toThrow("password is wrong")
  const proxied = await ask(node, "/api/Status", { headers: { authorization: `Basic ${btoa("web:other")}` } })
  expect(proxied.text).toContain('"clusterId"')
})

it("warns once that a login has no effect on a node without a key and without users", async () => {
  using written = vi.spyOn(console, "error").mockReturnValue()
  const warnings = () => written.mock.calls.filter(([line]) => String(line).includes("has full access"))
  const node = await startNode({ admin: ANY_PORT, logLevel: "warn", logFormat: "json" })
  onTestFinished(() => node.close())
  await ask(node, "/api/Status", { headers: { authorization: `Basic ${btoa("web:other")}` } })
  expect(warnings()).toEqual([])
  const alice = connectAdmin({ address: `127.0.0.1:${node.report.admin!.port}`, user: "alice", password: "secret" })
  await alice.topics()
  expect((await alice.status()).principal).toBeUndefined()
  expect(warnings()).toHaveLength(1)
})
