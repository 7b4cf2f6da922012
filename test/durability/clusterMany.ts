/**
 * Measures thousands of partitions on three real nodes: their idle cost, and how long a crashed node's partitions have
 * no leader. Run `npm run bench -- many [--topics 100] [--partitions 100] [--controller]`.
 *
 * The times are valid only on a dedicated host, because the three nodes and the client share its CPUs.
 */
import { existsSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { parseArgs } from "node:util"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Effect } from "effect"
import { readTicks, type SecondOfTicks } from "../benchmark/LongestTick.ts"
import type { BrokerProcess } from "../support/BrokerProcess.ts"
import { NODES, Nodes } from "../support/cluster/Nodes.ts"
import { reportStall } from "../support/stalls/Stalls.ts"
import { ask, balanced, statusOf } from "./cluster/Cluster.ts"

const IDLE_MS = 10_000
const WHOLE_MS_MAX = 120_000
const LED_MS_MAX = 60_000
const LOOK_MS = 20
const TOPICS_A_LOOK = 5
/** After their election, new leaders still commit epoch start records and send reports. */
const AFTERMATH_MS = 2_000
/** The clock tick of `/proc`. */
const TICK_MS = 10
const MIB = 1024 * 1024

const processorMs = (pid: number): number => {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ")
  return (Number(fields[11]) + Number(fields[12])) * TICK_MS
}

const residentMib = (pid: number): number => {
  const pages = Number(readFileSync(`/proc/${pid}/statm`, "utf8").split(" ")[1])
  return Math.round((pages * 4096) / MIB)
}

/** Returns the node's tick measurements, once they cover the time up to `untilMs`. */
const turnsOf = async (node: BrokerProcess, untilMs: number): Promise<ReadonlyArray<SecondOfTicks>> => {
  const file = join(node.dataDir, "turns.txt")
  while (node.running) {
    const turns = existsSync(file) ? readTicks(readFileSync(file, "utf8")) : []
    if (turns.some(({ at }) => at >= untilMs)) return turns
    await pause(LOOK_MS)
  }
  throw new Error(`A node exited unexpectedly:\n${node.output}`)
}

/** Requests a few topics at a time, because a response for all topics would itself cause the longest tick. */
const ledElsewhere = Effect.fnUntraced(function* (client: KafkaClient, topics: number, dead: number) {
  for (let i = 0; i < topics;) {
    const names = Array.from({ length: Math.min(TOPICS_A_LOOK, topics - i) }, (_, k) => `many-${i + k}`)
    const areLed = (yield* client.metadata(names)).topics.every(
      ({ partitions }) => partitions.length > 0 && partitions.every(({ leaderId }) => leaderId > 0 && leaderId !== dead)
    )
    if (areLed) i += names.length
    else yield* Effect.sleep(LOOK_MS)
  }
}, Effect.timeout(LED_MS_MAX))

const failOver = async (nodes: Nodes, topics: number, dead: number) => {
  const survivors = nodes.processes.filter((_, i) => i + 1 !== dead)
  for (const { pid } of survivors) process.kill(pid, "SIGUSR2")
  await Promise.all(survivors.map((node) => turnsOf(node, Date.now())))
  const since = Date.now()
  await nodes.processes[dead - 1]!.end("SIGKILL")
  await ask(survivors.map(({ bootstrap }) => bootstrap).join(","), (client) => ledElsewhere(client, topics, dead))
  const ledElsewhereMs = Date.now() - since
  const turns = await Promise.all(survivors.map((node) => turnsOf(node, Date.now() + AFTERMATH_MS)))
  const longestTurnMs = turns.map((all) => Math.max(...all.filter(({ at }) => at > since).map((one) => one.longestMs)))
  return { ledElsewhereMs, longestTurnMs }
}

export interface ManyReport {
  readonly partitions: number
  readonly createdMs: number
  /** By node. */
  readonly residentMib: ReadonlyArray<number>
  /** The idle CPU use by node, in percent of one core. */
  readonly idlePercent: ReadonlyArray<number>
  /** The time from the kill until the metadata has a live leader for each partition. */
  readonly ledElsewhereMs: number
  /** The CPU time of the longest event-loop tick during the failover, by surviving node. */
  readonly longestTurnMs: ReadonlyArray<number>
}

export const clusterMany = async (topics: number, partitions: number, killsController = false): Promise<ManyReport> => {
  const nodes = await Nodes.make({ links: false, entry: join(import.meta.dirname, "cluster/TimedNode.js") })
  try {
    await nodes.start()
    const started = performance.now()
    await ask(
      nodes.bootstrap,
      (client) =>
        Effect.forEach(Array.from({ length: topics }), (_, i) =>
          createTopic(client, { name: `many-${i}`, partitions, replicationFactor: NODES })
        ),
      WHOLE_MS_MAX
    )
    const createdMs = Math.round(performance.now() - started)
    await balanced(nodes.bootstrap, WHOLE_MS_MAX)
    const pids = nodes.processes.map(({ pid }) => pid)
    const before = pids.map(processorMs)
    await pause(IDLE_MS)
    const idlePercent = pids.map((pid, i) => Number((((processorMs(pid) - before[i]!) / IDLE_MS) * 100).toFixed(1)))
    const resident = pids.map(residentMib)
    const { controller } = await statusOf(nodes.bootstrap)
    const failed = await failOver(nodes, topics, killsController ? controller : (controller % NODES) + 1)
    return { partitions: topics * partitions, createdMs, residentMib: resident, idlePercent, ...failed }
  } catch (error) {
    await reportStall(String(error))
    throw error
  } finally {
    await nodes.dispose()
  }
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      topics: { type: "string", default: "100" },
      partitions: { type: "string", default: "100" },
      controller: { type: "boolean" }
    }
  })
  const report = await clusterMany(Number(values.topics), Number(values.partitions), values.controller)
  process.stdout.write(`${JSON.stringify(report)}\n`)
  process.exit(0)
}
