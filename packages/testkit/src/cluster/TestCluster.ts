/**
 * A test cluster: real cluster nodes under one harness. Its methods change the topology at once. `settled` waits until
 * the nodes have reacted.
 */

import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import type { CallAdmin } from "@chronik-effect/server/config/StartReport.ts"
import { afterCallback } from "@chronik-effect/server/io/process/EventLoopTick.ts"
import type { Harness } from "../harness/Harness.ts"
import { noResponses } from "../harness/TestNode.ts"
import { LIMIT_MS } from "../harness/WaitLimit.ts"
import { catchUpWithClock } from "../operations/ClockAdvance.ts"
import { type Wait, waitFor } from "../operations/Wait.ts"
import { ClusterClient } from "./ClusterClient.ts"
import { ClusterNode } from "./ClusterNode.ts"
import { ClusterTime } from "./ClusterTime.ts"
import { unhealthy, unsettled } from "./Conditions.ts"
import { peerAddressOf } from "./PeerNetwork.ts"
import { Topology } from "./Topology.ts"

const REPLICAS_MAX = 3

const majorityOf = (count: number): number => Math.floor(count / 2) + 1

/** The broker configs of a test cluster, unless the test sets them. */
const clusterDefaults = (nodes: number): ReadonlyArray<readonly [string, string]> => {
  const replicas = Math.min(nodes, REPLICAS_MAX)
  return Object.entries({
    "default.replication.factor": replicas,
    "min.insync.replicas": majorityOf(replicas),
    // Groups and transactions survive the loss of any minority.
    "offsets.topic.replication.factor": nodes,
    "transaction.state.log.replication.factor": nodes,
    "transaction.state.log.min.isr": majorityOf(nodes),
    "offsets.topic.num.partitions": nodes,
    "transaction.state.log.num.partitions": nodes,
    "broker.heartbeat.interval.ms": 40,
    "broker.session.timeout.ms": 400,
    // A leader stays where the test saw it.
    "auto.leader.rebalance.enable": false
  }).map(([name, value]) => [name, String(value)])
}

export class TestCluster {
  readonly harness: Harness
  readonly topology: Topology
  /** The error of each node's latest restart, if it failed. */
  readonly #startErrors = new Map<number, unknown>()
  /** The latest restart of each node. A kill removes it, so that it does not go on to start the node. */
  readonly #restarts = new Map<number, object>()
  /** Whether the clock advanced while a node or a leader was missing. */
  #hasMissedTime = false
  #waits = 0
  #isProgressDue = false

  /** `values` are the settings of node 1. The other nodes choose free ports for the admin API and the schema registry. */
  constructor(harness: Harness, count: number, values: NodeConfigValues) {
    const topology = new Topology(count)
    this.harness = harness
    this.topology = topology
    const parts = { harness, topology, time: new ClusterTime(), onProgress: () => this.#onProgress() }
    const broker = new Map([...clusterDefaults(count), ...values.broker])
    const shared = { ...values, broker, peers: topology.ids.map(peerAddressOf), clusterSecret: runtime.randomBytes(32) }
    for (const nodeId of topology.ids) {
      const admin = nodeId > 1 && typeof values.admin === "object" ? { ...values.admin, port: 0 } : values.admin
      const own =
        nodeId > 1 && broker.has("schema.registry.port") ? new Map(broker).set("schema.registry.port", "0") : broker
      new ClusterNode(parts, { ...shared, broker: own, nodeId, admin, peerHost: peerAddressOf(nodeId).host })
    }
    harness.clusterClient = new ClusterClient(harness, topology).call
    topology.onChange(() => harness.changed())
    harness.onReset(() => {
      topology.sides = []
      this.#hasMissedTime = false
      this.#restarts.clear()
      this.#startErrors.clear()
    })
    harness.clock.prepare = async (timeoutMs) => {
      await this.settled(timeoutMs)
      this.#hasMissedTime = unhealthy(topology) !== undefined
    }
    harness.onSeed(() => this.settled(LIMIT_MS))
  }

  kill(id: number): Promise<void> {
    this.#restarts.delete(id)
    this.#startErrors.delete(id)
    const freed = this.topology.node(id).crash()
    this.topology.changed()
    return freed
  }

  /** Resolves when the node has begun to start. Without a majority, the start itself cannot finish. */
  async restart(id: number, crash: boolean): Promise<void> {
    const node = this.topology.node(id)
    const isGraceful = !crash && node.state === "running"
    const stopping = isGraceful ? node.leave() : this.kill(id)
    const restart = {}
    this.#restarts.set(id, restart)
    const isCurrent = () => this.#restarts.get(id) === restart
    await stopping
    if (isGraceful && isCurrent()) await node.shutDown()
    this.harness.checkOpen()
    if (!isCurrent()) return
    node.start().catch((error: unknown) => {
      if (isCurrent()) this.#startErrors.set(id, error)
      this.topology.changed()
    })
    this.topology.changed()
  }

  pause(id: number): void {
    const node = this.topology.node(id)
    if (node.state === "down")
      throw new Error(`Cannot pause node ${id}, because it is down. Call restart(${id}) first.`)
    node.pause()
    this.topology.changed()
  }

  resume(id: number): void {
    const node = this.topology.node(id)
    if (node.state === "down") throw new Error(`Cannot resume node ${id}, because it is down. Call restart(${id}).`)
    node.resume()
    this.topology.changed()
  }

  /** Replaces the current network partition. Without sides, all nodes reach each other. */
  partition(sides: ReadonlyArray<ReadonlyArray<number>>): void {
    this.topology.sides = sides
    this.topology.changed()
  }

  /** Makes an admin call at a node that serves or is about to. Without one, the call gets no response and fails. */
  readonly callAdmin: CallAdmin = async (request) => {
    await this.harness.afterRestarts()
    const { nodes } = this.topology
    const node = nodes.find(({ isServing }) => isServing) ?? nodes.find(({ willServe }) => willServe)
    return node?.callAdmin(request) ?? noResponses()
  }

  settled(timeoutMs: number | undefined): Promise<void> {
    return this.#until("the cluster to settle", timeoutMs, unsettled)
  }

  healthy(timeoutMs: number | undefined): Promise<void> {
    return this.#until("the cluster to be healthy", timeoutMs, unhealthy)
  }

  /** Like `waitFor`, but also checks after each step of the nodes' controllers. */
  async waitFor<A>(wait: Wait<A>): Promise<A> {
    this.#waits++
    try {
      return await waitFor(this.harness, wait)
    } finally {
      this.#waits--
    }
  }

  async #until(
    what: string,
    timeoutMs: number | undefined,
    missing: (of: Topology) => string | undefined
  ): Promise<void> {
    await this.waitFor({
      what,
      timeoutMs,
      check: () => {
        for (const [id, error] of this.#startErrors) {
          this.#startErrors.delete(id)
          throw error
        }
        const saw = missing(this.topology)
        return saw === undefined ? { value: undefined } : { saw }
      }
    })
    if (!this.#hasMissedTime) return
    this.#hasMissedTime = unhealthy(this.topology) !== undefined
    await catchUpWithClock(this.harness, timeoutMs)
  }

  /** Heartbeats are progress too, so it is reported only while a wait needs it. */
  #onProgress(): void {
    if (this.#waits === 0 || this.#isProgressDue) return
    this.#isProgressDue = true
    afterCallback(() => {
      this.#isProgressDue = false
      this.harness.changed()
    })
  }
}
