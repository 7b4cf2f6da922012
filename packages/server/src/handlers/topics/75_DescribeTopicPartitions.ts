/**
 * DescribeTopicPartitions (key 75, KIP-966): describes topics in pages, sorted by name. A cursor holds the first topic
 * and partition of the next page. The request never creates a topic.
 *
 * Edge cases:
 * - An empty list selects all topics.
 * - A page has at most `max.request.partition.size.limit` partitions, whatever limit the client sets.
 * - Topics before the cursor are omitted.
 * - If the request lists topics, the cursor's topic must be among them. Otherwise every topic gets INVALID_REQUEST.
 * - If the request selects all topics and the cursor's topic was deleted, the page starts at the next topic.
 */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { isInternalTopic, topicNameProblem } from "@chronik-effect/core/metadata/Decide.ts"
import type { MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DescribeTopicPartitionsApi,
  type DescribeTopicPartitionsRequest,
  type DescribeTopicPartitionsResponse
} from "@chronik-effect/core/protocol/messages/75_DescribeTopicPartitions.ts"
import { Effect } from "effect"
import { makeClientView } from "../../metadata/ClientView.ts"
import { nodeIds, OPERATIONS_NOT_REQUESTED, partitionView, TOPIC_OPERATIONS } from "../../metadata/ClusterView.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"

type TopicResponse = DescribeTopicPartitionsResponse["topics"][number]
type Cursor = NonNullable<DescribeTopicPartitionsResponse["nextCursor"]>

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const viewFor = yield* makeClientView
  const handler: Handler<DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse> = {
    api: DescribeTopicPartitionsApi,
    handle: (request, { listener }) =>
      Effect.sync(() => {
        const image = store.image()
        if (!hasValidCursor(request)) return invalid(request)
        const most = store.brokerConfig().integer("max.request.partition.size.limit")
        const limit = Math.max(1, Math.min(most, request.responsePartitionLimit))
        const live = nodeIds(viewFor(listener).live)
        return { throttleTimeMs: 0, ...page(namesOf(request, image), image, live, request.cursor, limit) }
      })
  }
  return handler
})

/** Whether the cursor is absent or points into the requested topics. */
const hasValidCursor = ({ cursor, topics }: DescribeTopicPartitionsRequest): boolean =>
  cursor === null ||
  (cursor.partitionIndex >= 0 && (topics.length === 0 || topics.some(({ name }) => name === cursor.topicName)))

/** Returns the candidate topic names for the page: sorted, without duplicates, starting at the cursor. */
const namesOf = (request: DescribeTopicPartitionsRequest, image: MetadataImage): ReadonlyArray<string> => {
  const named = request.topics.map(({ name }) => name)
  const all = named.length > 0 ? named : Array.from(image.topics(), (topic) => topic.name)
  const from = request.cursor?.topicName ?? ""
  return [...new Set(all)].filter((name) => name >= from).sort()
}

const page = (
  names: ReadonlyArray<string>,
  image: MetadataImage,
  live: ReadonlySet<number>,
  cursor: DescribeTopicPartitionsRequest["cursor"],
  limit: number
): Pick<DescribeTopicPartitionsResponse, "topics" | "nextCursor"> => {
  const topics: Array<TopicResponse> = []
  let remaining = limit
  for (const name of names) {
    if (remaining === 0) return { topics, nextCursor: cursorAt(name, 0) }
    const topic = image.topic(name)
    if (topic === undefined) {
      topics.push(unknown(name))
      continue
    }
    const from = cursor?.topicName === name ? cursor.partitionIndex : 0
    const shown = topic.partitions.slice(from, from + remaining)
    topics.push(responseOf(topic, shown, live))
    remaining -= shown.length
    if (from + shown.length < topic.partitions.length) {
      return { topics, nextCursor: cursorAt(name, from + shown.length) }
    }
  }
  return { topics, nextCursor: null }
}

const cursorAt = (topicName: string, partitionIndex: number): Cursor => ({ topicName, partitionIndex })

const responseOf = (
  topic: TopicImage,
  partitions: TopicImage["partitions"],
  live: ReadonlySet<number>
): TopicResponse => ({
  errorCode: ErrorCode.NONE,
  name: topic.name,
  topicId: topic.topicId,
  isInternal: topic.internal,
  partitions: partitions.map((partition) => ({
    ...partitionView(partition, live),
    eligibleLeaderReplicas: [],
    lastKnownElr: []
  })),
  topicAuthorizedOperations: TOPIC_OPERATIONS
})

const failed = (name: string, errorCode: ErrorCode, operations: number): TopicResponse => ({
  errorCode,
  name,
  topicId: ZERO_UUID,
  isInternal: isInternalTopic(name),
  partitions: [],
  topicAuthorizedOperations: operations
})

const unknown = (name: string): TopicResponse =>
  failed(
    name,
    topicNameProblem(name) === undefined ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.INVALID_TOPIC_EXCEPTION,
    TOPIC_OPERATIONS
  )

const invalid = (request: DescribeTopicPartitionsRequest): DescribeTopicPartitionsResponse => ({
  throttleTimeMs: 0,
  topics: request.topics.map(({ name }) => failed(name, ErrorCode.INVALID_REQUEST, OPERATIONS_NOT_REQUESTED)),
  nextCursor: null
})
