/** Listeners of one node with different security, stores in every format, and stores that change at run time. */
import { execFileSync } from "node:child_process"
import { X509Certificate } from "node:crypto"
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { connect as connectTls } from "node:tls"
import { authenticate } from "@chronik-effect/client/connection/ClientLogin.ts"
import { type Connection, connect } from "@chronik-effect/client/connection/Connection.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { SaslHandshakeApi } from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { makeNodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import { readJavaStore } from "@chronik-effect/server/io/tls/JavaStores.ts"
import { makeCertificates } from "@chronik-effect/server/network/Certificates.ts"
import { Effect, Exit, Result, type Scope } from "effect"
import { exportJWK, generateKeyPair, SignJWT } from "jose"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { commandLine } from "../support/CommandLine.ts"

type Broker = Awaited<ReturnType<typeof startEmbedded>>

const directory = mkdtempSync(join(tmpdir(), "chronik-listeners-"))
afterAll(() => rmSync(directory, { recursive: true, force: true }))
const path = (name: string) => join(directory, name)
const read = (name: string) => readFileSync(path(name), "utf8")
const write = (name: string, text: string) => {
  writeFileSync(path(name), text)
  return path(name)
}
const run = (line: string) =>
  execFileSync(line.split(" ")[0]!, line.split(" ").slice(1), { cwd: directory, stdio: "pipe" })

const startWith = (protocols: Record<string, string>, config: Record<string, string | number>, more: object = {}) =>
  startEmbedded({
    ...more,
    config: {
      listeners: Object.keys(protocols)
        .map((name) => `${name}://127.0.0.1:0`)
        .join(),
      "listener.security.protocol.map": Object.entries(protocols)
        .map((pair) => pair.join(":"))
        .join(),
      "connection.failed.authentication.delay.ms": 0,
      ...config
    }
  })
const portOf = (broker: Broker, name: string) =>
  Number(broker.listeners.find((one) => one.name === name)!.bootstrap.split(":")[1])

type Use<A> = (connection: Connection) => Effect.Effect<A, unknown, Scope.Scope>
const connected = <A>(port: number, use: Use<A>) =>
  Effect.runPromiseExit(
    Effect.scoped(Effect.flatMap(connect({ host: "127.0.0.1", port, clientId: "test", timeoutMs: 10_000 }), use))
  )
const ask = async <Req, Res>(port: number, api: Api<Req, Res>, request: Partially<Req>): Promise<Res> =>
  Effect.runPromise(await connected(port, (connection) => connection.request(api, request)))

/**
 * Returns the serial number of the broker's certificate, or undefined if the broker does not respond to this client's
 * ApiVersions request.
 */
const servedBy = (port: number, client?: string) =>
  new Promise<string | undefined>((resolve) => {
    const own = client === undefined ? {} : { cert: read(client), key: read(client) }
    const socket = connectTls({ host: "127.0.0.1", port, rejectUnauthorized: false, ...own })
    socket.on("error", () => {}).on("close", () => resolve(undefined))
    socket.on("data", () => {
      resolve(socket.getPeerX509Certificate()!.serialNumber)
      socket.destroy()
    })
    socket.write(Buffer.from([0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff]))
  })
const serialOf = (name: string) => new X509Certificate(read(name)).serialNumber
const accepts = (port: number, ...clients: ReadonlyArray<string | undefined>) =>
  Promise.all(clients.map(async (client) => (await servedBy(port, client)) !== undefined))

beforeAll(async () => {
  const wanted = [
    { file: "broker.pem", subject: "CN=localhost", names: ["localhost", "127.0.0.1"] },
    { file: "narrow.pem", subject: "CN=localhost", names: ["localhost"] },
    { file: "client.pem", subject: "CN=client", names: [] }
  ]
  for (const [prefix, days] of [
    ["a", 2],
    ["b", 2],
    ["expired", -0.01]
  ] as const) {
    for (const [file, text] of await signedCertificates(wanted, days)) write(`${prefix}-${file}`, text)
  }
})

