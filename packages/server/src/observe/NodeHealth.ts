/**
 * The current problems of this node. Every health check reads this one list, so that all of them agree.
 *
 * The list is in memory. A component whose problem outlasts a restart reports it again at startup.
 */
import { type Problem, type ProblemKey, type ProblemKind, WRITE_PROBLEMS } from "@chronik-effect/core/model/Problem.ts"
import { Context } from "effect"

export type ProblemListener = (problem: Problem, change: "reported" | "cleared") => void

const keyOf = ({ kind, topic, partition }: ProblemKey): string => `${kind}/${topic ?? ""}/${partition ?? ""}`

export class ProblemList {
  readonly #problems = new Map<string, Problem>()
  readonly #listeners = new Set<ProblemListener>()
  /** Whether a cluster node has yet to catch up after its start (`core/node/CatchUp`). Once false, it stays false. */
  isCatchingUp = false
  /** Describes the limits that are nearly full. `handlers/configs/LimitUsage` sets it once their owners have started. */
  limitWarnings: () => ReadonlyArray<string> = () => []

  /** Replaces the problem with the same key. Repeating an unchanged problem has no effect. */
  report(problem: Problem): void {
    const key = keyOf(problem)
    if (this.#problems.get(key)?.message === problem.message) return
    this.#problems.set(key, problem)
    for (const listener of this.#listeners) listener(problem, "reported")
  }

  clear(problemKey: ProblemKey): void {
    const key = keyOf(problemKey)
    const problem = this.#problems.get(key)
    if (problem === undefined) return
    this.#problems.delete(key)
    for (const listener of this.#listeners) listener(problem, "cleared")
  }

  /** Returns whether there is a node-wide problem of this kind, one without a partition. */
  has(kind: ProblemKind): boolean {
    return this.#problems.has(keyOf({ kind }))
  }

  /** Whether the node rejects all writes. */
  get isUnavailable(): boolean {
    return WRITE_PROBLEMS.some((kind) => this.has(kind)) || this.has("no-controller")
  }

  /** Oldest first. */
  get all(): ReadonlyArray<Problem> {
    return [...this.#problems.values()]
  }

  /** Calls the listener on each change, until the returned function is called. */
  listen(listener: ProblemListener): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }
}

/** The node's problem list. */
export class NodeHealth extends Context.Service<NodeHealth, ProblemList>()("chronik/NodeHealth") {}
