/** Makes nodes silent in several ways, and checks when they lose their partitions (rules 16, 46 and 47). */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { ControllerInput } from "@chronik-effect/server/cluster/Controller.ts"
import type { RaftMessage } from "@chronik-effect/server/metadata/RaftNode.ts"
import { Violation } from "../../check/Checker.ts"
import { uniform } from "../../kernel/Draw.ts"
import { dropMessages } from "../NodeActors.ts"
import type { OperatedCluster } from "../operators/OperatedCluster.ts"
import type { ServerNode } from "../ServerNode.ts"
import { controllerOf, imageAt, partitionsOf } from "../ServerWiping.ts"
import { TimeoutModel } from "./TimeoutModel.ts"

/** The longest round of a controller election. A split vote needs a second one. */
const CAMPAIGN_MS = 1_000
/** The number of consecutive messages within which a failover ends. */
const FAILOVER_HOPS = 12
/** The Raft responses that a paused node owes. They prolong its silence, because its next heartbeat queues behind them. */
const OWED_BYTES_PER_MS = 1.5

export class Silences {
  readonly timeout: TimeoutModel
  readonly #site: OperatedCluster
  readonly #random: Prng
  /** The longest time that a message and an fsync take. */
  readonly #hopMs: number
  /** By how much a silence can seem longer than it was. */
  readonly #errorMs: number

  constructor(site: OperatedCluster) {
    const { nodeSessionMs, nodeHeartbeatMs, linkBytesPerMs } = site.kernel.options
    this.timeout = new TimeoutModel(nodeSessionMs, nodeHeartbeatMs)
    this.#site = site
    this.#random = site.kernel.stream("silences")
    this.#hopMs = 15 + (linkBytesPerMs > 0 ? 4_000 / linkBytesPerMs : 0)
    this.#errorMs = nodeHeartbeatMs + this.#hopMs
  }

  /** Pauses a node, usually for almost as long as the cluster must tolerate. */
  shortPause(node: ServerNode): void {
    const share = Math.min(1, uniform(this.#random, 0.3, 2))
    this.#mustKeepLeaders("pause-moves-partition", () => this.#pause(node, share * this.#toleratedMs))
  }

  /** Pauses a node until it is replaced, and sometimes until that counts as an outage. */
  longPause(node: ServerNode): void {
    this.#pause(node, uniform(this.#random, 0, 1.3 * this.timeout.limitMs), () =>
      this.#mustReplace("frozen-node-leads", node, this.timeout.longestMs + this.#errorMs + this.#electionMs(node))
    )
  }

  /** Pauses all nodes, as a stalled hypervisor does, and resumes them one after another. */
  stall(): void {
    const { cluster, kernel } = this.#site
    this.#mustKeepLeaders("stall-moves-partition", () => {
      const startMs = kernel.nowMs()
      for (const { process } of cluster.nodes) process!.pause()
      this.#site.pass(uniform(this.#random, 0, 2 * this.timeout.limitMs))
      for (const { process } of this.#random.shuffle([...cluster.nodes])) {
        this.#site.pass(uniform(this.#random, 0, kernel.options.nodeSessionMs / 4 / cluster.nodes.length))
        process!.resume()
      }
      this.timeout.returned(kernel.nowMs(), 0, kernel.nowMs() - startMs + this.#errorMs)
    })
  }

  /** Loses a node's heartbeats, or the controller's Raft messages, while its other messages arrive. */
  hang(node: ServerNode): void {
    const { cluster, kernel } = this.#site
    const { nodeSessionMs } = kernel.options
    const isController = node === controllerOf(cluster)
    const heals = this.#othersThan(node).map((other) =>
      isController
        ? dropMessages<RaftMessage>(other, "raft", (one) => one._tag === "Step" && one.message.from.node === node.node)
        : dropMessages<ControllerInput>(other, "controller", (one) => one._tag === "Control" && one.from === node.node)
    )
    const controller = controllerOf(cluster)
    this.#mustKeepLeaders("traffic-ignored", () => this.#site.pass(this.timeout.limitMs - nodeSessionMs), 0)
    if (controllerOf(cluster) !== controller) throw new Violation("traffic-ignored", "the controller has changed")
    const leftMs = nodeSessionMs + this.#errorMs + this.#electionMs(node)
    if (!isController) this.#mustReplace("hung-node-leads", node, leftMs)
    else if (!this.#site.within(leftMs, () => (controllerOf(cluster) ?? node) !== node))
      throw new Violation("hung-node-leads", `no node has replaced node ${node.node} as the controller`)
    for (const heal of heals) heal()
    this.timeout.returned(kernel.nowMs(), 0, this.timeout.limitMs)
  }

  kill(node: ServerNode): void {
    node.crash("killed")
    this.#mustReplace("slow-failover", node, 0)
  }

  /** Lets the timeouts recover by one step. */
  calm(): void {
    this.#mustKeepLeaders("calm-moves-partition", () => this.#site.pass(this.timeout.calmMs))
    this.timeout.calmed()
  }

  get #toleratedMs(): number {
    const { kernel } = this.#site
    const { linkBytesPerMs } = kernel.options
    const queuedShare = linkBytesPerMs > 0 ? OWED_BYTES_PER_MS / linkBytesPerMs : 0
    return this.timeout.shortestMs(kernel.nowMs()) * (1 - queuedShare) - this.#hopMs
  }

  #othersThan(node: ServerNode): ReadonlyArray<ServerNode> {
    return this.#site.cluster.nodes.filter((other) => other !== node)
  }

  #electionMs(node: ServerNode): number {
    return node === controllerOf(this.#site.cluster) ? 2 * CAMPAIGN_MS : 0
  }

  #pause(node: ServerNode, forMs: number, meanwhile?: () => void): void {
    const { kernel } = this.#site
    const startMs = kernel.nowMs()
    // A new controller does not know how long its election took.
    const unseenMs = this.#electionMs(node) + this.#errorMs
    kernel.trace(node.node, () => `pauses for at least ${Math.round(forMs)} ms`)
    node.process!.pause()
    meanwhile?.()
    this.#site.pass(startMs + forMs - kernel.nowMs())
    kernel.trace(node.node, () => "resumes")
    node.process!.resume()
    const pausedMs = kernel.nowMs() - startMs
    this.timeout.returned(kernel.nowMs(), pausedMs - unseenMs, pausedMs + this.#errorMs + FAILOVER_HOPS * this.#hopMs)
  }

  #mustKeepLeaders(rule: string, during: () => void, afterMs: number = CAMPAIGN_MS): void {
    const describe = (): string => {
      const image = imageAt(this.#site.cluster.nodes[0]!)!
      return partitionsOf(image)
        .map(({ leader, leaderEpoch }) => `${leader}@${leaderEpoch}`)
        .join()
    }
    const before = describe()
    during()
    this.#site.pass(afterMs)
    if (describe() !== before) throw new Violation(rule, `the leaders have changed from ${before} to ${describe()}`)
  }

  #mustReplace(rule: string, node: ServerNode, detectionMs: number): void {
    const withinMs = detectionMs + FAILOVER_HOPS * this.#hopMs
    const isReplacedAt = (other: ServerNode): boolean => {
      const image = imageAt(other)!
      return image.brokers.get(node.node)!.fenced && partitionsOf(image).every(({ leader }) => leader !== node.node)
    }
    if (!this.#site.within(withinMs, () => this.#othersThan(node).some(isReplacedAt)))
      throw new Violation(rule, `node ${node.node} is not replaced within ${Math.round(withinMs)} ms`)
  }
}
