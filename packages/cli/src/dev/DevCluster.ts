/**
 * The nodes of `cluster dev`: their IDs, ports and lifecycle.
 *
 * They are ordinary nodes, started by `serve` with the flags that an operator would use. The only difference is that
 * the default replication factor is the number of nodes, up to three.
 */

import { randomBytes } from "node:crypto"
import { existsSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { brokerNameOfVariable } from "@chronik-effect/server/config/BrokerSettings.ts"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeDefaults.ts"
import { restrictsClients } from "@chronik-effect/server/config/Protection.ts"
import type { DevCommand, DevResult } from "./DevControl.ts"
import { listCluster } from "./DevListing.ts"
import { DevNode } from "./DevNode.ts"

export interface DevClusterOptions {
  readonly nodes: number
  readonly kafkaPort: number
  /** The schema registry's port on node 1. Undefined if the nodes run no registry. */
  readonly registryPort?: number | undefined
  readonly directory: string
  /** Broker configs as `NAME=VALUE`. */
  readonly set: ReadonlyArray<string>
  /** Further flags of `serve`, the same for all nodes. */
  readonly flags?: ReadonlyArray<string>
  /** The variables with the passwords of the file to apply. */
  readonly variables?: ReadonlyArray<string>
  /** Reports a change in a node's state. */
  readonly report: (node: DevNode, what: string) => void
}

/** The offset from a node's Kafka port to its peer port. */
const PEER_PORT_OFFSET = 1_000
/** The offset from a node's Kafka port to its admin port. */
const ADMIN_PORT_OFFSET = 2_000
const REPLICAS_MAX = 3
/** The placeholder for the node ID in a config. */
const NODE = "{node}"
const BROKER_VARIABLE = "CHRONIK_BROKER_"
const PORT_LAST = 65_535
export const PORT_MAX = PORT_LAST - PEER_PORT_OFFSET

/** Returns the admin port for a Kafka port, or 0 (any free port) if it would be out of range. */
export const adminPortOf = (kafkaPort: number): number =>
  kafkaPort + ADMIN_PORT_OFFSET > PORT_LAST ? 0 : kafkaPort + ADMIN_PORT_OFFSET

/** Whether `--set` or the inherited environment variables enable authentication or authorization. */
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

/** Returns the cluster secret's file. It is kept across runs, so that a manually started node can use it too. */
const secretFileIn = (directory: string): string => {
  const file = join(directory, "cluster.secret")
  if (!existsSync(file)) writeFileSync(file, randomBytes(32).toString("base64url"), { flag: "wx", mode: 0o600 })
  return file
}

export class DevCluster {
  readonly nodes: ReadonlyArray<DevNode>
  readonly #report: DevClusterOptions["report"]
  #stopping: Promise<void> | undefined
  #updateListing: (() => void) | undefined

  constructor({
    nodes,
    kafkaPort,
    registryPort,
    directory,
    set,
    flags = [],
    variables = [],
    report
  }: DevClusterOptions) {
    this.#report = report
    const ids = Array.from({ length: nodes }, (_, i) => i + 1)
    const portOf = (node: number) => kafkaPort + node - 1
    const peers = ids.flatMap((node) => ["--peer", `${node}@127.0.0.1:${portOf(node) + PEER_PORT_OFFSET}`])
    const configs = [`default.replication.factor=${Math.min(nodes, REPLICAS_MAX)}`, ...set]
    const secret = isSecured(set) ? ["--cluster-secret-file", secretFileIn(directory)] : []
    this.nodes = ids.map((node) => {
      const devNode: DevNode = new DevNode({
        node,
        kafkaPort: portOf(node),
        logFile: join(directory, `node-${node}.log`),
        args: [
          ...["--node-id", String(node), "--kafka-port", String(portOf(node))],
          ...["--admin-port", String(adminPortOf(portOf(node)))],
          ...(registryPort === undefined
            ? []
            : ["--schema-registry", "--schema-registry-port", String(registryPort + node - 1)]),
          ...["--data-dir", join(directory, `node-${node}`), ...secret, ...peers, ...flags],
          ...configs.flatMap((config) => ["--set", config.replaceAll(NODE, String(node))])
        ],
        variables,
        terminal: {
          execute: (order) => this.execute(order),
          states: () => this.nodes.map(({ node, state }) => ({ node, state }))
        },
        ended: (reason) => report(devNode, `exited unexpectedly: ${reason}`),
        warned: (message) => report(devNode, `warning: ${message}`),
        changed: () => this.#updateListing?.()
      })
      return devNode
    })
  }

  get bootstrap(): string {
    return this.nodes.map(({ kafkaPort }) => `127.0.0.1:${kafkaPort}`).join(",")
  }

  /** Resolves when all nodes are ready. If one fails to start, stops them all. */
  async start(): Promise<void> {
    try {
      await Promise.all(this.nodes.map((node) => this.#startOne(node)))
      this.#updateListing = listCluster(this.nodes)
    } catch (error) {
      if (this.#stopping !== undefined) return
      await this.stop()
      throw new CliFailure((error as Error).message)
    }
  }

  async #startOne(node: DevNode): Promise<void> {
    this.#report(node, `ready in ${await node.start()}, pid ${node.pid}, console http://${node.admin}/`)
  }

  readonly execute = async ({ action, node: id, isDryRun }: DevCommand): Promise<DevResult> => {
    const node = this.nodes.find((one) => one.node === id)
    if (node === undefined) {
      return rejected(
        `There is no node ${id}. The cluster's nodes are: ${this.nodes.map((one) => one.node).join(", ")}.`
      )
    }
    if (this.#stopping !== undefined) return rejected("The cluster is shutting down.")
    const { state } = node
    if (state === "starting") return rejected(`Node ${id} is starting. Wait until it is ready.`)
    const done = (what: string): DevResult => {
      this.#report(node, what)
      return { done: true, sentence: `Node ${id} is ${what}.` }
    }
    const planned = (what: string): DevResult => ({ done: true, sentence: `Node ${id} will be ${what}.` })
    const perform = async (what: string, act: () => unknown): Promise<DevResult> => {
      if (isDryRun) return planned(what)
      await act()
      return done(what)
    }
    switch (action) {
      case "kill":
        if (state === "stopped") return rejected(`Node ${id} is not running.`)
        return perform("killed", () => node.kill())
      case "pause":
        if (process.platform === "win32")
          return rejected('Windows cannot pause a process. Use "cut" or "kill" instead.')
        if (state !== "ready") return rejected(`Node ${id} is ${state}.`)
        return perform("paused", () => node.pause())
      case "resume":
        if (state !== "paused") return rejected(`Node ${id} is not paused.`)
        return perform("running again", () => node.resume())
      case "cut":
        if (state !== "ready") return rejected(`Node ${id} is ${state}.`)
        return perform("cut off from the other nodes", () => node.cut(true))
      case "mend":
        if (state !== "cut") return rejected(`Node ${id} is not cut off.`)
        return perform("reconnected to the other nodes", () => node.cut(false))
      case "restart":
        return isDryRun ? planned("restarted") : this.#restart(node, done)
    }
  }

  async #restart(node: DevNode, done: (what: string) => DevResult): Promise<DevResult> {
    await node.stop()
    try {
      return done(`ready again in ${await node.start()}`)
    } catch (error) {
      return rejected((error as Error).message)
    }
  }

  /** Stops all nodes gracefully, in parallel. */
  stop(): Promise<void> {
    this.#stopping ??= Promise.all(this.nodes.map((node) => node.stop())).then(() => {})
    return this.#stopping
  }

  /** Kills all nodes immediately. */
  async kill(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()))
  }
}

const rejected = (message: string): DevResult => ({ done: false, sentence: message })
