/** Links a record to its way, for a user who may see traces. */
import { useAllowed } from "../api/Allowed.ts"
import { hrefOf } from "../model/Route.ts"
import type { RecordItem } from "./Decoders.ts"

export function WayLink({ record: { topic, partition, offset } }: { readonly record: RecordItem }) {
  const may = useAllowed("cluster")
  return may("ClusterTraces") ? <a href={hrefOf("ways", topic, partition, offset)}>Show its way</a> : null
}
