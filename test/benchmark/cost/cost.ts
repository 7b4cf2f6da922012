/**
 * Counts the work of the built program per produce request, summed over all nodes: `npm run bench -- cost`. The load
 * (`Round.ts`) and the nodes' clock advance in lock step, so the host need not be idle. Needs Linux, cc, strace and Valgrind.
 * Instructions on one node repeat within 1 %. On three nodes they can vary by half, and heap bytes and system calls by 10 %.
 *
 *   --before CHECKOUT           also measures another built checkout, and prints the ratios
 *   --only calls,instructions   `calls` counts system calls and heap bytes in seconds. `instructions` takes minutes
 *   --nodes 1,3
 *   --fetch                     also delivers each record to a consumer that waits for it
 *   --port PORT                 the first of six ports for the nodes. Default: any free ports
 */
import { execFileSync } from "node:child_process"
import { existsSync, mkdtempSync, openSync, rmSync, writeSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { parseArgs } from "node:util"
import { exitOnSignals } from "../../support/Children.ts"
import { Peer } from "../../support/raw/Peer.ts"
import { BEFORE, type Build, buildsOf, type Candidate, createTopics, OURS, startOurs } from "../Candidates.ts"
import { buildBundle, succeeds } from "../Host.ts"
import { listOf, positive } from "../PeerOptions.ts"
import { type Counts, METERS, type Meter } from "./Meters.ts"
import { untilAsleep } from "./Processes.ts"
import { checkFetched, checkResponse, fetchesOfRound, PARTITIONS, requestsOfRound, TOPIC } from "./Round.ts"

const WARM_UP_ROUNDS = 500
const ROUNDS = 100
/** The time that passes for the nodes in one round. */
const ROUND_MS = 2
/** The real time per step of the clock while the nodes start. */
const START_STEP_MS = 10
/** The same during a round, in case the round waits for a timer. */
const STUCK_STEP_MS = 1_000

const { values } = parseArgs({
  options: {
    before: { type: "string" },
    only: { type: "string", default: Object.keys(METERS).join() },
    nodes: { type: "string", default: "1,3" },
    fetch: { type: "boolean" },
    port: { type: "string" }
  }
})
const meters = listOf("only", values.only, Object.keys(METERS)).map((name) => METERS[name]!)
const sizes = listOf("nodes", values.nodes, ["1", "3"]).map(Number)
const firstPort = values.port === undefined ? undefined : positive("port", values.port)
const before = values.before === undefined ? undefined : resolve(values.before, "packages/cli/dist/main.cjs")
if (before !== undefined && !existsSync(before))
  throw new Error(`${before} is missing. Run "npm run build" in that checkout.`)
for (const tool of ["cc", ...meters.map(({ tool }) => tool)]) {
  if (!succeeds(tool, "--version")) throw new Error(`This benchmark needs Linux and ${tool}. Install ${tool}.`)
}

const root = mkdtempSync(join(tmpdir(), "chronik-cost-"))
exitOnSignals()
process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 5 }))
const [controlPath, library] = [join(root, "control"), join(root, "lockstep.so")]
const controlFile = openSync(controlPath, "w")
let nowMs = Date.now()

/** Writes a field of `Control` in `lockstep.c`. */
const control = (field: number, value: number): void =>
  void writeSync(controlFile, BigInt64Array.of(BigInt(value)), 0, 8, 8 * field)
const hold = (isHeld: boolean): void => control(1, Number(isHeld))

function advanceClock(): void {
  nowMs += ROUND_MS
  control(0, nowMs)
}

interface Clients {
  readonly peers: ReadonlyArray<Peer>
  readonly consumers: ReadonlyArray<Peer>
  offset: number
}

async function play({ pids }: Candidate, clients: Clients, rounds: number): Promise<void> {
  const { peers, consumers } = clients
  const requests = requestsOfRound(nowMs)
  const ifStuck = setInterval(advanceClock, STUCK_STEP_MS)
  for (let round = 0; round < rounds; round++) {
    if (consumers.length > 0) {
      const fetches = fetchesOfRound(clients.offset++)
      hold(true)
      for (const [i, consumer] of consumers.entries()) consumer.send(fetches[i]!)
      hold(false)
      await untilAsleep(pids)
    }
    // The leader must find all requests in one poll. Otherwise, the scheduler would decide the size of a group commit.
    hold(true)
    advanceClock()
    for (const [i, peer] of peers.entries()) peer.send(requests[i]!)
    hold(false)
    for (const peer of peers) checkResponse(await peer.frame())
    for (const consumer of consumers) checkFetched(await consumer.frame())
    await untilAsleep(pids)
    ifStuck.refresh()
  }
  clearInterval(ifStuck)
}

async function measure(build: Build, nodes: number, meter: Meter): Promise<Counts> {
  const folder = mkdtempSync(join(root, "run-"))
  const launcher = [
    "env",
    `LD_PRELOAD=${library}`,
    `LOCKSTEP=${controlPath}`,
    "NODE_DISABLE_COMPILE_CACHE=1",
    ...meter.launcher
  ]
  advanceClock()
  const ticking = setInterval(advanceClock, START_STEP_MS)
  const candidate = await startOurs(folder, nodes, { settings: {}, launcher, firstPort }, build)
  await createTopics(candidate, [[TOPIC, PARTITIONS]])
  const connect = (length: number) => Promise.all(Array.from({ length }, () => Peer.connect(candidate.port)))
  const clients = {
    peers: await connect(PARTITIONS),
    consumers: await connect(values.fetch ? PARTITIONS : 0),
    offset: 0
  }
  // The first records may have to wait until the leader probes its followers again.
  await play(candidate, clients, 1)
  clearInterval(ticking)
  await play(candidate, clients, WARM_UP_ROUNDS)
  const stops = await Promise.all(candidate.pids.map((pid) => meter.start(pid, folder)))
  await play(candidate, clients, ROUNDS)
  const counts = await Promise.all(stops.map((stop) => stop()))
  await candidate.stop()
  return counts.flat()
}

buildBundle()
execFileSync("cc", ["-O2", "-shared", "-fPIC", "-o", library, join(import.meta.dirname, "lockstep.c")])
for (const nodes of sizes) {
  const rows: Record<string, Record<string, number>> = {}
  for (const meter of meters) {
    for (const build of buildsOf(before)) {
      for (const [name, count] of await measure(build, nodes, meter)) {
        rows[name] = { ...rows[name], [build.name]: (rows[name]?.[build.name] ?? 0) + count / (ROUNDS * PARTITIONS) }
      }
    }
  }
  console.log(`\nPer request on ${nodes === 1 ? "one node" : "three nodes"}${before ? " (now, before, ratio)" : ""}:`)
  for (const name of Object.keys(rows).sort()) {
    const { [OURS]: now = 0, [BEFORE]: old = 0 } = rows[name]!
    if (Math.max(now, old) < 0.005) continue
    const cells = before === undefined ? [now] : [now, old, now / old]
    console.log(name.padEnd(30), ...cells.map((cell) => cell.toFixed(cell < 100 ? 3 : 0).padStart(9)))
  }
}
