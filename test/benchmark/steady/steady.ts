/**
 * `npm run bench -- steady`: latency and cost at fixed rates, with a real producer and consumer. `Load.ts` describes the load.
 *
 * The candidates run in turn. In each round, a candidate starts once, warms up at the highest rate, and then serves the
 * rates from the highest to the lowest. The disk writes are those of the whole device, so the host must be otherwise idle.
 *
 *   --nodes 1             1 or 3, with spread leaders     --only ours,kafka    also: before, kafka-fsync
 *   --partitions 16       partitions of the topic         --before CHECKOUT    another built checkout
 *   --rates 10000         records/s, such as 300,10000    --client librdkafka  or java
 *   --seconds 45          length of a measurement         --rounds 1           rounds, in alternating order
 *   --dir FOLDER          where the brokers store data    --plot FILE.svg      draws latency against rate
 *   --warm-up SECONDS     default: 25 if the broker or the client runs on a JVM, and otherwise 10
 *   --replay              a second consumer reads the topic from the start, beginning halfway through each measurement
 *   --iops N              limits each node to N disk writes per second. It needs root
 *   --traces              groups the requests that took at least --slow-ms (20) by cause. This costs the nodes CPU time
 *
 * Exit codes: 0 on success, 1 if a request failed or a record is missing, 2 if the benchmark cannot run as requested.
 */
import { execFileSync } from "node:child_process"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { exitOnSignals } from "../../kafka/Children.ts"
import { freePort } from "../../support/Ports.ts"
import { type Candidate, createTopics, KAFKA_FSYNC, OURS, startKafka, startOurs } from "../Candidates.ts"
import { inOrderOf } from "../Comparison.ts"
import { buildBundle, cpuMs, describeHost, diskWork, stealMs } from "../Host.ts"
import { type Line, type Rounds, renderMarkdown } from "../Report.ts"
import type { Figures } from "../Rows.ts"
import { type Command, compileLoad, startLoad } from "./Load.ts"
import { type Options, readOptions } from "./Options.ts"
import { renderPlot } from "./Plot.ts"
import { followSlowRequests, renderTail } from "./Tail.ts"
import { makeWriteLimit } from "./WriteLimit.ts"

interface Setup extends Options {
  readonly root: string
  readonly command: Command
  readonly limitWrites: ((pids: ReadonlyArray<number>) => void) | undefined
}

const TOPIC = "steady"
const WARM_UP_SECONDS = 10
const JVM_WARM_UP_SECONDS = 25
/** After a change of the rate, the brokers have this long to finish the work of the previous rate. */
const SETTLE_SECONDS = 2
/** The first node polls the other nodes for their traces. */
const LAST_TRACES_MS = 500

const percentiles = (prefix: string, label: string): ReadonlyArray<Line> =>
  ["p50", "p99", "p99.9", "max"].map((one) => ({
    name: `${prefix}_${one.replace(".", "")}`,
    label: `${label} ${one}, ms`
  }))

const linesOf = ({ replay, candidates }: Options): ReadonlyArray<Line> =>
  [
    ...percentiles("ack", "acknowledgment"),
    ...percentiles("e2e", "end-to-end"),
    { name: "cpu", label: "CPU, % of a core" },
    { name: "writes", label: "disk writes/s per node" },
    { name: "memory", label: "memory, MiB" },
    ...(replay ? [{ name: "replay", label: "replay, records/s" }] : []),
    { name: "steal", label: "host's CPU steal time, % of a core", ratio: false }
  ].map((line) => ({ ratio: candidates.includes(OURS), ...line }))

/** Returns a function that reports the brokers' costs and the host's steal time since this call. */
function meter({ pids, residentMb }: Candidate, folder: string): () => Figures {
  const read = (): Readonly<Record<"atMs" | "usedMs" | "stolenMs" | "writes", number>> => ({
    atMs: performance.now(),
    usedMs: pids.reduce((sum, pid) => sum + (cpuMs(pid) ?? Number.NaN), 0),
    stolenMs: stealMs(),
    writes: diskWork(folder).writes
  })
  const start = read()
  return () => {
    const { atMs, usedMs, stolenMs, writes } = read()
    if (Number.isNaN(usedMs)) throw new Error("A node exited during the run.")
    return {
      cpu: (100 * (usedMs - start.usedMs)) / (atMs - start.atMs),
      writes: (1_000 * (writes - start.writes)) / (atMs - start.atMs) / pids.length,
      steal: (100 * (stolenMs - start.stolenMs)) / (atMs - start.atMs),
      memory: residentMb()
    }
  }
}

