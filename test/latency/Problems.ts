/** The latency problems, with their right answers. Each starts while the shop is running, and lasts until the end. */
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import type { AdminApi } from "@chronik-effect/admin/api/AdminApi.ts"
import type { Consumer } from "kafkajs"
import { setDisk } from "../durability/cluster/DiskFaults.ts"
import type { Nodes } from "../support/cluster/Nodes.ts"
import type { Cause } from "./Causes.ts"
import { CONSUMER, PRODUCER, type Shop, TOPIC } from "./Shop.ts"

export interface Scene {
  readonly nodes: Nodes
  readonly admin: AdminApi
  readonly shop: Shop
  readonly cashier: Consumer
  /** The indexes of the nodes that lead and follow the orders' only partition. */
  readonly leader: number
  readonly follower: number
  /** Aborts when the problem must end. */
  readonly signal: AbortSignal
}

export interface Problem {
  /** What the shop's team sees. It alone decides which commands the operator runs. */
  readonly symptom: "slow writes" | "late orders"
  readonly answer: Cause
  /** Further causes that are true here, so that naming them is not false. */
  readonly alsoTrue?: ReadonlyArray<Cause>
  readonly provoke: (scene: Scene) => Promise<unknown>
}

/** Starts a program that ends with the problem. */
function start({ signal }: Scene, program: string, ...args: ReadonlyArray<string>): ChildProcess {
  const child = spawn(program, args, { stdio: ["pipe", "ignore", "inherit"] })
  signal.addEventListener("abort", () => child.kill("SIGKILL"))
  return child
}

const neighbor = (scene: Scene, work: string): Promise<unknown> =>
  once(
    start(
      scene,
      process.execPath,
      "--no-warnings",
      join(import.meta.dirname, "neighbor.ts"),
      scene.nodes.bootstrap,
      work
    ),
    "exit"
  )

/** The neighbor does stall the leader, and slows its disk. Those lines alone do not count as the answer. */
const busyNeighbor = (work: string): Problem => ({
  symptom: "slow writes",
  answer: "neighbor",
  alsoTrue: ["leader stalls", "leader's disk"],
  provoke: (scene) => neighbor(scene, work)
})

async function repeat({ signal }: Scene, round: () => Promise<unknown>): Promise<void> {
  while (!signal.aborted) await round()
}

const freeze = (scene: Scene, node: number): Promise<void> =>
  repeat(scene, async () => {
    scene.nodes.pause(node)
    await pause(900)
    scene.nodes.resume(node)
    await pause(4_000)
  })

const awaitAllReplicas = ({ admin }: Scene): Promise<unknown> =>
  admin.alterConfigs({ kind: "topic", name: TOPIC, set: { "min.insync.replicas": "3" } })

const slowDisk = async (scene: Scene, node: number): Promise<void> => {
  await awaitAllReplicas(scene)
  await setDisk(scene.nodes.processes[node]!, "slow")
}

export const PROBLEMS: Readonly<Record<string, Problem>> = {
  "frozen-leader": { symptom: "slow writes", answer: "leader stalls", provoke: (scene) => freeze(scene, scene.leader) },
  "leader-disk": { symptom: "slow writes", answer: "leader's disk", provoke: (scene) => slowDisk(scene, scene.leader) },
  "follower-disk": {
    symptom: "slow writes",
    answer: "follower's disk",
    alsoTrue: ["follower or its network"],
    provoke: (scene) => slowDisk(scene, scene.follower)
  },
  "slow-link": {
    symptom: "slow writes",
    answer: "follower or its network",
    provoke: async (scene) => {
      await awaitAllReplicas(scene)
      for (const link of scene.nodes.between(scene.leader, scene.follower)) link.slow(300)
    }
  },
  "large-batches": busyNeighbor("large"),
  "small-requests": busyNeighbor("small"),
  replay: busyNeighbor("replay"),
  "producer-quota": {
    symptom: "slow writes",
    answer: "producer's quota",
    provoke: ({ admin }) => admin.alterQuotas({ entity: { clientId: PRODUCER }, set: { producer_byte_rate: 2_000 } })
  },
  "consumer-quota": {
    symptom: "late orders",
    answer: "consumer's quota",
    alsoTrue: ["backlog"],
    provoke: ({ admin }) => admin.alterQuotas({ entity: { clientId: CONSUMER }, set: { consumer_byte_rate: 3_000 } })
  },
  linger: {
    symptom: "late orders",
    answer: "producer's linger",
    provoke: (scene) => {
      const { stdin } = start(scene, "kcat", "-P", "-b", scene.nodes.bootstrap, "-t", TOPIC, "-X", "linger.ms=3000")
      // kcat reads its input in blocks of 1 KiB.
      return repeat(scene, () => pause(200, stdin!.write(`${"x".repeat(1_100)}\n`)))
    }
  },
  transactions: {
    symptom: "late orders",
    answer: "transaction",
    provoke: async (scene) => {
      const producer = await scene.shop.producer("importer", "nightly-import")
      await repeat(scene, async () => {
        const transaction = await producer.transaction()
        await transaction.send({ topic: TOPIC, messages: [{ value: "imported" }] })
        await pause(8_000)
        await transaction.commit()
      })
    }
  },
  "slow-handler": {
    symptom: "late orders",
    answer: "backlog",
    provoke: async ({ shop, signal }) => {
      shop.handlerMs = 250
      await once(signal, "abort")
      shop.handlerMs = 0
    }
  },
  "flapping-member": {
    symptom: "late orders",
    answer: "canary's rebalances",
    provoke: (scene) =>
      repeat(scene, async () => {
        const canary = await scene.shop.member("canary")
        await pause(1_000)
        await canary.disconnect()
        await pause(2_000)
      })
  },
  "stopped-consumer": {
    symptom: "late orders",
    answer: "no member",
    provoke: async ({ shop, cashier }) => {
      await cashier.disconnect()
      await pause(10_000)
      await shop.member(CONSUMER)
    }
  }
}

/** Gives the neighbor's topic the old records that it replays. */
export const fillForReplay = (scene: Scene): Promise<unknown> => neighbor(scene, "fill")
