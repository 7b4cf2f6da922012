/** The clusters, buckets and terminal of one situation. */
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type Context, Effect, Logger, type Scope } from "effect"
import { Violation } from "../../check/Checker.ts"
import { drawOptions } from "../../kernel/DrawOptions.ts"
import { Kernel } from "../../kernel/Kernel.ts"
import { ARCHIVE } from "../../recovery/Audit.ts"
import { HostedCluster } from "../../recovery/HostedCluster.ts"
import { type Result, Shell } from "../../recovery/Shell.ts"
import type { SimObjectStore } from "../archive/SimObjectStore.ts"
import { FORK_OPTIONS } from "../forks/ForkRun.ts"
import { KAFKA_PORT, type ServerNode, type Services } from "../ServerNode.ts"
import { takeRan } from "../SimProcess.ts"
import { addressOf } from "../SimTcpNetwork.ts"
import { type Configs, configsOf } from "../tier/TierClients.ts"
import { tapStore } from "./NodeTaps.ts"

const PATIENCE_MS = 60_000
/** Background work is rare, unless a situation asks for it. */
const QUIET: Configs = {
  "log.retention.check.interval.ms": 3_600_000,
  "offsets.topic.num.partitions": 1,
  "transaction.state.log.num.partitions": 1
}

export class Deployment {
  /** The node that commands and clients ask first. */
  readonly entrance: "the controller" | "another node"
  readonly shell = new Shell(new Kernel(1, { ...drawOptions(1), ...FORK_OPTIONS, storePageKeys: 1_000_000 }))
  readonly store: SimObjectStore = this.shell.bucket(ARCHIVE)
  site!: HostedCluster
  /** What a situation or `arrange` leaves for the later steps. */
  lastMark = ""
  offset = 0
  timeline = ""
  pointMs = 0
  objects: ReadonlyMap<string, Buffer> = new Map()
  #sites = 0
  #marks = 0

  constructor(entrance: Deployment["entrance"]) {
    this.entrance = entrance
    Date.now = () => this.shell.nowMs
    tapStore(this.store)
  }

  /** Replaces the cluster with one that has not started. */
  found(nodes: number, configs: Configs = {}, flags: ReadonlyArray<string> = []): HostedCluster {
    const broker = configsOf({ ...QUIET, ...configs })
    this.site = new HostedCluster(this.shell, `cluster ${++this.#sites}`, flags, nodes)
    for (const node of this.site.nodes) {
      node.settings = { ...node.settings, broker }
      // Most of a sweep is spent waiting for timeouts, and heartbeats would take most of its CPU time.
      node.raftTiming = { electionTimeoutMs: 2_000, heartbeatMs: 1_000 }
    }
    return this.site
  }

  get node(): ServerNode {
    const { scene, nodes } = this.site
    const controller = nodes.length === 1 ? 1 : scene.controller
    const other = nodes.find(({ node, up }) => up && node !== controller)
    return (this.entrance === "another node" && other) || scene.cluster.node(controller)
  }

  /** Returns a text that no earlier run has used. */
  mark(): string {
    this.lastMark = `mark-${++this.#marks}.`
    return this.lastMark
  }

  /** Stops a node for good, and lets the others notice. By default, it is the last that is not the controller. */
  lose(node = this.site.nodes.findLast(({ node }) => node !== this.site.scene.controller)!, forMs = 15_000): void {
    if (node.up) node.crash("killed")
    node.retired = true
    this.site.scene.pass(forMs)
  }

  /** Runs a command against the cluster. */
  command(line: string, seconds = 1): Promise<Result> {
    const address = `${addressOf(this.node.node)}:${KAFKA_PORT}`
    return this.shell.run([...line.split(" "), "-b", address, "--timeout", `${seconds}`], this.site.scene)
  }

  /** Runs a command that must succeed. */
  async must(line: string): Promise<Result> {
    const result = await this.command(line, 50)
    if (!result.isSuccess) throw new Violation("situation", `${line}: ${result.text}`)
    return result
  }

  ask<A, E>(call: (kafka: KafkaClient) => Effect.Effect<A, E, Scope.Scope>): A {
    return this.site.ask(call)
  }

  /** Runs an effect inside a node, and returns whether it has succeeded in time. */
  inside(node: ServerNode, effect: Effect.Effect<unknown, unknown, Services>, limitMs = PATIENCE_MS): boolean {
    const { scene } = this.site
    const quiet = Effect.provide(
      Effect.provideContext(effect, node.services as Context.Context<Services>),
      Logger.layer([])
    )
    const begun = scene.start(Effect.timeout(quiet, limitMs), scene.cluster.clientIn(node.process!))
    scene.until("a node's work ends", () => begun.exit !== undefined, 2 * limitMs)
    return begun.exit!._tag === "Success"
  }

  /** Restarts the nodes that a fault has stopped. A failed assertion is a fault of its own. */
  recover(): void {
    const { site } = this
    takeRan()
    const defect = site.nodes
      .flatMap(({ errors }) => errors.splice(0))
      .find((line) => /AssertionError|TypeError/.test(line))
    if (defect !== undefined) throw new Violation("defect", defect)
    const isRunning = ({ services, retired }: ServerNode): boolean => retired || services !== undefined
    for (const node of site.nodes) if (!node.up) node.start()
    site.scene.until("the nodes run", () => site.nodes.every(isRunning), PATIENCE_MS)
  }
}
