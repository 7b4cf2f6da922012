/** Roles and profiles, through AWS's own provider and stand-ins on loopback. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import type { Variables } from "@chronik-effect/platform/http/HttpProxy.ts"
import { Clock, Effect, Exit, Logger, Result, Scope } from "effect"
import { TestClock } from "effect/testing"
import { beforeEach, expect, it, onTestFinished } from "vitest"
import { type AwsAnswer, askAws } from "../../src/io/AwsThread.ts"
import { type BucketLocation, parseLocation } from "../../src/objects/Location.ts"
import type { ObjectStore } from "../../src/objects/ObjectStore.ts"
import { openStore } from "../../src/objects/Open.ts"
import { S3Client } from "../../src/objects/S3Client.ts"
import { fixedCredentials, renewedCredentials } from "../../src/objects/S3Credentials.ts"
import { findS3Settings } from "../../src/objects/S3Settings.ts"
import { KEYS, sendError } from "./Endpoint.ts"
import { startForwardProxy } from "./ForwardProxy.ts"
import { type RoleServer, startRoleServer } from "./RoleServer.ts"
import { type S3Server, startS3Server } from "./S3Server.ts"

const run = Effect.runPromise
const ARN = "arn:aws:iam::123456789012:role/kafka"
const PROFILE_KEYS = `aws_access_key_id=id\naws_secret_access_key=${KEYS.AWS_SECRET_ACCESS_KEY}`

let server: S3Server
let roles: RoleServer
let folder: string
beforeEach(async () => {
  server = await startS3Server()
  roles = await startRoleServer()
  folder = mkdtempSync(join(tmpdir(), "chronik-aws-"))
  return () => Promise.all([server.close(), roles.close(), rmSync(folder, { recursive: true })])
})

const file = (name: string, content: string | Buffer): string => {
  writeFileSync(join(folder, name), content)
  return join(folder, name)
}
const open = (variables: Variables, location = server.location("p")): Promise<ObjectStore> => {
  const scope = Scope.makeUnsafe()
  onTestFinished(() => run(Scope.close(scope, Exit.void)))
  return run(Scope.provide(openStore(location, variables), scope))
}
const ask = (variables: Variables) => run(askAws({ needsCredentials: true, region: "eu-west-1" }, variables))
const tokens = () => server.requests.map(({ headers }) => headers["x-amz-security-token"])
const profile = (settings: string): Variables => ({
  AWS_PROFILE: "work",
  AWS_CONFIG_FILE: file("config", `[profile work]\n${settings}`),
  AWS_ENDPOINT_URL_STS: roles.origin
})

const SOURCES = {
  "web identity": () => ({
    AWS_ROLE_ARN: ARN,
    AWS_WEB_IDENTITY_TOKEN_FILE: file("token", roles.identity),
    AWS_ENDPOINT_URL_STS: roles.origin
  }),
  "Pod Identity": () => ({
    AWS_CONTAINER_CREDENTIALS_FULL_URI: `${roles.origin}/v1/credentials`,
    AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file("token", roles.identity)
  }),
  ECS: () => ({ AWS_CONTAINER_CREDENTIALS_FULL_URI: `${roles.origin}/task` }),
  EC2: () => ({ AWS_EC2_METADATA_DISABLED: "false", AWS_EC2_METADATA_SERVICE_ENDPOINT: roles.origin }),
  "a profile's role": () =>
    profile(`role_arn=${ARN}\nsource_profile=base\n[profile base]\naws_access_key_id=base\naws_secret_access_key=s`),
  "a profile's web identity": () => profile(`role_arn=${ARN}\nweb_identity_token_file=${file("token", roles.identity)}`)
}

it.each(Object.entries(SOURCES))(
  "%s: opens during an outage, and replaces an expired token once",
  async (_, source) => {
    roles.intercept = (_, response) => void response.writeHead(503).end()
    const store = await open(source())
    roles.intercept = (_, response) => {
      roles.intercept = undefined
      response.writeHead(503).end()
    }
    await run(store.put("k", [Buffer.from("value")]))
    roles.identity = "hunter2-rotated"
    file("token", roles.identity)
    server.intercept = ({ headers }, response, proceed) =>
      headers["x-amz-security-token"] === "session-1" ? sendError(response, 400, "ExpiredToken") : proceed()
    await run(Effect.all([store.get("k"), store.list("")], { concurrency: 2 }))
    expect(tokens().sort()).toEqual(["session-1", "session-1", "session-1", "session-2", "session-2"])
  }
)

it.each(Object.entries(SOURCES))("%s: uses the proxy only for STS", async (_, source) => {
  using proxy = await startForwardProxy(roles.origin)
  const variables = { ...source(), http_proxy: proxy.url, no_proxy: "", NO_PROXY: "", NODE_USE_ENV_PROXY: "1" }
  expect(await ask(variables)).toMatchObject({
    credentials: { sessionToken: "session-1" },
    expiresAtMs: Date.UTC(2099, 0)
  })
  expect(proxy.requests).toEqual("AWS_ENDPOINT_URL_STS" in variables ? [`POST ${roles.origin}/`] : [])
})

it.each(["endpoint_url=", "services=own\n[services own]\ns3 =\n  endpoint_url="])(
  "uses a profile's region and %j, and reads rotated keys",
  async (setting) => {
    const rest = `\nregion=eu-north-1\n${setting}${server.origin}`
    const store = await open(profile(`${PROFILE_KEYS}old${rest}`), "s3://archive/p")
    expect(store.location).toBe(server.location("p"))
    await expect(run(store.list(""))).rejects.toThrow("the profile or the role are current")
    profile(PROFILE_KEYS + rest)
    await run(store.list(""))
    expect(server.requests.at(-1)?.headers.authorization).toContain("/eu-north-1/")
  }
)

it("takes neither keys nor an endpoint from a profile if the variables have keys", async () => {
  const variables = { ...profile(`${PROFILE_KEYS}wrong\nendpoint_url=${roles.origin}`), ...KEYS }
  expect((await open(variables, "s3://archive/p")).location).toBe("s3://archive/p")
  expect(await run((await open({ ...variables, AWS_PROFILE: "absent" })).list(""))).toMatchObject({ objects: [] })
})

/** Returns the warnings, and then the origin of a request or its failure. Nothing is sent. */
const outcome = async (variables: Variables): Promise<string> => {
  const lines: Array<unknown> = []
  const location = Result.getOrThrow(parseLocation("s3://bkt")) as BucketLocation
  const keys = fixedCredentials({ accessKeyId: "id", secretAccessKey: "secret" })
  const last = await Effect.flatMap(findS3Settings(location, variables), (settings) =>
    new S3Client(settings, ({ origin }) => Effect.fail({ reason: "rejected", code: "", text: origin }), keys)
      .send({ method: "GET" }, () => undefined)
      .pipe(Effect.mapError(({ text }) => text))
  ).pipe(Effect.flip, Effect.provide(Logger.layer([Logger.make(({ message }) => lines.push(message))])), run)
  return [...lines, typeof last === "string" ? last : last.message].join(" ")
}

