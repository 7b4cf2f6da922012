/**
 * A scenario: a few scripted steps on the real server layers, without random faults. It reproduces what a seed once
 * found, or what seeds are too unlikely to hit. It throws a `Violation` on failure, so that tests and mutations can
 * both use it.
 */

import { connect } from "@chronik-effect/client/connection/Connection.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Cause, Context, Effect, Exit, type Scope } from "effect"
import { Violation } from "../../check/Checker.ts"
import { drawOptions } from "../../kernel/DrawOptions.ts"
import { Kernel } from "../../kernel/Kernel.ts"
import { overrideOptions } from "../../kernel/Options.ts"
import type { Trace } from "../../kernel/Trace.ts"
import { brokerOf, type Client, ServerCluster } from "../ServerCluster.ts"
import { KAFKA_PORT, type ServerNode } from "../ServerNode.ts"
import { takeRan } from "../SimProcess.ts"
import { addressOf } from "../SimTcpNetwork.ts"

const EVENTS_MAX = 400_000
const STEP_MS = 10_000
const TIMEOUT_MS = 5_000
/** No randomness beyond the smallest delays. */
const CALM = [
  "slowFsyncMs=0",
  "linkBytesPerMs=0",
  "loadBatchesMin=8",
  "tailChance=0",
  "lossChance=0",
  "fsyncTailChance=0",
  "delayMs=0.5",
  "jitterMs=0.1",
  "fsyncMs=0.5"
]

/** An effect that a client has started. */
export interface Begun<A, E> {
  readonly exit: Exit.Exit<A, E> | undefined
}

export class Scene {
  readonly kernel: Kernel
  readonly cluster: ServerCluster

  /** `sets` overrides the calm options. An existing cluster keeps its own. */
  constructor(
    nodes: number | ServerCluster,
    trace?: Trace,
    sets: ReadonlyArray<string> = [],
    broker: Play["broker"] = {}
  ) {
    if (nodes instanceof ServerCluster) {
      this.kernel = nodes.kernel
      this.cluster = nodes
      return
    }
    const found = overrideOptions(drawOptions(1), [...CALM, ...sets])
    if ("problem" in found) throw new Error(found.problem)
    this.kernel = new Kernel(1, found.options, trace)
    const configs = new Map([...brokerOf(found.options, nodes), ...Object.entries(broker)])
    this.cluster = new ServerCluster(this.kernel, nodes, configs)
  }

  /** Starts all nodes and waits until they are ready. */
  begin(): void {
    this.cluster.start()
    this.until("all nodes are ready", () => this.cluster.serves)
  }

  readonly must = (what: string, holds: boolean): void => {
    if (!holds) throw new Violation("scene", `at ${this.kernel.nowMs().toFixed(3)} ms: ${what}`)
  }

  readonly until = (what: string, holds: () => boolean, forMs = STEP_MS): void => {
    if (holds()) return
    const end = this.kernel.run(this.kernel.nowMs() + forMs, EVENTS_MAX, () => (holds() ? "stop" : undefined))
    this.must(`${what}, within ${forMs} ms`, end === "stopped")
  }

  pass(ms: number): void {
    this.kernel.run(this.kernel.nowMs() + ms, EVENTS_MAX, () => undefined)
  }

  /** Starts an effect in a new client process, or in an existing one. */
  start<A, E>(effect: Effect.Effect<A, E, Scope.Scope>, client: Client = this.cluster.makeClient()): Begun<A, E> {
    const begun: { exit: Exit.Exit<A, E> | undefined } = { exit: undefined }
    client.run(effect, (exit) => {
      begun.exit = exit
    })
    return begun
  }

  ended<A, E>(what: string, begun: Begun<A, E>): Exit.Exit<A, E> {
    this.until(`${what} completes`, () => begun.exit !== undefined)
    return begun.exit!
  }

  /** Runs an effect that must succeed in a new client, and returns its result. */
  finish<A, E>(what: string, effect: Effect.Effect<A, E, Scope.Scope>): A {
    const exit = this.ended(what, this.start(effect))
    if (Exit.isSuccess(exit)) return exit.value
    throw new Violation("scene", `${what} fails: ${Cause.squash(exit.cause)}`)
  }

  /** Like `finish`, with a Kafka client for the whole cluster. */
  ask<A, E>(what: string, call: (kafka: KafkaClient) => Effect.Effect<A, E, Scope.Scope>): A {
    return this.finish(what, Effect.flatMap(this.kafka, call))
  }

  get kafka() {
    return makeKafkaClient({ bootstrap: this.cluster.bootstrap, waitForBroker: true, timeoutMs: TIMEOUT_MS })
  }

  /** Connects to this specific node, regardless of the metadata. */
  connection(node: number) {
    return connect({ host: addressOf(node), port: KAFKA_PORT, clientId: "scene", timeoutMs: TIMEOUT_MS })
  }

  partition(node: number, topic: string, partition = 0): Partition | undefined {
    const { services } = this.cluster.node(node)
    return services === undefined ? undefined : Context.get(services, Partitions).find(topic, partition)
  }

  /** Waits for a leader that has committed its epoch, and returns its node id. */
  leaderOf(topic: string, partition = 0, but = -1): number {
    const leads = ({ node, paused }: ServerNode) => {
      const held = node === but || paused ? undefined : this.partition(node, topic, partition)
      return held?.leads === true && held.isEpochCommitted
    }
    this.until(`${topic}/${partition} has a leader`, () => this.cluster.nodes.some(leads))
    return this.cluster.nodes.find(leads)!.node
  }

  get controller(): number {
    const leads = ({ services }: ServerNode) =>
      services !== undefined && Context.get(services, MetadataLog).shared?.leads() === true
    this.until("there is a controller", () => this.cluster.nodes.some(leads))
    return this.cluster.nodes.find(leads)!.node
  }

  othersThan(one: number): ReadonlyArray<number> {
    return this.cluster.nodes.map(({ node }) => node).filter((node) => node !== one)
  }

  /** Partitions `node` from `others` in both directions, or heals the partition. */
  part(node: number, others: ReadonlyArray<number>, parted = true): void {
    const { network } = this.cluster
    for (const other of others) {
      for (const [from, to] of [
        [node, other],
        [other, node]
      ] as const) {
        if (parted) network.cut(from, to)
        else network.mend(from, to)
      }
    }
  }
}

export interface Play {
  /** The property that must hold, as a sentence. */
  readonly name: string
  readonly nodes: number
  readonly sets?: ReadonlyArray<string>
  /** Configs of every node. */
  readonly broker?: Readonly<Record<string, string>>
  /** Whether `play` calls `begin` itself. */
  readonly startsNodes?: boolean
  readonly play: (scene: Scene) => void
}

export const playScene = ({ nodes, sets, broker, startsNodes, play }: Play, trace?: Trace): Scene =>
  ServerCluster.simulated(() => {
    // No scenario reads this list, which would keep the clusters of all earlier ones in memory.
    takeRan()
    const scene = new Scene(nodes, trace, sets, broker)
    if (!startsNodes) scene.begin()
    play(scene)
    // A node may recover from a failed assertion, which would hide the bug from the scene.
    for (const { errors } of scene.cluster.nodes) {
      // A planted exception leaves half-changed state behind, so assertions may fail after it.
      const first = errors.find((line) => /AssertionError|Error: planted/.test(line)) ?? ""
      scene.must(`no assertion fails: ${first}`, !first.includes("AssertionError"))
    }
    return scene
  })
