/** Links a record to its way, for a user who may see traces. */
import { useAllowed } from "../api/Allowed.ts"
import { hrefOf } from "../model/Route.ts"
import type { RecordItem } from "./Decoders.ts"

interface Props {
  readonly record: RecordItem
  readonly topicId: string | undefined
}

export function WayLink({ record: { topic, partition, offset }, topicId }: Props) {
  const may = useAllowed("cluster")
  const query = topicId === undefined ? "" : `?${new URLSearchParams({ topicId })}`
  return may("ClusterTraces") ? <a href={hrefOf("ways", topic, partition, offset) + query}>Show its way</a> : null
}
