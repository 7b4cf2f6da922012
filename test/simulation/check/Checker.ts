/**
 * The checker interface. A checker watches the observations of one run, keeps its own model, and throws a `Violation`
 * at the first observation that the model does not allow. It does not trust the state machines: if it needs a log, it
 * reads the simulated disks (`DiskModel`).
 *
 * An observation is made in the event in which it becomes true. `Truncated` and `Reset` are observed before their
 * record is appended to the disk, so that the removed data can be inspected. `Leads`, `Elected` and watermarks are
 * observed after the records that they depend on.
 */
import type { Observation } from "../Observation.ts"
import type { NodeView } from "../World.ts"

export interface Checker {
  readonly name: string
  observe(observation: Observation): void
  /** Called after each event. */
  afterEvent?(): void
  /** Called at the end of the run, when the cluster has converged after healing or the deadline has passed. */
  final?(view: ClusterView): void
}

/** The nodes as checkers may inspect them. */
export interface ClusterView {
  /** Ids of all nodes, up or down, in order. */
  readonly nodes: ReadonlyArray<number>
  readonly node: (node: number) => NodeView
}

export class Violation extends Error {
  override readonly name = "Violation"
  /** The stable name of the broken rule. A shrunk run must break the same rule. */
  readonly rule: string

  constructor(rule: string, message: string) {
    super(message)
    this.rule = rule
  }
}

export const partitionKey = (topicId: string, partition: number): string => `${topicId}-${partition}`

/** Returns the key of one process run. */
export const lifeOf = (at: { readonly node: number; readonly incarnation: number }): string =>
  `${at.node}#${at.incarnation}`
