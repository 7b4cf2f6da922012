/** Authorization guards for the topic APIs. */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { isInternalTopic } from "@chronik-effect/core/metadata/Decide.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi, type MetadataRequest } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DeleteTopicsApi } from "@chronik-effect/core/protocol/messages/20_DeleteTopics.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { OffsetForLeaderEpochApi } from "@chronik-effect/core/protocol/messages/23_OffsetForLeaderEpoch.ts"
import { CreatePartitionsApi } from "@chronik-effect/core/protocol/messages/37_CreatePartitions.ts"
import { DescribeProducersApi } from "@chronik-effect/core/protocol/messages/61_DescribeProducers.ts"
import {
  DescribeTopicPartitionsApi,
  type DescribeTopicPartitionsRequest
} from "@chronik-effect/core/protocol/messages/75_DescribeTopicPartitions.ts"
import { CLUSTER_NAME, Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import type { Access } from "./Access.ts"
import { failure, type Guard, guard, partition } from "./Guard.ts"

const { TOPIC_AUTHORIZATION_FAILED } = ErrorCode

const listOffsets = guard(ListOffsetsApi, (request, access) => {
  const [topics, refused] = partition(request.topics, ({ name }) => access.mayTopic(Operation.DESCRIBE, name))
  if (refused.length === 0) return undefined
  const answers = refused.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({
      partitionIndex,
      errorCode: TOPIC_AUTHORIZATION_FAILED,
      timestamp: -1,
      offset: -1
    }))
  }))
  return {
    request: { ...request, topics },
    finish: (answer) => ({ ...answer, topics: [...(answer.topics ?? []), ...answers] })
  }
})

/** Returns the topic's name. Returns undefined for an unknown id, which the handler rejects. */
const nameOf = (
  { name, topicId }: { readonly name: string | null; readonly topicId: string },
  access: Access
): string | undefined => name ?? access.image.topicById(topicId)?.name

/**
 * Whether a Metadata entry is looked up by id. From v12 on, an id takes precedence over the name, because the Java
 * client sends an empty name with it. The guard and the handler must agree on this.
 */
export const isById = (topicId: string, version: number): boolean => version >= 12 && topicId !== ZERO_UUID

const asksForAll = ({ topics }: MetadataRequest, version: number): boolean =>
  topics === null || (version === 0 && topics.length === 0)

/**
 * A client that may not describe a topic does not learn whether it exists. If a missing topic would be auto-created and
 * the client may not create it, the client gets the same authorization error and the topic is not created.
 */
const metadata = guard(MetadataApi, (request, access) => {
  const version = access.context.apiVersion
  const all = asksForAll(request, version)
  const creates = (version < 4 || request.allowAutoTopicCreation) && access.broker.boolean("auto.create.topics.enable")
  const mayCreate = (name: string): boolean =>
    !creates ||
    access.image.topic(name) !== undefined ||
    access.seesCluster(Operation.CREATE) ||
    access.mayTopic(Operation.CREATE, name)
  const mayKnow = (topic: { readonly name: string | null; readonly topicId: string }): boolean => {
    const name = nameOf(topic, access)
    return name === undefined || (access.mayTopic(Operation.DESCRIBE, name) && mayCreate(name))
  }
  const asked = (request.topics ?? []).map((topic) =>
    isById(topic.topicId, version) ? { ...topic, name: null } : topic
  )
  const [topics, refused] = all ? [null, []] : partition(asked, mayKnow)
  const answers = refused.map(({ name, topicId }) => ({
    errorCode: TOPIC_AUTHORIZATION_FAILED,
    name,
    topicId: name === null ? topicId : ZERO_UUID,
    isInternal: name !== null && access.sees(Operation.DESCRIBE, ResourceType.TOPIC, name) && isInternalTopic(name)
  }))
  // In v0 the handler treats an empty list as all topics, so its result must be discarded.
  const nothingLeft = version === 0 && topics?.length === 0
  return {
    request: { ...request, topics: all ? request.topics : topics },
    finish: (answer) => {
      const found = nothingLeft ? [] : (answer.topics ?? [])
      const seen = all
        ? found.filter(({ name }) => access.sees(Operation.DESCRIBE, ResourceType.TOPIC, name ?? ""))
        : found
      const topicsTold = request.includeTopicAuthorizedOperations
        ? seen.map((topic) =>
            typeof topic.name === "string" && topic.errorCode !== ErrorCode.UNKNOWN_TOPIC_ID
              ? { ...topic, topicAuthorizedOperations: access.operations(ResourceType.TOPIC, topic.name) }
              : topic
          )
        : seen
      return {
        ...answer,
        topics: [...topicsTold, ...answers],
        ...(request.includeClusterAuthorizedOperations ? { clusterAuthorizedOperations: clusterBits(access) } : {})
      }
    }
  }
})

