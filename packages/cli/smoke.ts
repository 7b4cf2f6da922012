/**
 * Proves the package as a user gets it: packed, installed into an empty folder, started by npx, used by a real client.
 *
 * `node packages/cli/smoke.ts` after `npm run build`; exits with 1 when anything is off. It also times process start to first
 * answer, because that is what a change of imports breaks first: as a multiple of an empty Node program's time in the same
 * moments, so that a slow or busy machine changes both.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process"
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import * as net from "node:net"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { Kafka, logLevel } from "kafkajs"

const STARTS = 11
/** Each start is compared with an empty program beside it. Usual: 4 in memory, 5 on a disk. */
const START_RATIO_MAX = 9
/** Far longer than a shutdown takes. A broker that is still running by then has missed the signal. */
const STOP_MS_MAX = 20_000
/** ApiVersions v0: the smallest request that only a Kafka server responds to. */
const QUESTION = Buffer.from([0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff])

const REPOSITORY = resolve(import.meta.dirname, "../..")
const folder = mkdtempSync(join(tmpdir(), "chronik-smoke-"))

function install(): void {
  const npm = (args: ReadonlyArray<string>, cwd: string) =>
    execFileSync("npm", args, { cwd, encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] })
  const [packed] = JSON.parse(npm(["pack", "--json", "--ignore-scripts", "--pack-destination", folder], REPOSITORY))
  writeFileSync(join(folder, "package.json"), JSON.stringify({ name: "empty", private: true, type: "module" }))
  npm(["install", "--offline", "--no-audit", "--no-fund", join(folder, packed.filename)], folder)
  const installed = readdirSync(join(folder, "node_modules")).filter((name) => !name.startsWith("."))
  check(installed.join() === "chronik-effect", `installing it brought nothing else (${installed.join(", ")})`)
  const chunks = join(folder, "node_modules/chronik-effect/packages/cli/dist/chunks")
  const terminal = readdirSync(chunks).find((name) => name.startsWith("ClusterDev-"))
  check(terminal !== undefined, "`cluster dev` has a chunk of its own")
  // The nodes start only after this chunk has loaded. Code that it shares with them must match `LINE` in build.ts.
  const loadsBroker = readFileSync(join(chunks, terminal), "utf8").includes('require("./node-')
  check(!loadsBroker, "the terminal of `cluster dev` does not load the broker")
  console.log(`packed ${(packed.size / 1_000).toFixed(0)} kB, ${packed.entryCount} files`)
}

function check(holds: boolean, sentence: string): asserts holds {
  if (!holds) throw new Error(`Check failed: ${sentence}.`)
}

async function answered(port: number, child: ChildProcess): Promise<void> {
  while (child.exitCode === null) {
    const yes = await new Promise<boolean>((settle) => {
      const socket = net.connect(port, "127.0.0.1", () => socket.write(QUESTION))
      const done = (answer: boolean) => {
        socket.destroy()
        settle(answer)
      }
      socket.once("data", () => done(true))
      socket.once("error", () => done(false))
    })
    if (yes) return
    // A pause, because a busy asker takes a core from the one who starts.
    await pause(1)
  }
  throw new Error(`The broker ended with ${child.exitCode} before it answered.`)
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

const exit = (child: ChildProcess): Promise<number | null> =>
  child.exitCode !== null ? Promise.resolve(child.exitCode) : new Promise((settle) => child.once("exit", settle))

let port = 20_000 + Math.floor(Math.random() * 9_000)

/** One start on an empty directory, from the launcher; the time is to the first answer. */
async function timedStart(round: number): Promise<number> {
  const args = [launcher, "serve", "--kafka-port", String(++port), "--data-dir", join(folder, `data-${round}`)]
  const beganMs = performance.now()
  const child = spawn(process.execPath, args, { stdio: "ignore" })
  await answered(port, child)
  const elapsedMs = performance.now() - beganMs
  child.kill("SIGTERM")
  await exit(child)
  return elapsedMs
}

/** Start and end of a Node that does nothing: what this machine is worth at the moment. */
async function timedNothing(): Promise<number> {
  const beganMs = performance.now()
  await exit(spawn(process.execPath, ["-e", "0"], { stdio: "ignore" }))
  return performance.now() - beganMs
}

const median = (times: ReadonlyArray<number>): number => times.toSorted((a, b) => a - b)[times.length >> 1]!

/** A broker by npx, a producer and a consumer of kafkajs, a stop in order. */
async function useIt(): Promise<void> {
  const args = ["--offline", "chronik-effect", "serve", "--kafka-port", String(++port)]
  const child = spawn("npx", args, { cwd: folder, stdio: "ignore", detached: true })
  try {
    await answered(port, child)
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
    child.kill("SIGTERM")
    await exit(child)
    const deadline = performance.now() + STOP_MS_MAX
    while (await accepts(port)) {
      check(performance.now() < deadline, "the broker ends with the npx that started it")
      await pause(10)
    }
  } finally {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, "SIGKILL")
  }
}

/** Uses `chronik-effect/testing` from the installed package, as a user's program would. */
function embedIt(): void {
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
  const starts: Array<number> = []
  const nothings: Array<number> = []
  for (let round = 0; round < STARTS; round++) {
    nothings.push(await timedNothing())
    starts.push(await timedStart(round))
  }
  const [startMs, nothingMs] = [median(starts), median(nothings)]
  const ratio = startMs / nothingMs
  console.log(
    `start to first answer: ${ratio.toFixed(1)} times an empty program (medians of ${STARTS}: ${startMs.toFixed(0)} and ${nothingMs.toFixed(0)} ms)`
  )
  check(ratio < START_RATIO_MAX, `a start takes less than ${START_RATIO_MAX} times an empty program`)
  await useIt()
  embedIt()
  console.log("the package works")
} finally {
  rmSync(folder, { recursive: true, force: true })
}
