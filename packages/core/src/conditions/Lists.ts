/** Shortens, counts and merges lists of conditions. It does not load the table, so the console can use it. */
import { nodeList } from "../text/Plural.ts"

/** What these functions read of a condition, which may come from an admin call. */
export interface Listed {
  readonly code: string
  readonly reason: { readonly [field: string]: unknown }
  readonly message: string
  readonly node?: number | undefined
  readonly causedBy?: string | undefined
  readonly omitted?: number | undefined
}

/** The limit is per code, so that a flood of one code cannot hide another. */
const LISTED_PER_CODE_MAX = 20

export const countOf = (conditions: ReadonlyArray<Listed>): number =>
  conditions.reduce((sum, { omitted = 0 }) => sum + 1 + omitted, 0)

/** Keeps the first conditions of each code, node and cause. The last of those counts the others, also in its message. */
export const shortened = <C extends Listed>(conditions: ReadonlyArray<C>): ReadonlyArray<C> =>
  [...Map.groupBy(conditions, ({ code, node, causedBy }) => `${node}/${code}/${causedBy}`).values()].flatMap(
    (alike) => {
      if (alike.length <= LISTED_PER_CODE_MAX) return alike
      const last = alike[LISTED_PER_CODE_MAX - 1]!
      const omitted = countOf(alike.slice(LISTED_PER_CODE_MAX - 1)) - 1
      const message = `${last.message} The list leaves out ${omitted} more of this kind.`
      return [...alike.slice(0, LISTED_PER_CODE_MAX - 1), { ...last, message, omitted }]
    }
  )

export interface Merged<C> {
  readonly condition: C
  readonly nodes: ReadonlyArray<number>
  /** Names the nodes before the message. Empty if the message needs none. */
  readonly prefix: string
}

/** Merges the conditions that several nodes have alike. If a reason has a `node`, its message already names that node. */
export const mergedByNodes = <C extends Listed>(conditions: ReadonlyArray<C>): ReadonlyArray<Merged<C>> =>
  Array.from(
    Map.groupBy(
      conditions,
      ({ code, reason, message }) => `${code}/${reason.topic}/${reason.partition}/${message}`
    ).values(),
    (alike) => {
      const condition = alike[0]!
      const nodes = [...new Set(alike.flatMap(({ node }) => node ?? []))]
      const needsNodes = nodes.length > 0 && condition.reason.node === undefined
      return { condition, nodes, prefix: needsNodes ? `On ${nodeList(nodes)}: ` : "" }
    }
  )
