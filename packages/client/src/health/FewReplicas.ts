/** The warning about topics that cannot survive the loss of a node, for every operation that creates or finds one. */

import { fewReplicasAdvice, fewReplicasSentence } from "@chronik-effect/core/conditions/ClusterConditions.ts"
import { SAFE_REPLICAS } from "@chronik-effect/core/metadata/Replicas.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"

/** Returns whether a partition has too few replicas. A single node is no cluster, and cannot have more. */
export const hasFewReplicas = (replicas: number, nodes: number): boolean =>
  nodes > 1 && replicas > 0 && replicas < SAFE_REPLICAS

/** Returns the warning for topics with one or two replicas. */
export const fewReplicasWarning = (topics: ReadonlyArray<string>, replicas: number, nodes: number): string =>
  `${fewReplicasSentence({ topics, replicas })} ${fewReplicasAdvice({ topics, nodes })}`

/** Returns the notice about a new topic, if it has too few replicas. Its reason is that of the lasting condition. */
export const fewReplicasFindings = (topic: string, replicas: number, nodes: number): ReadonlyArray<Finding> => {
  const reason = { _tag: "few-replicas", topics: [topic], replicas, nodes }
  return hasFewReplicas(replicas, nodes)
    ? [{ level: "notice", reason, message: fewReplicasWarning([topic], replicas, nodes) }]
    : []
}
