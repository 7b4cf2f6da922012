/**
 * The simulated operator that replaces lost disks in the metadata quorum: it removes the old member, adds the new one
 * as a learner, and promotes it once it has caught up (rule 18). The controller repairs the partitions.
 *
 * During the safety phase it handles only wiped nodes. After healing it adds every node, so that all can converge.
 */
import { type Member, sameMember } from "../../../packages/core/src/raft/Entry.ts"
import type { Kernel } from "../kernel/Kernel.ts"
import type { Options } from "../kernel/Options.ts"
import type { AdminRequest } from "../workload/ClientPort.ts"
import type { SimNode } from "./SimNode.ts"

const PERIOD_MS = 40

export class QuorumOperator {
  readonly #kernel: Kernel
  readonly #nodes: ReadonlyArray<SimNode>
  readonly #options: Options
  #all = false

  constructor(kernel: Kernel, nodes: ReadonlyArray<SimNode>, options: Options) {
    this.#kernel = kernel
    this.#nodes = nodes
    this.#options = options
    this.#again()
  }

  adoptAll(): void {
    this.#all = true
  }

  #again(): void {
    this.#kernel.after(PERIOD_MS, "steward", () => {
      this.#look()
      this.#again()
    })
  }

  #look(): void {
    const leaders = this.#nodes.filter((node) => node.raft?.role === "leader" && !node.paused)
    const leader = leaders.sort((a, b) => b.raft!.term - a.raft!.term)[0]
    if (leader === undefined) return
    const order = this.#order(leader.raft!.configuration)
    if (order !== undefined) leader.request({ _tag: "Operator", order }, () => {})
  }

  #order({
    voters,
    learners
  }: {
    readonly voters: ReadonlyArray<Member>
    readonly learners: ReadonlyArray<Member>
  }): AdminRequest | undefined {
    for (const node of this.#nodes) {
      const { self } = node
      const wiped = !self.directoryId.endsWith(".1")
      if (!this.#all && !wiped) continue
      const stranger = [...voters, ...learners].find((member) => member.node === self.node && !sameMember(member, self))
      if (stranger !== undefined) return { _tag: "RemoveMember", member: stranger }
      if (voters.some((member) => sameMember(member, self))) continue
      if (!learners.some((member) => sameMember(member, self))) return { _tag: "AddLearner", member: self }
      if (self.node <= this.#options.voters && node.up) return { _tag: "PromoteLearner", member: self }
    }
    return undefined
  }
}