describe("each listener has its own", () => {
  it("pair of tls.crt and tls.key, which can be renewed", async () => {
    const issue = (from: string) => {
      write("tls.key", read(from))
      return write("tls.crt", new X509Certificate(read(from)).toString())
    }
    await using broker = await startWith(
      { A: "SSL" },
      { "listener.name.a.ssl.keystore.location": issue("a-broker.pem") }
    )
    expect(await servedBy(portOf(broker, "A"))).toBe(serialOf("a-broker.pem"))
    issue("b-broker.pem")
    await expect.poll(() => servedBy(portOf(broker, "A"))).toBe(serialOf("b-broker.pem"))
  })

  it("key store, trust store and client authentication setting", async () => {
    await using broker = await startWith(
      { A: "SSL", B: "SSL", OPEN: "SSL", LOGIN: "SASL_SSL", BOTH: "SASL_SSL" },
      {
        "ssl.keystore.location": path("a-broker.pem"),
        "ssl.truststore.certificates": read("a-ca.pem").replaceAll("\n", " "),
        "ssl.client.auth": "required",
        "listener.name.b.ssl.keystore.key": read("b-broker.pem").replaceAll("\n", " "),
        "listener.name.b.ssl.keystore.certificate.chain": read("b-broker.pem").replaceAll("\n", "\\n"),
        "listener.name.b.ssl.truststore.location": path("b-ca.pem"),
        "listener.name.open.ssl.client.auth": "none",
        "listener.name.both.ssl.client.auth": "required"
      }
    )
    const on = (name: string) => accepts(portOf(broker, name), undefined, "a-client.pem", "b-client.pem")
    expect(await Promise.all(["A", "B", "OPEN", "LOGIN", "BOTH"].map(on))).toEqual([
      [false, true, false],
      [false, false, true],
      [true, true, true],
      [true, true, true],
      [false, true, false]
    ])
    expect(await servedBy(portOf(broker, "B"), "b-client.pem")).toBe(serialOf("b-broker.pem"))
  })

  it("entries in DescribeConfigs, without secrets", async () => {
    await using broker = await startWith(
      { ADMINS: "PLAINTEXT", SECURE: "SSL" },
      {
        "ssl.keystore.location": path("a-broker.pem"),
        "ssl.truststore.location": path("a-broker.pem"),
        "listener.name.secure.ssl.client.auth": "required",
        "listener.name.secure.ssl.key.password": "hunter2"
      }
    )
    const { brokers } = await ask(broker.port, MetadataApi, { topics: [] })
    const resources = [{ resourceType: 4, resourceName: String(brokers[0]!.nodeId), configurationKeys: null }]
    const { configs } = (await ask(broker.port, DescribeConfigsApi, { resources })).results[0]!
    expect(
      configs.filter(({ name }) => name.startsWith("listener.name.")).map(({ name, value }) => [name, value])
    ).toEqual([
      ["listener.name.secure.ssl.client.auth", "required"],
      ["listener.name.secure.ssl.key.password", null]
    ])
  })

  it("mechanisms and users", async () => {
    await using broker = await startWith(
      { ADMINS: "PLAINTEXT", IN: "SASL_PLAINTEXT", OUT: "SASL_PLAINTEXT" },
      {
        "listener.name.in.sasl.enabled.mechanisms": "PLAIN",
        "listener.name.in.plain.sasl.jaas.config": 'user_ann="secret"',
        "listener.name.out.plain.sasl.jaas.config": 'user_bob="secret"',
        "listener.name.out.scram-sha-512.sasl.jaas.config":
          "org.apache.kafka.common.security.scram.ScramLoginModule required;"
      }
    )
    const added = await commandLine(
      "user",
      "add",
      "kept",
      "-b",
      broker.bootstrap,
      "--new-password-file",
      write("password", "secret")
    )
    expect(added.code).toBe(0)
    const usersOf = async (listener: string, mechanism: string) => {
      const users = ["ann", "bob", "kept"]
      const exits = await Promise.all(
        users.map((user) =>
          connected(portOf(broker, listener), (connection) =>
            authenticate(connection, { user, password: "secret", mechanism })
          )
        )
      )
      return users.filter((_, i) => Exit.isSuccess(exits[i]!))
    }
    expect(await usersOf("IN", "PLAIN")).toEqual(["ann"])
    expect(await usersOf("IN", "SCRAM-SHA-512")).toEqual([])
    expect(await usersOf("OUT", "PLAIN")).toEqual(["bob"])
    expect(await usersOf("OUT", "SCRAM-SHA-512")).toEqual(["kept"])
    expect(await usersOf("OUT", "SCRAM-SHA-256")).toEqual(["bob", "kept"])
  })

  it("audience and issuer", async () => {
    const { privateKey, publicKey } = await generateKeyPair("ES256")
    await using broker = await startWith(
      { A: "SASL_PLAINTEXT", B: "SASL_PLAINTEXT" },
      {
        "sasl.oauthbearer.allow.unverified.audience": "true",
        "sasl.oauthbearer.allow.unverified.issuer": "true",
        "sasl.oauthbearer.jwks.endpoint.url": `file:${write("keys.json", JSON.stringify({ keys: [await exportJWK(publicKey)] }))}`,
        "listener.name.b.oauthbearer.sasl.oauthbearer.expected.audience": "kafka",
        "listener.name.b.sasl.oauthbearer.expected.issuer": "us"
      }
    )
    const isAccepted = async (listener: string, claims: object) => {
      const token = await new SignJWT({ sub: "ann", ...claims })
        .setProtectedHeader({ alg: "ES256" })
        .setExpirationTime("1h")
        .sign(privateKey)
      const exit = await connected(portOf(broker, listener), (connection) =>
        Effect.andThen(
          connection.requestIn(SaslHandshakeApi, 1, { mechanism: "OAUTHBEARER" }),
          connection.request(SaslAuthenticateApi, {
            authBytes: Buffer.from(`n,,\u0001auth=Bearer ${token}\u0001\u0001`)
          })
        )
      )
      return (await Effect.runPromise(exit)).errorCode === 0
    }
    const on = (listener: string) =>
      Promise.all(
        [{}, { aud: "kafka", iss: "us" }, { aud: "kafka", iss: "them" }, { aud: "shop", iss: "us" }].map((claims) =>
          isAccepted(listener, claims)
        )
      )
    expect([await on("A"), await on("B")]).toEqual([
      [true, true, true, true],
      [false, true, false, false]
    ])
  })

  it("connection limit, in addition to the per-address limit", async () => {
    await using broker = await startWith(
      { A: "PLAINTEXT", B: "PLAINTEXT" },
      {
        "listener.name.b.max.connections": 1,
        "max.connections.per.ip": 0,
        "max.connections.per.ip.overrides": "[::FFFF:7f00:1]:9"
      }
    )
    const metadata: Use<unknown> = (connection) => connection.request(MetadataApi, { topics: [] })
    const isServed = async (listener: string) => Exit.isSuccess(await connected(portOf(broker, listener), metadata))
    const others = () => Promise.all([isServed("A"), isServed("B")])
    expect(
      await connected(portOf(broker, "B"), (first) => Effect.andThen(metadata(first), Effect.promise(others)))
    ).toEqual(Exit.succeed([true, false]))
    await expect.poll(() => isServed("B"), { timeout: 10_000 }).toBe(true)
  })

  it("connection rate, which can be set at run time", async () => {
    await using broker = await startWith(
      { A: "PLAINTEXT", B: "PLAINTEXT" },
      { "quota.window.num": 2, "socket.listen.backlog.size": 1 }
    )
    const configs = [{ name: "listener.name.b.max.connection.creation.rate", configOperation: 0, value: "1" }]
    const resources = [{ resourceType: 4, resourceName: "1", configs }]
    expect((await ask(broker.port, IncrementalAlterConfigsApi, { resources })).responses[0]!.errorCode).toBe(0)
    const metadata: Use<unknown> = (connection) => connection.request(MetadataApi, { topics: [] })
    const isServed = async (listener: string) => Exit.isSuccess(await connected(portOf(broker, listener), metadata))
    // The second connection is delayed. If two arrive at once, one finds the queue full.
    expect([await isServed("B"), await isServed("B")]).toEqual([true, true])
    await expect.poll(() => Promise.all([isServed("B"), isServed("B")]), { timeout: 10_000 }).toContain(false)
    expect(await Promise.all([isServed("A"), isServed("A")])).toEqual([true, true])
  })
})

