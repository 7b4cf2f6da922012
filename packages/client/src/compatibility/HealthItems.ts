/** Reads the conditions in a health report of any release. Older nodes send a message without a reason. */
import { CONDITIONS, type Condition } from "@chronik-effect/core/conditions/Conditions.ts"
import { isProblemKind } from "@chronik-effect/core/model/Problem.ts"
import type { HealthItem } from "@chronik-effect/core/node/HealthReport.ts"

/** The code of a warning that has none. */
export const UNCLASSIFIED = "unclassified"

const FOLLOW_MESSAGE = "Follow the advice in the message."

export const problemCondition = (
  {
    item: _,
    kind,
    message,
    observation,
    advice = [],
    reason,
    ...place
  }: Extract<HealthItem, { readonly item: "problem" }>,
  node: number
): Condition => {
  const row = isProblemKind(kind) ? CONDITIONS[kind] : undefined
  return {
    code: kind,
    severity: row?.severity ?? "problem",
    reason: reason ?? { _tag: kind, ...place },
    message,
    ...(observation !== undefined && { observation, advice }),
    // A reason has the fields of its tag, and TypeScript cannot relate the tag to its row.
    remedy: (reason && row?.underWay?.(reason as never)) ?? row?.remedy ?? FOLLOW_MESSAGE,
    node
  }
}

export const reportedCondition = (
  { item: _, ...reported }: Extract<HealthItem, { readonly item: "warning" | "condition" }>,
  node: number
): Condition => ({
  code: UNCLASSIFIED,
  severity: "warning",
  reason: { _tag: UNCLASSIFIED },
  remedy: FOLLOW_MESSAGE,
  ...reported,
  node
})
