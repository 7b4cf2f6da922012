/**
 * Clients that register schemas through all nodes. No acknowledged schema may be lost, no id may ever have two schemas,
 * and a schema that one node has acknowledged must be readable on the others (`cluster/SchemaClients`).
 */
import { setTimeout as pause } from "node:timers/promises"
import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import type { Contact } from "../../support/cluster/Contact.ts"
import { NODES } from "../../support/cluster/Nodes.ts"
import { eventually } from "../../support/Until.ts"
import { ask, leaderOf } from "../cluster/Cluster.ts"
import { killAll, killNodes, pauseNode } from "../cluster/Faults.ts"
import { SchemaClients } from "../cluster/SchemaClients.ts"
import { WAIT_MS_MAX, type Workload } from "./Workload.ts"

const TOPIC = "_schemas"
const FAULTS = ["killSchemasLeader", "killSchemasFollower", "pauseSchemasLeader", "killAllCompacted"] as const
const QUICK_COMPACTION = { "segment.ms": "500", "min.cleanable.dirty.ratio": "0", "file.delete.delay.ms": "0" }
const PACE_MS_MAX = { full: 30, light: 1_500 }
/** Some faults end before an election, and most after it. */
const FAULT_MS_MAX = 4_000
const COMPACTION_TRIES = 300
const VERIFY_EVERY_ROUNDS = 10
const SUBJECTS_PER_AUDIT = 10

/** Deletes the schema with the highest id, and waits until compaction has removed it. */
async function loseHighestId(clients: SchemaClients, contact: Contact): Promise<void> {
  const id = await clients.registerAndDelete(0)
  for (let tries = 0; (await clients.verifyTopic(contact)).has(id); tries++) {
    if (tries === COMPACTION_TRIES) throw new Error(`compaction does not remove the deleted schema ${id}`)
    await pause(300)
    // Only a write rolls the segment. This one uses no id.
    await clients.request(0, "PUT", "config/unused", { compatibility: tries % 2 === 0 ? "FULL" : "NONE" })
  }
}

export const schemas: Workload<(typeof FAULTS)[number]> = {
  nodes: 3,
  settings: ["log.cleaner.backoff.ms=200"],
  faults: [...FAULTS, "killAll"],
  async start({ nodes, random, light, slowdown = 1, rememberMs, stopped, watch }) {
    const clients = new SchemaClients(nodes.registryUrls, random.fork(), nodes.application.login)
    if (rememberMs !== undefined) clients.subjects = SUBJECTS_PER_AUDIT
    await clients.registerAndDelete(0)
    const changes = Object.entries(QUICK_COMPACTION).map(([name, value]) => ({ _tag: "Set", name, value }) as const)
    await ask(nodes.operator, (client) => alterConfigs(client, { kind: "topic", name: TOPIC }, changes))
    let running: { readonly paused: AbortController; readonly done: Promise<void> } | undefined
    const stop = async (): Promise<void> => {
      running?.paused.abort()
      await running?.done
      running = undefined
    }
    /** Starts the clients if necessary, and waits until further schemas are registered and read on another node. */
    const flows = (count: number): Promise<void> => {
      const paused = new AbortController()
      running ??= { paused, done: watch(clients.run(AbortSignal.any([paused.signal, stopped]))) }
      const { counts } = clients
      const [written, read] = [counts.acknowledged + count, counts.readOnAnotherNode + count]
      return eventually("new schemas", () => counts.acknowledged >= written && counts.readOnAnotherNode >= read)
    }
    const setPace = (isLight = false): void => {
      clients.paceMsMax = slowdown * PACE_MS_MAX[isLight ? "light" : "full"]
    }
    /** Also brings a light load to full speed, so that the fault hits writes in progress. */
    const busyLeader = async (): Promise<number> => {
      const leader = await leaderOf(nodes, TOPIC, 0, WAIT_MS_MAX)
      setPace()
      await flows(random.between(20, 60))
      return leader
    }
    setPace(light)
    return {
      ownFaults: {
        killSchemasLeader: async () => killNodes(nodes, [await busyLeader()], random.below(FAULT_MS_MAX)),
        killSchemasFollower: async () =>
          killNodes(nodes, [((await busyLeader()) + random.between(1, NODES - 1)) % NODES], random.below(FAULT_MS_MAX)),
        pauseSchemasLeader: async () => pauseNode(nodes, await busyLeader(), random.below(FAULT_MS_MAX)),
        async killAllCompacted() {
          // A new schema would take the place of the highest id.
          await stop()
          await loseHighestId(clients, nodes.operator)
          return killAll(nodes, 0)
        }
      },
      beforeFault: () => flows(1),
      duringFault: async () => setPace(light),
      async afterFault({ number }) {
        await flows(5)
        await stop()
        await clients.verifyTopic(nodes.operator)
        if (number % VERIFY_EVERY_ROUNDS === 0) await clients.verifyNodes()
      },
      audit: () => clients.audit(),
      finish: () => clients.verifyNodes().then(() => clients.counts)
    }
  }
}
