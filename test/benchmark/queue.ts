/**
 * `npm run bench -- queue`: compares the job queue with BullMQ on Redis and pg-boss on PostgreSQL (Debian packages
 * redis-server and postgresql). All three servers sync each write. `queue/client.ts` says what is measured.
 *
 *   --concurrency 1,10,100   jobs at once          --only NAMES      of chronik-effect, bullmq and pg-boss
 *   --rounds 3               after the warm-up     --seconds 1.5     how long a backlog lasts
 *   --delayed 100000         measures delayed jobs on three nodes instead, for about two minutes
 *
 * Exit codes: 0 on success, 1 if a delayed job was early or missing, 2 if the benchmark cannot run.
 */
import { fork } from "node:child_process"
import { once } from "node:events"
import { chmodSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { parseArgs } from "node:util"
import { exitOnSignals } from "../kafka/Children.ts"
import { OURS, startOurs } from "./Candidates.ts"
import { inOrderOf } from "./Comparison.ts"
import { buildBundle, describeHost } from "./Host.ts"
import { listOf, positive } from "./PeerOptions.ts"
import type { Command } from "./queue/client.ts"
import { installPeers, startPostgres, startRedis } from "./queue/Peers.ts"
import { type Line, type Result, type Rounds, renderMarkdown, renderText } from "./Report.ts"
import type { Figures } from "./Rows.ts"

const SERVERS: Readonly<Record<string, (folder: string) => Promise<number>>> = {
  [OURS]: async (folder) => (await startOurs(folder, 1, { settings: {} })).port,
  bullmq: startRedis,
  "pg-boss": startPostgres
}
const LINES: ReadonlyArray<Line> = [
  { name: "rate", label: "jobs/s", ratio: true },
  { name: "cpu", label: "worker's CPU, µs per job" },
  { name: "p50", label: "send to start, p50 ms" },
  { name: "p99", label: "send to start, p99 ms" }
]
const BACKLOG_MAX = 50_000
/** All delayed jobs are waiting before the first one is due. */
const DELAY_MS = { min: 40_000, max: 100_000 }
const SETTLE_MS = 3_000

function startClient(name: string, port: number): (command: Command) => Promise<Figures> {
  const child = fork(join(import.meta.dirname, "queue/client.ts"), [name, String(port)], { execArgv: ["--expose-gc"] })
  // The client has printed its error.
  child.on("exit", () => process.exit(2))
  process.prependListener("exit", () => child.kill("SIGKILL"))
  return async (command) => {
    child.send(command)
    return (await once(child, "message"))[0]
  }
}

async function compare(
  root: string,
  names: ReadonlyArray<string>,
  levels: ReadonlyArray<number>,
  count: number,
  seconds: number
): Promise<number> {
  if (names.some((name) => name !== OURS)) installPeers()
  const clients = []
  for (const name of names)
    clients.push({ name, jobs: 0, call: startClient(name, await SERVERS[name]!(join(root, name))) })
  const results: Array<Result> = []
  for (const concurrency of levels) {
    const rounds: Rounds = Object.fromEntries(names.map((name) => [name, []]))
    const warmUps = results.length === 0 ? 3 : 1
    for (let round = 0; round < warmUps + count; round++) {
      for (const client of inOrderOf(round, clients)) {
        const jobs = round === 0 ? (500 + 50 * concurrency) * seconds : client.jobs
        const figures = await client.call({
          type: "measure",
          concurrency,
          jobs: Math.ceil(jobs) + concurrency,
          seconds
        })
        client.jobs = Math.min(figures.rate! * seconds, BACKLOG_MAX)
        if (round >= warmUps) rounds[client.name]!.push(figures)
      }
    }
    const lines = names.includes(OURS) ? LINES : LINES.map((line) => ({ ...line, ratio: false }))
    results.push({ nodes: 1, title: `Concurrency ${concurrency}`, lines, rounds })
    console.log(`\n${renderText(results.at(-1)!)}`)
  }
  console.log(`\n${renderMarkdown(results)}`)
  return 0
}

async function measureDelays(root: string, jobs: number): Promise<number> {
  const { port } = await startOurs(join(root, OURS), 3, { settings: { "default.replication.factor": "3" } })
  const [sender, worker] = [startClient(OURS, port), startClient(OURS, port)]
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
      only: { type: "string", default: Object.keys(SERVERS).join() },
      rounds: { type: "string", default: "3" },
      seconds: { type: "string", default: "1.5" },
      delayed: { type: "string" }
    }
  })
  const names = listOf("only", values.only, Object.keys(SERVERS))
  const levels = values.concurrency.split(",").map((level) => positive("concurrency", level))
  buildBundle()
  const root = mkdtempSync(join(tmpdir(), "chronik-queue-"))
  // PostgreSQL may run as another user.
  chmodSync(root, 0o711)
  process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 3 }))
  console.log(JSON.stringify(describeHost()))
  return values.delayed === undefined
    ? compare(root, names, levels, positive("rounds", values.rounds), positive("seconds", values.seconds))
    : measureDelays(root, positive("delayed", values.delayed))
}

exitOnSignals()
try {
  process.exit(await main())
} catch (error) {
  console.error((error as Error).message)
  process.exit(2)
}