it("gives the peer port the stores of the controller listener, else of the inter-broker listener", async () => {
  const ofPeers = async (more: Record<string, string>) => {
    const broker = Object.entries({
      listeners: "SSL://:1,INSIDE://:2,CONTROLLER://:3",
      "listener.security.protocol.map": "SSL:SSL,INSIDE:SSL,CONTROLLER:SSL",
      "controller.listener.names": "CONTROLLER",
      "ssl.keystore.location": path("a-broker.pem"),
      "listener.name.inside.ssl.keystore.location": path("b-broker.pem"),
      "listener.name.inside.ssl.endpoint.identification.algorithm": "https",
      ...more
    })
    const config = Result.getOrThrow(makeNodeConfig({ broker: new Map(broker) }))
    const { cert, anyName } = (await Effect.runPromise(makeCertificates(config, "required"))).asClient()
    return [new X509Certificate(cert!).serialNumber, anyName]
  }
  const inside = { "inter.broker.listener.name": "INSIDE" }
  const controller = { "listener.name.controller.ssl.keystore.location": path("b-narrow.pem") }
  expect(await ofPeers({})).toEqual([serialOf("a-broker.pem"), true])
  expect(await ofPeers(inside)).toEqual([serialOf("b-broker.pem"), false])
  expect(await ofPeers({ ...inside, ...controller })).toEqual([serialOf("b-narrow.pem"), false])
  const checksNames = { "listener.name.controller.ssl.endpoint.identification.algorithm": "https" }
  expect(await ofPeers(checksNames)).toEqual([serialOf("a-broker.pem"), false])
})

