/** Reads the conditions in a health report. */
import { CONDITIONS, type Condition } from "@chronik-effect/core/conditions/Conditions.ts"
import { isProblemKind } from "@chronik-effect/core/model/Problem.ts"
import type { HealthItem } from "@chronik-effect/core/node/HealthReport.ts"

const FOLLOW_MESSAGE = "Follow the advice in the message."

export const problemCondition = (
  { kind, message, observation, advice = [], reason }: Extract<HealthItem, { readonly item: "problem" }>,
  node: number
): Condition => {
  const row = isProblemKind(kind) ? CONDITIONS[kind] : undefined
  return {
    code: kind,
    severity: row?.severity ?? "problem",
    reason,
    message,
    ...(observation !== undefined && { observation, advice }),
    // A reason has the fields of its tag, and TypeScript cannot relate the tag to its row.
    remedy: row?.underWay?.(reason as never) ?? row?.remedy ?? FOLLOW_MESSAGE,
    node
  }
}

export const reportedCondition = (
  { item: _, ...reported }: Extract<HealthItem, { readonly item: "warning" | "condition" }>,
  node: number
): Condition => ({
  ...reported,
  node
})
