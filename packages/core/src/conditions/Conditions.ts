/**
 * The one table of lasting conditions: states of a node or a cluster that hold until something changes.
 *
 * `doctor`, `cluster status`, the admin API, the metric `chronik_conditions`, the alert rules and
 * `docs/troubleshooting.md` all derive from it. `test/conditions` provokes and clears every code.
 */

import { plainReason, type Reason } from "../model/Reason.ts"
import { ARCHIVE_CONDITIONS, type ArchiveReason } from "./ArchiveConditions.ts"
import { CLUSTER_CONDITIONS, type ClusterReason } from "./ClusterConditions.ts"
import { GROUP_CONDITIONS, type GroupReason } from "./GroupConditions.ts"
import { NODE_CONDITIONS, type NodeReason } from "./NodeConditions.ts"
import { PROBLEM_CONDITIONS, type ProblemReason } from "./ProblemConditions.ts"
import type { Row, Rows, Severity } from "./Row.ts"
import { SETTING_CONDITIONS, type SettingReason } from "./SettingConditions.ts"
import { STORAGE_CONDITIONS, type StorageReason } from "./StorageConditions.ts"

export type ConditionReason =
  ProblemReason | ClusterReason | SettingReason | NodeReason | StorageReason | ArchiveReason | GroupReason
export type ConditionCode = ConditionReason["_tag"]

export const CONDITIONS: Rows<ConditionReason> = {
  ...PROBLEM_CONDITIONS,
  ...CLUSTER_CONDITIONS,
  ...SETTING_CONDITIONS,
  ...NODE_CONDITIONS,
  ...STORAGE_CONDITIONS,
  ...ARCHIVE_CONDITIONS,
  ...GROUP_CONDITIONS
}

export const CONDITION_CODES = Object.keys(CONDITIONS) as ReadonlyArray<ConditionCode>

/** A condition that holds now. It carries its texts, because it may come from a newer node with a code that is not in this table. */
export interface Condition {
  /** The tag of the reason. */
  readonly code: string
  readonly severity: Severity
  readonly reason: Reason
  /** The whole text, which includes the observation and the advice. */
  readonly message: string
  /** What is wrong. Absent, like `advice`, if the node has sent only the message. */
  readonly observation?: string
  /** What follows from it, and what to do. Each entry has whole sentences. */
  readonly advice?: ReadonlyArray<string>
  readonly remedy: string
  /** The node that has the condition. Absent if it belongs to the cluster. */
  readonly node?: number
  /** The code of the condition from which this one follows, if that is in the same list. */
  readonly causedBy?: string
  /** The number of further conditions with this code and node that the list leaves out. */
  readonly omitted?: number
}

/** A condition from this release's table. */
type OwnCondition = Condition & Required<Pick<Condition, "observation" | "advice">>

export const conditionOf = (reason: ConditionReason, node?: number): OwnCondition => {
  // TypeScript cannot relate a union's tag to the same member's row.
  const row = CONDITIONS[reason._tag] as Row<ConditionReason>
  const observation = row.observation(reason)
  const advice = typeof row.advice === "function" ? row.advice(reason) : (row.advice ?? [])
  const condition = {
    code: reason._tag,
    severity: row.severity,
    reason: plainReason(reason),
    message: [observation, ...advice].join(" "),
    observation,
    advice,
    remedy: row.underWay?.(reason) ?? row.remedy
  }
  return node === undefined ? condition : { ...condition, node }
}
