/**
 * A fault that restores a node from a snapshot of its live volume. The other two nodes hold all records by then, so
 * none may be lost.
 */
import { cp, lstat, rename, rm } from "node:fs/promises"
import { setTimeout as pause } from "node:timers/promises"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Nodes } from "../../support/cluster/Nodes.ts"
import type { Fault } from "./Faults.ts"

const AGE_MS_MAX = 1_500

const isNoSocket = async (path: string): Promise<boolean> => !(await lstat(path)).isSocket()

export const restore = (nodes: Nodes, node: number, random: Prng): Omit<Fault, "hit"> => {
  const broker = nodes.processes[node]!
  const snapshot = `${broker.dataDir}.snapshot`
  const ageMs = random.below(AGE_MS_MAX)
  return {
    kind: "restored snapshot",
    text: `kill -9 node ${node + 1}, which restarts with a ${ageMs} ms old snapshot of its disk`,
    durationMs: 0,
    wipes: true,
    strike: async () => {
      nodes.pause(node)
      await cp(broker.dataDir, snapshot, { recursive: true, filter: isNoSocket }).finally(() => nodes.resume(node))
      await pause(ageMs)
      await broker.end("SIGKILL")
    },
    end: async () => {
      await rm(broker.dataDir, { recursive: true })
      await rename(snapshot, broker.dataDir)
      await broker.start()
    }
  }
}
