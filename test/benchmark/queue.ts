/**
 * `npm run bench -- queue`: compares the job queue with BullMQ on Redis and pg-boss on PostgreSQL (Debian packages
 * redis-server and postgresql). All three servers sync each write. `queue/client.ts` says what is measured.
 *
 *   --concurrency 1,10,100   jobs at once          --only NAMES      of chronik-effect, bullmq and pg-boss
 *   --rounds 3               after the warm-up     --seconds 1.5     how long a backlog lasts
 *   --before CHECKOUT        also measures the library and the broker of another checkout, which must be built
 *   --delayed 100000         measures delayed jobs on three nodes instead, for about two minutes
 *
 * Exit codes: 0 on success, 1 if a delayed job was early or missing, 2 if the benchmark cannot run.
 */
import { fork } from "node:child_process"
import { once } from "node:events"
import { chmodSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { pathToFileURL } from "node:url"
import { parseArgs } from "node:util"
import { exitOnSignals } from "../support/Children.ts"
import { BEFORE, OURS, startOurs } from "./Candidates.ts"
import { inOrderOf } from "./Comparison.ts"
import { buildBundle, describeHost, untilIdle } from "./Host.ts"
import { listOf, positive } from "./PeerOptions.ts"
import type { Command } from "./queue/client.ts"
import { installPeers, type Served, startPostgres, startRedis } from "./queue/Peers.ts"
import { type Line, type Result, type Rounds, renderMarkdown, renderText, WARM_UP_LINE } from "./Report.ts"
import type { Figures } from "./Rows.ts"
import { WARM_UP_SECONDS_MIN, warmUp } from "./WarmUp.ts"

interface Contender {
  readonly name: string
  readonly serve: (folder: string) => Promise<Served>
  /** The file of our library, if it is not this checkout's. */
  readonly library?: string
}

const CONTENDERS: ReadonlyArray<Contender> = [
  { name: OURS, serve: (folder) => startOurs(folder, 1, { settings: {} }) },
  { name: "bullmq", serve: startRedis },
  { name: "pg-boss", serve: startPostgres }
]
const NAMES = CONTENDERS.map(({ name }) => name)
const LINES: ReadonlyArray<Line> = [
  { name: "rate", label: "jobs/s", ratio: true },
  { name: "cpu", label: "worker's CPU, µs per job" },
  { name: "p50", label: "send to start, p50 ms" },
  { name: "p99", label: "send to start, p99 ms" },
  WARM_UP_LINE
]
const BACKLOG_MAX = 50_000
/** All delayed jobs are waiting before the first one is due. */
const DELAY_MS = { min: 40_000, max: 100_000 }
const SETTLE_MS = 3_000

function contenderIn(checkout: string): Contender {
  const dist = resolve(checkout, "packages/cli/dist")
  const build = { name: BEFORE, bundle: join(dist, "main.cjs") }
  const serve = (folder: string) => startOurs(folder, 1, { settings: {} }, build)
  return { name: BEFORE, serve, library: join(dist, "queue/index.js") }
}

interface Client {
  readonly pid: number
  readonly call: (command: Command) => Promise<Figures>
}

function startClient(name: string, port: number, library?: string): Client {
  const args = library === undefined ? [name, String(port)] : [OURS, String(port), pathToFileURL(library).href]
  const child = fork(join(import.meta.dirname, "queue/client.ts"), args, { execArgv: ["--expose-gc"] })
  // The client has printed its error.
  child.on("exit", () => process.exit(2))
  process.prependListener("exit", () => child.kill("SIGKILL"))
  const call: Client["call"] = async (command) => {
    child.send(command)
    return (await once(child, "message"))[0]
  }
  return { pid: child.pid!, call }
}

interface Contestant {
  readonly name: string
  readonly pids: ReadonlyArray<number>
  readonly call: Client["call"]
  /** The size of the next backlog. */
  jobs: number
  /** The seconds that the last warm-up took. */
  warmUp: number
}

async function compare(
  root: string,
  contenders: ReadonlyArray<Contender>,
  levels: ReadonlyArray<number>,
  count: number,
  seconds: number
): Promise<number> {
  const names = contenders.map(({ name }) => name)
  if (names.some((name) => name !== OURS && name !== BEFORE)) installPeers()
  const clients: Array<Contestant> = []
  for (const { name, serve, library } of contenders) {
    const { port, pids } = await serve(join(root, name))
    const { pid, call } = startClient(name, port, library)
    // The library is part of what is compared, so its process must be warm too.
    clients.push({ name, pids: [...pids, pid], call, jobs: 0, warmUp: 0 })
  }
  const pids = clients.flatMap((client) => client.pids)
  const results: Array<Result> = []
  for (const concurrency of levels) {
    const measure = async (client: Contestant): Promise<Figures> => {
      const jobs = Math.ceil(client.jobs) + concurrency
      const figures = await client.call({ type: "measure", concurrency, jobs, seconds })
      client.jobs = Math.min(figures.rate! * seconds, BACKLOG_MAX)
      return { ...figures, jobs, warmUp: client.warmUp }
    }
    for (const client of clients) {
      await untilIdle(pids)
      client.jobs = (500 + 50 * concurrency) * seconds
      client.warmUp = await warmUp(client, WARM_UP_SECONDS_MIN, async () => {
        const { rate, jobs } = await measure(client)
        return { speed: rate!, work: jobs! }
      })
    }
    const rounds: Rounds = Object.fromEntries(names.map((name) => [name, []]))
    for (let round = 0; round < count; round++) {
      for (const client of inOrderOf(round, clients)) {
        await untilIdle(pids)
        rounds[client.name]!.push(await measure(client))
      }
    }
    const lines = names.includes(OURS) ? LINES : LINES.map((line) => ({ ...line, ratio: false }))
    results.push({ nodes: 1, title: `Concurrency ${concurrency}`, lines, rounds })
    console.log(`${renderText(results.at(-1)!)}\n`)
  }
  console.log(`\n${renderMarkdown(results)}`)
  return 0
}

async function measureDelays(root: string, jobs: number): Promise<number> {
  const { port } = await startOurs(join(root, OURS), 3, { settings: { "default.replication.factor": "3" } })
  const [sender, worker] = [startClient(OURS, port).call, startClient(OURS, port).call]
  await worker({ type: "watch" })
  let from = 0
  for (const end of [Math.ceil(jobs / 10), jobs]) {
    await sender({ type: "delay", from, end, ...DELAY_MS })
    await pause(SETTLE_MS)
    const { started, heapMb, buffersMb } = await worker({ type: "memory" })
    console.log(
      `${end - started!} waiting jobs: the worker has ${heapMb!.toFixed(1)} MB of heap and ${buffersMb!.toFixed(1)} MB of buffers`
    )
    from = end
  }
  const { started, early, repeated, p50, p99, max } = await worker({ type: "lateness", jobs, waitMs: 2 * DELAY_MS.max })
  console.log(
    `${started} of ${jobs} jobs ran, ${early} early and ${repeated} twice. Lateness: p50 ${p50} ms, p99 ${p99} ms, maximum ${max} ms`
  )
  return started === jobs && early === 0 ? 0 : 1
}

function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      concurrency: { type: "string", default: "1,10,100" },
      only: { type: "string", default: NAMES.join() },
      before: { type: "string" },
      rounds: { type: "string", default: "3" },
      seconds: { type: "string", default: "1.5" },
      delayed: { type: "string" }
    }
  })
  const names = listOf("only", values.only, NAMES)
  const contenders = CONTENDERS.filter(({ name }) => names.includes(name))
  if (values.before !== undefined) contenders.push(contenderIn(values.before))
  const levels = values.concurrency.split(",").map((level) => positive("concurrency", level))
  buildBundle()
  const root = mkdtempSync(join(tmpdir(), "chronik-queue-"))
  // PostgreSQL may run as another user.
  chmodSync(root, 0o711)
  process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 3 }))
  console.log(JSON.stringify(describeHost()))
  return values.delayed === undefined
    ? compare(root, contenders, levels, positive("rounds", values.rounds), positive("seconds", values.seconds))
    : measureDelays(root, positive("delayed", values.delayed))
}

exitOnSignals()
try {
  process.exit(await main())
} catch (error) {
  console.error((error as Error).message)
  process.exit(2)
}
