/**
 * Node problems: conditions that an operator should know about. A problem lasts until the component that reported it
 * clears it.
 */
import type { Reason } from "./Reason.ts"

/** The codes in `conditions/ProblemConditions`. The list is closed, because each kind makes a cluster unhealthy. */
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

export const isProblemKind = (code: string): code is ProblemKind => PROBLEM_KINDS.some((kind) => kind === code)

/** The problems during which the write-ahead log stores no records. */
export const WRITE_PROBLEMS: ReadonlyArray<ProblemKind> = ["disk-full", "disk-stalled", "out-of-descriptors"]

export interface Problem {
  readonly kind: ProblemKind
  /** What failed, why, and what to do. Complete sentences that do not name the node. */
  readonly message: string
  /** The parts of the message, as in a condition. Absent in a very long report. */
  readonly observation?: string
  readonly advice?: ReadonlyArray<string>
  readonly topic?: string
  readonly partition?: number
  readonly reason: Reason
}

/** The identity of a problem. A node has at most one problem per key. */
export type ProblemKey = Pick<Problem, "kind" | "topic" | "partition">
