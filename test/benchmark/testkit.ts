/**
 * `npm run bench -- testkit [--before CHECKOUT] [--no-kafka]`: what a test pays for its broker, measured with the built
 * package on a warm process. The same test runs against Apache Kafka.
 *
 * `--before` names another built checkout, and compares the start time and memory of a broker that does not use the kit.
 * Exits with 1 if a target is missed.
 */
import { execFileSync } from "node:child_process"
import { mkdtempSync, rmSync } from "node:fs"
import { createRequire } from "node:module"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { parseArgs } from "node:util"
import type * as Testing from "@chronik-effect/testkit/index.ts"
import kafkajs from "kafkajs"
import { freeNodePorts, launchKafka } from "../kafka/Launcher.ts"
import { KAFKA, OURS } from "./Candidates.ts"
import { median } from "./Numbers.ts"
import { type Figures, parseFigures } from "./Rows.ts"
import { WARM_UP_SECONDS_MIN, warmUp } from "./WarmUp.ts"

const { Kafka, logLevel, Partitioners } = kafkajs
const CHECKOUT = resolve(import.meta.dirname, "../..")
const RUNS = 50
const STEP_MS = 2_000
const KAFKA_RUNS = 3
const PLAIN_RUNS = 15
const FORK_RECORDS = 10_000

const { values: flags } = parseArgs({ options: { before: { type: "string" }, "no-kafka": { type: "boolean" } } })
execFileSync(process.execPath, [join(CHECKOUT, "packages/cli/build.ts"), "--if-changed"], { stdio: "ignore" })
const { startBroker }: typeof Testing = createRequire(import.meta.url)(join(CHECKOUT, "packages/cli/dist/testing.cjs"))

function report(
  title: string,
  value: number,
  unit: string,
  { below = Number.POSITIVE_INFINITY, note = "" } = {}
): void {
  const isMet = value < below
  if (!isMet) process.exitCode = 1
  const target = Number.isFinite(below) ? `${isMet ? "ok" : "MISSED"}: below ${below}` : ""
  console.log(`${title.padEnd(58)}${value.toFixed(1).padStart(9)} ${unit.padEnd(3)} ${[target, note].join(" ").trim()}`)
}

async function timed(run: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now()
  await run()
  return performance.now() - beganMs
}

/** Returns the time of the first run, and the times of `count` runs after the warm-up of process `pid`. */
async function timesOf(name: string, pid: number, count: number, run: () => Promise<number>) {
  const first = await run()
  await warmUp({ name, pids: [pid] }, WARM_UP_SECONDS_MIN, async () => {
    const times: Array<number> = []
    for (const endMs = performance.now() + STEP_MS; performance.now() < endMs;) times.push(await run())
    return { speed: 1_000 / median(times), work: times.length }
  })
  const warm: Array<number> = []
  while (warm.length < count) warm.push(await run())
  return { first, warm }
}

/** Reports the median of the times that `run` returns. */
async function repeat(title: string, run: () => Promise<number>, below?: number): Promise<void> {
  const { first, warm } = await timesOf(OURS, process.pid, RUNS, run)
  const note = `(first ${first.toFixed(1)}, slowest warm ${Math.max(...warm).toFixed(1)})`
  report(title, median(warm), "ms", { note, ...(below === undefined ? {} : { below }) })
}

async function startConsumer(kafka: kafkajs.Kafka, topic: string) {
  const consumer = kafka.consumer({ groupId: topic })
  const { promise: consumed, resolve, reject } = Promise.withResolvers<void>()
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || reject(payload.error))
  // A test asserts after its record has been handled. By then, the consumer has sent its next Fetch.
  let isHandled = false
  consumer.on(consumer.events.END_BATCH_PROCESS, () => {
    isHandled = true
  })
  consumer.on(consumer.events.FETCH_START, () => isHandled && resolve())
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async () => {} })
  return { consumer, consumed }
}

/** Creates a topic, sends one record through a group consumer, and disconnects. All clients have default settings. */
async function oneRecord(brokers: Array<string>, topic: string): Promise<void> {
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
  const admin = kafka.admin()
  await admin.createTopics({ topics: [{ topic, numPartitions: 1 }], waitForLeaders: false })
  await admin.disconnect()
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await producer.send({ topic, messages: [{ value: "book" }] })
  await producer.disconnect()
  const { consumer, consumed } = await startConsumer(kafka, topic)
  await consumed
  await consumer.disconnect()
}

