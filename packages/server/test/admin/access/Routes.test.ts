/** Which paths of the admin port need a key or a user. The connections are streams in memory. */
import { request } from "node:http"
import type { Socket } from "node:net"
import { duplexPair } from "node:stream"
import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { expect, it } from "@effect/vitest"
import { Context, Effect, Logger } from "effect"
import { makeAdminServer } from "../../../src/admin/AdminServer.ts"
import { fault } from "../../../src/admin/calls/Responses.ts"
import { NodeConfig } from "../../../src/config/NodeConfig.ts"
import { CurrentAuthenticator } from "../../../src/network/Authenticator.ts"

const config = { listeners: [{ name: "A", protocol: "SASL_PLAINTEXT" }], broker: { text: () => undefined } }
const authenticator = { logIn: () => Effect.succeed({ principal: userPrincipal("ann"), isValid: () => true }) }
const node = Context.add(Context.make(NodeConfig, config as never), CurrentAuthenticator, authenticator as never)
const KEYS = { key: Buffer.from("admin"), metricsKey: Buffer.from("metrics") }
/** Stands for the calls of the test kit, such as the injection of faults. */
const testingCalls = {
  rpcs: new Map([["Testing", AdminRpcs.requests.get("Status")!]]),
  views: new Map(),
  calls: Effect.fail(fault(503, "Unavailable", "The call has run."))
}

it.live.each([
  ["/api", "Bearer metrics", "opens only /metrics"],
  ["/api/Testing", "Bearer metrics", "opens only /metrics"],
  ["/rpc", "Bearer metrics", "opens only /metrics"],
  ["/unknown", "Bearer metrics", "opens only /metrics"],
  ["/metrics", "Bearer other", "requires the metrics key"],
  ["/health", "Bearer other", '"up"'],
  ["/api/Testing", "Bearer admin", "The call has run."],
  ["/api/Testing", `Basic ${btoa("ann:secret")}`, "Use the admin key."]
])("%s with %s", ([path, authorization, expected]) =>
  Effect.gen(function* () {
    const serveHttp = yield* makeAdminServer(KEYS, { node: node as never }, testingCalls)
    const [near, far] = duplexPair() as unknown as [Socket, Socket]
    serveHttp(far, { onRequest: () => {}, state: () => "idle" })
    const headers = { authorization, "content-type": "application/json" }
    const body = yield* Effect.callback<string>((resume) => {
      request({ createConnection: () => near, method: "POST", path, headers }, (response) =>
        response.on("data", (bytes) => resume(Effect.succeed(String(bytes))))
      ).end("{}")
    })
    expect(body).toContain(expected)
  }).pipe(Effect.provide(Logger.layer([])))
)
