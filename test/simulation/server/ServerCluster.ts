/**
 * A simulated cluster: the real server layers on each simulated host, plus clients, all in one process with one event
 * heap and one seed.
 *
 * The checkers receive the nodes' internal state as observations: which node leads what, and in which epoch.
 */

import { installRuntime } from "@chronik-effect/platform/runtime/Runtime.ts"
import type { PeerSetting } from "@chronik-effect/server/config/NodeSettings.ts"
import { Effect, type Exit, type Scope } from "effect"
import { type Loss, SimulatedDisk } from "../../durability/SimulatedDisk.ts"
import { uniform, weighted } from "../kernel/Draw.ts"
import type { Kernel } from "../kernel/Kernel.ts"
import type { Options } from "../kernel/Options.ts"
import { lagTimeOf } from "../kernel/SlowDisks.ts"
import { HEARTBEAT_MS, SESSION_MS } from "./clients/Members.ts"
import { MachineDisk } from "./MachineDisk.ts"
import { KAFKA_PORT, PEER_PORT, ServerNode } from "./ServerNode.ts"
import { SimProcess, simulatedRuntime } from "./SimProcess.ts"
import { addressOf, SimTcpNetwork } from "./SimTcpNetwork.ts"

/** The first host number for clients. */
const FIRST_CLIENT = 101
/** The delay before the process supervisor restarts a node that has exited. */
const WATCHED_MS = 100

const LOSSES: ReadonlyArray<readonly [Loss, number]> = [
  ["lost", 1],
  ["some", 2],
  ["torn", 2],
  ["killed", 3]
]

/** Returns the broker configs, with timeouts short enough for a run, and small internal topics. */
export const brokerOf = (options: Options, nodes: number): ReadonlyMap<string, string> => {
  const settings: Record<string, number | boolean> = {
    "broker.heartbeat.interval.ms": options.nodeHeartbeatMs,
    "broker.session.timeout.ms": options.nodeSessionMs,
    "replica.lag.time.max.ms": Math.ceil(lagTimeOf(options)),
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

/** A client in its own simulated process, with a scope that closes when the process exits. */
export interface Client {
  readonly process: SimProcess
  /** Runs an effect in the client's process, and calls `ended` with its exit. */
  readonly run: <A, E>(effect: Effect.Effect<A, E, Scope.Scope>, ended?: (exit: Exit.Exit<A, E>) => void) => void
}

/** A fiber must wait for space. Its restarts would be reported as a fault of their own, even after space is freed. */
const CRASH_BY_FULL_DISK = /will be restarted: DiskError.*ENOSPC/

export class ServerCluster {
  readonly kernel: Kernel
  readonly network: SimTcpNetwork
  readonly nodes: ReadonlyArray<ServerNode>
  readonly bootstrap: string
  /** Nodes that exited although no disk operation failed. */
  readonly unexplained: Array<string> = []
  /**
   * Errors that nodes logged although no disk operation failed: crashed fibers, failed handlers and detected damage.
   */
  readonly complaints: Array<string> = []
  /** Faults that explain an error in a node's log. */
  readonly excuses: Array<(node: number, message: string) => boolean> = []
  /** `topic-partition` where a full disk rejected the producer state of a reset. A crash may then lose it, as documented. */
  readonly unsavedProducers = new Set<string>()
  /** The node that an operator is removing, which is allowed to exit. */
  leaving: number | undefined
  /** Handles a node that has exited by itself. By default, the exit needs an explanation, and the node is restarted. */
  onExit: (node: number, reason: string) => void = (node, reason) => this.#ended(node, reason)
  readonly #disks: ReadonlyArray<MachineDisk>
  readonly #random
  #clients = 0

  /** A single node has no peers. Clusters on one kernel need different names as `site`, or they draw the same ids. */
  constructor(
    kernel: Kernel,
    count: number,
    broker: ReadonlyMap<string, string> = brokerOf(kernel.options, count),
    site = ""
  ) {
    this.kernel = kernel
    this.network = new SimTcpNetwork(kernel, kernel.stream("tcp"), kernel.options)
    this.#random = kernel.stream("machines")
    const numbers = Array.from({ length: count }, (_, i) => i + 1)
    const peers = numbers.map((node): PeerSetting => ({ node, host: addressOf(node), port: PEER_PORT }))
    this.bootstrap = numbers.map((node) => `${addressOf(node)}:${KAFKA_PORT}`).join(",")
    this.#disks = numbers.map((node) => new MachineDisk(kernel, kernel.stream(`disk ${node}`), kernel.options))
    const { clockDrift, linkBytesPerMs } = kernel.options
    if (linkBytesPerMs > 0) for (const node of numbers) this.network.limit(numbers, node, linkBytesPerMs)
    this.nodes = numbers.map(
      (node) =>
        new ServerNode({
          kernel,
          network: this.network,
          node,
          site,
          peers: count === 1 ? undefined : peers,
          broker,
          disk: new SimulatedDisk(this.#random.uint32()),
          machineDisk: this.disk(node),
          clockRate: 1 + uniform(this.#random, -clockDrift, clockDrift),
          onEnd: (reason) => this.onExit(node, reason),
          onError: (message) => {
            const unsaved = /Cannot save the producer state in \/data\/topics\/([^.]+)\./.exec(message)?.[1]
            if (unsaved !== undefined) this.unsavedProducers.add(unsaved)
            if (this.excuses.some((excuses) => excuses(node, message))) return
            if (this.disk(node).rejected === 0 || CRASH_BY_FULL_DISK.test(message))
              this.complaints.push(`node ${node} logs an error: ${message}`)
          }
        })
    )
  }

  /** Runs `body` with the simulated runtime installed in place of the real one. */
  static simulated<A>(body: () => A): A {
    const before = installRuntime(simulatedRuntime)
    try {
      return body()
    } finally {
      installRuntime(before)
    }
  }

  /** The hosts of all clients created so far. */
  get clientMachines(): ReadonlyArray<number> {
    return Array.from({ length: this.#clients }, (_, i) => FIRST_CLIENT + i)
  }

  node(node: number): ServerNode {
    return this.nodes[node - 1]!
  }

  disk(node: number): MachineDisk {
    return this.#disks[node - 1]!
  }

  /** Whether every node has started and joined. */
  get serves(): boolean {
    return this.nodes.every((node) => node.services !== undefined)
  }

  /** Whether any node has lost its disk, or its most recent writes. */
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
    else if (this.disk(node).rejected === 0) this.unexplained.push(`node ${node} exited unexpectedly: ${reason}`)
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
    return this.clientIn(process)
  }

  clientIn(process: SimProcess): Client {
    return {
      process,
      run: (effect, ended = () => {}) =>
        process.call(() => this.network.run(process, Effect.scoped(effect)).addObserver(ended))
    }
  }
}
