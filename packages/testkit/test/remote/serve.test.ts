/** When `serve --testing` starts, who may call it, and that no other broker has its calls. */
import { execFile } from "node:child_process"
import { existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs"
import { delimiter, dirname, join } from "node:path"
import { promisify } from "node:util"
import { TestingRpcs } from "@chronik-effect/core/admin/TestingRpcs.ts"
import { afterAll, expect, it, onTestFinished } from "vitest"
import { temporaryDirectory } from "../../../../test/support/BrokerProcess.ts"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { runCommand } from "../../../../test/support/CommandProcess.ts"
import { LAUNCHER } from "../../../../test/support/Launcher.ts"
import { renderBanner } from "../../../cli/src/render/banner.ts"
import { connectBroker, startBroker } from "../../src/index.ts"
import { serve } from "./TestingProcess.ts"

const run = promisify(execFile)
const folder = temporaryDirectory()
afterAll(() => rmSync(folder, { recursive: true }))

writeFileSync(join(folder, "dir.toml"), 'data-dir = "data"\n')
writeFileSync(join(folder, "server.properties"), "log.dirs=data\n")
const PEERS = "1@127.0.0.1:1,2@127.0.0.1:2"

it.each([
  ["--testing --data-dir data", {}, 2, "a data directory (from --data-dir). A test broker keeps its data in memory."],
  ["--testing", { CHRONIK_DATA_DIR: "data" }, 2, "a data directory (from CHRONIK_DATA_DIR)"],
  ["--testing --config dir.toml", {}, 2, "a data directory (from dir.toml)"],
  ["--testing --config server.properties", {}, 2, "a data directory (from server.properties)"],
  ["--testing --kafka-env", { KAFKA_LOG_DIRS: "data" }, 2, "a data directory (from KAFKA_LOG_DIRS)"],
  ["--testing", { CHRONIK_PEER: PEERS }, 2, "peers (from CHRONIK_PEER)"],
  ["--testing --unsafe-no-fsync", {}, 2, "unsafe-no-fsync"],
  ["--testing --topic orders:many", {}, 2, "a number of partitions"],
  ["--testing --from data", {}, 1, "it does not exist"],
  ["--topic orders", {}, 2, "Add --testing"]
])("serve %s does not start with %j", async (flags, env, code, message) => {
  const args = `serve --kafka-port 0 --admin-port 0 ${flags}`.split(" ")
  const ended = await runCommand(args, { cwd: folder, env, timeoutMs: 60_000 })
  expect(ended).toMatchObject({ code, stderr: expect.stringContaining(message) })
  expect(["data", "chronik-data"].filter((name) => existsSync(join(folder, name)))).toEqual([])
})

it("has no testing calls without the flag", async () => {
  const served = await serve("--ephemeral")
  onTestFinished(async () => void (await served.end("SIGTERM")))
  const listed = await (await fetch(`http://${served.admin}/api`)).text()
  for (const call of TestingRpcs.requests.keys()) {
    expect(listed).not.toContain(`"${call}"`)
    expect((await served.post(call)).status).toBe(404)
  }
  expect(await commandLine("testing", "reset", "--admin", served.admin)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("Start the broker with --testing")
  })
  expect(renderBanner(served.report).join("\n")).not.toContain("TESTS")
})

it("serves them from startBroker only with remoteControl", async () => {
  await using plain = await startBroker({ adminPort: 0 })
  await expect(connectBroker(plain.admin)).rejects.toThrow("is not a test broker")
  await expect(startBroker({ remoteControl: true })).rejects.toThrow("Add adminPort: 0.")
  await using broker = await startBroker({ adminPort: 0, remoteControl: true, topics: ["orders"] })
  const remote = await connectBroker(broker.admin)
  await remote.produce("orders", { value: "book" })
  expect(await broker.topic("orders").records()).toMatchObject([{ value: "book" }])
  const waiting = expect(remote.group("billing").waitUntilReady({ timeout: "5 minutes" })).rejects.toThrow(
    /Cannot connect to|stopping|The broker was closed while waiting/
  )
  await remote.faults.clear()
  await broker.close()
  await waiting
})

it("generates an admin key if the admin port listens beyond loopback", async () => {
  const served = await serve("--testing", "--admin-host", "0.0.0.0")
  onTestFinished(async () => void (await served.end("SIGTERM")))
  const address = `127.0.0.1:${served.report.admin!.port}`
  for (const path of ["metrics", "api/Topics"])
    expect(await (await fetch(`http://${address}/${path}`)).text()).toMatch(/requires .*admin key/)
  if (process.platform === "linux") expect((await commandLine("fibers", "--admin", address)).code).toBe(0)
})

it("requires the generated admin key if clients must authenticate, also after a reset", async () => {
  const served = await serve(
    "--testing",
    "--set",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "--set",
    "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT",
    "--set",
    "super.users=User:root"
  )
  onTestFinished(async () => void (await served.end("SIGTERM")))
  expect(renderBanner(served.report).join("\n")).toContain("FOR TESTS ONLY")
  const keyFile = served.report.admin!.keyFile!
  const authorization = `Bearer ${readFileSync(keyFile, "utf8").trim()}`
  expect((await served.post("Reset", {}, { authorization })).status).toBe(200)
  expect((await served.post("Reset")).status).toBe(401)
  await expect(connectBroker(served.admin, { key: "wrong" })).rejects.toMatchObject({ _tag: "Unauthorized" })
  await (await connectBroker(served.admin)).restart()
  await served.post("SetPassword", { user: "root", password: "secret" }, { authorization })
  expect(await served.post("Reset", {}, { authorization: `Basic ${btoa("root:secret")}` })).toMatchObject({
    status: 403
  })
  // No user may run this command, so the variable does not apply.
  const env = { CHRONIK_USER: "root" }
  expect((await runCommand(["testing", "reset", "--admin", served.admin], { env })).code).toBe(0)
  expect(await served.end("SIGTERM")).toBe(0)
  expect(existsSync(keyFile)).toBe(false)
})

it("runs the pytest recipe", { tags: ["pytest"] }, async () => {
  symlinkSync(LAUNCHER, join(folder, "chronik-effect"))
  const PATH = [folder, dirname(process.execPath), process.env.PATH].join(delimiter)
  const pytest = ["-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", join(import.meta.dirname, "python")]
  const { stdout } = await run("python3", pytest, { cwd: folder, env: { ...process.env, PATH } })
  expect(stdout).toContain("1 passed")
})
