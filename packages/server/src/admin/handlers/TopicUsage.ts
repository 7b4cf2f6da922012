/**
 * Measures the size of topics, and finds the consumers of a topic. The console polls both, so each request to a broker
 * covers many partitions or groups.
 */

import { describeLogDir } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { type Parts, unlessMoved } from "@chronik-effect/client/admin/Coordinators.ts"
import { assignmentOf, type GroupListing } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { readTopicLogs } from "@chronik-effect/client/admin/LogSpans.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { filtering, grouping } from "@chronik-effect/core/base/Work.ts"
import type { TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { ConsumerGroupDescribeApi } from "@chronik-effect/core/protocol/messages/69_ConsumerGroupDescribe.ts"
import { DescribeShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import { inSlices, pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Array as Arrays, Effect } from "effect"
import type { InternalClient } from "../caller/InternalClient.ts"

/** The response has every offset of each group. */
const GROUPS_PER_REQUEST = 32
/** How long a count waits for one node. A leader that is down must not delay the counts of the other topics for long. */
const COUNT_TIMEOUT_MS = 5_000
/** The last version of OffsetFetch that identifies topics by name. */
const OFFSETS_BY_NAME = 9
/** A listed group may have been deleted since or be closed to the user, or share groups may be disabled. */
const HARMLESS: ReadonlySet<number> = new Set([
  ErrorCode.NONE,
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.GROUP_AUTHORIZATION_FAILED,
  ErrorCode.UNSUPPORTED_VERSION
])

/** Returns the record count of each topic. A topic is missing if the size of one of its partitions is unknown. */
export const recordCounts = Effect.fnUntraced(function* (kafka: InternalClient, topics: ReadonlyArray<TopicImage>) {
  const names = topics.map(({ name }) => name)
  const logs = yield* kafka
    .request((client) => readTopicLogs(client, names, COUNT_TIMEOUT_MS))
    .pipe(Effect.catch((error) => Effect.as(Effect.logDebug("Cannot count the records.", error), undefined)))
  const counts = new Map<string, number>()
  for (const { name, partitions } of topics) {
    const known = logs?.spans.get(name)?.filter((log) => log !== undefined) ?? []
    if (known.length < partitions.length) continue
    counts.set(
      name,
      known.reduce((sum, { start, end }) => sum + end - start, 0)
    )
  }
  return counts
})

/** Asks the nodes for the sizes of their replicas, and returns a lookup of each topic's sum. */
export const diskSizes = Effect.fnUntraced(function* (kafka: InternalClient, nodes: ReadonlyArray<number>) {
  const sums = new Map<string, number>()
  const responded = new Set<number>()
  const ask = Effect.fnUntraced(function* (node: number) {
    const { topics } = yield* kafka
      .request((client) => describeLogDir(client, node))
      .pipe(Effect.timeout(COUNT_TIMEOUT_MS))
    for (const { name, partitions } of topics) {
      for (const { partitionSize } of partitions) sums.set(name, (sums.get(name) ?? 0) + partitionSize)
      yield* pace
    }
    responded.add(node)
  })
  yield* Effect.forEach(
    nodes,
    (node) => Effect.catch(ask(node), (error) => Effect.logDebug(`Cannot measure the topics on node ${node}.`, error)),
    { concurrency: "unbounded", discard: true }
  )
  return ({ name, partitions }: TopicImage) => ({
    diskBytes: sums.get(name) ?? 0,
    missingNodes: [...new Set(partitions.flatMap(({ replicas }) => replicas))].filter((node) => !responded.has(node))
  })
})

/** Returns the ids of the groups that have committed an offset in the topic. */
const committedIn = Effect.fnUntraced(function* (
  connection: Connection,
  groups: ReadonlyArray<GroupListing>,
  topic: string
) {
  const request = { groups: groups.map(({ groupId }) => ({ groupId, topics: null })) }
  const response = yield* connection.requestIn(OffsetFetchApi, OFFSETS_BY_NAME, request)
  const failed = response.groups.find(({ errorCode }) => !HARMLESS.has(errorCode))
  if (failed !== undefined) return yield* brokerError(failed.errorCode, `Group ${failed.groupId}`)
  return response.groups.filter(({ topics }) => topics.some(({ name }) => name === topic)).map(({ groupId }) => groupId)
})

/** Returns the ids of the share groups that have state for the topic, which precedes any assignment. */
const sharing = Effect.fnUntraced(function* (
  connection: Connection,
  groups: ReadonlyArray<GroupListing>,
  topic: string
) {
  const request = { groups: groups.map(({ groupId }) => ({ groupId, topics: null })) }
  const response = yield* connection.request(DescribeShareGroupOffsetsApi, request)
  const failed = response.groups.find(({ errorCode }) => !HARMLESS.has(errorCode))
  if (failed !== undefined) return yield* brokerError(failed.errorCode, `Group ${failed.groupId}`)
  return response.groups
    .filter(({ topics }) => topics.some(({ topicName }) => topicName === topic))
    .map(({ groupId }) => groupId)
})

/** Returns the ids of the groups with a member that is assigned a partition of the topic. */
const assignedIn = Effect.fnUntraced(function* (
  connection: Connection,
  groups: ReadonlyArray<GroupListing>,
  topic: string
) {
  const idsOf = (type: string) =>
    groups
      .filter(({ groupType, groupState }) => groupType === type && groupState !== "Empty")
      .map(({ groupId }) => groupId)
  const classic = yield* connection.request(DescribeGroupsApi, { groups: idsOf("classic") })
  const consumer = yield* connection.request(ConsumerGroupDescribeApi, { groupIds: idsOf("consumer") })
  return [
    ...classic.groups.filter(
      ({ protocolType, members }) =>
        protocolType === "consumer" &&
        members.some(({ memberAssignment }) => assignmentOf(memberAssignment).some((one) => one.topic === topic))
    ),
    ...consumer.groups.filter(({ members }) =>
      members.some(({ assignment }) => assignment.topicPartitions.some(({ topicName }) => topicName === topic))
    )
  ].map(({ groupId }) => groupId)
})

/** Returns the groups that have committed an offset, or are assigned a partition, in the topic. */
export const consumersOf = (
  client: KafkaClient,
  topic: string,
  mayDescribe: (groupId: string) => boolean
): Effect.Effect<{ readonly groups: ReadonlyArray<GroupListing>; readonly parts: Parts }, ClientError> =>
  client
    .atEach(
      Effect.fnUntraced(function* (connection) {
        const { errorCode, groups, coverage } = yield* connection.request(ListGroupsApi, { includeCoverage: true })
        if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, "Listing groups")
        const found = new Set<string>()
        const visible = yield* inSlices(filtering(groups, ({ groupId }) => mayDescribe(groupId)))
        const byKind = yield* inSlices(grouping(visible, ({ groupType }) => groupType === "share"))
        const [share = [], other = []] = [byKind.get(true), byKind.get(false)]
        for (const batch of Arrays.chunksOf(share, GROUPS_PER_REQUEST)) {
          yield* pace
          for (const groupId of yield* sharing(connection, batch, topic)) found.add(groupId)
        }
        for (const batch of Arrays.chunksOf(other, GROUPS_PER_REQUEST)) {
          yield* pace
          for (const groupId of yield* committedIn(connection, batch, topic)) found.add(groupId)
          for (const groupId of yield* assignedIn(connection, batch, topic)) found.add(groupId)
        }
        return { coverage, groups: yield* inSlices(filtering(groups, ({ groupId }) => found.has(groupId))) }
      }),
      unlessMoved("groups")
    )
    .pipe(
      Effect.map((parts) => ({
        groups: parts.reduce((all: ReadonlyArray<GroupListing>, { groups }) => all.concat(groups), []),
        parts
      }))
    )
