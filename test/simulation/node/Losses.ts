/**
 * Permanent replica losses while replica sets change: a disk lost during a reassignment, and a node, live or dead, that
 * an operator removes and later adds again with an empty disk. Each happens at most once per run. The `QuorumOperator` repairs
 * the metadata quorum.
 *
 * A removal runs to completion even after the faults have healed.
 */

import type { Prng } from "../../../packages/core/src/base/Prng.ts"
import {
  type DesiredMembership,
  desiredMembershipOf,
  membershipCommand
} from "../../../packages/core/src/metadata/DesiredMembership.ts"
import type { MetadataImage, PartitionImage } from "../../../packages/core/src/metadata/MetadataImage.ts"
import { exponential, uniform } from "../kernel/Draw.ts"
import type { Faults } from "../kernel/Faults.ts"
import type { Kernel } from "../kernel/Kernel.ts"
import { hasLaggingMove, LaggingMove } from "../kernel/LaggingMove.ts"
import { dataTopics } from "../workload/Workload.ts"
import type { SimNode } from "./SimNode.ts"
import { votersSpare } from "./Wiping.ts"

/** The mean interval between checks, short enough to hit each step of a reassignment. */
const LOOK_MS = 10
const ORDER_AGAIN_MS = 200
const CONTROLLER_CHANCE = 0.3

/** Yields the condition that it is waiting for, and is resumed at the next check. */
type Steps = Generator<string, void>

const partitionsOf = (image: MetadataImage): ReadonlyArray<PartitionImage> =>
  [...image.topics()].flatMap(({ partitions }) => partitions)

export class Losses {
  /** The condition that the operator is waiting for. Undefined before and after a removal. */
  awaited: string | undefined
  /** The node that must not be started. */
  retired: number | undefined
  readonly #kernel: Kernel
  readonly #nodes: ReadonlyArray<SimNode>
  readonly #faults: Faults

  constructor(kernel: Kernel, nodes: ReadonlyArray<SimNode>, faults: Faults) {
    this.#kernel = kernel
    this.#nodes = nodes
    this.#faults = faults
  }

  /** Whether this run has one of these losses, in which case no other disk may be lost. */
  get acts(): boolean {
    return this.#removes || this.#wipes || hasLaggingMove(this.#kernel.options)
  }

