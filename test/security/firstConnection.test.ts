/** Each kind of client at each kind of port: the diagnosis, what the port gets to see, and when a client keeps waiting. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import * as net from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import * as tls from "node:tls"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import type { KafkaClientOptions } from "@chronik-effect/client/connection/ClientOptions.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { connectQueue } from "@chronik-effect/queue/index.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { commandLine } from "../support/CommandLine.ts"

const PASSWORD = "correct-horse-battery"
/** Longer than a test may take, so a client that retries in vain fails its test. */
const TIMEOUT_MS = 3_600_000

type Settings = Partial<KafkaClientOptions>

let directory: string
let broker: Awaited<ReturnType<typeof startEmbedded>>
const pem: Record<string, string> = {}
const ports: Record<string, number> = {}
const path = (name: string) => join(directory, `${name}.pem`)
const at = (port: number) => `127.0.0.1:${port}`
const portOf = (address: string) => Number(address.split(":").at(-1))

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "chronik-first-"))
  const wanted = [
    { file: "broker.pem", subject: "CN=localhost", names: ["127.0.0.1"] },
    { file: "alice.pem", subject: "CN=alice", names: [] }
  ]
  for (const prefix of ["", "other-"]) {
    for (const [file, text] of await signedCertificates(wanted, 30)) {
      const name = prefix + file.replace(".pem", "")
      pem[name] = text
      writeFileSync(path(name), text)
    }
  }
  const protocols = {
    plain: "PLAINTEXT",
    sasl: "SASL_PLAINTEXT",
    tls: "SSL",
    sasltls: "SASL_SSL",
    mutual: "SSL",
    both: "SASL_SSL"
  }
  const names = Object.keys(protocols)
  broker = await startEmbedded({
    users: { bob: PASSWORD },
    adminPort: 0,
    config: {
      listeners: names.map((name) => `${name}://127.0.0.1:0`).join(),
      "listener.security.protocol.map": Object.entries(protocols)
        .map((pair) => pair.join(":"))
        .join(),
      "sasl.enabled.mechanisms": "PLAIN",
      "ssl.keystore.location": path("broker"),
      "ssl.truststore.location": path("ca"),
      "listener.name.mutual.ssl.client.auth": "required",
      "listener.name.both.ssl.client.auth": "required"
    }
  })
  for (const { name, bootstrap } of broker.listeners) ports[name.toLowerCase()] = portOf(bootstrap)
  ports.admin = portOf(broker.admin!)
})
afterAll(async () => {
  await broker.close()
  rmSync(directory, { recursive: true, force: true })
})

async function listen(server: net.Server): Promise<number> {
  const sockets = new Set<net.Socket>()
  server.on("connection", (socket) => sockets.add(socket.on("error", () => {})))
  await new Promise<void>((ready) => server.listen(0, "127.0.0.1", ready))
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return (server.address() as net.AddressInfo).port
}

function forward(socket: net.Socket, port: number): void {
  const onward = net.connect(port, "127.0.0.1").on("error", () => socket.end())
  socket.on("close", () => onward.destroy())
  socket.pipe(onward).pipe(socket)
}

/** Returns "ok", or the reason with which a client that waits for its broker has failed. */
const outcomeOf = (bootstrap: string, settings: Settings): Promise<string> =>
  makeKafkaClient({ bootstrap, timeoutMs: TIMEOUT_MS, waitForBroker: true, ...settings }).pipe(
    Effect.flatMap((client) => client.retry(() => client.metadata([]))),
    Effect.match({ onSuccess: () => "ok", onFailure: ({ reason }) => reason._tag }),
    Effect.scoped,
    Effect.runPromise
  )

/** PLAIN sends the password itself, so a leak shows on the wire. */
const login = { user: "bob", password: PASSWORD, mechanism: "PLAIN" }
const withCertificate = (name: string) => ({ authorities: pem.ca, cert: pem[name], key: pem[name] })
const CLIENTS: Record<string, () => Settings> = {
  nothing: () => ({}),
  "a login": () => ({ login }),
  TLS: () => ({ tls: { authorities: pem.ca } }),
  "TLS and a login": () => ({ tls: { authorities: pem.ca }, login }),
  "a certificate": () => ({ tls: withCertificate("alice") }),
  "a certificate and a login": () => ({ tls: withCertificate("alice"), login })
}

