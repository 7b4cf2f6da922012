/** Finds this node's replicas by log id, which is how the flight recorder names them. */
import type { Partition } from "../../replication/Partition.ts"
import type { Partitions } from "../../replication/Partitions.ts"

/** Returns a lookup that walks all replicas only if one was created since its last call. It retains none of them. */
export const indexByLogId = (partitions: Partitions["Service"]): ((logId: number) => Partition | undefined) => {
  const places = new Map<number, Pick<Partition, "topicId" | "partition">>()
  let indexedReplicas = 0
  return (logId) => {
    if (indexedReplicas !== partitions.replicasCreated()) {
      indexedReplicas = partitions.replicasCreated()
      places.clear()
      for (const one of partitions.all()) places.set(one.logId, { topicId: one.topicId, partition: one.partition })
    }
    const place = places.get(logId)
    return place && partitions.findById(place.topicId, place.partition)
  }
}
