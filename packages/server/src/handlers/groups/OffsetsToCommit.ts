/**
 * Prepares the offsets of an OffsetCommit or TxnOffsetCommit request, which identifies topics by name or by id.
 *
 * Unknown partitions are rejected here. The remaining offsets go to the coordinator together, and the results are put
 * back in request order.
 */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import type { OffsetToCommit } from "@chronik-effect/core/group/model/Commands.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"

interface RequestedTopic {
  readonly name: string
  readonly topicId: string
  readonly partitions: ReadonlyArray<{
    readonly partitionIndex: number
    readonly committedOffset: number
    readonly committedLeaderEpoch: number
    readonly committedMetadata: string | null
  }>
}

/**
 * A topic's partitions in request order. Each has either an error or an index into the offsets that go to the
 * coordinator.
 */
interface PlannedTopic {
  readonly name: string
  readonly topicId: string
  readonly partitions: ReadonlyArray<{
    readonly partitionIndex: number
    readonly errorCode: ErrorCode
    /** The index into the offsets that go to the coordinator, or -1 if the partition was rejected here. */
    readonly slot: number
  }>
}

export interface PlannedOffsets {
  readonly topics: ReadonlyArray<PlannedTopic>
  readonly offsets: ReadonlyArray<OffsetToCommit>
}

/**
 * Splits the request into errors and offsets to commit. Each offset is stored with its topic id, even if the client
 * used the name.
 */
export const planOffsets = (
  requested: ReadonlyArray<RequestedTopic>,
  image: MetadataImage,
  byId: boolean
): PlannedOffsets => {
  const offsets: Array<OffsetToCommit> = []
  const topics = requested.map((one): PlannedTopic => {
    const topic = byId ? image.topicById(one.topicId) : image.topic(one.name)
    const missing = byId && topic === undefined ? ErrorCode.UNKNOWN_TOPIC_ID : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    const partitions = one.partitions.map((wanted) => {
      const { partitionIndex } = wanted
      if (topic?.partitions[partitionIndex] === undefined) return { partitionIndex, errorCode: missing, slot: -1 }
      offsets.push({
        topic: topic.name,
        topicId: topic.topicId,
        partition: partitionIndex,
        offset: wanted.committedOffset,
        leaderEpoch: wanted.committedLeaderEpoch,
        metadata: wanted.committedMetadata ?? ""
      })
      return { partitionIndex, errorCode: ErrorCode.NONE, slot: offsets.length - 1 }
    })
    return { name: one.name ?? "", topicId: one.topicId ?? ZERO_UUID, partitions }
  })
  return { topics, offsets }
}

/** Builds the topics of the response. `codeOf` returns the coordinator's error code for the offset at an index. */
export const offsetResponses = ({ topics }: PlannedOffsets, codeOf: (slot: number) => ErrorCode) =>
  topics.map(({ name, topicId, partitions }) => ({
    name,
    topicId,
    partitions: partitions.map(({ partitionIndex, errorCode, slot }) => ({
      partitionIndex,
      errorCode: slot < 0 ? errorCode : codeOf(slot)
    }))
  }))