/** Returns the authorized cluster operations, or none if the client may not describe the cluster. */
export const clusterBits = (access: Access): number =>
  access.mayCluster(Operation.DESCRIBE) ? access.operations(ResourceType.CLUSTER, CLUSTER_NAME) : 0

const createTopics = guard(CreateTopicsApi, (request, access) => {
  const all = access.seesCluster(Operation.CREATE)
  const times = new Map<string, number>()
  for (const { name } of request.topics) times.set(name, (times.get(name) ?? 0) + 1)
  // A duplicate name goes to the handler, which rejects it for every client.
  const [topics, refused] = partition(
    request.topics,
    ({ name }) => all || times.get(name) !== 1 || access.mayTopic(Operation.CREATE, name)
  )
  const answers = refused.map(({ name }) => ({
    name,
    errorCode: TOPIC_AUTHORIZATION_FAILED,
    errorMessage: "Authorization failed."
  }))
  return {
    request: { ...request, topics },
    finish: (answer) => {
      const made = (answer.topics ?? []).map((topic) =>
        topic.errorCode !== ErrorCode.NONE ||
        access.sees(Operation.DESCRIBE_CONFIGS, ResourceType.TOPIC, topic.name ?? "")
          ? topic
          : {
              ...topic,
              topicConfigErrorCode: TOPIC_AUTHORIZATION_FAILED,
              numPartitions: -1,
              replicationFactor: -1,
              configs: []
            }
      )
      return { ...answer, topics: [...made, ...answers] }
    }
  }
})

/** A client that may not describe a topic learns neither whether a name exists nor which name an id has. */
const deleteTopics = guard(DeleteTopicsApi, (request, access) => {
  if (access.seesCluster(Operation.DELETE)) return undefined
  const mayDelete = (topic: { readonly name: string | null; readonly topicId: string }): boolean => {
    const name = nameOf(topic, access)
    return name === undefined || access.mayTopic(Operation.DELETE, name)
  }
  const describes = (name: string) => access.sees(Operation.DESCRIBE, ResourceType.TOPIC, name)
  const [topics, refused] = partition(request.topics, mayDelete)
  const [topicNames, refusedNames] = partition(request.topicNames, (name) => mayDelete({ name, topicId: ZERO_UUID }))
  const answers = [...refused, ...refusedNames.map((name) => ({ name, topicId: ZERO_UUID }))].map((topic) => {
    const name = nameOf(topic, access)!
    const isKnownToBeGone = topic.name !== null && describes(name) && access.image.topic(name) === undefined
    return isKnownToBeGone
      ? { ...topic, ...failure(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) }
      : { ...topic, name: topic.name ?? (describes(name) ? name : null), ...failure(TOPIC_AUTHORIZATION_FAILED) }
  })
  if (answers.length === 0) return undefined
  return {
    request: { ...request, topics, topicNames },
    finish: (answer) => ({ ...answer, responses: [...(answer.responses ?? []), ...answers] })
  }
})

