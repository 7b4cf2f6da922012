/** Commands that authenticate with OAUTHBEARER, against a broker that verifies their tokens. */
import { once } from "node:events"
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { text } from "node:stream/consumers"
import { pathToFileURL } from "node:url"
import { fetchBearerToken } from "@chronik-effect/client/connection/BearerToken.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { exportJWK, generateKeyPair, SignJWT } from "jose"
import { afterAll, afterEach, expect, it, vi } from "vitest"
import { readCommandConfig } from "../../packages/cli/src/connect/CommandConfig.ts"
import { sourceOf, tokenFile, tokenLogin } from "../../packages/cli/src/connect/TokenSources.ts"
import { commandLine } from "../support/CommandLine.ts"

const directory = mkdtempSync(join(tmpdir(), "chronik-tokens-"))
let files = 0
const file = (...lines: Array<string>) => {
  const path = join(directory, `file ${++files}`)
  writeFileSync(path, `${lines.join("\n")}\n`)
  return path
}
const properties = (...lines: Array<string>) => file("security.protocol=SASL_PLAINTEXT", ...lines)
const config = (...lines: Array<string>) => ["--command-config", properties(...lines)]
const jaas = (options: string) => `sasl.jaas.config=OAuthBearerLoginModule required ${options};`

const { privateKey, publicKey } = await generateKeyPair("ES256")
const claims = new SignJWT({}).setProtectedHeader({ alg: "ES256" }).setSubject("carol")
const token = await claims.setExpirationTime("1h").sign(privateKey)
const keys = pathToFileURL(file(JSON.stringify({ keys: [await exportJWK(publicKey)] }))).href
const secured = {
  listeners: "SASL_PLAINTEXT://127.0.0.1:0",
  "sasl.oauthbearer.allow.unverified.audience": "true",
  "sasl.oauthbearer.allow.unverified.issuer": "true",
  "sasl.oauthbearer.jwks.endpoint.url": keys
}
const broker = await startBroker({ topics: ["orders"], config: secured, schemaRegistry: true, adminPort: 0 })

let outages = 0
const provider = createServer(async (request, response) => {
  const asked = `${atob(request.headers.authorization!.slice("Basic ".length))} ${await text(request)}`
  if (outages-- > 0) response.writeHead(503).end("<html>")
  else if (asked === "app:hunter2 grant_type=client_credentials&scope=a+b")
    response.end(JSON.stringify({ access_token: token }))
  else response.writeHead(401).end(JSON.stringify({ error: "invalid_client", error_description: asked }))
})
await once(provider.listen(0, "127.0.0.1"), "listening")

afterEach(() => void vi.unstubAllEnvs())
afterAll(async () => {
  provider.close()
  await broker.close()
  rmSync(directory, { recursive: true })
})

const OAUTH = "sasl.mechanism=OAUTHBEARER"
const URL_IS = "sasl.oauthbearer.token.endpoint.url="
const ENDPOINT = `${URL_IS}http://127.0.0.1:${(provider.address() as AddressInfo).port}/token`
const JAVA = config(OAUTH, ENDPOINT, jaas(`clientId="app" clientSecret='hunter2' scope="a b"`))
const MSK = config(
  "sasl.mechanism=AWS_MSK_IAM",
  "sasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler"
)
const PRINT = `cat "${file(token)}"`
const client = (prefix: string) => [
  `${prefix}.id=app`,
  `${prefix}.secret=hunter2`,
  "sasl.oauthbearer.scope=a b",
  ENDPOINT
]
const list = (...flags: Array<string>) => commandLine("topic", "list", "-b", broker.bootstrap, ...flags)
const LISTED = { code: 0, stdout: expect.stringContaining("orders") }

it.each([
  ["a token file", ["--token-file", file(token)]],
  ["a token command", ["--token-command", PRINT]],
  ["a file URL", config(OAUTH, URL_IS + pathToFileURL(file(token)))],
  ["JAAS options", JAVA],
  ["the properties of Kafka 4.1", config(OAUTH, ...client("sasl.oauthbearer.client.credentials.client"))],
  [
    "librdkafka's properties",
    config("sasl.mechanisms=OAUTHBEARER", "sasl.oauthbearer.method=oidc", ...client("sasl.oauthbearer.client"))
  ],
  ["MSK's properties and a token command", [...MSK, "--token-command", PRINT]]
])("authenticates with %s", async (_, flags) => {
  expect(await list(...flags)).toEqual({ ...LISTED, stderr: "" })
})

