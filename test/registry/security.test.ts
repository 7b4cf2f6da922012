/** The registry has the broker's TLS, users and ACLs. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { pathToFileURL } from "node:url"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { exportJWK, generateKeyPair, SignJWT } from "jose"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { commandLine } from "../support/CommandLine.ts"
import { rejectionOf } from "../support/Reasons.ts"
import { avro, basic, restAt } from "./Rest.ts"

const directory = mkdtempSync(join(tmpdir(), "chronik-registry-"))
afterAll(() => rmSync(directory, { recursive: true }))
const saved = (name: string, text: string) => {
  writeFileSync(join(directory, name), text)
  return join(directory, name)
}
const FORBIDDEN = 40301

describe("with users and ACLs", () => {
  let broker: EmbeddedBroker
  const as = (user: string, password?: string) => restAt(broker.schemaRegistryUrl, basic(user, password))
  const acl = async (...words: ReadonlyArray<string>) => {
    const login = ["--user", "root", "--password-file", saved("password", "root-secret")]
    expect(await commandLine("acl", "add", ...words, "-b", broker.bootstrap, ...login)).toMatchObject({ code: 0 })
  }

  beforeAll(async () => {
    broker = await startEmbedded({
      schemaRegistry: true,
      users: Object.fromEntries(["root", "alice", "bob"].map((name) => [name, `${name}-secret`])),
      config: {
        "authorizer.class.name": "standard",
        "super.users": "User:root",
        "connection.failed.authentication.delay.ms": 0
      }
    })
    await as("root").register("salaries-value", avro("salary"))
    await acl("alice", "read,write", "--subject", "orders-*")
    await acl("bob", "all", "--topic", "salaries-value")
  })
  afterAll(() => broker.close())

  it("accepts only the current passwords of the broker's users", async () => {
    expect(await restAt(broker.schemaRegistryUrl).call("GET /schemas/ids/1")).toBe(401)
    expect(await as("root", "wrong").call("GET /schemas/ids/1")).toBe(401)
    const bearer = restAt(broker.schemaRegistryUrl, { headers: { authorization: "Bearer x" } })
    expect(await bearer.call("GET /subjects")).toBe(401)
    await broker.adminClient.setPassword({ user: "carol", password: "carol-secret" })
    expect(await as("carol").call("GET /subjects")).toEqual([])
    await broker.adminClient.deleteUser({ user: "carol" })
    expect(await as("carol").call("GET /subjects")).toBe(401)
  })

  it("lets a user work with, and list, only the subjects of its ACLs", async () => {
    const id = await as("alice").register("orders-value", avro("x"))
    expect((await as("alice").call(`GET /schemas/ids/${id}`)).schema).toBe(avro("x"))
    expect(await as("alice").call("GET /subjects")).toEqual(["orders-value"])
    expect(await as("alice").call("GET /schemas")).toMatchObject([{ id }])
    // An ACL for a topic of the same name grants nothing.
    expect(await as("bob").call("GET /schemas")).toEqual([])
  })
})

it("accepts Bearer tokens if the listener has OAUTHBEARER", async () => {
  const [own, foreign] = [await generateKeyPair("ES256"), await generateKeyPair("ES256")]
  const keys = saved("keys.json", JSON.stringify({ keys: [{ ...(await exportJWK(own.publicKey)), alg: "ES256" }] }))
  await using broker = await startEmbedded({
    schemaRegistry: true,
    config: {
      listeners: "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
      "schema.registry.listener.name": "sasl_plaintext",
      "sasl.oauthbearer.allow.unverified.audience": "true",
      "sasl.oauthbearer.allow.unverified.issuer": "true",
      "sasl.oauthbearer.jwks.endpoint.url": pathToFileURL(keys).href
    }
  })
  const signedBy = async ({ privateKey }: typeof own) => {
    const token = await new SignJWT({ sub: "carol" })
      .setProtectedHeader({ alg: "ES256" })
      .setExpirationTime("1h")
      .sign(privateKey)
    return restAt(broker.schemaRegistryUrl, { headers: { authorization: `Bearer ${token}` } }).call("GET /subjects")
  }
  expect([await signedBy(own), await signedBy(foreign)]).toEqual([[], 401])
})

it("serves only HTTPS on a TLS listener, and takes the principal from a client certificate", async () => {
  const wanted = [
    { file: "broker.pem", subject: "CN=localhost", names: ["127.0.0.1"] },
    { file: "alice.pem", subject: "CN=alice", names: [] }
  ]
  const [pem, foreign] = [await signedCertificates(wanted, 1), await signedCertificates(wanted, 1)]
  await using broker = await startEmbedded({
    schemaRegistry: true,
    config: {
      listeners: "SSL://127.0.0.1:0",
      "ssl.keystore.location": saved("broker.pem", pem.get("broker.pem")!),
      "ssl.truststore.location": saved("ca.pem", pem.get("ca.pem")!),
      "ssl.client.auth": "requested",
      "authorizer.class.name": "standard",
      "super.users": "User:CN=alice"
    }
  })
  const url = broker.schemaRegistryUrl!
  const register = (cert?: string) => restAt(url, { ca: pem.get("ca.pem"), cert, key: cert }).register("a", '"int"')
  expect([await register(), await register(pem.get("alice.pem"))]).toEqual([FORBIDDEN, 1])
  // The port logs no reason, but the same request succeeds above with a certificate from the trusted CA.
  expect(await rejectionOf(register(foreign.get("alice.pem")))).toMatch(/ECONNRESET|EPIPE/)
  const plain = await restAt(url.replace("https", "http")).send("GET /subjects")
  expect(plain).toEqual({ status: 400, body: expect.stringContaining("requires TLS") })
})

it("asks for a client certificate if a listener requires one, although the first listener is open", async () => {
  const wanted = [
    { file: "broker.pem", subject: "CN=localhost", names: ["127.0.0.1"] },
    { file: "alice.pem", subject: "CN=alice", names: [] }
  ]
  const pem = await signedCertificates(wanted, 1)
  await using broker = await startEmbedded({
    schemaRegistry: true,
    config: {
      listeners: "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0",
      "ssl.keystore.location": saved("broker.pem", pem.get("broker.pem")!),
      "ssl.truststore.location": saved("ca.pem", pem.get("ca.pem")!),
      "ssl.client.auth": "required"
    }
  })
  const subjects = (cert?: string) =>
    restAt(broker.schemaRegistryUrl, { ca: pem.get("ca.pem"), cert, key: cert }).call("GET /subjects")
  expect(await subjects(pem.get("alice.pem"))).toEqual([])
  expect(await rejectionOf(subjects())).toMatch(/certificate required|ECONNRESET|EPIPE/)
})
