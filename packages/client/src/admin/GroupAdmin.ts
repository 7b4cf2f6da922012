/**
 * Client calls that list, describe and delete groups, and read and set their committed offsets.
 *
 * Classic, consumer-protocol (KIP-848) and share groups are described by different APIs; this module returns one shape
 * for all. It deliberately does not implement group membership.
 */

import { sorting } from "@chronik-effect/core/base/Work.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ProtocolError } from "@chronik-effect/core/protocol/codec/ProtocolError.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import {
  OffsetFetchApi,
  type OffsetFetchRequest,
  type OffsetFetchResponse
} from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import {
  DescribeGroupsApi,
  type DescribeGroupsResponse
} from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { ListGroupsApi, type ListGroupsResponse } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { DeleteGroupsApi } from "@chronik-effect/core/protocol/messages/42_DeleteGroups.ts"
import { OffsetDeleteApi } from "@chronik-effect/core/protocol/messages/47_OffsetDelete.ts"
import {
  ConsumerGroupDescribeApi,
  type ConsumerGroupDescribeResponse
} from "@chronik-effect/core/protocol/messages/69_ConsumerGroupDescribe.ts"
import type { ShareGroupDescribeResponse } from "@chronik-effect/core/protocol/messages/77_ShareGroupDescribe.ts"
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription
} from "@chronik-effect/core/protocol/records/ConsumerProtocol.ts"
import { decodeVersionedLenient } from "@chronik-effect/core/protocol/records/CoordinatorRecord.ts"
import { onGroup, onTopic } from "@chronik-effect/core/security/Denial.ts"
import { forEachInSlices, inSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { isError } from "../connection/Leaders.ts"
import { type Parts, unlessMoved } from "./Coordinators.ts"
import { type ByGroup, resultOf, rowsOf } from "./GroupRouting.ts"
import { lookUpShareGroups } from "./ShareGroupAdmin.ts"

export type GroupListing = ListGroupsResponse["groups"][number]

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

export const byTopicPartition = (a: TopicPartition, b: TopicPartition): number =>
  a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1

export interface GroupMember {
  readonly memberId: string
  readonly instanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly assignment: ReadonlyArray<TopicPartition>
  /** The topics that it subscribes to by name, and its regular expression if the broker resolves one for it. */
  readonly subscribed: ReadonlyArray<string>
  readonly pattern?: string
}

export interface DescribedGroup {
  readonly groupId: string
  readonly type: "classic" | "consumer" | "share"
  readonly state: string
  /** For a classic group, the protocol that the members chose. Otherwise, the broker's assignor. */
  readonly assignor: string
  readonly members: ReadonlyArray<GroupMember>
  /** The topics that any member subscribes to by name. They need not exist, or be assigned yet. */
  readonly subscribed: ReadonlyArray<string>
}

export interface CommittedOffset extends TopicPartition {
  readonly offset: number
  readonly metadata: string
}

/** The last version that identifies topics by name. Later versions need topic ids. */
export const BY_NAME_MAX = 9
const ALL_TOPICS_FROM = 2
export const STABLE_FROM = 7
export const MANY_GROUPS_FROM = 8
/** For a broker whose requests take only one group. */
const OLD_REQUESTS_AT_ONCE = 16
const CONSUMER_PROTOCOL = "consumer"

/** Apache Kafka ignores it. */
type GroupFilter = { readonly onlyDescribable?: boolean }

/** Returns all groups of the cluster, sorted by id. */
export const listGroups = (
  client: KafkaClient,
  filter?: GroupFilter
): Effect.Effect<ReadonlyArray<GroupListing>, ClientError> =>
  Effect.map(listUndamagedGroups(client, filter), ({ groups }) => groups)

/** Like `listGroups`, with what `coordinatorFindings` needs. */
export const listUndamagedGroups = (client: KafkaClient, filter?: GroupFilter): Effect.Effect<GroupList, ClientError> =>
  Effect.filterOrFail(
    listReadableGroups(client, filter),
    ({ isComplete }) => isComplete,
    () => brokerError(ErrorCode.KAFKA_STORAGE_ERROR, "Listing groups", GROUPS_MISSING)
  )

export const GROUPS_MISSING =
  'Some groups cannot be listed, because a partition of __consumer_offsets is damaged. "cluster status" names it, and ' +
  '"cluster reset-partition" repairs it.'

interface GroupList {
  readonly groups: ReadonlyArray<GroupListing>
  readonly isComplete: boolean
  readonly parts: Parts
}

/** Like `listGroups`, but omits the groups of a damaged `__consumer_offsets` partition instead of failing. */
export const listReadableGroups = (client: KafkaClient, filter?: GroupFilter): Effect.Effect<GroupList, ClientError> =>
  Effect.flatMap(listGroupsByCoordinator(client, filter), (list) =>
    Effect.map(inSlices(sorting(list.groups, (a, b) => (a.groupId < b.groupId ? -1 : 1))), (groups) => ({
      ...list,
      groups
    }))
  )

/** Like `listReadableGroups`, but lists the groups of each broker together. */
export const listGroupsByCoordinator = (
  client: KafkaClient,
  filter?: GroupFilter
): Effect.Effect<GroupList, ClientError> =>
  Effect.map(askCoordinators(client, filter, true), (parts) => ({
    groups: parts.flatMap(({ groups }) => groups),
    isComplete: parts.every(({ errorCode }) => errorCode === ErrorCode.NONE),
    parts: parts.map(({ coverage }) => ({ coverage }))
  }))

/** One broker's groups. */
export interface CoordinatorGroups extends ListGroupsResponse {
  readonly connection: Connection
}

/** Returns each broker's groups. Unless `allowsDamage`, it fails if a damaged partition hides some. */
export const askCoordinators = (
  client: KafkaClient,
  filter: GroupFilter = {},
  allowsDamage = false
): Effect.Effect<ReadonlyArray<CoordinatorGroups>, ClientError> =>
  client.atEach(
    Effect.fnUntraced(function* (connection) {
      const response = yield* connection.request(ListGroupsApi, { ...filter, includeCoverage: true })
      const isDamaged = response.errorCode === ErrorCode.KAFKA_STORAGE_ERROR
      if (response.errorCode === ErrorCode.NONE || (isDamaged && allowsDamage)) return { ...response, connection }
      return yield* brokerError(response.errorCode, "Listing groups", isDamaged ? GROUPS_MISSING : undefined)
    }),
    unlessMoved("groups")
  )

/** Describes a group. Fails with GROUP_ID_NOT_FOUND if it does not exist. */
export const describeGroup = (client: KafkaClient, groupId: string): Effect.Effect<DescribedGroup, ClientError> =>
  client.at(toGroup(groupId), (connection) =>
    Effect.flatMap(describeGroupsAt(connection, [groupId]), resultOf(groupId))
  )

/** Describes groups at their coordinator, with one request per type. A missing group has the error GROUP_ID_NOT_FOUND. */
export const describeGroupsAt = Effect.fnUntraced(function* (
  connection: Connection,
  groupIds: ReadonlyArray<string>
): Effect.fn.Return<ByGroup<DescribedGroup>, ClientError> {
  const found = yield* describeConsumers(connection, groupIds)
  const others = groupIds.filter((id) => !found.has(id))
  if (others.length === 0) return found
  const { groups } = yield* connection.request(DescribeGroupsApi, { groups: others })
  const rowOf = rowsOf(others, groups, ({ groupId }) => groupId)
  const missing: Array<string> = []
  for (const id of others) {
    const group = classicOf(id, rowOf(id))
    found.set(id, group)
    if (isError(group) && group.code === ErrorCode.GROUP_ID_NOT_FOUND) missing.push(id)
  }
  for (const [id, group] of yield* lookUpShareGroups(connection, missing))
    if (typeof group !== "string") found.set(id, isError(group) ? group : assignedByBroker("share", group))
  return found
})

/** Like `describeGroup`, but returns undefined if the group does not exist. */
export const lookUpGroup = (client: KafkaClient, id: string): Effect.Effect<DescribedGroup | undefined, ClientError> =>
  Effect.catchIf(
    describeGroup(client, id),
    ({ code }) => code === ErrorCode.GROUP_ID_NOT_FOUND,
    () => Effect.undefined
  )

/** Returns the members that are assigned a partition. Only in a share group can there be several. */
export const membersOf = (group: DescribedGroup): ((place: TopicPartition) => ReadonlyArray<GroupMember>) => {
  const keyOf = ({ topic, partition }: TopicPartition): string => `${topic} ${partition}`
  const assigned = group.members.flatMap((member) => member.assignment.map((one) => ({ ...one, member })))
  const byPartition = Map.groupBy(assigned, keyOf)
  return (place) => byPartition.get(keyOf(place))?.map(({ member }) => member) ?? []
}

/** Omits the ids that belong to no consumer-protocol group. */
const describeConsumers = Effect.fnUntraced(function* (connection: Connection, groupIds: ReadonlyArray<string>) {
  const found = new Map<string, DescribedGroup | ClientError>()
  if (groupIds.length === 0 || typeof connection.versionOf(ConsumerGroupDescribeApi) !== "number") return found
  const { groups } = yield* connection.request(ConsumerGroupDescribeApi, { groupIds })
  const rowOf = rowsOf(groupIds, groups, ({ groupId }) => groupId)
  for (const id of groupIds) {
    const group = rowOf(id)
    const code = group?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
    // Kafka 3.9 offers the API even if the consumer protocol is disabled.
    if (code === ErrorCode.GROUP_ID_NOT_FOUND || code === ErrorCode.UNSUPPORTED_VERSION) continue
    const isDescribed = group !== undefined && code === ErrorCode.NONE
    found.set(id, isDescribed ? assignedByBroker("consumer", group) : rejected(code, id, group?.errorMessage))
  }
  return found
})

function assignedByBroker(
  type: "consumer" | "share",
  group: (ConsumerGroupDescribeResponse | ShareGroupDescribeResponse)["groups"][number]
): DescribedGroup {
  return {
    groupId: group.groupId,
    type,
    state: group.groupState,
    assignor: group.assignorName,
    subscribed: group.members.flatMap(({ subscribedTopicNames }) => subscribedTopicNames),
    members: group.members.map(({ memberId, clientId, clientHost, assignment, ...member }) => ({
      memberId,
      instanceId: "instanceId" in member ? member.instanceId : null,
      clientId,
      clientHost,
      subscribed: member.subscribedTopicNames,
      ...("subscribedTopicRegex" in member && member.subscribedTopicRegex && { pattern: member.subscribedTopicRegex }),
      assignment: assignment.topicPartitions.flatMap(({ topicName, partitions }) =>
        partitions.map((partition) => ({ topic: topicName, partition }))
      )
    }))
  }
}

function classicOf(
  groupId: string,
  group: DescribeGroupsResponse["groups"][number] | undefined
): DescribedGroup | ClientError {
  // Before version 6, a group that does not exist is reported as Dead.
  const code =
    group?.groupState === "Dead" && group.errorCode === ErrorCode.NONE
      ? ErrorCode.GROUP_ID_NOT_FOUND
      : (group?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR)
  if (group === undefined || code !== ErrorCode.NONE) return rejected(code, groupId, group?.errorMessage)
  const isOfConsumers = group.protocolType === CONSUMER_PROTOCOL
  const members = group.members.map((member) => ({
    memberId: member.memberId,
    instanceId: member.groupInstanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    subscribed: isOfConsumers ? subscriptionOf(member.memberMetadata) : [],
    assignment: isOfConsumers ? assignmentOf(member.memberAssignment) : []
  }))
  const subscribed = members.flatMap((member) => member.subscribed)
  return { groupId, type: "classic", state: group.groupState, assignor: group.protocolData, subscribed, members }
}

const rejected = (code: number, groupId: string, detail: string | null | undefined): ClientError =>
  brokerError(code, `Group ${groupId}`, detail)

/** Clients choose the bytes of an assignment or a subscription, so undecodable ones count as empty. */
const orEmpty =
  <A>(decode: (bytes: Uint8Array) => ReadonlyArray<A>) =>
  (bytes: Uint8Array): ReadonlyArray<A> => {
    if (bytes.length === 0) return []
    try {
      return decode(bytes)
    } catch (error) {
      if (error instanceof ProtocolError) return []
      throw error
    }
  }

export const assignmentOf: (bytes: Uint8Array) => ReadonlyArray<TopicPartition> = orEmpty((bytes) =>
  decodeVersionedLenient(ConsumerProtocolAssignment, bytes).assignedPartitions.flatMap(({ topic, partitions }) =>
    partitions.map((partition) => ({ topic, partition }))
  )
)

const subscriptionOf = orEmpty((bytes) => decodeVersionedLenient(ConsumerProtocolSubscription, bytes).topics)

/** Returns all committed offsets of the group, sorted by topic and partition. */
export const groupOffsets = (
  client: KafkaClient,
  groupId: string
): Effect.Effect<ReadonlyArray<CommittedOffset>, ClientError> =>
  client.at(toGroup(groupId), (connection) => groupOffsetsAt(connection, groupId, false))

/** Stands for an offset that an open transaction has written. */
export const PENDING_OFFSET = -2

/** Like `groupOffsets`, at the coordinator. Only with `wantsStable` can an offset be `PENDING_OFFSET`. */
export const groupOffsetsAt = Effect.fnUntraced(function* (
  connection: Connection,
  groupId: string,
  wantsStable: boolean,
  topics: OffsetFetchRequest["topics"] = null
): Effect.fn.Return<ReadonlyArray<CommittedOffset>, ClientError> {
  const offered = connection.versionOf(OffsetFetchApi)
  if (typeof offered !== "number") return yield* offered
  const version = Math.min(offered, BY_NAME_MAX)
  if (topics === null && version < ALL_TOPICS_FROM)
    return yield* rejected(ErrorCode.UNSUPPORTED_VERSION, groupId, "the broker is too old to list a group's offsets.")
  const many = version >= MANY_GROUPS_FROM
  const requireStable = wantsStable && version >= STABLE_FROM
  const request = many ? { groups: [{ groupId, topics }], requireStable } : { groupId, topics, requireStable }
  const response = yield* connection.requestIn(OffsetFetchApi, version, request)
  const offsets = committedIn(groupId, many ? response.groups[0] : response)
  return isError(offsets) ? yield* offsets : offsets
})

/** Returns all committed offsets of some groups of one coordinator. */
export const offsetsOfGroupsAt = Effect.fnUntraced(function* (
  connection: Connection,
  groupIds: ReadonlyArray<string>,
  { omitsMetadata = true }: { readonly omitsMetadata?: boolean } = {}
): Effect.fn.Return<ByGroup<ReadonlyArray<CommittedOffset>>, ClientError> {
  const version = connection.versionOf(OffsetFetchApi)
  if (typeof version !== "number" || version < MANY_GROUPS_FROM || groupIds.length === 0) {
    const read = (id: string) => Effect.catch(groupOffsetsAt(connection, id, false), Effect.succeed)
    const all = yield* Effect.forEach(groupIds, read, { concurrency: OLD_REQUESTS_AT_ONCE })
    return new Map(groupIds.map((id, at) => [id, all[at]!]))
  }
  const request = { groups: groupIds.map((groupId) => ({ groupId, topics: null })), omitsMetadata }
  const { groups } = yield* connection.requestIn(OffsetFetchApi, Math.min(version, BY_NAME_MAX), request)
  const rowOf = rowsOf(groupIds, groups, ({ groupId }) => groupId)
  const found = new Map<string, ReadonlyArray<CommittedOffset> | ClientError>()
  yield* forEachInSlices(groupIds, (id) => found.set(id, committedIn(id, rowOf(id))))
  return found
})

function committedIn(
  groupId: string,
  group: OffsetFetchResponse | OffsetFetchResponse["groups"][number] | undefined
): ReadonlyArray<CommittedOffset> | ClientError {
  const code = group?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
  if (group === undefined || code !== ErrorCode.NONE) return rejected(code, groupId, null)
  const offsets: Array<CommittedOffset> = []
  for (const { name: topic, partitions } of group.topics) {
    for (const { partitionIndex: partition, committedOffset: offset, metadata, errorCode } of partitions) {
      if (errorCode === ErrorCode.UNSTABLE_OFFSET_COMMIT)
        offsets.push({ topic, partition, offset: PENDING_OFFSET, metadata: "" })
      else if (errorCode !== ErrorCode.NONE)
        return brokerError(errorCode, `Fetching the committed offset of ${topic}-${partition}`, null, [
          onTopic("DESCRIBE", topic)
        ])
      else if (offset >= 0) offsets.push({ topic, partition, offset, metadata: metadata ?? "" })
    }
  }
  return offsets.sort(byTopicPartition)
}

type NewOffsets = ReadonlyArray<TopicPartition & { readonly offset: number; readonly metadata?: string }>

/** Commits offsets from outside the group. The broker accepts them only while the group has no members. */
export const setGroupOffsets = (
  client: KafkaClient,
  groupId: string,
  offsets: NewOffsets
): Effect.Effect<void, ClientError> =>
  client.at(toGroup(groupId), (connection) => setGroupOffsetsAt(connection, groupId, offsets))

/** Like `setGroupOffsets`, at the coordinator. */
export const setGroupOffsetsAt = Effect.fnUntraced(function* (
  connection: Connection,
  groupId: string,
  offsets: NewOffsets
): Effect.fn.Return<void, ClientError> {
  const offered = connection.versionOf(OffsetCommitApi)
  if (typeof offered !== "number") return yield* offered
  const topics = [...Map.groupBy(offsets, ({ topic }) => topic)].map(([name, partitions]) => ({
    name,
    partitions: partitions.map(({ partition, offset, metadata = "" }) => ({
      partitionIndex: partition,
      committedOffset: offset,
      committedMetadata: metadata
    }))
  }))
  const response = yield* connection.requestIn(OffsetCommitApi, Math.min(offered, BY_NAME_MAX), { groupId, topics })
  for (const { name, partitions } of response.topics) {
    for (const { partitionIndex, errorCode } of partitions) {
      if (errorCode === ErrorCode.NONE) continue
      return yield* brokerError(errorCode, `Committing the offset of ${name}-${partitionIndex} for ${groupId}`, null, [
        onGroup("READ", groupId),
        onTopic("READ", name)
      ])
    }
  }
})

/**
 * Deletes groups with one request to the coordinator of the first, and returns each group's error. It retries only for
 * the first group, so another one's error can be retriable.
 */
export const deleteGroups = (
  client: KafkaClient,
  groupsNames: ReadonlyArray<string>
): Effect.Effect<ReadonlyMap<string, ClientError | undefined>, ClientError> =>
  client.at(toGroup(groupsNames[0]!), (connection) =>
    Effect.flatMap(connection.request(DeleteGroupsApi, { groupsNames }), (response) => {
      const results = new Map(response.results.map((one) => [one.groupId, one]))
      const errorOf = (id: string): ClientError | undefined => {
        const { errorCode = ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage } = results.get(id) ?? {}
        if (errorCode === ErrorCode.NONE) return undefined
        return brokerError(errorCode, `Group ${id}`, errorMessage, [onGroup("DELETE", id)])
      }
      const errors = new Map(groupsNames.map((id) => [id, errorOf(id)]))
      const first = errors.get(groupsNames[0]!)
      return first?.retriable ? Effect.fail(first) : Effect.succeed(errors)
    })
  )

export const deleteGroup = Effect.fn("GroupAdmin.deleteGroup")(
  (client: KafkaClient, groupId: string): Effect.Effect<void, ClientError> =>
    client.at(toGroup(groupId), (connection) =>
      Effect.gen(function* () {
        const response = yield* connection.request(DeleteGroupsApi, { groupsNames: [groupId] })
        const gone = response.results[0]
        const code = gone?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
        if (code !== ErrorCode.NONE) return yield* rejected(code, groupId, gone?.errorMessage)
      })
    )
)

export const deleteOffsets = Effect.fn("GroupAdmin.deleteOffsets")(
  (
    client: KafkaClient,
    groupId: string,
    topic: string,
    partitions: ReadonlyArray<number>
  ): Effect.Effect<void, ClientError> =>
    client.at(toGroup(groupId), (connection) =>
      Effect.gen(function* () {
        const topics = [{ name: topic, partitions: partitions.map((partitionIndex) => ({ partitionIndex })) }]
        const response = yield* connection.request(OffsetDeleteApi, { groupId, topics })
        if (response.errorCode !== ErrorCode.NONE) return yield* rejected(response.errorCode, groupId, undefined)
        const failed = response.topics[0]?.partitions.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
        if (failed === undefined) return
        const isSubscribed = failed.errorCode === ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC
        return yield* brokerError(
          failed.errorCode,
          `Deleting the offset of group ${groupId} in ${topic}-${failed.partitionIndex}`,
          isSubscribed ? "stop the consumers that subscribe to the topic first." : undefined
        )
      })
    )
)
