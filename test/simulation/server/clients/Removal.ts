/**
 * An operator who removes one node as `cluster remove-node --fewer-replicas` does, a live one or one whose machine has died, and later takes
 * it in again with an empty disk.
 *
 * What he has begun he brings to its end, also when the other clients have stopped. His orders go over the network; how far they have come he
 * sees at the controller itself, since a node that passes DescribeQuorum on loads a module for it, which takes real time.
 */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { ClientError } from "@chronik-effect/server/client/kafka/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/server/client/kafka/KafkaClient.ts"
import { setStanding } from "@chronik-effect/server/client/kafka/MemberAdmin.ts"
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
  /** What the operator waits for; undefined before he begins and when he is done. */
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

  /** At rest: a topic that has not got back the replicas that it had. */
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
    this.awaited = "the operator does not begin"
    if (options.removesDead) {
      this.#faults.note("death", `node ${node.node} dies for good`)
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
      // While it passes for living it would get a successor, and the other of two would be left with a set that nobody has confirmed.
      if (removesDead && replicationFactor === 2) yield* this.#until(`node ${node} passes for living`, isFenced)
      this.#world.say(() => `operator: node ${node} is to leave`)
      // An order whose answer was lost may have been carried out to its end.
      const ordered = Effect.catch(Effect.as(setStanding(kafka, node, "leaving"), true), () => hasLeft)
      yield* this.#until(`node ${node} cannot be told to leave`, ordered)
      yield* this.#until(`node ${node} does not leave`, hasLeft)
      yield* this.#until(
        `node ${node} has left and does not end`,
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
      this.#world.say(() => `operator: node ${node} is to be a member`)
      yield* this.#until(`node ${node} cannot be added`, Effect.as(setStanding(kafka, node, "member"), true))
      yield* started
      yield* this.#until(
        `node ${node} is not taken in`,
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

  /** In an event of its own: no process runs inside another one. */
  #atMachines(act: () => void): Effect.Effect<void> {
    return Effect.suspend(() => {
      this.#world.cluster.kernel.after(0, "operator", act)
      return Effect.sleep(1)
    })
  }
}
