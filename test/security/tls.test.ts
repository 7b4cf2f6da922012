/** TLS with unmodified clients: trust, principals from certificates, and certificate renewal while the broker runs. */
import { execFile, spawnSync } from "node:child_process"
import { X509Certificate } from "node:crypto"
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { get as httpGet } from "node:http"
import { get as httpsGet } from "node:https"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { connect as connectTls } from "node:tls"
import { promisify } from "node:util"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { Admin } from "@platformatic/kafka"
import { Kafka, logLevel, type SASLOptions } from "kafkajs"
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { closeReasons } from "../support/CloseReasons.ts"
import { commandLine } from "../support/CommandLine.ts"
import { rejectionOf } from "../support/Reasons.ts"

type Broker = Awaited<ReturnType<typeof startEmbedded>>

const NAMES = ["localhost", "127.0.0.1"]
const LISTENERS = "SSL://127.0.0.1:0,SASL_SSL://127.0.0.1:0"

let directory: string
/** The PEM files `ca`, `broker` and `alice`. `other…` are from another CA, and `old…` have expired. */
const pem: Record<string, string> = {}
const path = (name: string) => join(directory, `${name}.pem`)

const sign = async (days: number, prefix: string) => {
  const wanted = [
    { file: "broker.pem", subject: "CN=localhost", names: NAMES },
    { file: "alice.pem", subject: "C=DE, O=Shop, CN=Alice", names: [] },
    { file: "carol.pem", subject: "CN=carol, E=c@x.org", names: [] },
    { file: "nameless.pem", subject: "", names: ["nameless"] }
  ]
  for (const [file, text] of await signedCertificates(wanted, days)) {
    const name = prefix + file.replace(".pem", "")
    pem[name] = text
    writeFileSync(path(name), text)
  }
}

let broker: Broker
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "chronik-tls-"))
  await Promise.all([sign(30, ""), sign(30, "other-"), sign(-1, "old-")])
  broker = await startEmbedded({
    users: { bob: "secret" },
    config: {
      listeners: LISTENERS,
      "ssl.keystore.location": path("broker"),
      "ssl.truststore.location": path("ca"),
      "ssl.client.auth": "requested",
      "ssl.principal.mapping.rules": "RULE:^CN=(.*?),O=Shop.*$/$1/L,DEFAULT",
      "authorizer.class.name": "standard",
      "super.users": "User:alice;User:bob;User:1.2.840.113549.1.9.1=#16076340782e6f7267,CN=carol"
    }
  })
})
afterAll(async () => {
  await broker.close()
  rmSync(directory, { recursive: true, force: true })
})

interface Shown {
  readonly ca: string
  readonly cert?: string
  readonly key?: string
}

const kafkajs = async (address: string, ssl: Shown | false, sasl?: SASLOptions) => {
  const quiet = { logLevel: logLevel.NOTHING, retry: { retries: 0 } }
  const admin = new Kafka({ brokers: [address], ssl, ...quiet, ...(sasl && { sasl }) }).admin()
  try {
    await admin.connect()
    return await admin.createTopics({ topics: [{ topic: `t${Math.random()}` }] })
  } finally {
    await admin.disconnect()
  }
}

/** Returns the certificate of a PEM file without its key. */
const certificateIn = (text: string) => /-----BEGIN CERTIFICATE[\s\S]*?-----END CERTIFICATE-----\n?/.exec(text)![0]

const at = (name: "SSL" | "SASL_SSL") => broker.listeners.find((listener) => listener.name === name)!.bootstrap
const certificateOf = (name: string) => ({ cert: pem[name]!, key: pem[name]! })
const trusting = { ca: "" as string }
beforeAll(() => {
  trusting.ca = pem.ca!
})

describe("a client's principal", () => {
  it("comes from its certificate and the principal mapping rules", async () => {
    expect(await kafkajs(at("SSL"), { ...trusting, ...certificateOf("alice") })).toBe(true)
    expect(await rejectionOf(kafkajs(at("SSL"), trusting))).toContain("TOPIC_AUTHORIZATION_FAILED")
  })

  it("is its subject in Kafka's format if no rule maps it", async () => {
    expect(await kafkajs(at("SSL"), { ...trusting, ...certificateOf("carol") })).toBe(true)
    expect(await rejectionOf(kafkajs(at("SSL"), { ...trusting, ...certificateOf("nameless") }))).toContain(
      "TOPIC_AUTHORIZATION_FAILED"
    )
  })

  it("comes from SASL on a SASL_SSL listener", async () => {
    const sasl = { mechanism: "scram-sha-512", username: "bob", password: "secret" } as const
    expect(await kafkajs(at("SASL_SSL"), trusting, { ...sasl })).toBe(true)
    await expect(kafkajs(at("SASL_SSL"), trusting, { ...sasl, password: "x" })).rejects.toThrow("Authentication failed")
  })

  it("cannot come from an untrusted or expired certificate", async () => {
    expect(
      await closeReasons(() => rejectionOf(kafkajs(at("SSL"), { ...trusting, ...certificateOf("other-alice") })))
    ).toContain("its certificate was rejected")
    expect(
      await closeReasons(() => rejectionOf(kafkajs(at("SSL"), { ...trusting, ...certificateOf("old-alice") })))
    ).toContain("CERT_HAS_EXPIRED")
  })
})

