/** Describes a cluster's problems, for `cluster status` and `doctor`. */
import type { ClusterHealth, NodeProblem } from "@chronik-effect/client/health/ClusterHealth.ts"
import { hasFewReplicas } from "@chronik-effect/client/health/FewReplicas.ts"

export const NO_CONTROLLER =
  "There is no controller: a majority of the voting nodes cannot reach each other. This status is the last " +
  "known state."

export const nameOf = ({ topic, partition }: Pick<NodeProblem, "topic" | "partition">): string =>
  `${topic}-${partition}`

export const describeProblem = (problem: NodeProblem): string =>
  `Node ${problem.node}, ${problem.kind}${problem.topic === undefined ? "" : ` on ${nameOf(problem)}`}: ${problem.message}`

/**
 * Returns the partitions that have one or two replicas in a cluster. Their `replicas` leave out an unfinished copy,
 * which would not save the records.
 */
export const withFewReplicas = ({ nodes, partitions, moves }: ClusterHealth): ClusterHealth["partitions"] => {
  const adding = new Map(moves?.map((move) => [nameOf(move), move.adding]))
  return partitions
    .filter(({ replicas }) => hasFewReplicas(replicas.length, nodes.length))
    .map((one) => ({
      ...one,
      replicas: one.replicas.filter((node) => one.inSync.includes(node) || !adding.get(nameOf(one))?.includes(node))
    }))
}