it.each<[RegExp, number, Array<string>]>([
  [/pip install.*--token-command "python3/s, 2, MSK],
  [/where its tokens come from/, 2, config(OAUTH)],
  [/needs clientId and clientSecret/, 2, config(OAUTH, ENDPOINT)],
  [/must start with https/, 2, config(OAUTH, `${URL_IS}app:hunter2@host`)],
  [/Each SASL extension/, 2, config(OAUTH, jaas('extension_auth="hunter2"'))],
  [/Kerberos/, 2, config("sasl.mechanism=GSSAPI")],
  [/Cannot read the token file/, 2, ["--token-file", join(directory, "absent")]],
  [/not the token itself/, 2, ["--token-file", token]],
  [/Did you mean "--token-file"/, 2, ["--token", token]],
  [/either --user or --token-command/, 2, ["--user", "a", "--token-command", PRINT]],
  [/status 401 \(invalid_client\)/, 1, config(OAUTH, ENDPOINT, jaas("clientId=other clientSecret=hunter2"))],
  [/exit code 3. Expired: \S*\[token\]/, 1, ["--token-command", `echo hunter2; echo Expired: ${token} >&2; exit 3`]],
  [/--token-command took longer/, 1, ["--token-command", "exec sleep 600", "--timeout", "1"]],
  [/provides no token/, 1, ["--token-file", file("")]],
  [/provides text that is not valid UTF-8 \(line 1\)/, 1, ["--token-command", "printf 'hunter2\\344'"]],
  [/only the token/, 1, ["--token-file", file('{"access_token":"hunter2"}')]],
  [/the token was rejected/, 1, ["--token-file", file("hunter2")]]
])("fails with %s, and shows no secret", async (reason, code, flags) => {
  const printed = await list(...flags)
  expect(printed).toMatchObject({ code, stderr: expect.stringMatching(reason) })
  expect(printed.stderr).not.toMatch(/hunter2|eyJ|Waiting up to 30/)
})

it.each(["utf8", "utf16le"] as const)("reads files as Windows saves them, in %s", async (encoding) => {
  const saved = (path: string) => {
    const copy = file()
    writeFileSync(copy, `\ufeff${readFileSync(path, "utf8").replaceAll("\n", "\r\n")}`, encoding)
    return copy
  }
  const path = saved(file(token))
  const continued = jaas('\\\n  clientId="app" \\\n  clientSecret="hunter2" scope="a b"')
  for (const flags of [
    ["--token-file", path],
    ["--command-config", saved(properties(OAUTH, URL_IS + pathToFileURL(path)))],
    ["--command-config", saved(properties(OAUTH, ENDPOINT, continued))],
    ["--token-command", `cat "${path}"`]
  ])
    expect(await list(...flags), flags[0]).toEqual({ ...LISTED, stderr: "" })
})

it("waits out an outage of the identity provider", async () => {
  outages = 2
  expect(await list(...JAVA)).toMatchObject(LISTED)
})

it("prefers a flag to a variable, and a variable to the properties", async () => {
  vi.stubEnv("CHRONIK_TOKEN_COMMAND", PRINT)
  expect(await list(...MSK)).toMatchObject(LISTED)
  vi.stubEnv("CHRONIK_USER", "alice")
  expect(await list("--token-file", file(token))).toMatchObject(LISTED)
})

it("sends the token to the broker's registry and admin port", async () => {
  const flags = ["--token-command", PRINT]
  expect(await commandLine("schema", "list", "-b", broker.bootstrap, ...flags)).toMatchObject({ code: 0 })
  expect(broker.admin).toBeTypeOf("string")
  expect(await commandLine("fibers", "--admin", broker.admin!, ...flags)).toMatchObject({ code: 0 })
})

it("gives each side of a mirror its own token", async () => {
  await using target = await startBroker({ config: secured })
  const plan = (...flags: Array<string>) =>
    commandLine("mirror", "--from", broker.bootstrap, "-b", target.bootstrap, "--dry-run", ...flags)
  vi.stubEnv("CHRONIK_TOKEN_COMMAND", PRINT)
  expect((await plan("--timeout", "2")).stderr).toContain("--from-token-file")
  expect(await plan("--from-token-file", file(token))).toMatchObject(LISTED)
  expect((await plan("--from-command-config", MSK[1]!)).stderr).toContain('--from-token-command "python3')
})

it("reads the file for each login, adds the extensions, and retries a source that has worked", async () => {
  const path = file("first")
  const { sasl } = readCommandConfig(properties(OAUTH, jaas("extension_a=1"), "sasl.oauthbearer.extensions=b=2, c=3=4"))
  const fetch = fetchBearerToken(tokenLogin(tokenFile(path), sasl?.extensions), 60_000)
  expect((await Effect.runPromise(fetch)).message).toBe("n,,\x01auth=Bearer first\x01a=1\x01b=2\x01c=3=4\x01\x01")
  rmSync(path)
  expect(await Effect.runPromise(Effect.flip(fetch))).toMatchObject({
    retriable: true,
    message: expect.stringContaining("cannot be read")
  })
  writeFileSync(path, "second")
  expect((await Effect.runPromise(fetch)).bearer).toBe("second")
})

it("runs the command once for concurrent logins", async () => {
  const runs = file("")
  const { fetchToken } = tokenLogin(sourceOf({ kind: "token-command", name: "", value: `echo run | tee -a "${runs}"` }))
  await Promise.all([fetchToken(60_000), fetchToken(60_000)])
  await fetchToken(60_000)
  expect(readFileSync(runs, "utf8")).toBe("\nrun\nrun\n")
})

it("reads a password under librdkafka's names", () => {
  const { sasl } = readCommandConfig(properties("sasl.mechanisms=PLAIN", "sasl.username=key", "sasl.password=a=b;c"))
  expect(sasl?.credentials()).toMatchObject({ mechanism: "PLAIN", user: "key", password: "a=b;c" })
})
