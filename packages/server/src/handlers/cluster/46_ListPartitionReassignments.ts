/**
 * ListPartitionReassignments (key 46): lists the reassignments in progress. Null topics selects all of them.
 *
 * Partitions that have no reassignment, or do not exist, are omitted. A standalone node has no reassignments.
 * @see KIP-455
 */
import { isMoving, listedReplicasOf } from "@chronik-effect/core/metadata/ListedReplicas.ts"
import type { PartitionImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  ListPartitionReassignmentsApi,
  type ListPartitionReassignmentsRequest,
  type ListPartitionReassignmentsResponse
} from "@chronik-effect/core/protocol/messages/46_ListPartitionReassignments.ts"
import { Effect } from "effect"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"

type TopicResponse = ListPartitionReassignmentsResponse["topics"][number]

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const handler: Handler<ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse> = {
    api: ListPartitionReassignmentsApi,
    handle: ({ topics }) =>
      Effect.sync(() => {
        const image = store.image()
        const results: Array<TopicResponse> = []
        if (topics === null) {
          for (const topic of image.topics()) results.push(inProgress(topic, topic.partitions))
        } else {
          for (const { name, partitionIndexes } of topics) {
            const topic = image.topic(name)
            const named = partitionIndexes.flatMap((index) => topic?.partitions[index] ?? [])
            if (topic !== undefined) results.push(inProgress(topic, named))
          }
        }
        return {
          throttleTimeMs: 0,
          errorCode: ErrorCode.NONE,
          errorMessage: null,
          topics: results.filter(({ partitions }) => partitions.length > 0)
        }
      })
  }
  return handler
})

const inProgress = ({ name }: TopicImage, partitions: ReadonlyArray<PartitionImage>): TopicResponse => ({
  name,
  partitions: partitions.filter(isMoving).map((partition) => {
    const { replicas, adding, removing } = listedReplicasOf(partition)
    return { partitionIndex: partition.partition, replicas, addingReplicas: adding, removingReplicas: removing }
  })
})
