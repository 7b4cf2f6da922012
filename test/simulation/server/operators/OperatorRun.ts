/**
 * A run in which the faults are an operator's steps (`Mistakes`), on hosts with wrong clocks and slow disks. Afterward,
 * the operator follows the manual (`Repair`), and every acknowledged record must be served again (`Audit`).
 */
import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { FOLLOWER_THROTTLED_RATE } from "@chronik-effect/core/config/ReassignmentThrottle.ts"
import { Violation } from "../../check/Checker.ts"
import type { Kernel } from "../../kernel/Kernel.ts"
import type { Options } from "../../kernel/Options.ts"
import { imageAt } from "../ServerWiping.ts"
import { Application, type Topic } from "./Application.ts"
import { audit } from "./Audit.ts"
import { Hosts } from "./Hosts.ts"
import { Mistakes } from "./Mistakes.ts"
import { OperatedCluster } from "./OperatedCluster.ts"
import { repair } from "./Repair.ts"

/** The defaults, except that fewer heartbeats make a run cheaper. */
const BROKER: ReadonlyMap<string, string> = new Map([["broker.heartbeat.interval.ms", "250"]])

/** Removes the faults of the network and the disks, so that a failed write is the fault of a roll. */
export const operatorOptions = (options: Options): Options => ({
  ...options,
  delayMs: Math.min(options.delayMs, 2),
  jitterMs: Math.min(options.jitterMs, 1),
  tailChance: 0,
  lossChance: 0,
  linkBytesPerMs: 0,
  fsyncMs: Math.min(options.fsyncMs, 3),
  fsyncJitterMs: Math.min(options.fsyncJitterMs, 2),
  fsyncTailChance: 0
})

const topicsOf = (kernel: Kernel): ReadonlyArray<Topic> => {
  const { mistakes, partitions } = kernel.options
  const random = kernel.stream("topics")
  const fewer = [
    { name: "two", partitions, replicationFactor: 2 },
    { name: "one", partitions, replicationFactor: 1 }
  ]
  return [
    { name: "three", partitions: partitions + 1, replicationFactor: 3 },
    ...fewer.filter(() => mistakes > 0 && random.chance(0.5))
  ]
}

export class OperatorRun {
  readonly #site: OperatedCluster
  readonly #hosts: Hosts
  readonly #application: Application

  constructor(kernel: Kernel) {
    this.#site = new OperatedCluster(kernel, kernel.options.voters === 5 ? 5 : 3, BROKER)
    this.#hosts = new Hosts(this.#site)
    this.#application = new Application(this.#site, topicsOf(kernel))
  }

  play(): void {
    const site = this.#site
    const { acknowledged, failures } = this.#application
    const mistakes = new Mistakes(site, this.#hosts)
    this.#begin()
    for (let i = 0; i < site.kernel.options.mistakes; i++) mistakes.makeOne()
    if (site.kernel.options.mistakes === 0) {
      mistakes.rollSafely()
      if (failures.length > 0) throw new Violation("roll-fails-write", failures[0]!)
    }
    for (const { node } of site.cluster.nodes) site.cluster.disk(node).calm()
    this.#application.stop()
    repair(site, this.#hosts)
    audit(site, this.#hosts, acknowledged)
  }

  #begin(): void {
    const site = this.#site
    const hosts = this.#hosts
    const { copyBytesPerSecond } = site.kernel.options
    for (const host of hosts.all) hosts.start(host)
    site.until("start-hangs", () => (hosts.all.every((host) => hosts.isCaughtUp(host)) ? undefined : "no cluster"))
    this.#application.start()
    const { topic, topicId } = this.#application.acknowledged[0]!
    site.until("start-hangs", () =>
      site.cluster.nodes.every((node) => imageAt(node)!.topicById(topicId)) ? undefined : "a node lacks the first topic"
    )
    hosts.recognizeBy(topic, topicId)
    if (copyBytesPerSecond > 0) {
      site.note("throttles copies")
      const change = { _tag: "Set", name: FOLLOWER_THROTTLED_RATE.name, value: String(copyBytesPerSecond) } as const
      site.ask("the throttle", (kafka) => alterConfigs(kafka, { kind: "broker", name: "" }, [change]))
    }
    this.#slowDisks()
  }

  /** Slows down the disk of one host, or of all. */
  #slowDisks(): void {
    const { kernel, cluster } = this.#site
    const { hostFsyncMs, fsyncMs, fsyncJitterMs } = kernel.options
    if (hostFsyncMs === 0) return
    const random = kernel.stream("slow disks")
    const nodes = random.chance(0.5) ? cluster.nodes : [random.pick(cluster.nodes)]
    this.#site.note(nodes.length === 1 ? "has one slow disk" : "has only slow disks")
    for (const { node } of nodes) cluster.disk(node).slowDown(hostFsyncMs / (fsyncMs + fsyncJitterMs))
  }
}
