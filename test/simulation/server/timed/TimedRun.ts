/**
 * A run for the rules about time. Its faults come one at a time, in random order, and the cluster converges after each.
 * Among overlapping faults, a checker could not tell whether a failover was needless or late.
 */

import { electPreferred, reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Cause, Effect, Exit } from "effect"
import { Violation } from "../../check/Checker.ts"
import { uniform, weighted } from "../../kernel/Draw.ts"
import type { Kernel } from "../../kernel/Kernel.ts"
import type { Options } from "../../kernel/Options.ts"
import { BankHistory } from "../BankHistory.ts"
import { ClientWorld } from "../clients/ClientWorld.ts"
import { OffsetHistory } from "../OffsetHistory.ts"
import { checkOldLogs, growOld } from "../OldCluster.ts"
import { OperatedCluster, PATIENCE_MS } from "../operators/OperatedCluster.ts"
import { operatorOptions } from "../operators/OperatorRun.ts"
import { RecordHistory } from "../RecordHistory.ts"
import { whyLeaderless, whyNotConverged } from "../ServerConvergence.ts"
import type { ServerNode } from "../ServerNode.ts"
import { controllerOf, imageAt } from "../ServerWiping.ts"
import { Ages, EXPIRATION_MS, TOPIC } from "./Ages.ts"
import { Groups } from "./Groups.ts"
import { Silences } from "./Silences.ts"

const HOUR_MS = 3_600_000

/** Removes the random delays, but keeps thin links. Sessions last for seconds, so that they outlast an election. */
export const timedOptions = (options: Options): Options => ({
  ...operatorOptions(options),
  linkBytesPerMs: options.linkBytesPerMs,
  clockDrift: 0,
  replicationFactor: 3,
  minInSync: 2,
  nodeHeartbeatMs: options.nodeSessionMs / 2,
  nodeSessionMs: 5 * options.nodeSessionMs
})

const brokerOf = ({ nodeHeartbeatMs, nodeSessionMs }: Options): ReadonlyMap<string, string> =>
  new Map([
    ["broker.heartbeat.interval.ms", String(nodeHeartbeatMs)],
    ["broker.session.timeout.ms", String(nodeSessionMs)],
    ["auto.leader.rebalance.enable", "false"],
    ["offsets.topic.num.partitions", "1"],
    ["transaction.state.log.num.partitions", "1"],
    ["producer.id.expiration.ms", String(EXPIRATION_MS)],
    ["log.retention.check.interval.ms", "500"],
    ["log.retention.ms", "-1"]
  ])

type Fault = (node: ServerNode) => void

export class TimedRun {
  readonly #site: OperatedCluster
  readonly #world: ClientWorld
  readonly #random: Prng
  readonly #silences: Silences
  readonly #ages: Ages

  constructor(kernel: Kernel) {
    const site = new OperatedCluster(kernel, Math.max(3, kernel.options.voters), brokerOf(kernel.options))
    site.cluster.onExit = (node, reason) => site.fail(new Violation("node-ended", `node ${node} exits: ${reason}`))
    this.#site = site
    this.#world = new ClientWorld(site.cluster, new RecordHistory(), new OffsetHistory(), new BankHistory())
    this.#random = kernel.stream("timed faults")
    this.#silences = new Silences(site)
    this.#ages = new Ages(site)
  }

  play(): void {
    const { kernel, cluster } = this.#site
    const faults = this.#faults().map(([name, weight, fault]) => [{ name, fault }, weight] as const)
    this.#begin()
    for (let i = 0; i < kernel.options.timedFaults; i++) {
      const { name, fault } = weighted(this.#random, faults)!
      const node = this.#random.pick([controllerOf(cluster)!, ...cluster.nodes])
      kernel.cover(`timed.${name}`)
      kernel.trace(node.node, () => `⚡ ${name}`)
      this.#whileWriting(() => fault(node))
    }
    if (kernel.options.aged) this.#site.finish("the old logs", checkOldLogs(this.#world))
  }

  #faults(): ReadonlyArray<readonly [name: string, weight: number, fault: Fault]> {
    const silences = this.#silences
    const groups = new Groups(this.#site)
    const calm: Fault = (node) => {
      silences.calm()
      silences.longPause(node)
    }
    return [
      ["shortPause", 5, (node) => silences.shortPause(node)],
      ["longPause", 3, (node) => silences.longPause(node)],
      ["stall", 1, () => silences.stall()],
      ["hang", 1.5, (node) => silences.hang(node)],
      ["calm", 0.5, calm],
      ["kill", 1.5, (node) => this.#restart(node, false)],
      ["wipe", 1, (node) => this.#restart(node, true)],
      ["crashAll", 1, () => this.#restartAll()],
      ["move", 1, () => this.#move()],
      ["sweep", 1, () => groups.sweep()],
      ["scan", 1, () => groups.scan()]
    ]
  }

  #begin(): void {
    const site = this.#site
    const { cluster, kernel } = site
    for (const node of cluster.nodes) {
      node.hasTimeServer = true
      node.wallOffsetMs = this.#random.below(HOUR_MS)
    }
    cluster.start()
    if (kernel.options.aged) {
      growOld(this.#world, {
        until: (missing) => site.until("liveness", missing),
        finish: (what, effect, on) => site.finish(what, effect, on && cluster.clientIn(on))
      })
    }
    this.#converge()
    const topic = { name: TOPIC, partitions: cluster.nodes.length, replicationFactor: 3 }
    site.ask("the topic", (kafka) => createTopic(kafka, topic))
    this.#whileWriting(() => {})
  }

  /** Runs a fault beside new producers, gives each node its partitions back, and checks all ages. */
  #whileWriting(fault: () => void): void {
    const site = this.#site
    let isWriting = true
    const writing = Effect.flatMap(this.#world.kafka(PATIENCE_MS / 3), (kafka) => this.#ages.write(kafka))
    site.cluster.makeClient().run(writing, (exit) => {
      isWriting = false
      if (Exit.isFailure(exit)) site.fail(new Violation("write-failed", String(Cause.squash(exit.cause))))
    })
    site.pass(uniform(this.#random, 0, 300))
    fault()
    site.until("liveness", () => (isWriting ? "a write is still waiting" : undefined))
    this.#converge()
    site.ask("the preferred leaders", electPreferred)
    this.#converge()
    this.#ages.check()
  }

  #converge(): void {
    const { nodes } = this.#site.cluster
    const fenced = () => nodes.find((one) => imageAt(one)!.brokers.get(one.node)!.fenced) && "a node is fenced"
    this.#site.until("liveness", () => whyNotConverged(nodes) ?? whyLeaderless(nodes) ?? fenced())
  }

  #restart(node: ServerNode, losesDisk: boolean): void {
    this.#silences.kill(node)
    if (losesDisk) node.wipe()
    this.#site.pass(uniform(this.#random, 0, 3_000))
    node.start()
  }

  #restartAll(): void {
    const { cluster } = this.#site
    for (const { node } of cluster.nodes) cluster.crash(node)
    this.#site.pass(uniform(this.#random, 0, EXPIRATION_MS / 2))
    cluster.start()
    this.#silences.timeout.reset()
  }

  /** Reassigns a partition a few times, and ends with three replicas. */
  #move(): void {
    const nodes = this.#site.cluster.nodes.map(({ node }) => node)
    const partition = this.#random.below(nodes.length)
    for (const count of [2, 2, 3]) {
      const replicas = this.#random.shuffle([...nodes]).slice(0, count)
      this.#site.ask("the reassignment", (kafka) => reassign(kafka, TOPIC, [partition], replicas))
      this.#converge()
    }
  }
}
