/**
 * A sender and consumer processes on the topics library. No record may be lost or out of order. A record may repeat, and
 * a partition may have two handlers, only next to a consumer that was killed or removed (`topics/test/History`).
 */
import { rmSync } from "node:fs"
import { coordinatorPartition } from "@chronik-effect/core/coordinator/CoordinatorPartition.ts"
import { PARTITIONS } from "../../../packages/topics/test/History.ts"
import { leaderOf, makeTopic } from "../cluster/Cluster.ts"
import { type Fault, killNodes, pauseNode } from "../cluster/Faults.ts"
import { ENTRIES_GROUP, ENTRIES_TOPIC, TopicsLoad } from "../topics/TopicsLoad.ts"
import { hasMajority, WAIT_MS_MAX, type Workload } from "./Workload.ts"

const FAULTS = [
  "scaleConsumers",
  "killConsumer",
  "killEntriesLeader",
  "killEntriesCoordinator",
  "pauseEntriesLeader",
  "pauseEntriesCoordinator"
] as const
const OFFSETS_PARTITIONS = 3
const FULL = { consumers: 3, pauseMs: 200, faultMsMax: 3_000 }
const LIGHT = { consumers: 2, pauseMs: 500, faultMsMax: 200 }

export const topics: Workload<(typeof FAULTS)[number]> = {
  nodes: 3,
  settings: [
    `offsets.topic.num.partitions=${OFFSETS_PARTITIONS}`,
    "group.consumer.min.heartbeat.interval.ms=500",
    "group.consumer.heartbeat.interval.ms=500",
    "group.consumer.min.session.timeout.ms=8000",
    "group.consumer.session.timeout.ms=8000"
  ],
  faults: [...FAULTS, "killAll"],
  async start({ nodes, random, light, note, watch }) {
    const { consumers, pauseMs, faultMsMax } = light ? LIGHT : FULL
    await makeTopic(nodes, ENTRIES_TOPIC, PARTITIONS)
    const load = new TopicsLoad(nodes.application, watch)
    note(`the consumers' journal and errors are in ${load.directory}`)
    load.startSender(pauseMs)
    await Promise.all(Array.from({ length: consumers }, () => load.addConsumer()))
    let hasPassed = false
    const leader = () => leaderOf(nodes, ENTRIES_TOPIC, random.below(PARTITIONS), WAIT_MS_MAX)
    const coordinator = () =>
      leaderOf(nodes, "__consumer_offsets", coordinatorPartition(ENTRIES_GROUP, OFFSETS_PARTITIONS), WAIT_MS_MAX)
    /** A new consumer joins before the old one ends, or at the same time. */
    const replace = async (signal: "SIGTERM" | "SIGKILL"): Promise<Fault> => {
      const [who, joinsFirst] = [random.pick(load.consumers), random.chance(0.5)]
      return {
        ...killNodes(nodes, [], 0),
        kind: "consumer replaced",
        text: `${signal} to ${who}, ${joinsFirst ? "after another has joined" : "while another starts"}`,
        strike: async () => {
          const joining = load.addConsumer()
          if (joinsFirst) await joining
          await Promise.all([joining, load.end(who, signal)])
        }
      }
    }
    return {
      ownFaults: {
        scaleConsumers: () => replace("SIGTERM"),
        killConsumer: () => replace("SIGKILL"),
        killEntriesLeader: async () => killNodes(nodes, [await leader()], random.below(faultMsMax)),
        killEntriesCoordinator: async () => killNodes(nodes, [await coordinator()], random.below(faultMsMax)),
        pauseEntriesLeader: async () => pauseNode(nodes, await leader(), random.below(faultMsMax)),
        pauseEntriesCoordinator: async () => pauseNode(nodes, await coordinator(), random.below(faultMsMax))
      },
      async duringFault(round) {
        if (hasMajority(round)) await load.flows()
      },
      afterFault: () => load.flows(),
      async finish() {
        const totals = await load.finish()
        hasPassed = true
        return totals
      },
      dispose() {
        load.kill()
        if (hasPassed) rmSync(load.directory, { recursive: true })
      }
    }
  }
}
