/** Who a request to the admin port is: a user, the holder of a key, or nobody. */
import { userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { Context, Effect, Logger, Option } from "effect"
import * as Headers from "effect/http/Headers"
import * as HttpServerResponse from "effect/http/HttpServerResponse"
import { describe, expect, it } from "vitest"
import { makeGuarded } from "../../../src/admin/AdminServer.ts"
import type { AdminKeys, Exposure } from "../../../src/admin/http/Guard.ts"
import { RequestPlaces } from "../../../src/admin/http/RequestPlaces.ts"
import { NodeConfig } from "../../../src/config/NodeConfig.ts"
import { RequestsInProgress } from "../../../src/io/http/HttpServer.ts"
import { AdminPort } from "../../../src/network/AdminPort.ts"
import { type Authenticator, CurrentAuthenticator } from "../../../src/network/Authenticator.ts"

/** The start of a certificate, up to its subject `CN=al` or `CN=xy`. */
const certificateOf = (name: string) =>
  Buffer.from(`301c301a020101300030003000300d310b300906035504030c02${Buffer.from(name).toString("hex")}3000`, "hex")
const TRUSTED = { authorized: true, getPeerCertificate: () => ({ raw: certificateOf("al") }) }
const UNMAPPED = { authorized: true, getPeerCertificate: () => ({ raw: certificateOf("xy") }) }
const UNTRUSTED = { ...TRUSTED, authorized: false }

/** Accepts the password "secret" and the token "a.b.c". The principal's name ends with the listener. */
const authenticator: Pick<Authenticator, "logIn"> = {
  logIn: (listener, claim) => {
    const [name, isRight] =
      "token" in claim ? ["bearer", claim.token === "a.b.c"] : [claim.user, claim.password === "secret"]
    const principal = { type: name === "node" ? "Node" : "User", name: `${name}@${listener}`, token: false }
    return isRight
      ? Effect.succeed({ principal, isValid: () => true })
      : Effect.fail({ message: "wrong", reason: "wrong" })
  }
}
const certificates = { principalOf: (subject: string) => (subject === "CN=al" ? userPrincipal("al") : undefined) }

interface Case {
  readonly keys?: AdminKeys
  readonly exposure?: Exposure
  readonly headers?: Readonly<Record<string, string>>
  readonly socket?: object
  /** Each listener is named after its protocol, or has the form NAME:PROTOCOL. */
  readonly listeners?: ReadonlyArray<string>
  readonly settings?: Readonly<Record<string, string>>
  readonly isStarting?: boolean
  readonly from?: string
  /** Receives the warnings. The request is sent twice, to show a repeated one. */
  readonly warnings?: Array<string>
}

/** Returns the user's name, "full access", or the tag of the rejection. */
async function callerOf(given: Case): Promise<string> {
  const { keys = { key: Buffer.from("key") }, exposure = "private", socket = {}, settings = {} } = given
  const listeners = (given.listeners ?? ["SASL_PLAINTEXT"]).map((text) => text.split(":"))
  const config = {
    listeners: listeners.map(([name, protocol = name]) => ({ name, protocol })),
    broker: { text: (name: string) => settings[name] }
  }
  const node = Context.make(NodeConfig, config as never).pipe(
    Context.add(AdminPort, { certificates } as never),
    Context.add(CurrentAuthenticator, authenticator as Authenticator)
  )
  const guarded = makeGuarded(keys, { node: given.isStarting ? undefined : (node as never) }, new RequestPlaces())
  const headers = Headers.fromInput({ host: "localhost", ...given.headers })
  const request = { headers, source: { socket }, remoteAddress: Option.some(given.from ?? "127.0.0.1") }
  const handle = guarded(exposure, (_, user) =>
    Effect.succeed(
      HttpServerResponse.text(user === undefined ? "full access" : user.isValid() ? user.principal.name : "revoked")
    )
  )
  const response = await handle(request as never).pipe(
    Effect.scoped,
    Effect.repeat({ times: given.warnings ? 1 : 0 }),
    Effect.provideService(RequestsInProgress, () => 0),
    Effect.provide(Logger.layer([Logger.make(({ message }) => given.warnings?.push(String(message)))])),
    Effect.runPromise
  )
  const text = await HttpServerResponse.toWeb(response).text()
  return response.status === 200 ? text : `${response.status} ${/"reason":\s*\{\s*"_tag":\s*"(.*?)"/.exec(text)?.[1]}`
}

const basic = (text: string, more = {}) => ({ headers: { authorization: `Basic ${btoa(text)}`, ...more } })
const bearer = (token: string) => ({ headers: { authorization: `Bearer ${token}` } })
const ALICE = basic("alice:secret")
const ASKS = { "x-chronik-login": "1" }

describe("with an admin key", () => {
  it.each<[string, Case, string]>([
    ["nothing", {}, "401 key-required"],
    ["the key", bearer("key"), "full access"],
    ["another key", bearer("other"), "401 key-rejected"],
    ["the key and a certificate", { ...bearer("key"), socket: TRUSTED, listeners: ["SSL"] }, "full access"],
    ["a password", ALICE, "alice@SASL_PLAINTEXT"],
    ["a wrong password", basic("alice:wrong"), "401 password-rejected"],
    ["a token", bearer("a.b.c"), "bearer@SASL_PLAINTEXT"],
    ["a wrong token", bearer("a.b.x"), "401 token-rejected"],
    ["a key that contains a token", bearer("+a.b.c"), "401 key-rejected"],
    ["another scheme", { headers: { authorization: "Digest key" } }, "401 key-required"],
    ["a node's password", basic("node:secret"), "401 password-rejected"],
    ["a password from another site", basic("alice:secret", { origin: "http://other" }), "403 origin-not-allowed"],
    ["a password without SASL", { ...ALICE, listeners: ["PLAINTEXT"] }, "401 login-not-offered"],
    ["a password while the node starts", { ...ALICE, isStarting: true }, "503 undefined"],
    ["a password for the metrics", { ...ALICE, exposure: "metrics" }, "alice@SASL_PLAINTEXT"],
    ["a wrong password at a probe", { ...basic("alice:wrong", ASKS), exposure: "public" }, "full access"]
  ])("%s", async (_, given, caller) => expect(await callerOf(given)).toBe(caller))
})

describe("without an admin key", () => {
  it.each<[string, Case, string]>([
    ["nothing", {}, "full access"],
    ["a proxy's password", basic("web:other"), "full access"],
    ["a login", basic("alice:secret", ASKS), "alice@SASL_PLAINTEXT"],
    ["a wrong login", basic("alice:wrong", ASKS), "401 password-rejected"],
    ["a login without SASL", { ...basic("alice:wrong", ASKS), listeners: ["PLAINTEXT"] }, "full access"],
    ["a proxy's token", { headers: { ...bearer("a.b.x").headers, ...ASKS } }, "full access"],
    ["a login under a foreign name", basic("alice:secret", { ...ASKS, host: "example.com" }), "403 host-not-allowed"]
  ])("%s", async (_, given, caller) => expect(await callerOf({ ...given, keys: {} })).toBe(caller))
})

describe("the listener decides", () => {
  const required = (name: string) => ({ [`listener.name.${name}.ssl.client.auth`]: "required" })
  const mutual = { ...ALICE, listeners: ["SASL_SSL"], settings: required("sasl_ssl") }
  const two = ["PLAINTEXT", "A:SASL_SSL", "B:SASL_SSL"]
  const ofB = { "schema.registry.listener.name": "b" }

  it.each<[string, Case, string]>([
    ["a certificate", { socket: TRUSTED, listeners: ["PLAINTEXT", "SSL"] }, "al"],
    ["an untrusted certificate", { socket: UNTRUSTED, listeners: ["SSL"] }, "401 key-required"],
    ["a certificate without a mapping", { socket: UNMAPPED, listeners: ["SSL"] }, "401 login-not-offered"],
    [
      "a certificate that needs a password too",
      { socket: TRUSTED, listeners: ["SASL_SSL", "SSL"] },
      "401 login-not-offered"
    ],
    ["a certificate without TLS", { socket: TRUSTED }, "401 login-not-offered"],
    ["a password with its certificate", { ...mutual, socket: TRUSTED }, "alice@SASL_SSL"],
    ["a password without its certificate", { ...mutual, socket: UNTRUSTED }, "401 certificate-required"],
    [
      "a certificate with a wrong password",
      { ...mutual, ...basic("alice:x"), socket: TRUSTED },
      "401 password-rejected"
    ],
    [
      "a certificate of another listener",
      { ...mutual, socket: TRUSTED, listeners: ["SSL", "SASL_SSL"] },
      "401 certificate-required"
    ],
    ["the first listener with SASL", { ...ALICE, listeners: two, settings: required("b") }, "alice@A"],
    ["the registry's listener", { ...ALICE, listeners: two, settings: ofB }, "alice@B"]
  ])("%s", async (_, given, caller) => expect(await callerOf(given)).toBe(caller))
})

it.each<[string, Case, ReadonlyArray<string>]>([
  ["a password over the network", { from: "10.0.0.1" }, ["over plain HTTP"]],
  ["a password over TLS", { from: "10.0.0.1", socket: { encrypted: true } }, []],
  ["a password over loopback", {}, []],
  ["an ignored login", { ...basic("alice:secret", ASKS), keys: {}, listeners: ["PLAINTEXT"] }, ["has full access"]]
])("warns at most once of %s", async (_, given, expected) => {
  const warnings: Array<string> = []
  await callerOf({ ...ALICE, ...given, warnings })
  expect(warnings).toEqual(expected.map((text) => expect.stringContaining(text)))
})