describe("the broker's certificate", () => {
  it("is rejected by clients that trust another CA, and plaintext clients fail", async () => {
    await expect(kafkajs(at("SSL"), { ca: pem["other-ca"]! })).rejects.toThrow(/certificate/)
    expect(await closeReasons(() => rejectionOf(kafkajs(at("SSL"), false)))).toContain("does not use TLS")
  })

  it("is reported as untrusted by the CLI, not as a broker that is down", async () => {
    const asked = ["topic", "list", "-b", at("SSL"), "--timeout", "1", "--tls-ca", path("other-ca")]
    const { code, stderr } = await commandLine(...asked)
    expect(code).toBe(1)
    expect(stderr).toContain("its certificate is not signed by a trusted CA. Pass --tls-ca with the PEM file")
    expect(stderr).not.toContain("Is a broker running")
  })

  it("is rejected by the client if it has expired", async () => {
    await using old = await startEmbedded({
      config: { listeners: "SSL://127.0.0.1:0", "ssl.keystore.location": path("old-broker") }
    })
    await expect(kafkajs(old.bootstrap, { ca: pem["old-ca"]! })).rejects.toThrow(/expired/)
  })
})

describe("other clients", () => {
  const sasl = { mechanism: "SCRAM-SHA-256", username: "bob", password: "secret" } as const

  it("@platformatic/kafka", async () => {
    const admin = new Admin({
      clientId: "test",
      bootstrapBrokers: [at("SASL_SSL")],
      retries: false,
      sasl,
      tls: trusting
    })
    expect(await admin.listTopics()).toBeInstanceOf(Array)
    await admin.close()
  })

  it("librdkafka", { tags: ["kcat"] }, async () => {
    const settings = {
      "security.protocol": "SASL_SSL",
      "sasl.mechanisms": sasl.mechanism,
      "sasl.username": sasl.username,
      "sasl.password": sasl.password
    }
    const flags = Object.entries(settings).flatMap(([name, value]) => ["-X", `${name}=${value}`])
    const ask = (ca: string) =>
      promisify(execFile)("kcat", [
        "-b",
        at("SASL_SSL"),
        "-L",
        "-m",
        "5",
        "-X",
        `ssl.ca.location=${path(ca)}`,
        ...flags
      ])
    expect((await ask("ca")).stdout).toContain("1 brokers")
    await expect(ask("other-ca")).rejects.toThrow("certificate verify failed")
  })
})

describe("a renewed certificate", () => {
  const shown = (port: number) =>
    new Promise<string>((resolve, reject) => {
      const socket = connectTls({ port, host: "127.0.0.1", rejectUnauthorized: false }, () => {
        resolve(socket.getPeerX509Certificate()!.serialNumber)
        socket.destroy()
      }).on("error", reject)
    })

  it("is presented to new clients and does not affect existing connections", async () => {
    writeFileSync(path("renewed"), pem.broker!)
    await using renewing = await startEmbedded({
      config: { listeners: "SSL://127.0.0.1:0", "ssl.keystore.location": path("renewed") }
    })
    const quiet = { logLevel: logLevel.NOTHING, retry: { retries: 0 } }
    const admin = new Kafka({ brokers: [renewing.bootstrap], ssl: trusting, ...quiet }).admin()
    await admin.connect()
    const before = await shown(renewing.port)
    writeFileSync(path("renewed"), "half a file")
    expect(await shown(renewing.port)).toBe(before)
    writeFileSync(path("renewed"), pem["other-broker"]!)
    await vi.waitFor(async () => expect(await shown(renewing.port)).not.toBe(before), { timeout: 10_000 })
    expect(await admin.listTopics()).toEqual([])
    await admin.disconnect()
    await expect(kafkajs(renewing.bootstrap, { ca: pem["other-ca"]! })).resolves.toBe(true)
  })
})

it("the metrics have the expiry of each certificate in use, and follow a renewal without any client", async () => {
  writeFileSync(path("watched"), pem["old-broker"]! + pem["old-ca"])
  writeFileSync(path("trusted"), pem.ca! + pem.ca + pem.nameless)
  await using node = await startEmbedded({
    adminPort: 0,
    config: {
      listeners: "SSL://127.0.0.1:0",
      "ssl.keystore.location": path("watched"),
      "ssl.truststore.location": path("trusted")
    }
  })
  const exported = async (listener: string, use: string) =>
    (await connectAdmin({ address: node.admin }).metrics({ search: "certificate" })).metrics[0]!.samples.filter(
      ({ labels }) => labels.listener === listener && labels.use === use
    ).map(({ labels, value }) => [labels.serial, value])
  const expiries = (...names: ReadonlyArray<string>) =>
    names
      .map((name) => new X509Certificate(pem[name]!))
      .map((one) => [one.serialNumber, one.validToDate.getTime() / 1_000])
  expect(await exported("SSL", "served")).toEqual(expiries("old-broker", "old-ca"))
  expect(await exported("SSL", "trusted")).toEqual(expiries("ca", "nameless"))
  writeFileSync(path("watched"), pem.broker! + pem.ca)
  for (const listener of ["SSL", "admin"])
    await expect.poll(() => exported(listener, "served"), { interval: 250 }).toEqual(expiries("broker", "ca"))
})