it.each<[string, Variables, RegExp]>([
  ["region=eu-west-1", KEYS, /^https:..bkt.s3.eu-west-1/],
  ["region=cn-north-1", KEYS, /region does not apply.*s3.us-east-1/],
  ["region=eu-west-1\nendpoint_url=http://localhost", KEYS, /endpoint_url does not apply.*s3.us-east-1/],
  ["credential_source=Environment\nmax_attempts=1", KEYS, /max_attempts is not supported.*role does not apply/],
  ["", { ...KEYS, AWS_CONFIG_FILE: "", AWS_USE_FIPS_ENDPOINT: "true" }, /^https:..bkt.s3-fips.us-east-1/],
  ["use_fips_endpoint=true\ns3=\n  use_dualstack_endpoint=True", {}, /^https:..bkt.s3-fips.dualstack.us-east-1/],
  ["use_fips_endpoint=true\nregion=eu-west-1", {}, /^FIPS endpoints need.*false.$/],
  ["use_fips_endpoint=true\nregion=eu-west-1", KEYS, /FIPS endpoints need.*s3.eu-west-1/],
  ["ignore_configured_endpoint_urls=true\nendpoint_url=http://a", { AWS_ENDPOINT_URL: "http://b" }, /^https:..bkt.s3/],
  ["ignore_configured_endpoint_urls=true", { ...KEYS, AWS_ENDPOINT_URL: "http://b" }, /not apply.*http:..b$/],
  ["ca_bundle=absent", {}, /PEM certificates.$/],
  ["ca_bundle=absent", KEYS, /PEM certificates.$/],
  ["region=eu-west-1", { AWS_PROFILE: "", AWS_DEFAULT_PROFILE: "work" }, /^https:..bkt.s3.eu-west-1/],
  ["", { AWS_SHARED_CREDENTIALS_FILE: "." }, /AWS_SHARED_CREDENTIALS_FILE: EISDIR/],
  ["[profile empty]", { AWS_PROFILE: "empty", AWS_WEB_IDENTITY_TOKEN_FILE: "token" }, /Set AWS_ROLE_ARN too/]
])("obeys or reports the settings %j (%#)", async (settings, variables, expected) => {
  expect(await outcome({ ...profile(`${PROFILE_KEYS}\n${settings}`), HOME: folder, ...variables })).toMatch(expected)
})

