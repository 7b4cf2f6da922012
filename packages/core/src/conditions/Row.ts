/** What the table of lasting conditions (`Conditions.ts`) says about each code. */
import type { Reason, ReasonOf } from "../model/Reason.ts"

/**
 * - `problem`: something has failed, and `doctor` exits with 1
 * - `warning`: the cluster keeps serving, but an operator should act
 * - `unknown`: a check could not be made, so a problem may be hidden
 */
export const SEVERITIES = ["problem", "warning", "unknown"] as const
export type Severity = (typeof SEVERITIES)[number]

export interface Row<R extends Reason> {
  readonly severity: Severity
  /** What the condition means, in sentences that are true of every instance. */
  readonly summary: string
  /** What makes the condition clear. Commands are in double quotes. */
  readonly remedy: string
  /** Replaces the remedy while it is under way. */
  readonly underWay?: (reason: R) => string | undefined
  /** What is wrong in this instance. An effect of another condition shows nothing else. */
  readonly observation: (reason: R) => string
  /**
   * What follows from the observation, and what to do. Several conditions show the entries that they all end with only
   * once, so those that differ come first. The message consists of both fields.
   */
  readonly advice?: ReadonlyArray<string> | ((reason: R) => ReadonlyArray<string>)
  /** The codes that can cause this condition, most likely first. If one holds on each of its nodes, it is shown as an effect. */
  readonly effectOf?: ReadonlyArray<string>
  /** The alerts in `monitoring/alerts.yml` that cover this fault with other metrics. If absent, a rule is generated. */
  readonly alerts?: ReadonlyArray<string>
  /** Set if the condition also holds during a normal operation, such as a restore. Its generated rule only warns, after a day. */
  readonly isPartOfOperation?: true
  /** Set if only a client can find the condition, by comparing nodes or by its own attempts. No metric counts it. */
  readonly isFoundByClient?: true
  /** Set if a group's coordinator finds the condition. Only `doctor` and `chronik_group_condition_seconds` have it. */
  readonly isOfGroup?: true
}

/** The row for each member of a union of reasons. The tag is the condition's code. */
export type Rows<R extends Reason> = { readonly [Tag in R["_tag"]]: Row<ReasonOf<R, Tag>> }
