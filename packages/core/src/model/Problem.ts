/**
 * Node problems: conditions that an operator should know about. A problem lasts until the component that reported it
 * clears it.
 */

/**
 * The kinds of problems:
 *
 * - `disk-full`, `disk-stalled`, `out-of-descriptors`: the node cannot write, so its replicas acknowledge no records
 * - `replica-failed`: one replica is damaged or has violated an invariant; has `topic` and `partition`
 * - `directory-damaged`: the data directory was corrupt at startup, and is being rebuilt from other nodes
 * - `records-conflict`: some committed records on this node differed from the leader's log, so the node saved them
 *   under `conflicts/` before truncating them; has `topic` and `partition`
 * - `no-controller`: the node has had no contact with a controller for a session timeout
 * - `controller-failed`: the controller on this node has met a bug, and elects no leaders until a retry succeeds
 * - `voters-changing`: the controller is adding or replacing a voter of the metadata log
 */
export const PROBLEM_KINDS = [
  "disk-full",
  "disk-stalled",
  "out-of-descriptors",
  "replica-failed",
  "directory-damaged",
  "records-conflict",
  "no-controller",
  "controller-failed",
  "voters-changing"
] as const
export type ProblemKind = (typeof PROBLEM_KINDS)[number]

/** The problems during which the write-ahead log stores no records. */
export const WRITE_PROBLEMS: ReadonlyArray<ProblemKind> = ["disk-full", "disk-stalled", "out-of-descriptors"]

export interface Problem {
  readonly kind: ProblemKind
  /** What failed, why, and what to do. Complete sentences that do not name the node. */
  readonly message: string
  readonly topic?: string
  readonly partition?: number
}

/** The identity of a problem. A node has at most one problem per key. */
export type ProblemKey = Omit<Problem, "message">
