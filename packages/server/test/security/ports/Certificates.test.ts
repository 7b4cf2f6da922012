/** Who a client is at each port, given its certificate. The connections are streams in memory. */

import { get } from "node:http"
import type { Socket } from "node:net"
import { duplexPair } from "node:stream"
import { connect } from "node:tls"
import { clientAuthOf } from "@chronik-effect/core/config/ListenerConfig.ts"
import { ALLOW_PLAINTEXT } from "@chronik-effect/core/config/PeerTls.ts"
import { encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import type { Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { principalText, userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { Addresses, type Connect, ConnectFailed } from "@chronik-effect/platform/net/NetClient.ts"
import { Context, Effect, Layer, Logger, Result, type Scope } from "effect"
import { describe, expect, it } from "vitest"
import { signedCertificates } from "../../../../cli/src/commands/cert/Cert.ts"
import { NodeConfig } from "../../../src/config/NodeConfig.ts"
import { AcceptedSocket, type Listening, listen, type NetSocket, Ports } from "../../../src/io/net/Net.ts"
import { trustedCertificateOf } from "../../../src/io/tls/SecuredSocket.ts"
import { type Authenticator, CurrentAuthenticator } from "../../../src/network/Authenticator.ts"
import { type Certificates, makeCertificates, makeListenerCertificates } from "../../../src/network/Certificates.ts"
import type { ConnectionLimits } from "../../../src/network/ConnectionUsage.ts"
import { KafkaListener } from "../../../src/network/KafkaListener.ts"
import { KafkaPort } from "../../../src/network/KafkaPort.ts"
import { strictestListener } from "../../../src/network/PeerListener.ts"
import { layerPeerSecurity } from "../../../src/network/PeerSecurity.ts"
import { RequestHandler } from "../../../src/network/RequestHandler.ts"
import { makeRegistryServer } from "../../../src/registry/RegistryServer.ts"
import { type Ambient, layerAmbient } from "../../Ambient.ts"

const wanted = ["node", "ann"].map((file) => ({ file, subject: `CN=${file}`, names: ["localhost"] }))
const [files, foreign] = [await signedCertificates(wanted, 1), await signedCertificates(wanted, 1)]
const CLIENTS = { plain: undefined, anonymous: undefined, trusted: files.get("ann"), untrusted: foreign.get("ann") }

type Client = keyof typeof CLIENTS
type Settings = Readonly<Record<string, string>>
type Done = (outcome: string) => void

/** Both CAs have the same name, so OpenSSL may fail on the signature first. */
const UNTRUSTED = /certificate was rejected|signature failure/
const REQUEST = Buffer.concat(encodeRequestFrame(ApiVersionsApi, 0, 1, null, {}))
const REQUIRED = { "ssl.client.auth": "required" }
const REQUESTED = { "ssl.client.auth": "requested" }
const mapped = (rule: string) => ({ ...REQUIRED, "ssl.principal.mapping.rules": `RULE:${rule}` })

/** Runs a port until it reports an outcome. A warning counts as one. */
function outcomeOf(
  protocol: string,
  settings: Settings,
  run: (done: Done) => Effect.Effect<unknown, unknown, Ambient | NodeConfig | Scope.Scope>
): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>()
  const broker = new Map(
    Object.entries({
      listeners: `${protocol}://127.0.0.1:0`,
      "ssl.keystore.certificate.chain": files.get("node")!,
      "ssl.keystore.key": files.get("node")!,
      "ssl.truststore.certificates": files.get("ca.pem")!,
      ...settings
    })
  )
  const logger = Logger.layer([Logger.make(({ message }) => resolve(String(message)))])
  return Effect.andThen(
    run(resolve),
    Effect.promise(() => promise)
  ).pipe(Effect.scoped, Effect.provide([NodeConfig.layer({ broker }), layerAmbient, logger]), Effect.runPromise)
}

const firstListener = Effect.gen(function* () {
  const config = yield* NodeConfig
  const listener = config.listeners[0]!
  const certificates: Certificates | undefined = listener.protocol.endsWith("SSL")
    ? yield* makeListenerCertificates(config, listener)
    : undefined
  return { listener, certificates }
})

/** Returns the two ends of a connection. */
function connectionOf(client: Client): readonly [client: Socket, server: Socket] {
  const [near, far] = duplexPair() as unknown as [Socket, Socket]
  const pem = CLIENTS[client]
  const options = { socket: near, servername: "localhost", ca: files.get("ca.pem"), cert: pem, key: pem }
  return [(client === "plain" ? near : connect(options)).on("error", () => {}), far]
}

/** Returns a port at which this client connects and sends a request. */
const portWith = (client: Client): Listening => ({
  host: "127.0.0.1",
  port: 0,
  stopAccepting: () => {},
  accept: (take) => {
    const [near, far] = connectionOf(client)
    take(new AcceptedSocket(far, "data"))
    near.write(REQUEST)
  }
})

describe("at a Kafka listener", () => {
  const NO_RULE = "no rule in ssl.principal.mapping.rules"
  const NO_SASL = "SASL authentication is not available"
  const OWN = { "listener.name.sasl_ssl.ssl.client.auth": "required" }

  it.each<[string, Settings, Client, string | RegExp]>([
    ["PLAINTEXT", REQUIRED, "plain", "User:ANONYMOUS"],
    ["SSL", {}, "trusted", "User:ANONYMOUS"],
    ["SSL", REQUESTED, "anonymous", "User:ANONYMOUS"],
    ["SSL", REQUESTED, "trusted", "User:CN=ann"],
    ["SSL", REQUESTED, "untrusted", UNTRUSTED],
    ["SSL", REQUIRED, "anonymous", "presented no certificate"],
    ["SSL", REQUIRED, "trusted", "User:CN=ann"],
    ["SSL", REQUIRED, "untrusted", UNTRUSTED],
    ["SSL", { ...REQUIRED, "listener.name.ssl.ssl.client.auth": "none" }, "anonymous", "User:ANONYMOUS"],
    ["SSL", mapped("^CN=(.*)$/$1/U"), "trusted", "User:ANN"],
    ["SSL", mapped("^CN=bob$/bob/"), "trusted", NO_RULE],
    ["SSL", mapped("^CN=.*$//"), "trusted", NO_RULE],
    ["SASL_PLAINTEXT", {}, "plain", "needs a login"],
    ["SASL_SSL", REQUIRED, "anonymous", "needs a login"],
    ["SASL_SSL", OWN, "anonymous", "presented no certificate"],
    ["SASL_SSL", OWN, "trusted", "needs a login"],
    ["SASL_PLAINTEXT", {}, "plain", NO_SASL]
  ])("%s with %j and a %s client: %s", async (protocol, settings, client, expected) => {
    const outcome = await outcomeOf(protocol, settings, (done) =>
      Effect.flatMap(firstListener, ({ listener, certificates }) => {
        const listeners = [{ ...listener, certificates, socket: portWith(client) }]
        const authenticator = { accept: () => () => done("needs a login") }
        const handler: RequestHandler["Service"] = {
          handle: ({ connection }) => done(principalText(connection.principal)),
          closed: () => {}
        }
        return Layer.build(
          Layer.provide(KafkaListener.layerOnPort({ drainMs: 0, lingerMs: 0 }), [
            Layer.succeed(KafkaPort, { listeners } as never),
            Layer.succeed(RequestHandler, handler),
            Layer.succeed(CurrentAuthenticator, expected === NO_SASL ? undefined : (authenticator as never))
          ])
        )
      })
    )
    expect(outcome).toMatch(expected)
  })

  const ADMITTED = "User:ann from 10.0.0.1"
  const limitOf = (address: string, max: number) => ({ overrides: new Map([[address, max]]) })

  it.each<[string, "process" | "network", Partial<ConnectionLimits>, string]>([
    ["without a limit", "process", {}, ADMITTED],
    ["to a full node", "process", { connectionsMax: 0 }, ADMITTED],
    ["to a full node", "network", { connectionsMax: 0 }, "max.connections=0 is reached"],
    ["if all addresses are forbidden", "process", { connectionsPerIpMax: 0 }, "max.connections.per.ip=0 is reached"],
    ["from a forbidden address", "process", limitOf("10.0.0.1", 0), "max.connections.per.ip.overrides=0 is reached"],
    ["if another address is forbidden", "process", limitOf("10.0.0.2", 0), ADMITTED],
    [
      "from the only allowed address, to a full node",
      "process",
      { connectionsMax: 0, connectionsPerIpMax: 0, ...limitOf("10.0.0.1", 1) },
      ADMITTED
    ]
  ])("a connection %s, through the %s", async (_, way, limits, expected) => {
    const outcome = await outcomeOf("PLAINTEXT", {}, (done) => {
      const socket = way === "network" ? portWith("plain") : { accept: () => {}, stopAccepting: () => {} }
      const handler: RequestHandler["Service"] = {
        handle: ({ connection }) => done(`${principalText(connection.principal)} from ${connection.host}`),
        closed: () => {}
      }
      const connectionLimits = () => ({ connectionsMax: 9, connectionsPerIpMax: 9, ...limits })
      const layer = Layer.provide(KafkaListener.layerOnPort({ drainMs: 0, lingerMs: 0, connectionLimits }), [
        Layer.succeed(KafkaPort, { listeners: [{ name: "A", socket }] } as never),
        Layer.succeed(RequestHandler, handler)
      ])
      return Effect.map(Layer.build(layer), (services) => {
        if (way === "network") return
        Context.get(services, KafkaListener)
          .connectInProcess(userPrincipal("ann"), { data: () => {}, closed: () => {} }, "10.0.0.1")
          .write([REQUEST])
      })
    })
    expect(outcome).toContain(expected)
  })
})

describe("at the schema registry", () => {
  const authenticator: Pick<Authenticator, "logIn"> = {
    logIn: (listener) => Effect.succeed({ principal: userPrincipal(`bob@${listener}`), isValid: () => true })
  }
  const respond = ({ url }: { readonly url: string }, { principal, host }: Requester) =>
    Effect.succeed({ status: url === "/subjects" ? 200 : 404, body: `${principalText(principal)} from "${host}"` })
  const LOGIN = { authorization: "Bearer token" }

  it.each<[string, Settings, Client, Settings, RegExp, address?: string]>([
    ["PLAINTEXT", {}, "plain", {}, /^200 .* from "10.0.0.1"$/, "10.0.0.1"],
    ["PLAINTEXT", {}, "plain", {}, /^200 .* from "10.0.0.1"$/, "::ffff:10.0.0.1"],
    ["PLAINTEXT", {}, "plain", {}, /^200 .* from "fd00::ffff:1"$/, "fd00::ffff:1"],
    ["PLAINTEXT", {}, "plain", { "x-forwarded-for": "10.0.0.2" }, /^200 .* from "10.0.0.1"$/, "10.0.0.1"],
    ["PLAINTEXT", {}, "plain", { "x-forwarded-for": "10.0.0.2" }, /^200 .* from ""$/],
    ["SASL_PLAINTEXT", {}, "plain", LOGIN, /^200 User:bob@SASL_PLAINTEXT from "10.0.0.1"$/, "10.0.0.1"],
    ["PLAINTEXT", {}, "plain", LOGIN, /^200 User:ANONYMOUS/],
    ["PLAINTEXT", {}, "plain", { origin: "http://localhost" }, /^403 .*Origin header/],
    ["PLAINTEXT", {}, "plain", { host: "example.com" }, /^403 .*Host header/],
    ["PLAINTEXT", {}, "plain", { host: "own.example.com" }, /^200/],
    ["SSL", REQUESTED, "anonymous", { host: "example.com" }, /^200 User:ANONYMOUS/],
    ["SSL", REQUESTED, "trusted", LOGIN, /^200 User:CN=ann/],
    ["SSL", mapped("^CN=bob$/bob/"), "trusted", {}, /^401 .*matches no rule/],
    ["SASL_PLAINTEXT", {}, "plain", {}, /^401 .*requires a user/],
    ["SASL_SSL", { "listener.name.sasl_ssl.ssl.client.auth": "required" }, "trusted", {}, /^401 .*requires a user/],
    ["SASL_SSL", {}, "anonymous", LOGIN, /^200 User:bob@SASL_SSL/]
  ])(
    "%s with %j and a %s client with %j (%#)",
    async (protocol, settings, client, headers, expected, remoteAddress) => {
      const outcome = await outcomeOf(
        protocol,
        settings,
        Effect.fnUntraced(function* (done) {
          const { listener, certificates } = yield* firstListener
          const serveHttp = yield* makeRegistryServer({
            listener,
            certificates,
            requestsMax: 1,
            hostNames: () => (protocol === "PLAINTEXT" ? ["own.example.com"] : undefined),
            current: () => ({ authenticator, respond }) as never
          })
          const [near, far] = connectionOf(client)
          const serve = (socket: Socket) => serveHttp(socket, { onRequest: () => {}, state: () => "idle" })
          if (certificates === undefined) serve(Object.assign(far, { remoteAddress }))
          else certificates.server.wrap(far, serve)
          get({ createConnection: () => near, path: "/subjects", headers }, (response) =>
            response.on("data", (body) => done(`${response.statusCode} ${body}`))
          )
        })
      )
      expect(outcome).toMatch(expected)
    }
  )
})

it.each<[Client, string]>([
  ["trusted", "a certificate"],
  ["untrusted", "none"]
])("the admin port accepts a %s client, which has %s", async (client, expected) => {
  const outcome = await outcomeOf(
    "SSL",
    REQUIRED,
    Effect.fnUntraced(function* (done) {
      const { server } = yield* makeCertificates(yield* NodeConfig, "optional")
      server.wrap(connectionOf(client)[1], (socket) => done(trustedCertificateOf(socket) ? "a certificate" : "none"))
    })
  )
  expect(outcome).toBe(expected)
})

it("a client cannot change its certificate by a renegotiation", () => {
  const socket = { authorized: true, getPeerCertificate: () => ({ raw: "first" }) }
  trustedCertificateOf(socket as never)
  socket.getPeerCertificate = () => ({ raw: "second" })
  expect(trustedCertificateOf(socket as never)).toBe("first")
})

it.each([
  ["SASL_PLAINTEXT", "required"],
  ["SSL", undefined]
] as const)("a listener with %s and the setting %s asks for no certificate", (protocol, setting) => {
  expect(clientAuthOf({ text: () => setting }, { name: "A", protocol })).toBe("none")
})

it.each([
  ["", "User:"],
  ["CN=ann", "none"]
])("with a rule that gives an empty name, the subject %j is %s", async (subject, expected) => {
  const outcome = await outcomeOf("SSL", mapped(".*//"), (done) =>
    Effect.map(firstListener, ({ certificates }) => {
      const principal = certificates!.principalOf(subject)
      done(principal ? principalText(principal) : "none")
    })
  )
  expect(outcome).toBe(expected)
})

describe("between nodes", () => {
  const SWITCHING = { [ALLOW_PLAINTEXT]: "true", "security.inter.broker.protocol": "SSL" }
  const secured = <A, E>(use: Effect.Effect<A, E, Scope.Scope>) =>
    Effect.flatMap(NodeConfig, (config) => Effect.provide(use, layerPeerSecurity(config)))

  it.each<[Settings, Client, string | RegExp]>([
    [{}, "trusted", "accepted"],
    [{}, "anonymous", "presented no certificate"],
    [{}, "untrusted", UNTRUSTED],
    [{}, "plain", "does not use TLS"],
    [SWITCHING, "plain", "accepted"],
    [SWITCHING, "anonymous", "presented no certificate"]
  ])("with %j, a %s caller: %s", async (settings, client, expected) => {
    const outcome = await outcomeOf("PLAINTEXT", settings, (done) => {
      const take = (socket: NetSocket) =>
        socket.start({
          target: () => new Uint8Array(64),
          onRead: () => done("accepted") === undefined,
          onHandshakeFailed: (reason) => reason !== "" && done(reason),
          onEnd: () => {},
          onClose: () => {}
        })
      const accepting = Effect.map(listen({ host: "127.0.0.1", port: 0 }), (port) => port.accept(take, done))
      return Effect.provideService(secured(accepting), Ports, () => Effect.succeed(portWith(client)))
    })
    expect(outcome).toMatch(expected)
  })

  it.each<[Settings, string, string]>([
    [{}, "ECONNRESET", "TLS"],
    [SWITCHING, "CERT_HAS_EXPIRED", "TLS"],
    [SWITCHING, "ECONNRESET", "TLS,plaintext"]
  ])("with %j and the error %s, a node tries %s", async (settings, code, expected) => {
    const attempts: Array<string> = []
    const failing: Connect = ({ host, port, tls }) => {
      attempts.push(tls === undefined ? "plaintext" : "TLS")
      return Effect.fail(new ConnectFailed({ host, port, code }))
    }
    const calling = Effect.flatMap(Addresses, (open) =>
      Effect.flip(open({ host: "peer", port: 1, timeoutMs: 1_000 }, {} as never))
    )
    const outcome = await outcomeOf("PLAINTEXT", settings, (done) =>
      Effect.map(Effect.provideService(secured(calling), Addresses, failing), () => done(attempts.join()))
    )
    expect(outcome).toBe(expected)
  })

  it("a node needs a trust store", async () => {
    const outcome = await outcomeOf("PLAINTEXT", { "ssl.truststore.certificates": "" }, (done) =>
      Effect.map(Effect.flip(secured(Effect.void)), ({ message }) => done(message))
    )
    expect(outcome).toContain("needs a trust store")
  })
})

describe("the peer port replaces two listeners", () => {
  const LISTENERS = { listeners: "A://127.0.0.1:1,B://127.0.0.1:2", "listener.security.protocol.map": "A:SSL,B:SSL" }
  const [ownCa, otherCa] = [files.get("ca.pem")!, foreign.get("ca.pem")!]
  const [CCM, GCM] = ["TLS_AES_128_CCM_SHA256", "TLS_AES_128_GCM_SHA256"]
  const of = (listener: string, key: string, value: string) => ({ [`listener.name.${listener}.ssl.${key}`]: value })
  /** Returns the chosen listener, or the reason why there is none. */
  const chosenWith = (...settings: ReadonlyArray<Settings>) =>
    outcomeOf("PLAINTEXT", Object.assign({}, LISTENERS, ...settings), (done) =>
      Effect.map(NodeConfig, (config) => {
        const chosen = Result.try(() => strictestListener(config, new Map(), ["A", "B"]))
        done(Result.getOrElse(chosen, (error) => (error as Error).message))
      })
    )

  it.each<[key: string, one: string, other: string, both: string, named: string]>([
    ["truststore.certificates", ownCa, otherCa, `${ownCa}\n${otherCa}`, "truststore.location"],
    ["enabled.protocols", "TLSv1.2", "TLSv1.3", "TLSv1.2,TLSv1.3", "enabled.protocols"],
    ["cipher.suites", CCM, GCM, `${CCM},${GCM}`, "cipher.suites"]
  ])("with the stricter one, if only ssl.%s differs", async (key, one, other, both, named) => {
    const chosen = (a: string, b: string) => chosenWith(of("a", key, a), of("b", key, b))
    expect(await chosen(both, both)).toBe("A")
    for (const part of [one, other]) expect([await chosen(part, both), await chosen(both, part)]).toEqual(["A", "B"])
    // An empty value allows the most.
    expect([await chosen(one, ""), await chosen("", one)]).toEqual(["A", "B"])
    expect(await chosen(one, other)).toContain(
      `Give the same value to listener.name.a.ssl.${named} and listener.name.b.ssl.${named}.`
    )
  })

  it("with neither, if each is stricter in another setting", async () => {
    const outcome = await chosenWith(of("a", "enabled.protocols", "TLSv1.3"), of("b", "cipher.suites", GCM))
    expect(outcome).toMatch(/both A and B, .*one of them rejects.*cipher\.suites, and to .*enabled\.protocols/s)
  })
})
