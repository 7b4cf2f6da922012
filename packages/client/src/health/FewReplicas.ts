/** The warning about topics that cannot survive the loss of a node, for every operation that creates or finds one. */

import { SAFE_REPLICAS } from "@chronik-effect/core/metadata/Replicas.ts"
import { type Finding, findingOf, type Sentences } from "@chronik-effect/core/model/Reason.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"

const NAMED_MAX = 20

/** Returns whether a partition has too few replicas. A single node is no cluster, and cannot have more. */
export const hasFewReplicas = (replicas: number, nodes: number): boolean =>
  nodes > 1 && replicas > 0 && replicas < SAFE_REPLICAS

/** Returns the advice that gives one topic, or else all topics, enough replicas. */
export const fewReplicasRemedy = (nodes: number, topic?: string): string =>
  `${nodes < SAFE_REPLICAS ? "Add a third node, and run" : "Run"} "chronik-effect cluster ` +
  `${topic === undefined ? "rebalance" : `reassign ${topic}`} --replication-factor ${SAFE_REPLICAS}".`

/** Returns the warning for topics with one or two replicas. */
export const fewReplicasWarning = (topics: ReadonlyArray<string>, replicas: number, nodes: number): string => {
  const [only] = topics.length === 1 ? topics : []
  const more = topics.length > NAMED_MAX ? ` and ${topics.length - NAMED_MAX} more` : ""
  const subject =
    only === undefined ? `Topics ${topics.slice(0, NAMED_MAX).join(", ")}${more} have` : `Topic ${only} has`
  const risk =
    replicas === 1
      ? "Such a partition is offline while its node is down, and its records are lost with that node's disk."
      : "Such a partition rejects writes while either node is down, even during a rolling restart."
  return `${subject} only ${plural(replicas, "replica")}. ${risk} ${fewReplicasRemedy(nodes, only)}`
}

export type FewReplicasReason = {
  readonly _tag: "few-replicas"
  readonly topic: string
  readonly replicas: number
  readonly nodes: number
}

const SENTENCES: Sentences<FewReplicasReason> = {
  "few-replicas": ({ topic, replicas, nodes }) => fewReplicasWarning([topic], replicas, nodes)
}

/** Returns the warning about a new topic, if it has too few replicas. */
export const fewReplicasFindings = (
  topic: string,
  replicas: number,
  nodes: number
): ReadonlyArray<Finding<FewReplicasReason>> =>
  hasFewReplicas(replicas, nodes)
    ? [findingOf("warning", SENTENCES, { _tag: "few-replicas", topic, replicas, nodes })]
    : []