  /** An operator who removes members does not know immediately which disks are lost. */
  get #votersAllow(): boolean {
    const { voters, membershipEveryMs } = this.#kernel.options
    return voters >= 3 && membershipEveryMs === 0
  }

  /** Whether each replica set keeps a second disk, however the administrator reassigns it. */
  get #replicasAllow(): boolean {
    const { replicationFactor, reassignEveryMs } = this.#kernel.options
    return replicationFactor >= (reassignEveryMs > 0 ? 3 : 2)
  }

  get #removes(): boolean {
    const { removesNode, removesDead } = this.#kernel.options
    return removesNode && this.#votersAllow && (!removesDead || this.#replicasAllow)
  }

  get #wipes(): boolean {
    const { wipesInMove, removesDead, reassignEveryMs } = this.#kernel.options
    const moves = this.#removes ? !removesDead : reassignEveryMs > 0
    return wipesInMove && moves && this.#votersAllow && this.#replicasAllow
  }

  start(): void {
    new LaggingMove(this.#kernel, this.#faults, {
      topic: dataTopics(this.#kernel.options)[0]!,
      image: () => this.#controller?.image,
      reassign: ({ topicId }, partition, target) =>
        this.#controller?.request(
          { _tag: "Operator", order: { _tag: "Reassign", topicId, partition, target } },
          () => {}
        ),
      votersSpare: (node) => votersSpare(this.#nodes, node),
      wipe: (node, downMs) => this.#wipeFor(this.#nodes[node - 1]!, downMs)
    }).start()
    if (this.#wipes) this.#atSomeTime("fault wipeInMove", (random) => this.#wipeInMove(random))
    if (this.#removes) this.#atSomeTime("removal", (random) => this.#beginRemoval(random))
  }

  /** Tries from a random time on, until `done` returns true or the faults heal. */
  #atSomeTime(stream: string, done: (random: Prng) => boolean): void {
    const random = this.#kernel.stream(stream)
    const look = (): void => {
      if (!done(random)) this.#faults.later(exponential(random, LOOK_MS), look)
    }
    this.#faults.later(uniform(random, 0, this.#kernel.options.safetyMs * 0.7), look)
  }

  get #controller(): SimNode | undefined {
    const leaders = this.#nodes.filter((node) => node.raft?.role === "leader")
    return leaders.sort((a, b) => b.raft!.term - a.raft!.term)[0]
  }

  #wipe(node: SimNode): void {
    if (node.up) node.crash()
    node.wipe()
  }

  #wipeInMove(random: Prng): boolean {
    const controller = this.#controller
    if (controller === undefined || this.retired !== undefined) return false
    const moving = partitionsOf(controller.image).filter(({ target }) => target.length > 0)
    if (moving.length === 0) return false
    const { replicas, target, adding, leader } = random.pick(moving)
    const among = [...replicas, ...target, ...adding, leader, controller.node].filter((node) => node > 0)
    const node = this.#nodes[random.pick(among) - 1]!
    if (!votersSpare(this.#nodes, node.node)) return false
    this.#faults.note("wipeInMove", `wipe node ${node.node} while replicas move`)
    this.#wipeFor(node, exponential(random, this.#kernel.options.downMs))
    return true
  }

  #wipeFor(node: SimNode, downMs: number): void {
    this.#wipe(node)
    this.#faults.lasts(downMs, () => {
      if (!node.up && this.retired !== node.node) node.start()
    })
  }

  #beginRemoval(random: Prng): boolean {
    const controller = this.#controller
    if (controller === undefined || controller.image.brokers.size < this.#nodes.length) return false
    const node = random.chance(CONTROLLER_CHANCE) ? controller : random.pick(this.#nodes)
    if (this.#kernel.options.removesDead) {
      if (!votersSpare(this.#nodes, node.node)) return false
      this.#faults.note("death", `node ${node.node} fails permanently`)
      this.#retire(node)
    }
    const steps = this.#removal(node)
    const step = (): void => {
      this.awaited = steps.next().value ?? undefined
      if (this.awaited !== undefined) this.#kernel.after(exponential(random, LOOK_MS), "removal", step)
    }
    step()
    return true
  }

  #retire(node: SimNode): void {
    this.retired = node.node
    this.#wipe(node)
  }

  *#removal(machine: SimNode): Steps {
    const { node } = machine
    yield* this.#order(node, "leaving")
    while (this.#controller?.image.brokers.has(node) !== false || this.#standing(node) !== "gone") {
      // The operator gives up; `Converged` excuses such a partition.
      if (!this.#faults.running && this.#isHeldForEver(node)) break
      yield `node ${node} does not leave`
    }
    const hasLeft = this.#standing(node) === "gone"
    if (hasLeft) this.#kernel.cover(`operator.a node is ${this.retired === node ? "given up" : "drained"}`)
    if (hasLeft && this.retired !== node) {
      while (!votersSpare(this.#nodes, node)) yield `the voters cannot spare node ${node}`
      this.#retire(machine)
    }
    yield* this.#order(node, "member")
    this.retired = undefined
    if (!machine.up) machine.start()
    while (this.#controller?.image.brokers.get(node)?.directoryId !== machine.directoryId) {
      yield `node ${node} does not join`
    }
    this.#kernel.cover("operator.a node is taken in again")
  }

  /** Whether a partition has lost its majority, and so can never be moved off the node. */
  #isHeldForEver(node: number): boolean {
    const image = this.#controller?.image
    if (image === undefined) return false
    return partitionsOf(image).some(({ replicas, directories, adding, target }) => {
      const counted = replicas.filter((one) => !adding.includes(one))
      const intact = counted.filter((one) => this.#nodes[one - 1]!.directoryId === directories[replicas.indexOf(one)])
      return [...replicas, ...target].includes(node) && intact.length * 2 < counted.length && this.#isLate
    })
  }

  /** Whether half of the liveness phase has passed, by which time everything repairable has been repaired. */
  get #isLate(): boolean {
    const { safetyMs, livenessMs } = this.#kernel.options
    return this.#kernel.nowMs() > safetyMs + livenessMs / 2
  }

  #standing(node: number): DesiredMembership | undefined {
    const image = this.#controller?.image
    return image === undefined ? undefined : desiredMembershipOf(image, node)
  }

  *#order(node: number, standing: DesiredMembership): Steps {
    this.#kernel.trace(-1, () => `operator: node ${node} is to be ${standing}`)
    const command = { ...membershipCommand(node, standing), commandId: `operator ${standing}` }
    let done = false
    for (let againMs = 0; !done;) {
      if (this.#kernel.nowMs() >= againMs) {
        againMs = this.#kernel.nowMs() + ORDER_AGAIN_MS
        this.#controller?.request({ _tag: "Propose", command }, (response) => {
          done ||= response._tag === "Propose" && response.error === "NONE"
        })
      }
      yield `node ${node} cannot be made ${standing}`
    }
  }
}
