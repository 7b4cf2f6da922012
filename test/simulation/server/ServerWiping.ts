/** Which disk of the server's nodes may be lost without breaking a promise: one a run, and one that every quorum can spare (rule 18). */
import { countedReplicas, majorityOf } from "@chronik-effect/core/metadata/Replicas.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context } from "effect"
import type { ServerCluster } from "./ServerCluster.ts"

const canSpareOne = (members: number): boolean => members - 1 >= majorityOf(members)

export const mayWipe = ({ nodes, kernel, serves, wiped }: ServerCluster): boolean => {
  // On its way to other replicas the controller would count on a disk of whose loss it has not heard yet.
  if (wiped || !serves || kernel.options.reassignEveryMs > 0) return false
  return nodes.every(({ services }) => {
    const { voters } = Context.get(services!, MetadataLog).quorum().configuration
    const topics = [...Context.get(services!, MetadataStore).image().topics()]
    const sets = topics.flatMap(({ partitions }) => partitions.map(countedReplicas))
    return [voters, ...sets].every(({ length }) => canSpareOne(length))
  })
}