const [TLS, NO_TLS, LOGIN, NO_LOGIN] = ["tls-required", "tls-not-offered", "login-required", "sasl-not-enabled"]
const [CERTIFICATE, HTTP] = ["client-certificate-required", "http-port"]

/** The outcome for each of `CLIENTS`. */
const MATRIX: Record<string, ReadonlyArray<string>> = {
  plain: ["ok", NO_LOGIN, NO_TLS, NO_TLS, NO_TLS, NO_TLS],
  sasl: [LOGIN, "ok", NO_TLS, NO_TLS, NO_TLS, NO_TLS],
  tls: [TLS, TLS, "ok", NO_LOGIN, "ok", NO_LOGIN],
  sasltls: [TLS, TLS, LOGIN, "ok", LOGIN, "ok"],
  mutual: [TLS, TLS, CERTIFICATE, CERTIFICATE, "ok", NO_LOGIN],
  both: [TLS, TLS, CERTIFICATE, CERTIFICATE, LOGIN, "ok"],
  admin: [HTTP, HTTP, HTTP, HTTP, HTTP, HTTP]
}

describe.each(Object.entries(MATRIX))("at the port %s", (kind, outcomes) => {
  it.each(Object.keys(CLIENTS).map((name, i) => [name, outcomes[i]!]))(
    "a client with %s gets %s",
    async (name, outcome) => {
      let wire = ""
      const recorder = net.createServer((socket) =>
        forward(
          socket.on("data", (chunk: Buffer) => (wire += chunk.toString("latin1"))),
          ports[kind]!
        )
      )
      expect(await outcomeOf(at(await listen(recorder)), CLIENTS[name]!())).toBe(outcome)
      expect(wire.includes(PASSWORD)).toBe(kind === "sasl" && name === "a login")
    }
  )
})