it("the admin port serves TLS as well as plain HTTP", async () => {
  await using node = await startEmbedded({ adminPort: 0, config: { "ssl.keystore.location": path("broker") } })
  const ask = (get: typeof httpGet, url: string) =>
    new Promise<string>((resolve, reject) => {
      get(`${url}://${node.admin}/health`, { ca: pem.ca } as object, (response) => {
        response.resume().on("end", () => resolve(`${response.statusCode}`))
      }).on("error", reject)
    })
  expect(await ask(httpGet, "http")).toBe("200")
  expect(await ask(httpsGet as typeof httpGet, "https")).toBe("200")
  expect(await ask(httpGet, "http")).toBe("200")
  expect((await commandLine("fibers", "--admin", `https://${node.admin}`, "--tls-ca", path("ca"))).code).toBe(0)
})

describe("a key in another format", () => {
  const openssl = (...args: ReadonlyArray<string>) => {
    const { status, stderr } = spawnSync("openssl", args, { cwd: directory, encoding: "utf8" })
    expect(status, stderr).toBe(0)
  }
  const start = (config: Record<string, string>) =>
    startEmbedded({ config: { listeners: "SSL://127.0.0.1:0", ...config } })
  const WRONG = "the password is missing or wrong. Set ssl.key.password for a PEM key"

  it("is accepted with its password: an encrypted PEM key, and PKCS12", { tags: ["openssl"] }, async () => {
    openssl("pkcs8", "-topk8", "-in", "broker.pem", "-out", "locked.key", "-passout", "pass:secret")
    writeFileSync(path("locked"), readFileSync(join(directory, "locked.key"), "utf8") + certificateIn(pem.broker!))
    openssl("pkcs12", "-export", "-in", "broker.pem", "-out", "store", "-passout", "pass:secret")
    const store = { "ssl.keystore.type": "PKCS12", "ssl.keystore.location": join(directory, "store") }
    const locked = { "ssl.keystore.location": path("locked") }
    for (const config of [
      { ...locked, "ssl.key.password": "secret" },
      { ...store, "ssl.keystore.password": "secret" }
    ]) {
      await using node = await start(config)
      await expect(kafkajs(node.bootstrap, trusting)).resolves.toBe(true)
    }
    await expect(start(locked)).rejects.toThrow(WRONG)
    await expect(start({ ...locked, "ssl.key.password": "other" })).rejects.toThrow(WRONG)
    await expect(start({ ...store, "ssl.keystore.password": "other" })).rejects.toThrow(WRONG)
  })

  it("authenticates the CLI: PKCS12 in the --command-config file", { tags: ["openssl"] }, async () => {
    openssl("pkcs12", "-export", "-in", "alice.pem", "-out", "alice.p12", "-passout", "pass:secret")
    const create = (name: string, type: string) => {
      const config = join(directory, "client.properties")
      const store = [`ssl.keystore.type=${type}`, `ssl.keystore.location=${join(directory, "alice.p12")}`]
      const trusted = ["ssl.truststore.type=PEM", `ssl.truststore.location=${path("ca")}`]
      const lines = ["security.protocol=SSL", ...store, "ssl.keystore.password=secret", ...trusted]
      writeFileSync(config, lines.join("\n"))
      return commandLine("topic", "create", name, "-b", at("SSL"), "--command-config", config)
    }
    // Anonymous clients may not create topics.
    expect(await create("by-alice", "PKCS12")).toMatchObject({ code: 0 })
    expect((await create("by-nobody", "JKS")).stderr).toContain("ssl.keystore.type=PKCS12")
  })

  it("is rejected with a conversion command if the store cannot be read", async () => {
    const java = join(directory, "store.jceks")
    writeFileSync(java, new Uint8Array([0xce, 0xce, 0xce, 0xce, 0, 0, 0, 2]))
    await expect(start({ "ssl.keystore.location": java })).rejects.toThrow(
      `keytool -importkeystore -srckeystore ${java}`
    )
    const trusted = start({ "ssl.keystore.location": path("broker"), "ssl.truststore.location": java })
    await expect(trusted).rejects.toThrow(`keytool -list -rfc -keystore ${java}`)
  })
})

it("explains a missing or unusable certificate", async () => {
  const start = (config: Record<string, string>) =>
    startEmbedded({ config: { listeners: "SSL://127.0.0.1:0", ...config } })
  await expect(start({})).rejects.toThrow('Set its file with the config "ssl.keystore.location"')
  await expect(start({ "ssl.keystore.location": path("ca") })).rejects.toThrow("cannot be used")
  await expect(start({ "ssl.keystore.location": path("nowhere") })).rejects.toThrow("no such file")
})