it.each(["utf8", "utf16le"] as const)("reads a hand-written file in %s", async (encoding) => {
  const text = `\ufeff[default]#ours\r\nAWS_ACCESS_KEY_ID: Id\r\n; old\r\nAWS_SECRET_ACCESS_KEY = A:b=\r\n[other];theirs\r\n${PROFILE_KEYS}`
  const answer = await ask({ ...SOURCES.EC2(), AWS_SHARED_CREDENTIALS_FILE: file("keys", Buffer.from(text, encoding)) })
  expect(answer.credentials).toEqual({ accessKeyId: "Id", secretAccessKey: "A:b=" })
})

it("names a file that it cannot decode, and takes no other identity instead", async () => {
  const path = file("latin", Buffer.from(`[default]\n# caf\xe9\n${PROFILE_KEYS}`, "latin1"))
  const cause = `${path} is not valid UTF-8 (line 2)`
  await expect(open({ ...SOURCES.EC2(), AWS_CONFIG_FILE: path })).rejects.toThrow(`${cause}). Save it as UTF-8.`)
  expect(roles.issued).toBe(0)
  expect(await outcome({ ...KEYS, AWS_CONFIG_FILE: path })).toContain(`${cause}), so they do not apply.`)
  expect(await outcome({ ...profile(PROFILE_KEYS), AWS_CA_BUNDLE: path })).toContain(`certificates, but ${cause}.`)
})

it("does not open without a source", async () => {
  await expect(open({})).rejects.toThrow("a profile or a role, but none was found")
  await expect(open({ ...SOURCES.EC2(), AWS_PROFILE: "typo" })).rejects.toThrow(
    "AWS_PROFILE cannot be used (not found)"
  )
  roles.intercept = (_, response) => void response.writeHead(404).end()
  await expect(open(SOURCES.EC2())).rejects.toThrow("provided no role (HTTP 404)")
})

it("quotes no secret, and takes no other identity after a failure", async () => {
  const store = await open({ ...SOURCES["web identity"](), ...SOURCES.EC2() })
  file("token", "hunter2-wrong")
  await expect(run(store.list(""))).rejects.toThrow(/^(?!.*hunter2).*cannot be assumed \(HTTP 403, AccessDenied\)/)
  const failing = profile("credential_process=echo hunter2 >&2 && exit 1")
  expect((await ask({ ...failing, ...SOURCES.EC2() })).problem).toBe("no valid credentials")
  roles.intercept = (_, response) => void response.end("hunter2")
  expect((await ask(SOURCES.ECS())).problem).toBe("no valid credentials")
  expect(roles.issued).toBe(0)
})

/** Returns, for a request in each of the minutes, the minute in which its credentials were issued. */
const issuedAt = (minutes: ReadonlyArray<number>, lifeMinutes: number, down: ReadonlyArray<number> = []) =>
  Effect.gen(function* () {
    const answer = Effect.map(Clock.currentTimeMillis, (nowMs): AwsAnswer => {
      if (down.includes(nowMs / 60_000)) return { source: "container", code: "down" }
      const credentials = { accessKeyId: `${nowMs / 60_000}`, secretAccessKey: "" }
      return { source: "container", credentials, expiresAtMs: nowMs + lifeMinutes * 60_000 }
    })
    const { current } = renewedCredentials(answer, 0, yield* Effect.scope)
    const request = Effect.match(current, {
      onSuccess: (one) => Number(one.accessKeyId),
      onFailure: ({ code }) => code
    })
    return yield* Effect.forEach(minutes, (minute) =>
      TestClock.setTime(minute * 60_000).pipe(Effect.andThen(request), Effect.tap(Effect.yieldNow))
    )
  }).pipe(Effect.scoped, Effect.provide(TestClock.layer()), run)

it("renews in the background, and keeps valid credentials while their source is down", async () => {
  expect(await issuedAt([0, 54, 55, 56, 200], 60)).toEqual([0, 0, 0, 55, 200])
  expect(await issuedAt([0, 55, 59, 60, 61], 60, [55, 59, 60])).toEqual([0, 0, 0, "down", 61])
})

it("uses credentials that a wrong clock shows as expired", async () => {
  expect(await issuedAt([0, 0.25, 1, 1.25], -60)).toEqual([0, 0, 0, 1])
})
