/**
 * The server's own layers, once a machine, and clients beside them: one process, one event heap, one seed.
 *
 * What it knows of a node's inside it tells the checkers as observations: who leads what, and in which epoch.
 */

import type { PeerSetting } from "@chronik-effect/server/config/NodeConfig.ts"
import { installRuntime } from "@chronik-effect/server/io/Runtime.ts"
import { Effect, type Exit, type Scope } from "effect"
import { type Loss, SimulatedDisk } from "../../durability/SimulatedDisk.ts"
import { uniform, weighted } from "../kernel/Draw.ts"
import type { Kernel } from "../kernel/Kernel.ts"
import type { Options } from "../kernel/Options.ts"
import { HEARTBEAT_MS, SESSION_MS } from "./clients/Members.ts"
import { MachineDisk } from "./MachineDisk.ts"
import { KAFKA_PORT, PEER_PORT, ServerNode } from "./ServerNode.ts"
import { SimProcess, simulatedRuntime } from "./SimProcess.ts"
import { addressOf, SimTcpNetwork } from "./SimTcpNetwork.ts"

/** Machines of clients have numbers from here on. */
const FIRST_CLIENT = 101
/** Between the end of a node and the next start, by whoever watches over it. */
const WATCHED_MS = 100

const LOSSES: ReadonlyArray<readonly [Loss, number]> = [
  ["lost", 1],
  ["some", 2],
  ["torn", 2],
  ["killed", 3]
]

/** Times as short as runs are, and the coordinators' topics as small. */
export const brokerOf = (options: Options, nodes: number): ReadonlyMap<string, string> => {
  const settings: Record<string, number | boolean> = {
    "broker.heartbeat.interval.ms": options.nodeHeartbeatMs,
    "broker.session.timeout.ms": options.nodeSessionMs,
    "replica.lag.time.max.ms": options.lagTimeMaxMs,
    "unclean.leader.election.enable": options.uncleanElections,
    "offsets.topic.num.partitions": 2,
    "offsets.topic.replication.factor": Math.min(3, nodes),
    "transaction.state.log.num.partitions": 2,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 1,
    "transaction.state.log.replication.factor": Math.min(3, nodes),
    "transaction.state.log.min.isr": Math.min(2, nodes),
    "group.consumer.min.heartbeat.interval.ms": HEARTBEAT_MS,
    "group.consumer.heartbeat.interval.ms": HEARTBEAT_MS,
    "group.consumer.min.session.timeout.ms": SESSION_MS,
    "group.consumer.session.timeout.ms": SESSION_MS,
    "group.consumer.assignment.interval.ms": 0,
    "log.retention.check.interval.ms": 500
  }
  if (nodes === 1) {
    for (const name of Object.keys(settings)) if (/^(broker|replica|unclean)/.test(name)) delete settings[name]
  }
  return new Map(Object.entries(settings).map(([name, value]) => [name, String(value)]))
}

/** A process of its own that speaks to the nodes, with a scope that ends with it. */
export interface Client {
  readonly process: SimProcess
  /** Runs an effect there; `ended` is called with its end. */
  readonly run: <A, E>(effect: Effect.Effect<A, E, Scope.Scope>, ended?: (exit: Exit.Exit<A, E>) => void) => void
}

export class ServerCluster {
  readonly kernel: Kernel
  readonly network: SimTcpNetwork
  readonly nodes: ReadonlyArray<ServerNode>
  readonly bootstrap: string
  /** Nodes that ended by themselves though their disks refused nothing. */
  readonly unexplained: Array<string> = []
  /** Errors that nodes logged though their disks refused nothing: fibers that died, handlers that failed, damage that was found. */
  readonly complaints: Array<string> = []
  /** Faults that explain an error in a node's log. */
  readonly excuses: Array<(node: number, sentence: string) => boolean> = []
  /** `topic-partition` where a full disk rejected the producer state of a reset. A crash may then lose it, as documented. */
  readonly unsavedProducers = new Set<string>()
  /** The node that an operator is removing: it may end by itself. */
  leaving: number | undefined
  readonly #disks: ReadonlyArray<MachineDisk>
  readonly #random
  #clients = 0

  /** A node alone has no peers. */
  constructor(kernel: Kernel, count: number, broker: ReadonlyMap<string, string> = brokerOf(kernel.options, count)) {
    this.kernel = kernel
    this.network = new SimTcpNetwork(kernel, kernel.stream("tcp"), kernel.options)
    this.#random = kernel.stream("machines")
    const numbers = Array.from({ length: count }, (_, i) => i + 1)
    const peers = numbers.map((node): PeerSetting => ({ node, host: addressOf(node), port: PEER_PORT }))
    this.bootstrap = numbers.map((node) => `${addressOf(node)}:${KAFKA_PORT}`).join(",")
    this.#disks = numbers.map((node) => new MachineDisk(kernel, kernel.stream(`disk ${node}`), kernel.options))
    const { clockDrift } = kernel.options
    this.nodes = numbers.map(
      (node) =>
        new ServerNode({
          kernel,
          network: this.network,
          node,
          peers: count === 1 ? undefined : peers,
          broker,
          disk: new SimulatedDisk(this.#random.uint32()),
          machineDisk: this.disk(node),
          clockRate: 1 + uniform(this.#random, -clockDrift, clockDrift),
          onEnd: (reason) => this.#ended(node, reason),
          onError: (sentence) => {
            const unsaved = /Cannot save the producer state of (\S+)\. /.exec(sentence)?.[1]
            if (unsaved !== undefined) this.unsavedProducers.add(unsaved)
            if (this.excuses.some((excuses) => excuses(node, sentence))) return
            if (this.disk(node).refused === 0) this.complaints.push(`node ${node} logs an error: ${sentence}`)
          }
        })
    )
  }

  /** Everything that the server asks of its process is asked of simulated ones while `body` runs. */
  static simulated<A>(body: () => A): A {
    const before = installRuntime(simulatedRuntime)
    try {
      return body()
    } finally {
      installRuntime(before)
    }
  }

  /** Those that there have been. */
  get clientMachines(): ReadonlyArray<number> {
    return Array.from({ length: this.#clients }, (_, i) => FIRST_CLIENT + i)
  }

  node(node: number): ServerNode {
    return this.nodes[node - 1]!
  }

  disk(node: number): MachineDisk {
    return this.#disks[node - 1]!
  }

  /** Every node has started and takes part. */
  get serves(): boolean {
    return this.nodes.every((node) => node.services !== undefined)
  }

  /** Some node has lost its disk, or the newest part of it. */
  get wiped(): boolean {
    return this.nodes.some(({ wipes, restored }) => wipes > 0 || restored)
  }

  start(): void {
    for (const node of this.nodes) node.start()
  }

  crash(node: number): void {
    this.node(node).crash(weighted(this.#random, LOSSES)!)
  }

  #ended(node: number, reason: string): void {
    if (node === this.leaving && reason.includes("was removed from its cluster")) this.node(node).retired = true
    else if (this.disk(node).refused === 0) this.unexplained.push(`node ${node} ended by itself: ${reason}`)
    this.kernel.after(WATCHED_MS, "restart", () => {
      if (!this.node(node).up) this.node(node).start()
    })
  }

  makeClient(): Client {
    const machine = FIRST_CLIENT + this.#clients++
    const process = new SimProcess(this.kernel, {
      machine,
      random: this.kernel.stream(`client ${machine}`),
      clockRate: 1
    })
    return {
      process,
      run: (effect, ended = () => {}) =>
        process.call(() => this.network.run(process, Effect.scoped(effect)).addObserver(ended))
    }
  }
}
