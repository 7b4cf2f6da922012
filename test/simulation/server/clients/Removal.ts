/**
 * An operator that removes one node, live or dead, as `cluster remove-node --fewer-replicas` does, and later adds it
 * again with an empty disk.
 *
 * The operator finishes even after the other clients have stopped. Its requests go over the network, but it reads their
 * progress directly from the controller, because a node that forwards DescribeQuorum first loads a module, which takes
 * real time.
 */

import { setDesiredMembership } from "@chronik-effect/client/admin/MemberAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { Context, Effect } from "effect"
import { exponential, uniform } from "../../kernel/Draw.ts"
import type { Faults } from "../../kernel/Faults.ts"
import type { ServerNode } from "../ServerNode.ts"
import { controllerOf, imageAt, type ServerWiping } from "../ServerWiping.ts"
import type { ClientWorld } from "./ClientWorld.ts"

const LOOK_MS = 50
const TIMEOUT_MS = 1_500
const CONTROLLER_CHANCE = 0.3

const isSo = (look: Effect.Effect<boolean, ClientError>): Effect.Effect<boolean> =>
  Effect.orElseSucceed(look, () => false)

const takesPart = ({ services }: ServerNode, node: number): boolean => {
  const { voters, learners } = Context.get(services!, MetadataLog).quorum().configuration
  return [...voters, ...learners].some((member) => member.node === node)
}

export class Removal {
  /** The condition that the operator is waiting for. Undefined before it starts and after it finishes. */
  awaited: string | undefined
  readonly #world: ClientWorld
  readonly #faults: Faults
  readonly #wiping: ServerWiping
  readonly #broken: (cause: unknown) => void
  readonly #random: Prng

  constructor(world: ClientWorld, faults: Faults, wiping: ServerWiping, broken: (cause: unknown) => void) {
    this.#world = world
    this.#faults = faults
    this.#wiping = wiping
    this.#broken = broken
    this.#random = world.cluster.kernel.stream("removal")
  }

  start(): void {
    const { options, cluster } = this.#world
    if (!options.removesNode || cluster.nodes.length < 2) return
    const look = (): void => {
      if (options.removesDead ? this.#wiping.mayDie() : cluster.serves && !cluster.wiped) this.#begin()
      else this.#faults.later(LOOK_MS, look)
    }
    this.#faults.later(uniform(this.#random, 0, options.safetyMs / 2), look)
  }

  /** Returns a partition that has not regained its replication factor, if any. */
  lacking(): string | undefined {
    const { options, cluster } = this.#world
    if (cluster.leaving === undefined) return undefined
    for (const { name, partitions } of imageAt(cluster.nodes[0]!)!.topics()) {
      const isOwn = name.startsWith("__")
      if (!isOwn && options.reassignEveryMs > 0) continue
      const wanted = isOwn ? Math.min(3, cluster.nodes.length) : options.replicationFactor
      const other = partitions.find(({ replicas }) => replicas.length !== wanted)
      if (other !== undefined) return `${name}/${other.partition} is on ${other.replicas}, not on ${wanted} nodes`
    }
    return undefined
  }

  #begin(): void {
    const { options, cluster } = this.#world
    const any = this.#random.pick(cluster.nodes)
    const node = this.#random.chance(CONTROLLER_CHANCE) ? (controllerOf(cluster) ?? any) : any
    cluster.leaving = node.node
    this.awaited = "the operator has not started"
    if (options.removesDead) {
      this.#faults.note("death", `node ${node.node} fails permanently`)
      cluster.crash(node.node)
      node.retired = true
      this.#wiping.wipe(node.node)
    }
    const work = Effect.flatMap(this.#world.kafka(TIMEOUT_MS), (kafka) =>
      Effect.andThen(this.#remove(kafka, node), this.#takeIn(kafka, node))
    )
    cluster.makeClient().run(work, (exit) => {
      if (exit._tag === "Failure") this.#broken(exit.cause)
      this.awaited = undefined
    })
  }

  #remove(kafka: KafkaClient, machine: ServerNode): Effect.Effect<void> {
    const { node } = machine
    const { removesDead, replicationFactor } = this.#world.options
    const isSeen = (holds: (controller: ServerNode) => boolean) =>
      Effect.sync(() => {
        const controller = controllerOf(this.#world.cluster)
        return controller !== undefined && holds(controller)
      })
    const isFenced = isSeen((at) => imageAt(at)!.brokers.get(node)?.fenced === true)
    const hasLeft = isSeen((at) => !imageAt(at)!.brokers.has(node) && !takesPart(at, node))
    return Effect.gen({ self: this }, function* () {
      // While the node still counts as alive it would get a replacement, which would leave the survivor of two replicas
      // with an unconfirmed set.
      if (removesDead && replicationFactor === 2) yield* this.#until(`node ${node} still counts as alive`, isFenced)
      this.#world.say(() => `operator: remove node ${node}`)
      // A request whose response was lost may have been carried out completely.
      const ordered = Effect.catch(Effect.as(setDesiredMembership(kafka, node, "leaving"), true), () => hasLeft)
      yield* this.#until(`the removal of node ${node} is not accepted`, ordered)
      yield* this.#until(`node ${node} does not leave`, hasLeft)
      yield* this.#until(
        `node ${node} has left but does not exit`,
        Effect.sync(() => machine.retired)
      )
      this.#world.say(() => `operator: node ${node} has left`)
      this.#world.cover(`operator.a node is ${removesDead ? "given up" : "drained"}`)
      if (!removesDead) this.#wiping.wipe(node)
    })
  }

  #takeIn(kafka: KafkaClient, machine: ServerNode): Effect.Effect<void> {
    const { node } = machine
    const started = this.#atMachines(() => {
      machine.retired = false
      machine.start()
    })
    return Effect.gen({ self: this }, function* () {
      yield* Effect.sleep(exponential(this.#random, this.#world.options.downMs / 2))
      this.#world.say(() => `operator: add node ${node}`)
      yield* this.#until(`node ${node} cannot be added`, Effect.as(setDesiredMembership(kafka, node, "member"), true))
      yield* started
      yield* this.#until(
        `node ${node} does not join`,
        Effect.sync(() => machine.services !== undefined)
      )
      this.#world.cover("operator.a node is taken in again")
    })
  }

  #until(awaited: string, look: Effect.Effect<boolean, ClientError>): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* () {
      this.awaited = awaited
      while (!(yield* isSo(look))) yield* Effect.sleep(LOOK_MS)
    })
  }

  /** Runs `act` in its own event, because one process must not run inside another. */
  #atMachines(act: () => void): Effect.Effect<void> {
    return Effect.suspend(() => {
      this.#world.cluster.kernel.after(0, "operator", act)
      return Effect.sleep(1)
    })
  }
}
