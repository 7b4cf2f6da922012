/**
 * A reassignment with a lagging replica, followed by a lost disk. One node is isolated while a topic is reassigned to
 * only that node and one other. When the replica set has shrunk, or while it grows back over slow links, the other node
 * loses its disk.
 */

import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { NODES, type Nodes } from "../../support/cluster/Nodes.ts"
import { ask, statusOf, untilHealthy } from "./Cluster.ts"
import type { Fault } from "./Faults.ts"

/** The topic of the checked writers. */
export const TOPIC = "replicated"
const LAG_MS_MAX = 3_000
const SLOW_MS = 50
/** The survivor of two replicas waits `replica.lag.time.max.ms` before it continues alone. */
const MOVE_MS_MAX = 120_000

/**
 * Reassigns every partition. `targetOf` returns a partition's nodes, numbered from 0. Each request has a new client, so
 * it goes to `bootstrap`. A client that knows all nodes may pick one that has not noticed its isolation yet.
 */
const move = async (bootstrap: string, targetOf: (partition: number) => ReadonlyArray<number>): Promise<void> => {
  const { partitions } = await ask(bootstrap, (client) => client.topic(TOPIC))
  for (const { partitionIndex } of partitions) {
    const target = targetOf(partitionIndex).map((node) => node + 1)
    const [rejected] = await ask(bootstrap, (client) => reassign(client, TOPIC, [partitionIndex], target))
    if (rejected !== undefined)
      throw new Error(`the reassignment of ${TOPIC}-${partitionIndex} was rejected: ${rejected.reason}`)
  }
}

const untilShrunk = async (bootstrap: string): Promise<void> => {
  const since = performance.now()
  while (performance.now() - since < MOVE_MS_MAX) {
    const { partitions } = await statusOf(bootstrap)
    if (partitions.every(({ topic, replicas }) => topic !== TOPIC || replicas.length < NODES)) return
  }
  throw new Error(`${TOPIC} has not shrunk within ${MOVE_MS_MAX} ms`)
}

export const laggingReassignment = (nodes: Nodes, lagging: number, random: Prng): Omit<Fault, "hit"> => {
  const kept = (lagging + 1) % NODES
  const dropped = (lagging + 2) % NODES
  const whileGrowing = random.chance(0.5)
  const at = (node: number) => nodes.bootstraps[node]!
  const mend = (node: number) => nodes.around(node).forEach((link) => void link.heal())
  const grow = () => move(at(lagging), (partition) => Array.from({ length: NODES }, (_, i) => (partition + i) % NODES))
  return {
    kind: "lagging move",
    text: `node ${lagging + 1} lags while node ${dropped + 1} is dropped, then node ${kept + 1} loses its disk${whileGrowing ? " while the set grows" : ""}`,
    durationMs: random.below(LAG_MS_MAX),
    wipes: true,
    strike: async () => nodes.around(lagging).forEach((link) => void link.cut()),
    end: async () => {
      await move(at(kept), () => [kept, lagging])
      mend(lagging)
      await untilShrunk(at(kept))
      if (whileGrowing) {
        nodes.around(dropped).forEach((link) => void link.slow(SLOW_MS))
        await grow()
      }
      await nodes.processes[kept]!.end("SIGKILL")
      nodes.wipe(kept)
      await nodes.processes[kept]!.start()
      mend(dropped)
      if (!whileGrowing) await grow()
      await untilHealthy(nodes.bootstrap, MOVE_MS_MAX)
    }
  }
}
