/** Combines the nodes' health reports into warnings: conditions that an operator should know, even in a healthy cluster. */
import { type Condition, conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { mergedByNodes } from "@chronik-effect/core/conditions/Lists.ts"
import type { HealthItem } from "@chronik-effect/core/node/HealthReport.ts"
import { reportedCondition } from "./HealthItems.ts"

/** The health reports of the nodes that have responded. */
export type Reports = ReadonlyMap<number, ReadonlyArray<HealthItem>>

const sessionConditions = (reports: Reports, controller: number): ReadonlyArray<Condition> => {
  const sessions = [...reports].flatMap(([node, report]) =>
    report.filter((one) => one.item === "session").map((one) => ({ ...one, node }))
  )
  const values = Array.from(
    Map.groupBy(sessions, ({ timeoutMs }) => timeoutMs),
    ([timeoutMs, alike]) => ({ timeoutMs, nodes: alike.map(({ node }) => node) })
  )
  // The other nodes repeat the controller's extension, which helps if the controller itself is frozen.
  const { timeoutMs = 0, extensionMs = 0 } = sessions.find(({ node }) => node === controller) ?? sessions[0] ?? {}
  return [
    ...(values.length > 1 ? [conditionOf({ _tag: "session-timeouts-differ", values })] : []),
    ...(extensionMs > 0 ? [conditionOf({ _tag: "session-extended", timeoutMs, extensionMs })] : [])
  ]
}

export const warningConditions = (reports: Reports, controller: number): ReadonlyArray<Condition> => [
  ...[...reports].flatMap(([node, report]) =>
    report.filter((one) => one.item === "warning").map((one) => reportedCondition(one, node))
  ),
  ...sessionConditions(reports, controller)
]

export const clusterWarnings = (reports: Reports, controller: number): ReadonlyArray<string> =>
  mergedByNodes(warningConditions(reports, controller)).map(({ prefix, condition }) => prefix + condition.message)
