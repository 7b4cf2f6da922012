/**
 * Isolation from other users and processes on the broker's host: the admin port, the data directory and the compile
 * cache.
 */
import { spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import * as fs from "node:fs"
import { createServer } from "node:http"
import { type AddressInfo, connect, type Socket } from "node:net"
import { join } from "node:path"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { generateKeys } from "@chronik-effect/embedded/broker/GeneratedKeys.ts"
import { lockDirectory } from "@chronik-effect/platform/files/DirectoryLock.ts"
import { CONNECTIONS_MAX } from "@chronik-effect/server/io/http/HttpPort.ts"
import { Effect, Logger } from "effect"
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"

const LAUNCHER = join(import.meta.dirname, "../../packages/cli/bin/chronik-effect.js")
const OTHER_UID = 54_321
const folder = temporaryDirectory()
const made = (name: string) => fs.mkdirSync(join(folder, name), { recursive: true })!
const modeOf = (path: string) => fs.statSync(path).mode & 0o777

beforeAll(() => void vi.stubEnv("HOME", made("home")))
afterAll(() => {
  vi.unstubAllEnvs()
  fs.rmSync(folder, { recursive: true, force: true })
})

describe("a node with an authorizer and no --admin-key-file", () => {
  let broker: BrokerProcess
  let port: number
  const keyFile = join(folder, "data", "admin.key")
  const statusOf = async (path: string, key?: string) => {
    const headers = key === undefined ? {} : { authorization: `Bearer ${key}` }
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { headers })
    await response.text()
    return response.status
  }

  beforeAll(async () => {
    port = await freePort()
    const pems = await signedCertificates([{ file: "node.pem", subject: "CN=node", names: ["127.0.0.1"] }], 1)
    fs.writeFileSync(join(folder, "node.pem"), pems.get("node.pem")!)
    const args = [
      "--admin-port",
      String(port),
      "--set",
      "authorizer.class.name=standard",
      "--tls-cert",
      join(folder, "node.pem")
    ]
    broker = await BrokerProcess.make({ dataDir: join(folder, "data"), args })
    await broker.start()
    await vi.waitFor(() => expect(broker.output).toContain(keyFile), { timeout: 30_000 })
  })
  afterAll(() => broker.end())

  it("requires its generated token for API calls and metrics, but not for probes or the console page", async () => {
    const paths = ["/api/Topics", "/rpc", "/health", "/ready", "/metrics", "/"]
    expect(await Promise.all(paths.map((path) => statusOf(path)))).toEqual([401, 401, 200, 200, 401, 200])
    expect(await statusOf("/api/Topics", "wrong")).toBe(401)
    expect(await statusOf("/api/Topics", fs.readFileSync(keyFile, "utf8").trim())).toBe(200)
  })

  it("hides the token and the data from other users", () => {
    expect([modeOf(keyFile), modeOf(broker.dataDir), modeOf(join(broker.dataDir, "wal")) & 0o007]).toEqual([
      0o600, 0o700, 0
    ])
  })

  it("is found by the admin client of the same user", async () => {
    for (const host of ["127.0.0.1", "localhost"]) {
      expect((await connectAdmin({ address: `${host}:${port}` }).status()).node).toBe(1)
    }
  })

  it("responds to probes while silent connections exceed the limit", async () => {
    const sockets: Array<Socket> = []
    onTestFinished(() => sockets.forEach((socket) => void socket.destroy()))
    for (let i = 0; i < 2 * CONNECTIONS_MAX; i++) {
      sockets.push(
        connect(port, "127.0.0.1")
          .on("error", () => {})
          .resume()
      )
      await once(sockets[i]!, "connect")
    }
    const probe = connect(port, "127.0.0.1").setEncoding("utf8")
    sockets.push(probe)
    probe.write("GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n")
    expect((await once(probe, "data"))[0]).toMatch(/^HTTP\/1.1 200/)
  })
})

