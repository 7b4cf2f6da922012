/** Which nodes of a test cluster can reach each other. This is the truth, which the nodes find out only later. */
import type { ClusterNode } from "./ClusterNode.ts"
import { PeerNetwork } from "./PeerNetwork.ts"

export class Topology {
  readonly ids: ReadonlyArray<number>
  readonly nodes: Array<ClusterNode> = []
  readonly network: PeerNetwork
  /** The sides of the network partition. Nodes that are not listed form one more side. */
  sides: ReadonlyArray<ReadonlyArray<number>> = []
  readonly #listeners: Array<() => void> = []

  constructor(count: number) {
    this.ids = Array.from({ length: count }, (_, index) => index + 1)
    this.network = new PeerNetwork(this.ids, (from, to) => this.canReach(from, to))
  }

  node(id: number): ClusterNode {
    return this.nodes[id - 1]!
  }

  /** A node that is down is reachable: its host refuses the connection. */
  canReach(from: number, to: number): boolean {
    const sideOf = (id: number) => this.sides.findIndex((side) => side.includes(id))
    return sideOf(from) === sideOf(to) && this.node(from).state !== "paused" && this.node(to).state !== "paused"
  }

  /** Returns the nodes that can reach each other and are enough to elect a controller. It is empty if there are none. */
  majority(): ReadonlyArray<ClusterNode> {
    const awake = this.nodes.filter(({ state }) => state === "running" || state === "starting")
    const groups = awake.map((node) => awake.filter((other) => this.canReach(node.id, other.id)))
    return groups.find(({ length }) => length > this.ids.length / 2) ?? []
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener)
  }

  /** Applies a change of the sides or of a node's state. */
  changed(): void {
    this.network.wake()
    for (const listener of this.#listeners) listener()
  }
}