/** Runs one round of a candidate, and adds its figures to `byRate`. */
async function runCandidate(name: string, setup: Setup, byRate: ReadonlyMap<number, Rounds>): Promise<void> {
  const { nodes, partitions, rates, slowMs } = setup
  const build = setup.builds.find((one) => one.name === name)
  const warmUp = setup.warmUp ?? (build && setup.client !== "java" ? WARM_UP_SECONDS : JVM_WARM_UP_SECONDS)
  const [folder, adminPort] = [join(setup.root, name), await freePort()]
  console.log(`Starting ${name}.`)
  execFileSync("sync")
  const broker = await (build
    ? startOurs(folder, nodes, { settings: {}, adminPort }, build)
    : startKafka(folder, nodes, { settings: {} }))
  const configs = new Map<string, string>(name === KAFKA_FSYNC ? [["flush.messages", "1"]] : [])
  await createTopics(broker, [[TOPIC, partitions, configs]], "spread")
  setup.limitWrites?.(broker.pids)
  const following = new AbortController()
  const slow = build && slowMs ? followSlowRequests(adminPort, slowMs, following.signal) : undefined
  const load = startLoad([...setup.command, `127.0.0.1:${broker.port}`, TOPIC, String(partitions)])
  // The clients connect during this stage, so the warm-up does not begin with a backlog.
  await load.run(100, 0.1)
  const stages: Array<Readonly<Record<"rate" | "fromMs" | "toMs", number>>> = []
  for (const [i, rate] of rates.entries()) {
    if (i > 0) execFileSync("sync")
    await load.run(rate, i === 0 ? warmUp : Math.min(warmUp, SETTLE_SECONDS))
    const fromMs = Date.now()
    const figures = await load.run(rate, setup.seconds, setup.replay, meter(broker, folder))
    stages.push({ rate, fromMs, toMs: Date.now() })
    byRate.get(rate)![name]!.push(figures)
    console.log(`  ${rate}/s:`, ...linesOf(setup).map((line) => `${line.name}=${figures[line.name]!.toFixed(1)}`))
  }
  await load.stop()
  if (slow !== undefined) {
    await pause(LAST_TRACES_MS)
    following.abort()
    for (const { rate, fromMs, toMs } of stages) {
      const requests = (await slow).filter(({ atMs }) => fromMs <= atMs && atMs < toMs)
      console.log(`\nRequests of at least ${slowMs} ms at ${rate} records/s:\n\n${renderTail(requests, fromMs)}\n`)
    }
  }
  await broker.stop()
  rmSync(folder, { recursive: true })
}

async function prepare(): Promise<Setup> {
  const options = readOptions()
  const root = mkdtempSync(join(options.dir, "chronik-steady-"))
  process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 3 }))
  const limitWrites = options.iops === undefined ? undefined : makeWriteLimit(root, options.nodes, options.iops)
  if (options.candidates.includes(OURS)) buildBundle()
  return { ...options, root, limitWrites, command: await compileLoad(options.client, root) }
}

async function main(setup: Setup): Promise<void> {
  const { nodes, partitions, candidates, client, iops, replay, plot } = setup
  console.log(JSON.stringify(describeHost()))
  const byRate = new Map<number, Rounds>(
    setup.rates.toReversed().map((rate) => [rate, Object.fromEntries(candidates.map((name) => [name, []]))])
  )
  for (let round = 0; round < setup.rounds; round++) {
    for (const name of inOrderOf(round, candidates)) await runCandidate(name, setup, byRate)
  }
  const workload = [
    partitions === 1 ? "1 partition" : `${partitions.toLocaleString("en-US")} partitions`,
    client === "java" ? "Java" : client,
    ...(iops === undefined ? [] : [`${iops.toLocaleString("en-US")} IOPS`]),
    ...(replay ? ["with replay"] : [])
  ].join(", ")
  const results = [...byRate].map(([rate, rounds]) => ({
    nodes,
    title: `${rate.toLocaleString("en-US")} records/s, ${workload}`,
    lines: linesOf(setup),
    rounds
  }))
  console.log(`\n${renderMarkdown(results)}`)
  if (plot) writeFileSync(plot, renderPlot(`${nodes === 1 ? "One node" : "Three nodes"}, ${workload}`, byRate))
}

exitOnSignals()
await main(
  await prepare().catch((error: Error) => {
    console.error(error.message)
    return process.exit(2)
  })
)