describe("the peer port, if the controller listener and the inter-broker listener differ", () => {
  const [CONTROLLER, INSIDE] = ["listener.name.controller.ssl", "listener.name.inside.ssl"]
  const open = async (more: Record<string, string>) => {
    const broker = Object.entries({
      listeners: "INSIDE://:2,CONTROLLER://:3",
      "listener.security.protocol.map": "INSIDE:SSL,CONTROLLER:SSL",
      "controller.listener.names": "CONTROLLER",
      "inter.broker.listener.name": "INSIDE",
      "ssl.keystore.location": path("a-broker.pem"),
      "ssl.truststore.location": write("both.pem", `${read("a-ca.pem")}\n${read("b-ca.pem")}`),
      ...more
    })
    const config = Result.getOrThrow(makeNodeConfig({ broker: new Map(broker) }))
    const { server } = await Effect.runPromise(makeCertificates(config, "required"))
    return { ...server.settings(), checks: [...config.liveStores.checks] }
  }
  const ownKey = { [`${CONTROLLER}.keystore.location`]: path("b-broker.pem") }

  it("has the stricter settings", async () => {
    const trusting = await open({ ...ownKey, [`${INSIDE}.truststore.location`]: path("a-ca.pem") })
    expect(trusting.ca!.trim()).toBe(read("a-ca.pem").trim())
    expect((await open({ ...ownKey, [`${INSIDE}.enabled.protocols`]: "TLSv1.3" })).minVersion).toBe("TLSv1.3")
    const suite = "TLS_AES_256_GCM_SHA384"
    expect((await open({ ...ownKey, [`${INSIDE}.cipher.suites`]: suite })).ciphers).toBe(suite)
  })

  it("fails the start if neither is the stricter one", async () => {
    const trust = { [`${CONTROLLER}.truststore.location`]: path("a-ca.pem") }
    await expect(open({ ...trust, [`${INSIDE}.truststore.location`]: path("b-ca.pem") })).rejects.toThrow(
      `${CONTROLLER}.truststore.location and ${INSIDE}.truststore.location`
    )
    await expect(open({ ...trust, [`${INSIDE}.enabled.protocols`]: "TLSv1.3" })).rejects.toThrow(
      `${INSIDE}.enabled.protocols`
    )
  })

  it("rejects a change at run time that would have no effect", async () => {
    const { checks } = await open(ownKey)
    const problems = (...listeners: ReadonlyArray<string>) =>
      checks.flatMap(
        (check) => check(new Map(listeners.map((one) => [`${one}.truststore.location`, path("a-ca.pem")]))) ?? []
      )
    expect(problems(INSIDE)).toEqual([expect.stringContaining(`${CONTROLLER}.truststore.location`)])
    expect([problems(CONTROLLER), problems(CONTROLLER, INSIDE)]).toEqual([[], []])
  })
})

