/**
 * OffsetFetch (key 9): returns a group's committed offsets. A partition without a committed offset gets -1 and no
 * error, even if the group does not exist.
 *
 * Versions: v2 top-level error code, and null topics means all committed offsets; v3 throttle time; v5 leader epoch; v6
 * flexible; v7 requireStable (KIP-447); v8 multiple groups, each with its own error; v9 member id and epoch (consumer
 * protocol only); v10 topic ids instead of names (KIP-848).
 */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import type { FetchedTopic, OffsetsOfTopic } from "@chronik-effect/core/group/GroupViews.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  OffsetFetchApi,
  type OffsetFetchRequest,
  type OffsetFetchResponse
} from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"
import { forEachGroup } from "./ForEachGroup.ts"

const TOP_LEVEL_ERROR_FROM = 2
const MANY_GROUPS_FROM = 8
const BY_ID_FROM = 10

type RequestedGroup = OffsetFetchRequest["groups"][number]

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const metadata = yield* MetadataStore

  const fetchGroup = (requested: RequestedGroup, requireStable: boolean, byId: boolean) =>
    Effect.suspend(() => {
      const image = metadata.image()
      const topics = requested.topics === null ? null : requested.topics.map((topic) => resolve(topic, image, byId))
      const known = topics?.filter((topic) => topic !== undefined) ?? null
      // In versions without the member fields they default to null and -1, the same values that an admin tool sends.
      const { groupId, memberId, memberEpoch } = requested
      const reader = { memberId, memberEpoch }
      return Effect.map(groups.fetchOffsets(groupId, known, requireStable, reader), ({ errorCode, value }) => {
        if (value === undefined) return { groupId, errorCode, topics: [] }
        return { groupId, errorCode, topics: byId ? withIds(requested.topics, value, image) : value }
      })
    })

  const handler: Handler<OffsetFetchRequest, OffsetFetchResponse> = {
    api: OffsetFetchApi,
    handle: (request, { apiVersion }) => {
      if (apiVersion >= MANY_GROUPS_FROM) {
        const byId = apiVersion >= BY_ID_FROM
        return Effect.map(
          forEachGroup(request.groups, (requested) => fetchGroup(requested, request.requireStable, byId)),
          (responses) => ({
            throttleTimeMs: 0,
            groups: request.omitsMetadata ? responses.map(withoutMetadata) : responses
          })
        )
      }
      const image = metadata.image()
      const topics = request.topics?.map((requested) => resolveName(requested, image))
      return Effect.map(
        groups.fetchOffsets(request.groupId, topics ?? null, request.requireStable),
        ({ errorCode, value }) => ({
          throttleTimeMs: 0,
          errorCode,
          topics: value ?? (apiVersion < TOP_LEVEL_ERROR_FROM ? rejectedTopics(topics ?? [], errorCode) : [])
        })
      )
    }
  }
  return handler
})

/**
 * Resolves a name to the current topic id, so that offsets of a recently deleted topic with the same name are not
 * returned.
 */
const resolveName = (
  { name, partitionIndexes }: { readonly name: string; readonly partitionIndexes: ReadonlyArray<number> },
  image: MetadataImage
): OffsetsOfTopic => ({ name, topicId: image.topic(name)?.topicId ?? ZERO_UUID, partitionIndexes })

/** Resolves a requested topic. Returns undefined if no topic has the requested id. */
const resolve = (
  requested: NonNullable<RequestedGroup["topics"]>[number],
  image: MetadataImage,
  byId: boolean
): OffsetsOfTopic | undefined => {
  if (!byId) return resolveName(requested, image)
  const { partitionIndexes } = requested
  const topic = image.topicById(requested.topicId)
  return topic === undefined ? undefined : { name: topic.name, topicId: topic.topicId, partitionIndexes }
}

/**
 * Builds the response by topic id, in request order, with errors for unknown ids. A request for all topics gets only
 * those that still exist.
 */
const withIds = (
  requested: RequestedGroup["topics"],
  fetched: ReadonlyArray<FetchedTopic>,
  image: MetadataImage
): ReadonlyArray<FetchedTopic> => {
  if (requested === null) {
    return fetched.flatMap((topic) => {
      const known = image.topic(topic.name)
      return known === undefined ? [] : [{ ...topic, topicId: known.topicId }]
    })
  }
  let next = 0
  return requested.map(({ topicId, partitionIndexes }) =>
    image.topicById(topicId) === undefined
      ? rejectedTopic({ name: "", topicId, partitionIndexes }, ErrorCode.UNKNOWN_TOPIC_ID)
      : fetched[next++]!
  )
}

const withoutMetadata = <Group extends { readonly topics: ReadonlyArray<FetchedTopic> }>(group: Group): Group => ({
  ...group,
  topics: group.topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((partition) => ({ ...partition, metadata: "" }))
  }))
})

const rejectedTopics = (topics: ReadonlyArray<OffsetsOfTopic>, errorCode: ErrorCode): ReadonlyArray<FetchedTopic> =>
  topics.map((topic) => rejectedTopic(topic, errorCode))

const rejectedTopic = ({ name, topicId, partitionIndexes }: OffsetsOfTopic, errorCode: ErrorCode): FetchedTopic => ({
  name,
  topicId,
  partitions: partitionIndexes.map((partitionIndex) => ({
    partitionIndex,
    committedOffset: -1,
    committedLeaderEpoch: -1,
    metadata: "",
    errorCode
  }))
})
