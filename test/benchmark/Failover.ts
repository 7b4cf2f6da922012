/**
 * The rows of the kind `failover`: how long a producer waits when its partition's leader is killed with SIGKILL.
 *
 * Each partition has its own producer, which sends a record, waits for the acknowledgment and pauses. The producers have
 * their client's default settings, except that librdkafka is made idempotent, as the Java client is by default.
 *
 * A program in `producers/` runs all producers of one client. Its arguments are the bootstrap servers, the topic, the
 * number of partitions and the pause in milliseconds. It prints `ack PARTITION UNIX_TIME_MS` for each acknowledgment.
 */
import { mkdtempSync, readFileSync } from "node:fs"
import { delimiter, join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { balanced, makeTopic, untilHealthy } from "../durability/cluster/Cluster.ts"
import { kafkaJars, missingForKafka } from "../kafka/Jars.ts"
import { hasExited, killAll, spawnLogged } from "../support/Children.ts"
import { NODES, Nodes } from "../support/cluster/Nodes.ts"
import { buildsOf } from "./Candidates.ts"
import { type Comparison, inOrderOf } from "./Comparison.ts"
import { acknowledgments, longestGapMs } from "./Gaps.ts"
import { missingForLibrdkafka, succeeds } from "./Host.ts"
import type { Rounds } from "./Report.ts"

export interface FailoverRow {
  readonly kind: "failover"
  readonly title: string
  /** Returns why the client cannot run here, or undefined if it can. */
  readonly missing: () => string | undefined
  readonly command: () => Promise<readonly [string, ...ReadonlyArray<string>]>
}

interface Producers {
  /** Waits until every partition has an acknowledgment that is `SETTLE_MS` from now or later, and returns all output. */
  readonly settled: () => Promise<string>
  readonly stop: () => Promise<void>
}

const TOPIC = "failover"
const PARTITIONS = 6
const PAUSE_MS = 5
/** The minimum time for which the producers run before and after a kill. */
const SETTLE_MS = 2_000
const POLL_MS = 250
const WAIT_MS_MAX = 60_000

const program = (name: string): string => join(import.meta.dirname, "producers", name)

export const FAILOVER_ROWS: ReadonlyArray<FailoverRow> = [
  {
    kind: "failover",
    title: "leader killed, librdkafka",
    missing: missingForLibrdkafka,
    command: async () => ["python3", program("librdkafka.py")]
  },
  {
    kind: "failover",
    title: "leader killed, Java",
    missing: () =>
      missingForKafka() ?? (succeeds("javac", "-version") ? undefined : "javac is not installed. Install JDK 25."),
    command: async () => ["java", "-cp", (await kafkaJars()).join(delimiter), program("Producers.java")]
  },
  {
    kind: "failover",
    title: "leader killed, kafkajs",
    missing: () => undefined,
    command: async () => [process.execPath, program("kafkajs.ts")]
  }
]

async function startProducers(row: FailoverRow, bootstrap: string, folder: string): Promise<Producers> {
  const log = join(mkdtempSync(join(folder, "producers-")), "log")
  const [command, ...args] = await row.command()
  const child = spawnLogged(command, [...args, bootstrap, TOPIC, String(PARTITIONS), String(PAUSE_MS)], log)
  const partitions = Array.from({ length: PARTITIONS }, (_, partition) => partition)
  const settled = async (): Promise<string> => {
    const dueMs = Date.now() + SETTLE_MS
    await pause(SETTLE_MS)
    while (true) {
      await pause(POLL_MS)
      const output = readFileSync(log, "utf8")
      if (partitions.every((partition) => (acknowledgments(output, partition).at(-1) ?? 0) >= dueMs)) return output
      if (hasExited(child) || Date.now() > dueMs + WAIT_MS_MAX) {
        const messages = output.replace(/^ack .*\n/gm, "").slice(-2_000)
        throw new Error(`${row.title}: a producer gets no acknowledgments. The log ends with:\n${messages}`)
      }
    }
  }
  return { settled, stop: () => killAll([child]) }
}

/** Kills the nodes in turn, and returns the longest gap for each partition that a killed node led. */
async function killLeaders(nodes: Nodes, producers: Producers, kills: number): Promise<ReadonlyArray<number>> {
  const gapsMs: Array<number> = []
  // The first records also wait for the client to start.
  await producers.settled()
  for (let kill = 0; kill < kills; kill++) {
    const victim = kill % NODES
    const { partitions } = await balanced(nodes.bootstrap, WAIT_MS_MAX)
    const led = partitions.filter(({ topic, leader }) => topic === TOPIC && leader === victim + 1)
    await producers.settled()
    const killedMs = Date.now()
    await nodes.processes[victim]!.end("SIGKILL")
    const output = await producers.settled()
    gapsMs.push(...led.map(({ partition }) => longestGapMs(acknowledgments(output, partition), killedMs)))
    await nodes.processes[victim]!.start()
  }
  return gapsMs
}

async function measure(row: FailoverRow, bundle: string, comparison: Comparison): Promise<ReadonlyArray<number>> {
  const nodes = await Nodes.make({ links: false, args: ["--admin-port", "off"], entry: bundle })
  // A signal or an error exits the process. The nodes must be killed before another handler deletes their data.
  const killNodes = (): void => {
    for (const node of nodes.processes) void node.end()
  }
  process.prependListener("exit", killNodes)
  await nodes.start()
  await untilHealthy(nodes.bootstrap, WAIT_MS_MAX)
  await makeTopic(nodes, TOPIC, PARTITIONS)
  const producers = await startProducers(row, nodes.bootstrap, comparison.folder)
  // A round is one kill. Every node is killed equally often, because one of them is also the controller.
  const gapsMs = await killLeaders(nodes, producers, NODES * Math.ceil(comparison.options.rounds / NODES))
  await producers.stop()
  await nodes.dispose()
  process.off("exit", killNodes)
  return gapsMs
}

/** Runs one cluster at a time, because the producers of a second cluster would compete for the cores. */
export async function runFailovers(rows: ReadonlyArray<FailoverRow>, comparison: Comparison): Promise<void> {
  for (const [i, row] of rows.entries()) {
    const rounds: Rounds = {}
    for (const { name, bundle } of inOrderOf(i, buildsOf(comparison.options.before))) {
      rounds[name] = (await measure(row, bundle, comparison)).map((gapMs) => ({ gapMs }))
    }
    comparison.report(row.title, [{ name: "gapMs", label: "longest gap between acks, ms" }], rounds)
  }
}