it("renews a key store by AlterConfigs, rejects a bad one, and keeps the new one after a restart", async () => {
  const KEY = "listener.name.secure.ssl.keystore.location"
  const start = () =>
    startWith(
      { ADMINS: "PLAINTEXT", SECURE: "SSL" },
      {
        "ssl.keystore.location": path("a-broker.pem"),
        "listener.name.secure.ssl.truststore.location": path("a-ca.pem")
      },
      { dataDir: path("data") }
    )
  {
    await using broker = await start()
    const alter = async (name: string, value: string) => {
      const { brokers } = await ask(broker.port, MetadataApi, { topics: [] })
      const resource = {
        resourceType: 4,
        resourceName: String(brokers[0]!.nodeId),
        configs: [{ name, configOperation: 0, value }]
      }
      return (await ask(broker.port, IncrementalAlterConfigsApi, { resources: [resource] })).responses[0]!.errorMessage
    }
    const mismatched = read("b-ca.pem") + /-----BEGIN PRIVATE[\s\S]*PRIVATE KEY-----/.exec(read("b-broker.pem"))![0]
    for (const [name, value, expected] of [
      [KEY, write("mismatched.pem", mismatched), "none of its certificates matches"],
      [KEY, write("half.pem", `${read("b-broker.pem")}\n${read("b-ca.pem").slice(0, 99)}`), "incomplete"],
      [KEY, path("expired-broker.pem"), "expired"],
      [KEY, path("b-client.pem"), "ssl.allow.dn.changes"],
      [KEY, path("b-narrow.pem"), "ssl.allow.san.changes"],
      [KEY, directory, "must name a file"],
      ["listener.name.secure.ssl.truststore.location", "", "public CAs"],
      ["listener.name.secure.ssl.truststore.certificates", read("b-ca.pem"), "has both"],
      ["ssl.keystore.location", path("b-broker.pem"), `Use ${KEY}`],
      ["listener.name.secure.ssl.client.auth", "required", "cannot be changed at run time"]
    ] as const) {
      expect(await alter(name, value)).toContain(expected)
    }
    expect(await servedBy(portOf(broker, "SECURE"))).toBe(serialOf("a-broker.pem"))
    expect(await alter(KEY, path("b-broker.pem"))).toBeNull()
    expect(await servedBy(portOf(broker, "SECURE"))).toBe(serialOf("b-broker.pem"))
  }
  await using broker = await start()
  expect(await servedBy(portOf(broker, "SECURE"))).toBe(serialOf("b-broker.pem"))
})

it("never shows a password that is set at run time", async () => {
  await using broker = await startWith(
    { ADMINS: "PLAINTEXT", SECURE: "SSL" },
    { "ssl.keystore.location": path("a-broker.pem") }
  )
  const config = async (verb: string, ...flags: ReadonlyArray<string>) =>
    (await commandLine("config", verb, "broker", "1", "-b", `127.0.0.1:${broker.port}`, ...flags)).stdout
  const KEY = "listener.name.secure.ssl.key.password"
  for (const printed of [await config("alter", "--set", `${KEY}=hunter2`), await config("describe", "--json")]) {
    expect(printed).toContain(KEY)
    expect(printed).not.toContain("hunter2")
  }
})