it("a probe presents no certificate", async () => {
  const presented: Array<boolean> = []
  const options = { key: pem.broker, cert: pem.broker, ca: pem.ca, requestCert: true, rejectUnauthorized: false }
  const server = tls.createServer(options, (socket) => {
    presented.push(socket.getPeerCertificate().raw !== undefined)
    socket.on("error", () => {}).once("data", () => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n"))
  })
  expect(await outcomeOf(at(await listen(server)), CLIENTS["a certificate and a login"]!())).toBe(HTTP)
  expect(presented).toEqual([true, false])
})

it("names a certificate that the broker closes the connection for", async () => {
  const settings = { tls: withCertificate("other-alice"), waitForBroker: false }
  expect(await outcomeOf(at(ports.mutual!), settings)).toBe("client-certificate-rejected")
})

it("recognizes an HTTP server that waits for the end of a request", async () => {
  const server = net.createServer((socket) =>
    socket.on("data", (chunk) => chunk.includes("HTTP/1.0\r\n\r\n") && socket.end("HTTP/1.0 200 OK\r\n\r\n"))
  )
  expect(await outcomeOf(at(await listen(server)), {})).toBe(HTTP)
})

it("advises TLS at an ingress that passes it on, and answers plaintext with an HTTP error", async () => {
  const TLS_HANDSHAKE = 0x16
  const ingress = net.createServer((socket) =>
    socket.once("data", (chunk: Buffer) => {
      if (chunk[0] !== TLS_HANDSHAKE) return socket.end("HTTP/1.1 400 Bad Request\r\n\r\n")
      socket.pause().unshift(chunk)
      return forward(socket, ports.tls!)
    })
  )
  expect(await outcomeOf(at(await listen(ingress)), {})).toBe(TLS)
})

describe("a client keeps waiting", () => {
  /** Closes the first connections, as a proxy does while its broker is starting. */
  const starting = (port: number, closings: number) => {
    let left = closings
    return (socket: net.Socket) => void (left-- > 0 ? socket.on("error", () => {}).destroy() : forward(socket, port))
  }

  // The broker comes up at each point of a round of one attempt and two probes.
  it.each([1, 2, 3, 7])("for a proxy that closes %i connections", async (closings) => {
    const cases = [
      ["plain", "nothing"],
      ["sasl", "a login"],
      ["tls", "TLS"],
      ["mutual", "a certificate"]
    ] as const
    for (const [kind, client] of cases) {
      const proxy = await listen(net.createServer(starting(ports[kind]!, closings)))
      expect([kind, await outcomeOf(at(proxy), CLIENTS[client]!())]).toEqual([kind, "ok"])
    }
  })

  it("for a proxy that ends TLS and requires certificates", async () => {
    const options = { key: pem.broker, cert: pem.broker, ca: pem.ca, requestCert: true }
    const proxy = await listen(tls.createServer(options, starting(ports.plain!, 3)))
    expect(await outcomeOf(at(proxy), CLIENTS["a certificate"]!())).toBe("ok")
  })

  it.each(["sasl", "tls", "admin"])("for another bootstrap server than the port %s", async (kind) => {
    for (const closings of [0, 7]) {
      const proxy = async () => at(await listen(net.createServer(starting(ports.plain!, closings))))
      expect(await outcomeOf(`${at(ports[kind]!)},${await proxy()}`, {})).toBe("ok")
      expect(await outcomeOf(`${await proxy()},${at(ports[kind]!)}`, {})).toBe("ok")
    }
  })
})

it("ends the retries if every bootstrap server has a mismatch", async () => {
  expect(await outcomeOf([ports.sasl!, ports.tls!, ports.admin!].map(at).join(), {})).toBe(LOGIN)
})

it("each front end names its own option", async () => {
  const [secured, plain] = [at(ports.tls!), at(ports.plain!)]
  await expect(connectQueue({ brokers: [secured] })).rejects.toMatchObject({
    message: expect.stringContaining('To use TLS, set the option "tls".'),
    reason: { _tag: TLS, address: secured }
  })
  const stderrOf = async (...words: Array<string>) => (await commandLine(...words, "--timeout", "3600")).stderr
  expect(await stderrOf("topic", "list", "-b", secured)).toContain("To use TLS, pass --tls-ca ")
  expect(await stderrOf("topic", "list", "-b", plain, "--tls-ca", path("ca"))).toContain("or remove --tls-ca")
  expect(await stderrOf("mirror", "--from", at(ports.sasl!), "-b", plain)).toContain("pass --from-user,")
})

it.each(["plain", "sasl", "tls"])("the admin client recognizes the Kafka port %s", async (kind) => {
  const address = at(ports[kind]!)
  await expect(connectAdmin({ address }).status()).rejects.toMatchObject({
    _tag: "Unreachable",
    reason: { _tag: "kafka-port", node: `http://${address}` }
  })
  expect((await commandLine("fibers", "--admin", address)).stderr).toContain("is a Kafka port, not an admin port")
})

describe("a command for the admin port, with -b", () => {
  const header = async (kind: string, ...flags: Array<string>) => {
    const { stdout, stderr } = await commandLine(
      "top",
      "-n",
      "1",
      "--interval",
      "1ms",
      "-b",
      at(ports[kind]!),
      ...flags
    )
    return stdout.split(" ")[0] || stderr
  }

  it("uses TLS at the admin port if the Kafka port has it", async () => {
    expect(await header("plain")).toBe(broker.admin)
    expect(await header("tls", "--tls-ca", path("ca"))).toBe(`https://${broker.admin}`)
  })

  it("logs in at both ports", async () => {
    writeFileSync(path("password"), PASSWORD)
    const login = ["--user", "bob", "--password-file", path("password"), "--sasl-mechanisms", "PLAIN"]
    expect(await header("sasltls", "--tls-ca", path("ca"), ...login)).toContain("User:bob lacks the permission")
  })

  it("names the cause and the other flag", async () => {
    expect(await header("sasl")).toMatch(/To authenticate, pass --user.* with --admin/s)
    expect(await header("admin")).toMatch(/serves HTTP.* Pass an admin port with --admin/s)
    expect(await header("sasl", "--admin", broker.admin!)).toBe(broker.admin)
    expect((await commandLine("fibers", "--admin", at(ports.plain!))).stderr).toContain("the Kafka port with -b")
    await using closed = await startEmbedded()
    expect((await commandLine("fibers", "-b", closed.bootstrap)).stderr).toMatch(/--admin.*admin port is disabled/s)
    const several = await commandLine("cluster", "accept-clock", "-b", `${closed.bootstrap},${at(ports.plain!)}`)
    expect(several).toMatchObject({ code: 2, stderr: expect.stringContaining("changes one node") })
  })
})
