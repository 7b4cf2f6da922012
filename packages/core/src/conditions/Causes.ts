/** Finds the conditions that only follow from another one. The table's `effectOf` has no cycle, so each chain has a root. */
import { CONDITIONS, type Condition, type ConditionCode } from "./Conditions.ts"

/** The nodes that a condition is about. Empty if it is about the whole cluster. */
const nodesOf = ({ node, reason }: Condition): ReadonlyArray<unknown> =>
  Array.isArray(reason.nodes) ? reason.nodes : [node ?? reason.node].filter((one) => one !== undefined)

/** A cause explains only what happens on its own node, and in its own topic if it has one. */
const explains = (cause: Condition, effect: Condition, node: unknown): boolean => {
  const nodes = nodesOf(cause)
  const { topic = effect.reason.topic } = cause.reason
  return topic === effect.reason.topic && (nodes.length === 0 || nodes.includes(node))
}

/** Sets `causedBy` on each condition that has a cause on every one of its nodes, by the table's `effectOf`. */
export function withCauses(conditions: ReadonlyArray<Condition>): ReadonlyArray<Condition> {
  const byCode = Map.groupBy(conditions, ({ code }) => code)
  const causeOf = (effect: Condition): Condition | undefined => {
    const row = CONDITIONS[effect.code as ConditionCode]
    // A newer node may send a code that the table lacks.
    if (row?.effectOf === undefined) return undefined
    const candidates = row.effectOf.flatMap((code) => byCode.get(code) ?? [])
    const nodes = nodesOf(effect)
    // A group belongs to no node, so a cause on any node explains it.
    if (nodes.length === 0 && row.isOfGroup)
      return candidates.find((cause) => explains(cause, effect, nodesOf(cause)[0]))
    const causes = nodes.map((node) => candidates.find((cause) => explains(cause, effect, node)))
    // A node without a cause has a fault of its own, which must not be hidden.
    return causes.every((cause) => cause !== undefined) ? causes[0] : undefined
  }
  const rootOf = (effect: Condition): string | undefined => {
    const cause = causeOf(effect)
    return cause === undefined ? undefined : (rootOf(cause) ?? cause.code)
  }
  return conditions.map((condition) => {
    const causedBy = rootOf(condition)
    return causedBy === undefined ? condition : { ...condition, causedBy }
  })
}