it("keeps the stored admin key across starts, and restricts its permissions again", () => {
  const [dataDir, warnings] = [made("keys"), [] as Array<string>]
  const start = () => {
    generateKeys(dataDir, (message) => warnings.push(message)).onServing()
    return fs.readFileSync(join(dataDir, "admin.key"), "utf8")
  }
  const first = start()
  fs.chmodSync(join(dataDir, "admin.key"), 0o660)
  expect([start(), modeOf(join(dataDir, "admin.key")), warnings]).toEqual([first, 0o600, []])
})

it("sends no token to another process that has taken over the port of a killed node", async () => {
  const seen: Array<string | undefined> = []
  const other = createServer((request, response) => {
    seen.push(request.headers.authorization)
    response.end(JSON.stringify({ status: "up", proof: "guessed" }))
  })
  await once(other.listen(0, "127.0.0.1"), "listening")
  const { port } = other.address() as AddressInfo
  const keys = generateKeys(undefined, expect.unreachable)
  onTestFinished(() => {
    keys.remove()
    other.close().closeAllConnections()
  })
  keys.onBound("127.0.0.1", port)
  await expect(connectAdmin({ address: `127.0.0.1:${port}` }).status()).rejects.toMatchObject({ _tag: "Unreachable" })
  expect(seen).toEqual([undefined, undefined])
})

it.skipIf(process.platform === "win32")("uses a compile cache only in a folder that no other user can write", () => {
  const { NODE_COMPILE_CACHE, NODE_DISABLE_COMPILE_CACHE, ...env } = process.env
  const preload = join(folder, "cache.cjs")
  fs.writeFileSync(
    preload,
    'process.nextTick(() => { console.log(String(require("node:module").getCompileCacheDir())); process.exit() })'
  )
  const own = join(made("tmp"), `chronik-effect-${process.geteuid!()}`)
  const cacheOf = () =>
    spawnSync(process.execPath, ["--require", preload, LAUNCHER], {
      env: { ...env, TMPDIR: join(folder, "tmp") },
      encoding: "utf8"
    }).stdout
  expect(cacheOf()).toContain(own)
  fs.chmodSync(own, 0o777)
  expect(cacheOf()).toBe("undefined\n")
})

it("user add, run by root, writes as the directory's owner and follows no link to a root-owned folder", {
  tags: ["root"],
  timeout: 60_000
}, async () => {
  const [data, ofRoot] = [made("owned"), made("of-root")]
  fs.chownSync(data, OTHER_UID, OTHER_UID)
  const add = (user: string) =>
    spawnSync(process.execPath, [LAUNCHER, "user", "add", user, "--data-dir", data, "--new-password-file", password])
      .status
  const password = join(folder, "password")
  fs.writeFileSync(password, "secret")
  expect(add("alice")).toBe(0)
  const users = join(data, fs.readdirSync(data)[0]!)
  expect(fs.readdirSync(users).map((name) => fs.statSync(join(users, name)).uid)).toEqual([OTHER_UID])
  fs.rmSync(users, { recursive: true })
  fs.symlinkSync(ofRoot, users)
  expect(add("bob")).toBe(1)
  expect([fs.statSync(ofRoot).uid, fs.readdirSync(ofRoot)]).toEqual([0, []])
})

it("locks a directory although another user has bound the name of its lock", { tags: ["root"] }, async () => {
  const data = made("squatted")
  const { dev, ino } = fs.statSync(data, { bigint: true })
  const program = `process.setuid(${OTHER_UID}); require("net").createServer((socket) => socket.end("1")).listen("\\0chronik-effect-${dev}-${ino}", () => console.log("bound"))`
  const squatter = spawn(process.execPath, ["-e", program])
  onTestFinished(() => void squatter.kill("SIGKILL"))
  await once(squatter.stdout, "data")
  const second = Effect.andThen(lockDirectory(data), Effect.flip(lockDirectory(data)))
  const rejection = await Effect.runPromise(second.pipe(Effect.scoped, Effect.provide(Logger.layer([]))))
  expect(rejection).toMatchObject({ _tag: "DirectoryLocked", pid: process.pid })
})
