/**
 * Fills, slows or stalls the disk of a running node without root: `test/insight/FaultyNode.js` patches `node:fs` in its
 * process.
 */
import { existsSync, writeFileSync } from "node:fs"
import { join, resolve } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { createTopic, deleteTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { Effect } from "effect"
import type { BrokerProcess } from "../../support/BrokerProcess.ts"
import { NODES, type Nodes } from "../../support/cluster/Nodes.ts"
import { makeProducer } from "../../support/Producer.ts"
import { eventually } from "../../support/Until.ts"
import { ask, untilHealthy } from "./Cluster.ts"

export const FAULTY_NODE = resolve(import.meta.dirname, "../../insight/FaultyNode.js")
export const STALL_MS = 2_000

const BALLAST = "ballast"
/** On a full disk, even a large batch goes through the write-ahead log. */
const BALLAST_RECORD = new Uint8Array(200_000)
/** More than the largest write-ahead log, which has 1 GiB. */
const BALLAST_RECORDS_MAX = 6_000
const WAIT_MS_MAX = 60_000
const LOOK_MS = 250

const inject = async (node: BrokerProcess, fault: Readonly<Record<string, string>>): Promise<void> => {
  const order = join(node.dataDir, "fault.json")
  writeFileSync(order, JSON.stringify(fault))
  process.kill(node.pid, "SIGUSR2")
  await eventually(`injecting ${JSON.stringify(fault)}`, () => !existsSync(order))
}

export const setDisk = (node: BrokerProcess, disk: "full" | "slow" | "stalled" | "healthy"): Promise<void> =>
  inject(node, { disk })

/** Blocks the node's event loop until the returned function is called. */
export const blockLoop = async (node: BrokerProcess): Promise<() => void> => {
  await inject(node, { loop: "blocked" })
  return () => writeFileSync(join(node.dataDir, "unblock"), "")
}

/** The wait times out only while `progress` stays the same. */
const logged = async (node: BrokerProcess, kind: string, progress = (): number => 0): Promise<void> => {
  const from = node.output.length
  const isLogged = (): boolean => node.output.includes(kind, from)
  while (!isLogged()) {
    const before = progress()
    await eventually(`the report of ${kind}`, () => isLogged() || progress() > before)
  }
}

/** Stalls the disk, and resolves when the node has reported it. */
export const stallDisk = async (node: BrokerProcess): Promise<void> => {
  await Promise.all([logged(node, "disk-stalled"), setDisk(node, "stalled")])
}

/** Writes to the partition that only this node holds, until the node reports a full disk. */
const writeBallast = ({ operator, processes }: Nodes, index: number): Promise<unknown> => {
  let written = 0
  const noticed = logged(processes[index]!, "disk-full", () => written)
  return ask(operator, (client) =>
    Effect.gen(function* () {
      const { partitions } = yield* client.topic(BALLAST)
      const partition = partitions.findIndex(({ leaderId }) => leaderId === index + 1)
      const producer = yield* makeProducer(client, { idempotent: false })
      const write = Effect.map(producer.send(BALLAST, partition, [{ value: BALLAST_RECORD }]), () => written++)
      const writes = Effect.andThen(Effect.repeat(write, { times: BALLAST_RECORDS_MAX }), Effect.never)
      yield* Effect.race(
        writes,
        Effect.promise(() => noticed)
      )
    })
  )
}

const hasRecovered = ({ output }: BrokerProcess): boolean =>
  output.startsWith("disk-full: resolved", output.lastIndexOf("disk-full"))

/**
 * Fills the disk, and resolves when the node has reported it, with the function that frees it. A topic that only this
 * node holds uses up the space that its WAL had preallocated. If the node finds more space, the topic takes that too.
 */
export const fillDisk = async (nodes: Nodes, index: number): Promise<() => Promise<void>> => {
  const { operator, processes } = nodes
  const node = processes[index]!
  await untilHealthy(operator, WAIT_MS_MAX)
  await ask(operator, (client) => createTopic(client, { name: BALLAST, partitions: NODES, replicationFactor: 1 }))
  await setDisk(node, "full")
  await writeBallast(nodes, index)
  let isOver = false
  const keepFull = async (): Promise<void> => {
    for (; !isOver; await pause(LOOK_MS)) if (hasRecovered(node)) await writeBallast(nodes, index)
  }
  const keeping = keepFull()
  return async () => {
    isOver = true
    await keeping
    await ask(operator, (client) => deleteTopic(client, BALLAST))
    await setDisk(node, "healthy")
  }
}
