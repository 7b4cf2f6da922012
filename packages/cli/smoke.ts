/**
 * A smoke test of the published package. It packs the package, installs it into an empty folder, starts a broker with
 * npx and uses that broker with a real client.
 *
 * Run `node packages/cli/smoke.ts` after `npm run build`. It exits with 1 if a check fails.
 */
import { execFileSync, spawn } from "node:child_process"
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import * as net from "node:net"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { Kafka, logLevel } from "kafkajs"
import { BrokerProcess } from "../../test/support/BrokerProcess.ts"
import { freePort } from "../../test/support/Ports.ts"

/** Far longer than a shutdown takes. A broker that is still running by then has missed the signal. */
const STOP_MS_MAX = 20_000

const REPOSITORY = resolve(import.meta.dirname, "../..")
const folder = mkdtempSync(join(tmpdir(), "chronik-smoke-"))

function install(): void {
  const npm = (args: ReadonlyArray<string>, cwd: string) =>
    execFileSync("npm", args, { cwd, encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] })
  const [packed] = JSON.parse(npm(["pack", "--json", "--ignore-scripts", "--pack-destination", folder], REPOSITORY))
  writeFileSync(join(folder, "package.json"), JSON.stringify({ name: "empty", private: true, type: "module" }))
  npm(["install", "--offline", "--no-audit", "--no-fund", join(folder, packed.filename)], folder)
  const installed = readdirSync(join(folder, "node_modules")).filter((name) => !name.startsWith("."))
  check(
    installed.join() === "chronik-effect",
    `the package installs no other packages (found: ${installed.join(", ")})`
  )
  const chunks = join(folder, "node_modules/chronik-effect/packages/cli/dist/chunks")
  const terminal = readdirSync(chunks).find((name) => name.startsWith("ClusterDev-"))
  check(terminal !== undefined, "`cluster dev` has a chunk of its own")
  // `cluster dev` starts its nodes only after this chunk has loaded, so the chunk must not load the broker. Code that
  // the chunk shares with the broker must match `CLI_MODULES` in build.ts.
  const loadsBroker = readFileSync(join(chunks, terminal), "utf8").includes('require("./node-')
  check(!loadsBroker, "the parent process of `cluster dev` does not load the broker")
  console.log(`packed ${(packed.size / 1_000).toFixed(0)} kB, ${packed.entryCount} files`)
}

function check(holds: boolean, message: string): asserts holds {
  if (!holds) throw new Error(`Check failed: ${message}.`)
}

const accepts = (at: number): Promise<boolean> =>
  new Promise((settle) => {
    const socket = net.connect(at, "127.0.0.1", () => {
      socket.destroy()
      settle(true)
    })
    socket.once("error", () => settle(false))
  })

const launcher = join(folder, "node_modules/.bin/chronik-effect")

/**
 * Starts a broker with npx, produces and consumes with kafkajs, runs a short benchmark, and stops the broker
 * gracefully.
 */
async function testWithNpx(): Promise<void> {
  const port = await freePort()
  const broker = new BrokerProcess({
    port,
    entry: "chronik-effect",
    spawn: (...command) => spawn("npx", ["--offline", ...command], { cwd: folder, stdio: "ignore", detached: true })
  })
  try {
    await broker.start()
    const kafka = new Kafka({ brokers: [`127.0.0.1:${port}`], logLevel: logLevel.NOTHING })
    const producer = kafka.producer()
    await producer.connect()
    const messages = Array.from({ length: 100 }, (_, i) => ({ value: `record ${i}` }))
    await producer.send({ topic: "smoke", messages })
    await producer.disconnect()
    const consumer = kafka.consumer({ groupId: "smoke" })
    await consumer.connect()
    await consumer.subscribe({ topic: "smoke", fromBeginning: true })
    const seen: Array<string> = []
    await new Promise<void>((settle, fail) => {
      consumer
        .run({
          eachMessage: async ({ message }) => {
            if (seen.push(String(message.value)) === messages.length) settle()
          }
        })
        .catch(fail)
    })
    await consumer.disconnect()
    check(
      seen.join() === messages.map((message) => message.value).join(),
      "kafkajs consumes what it produced, in order"
    )
    const flags = ["--mode", "produce", "--duration", "1", "--warm-up", "0", "--quiet"]
    // bench exits with 1, and so this throws, if the records read back differ from the records written.
    execFileSync(process.execPath, [launcher, "bench", "-b", `127.0.0.1:${port}`, ...flags], { timeout: 60_000 })
    // Signal only npx, as a script does with `kill $!`. The broker must exit too.
    await broker.end("SIGTERM")
    const deadline = performance.now() + STOP_MS_MAX
    while (await accepts(port)) {
      check(performance.now() < deadline, "the broker exits when the npx process that started it is terminated")
      await pause(10)
    }
  } finally {
    if (broker.running) process.kill(-broker.pid, "SIGKILL")
  }
}

/** Uses `chronik-effect/testing` from the installed package, as a user's program would. */
function testEmbedded(): void {
  const program = `
    import { startBroker } from "chronik-effect/testing"
    await using broker = await startBroker({ partitions: 2 })
    if (!/^127\\.0\\.0\\.1:\\d+$/.test(broker.bootstrap)) throw new Error(broker.bootstrap)
    console.log("embedded broker ready in " + broker.readyMs.toFixed(0) + " ms")`
  writeFileSync(join(folder, "embed.js"), program)
  process.stdout.write(execFileSync(process.execPath, ["embed.js"], { cwd: folder, encoding: "utf8", timeout: 30_000 }))
}

try {
  install()
  await testWithNpx()
  testEmbedded()
  console.log("the package works")
} finally {
  rmSync(folder, { recursive: true, force: true })
}
