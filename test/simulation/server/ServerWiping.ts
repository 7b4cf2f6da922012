/**
 * Decides which disk may be lost without breaking a guarantee, and loses one during a reassignment. A run loses at most
 * one disk, and only one that every quorum can spare (rule 18).
 *
 * With `wipesInMove` or a dead node, reassignments target three or more replicas until the controller knows of the
 * loss. `LaggingMove` loses one disk of two.
 */

import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import type { MetadataImage, PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { countedReplicas, majorityOf } from "@chronik-effect/core/metadata/Replicas.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context, Effect } from "effect"
import { exponential, uniform } from "../kernel/Draw.ts"
import type { Faults } from "../kernel/Faults.ts"
import { hasLaggingMove, LaggingMove } from "../kernel/LaggingMove.ts"
import type { Options } from "../kernel/Options.ts"
import type { ClientWorld } from "./clients/ClientWorld.ts"
import type { Client, ServerCluster } from "./ServerCluster.ts"
import type { ServerNode } from "./ServerNode.ts"
import type { ServerRoles } from "./ServerRoles.ts"

/** The mean interval between checks for a reassignment, short enough to hit each of its steps. */
const LOOK_MS = 10
/** The smallest replica set that keeps a majority after losing one member. */
const SPARING = 3

const canSpareOne = (members: number): boolean => members - 1 >= majorityOf(members)

export const imageAt = ({ services }: ServerNode): MetadataImage | undefined =>
  services === undefined ? undefined : Context.get(services, MetadataStore).image()

export const partitionsOf = (image: MetadataImage): ReadonlyArray<PartitionImage> =>
  [...image.topics()].flatMap(({ partitions }) => partitions)

export const controllerOf = ({ nodes }: ServerCluster): ServerNode | undefined =>
  nodes.find(({ services }) => services !== undefined && Context.get(services, MetadataLog).shared?.leads() === true)

const votersAt = ({ services }: ServerNode): number =>
  Context.get(services!, MetadataLog).quorum().configuration.voters.length

/**
 * Whether the run damages files. Only runs that lose no disk do, because both faults together can destroy the last copy
 * of a record.
 */
export const drawsDamage = (options: Options): boolean =>
  options.damageEveryMs > 0 &&
  options.replicationFactor >= SPARING &&
  !(options.wipesInMove || options.removesNode || options.uncleanElections)

/** Returns the lowest number of replicas that an operator may request now. */
export const fewestReplicas = ({ kernel: { options }, nodes }: ServerCluster): number => {
  if (drawsDamage(options)) return SPARING
  if (hasLaggingMove(options)) return 2
  const loses = options.wipesInMove || (options.removesNode && options.removesDead)
  if (!loses || options.replicationFactor < SPARING) return 1
  // A node is ready once its registration is committed.
  return nodes.some(({ wipes, services }) => wipes > 0 && services !== undefined) ? 1 : SPARING
}

export class ServerWiping {
  readonly #cluster: ServerCluster
  readonly #faults: Faults
  readonly #roles: ServerRoles

  constructor(cluster: ServerCluster, faults: Faults, roles: ServerRoles) {
    this.#cluster = cluster
    this.#faults = faults
    this.#roles = roles
  }

  /** Wipes the disk of a node that is down. */
  wipe(node: number): void {
    this.#cluster.node(node).wipe()
    this.#roles.wiped(node)
  }

  /** Whether a disk may be lost in a run without reassignments. */
  mayWipeAtRest(): boolean {
    const { options } = this.#cluster.kernel
    return (
      options.reassignEveryMs === 0 &&
      !options.removesNode &&
      !hasLaggingMove(options) &&
      this.#allSpareOne(() => false)
    )
  }

  /**
   * Whether a node may fail permanently. With two replicas, the survivor is enough as long as the replica set does not
   * change.
   */
  mayDie(): boolean {
    const { replicationFactor, reassignEveryMs } = this.#cluster.kernel.options
    if (replicationFactor >= SPARING) return this.#allSpareOne(() => false)
    // The internal topics are growing to three replicas.
    const isPair = (topic: string) => !topic.startsWith("__")
    return replicationFactor === 2 && reassignEveryMs === 0 && this.#allSpareOne(isPair)
  }

  #allSpareOne(isExcused: (topic: string) => boolean): boolean {
    const { nodes, serves, wiped } = this.#cluster
    if (wiped || !serves || drawsDamage(this.#cluster.kernel.options)) return false
    const spares = (partition: PartitionImage) =>
      canSpareOne(countedReplicas(partition).length) &&
      (partition.target.length === 0 || canSpareOne(partition.target.length))
    return nodes.every(
      (node) =>
        canSpareOne(votersAt(node)) &&
        [...imageAt(node)!.topics()].every(({ name, partitions }) => isExcused(name) || partitions.every(spares))
    )
  }

  startLaggingMove(world: ClientWorld): void {
    const cluster = this.#cluster
    let client: Client | undefined
    new LaggingMove(cluster.kernel, this.#faults, {
      topic: world.places[0]!.topic,
      image: () => {
        const controller = controllerOf(cluster)
        return controller && imageAt(controller)
      },
      reassign: ({ name }, partition, target) => {
        client ??= cluster.makeClient()
        client.run(Effect.flatMap(world.kafka(), (kafka) => reassign(kafka, name, [partition], target)))
      },
      votersSpare: () => cluster.serves && !cluster.wiped && cluster.nodes.every((node) => canSpareOne(votersAt(node))),
      wipe: (node, downMs) => this.#wipeFor(node, downMs)
    }).start()
  }

  /**
   * Starting at a random time, waits for a reassignment, by an operator or for a drained node, and wipes a disk during
   * it.
   */
  start(): void {
    const { kernel, nodes } = this.#cluster
    const { wipesInMove, replicationFactor, removesNode, removesDead, safetyMs, downMs } = kernel.options
    const staying = nodes.length - (removesNode ? 1 : 0)
    if (!wipesInMove || (removesNode && removesDead) || Math.min(replicationFactor, staying) < SPARING) return
    const random = kernel.stream("fault wipeInMove")
    const look = (): void => {
      const controller = controllerOf(this.#cluster)
      const moving = controller && partitionsOf(imageAt(controller)!).filter(({ target }) => target.length > 0)
      if (!moving?.length || !this.#allSpareOne(() => false)) {
        this.#faults.later(exponential(random, LOOK_MS), look)
        return
      }
      const { replicas, target, adding, leader } = random.pick(moving)
      const among = [...replicas, ...target, ...adding, leader, controller!.node].filter((node) => node > 0)
      const node = random.pick(among)
      this.#faults.note("wipeInMove", `wipe node ${node} while replicas move`)
      this.#wipeFor(node, exponential(random, downMs))
    }
    this.#faults.later(uniform(random, 0, safetyMs / 2), look)
  }

  #wipeFor(number: number, downMs: number): void {
    const node = this.#cluster.node(number)
    this.#cluster.crash(number)
    this.wipe(number)
    this.#faults.lasts(downMs, () => {
      if (!node.up) node.start()
    })
  }
}
