/**
 * `npm run bench -- steady`: latency and cost at fixed rates, with a real producer and consumer. `Load.ts` describes the load.
 *
 * The candidates take turns at each rate, from the highest to the lowest: first to warm up (`WarmUp.ts`), and then in
 * each round. The disk writes are those of the whole device, so the host must be otherwise idle.
 *
 *   --nodes 1             1 or 3, with spread leaders     --only ours,kafka    also: before, kafka-fsync
 *   --partitions 16       partitions of the topic         --before CHECKOUT    another built checkout
 *   --rates 10000         records/s, such as 300,10000    --client librdkafka  or java
 *   --seconds 15          length of a measurement         --rounds 3           rounds, in alternating order
 *   --dir FOLDER          where the brokers store data    --plot FILE.svg      draws latency against rate
 *   --warm-up 20          least seconds of each warm-up
 *   --replay              a second consumer reads the topic from the start, beginning halfway through each measurement
 *   --iops N              limits each node to N disk writes per second. It needs root
 *   --traces              groups the requests that took at least --slow-ms (20) by cause. This costs the nodes CPU time
 *
 * Exit codes: 0 on success, 1 if a request failed, a record is missing or a broker never got warm, 2 if the benchmark cannot run as requested.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { exitOnSignals } from "../../support/Children.ts"
import { freePort } from "../../support/Ports.ts"
import { type Candidate, createTopics, KAFKA_FSYNC, OURS, startKafka, startOurs } from "../Candidates.ts"
import { inOrderOf } from "../Comparison.ts"
import { buildBundle, cpuMs, describeHost, diskWork, stealMs, untilIdle } from "../Host.ts"
import { type Line, type Rounds, renderMarkdown, WARM_UP_LINE } from "../Report.ts"
import type { Figures } from "../Rows.ts"
import { type Progress, warmUp } from "../WarmUp.ts"
import { type Command, compileLoad, type Load, startLoad } from "./Load.ts"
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
/** The length of one step of a warm-up. */
const STEP_SECONDS = 3
/** The unmeasured start of each round. */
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
    { name: "steal", label: "host's CPU steal time, % of a core", ratio: false },
    { ...WARM_UP_LINE, ratio: false }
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

/** A broker with its own producer and consumer. All of them are idle while another one is measured. */
interface Contestant extends Candidate {
  readonly load: Load
  /** The admin port, if the broker has traces. */
  readonly adminPort: number | undefined
}

async function startContestant(name: string, setup: Setup): Promise<Contestant> {
  const { nodes, partitions } = setup
  const build = setup.builds.find((one) => one.name === name)
  const [folder, adminPort] = [join(setup.root, name), await freePort()]
  const broker = await (build
    ? startOurs(folder, nodes, { settings: {}, adminPort }, build)
    : startKafka(folder, nodes, { settings: {} }))
  const configs = new Map<string, string>(name === KAFKA_FSYNC ? [["flush.messages", "1"]] : [])
  await createTopics(broker, [[TOPIC, partitions, configs]], "spread")
  setup.limitWrites?.(broker.pids)
  const load = startLoad([...setup.command, `127.0.0.1:${broker.port}`, TOPIC, String(partitions)])
  // The clients connect during this stage, so the warm-up does not begin with a backlog.
  await load.run(100, 0.1)
  return { ...broker, name, load, adminPort: build && adminPort }
}

async function runRound(contestant: Contestant, rate: number, setup: Setup): Promise<Figures> {
  const { name, load, adminPort } = contestant
  const { slowMs } = setup
  const following = new AbortController()
  const slow = adminPort && slowMs ? followSlowRequests(adminPort, slowMs, following.signal) : undefined
  await load.run(rate, SETTLE_SECONDS)
  const fromMs = Date.now()
  const figures = await load.run(rate, setup.seconds, setup.replay, meter(contestant, setup.root))
  if (slow !== undefined) {
    await pause(LAST_TRACES_MS)
    following.abort()
    const requests = (await slow).filter(({ atMs }) => atMs >= fromMs)
    console.log(`\nRequests to ${name} of at least ${slowMs} ms:\n\n${renderTail(requests, fromMs)}\n`)
  }
  return figures
}

async function runRate(contestants: ReadonlyArray<Contestant>, rate: number, setup: Setup): Promise<Rounds> {
  console.log(`${rate.toLocaleString("en-US")} records/s:`)
  const all = contestants.flatMap(({ pids }) => pids)
  const warmUps = new Map<Contestant, number>()
  for (const one of contestants) {
    await untilIdle(all)
    const step = async (): Promise<Progress> => ({
      speed: 1_000 / (await one.load.run(rate, STEP_SECONDS, setup.replay)).e2e_p99!,
      work: rate
    })
    warmUps.set(one, await warmUp(one, setup.warmUp, step))
  }
  const rounds: Rounds = Object.fromEntries(contestants.map(({ name }) => [name, []]))
  for (let round = 0; round < setup.rounds; round++) {
    for (const one of inOrderOf(round, contestants)) {
      await untilIdle(all)
      const figures: Figures = { ...(await runRound(one, rate, setup)), warmUp: warmUps.get(one)! }
      rounds[one.name]!.push(figures)
      console.log(`  ${one.name}:`, ...linesOf(setup).map((line) => `${line.name}=${figures[line.name]!.toFixed(1)}`))
    }
  }
  return rounds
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
  const contestants: Array<Contestant> = []
  for (const name of candidates) contestants.push(await startContestant(name, setup))
  const measured: Array<readonly [number, Rounds]> = []
  for (const rate of setup.rates) measured.push([rate, await runRate(contestants, rate, setup)])
  for (const { load, stop } of contestants) await load.stop().then(stop)
  const byRate = new Map(measured.toReversed())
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
