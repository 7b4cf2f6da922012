/**
 * Worker processes on the queue library. Some jobs throw, hang, are rejected or crash their worker. Every record must
 * end accepted or in the dead-letter topic, and no fetch may get one after its acknowledgement was confirmed.
 * No delayed job or retry may be early or lost (`queue/Jobs`).
 */
import { rmSync } from "node:fs"
import { setTimeout as pause } from "node:timers/promises"
import { coordinatorPartition } from "@chronik-effect/core/coordinator/CoordinatorPartition.ts"
import { leaderOf, makeTopic } from "../cluster/Cluster.ts"
import { type Fault, killNodes } from "../cluster/Faults.ts"
import { DELAYED_TOPIC, JOBS_GROUP, JOBS_TOPIC, LOCK_MS } from "../queue/Jobs.ts"
import { JOBS_PARTITIONS, QueueLoad } from "../queue/QueueLoad.ts"
import { hasMajority, type Totals, WAIT_MS_MAX, type Workload } from "./Workload.ts"

const OFFSETS_PARTITIONS = 3
const FULL = { workers: 20, perKill: 3, perSecond: 50, calmMsMax: 6_000, delayed: 5_000, spanMs: 60_000 }
const LIGHT = { workers: 3, perKill: 2, perSecond: 10, calmMsMax: 200, delayed: 100, spanMs: 2_000 }
const ENDLESS = { delayed: 20, spanMs: 10_000, isEndless: true }
/** The time for which jobs are sent before a restore, without workers. */
const UNWORKED_MS = 2_000
const DOWN_MS_MAX = 3_000

export const queue: Workload<"killWorkers" | "killJobsLeader" | "killCoordinator"> = {
  nodes: 3,
  settings: [
    `offsets.topic.num.partitions=${OFFSETS_PARTITIONS}`,
    `group.share.min.record.lock.duration.ms=${LOCK_MS}`,
    `group.share.record.lock.duration.ms=${LOCK_MS}`,
    // The delivery state is compacted during the run.
    "offsets.topic.segment.bytes=1048576"
  ],
  faults: ["killWorkers", "killJobsLeader", "killCoordinator", "killAll"],
  async start({ nodes, random, faults, light, slowdown = 1, delayed, rememberMs, stopped, note, watch, ...run }) {
    const { perKill, calmMsMax, ...usual } = light ? LIGHT : FULL
    const size = {
      ...usual,
      perSecond: usual.perSecond / slowdown,
      delayed: delayed ?? usual.delayed,
      ...(rememberMs !== undefined && ENDLESS)
    }
    await makeTopic(nodes, JOBS_TOPIC, JOBS_PARTITIONS)
    await makeTopic(nodes, DELAYED_TOPIC, 1)
    const load = new QueueLoad(nodes.application)
    note(`the workers' journal and errors are in ${load.directory}`)
    let running: Promise<Totals> | undefined = watch(load.run(size, stopped))
    let [hasPassed, struckAtMs] = [false, 0]
    const killLeader = async (topic: string, partition: number): Promise<Fault> =>
      killNodes(nodes, [await leaderOf(nodes, topic, partition, WAIT_MS_MAX)], random.below(DOWN_MS_MAX))
    const checkLogs = async (): Promise<void> => {
      // Other faults, such as a damaged file, are rightly logged as errors.
      if (!faults.every((name) => name.startsWith("kill"))) return
      const [line] = /^.*\bERROR\b.*$/m.exec(nodes.processes.map(({ output }) => output).join("\n")) ?? []
      if (line !== undefined) throw new Error(`a node logged an error: ${line}`)
    }
    return {
      ownFaults: {
        killJobsLeader: () => killLeader(JOBS_TOPIC, random.below(JOBS_PARTITIONS)),
        killCoordinator: () => killLeader("__consumer_offsets", coordinatorPartition(JOBS_GROUP, OFFSETS_PARTITIONS)),
        killWorkers: async () => ({
          ...killNodes(nodes, [], 0),
          kind: "workers killed",
          text: `kill -9 ${perKill} workers`,
          strike: async () => {
            for (const worker of random
              .fork()
              .shuffle([...load.workers])
              .slice(0, perKill))
              worker.kill("SIGKILL")
          }
        })
      },
      beforeFault: () => pause(random.below(calmMsMax)).then(() => load.flows()),
      async duringFault(round) {
        struckAtMs = Date.now()
        await checkLogs()
        if (run.checksGroupsDuringFaults && hasMajority(round)) await load.flowsEverywhere()
      },
      afterFault(round) {
        if (round.faults.some(({ kind }) => kind === "SIGSTOP")) load.notePause(struckAtMs)
        return load.flows()
      },
      audit: () => load.audit(),
      async finish() {
        const totals = await (running ?? load.run(size, stopped))
        await checkLogs()
        hasPassed = true
        return totals
      },
      async beforeRestore() {
        running = undefined
        hasPassed = false
        await load.send(size, AbortSignal.timeout(UNWORKED_MS))
      },
      dispose() {
        load.kill()
        if (hasPassed) rmSync(load.directory, { recursive: true })
      }
    }
  }
}
