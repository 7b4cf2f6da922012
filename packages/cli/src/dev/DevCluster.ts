/**
 * The nodes of `cluster dev`: who they are, where they listen, and what happens to them.
 *
 * All are nodes like any other, started by `serve` with the flags that an operator would write. What is special is only that
 * topics get a replica on each of up to three nodes unless they are told otherwise.
 */
import { randomBytes } from "node:crypto"
import { existsSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeDefaults.ts"
import { CliFailure } from "../CliFailure.ts"
import { brokerNameOfVariable } from "../settings/BrokerSettings.ts"
import { restrictsClients } from "../settings/Protection.ts"
import type { Answer, Order } from "./DevControl.ts"
import { DevNode } from "./DevNode.ts"

export interface DevClusterOptions {
  readonly nodes: number
  readonly kafkaPort: number
  readonly directory: string
  /** `NAME=VALUE` of broker configs. */
  readonly set: ReadonlyArray<string>
  /** Something became true of a node. */
  readonly tell: (node: DevNode, what: string) => void
}

/** From a node's Kafka port to the one for its peers. */
const PEER_PORT_DISTANCE = 1_000
/** And to the one for operators. */
const ADMIN_PORT_DISTANCE = 2_000
const REPLICAS_MAX = 3
/** In a config: the number of the node that gets it. */
const NODE = "{node}"
const BROKER_VARIABLE = "CHRONIK_BROKER_"
const PORT_LAST = 65_535
export const PORT_MAX = PORT_LAST - PEER_PORT_DISTANCE

/** Where operators look into the node that has this Kafka port; 0, any free one, where there is no such port. */
export const adminPortOf = (kafkaPort: number): number =>
  kafkaPort + ADMIN_PORT_DISTANCE > PORT_LAST ? 0 : kafkaPort + ADMIN_PORT_DISTANCE

/** By `--set` and by the variables that the nodes inherit. */
const isSecured = (set: ReadonlyArray<string>): boolean => {
  const broker = new Map<string, string>()
  for (const [name, value = ""] of Object.entries(process.env)) {
    if (name.startsWith(BROKER_VARIABLE)) broker.set(brokerNameOfVariable(name, BROKER_VARIABLE), value)
  }
  for (const config of set) {
    const [name = "", ...value] = config.replaceAll(NODE, "1").split("=")
    broker.set(name.trim(), value.join("="))
  }
  return restrictsClients({ ...defaultNodeConfig, broker })
}

/** Kept across runs, so that a node started by hand can use it too. */
const secretFileIn = (directory: string): string => {
  const file = join(directory, "cluster.secret")
  if (!existsSync(file)) writeFileSync(file, randomBytes(32).toString("base64url"), { flag: "wx", mode: 0o600 })
  return file
}

export class DevCluster {
  readonly nodes: ReadonlyArray<DevNode>
  readonly #tell: DevClusterOptions["tell"]
  #stopping: Promise<void> | undefined

  constructor({ nodes, kafkaPort, directory, set, tell }: DevClusterOptions) {
    this.#tell = tell
    const ids = Array.from({ length: nodes }, (_, i) => i + 1)
    const portOf = (node: number) => kafkaPort + node - 1
    const peers = ids.flatMap((node) => ["--peer", `${node}@127.0.0.1:${portOf(node) + PEER_PORT_DISTANCE}`])
    const configs = [`default.replication.factor=${Math.min(nodes, REPLICAS_MAX)}`, ...set]
    const secret = isSecured(set) ? ["--cluster-secret-file", secretFileIn(directory)] : []
    this.nodes = ids.map((node) => {
      const made: DevNode = new DevNode({
        node,
        kafkaPort: portOf(node),
        logFile: join(directory, `node-${node}.log`),
        args: [
          ...["--node-id", String(node), "--kafka-port", String(portOf(node))],
          ...["--admin-port", String(adminPortOf(portOf(node)))],
          ...["--data-dir", join(directory, `node-${node}`), ...secret, ...peers],
          ...configs.flatMap((config) => ["--set", config.replaceAll(NODE, String(node))])
        ],
        terminal: {
          carry: (order) => this.carry(order),
          states: () => this.nodes.map(({ node, state }) => ({ node, state }))
        },
        ended: (reason) => tell(made, `ended by itself: ${reason}`)
      })
      return made
    })
  }

  get bootstrap(): string {
    return this.nodes.map(({ kafkaPort }) => `127.0.0.1:${kafkaPort}`).join(",")
  }

  /** Completes when all serve. One that does not start ends all. */
  async start(): Promise<void> {
    try {
      await Promise.all(this.nodes.map((node) => this.#startOne(node)))
    } catch (error) {
      if (this.#stopping !== undefined) return
      await this.stop()
      throw new CliFailure((error as Error).message)
    }
  }

  async #startOne(node: DevNode): Promise<void> {
    this.#tell(node, `ready in ${await node.start()}, pid ${node.pid}`)
  }

  readonly carry = async ({ action, node: id }: Order): Promise<Answer> => {
    const node = this.nodes.find((one) => one.node === id)
    if (node === undefined) {
      return refused(`There is no node ${id}: the cluster has ${this.nodes.map((one) => one.node).join(", ")}.`)
    }
    if (this.#stopping !== undefined) return refused("The cluster stops.")
    const { state } = node
    if (state === "starting") return refused(`Node ${id} is starting: wait until it is ready.`)
    const done = (what: string): Answer => {
      this.#tell(node, what)
      return { done: true, sentence: `Node ${id} is ${what}.` }
    }
    switch (action) {
      case "kill":
        if (state === "stopped") return refused(`Node ${id} does not run.`)
        await node.kill()
        return done("killed")
      case "pause":
        if (state !== "ready") return refused(`Node ${id} is ${state}.`)
        node.pause()
        return done("paused")
      case "resume":
        if (state !== "paused") return refused(`Node ${id} is not paused.`)
        node.resume()
        return done("running again")
      case "cut":
        if (state !== "ready") return refused(`Node ${id} is ${state}.`)
        node.cut(true)
        return done("cut off from the others")
      case "mend":
        if (state !== "cut") return refused(`Node ${id} is not cut off.`)
        node.cut(false)
        return done("back among the others")
      case "restart":
        return this.#restart(node, done)
    }
  }

  async #restart(node: DevNode, done: (what: string) => Answer): Promise<Answer> {
    await node.stop()
    try {
      return done(`ready again in ${await node.start()}`)
    } catch (error) {
      return refused((error as Error).message)
    }
  }

  /** In order; all at once. */
  stop(): Promise<void> {
    this.#stopping ??= Promise.all(this.nodes.map((node) => node.stop())).then(() => {})
    return this.#stopping
  }

  /** Now. */
  async kill(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()))
  }
}

const refused = (sentence: string): Answer => ({ done: false, sentence })