describe("stores", { tags: ["openssl"] }, () => {
  const start = (config: Record<string, string>) =>
    startWith({ A: "SSL" }, { "ssl.client.auth": "required", ...config })
  const issue = (
    name: string,
    issuer: string | undefined,
    isAuthority: boolean,
    key = "ec -pkeyopt ec_paramgen_curve:P-256"
  ) => {
    const signer = issuer === undefined ? "" : ` -CA ${issuer}.pem -CAkey ${issuer}.pem`
    run(
      `openssl req -x509 -newkey ${key} -nodes -subj /CN=${name} -keyout key -out crt -addext basicConstraints=CA:${isAuthority}${signer}`
    )
    write(`${name}.pem`, read("key") + read("crt") + (issuer === undefined ? "" : read(`${issuer}.crt`)))
    write(`${name}.crt`, read("crt"))
  }
  beforeAll(() => {
    issue("root", undefined, true)
    for (const name of ["team", "sister"]) issue(name, "root", true)
    issue("ann", "team", false)
    issue("bob", "sister", false)
    issue("node", "sister", false, "rsa:2048")
  })

  it("can trust only an intermediate CA, and accept a chain in any order", async () => {
    const reversed = write("reversed.pem", read("root.crt") + read("sister.crt") + read("node.pem"))
    await using broker = await start({ "ssl.keystore.location": reversed, "ssl.truststore.location": path("team.crt") })
    expect(await accepts(broker.port, "ann.pem", "bob.pem")).toEqual([true, false])
    expect(await servedBy(broker.port, "ann.pem")).toBe(serialOf("node.crt"))
    await expect(
      start({ "ssl.keystore.location": reversed, "ssl.truststore.location": write("empty", "") })
    ).rejects.toThrow("has no certificate")
  })

  it.each(["ssl.keystore.location", "ssl.truststore.location"])("names the invalid line of %s", async (config) => {
    const latin1 = path("latin1.pem")
    writeFileSync(latin1, `friendlyName: Müller\n${read("node.pem")}`, "latin1")
    const stores = { "ssl.keystore.location": path("node.pem"), "ssl.truststore.location": path("node.pem") }
    await expect(start({ ...stores, [config]: latin1 })).rejects.toThrow(
      "latin1.pem is not valid UTF-8 (line 1). Save a PEM file as UTF-8."
    )
  })

  it.each([
    ["", "secret"],
    [" -legacy", "secret"],
    ["", "grüß"]
  ])("in PKCS12%s with the password %s: the key store's CAs are not trusted", async (flags, password) => {
    run(`openssl pkcs12 -export${flags} -in node.pem -certfile root.crt -out node.jks -passout pass:${password}`)
    run(`openssl pkcs12 -export${flags} -nokeys -in team.crt -out trust.p12 -passout pass:${password}`)
    const keys = {
      "ssl.keystore.location": path("node.jks"),
      "ssl.keystore.password": password,
      "ssl.truststore.password": password
    }
    await using broker = await start({ ...keys, "ssl.truststore.location": path("trust.p12") })
    expect(await accepts(broker.port, "ann.pem", "bob.pem")).toEqual([true, false])
    await using sameFile = await start({ ...keys, "ssl.truststore.location": path("node.jks") })
    expect(await accepts(sameFile.port, "ann.pem", "bob.pem")).toEqual([false, false])
  })

  it("in PKCS12 keep a certificate that is signed with RSA-PSS intact", () => {
    run("openssl req -x509 -key node.pem -subj /CN=pss -sigopt rsa_padding_mode:pss -out pss.crt")
    run("openssl pkcs12 -export -in pss.crt -inkey node.pem -out pss.p12 -passout pass:secret")
    expect(readJavaStore("PKCS12", readFileSync(path("pss.p12")), "secret").certificates).toBe(read("pss.crt"))
  })

  it.each(["JKS", "PKCS12"])(
    "in %s as keytool writes them, with one file as key store and trust store",
    { tags: ["java"], timeout: 60_000 },
    async (type) => {
      const keyPassword = type === "JKS" ? "another" : "secret"
      run("openssl pkcs12 -export -in bob.pem -name own -out own.p12 -passout pass:secret")
      run(
        `keytool -importkeystore -srckeystore own.p12 -srcstorepass secret -srcalias own -destkeystore ${type} -deststoretype ${type} -deststorepass secret -destkeypass ${keyPassword}`
      )
      run(`keytool -importcert -noprompt -file team.crt -keystore ${type} -storepass secret`)
      const config = {
        "ssl.keystore.location": path(type),
        "ssl.keystore.password": "secret",
        "ssl.key.password": keyPassword,
        "ssl.truststore.location": path(type),
        "ssl.truststore.password": "secret"
      }
      await using broker = await start(config)
      expect(await accepts(broker.port, "ann.pem", "node.pem")).toEqual([true, false])
      await expect(start({ ...config, "ssl.keystore.password": "wrong" })).rejects.toThrow(
        "the password is missing or wrong"
      )
      await expect(start({ ...config, "ssl.truststore.password": "wrong" })).rejects.toThrow("ssl.truststore.password")
    }
  )
})
