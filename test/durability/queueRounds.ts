/**
 * Kills workers, partition leaders and group coordinators with kill -9, while worker processes on the queue library
 * handle jobs on three nodes. Some jobs throw, hang, are rejected or crash their worker. Every record must end accepted
 * or in the dead-letter topic, and none may be delivered after its acknowledgement was confirmed (`queue/Jobs`).
 *
 *   npm run kill:queue -- [--minutes 10] [--workers 20] [--rate 50] [--seed N]
 */
import { rmSync } from "node:fs"
import { setTimeout as pause } from "node:timers/promises"
import { parseArgs } from "node:util"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { coordinatorPartition } from "@chronik-effect/core/coordinator/CoordinatorPartition.ts"
import { buildBundle, PATHS } from "../benchmark/Host.ts"
import { makeTopic, untilHealthy } from "./cluster/Cluster.ts"
import { NODES, Nodes } from "./cluster/Nodes.ts"
import { JOBS_GROUP, JOBS_TOPIC, LOCK_MS } from "./queue/Jobs.ts"
import { JOBS_PARTITIONS, QueueLoad } from "./queue/QueueLoad.ts"

const VICTIMS = ["workers", "workers", "leader", "leader", "coordinator", "coordinator", "all nodes"] as const
const OFFSETS_PARTITIONS = 3
const BROKER = [
  `default.replication.factor=${NODES}`,
  `offsets.topic.num.partitions=${OFFSETS_PARTITIONS}`,
  `group.share.min.record.lock.duration.ms=${LOCK_MS}`,
  `group.share.record.lock.duration.ms=${LOCK_MS}`,
  // The delivery state is compacted during the run.
  "offsets.topic.segment.bytes=1048576"
]
const WORKERS_PER_KILL = 3
const CALM_MS_MAX = 6_000
const DOWN_MS_MAX = 3_000
const HEALTHY_MS_MAX = 120_000
const OUTPUT_CHARACTERS_MAX = 4_000

const { values: flags } = parseArgs({
  options: {
    minutes: { type: "string", default: "10" },
    workers: { type: "string", default: "20" },
    rate: { type: "string", default: "50" },
    seed: { type: "string", default: String(Date.now() % 1_000_000) }
  }
})
buildBundle()
const random = new Prng(Number(flags.seed))
const args = ["--admin-port", "0", ...BROKER.flatMap((setting) => ["--set", setting])]
const nodes = await Nodes.make({ links: false, args, entry: PATHS.bundle })
const load = new QueueLoad(nodes.bootstrap)
const stopped = new AbortController()
const kills: Record<string, number> = {}

async function kill(victim: (typeof VICTIMS)[number]): Promise<void> {
  if (victim === "workers") {
    for (const worker of random.shuffle([...load.workers]).slice(0, WORKERS_PER_KILL)) worker.kill("SIGKILL")
    return
  }
  const [topic, partition] =
    victim === "leader"
      ? [JOBS_TOPIC, random.below(JOBS_PARTITIONS)]
      : ["__consumer_offsets", coordinatorPartition(JOBS_GROUP, OFFSETS_PARTITIONS)]
  const { partitions } = await untilHealthy(nodes.bootstrap, HEALTHY_MS_MAX)
  const { leader } = partitions.find((one) => one.topic === topic && one.partition === partition)!
  const victims = nodes.processes.filter((_, node) => victim === "all nodes" || node + 1 === leader)
  await Promise.all(victims.map((node) => node.end("SIGKILL")))
  checkLogs()
  await pause(random.below(DOWN_MS_MAX))
  await Promise.all(victims.map((node) => node.start()))
}

function checkLogs(): void {
  for (const { output } of nodes.processes) {
    const [line] = /^.*\bERROR\b.*$/m.exec(output) ?? []
    if (line !== undefined) throw new Error(`a node logged an error: ${line}`)
  }
}

async function killUntilDone(): Promise<void> {
  while (!stopped.signal.aborted && (await load.lags()).length === 0) await pause(200)
  const endMs = performance.now() + Number(flags.minutes) * 60_000
  for (let round = 1; !stopped.signal.aborted && performance.now() < endMs; round++) {
    await pause(random.below(CALM_MS_MAX))
    const victim = random.pick(VICTIMS)
    console.log(`round ${round}: kill ${victim} (lags ${await load.lags()})`)
    await kill(victim)
    kills[victim] = (kills[victim] ?? 0) + 1
  }
  stopped.abort()
}

console.log(`seed ${flags.seed}, ${NODES} nodes, ${flags.workers} workers, ${flags.rate} jobs per second`)
let killing: Promise<void> | undefined
try {
  await nodes.start()
  await untilHealthy(nodes.bootstrap, HEALTHY_MS_MAX)
  await makeTopic(nodes, JOBS_TOPIC, JOBS_PARTITIONS)
  killing = killUntilDone()
  const [totals] = await Promise.all([load.run(Number(flags.workers), Number(flags.rate), stopped.signal), killing])
  checkLogs()
  console.log(JSON.stringify({ kills, ...totals }))
  rmSync(load.directory, { recursive: true })
} catch (error) {
  for (const [i, { output }] of nodes.processes.entries())
    console.error(`--- node ${i + 1}\n${output.slice(-OUTPUT_CHARACTERS_MAX)}`)
  console.error(`seed ${flags.seed}, with the workers' journal and errors in ${load.directory}:`, error)
  process.exitCode = 1
} finally {
  stopped.abort()
  load.kill()
  // The round must end first. Otherwise it would start nodes that nothing stops.
  await Promise.allSettled([killing])
  await nodes.dispose()
}
// After a violation, the producer is still retrying.
process.exit()
