/**
 * OffsetDelete (key 47): deletes individual committed offsets of a group (KIP-496).
 *
 * There is only v0, which is not flexible. The handler rejects unknown partitions itself, but always calls the
 * coordinator, because a group-level error replaces all topic results. As in Kafka, each topic appears once in the
 * response, with its rejected partitions first.
 */
import type { OffsetsToDelete } from "@chronik-effect/core/group/model/Commands.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  OffsetDeleteApi,
  type OffsetDeleteRequest,
  type OffsetDeleteResponse
} from "@chronik-effect/core/protocol/messages/47_OffsetDelete.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"

type RespondedPartition = OffsetDeleteResponse["topics"][number]["partitions"][number]

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const metadata = yield* MetadataStore
  const handler: Handler<OffsetDeleteRequest, OffsetDeleteResponse> = {
    api: OffsetDeleteApi,
    handle: ({ groupId, topics }) => {
      const { responded, existing } = split(topics, metadata.image())
      return Effect.map(groups.ask({ _tag: "DeleteOffsets", groupId, topics: existing }), (result) => {
        if (result.errorCode !== ErrorCode.NONE) return { errorCode: result.errorCode, throttleTimeMs: 0, topics: [] }
        for (const { topic, partitions } of result.topics) {
          for (const { partition, errorCode } of partitions) {
            responded.get(topic)!.push({ partitionIndex: partition, errorCode })
          }
        }
        return {
          errorCode: ErrorCode.NONE,
          throttleTimeMs: 0,
          topics: Array.from(responded, ([name, partitions]) => ({ name, partitions }))
        }
      })
    }
  }
  return handler
})

const split = (
  topics: OffsetDeleteRequest["topics"],
  image: MetadataImage
): {
  /** The partitions that the handler has rejected, by topic, in request order. */
  readonly responded: Map<string, Array<RespondedPartition>>
  readonly existing: ReadonlyArray<OffsetsToDelete>
} => {
  const responded = new Map<string, Array<RespondedPartition>>()
  const existing: Array<OffsetsToDelete> = []
  for (const { name, partitions } of topics) {
    const rejected = responded.getOrInsert(name, [])
    const topic = image.topic(name)
    const known: Array<number> = []
    for (const { partitionIndex } of partitions) {
      if (topic?.partitions[partitionIndex] !== undefined) known.push(partitionIndex)
      else rejected.push({ partitionIndex, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION })
    }
    if (known.length > 0) existing.push({ topic: name, partitions: known })
  }
  return { responded, existing }
}
