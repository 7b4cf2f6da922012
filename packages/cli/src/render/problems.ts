/** Describes a cluster's conditions, for `cluster status` and `doctor`. */
import type { NodeProblem } from "@chronik-effect/client/health/ClusterHealth.ts"

export const nameOf = ({ topic, partition }: Pick<NodeProblem, "topic" | "partition">): string =>
  `${topic}-${partition}`

export const describeProblem = (problem: NodeProblem): string =>
  `Node ${problem.node}, ${problem.kind}${problem.topic === undefined ? "" : ` on ${nameOf(problem)}`}: ${problem.message}`

/** Returns the closing line that names the codes of the conditions, if there are any. */
export const renderCodes = (codes: ReadonlyArray<string>): ReadonlyArray<string> =>
  codes.length === 0 ? [] : [`For remedies, see docs/troubleshooting.md: ${[...new Set(codes)].join(", ")}.`]
