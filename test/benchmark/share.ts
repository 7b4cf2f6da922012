/**
 * `npm run bench -- share`: compares share groups in chronik-effect and Apache Kafka, with the same Java program.
 *
 * In each round, a producer writes a backlog of 100-byte records, and KafkaShareConsumers then accept all of them. Only the
 * consuming is measured. A record counts when the broker has confirmed its acknowledgement.
 *
 *   --consumers 1,16,64   group sizes                     --nodes 1           1 or 3; node 1 leads all partitions
 *   --rounds 3            rounds per group size           --records 500000    records per round
 *   --partitions 4        partitions of the topic         --only NAME         chronik-effect or kafka
 *   --poll-records 500    the consumers' max.poll.records --batch-bytes 16384 the producer's batch.size
 *   --warm-up 20          least seconds of each warm-up (`WarmUp.ts`)
 *   --profile FILE        writes a CPU profile of chronik-effect's first node, from an extra round with the largest group
 *
 * Exit codes: 0 on success, 1 if an acknowledgement failed or a record came twice, 2 if the benchmark cannot run or a broker never got warm.
 */
import { spawn } from "node:child_process"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { delimiter, join, resolve } from "node:path"
import { createInterface } from "node:readline"
import { parseArgs } from "node:util"
import { kafkaJars, missingForKafka } from "../kafka/Jars.ts"
import { exitOnSignals } from "../support/Children.ts"
import { type Candidate, createTopics, KAFKA, OURS, startKafka, startOurs } from "./Candidates.ts"
import { runWarm } from "./Comparison.ts"
import { buildBundle, compileGenerators, describeHost, untilIdle } from "./Host.ts"
import { listOf, positive } from "./PeerOptions.ts"
import { errorsOf, type Line, type Result, renderMarkdown, renderText, WARM_UP_LINE } from "./Report.ts"
import type { Figures } from "./Rows.ts"
import { WARM_UP_SECONDS_MIN } from "./WarmUp.ts"

const TOPIC = "jobs"

function readOptions() {
  const { values } = parseArgs({
    options: {
      consumers: { type: "string", default: "1,16,64" },
      nodes: { type: "string", default: "1" },
      rounds: { type: "string", default: "3" },
      records: { type: "string", default: "500000" },
      partitions: { type: "string", default: "4" },
      only: { type: "string", default: `${KAFKA},${OURS}` },
      "poll-records": { type: "string", default: "500" },
      "batch-bytes": { type: "string", default: "16384" },
      "warm-up": { type: "string", default: String(WARM_UP_SECONDS_MIN) },
      profile: { type: "string" }
    }
  })
  const only = listOf("only", values.only, [KAFKA, OURS])
  if (values.nodes !== "1" && values.nodes !== "3") throw new Error(`--nodes must be 1 or 3, but is "${values.nodes}".`)
  if (values.profile !== undefined && !only.includes(OURS)) throw new Error(`--profile needs ${OURS}. Omit --only.`)
  const consumers = values.consumers.split(",").map((count) => positive("consumers", count))
  return {
    only,
    consumers: consumers.sort((a, b) => a - b),
    nodes: Number(values.nodes),
    rounds: positive("rounds", values.rounds),
    records: positive("records", values.records),
    partitions: positive("partitions", values.partitions),
    pollRecords: positive("poll-records", values["poll-records"]),
    batchBytes: positive("batch-bytes", values["batch-bytes"]),
    warmUp: positive("warm-up", values["warm-up"]),
    profile: values.profile
  }
}

type Options = ReturnType<typeof readOptions>
type Clients = (broker: Candidate, command: "join" | "fill" | "drain", count: number) => Promise<Figures>

async function startClients({ partitions, pollRecords, batchBytes }: Options): Promise<Clients> {
  const jvm = ["-Xms1g", "-Xmx1g", "-XX:+UseParallelGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"]
  const program = [
    join(import.meta.dirname, "consumers/ShareConsumers.java"),
    TOPIC,
    partitions,
    pollRecords,
    batchBytes
  ]
  const args = [...jvm, "-cp", (await kafkaJars()).join(delimiter), ...program.map(String)]
  const child = spawn("java", args, { stdio: ["pipe", "pipe", "inherit"] })
  process.on("exit", () => child.kill("SIGKILL"))
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  return async ({ name, port }, command, count) => {
    child.stdin.write(`127.0.0.1:${port} ${command} ${count}\n`)
    const line = await lines.next()
    if (line.done) throw new Error(`The Java program exited during "${command}" on ${name}. Its error is above.`)
    return JSON.parse(line.value)
  }
}

async function profile(broker: Candidate, clients: Clients, records: number): Promise<void> {
  const toggle = (): Promise<void> => {
    process.kill(broker.pids[0]!, "SIGUSR2")
    return untilIdle(broker.pids)
  }
  await clients(broker, "fill", records)
  await untilIdle(broker.pids)
  await toggle()
  await clients(broker, "drain", records)
  await toggle()
}

async function main(options: Options): Promise<number> {
  const { nodes, records, only } = options
  const missing = missingForKafka()
  if (missing !== undefined) throw new Error(missing)
  if (only.includes(OURS)) buildBundle()
  const root = mkdtempSync(join(tmpdir(), "chronik-share-"))
  process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 3 }))
  if (options.profile !== undefined) {
    process.env.BENCH_PROFILE = resolve(options.profile)
    process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ""} --import=${import.meta.resolve("./ProfileOnSignal.ts")}`
  }
  console.log(JSON.stringify(describeHost()))
  const method = { options: { ...options, together: false }, generators: compileGenerators(root) }
  const clients = await startClients(options)
  const brokers: Array<Candidate> = []
  for (const name of only) {
    brokers.push(await (name === KAFKA ? startKafka : startOurs)(join(root, name), nodes, { settings: {} }))
    await createTopics(brokers.at(-1)!, [[TOPIC, options.partitions]])
  }
  const lines: ReadonlyArray<Line> = [
    { name: "rate", label: "acknowledged records/s", ratio: brokers.length > 1 },
    { name: "cpu", label: "CPU, µs per record", ratio: brokers.length > 1 },
    WARM_UP_LINE
  ]
  const results: Array<Result> = []
  for (const count of options.consumers) {
    for (const broker of brokers) await clients(broker, "join", count)
    const rounds = await runWarm(brokers, method, {
      prepare: (broker) => clients(broker, "fill", records),
      run: (broker) => clients(broker, "drain", records),
      progressOf: ({ rate }) => ({ speed: rate!, work: records / 1_000 })
    })
    results.push({ nodes, title: count === 1 ? "1 share consumer" : `${count} share consumers`, lines, rounds })
    console.log(`${renderText(results.at(-1)!)}\n`)
  }
  if (options.profile !== undefined) await profile(brokers[only.indexOf(OURS)]!, clients, records)
  console.log(`\n${renderMarkdown(results)}`)
  return errorsOf(results.flatMap(({ rounds }) => Object.values(rounds).flat())) > 0 ? 1 : 0
}

exitOnSignals()
try {
  process.exit(await main(readOptions()))
} catch (error) {
  console.error((error as Error).message)
  process.exit(2)
}