async function wholeTest(): Promise<void> {
  await using broker = await startBroker()
  await oneRecord(broker.brokers, "orders")
}

/** Times only the call that returns the broker. */
async function startMs(start: () => Promise<Testing.Broker>): Promise<number> {
  const beganMs = performance.now()
  await using _broker = await start()
  return performance.now() - beganMs
}

async function fork(): Promise<void> {
  await using broker = await startBroker({ topics: ["orders"] })
  const records = Array.from({ length: FORK_RECORDS }, (_, i) => ({ key: `key-${i}`, value: "x".repeat(100) }))
  for (let at = 0; at < FORK_RECORDS; at += 1_000) await broker.produce("orders", records.slice(at, at + 1_000))
  await repeat("fork() of 10,000 records of 100 bytes", () => startMs(broker.fork), 10)
}

async function idleConsumer(): Promise<void> {
  await using broker = await startBroker({ topics: ["orders"] })
  await broker.produce("orders", { value: "book" })
  const kafka = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING })
  const { consumer, consumed } = await startConsumer(kafka, "orders")
  let fetches = 0
  consumer.on(consumer.events.FETCH, () => fetches++)
  await consumed
  for (const second of ["first", "second"]) {
    fetches = 0
    await pause(1_000)
    report(`Fetch requests of an idle consumer in its ${second} second`, fetches, "")
  }
  report("disconnect() of that consumer", await timed(consumer.disconnect), "ms")
}

async function closeWithClient(): Promise<number> {
  const broker = await startBroker({ topics: ["orders"], fetchWait: "client" })
  await broker.produce("orders", { value: "book" })
  const kafka = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING })
  const { consumer, consumed } = await startConsumer(kafka, "orders")
  await consumed
  await broker.waitForRequest({ api: "OffsetCommit" })
  const [closeMs] = await Promise.all([timed(broker.close), consumer.disconnect()])
  return closeMs
}

const inNewProcess = (measurement: string, checkout: string): Figures => {
  const args = ["--expose-gc", join(import.meta.dirname, "TestKitProcess.ts"), measurement, checkout]
  return parseFigures(execFileSync(process.execPath, args, { encoding: "utf8", timeout: 60_000 }))
}

function manyBrokers(): void {
  const { brokers, startMs, residentMb, heapMb, handles } = inNewProcess("many", CHECKOUT)
  report(`${brokers} brokers in one process, each with a record`, startMs!, "ms")
  report("  resident memory per broker", residentMb!, "MB", { note: `(heap ${heapMb!.toFixed(1)})` })
  report("  handles left open after close()", handles!, "", { below: 1 })
}

/** The runs alternate, so that both checkouts meet the same noise. */
function plainBroker(before: string): void {
  const pairs = Array.from({ length: PLAIN_RUNS }, () => [CHECKOUT, before].map((one) => inNewProcess("plain", one)))
  for (const [name, title, unit] of [
    ["startMs", "load and first start", "ms"],
    ["residentMb", "resident memory", "MB"],
    ["heapMb", "heap", "MB"]
  ] as const) {
    const [now, then] = [0, 1].map((side) => median(pairs.map((pair) => pair[side]![name]!)))
    report(`Without the kit: ${title}`, now!, unit, { note: `(before ${then!.toFixed(1)})` })
  }
}

async function apacheKafka(): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "chronik-testkit-"))
  const nodes = await freeNodePorts(1)
  const brokers = [`127.0.0.1:${nodes[0]!.client}`]
  try {
    const kafka = await launchKafka({ directory, nodes })
    let topics = 0
    const test = () => timed(() => oneRecord(brokers, `orders-${topics++}`))
    const { first, warm } = await timesOf(KAFKA, kafka.pids[0]!, KAFKA_RUNS, test).finally(kafka.stop)
    const note = `(start ${kafka.startMs.toFixed(0)}; without formatting the storage and stopping)`
    report("Apache Kafka: the whole test", kafka.startMs + first, "ms", { note })
    report("Apache Kafka: the test on a broker that is already running", median(warm), "ms")
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

await repeat("The whole test: start, topic, one record, teardown", () => timed(wholeTest), 100)
await repeat("startBroker()", () => startMs(startBroker))
await fork()
await idleConsumer()
report("close() while a consumer waits for records", await closeWithClient(), "ms")
manyBrokers()
if (flags.before !== undefined) plainBroker(resolve(flags.before))
if (flags["no-kafka"] !== true) await apacheKafka()
