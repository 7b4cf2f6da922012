/**
 * Checks the invariant "a partition with a healthy majority becomes writable in bounded time".
 *
 * A fault that leaves a node or a replica unhealthy declares it here. After all other faults have healed, a client
 * writes with acks=all to each partition that has enough healthy replicas. Only then do the unhealthy ones recover.
 */

import { produceLane } from "@chronik-effect/client/produce/Produce.ts"
import type { MetadataImage, PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { countedReplicas, majorityOf } from "@chronik-effect/core/metadata/Replicas.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Cause, Context, Effect, Schedule } from "effect"
import { atLeader } from "../../support/OnePartition.ts"
import { Violation } from "../check/Checker.ts"
import { type ClientWorld, nameOf, type Place } from "./clients/ClientWorld.ts"
import type { ServerNode } from "./ServerNode.ts"
import { imageAt } from "./ServerWiping.ts"

export interface Unhealthy {
  readonly node: number
  /** The only affected replica. If absent, the whole node is unhealthy, including its vote in the metadata log. */
  readonly place?: Place
  /** How long the node may take to notice. It is added to the bound. */
  readonly detectMs?: number
  /** True while more writes are needed to make the node notice. */
  readonly isLatent?: () => boolean
  /** Ends the fault. Omit it if the cluster has to heal by itself. */
  readonly cure?: () => void
}

const WRITABLE_MS = 5_000
const CHECK_MS = 50
const REQUEST_MS = 500
/** Per partition. Together the probes exceed the space that a simulated log has preallocated. */
const PROBES_MAX = 24
const PROBE_BYTES = 30_000

interface Probe {
  readonly place: Place
  left: number
  deadlineMs: number
}

export const diskProblemAt = ({ services }: ServerNode) => services && Context.get(services, Wal).problem()

/** A failed fsync can leave a replica failed without a declaration. */
const hasFailed = ({ services }: ServerNode, place: Place): boolean =>
  services !== undefined &&
  Context.get(services, NodeHealth).all.some(
    ({ topic, partition }) => topic === place.topic && partition === place.partition
  )

export class HealthyMajority {
  readonly #sick = new Set<Unhealthy>()

  /** Declares a fault, and returns a function that ends it early. */
  declare(sick: Unhealthy): () => void {
    this.#sick.add(sick)
    return () => {
      if (this.#sick.delete(sick)) sick.cure?.()
    }
  }

  cureAll(): void {
    for (const { cure } of this.#sick) cure?.()
    this.#sick.clear()
  }

  /** Checks the invariant. `graceMs` is added to the bound, and `run` advances time. */
  check(world: ClientWorld, graceMs: number, run: (untilMs: number) => void): void {
    if (this.#sick.size === 0) return
    const { cluster } = world
    const { kernel } = cluster
    const boundMs = WRITABLE_MS + graceMs + Math.max(...[...this.#sick].map(({ detectMs = 0 }) => detectMs))
    const probes = world.places.map((place) => ({ place, left: PROBES_MAX, deadlineMs: kernel.nowMs() + boundMs }))
    let broken: unknown
    const clients = probes.map((probe) => {
      const client = cluster.makeClient()
      client.run(this.#write(world, probe, boundMs), (exit) => {
        if (exit._tag === "Failure") broken = Cause.squash(exit.cause)
      })
      return client
    })
    const fail = (what: string): never => {
      const nodes = [...this.#sick].map(({ node }) => node)
      throw new Violation("healthy-majority", `${what} after ${boundMs} ms, although only node ${nodes} is unhealthy`)
    }
    for (let open = probes; open.length > 0;) {
      run(kernel.nowMs() + CHECK_MS)
      if (broken !== undefined) throw broken
      open = open.filter(({ place, left }) => left > 0 && this.#hasHealthyMajority(world, place))
      const late = open.find(({ deadlineMs }) => kernel.nowMs() > deadlineMs)
      if (late !== undefined) fail(`${nameOf(late.place)} accepts no records`)
    }
    for (const { process } of clients) {
      cluster.network.died(process, true)
      process.die()
    }
    const deadlineMs = kernel.nowMs() + boundMs
    for (let held = this.#heldBySick(world); held !== undefined; held = this.#heldBySick(world)) {
      if (kernel.nowMs() > deadlineMs) fail(held)
      run(kernel.nowMs() + CHECK_MS)
    }
  }

  #write(world: ClientWorld, probe: Probe, boundMs: number) {
    const { place } = probe
    const isLatent = () => [...this.#sick].some((sick) => sick.isLatent?.() === true)
    let count = 0
    const writeAll = Effect.gen(function* () {
      const kafka = yield* world.kafka(REQUEST_MS)
      const { topicId } = yield* kafka.placement(place.topic)
      const leader = yield* atLeader(kafka, place.topic, place.partition, Effect.succeed)
      const lane = yield* produceLane(leader, { ...place, topicId }, -1, REQUEST_MS)
      while (probe.left > 0) {
        const wasLatent = isLatent()
        const ids = [`probe-${nameOf(place)}-${count++}`]
        const value = new TextEncoder().encode(`${ids[0]} ${"x".repeat(wasLatent ? PROBE_BYTES : 0)}`)
        world.records.send(nameOf(place), ids)
        const { baseOffset } = yield* lane.produce(buildBatch([{ value }]))
        world.records.acknowledge(nameOf(place), baseOffset, ids)
        if (!wasLatent) world.cover("client.written beside a sick node")
        probe.left = wasLatent ? probe.left - 1 : 0
        probe.deadlineMs = world.cluster.kernel.nowMs() + boundMs
      }
    })
    // Each new client starts at another broker.
    return Effect.scoped(writeAll).pipe(
      Effect.tapError(({ message }) => Effect.sync(() => world.say(() => `probe of ${nameOf(place)}: ${message}`))),
      Effect.retry(Schedule.spaced(CHECK_MS))
    )
  }

  /**
   * Returns a partition that a node with a known disk problem still leads or is in sync for. This also covers the
   * internal topics, which cannot be probed with Produce.
   */
  #heldBySick(world: ClientWorld): string | undefined {
    const image = this.#newest(world)?.image
    for (const { node, place } of this.#sick) {
      if (place !== undefined || diskProblemAt(world.cluster.node(node)) === undefined) continue
      for (const { name: topic, partitions } of image?.topics() ?? []) {
        for (const { partition, leader, isr } of partitions) {
          if (leader !== node && !isr.includes(node)) continue
          if (this.#hasHealthyMajority(world, { topic, partition }))
            return `${topic}/${partition} still depends on node ${node}`
        }
      }
    }
    return undefined
  }

  #newest({ cluster }: ClientWorld): { readonly node: ServerNode; readonly image: MetadataImage } | undefined {
    const views = cluster.nodes.flatMap((node) => (node.services === undefined ? [] : { node, image: imageAt(node)! }))
    return views.sort((a, b) => b.image.offset - a.image.offset)[0]
  }

  /**
   * Whether both the metadata voters and the partition's replicas have a healthy majority. While no node is ready,
   * nodes are counted instead.
   */
  #hasHealthyMajority(world: ClientWorld, place: Place): boolean {
    const { cluster, options } = world
    const isSick = (node: number, of?: Place) =>
      [...this.#sick].some((sick) => sick.node === node && (!sick.place || (of && nameOf(sick.place) === nameOf(of))))
    const newest = this.#newest(world)
    if (newest === undefined) return options.voters >= 3 && !cluster.wiped && cluster.leaving === undefined
    const { image } = newest
    const isThere = ({ node, directoryId }: { readonly node: number; readonly directoryId: string }): boolean => {
      const { retired, wipes, services } = cluster.node(node)
      return (
        !retired && (wipes === 0 || (services !== undefined && image.brokers.get(node)?.directoryId === directoryId))
      )
    }
    const { voters } = Context.get(newest.node.services!, MetadataLog).quorum().configuration
    if (voters.filter((voter) => isThere(voter) && !isSick(voter.node)).length < majorityOf(voters.length)) return false
    const partition: PartitionImage | undefined = image.topic(place.topic)?.partitions[place.partition]
    if (partition === undefined) return false
    const counted = countedReplicas(partition)
    const healthy = counted.filter(
      (replica) => isThere(replica) && !isSick(replica.node, place) && !hasFailed(cluster.node(replica.node), place)
    ).length
    const minInSync = Math.min(options.minInSync, Math.max(partition.replicas.length, partition.target.length))
    return healthy >= Math.max(majorityOf(counted.length), minInSync)
  }
}