const deleteRecords = guard(DeleteRecordsApi, (request, access) => {
  const [topics, refused] = partition(request.topics, ({ name }) => access.mayTopic(Operation.DELETE, name))
  if (refused.length === 0) return undefined
  const answers = refused.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({
      partitionIndex,
      lowWatermark: -1,
      errorCode: TOPIC_AUTHORIZATION_FAILED
    }))
  }))
  return {
    request: { ...request, topics },
    finish: (answer) => ({ ...answer, topics: [...(answer.topics ?? []), ...answers] })
  }
})

const offsetForLeaderEpoch = guard(OffsetForLeaderEpochApi, (request, access) => {
  if (access.seesCluster(Operation.CLUSTER_ACTION)) return undefined
  const [topics, refused] = partition(request.topics, ({ topic }) => access.mayTopic(Operation.DESCRIBE, topic))
  if (refused.length === 0) return undefined
  const answers = refused.map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.map((asked) => ({
      partition: asked.partition,
      errorCode: TOPIC_AUTHORIZATION_FAILED
    }))
  }))
  return {
    request: { ...request, topics },
    finish: (answer) => ({ ...answer, topics: [...(answer.topics ?? []), ...answers] })
  }
})

const createPartitions = guard(CreatePartitionsApi, (request, access) => {
  const [topics, refused] = partition(request.topics, ({ name }) => access.mayTopic(Operation.ALTER, name))
  if (refused.length === 0) return undefined
  const answers = refused.map(({ name }) => ({ name, errorCode: TOPIC_AUTHORIZATION_FAILED, errorMessage: null }))
  return {
    request: { ...request, topics },
    finish: (answer) => ({ ...answer, results: [...(answer.results ?? []), ...answers] })
  }
})

const describeProducers = guard(DescribeProducersApi, (request, access) => {
  const [topics, refused] = partition(request.topics, ({ name }) => access.mayTopic(Operation.READ, name))
  if (refused.length === 0) return undefined
  const answers = refused.map(({ name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, ...failure(TOPIC_AUTHORIZATION_FAILED) }))
  }))
  return {
    request: { ...request, topics },
    finish: (answer) => ({ ...answer, topics: [...(answer.topics ?? []), ...answers] })
  }
})

const describeTopicPartitions = guard(DescribeTopicPartitionsApi, (request, access) => {
  const asked = request.topics.length === 0 ? allFrom(request, access) : request
  const [topics, refused] = partition(asked.topics, ({ name }) =>
    request.topics.length === 0
      ? access.sees(Operation.DESCRIBE, ResourceType.TOPIC, name)
      : access.mayTopic(Operation.DESCRIBE, name)
  )
  const answers =
    request.topics.length === 0 ? [] : refused.map(({ name }) => ({ name, errorCode: TOPIC_AUTHORIZATION_FAILED }))
  // The handler would treat an empty list as all topics.
  if (topics.length === 0) return { answer: { topics: answers } }
  return {
    request: { ...asked, topics },
    finish: (answer) => ({
      ...answer,
      topics: [
        ...(answer.topics ?? []).map((topic) => ({
          ...topic,
          topicAuthorizedOperations: access.operations(ResourceType.TOPIC, topic.name ?? "")
        })),
        ...answers
      ]
    })
  }
})

/**
 * Rewrites a request for all topics as a request that lists them. Drops the cursor if its topic was deleted or is
 * hidden from the client.
 */
const allFrom = (request: DescribeTopicPartitionsRequest, access: Access): DescribeTopicPartitionsRequest => {
  const from = request.cursor
  const topics = Array.from(access.image.topics(), ({ name }) => ({ name })).filter(
    ({ name }) => from === null || name >= from.topicName
  )
  const isThere =
    from !== null &&
    access.image.topic(from.topicName) !== undefined &&
    access.sees(Operation.DESCRIBE, ResourceType.TOPIC, from.topicName)
  return { ...request, topics, cursor: isThere ? from : null }
}

export const TOPIC_GUARDS: ReadonlyArray<Guard> = [
  listOffsets,
  metadata,
  createTopics,
  deleteTopics,
  deleteRecords,
  offsetForLeaderEpoch,
  createPartitions,
  describeProducers,
  describeTopicPartitions
]
