/**
 * The invariant of `cluster status`: "healthy" means that any one node can be stopped.
 *
 * While faults act, an operator polls the status, and every healthy result is compared with what the replicas really hold. After
 * healing, the operator stops a node at the first healthy result, and the remaining nodes must accept writes.
 */

import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type ClusterHealth, clusterHealth } from "@chronik-effect/client/health/ClusterHealth.ts"
import { FOLLOWER_LAG_MS_MAX } from "@chronik-effect/core/node/HealthReport.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Cause, Context, Effect } from "effect"
import { Violation } from "../check/Checker.ts"
import type { ClientWorld } from "./clients/ClientWorld.ts"
import type { Client } from "./ServerCluster.ts"
import type { Services } from "./ServerNode.ts"

const POLL_MS = 200
const TIMEOUT_MS = 1_500
/** The clocks of simulated hosts drift. */
const LAG_MS = FOLLOWER_LAG_MS_MAX * 1.1
const RULE = "healthy-but-fragile"

/** The high watermark of every replica at one moment. A replica that was created again since then is another object. */
interface Sample {
  readonly atMs: number
  readonly committed: ReadonlyMap<Partition, number>
}

/**
 * With this client id, a node responds to DescribeQuorum itself. Forwarding loads a module first, and no promise resolves in virtual time.
 */
export const STATUS_CLIENT_ID = "chronik-quorum"

export const statusClient = (bootstrap: string, timeoutMs: number) =>
  makeKafkaClient({ bootstrap, timeoutMs, waitForBroker: true, clientId: STATUS_CLIENT_ID })

const keyOf = ({ topicId, partition }: Partition): string => `${topicId}/${partition}`

/** Reads the node's clock, so it must run in the node's process. */
const acceptsWrites = (replica: Partition): boolean =>
  replica.leads && replica.isEpochCommitted && !replica.lacksReplicas && replica.highWatermark === replica.logEndOffset

export class StatusWatch {
  readonly #world: ClientWorld
  readonly #samples: Array<Sample> = []
  #client: Client | undefined
  #last: { readonly askedMs: number; readonly health: ClusterHealth } | undefined

  constructor(world: ClientWorld) {
    this.#world = world
  }

  start(broken: (cause: unknown) => void): void {
    const { cluster, options } = this.#world
    if (!options.pollsStatus) return
    const poll = Effect.gen({ self: this }, function* () {
      const kafka = yield* statusClient(cluster.bootstrap, TIMEOUT_MS)
      for (;;) {
        const sample = this.#sample()
        const found = yield* Effect.result(clusterHealth(kafka))
        if (found._tag === "Failure") this.#world.say(() => `the status cannot be read: ${found.failure.message}`)
        else this.#last = { askedMs: sample.atMs, health: found.success }
        if (found._tag === "Success" && found.success.healthy) this.#check(sample, found.success)
        yield* Effect.sleep(POLL_MS)
      }
    })
    this.#client = cluster.makeClient()
    this.#client.run(poll, (exit) => broken(exit._tag === "Failure" ? exit.cause : Cause.empty))
  }

  /**
   * Stops one node at the first healthy status. `until` advances time while its argument returns a reason, and fails
   * after a deadline.
   */
  stopOneNode(until: (missing: () => string | undefined) => void): void {
    const { cluster } = this.#world
    if (this.#client === undefined) return
    const healedMs = cluster.kernel.nowMs()
    until(() => {
      if (this.#last === undefined || this.#last.askedMs < healedMs) return "the status cannot be read"
      const { healthy, problems, trouble } = this.#last.health
      // Only an operator clears a conflict.
      const isConflict = problems.some(({ kind }) => kind === "records-conflict")
      return healthy || isConflict ? undefined : `the status is not healthy: ${JSON.stringify({ problems, trouble })}`
    })
    cluster.network.died(this.#client.process, true)
    this.#client.process.die()
    const { healthy, nodes } = this.#last!.health
    if (!healthy || nodes.length < 3) return
    const { node } = nodes[cluster.kernel.stream("status").between(0, nodes.length - 1)]!
    this.#world.say(() => `the status is healthy, so node ${node} is stopped`)
    this.#world.cover("operator.a node is stopped on a healthy status")
    cluster.node(node).crash("killed")
    until(() => {
      const missing = this.#unwritable()
      return missing && `the status was healthy, node ${node} was stopped, and ${missing}`
    })
    cluster.node(node).start()
  }

  get #serving(): ReadonlyArray<Context.Context<Services>> {
    return this.#world.cluster.nodes.flatMap(({ services }) => services ?? [])
  }

  #sample(): Sample {
    const replicas = this.#serving.flatMap((services) => [...Context.get(services, Partitions).all()])
    const committed = new Map(replicas.map((replica) => [replica, replica.highWatermark]))
    const sample = { atMs: this.#world.cluster.kernel.nowMs(), committed }
    this.#samples.push(sample)
    return sample
  }

  #check(asked: Sample, { partitions }: ClusterHealth): void {
    const { cluster, options } = this.#world
    this.#world.cover("operator.the status is healthy")
    const old = this.#samples.findLast(({ atMs }) => atMs <= asked.atMs - LAG_MS)
    if (old === undefined || options.uncleanElections) return
    const due = new Map<string, number>()
    for (const [replica, offset] of old.committed)
      due.set(keyOf(replica), Math.max(offset, due.get(keyOf(replica)) ?? 0))
    for (const { topic, partition, replicas } of partitions) {
      for (const node of replicas) {
        const { services } = cluster.node(node)
        const replica = services && Context.get(services, Partitions).find(topic, partition)
        // A fault or a reassignment may have replaced the replica while the status was being read.
        if (replica === undefined || !asked.committed.has(replica)) continue
        const offset = due.get(keyOf(replica)) ?? 0
        if (replica.logEndOffset >= offset) continue
        const what = `node ${node} has ${topic}/${partition} up to ${replica.logEndOffset}`
        throw new Violation(RULE, `${what}, but ${offset} was committed at ${old.atMs} ms`)
      }
    }
  }

  /** The first partition that should accept writes with one node down, and does not. */
  #unwritable(): string | undefined {
    const controller = this.#serving.find((services) => Context.get(services, MetadataLog).shared?.leads())
    if (controller === undefined) return "there is no controller"
    const available = this.#world.cluster.nodes.filter(
      ({ services }) => services !== undefined && !Context.get(services, NodeHealth).isUnavailable
    )
    for (const { name, partitions } of Context.get(controller, MetadataStore).image().topics()) {
      for (const { partition, replicas, target } of partitions) {
        if (replicas.length < 3 || target.length > 0) continue
        const held = available.flatMap(({ services, process }) => {
          const replica = Context.get(services!, Partitions).find(name, partition)
          return replica === undefined ? [] : [{ replica, accepts: process!.call(() => acceptsWrites(replica)) }]
        })
        if (held.some(({ replica }) => replica.settings.minInsyncReplicas >= replicas.length)) continue
        if (!held.some(({ accepts }) => accepts)) return `${name}/${partition} accepts no writes`
      }
    }
    return undefined
  }
}
