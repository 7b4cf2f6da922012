/** Logins with signed tokens. Each rejected token has exactly one thing wrong. */
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { pathToFileURL } from "node:url"
import { Context, Effect } from "effect"
import { exportJWK, generateKeyPair, SignJWT } from "jose"
import { afterAll, beforeAll, expect, it } from "vitest"
import { NodeHealth } from "../../../src/observe/NodeHealth.ts"
import { LISTENER, type LoginNode, type Settings, startLoginNode } from "./LoginNode.ts"

let directory: string
let known: CryptoKey
let stranger: CryptoKey

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "chronik-oauth-"))
  const { publicKey, privateKey } = await generateKeyPair("ES256")
  known = privateKey
  stranger = (await generateKeyPair("ES256")).privateKey
  writeFileSync(join(directory, "keys.json"), JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), kid: "a" }] }))
})
afterAll(() => rmSync(directory, { recursive: true }))

/** Takes the settings without their common prefix. */
const start = (settings: Settings = {}, others: Settings = {}): Promise<LoginNode> => {
  const all = Object.entries({
    "allow.unverified.audience": "true",
    "allow.unverified.issuer": "true",
    "jwks.endpoint.url": pathToFileURL(join(directory, "keys.json")).href,
    ...settings
  })
  return startLoginNode({
    ...Object.fromEntries(all.map(([key, value]) => [`sasl.oauthbearer.${key}`, value])),
    ...others
  })
}

const HOUR = 3_600

/** The claims `exp` and `nbf` are given in hours from now. */
const tokenOf = (
  { nowMs }: LoginNode,
  claims: Readonly<Record<string, unknown>> = {},
  key = known
): Promise<string> => {
  const all = Object.entries({ sub: "carol", exp: 1, ...claims }).map(([name, value]) =>
    /^(exp|nbf)$/.test(name) && typeof value === "number" ? [name, nowMs / 1_000 + value * HOUR] : [name, value]
  )
  return new SignJWT(Object.fromEntries(all)).setProtectedHeader({ alg: "ES256", kid: "a" }).sign(key)
}
const messageOf = (token: string, header = "n,,"): string => `${header}\u0001auth=Bearer ${token}\u0001\u0001`

const DEEP = Buffer.from(`{"a":${"[".repeat(1_000)}${"]".repeat(1_000)}}`).toString("base64url")
const BOTH = { "expected.issuer": "us", "expected.audience": "kafka,queue" }
const BY_EMAIL = { "sub.claim.name": "email" }

it.each<[Settings, Record<string, unknown>, string]>([
  [{}, { iss: "them" }, "User:carol"],
  [BOTH, { iss: "us", aud: "queue" }, "User:carol"],
  [BOTH, { iss: "them", aud: "kafka" }, '"iss"'],
  [BOTH, { aud: "kafka" }, '"iss"'],
  [BOTH, { iss: "us", aud: "other" }, '"aud"'],
  [BOTH, { iss: "us" }, '"aud"'],
  [{}, { aud: "other" }, "User:carol"],
  [{}, { exp: undefined }, '"exp"'],
  [{}, { exp: -1 }, '"exp"'],
  [{ "clock.skew.seconds": `${2 * HOUR}` }, { exp: -1 }, "User:carol"],
  [{}, { nbf: 0.5 }, '"nbf"'],
  [{}, { sub: undefined }, '"sub"'],
  [{}, { sub: "" }, "not a non-empty string"],
  [BY_EMAIL, { email: "c@example.com" }, "User:c@example.com"],
  [BY_EMAIL, { email: 7 }, "not a non-empty string"],
  [BY_EMAIL, {}, '"email"'],
  [{}, { sub: " node" }, "User: node"],
  [{ "jwks.endpoint.url": "" }, {}, "requested the mechanism OAUTHBEARER"]
])("with %j, a token with %j: %s", async (settings, claims, outcome) => {
  await using node = await start(settings)
  const client = node.connect()
  expect(await client.once("OAUTHBEARER", messageOf(await tokenOf(node, claims)))).toContain(outcome)
  expect(client.principal !== undefined).toBe(outcome.startsWith("User:"))
})

it.each<[string, (token: string) => string, string]>([
  ["acts as itself", (token) => messageOf(token, "n,a=carol,"), "User:carol"],
  ["acts as another user", (token) => messageOf(token, "n,a=root,"), "carol tried to act as root"],
  ["asks for channel binding", (token) => messageOf(token, "y,,"), "not valid OAUTHBEARER"],
  ["has no token", (token) => `n,,\u0001xauth=Bearer ${token}\u0001\u0001`, "not valid OAUTHBEARER"],
  ["has a deeply nested header", (token) => messageOf(token.replace(/^[^.]*/, DEEP)), "levels of nesting"],
  ["has a deeply nested payload", (token) => messageOf(token.replace(/\.[^.]*/, `.${DEEP}`)), "levels of nesting"],
  ["has other pairs and spaces", (token) => `n,,\u0001host=h\u0001auth=bearer  ${token}\u0001\u0001`, "User:carol"]
])("a message that %s", async (_, message, outcome) => {
  await using node = await start()
  expect(await node.connect().once("OAUTHBEARER", message(await tokenOf(node)))).toContain(outcome)
})

it("rejects the signature of another key, also over HTTP", async () => {
  await using node = await start()
  const token = await tokenOf(node, {}, stranger)
  expect(await node.connect().once("OAUTHBEARER", messageOf(token))).toContain("signature verification failed")
  const { reason } = await Effect.runPromise(Effect.flip(node.authenticator.logIn(LISTENER, { token })))
  expect(reason).toContain("signature verification failed")
  expect(await Effect.runPromise(node.authenticator.logIn(LISTENER, { token: await tokenOf(node) }))).toMatchObject({
    principal: { name: "carol" },
    expiresMs: node.nowMs + HOUR * 1_000
  })
})

it.each([
  [2 * HOUR, HOUR],
  [60, 60]
])("with a limit of %i s, the session of a token for an hour lasts %i s", async (limit, seconds) => {
  await using node = await start({}, { "connections.max.reauth.ms": `${limit * 1_000}` })
  const client = node.connect()
  await client.once("OAUTHBEARER", messageOf(await tokenOf(node)))
  expect(client.last.sessionLifetimeMs).toBe(seconds * 1_000)
})

it("accepts no token while it has no keys, and warns of that once", async () => {
  const path = join(directory, `${crypto.randomUUID()}.json`)
  await using node = await start({ "jwks.endpoint.url": pathToFileURL(path).href })
  const logIn = async () => node.connect().once("OAUTHBEARER", messageOf(await tokenOf(node)))
  const conditions = () => Context.get(node.services, NodeHealth).warnings.length
  for (let attempt = 0; attempt < 2; attempt++) expect(await logIn()).toContain("the token was rejected")
  expect([node.log, conditions()]).toEqual([[expect.stringContaining(path)], 1])
  copyFileSync(join(directory, "keys.json"), path)
  expect([await logIn(), conditions()]).toEqual(["User:carol", 0])
})
