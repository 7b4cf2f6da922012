/** Checks that a new leader knows the epoch of every record that it has, and that it has evicted its old empty epochs. */
import type { Observation } from "../Observation.ts"
import { type Checker, type ClusterView, partitionKey, Violation } from "./Checker.ts"

const RECENT_EPOCHS = 1_024

export class EpochEnds implements Checker {
  readonly name = "epoch ends"
  readonly #view: ClusterView

  constructor(view: ClusterView) {
    this.#view = view
  }

  observe(o: Observation): void {
    if (o._tag !== "Leads") return
    const node = this.#view.node(o.node)
    const replica = node.replica(o.topicId, o.partition)
    if (replica === undefined) return
    const where = `${partitionKey(o.topicId, o.partition)} on node ${o.node}`
    for (const { baseOffset, epoch } of node.log(o.topicId, o.partition)) {
      const found = replica.epochAt(baseOffset)
      if (baseOffset < replica.logStartOffset || found === epoch) continue
      throw new Violation("epoch-end", `${where} counts offset ${baseOffset} to epoch ${found} instead of ${epoch}`)
    }
    const { markers } = replica
    const empty = markers
      .slice(1, -RECENT_EPOCHS)
      .find((one, i) => !one.unclean && one.offset === markers[i + 2]!.offset)
    if (empty !== undefined)
      throw new Violation("epochs-unbounded", `${where} keeps the old empty epoch ${empty.epoch}`)
  }
}
