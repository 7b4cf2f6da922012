/** Asks a cluster about the permissions and the space that the later steps of a restore need. It changes nothing. */

import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { askAboutGroups, type ByGroup, resultOf, rowsOf } from "@chronik-effect/client/admin/GroupRouting.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { isBehind } from "@chronik-effect/client/health/ArchiveHealth.ts"
import { archiveStatus } from "@chronik-effect/client/health/ClusterHealth.ts"
import { hasTier } from "@chronik-effect/core/config/RestoredTier.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { cliNameOf, Operation } from "@chronik-effect/core/security/Acl.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"
import { TransferError } from "../errors/TransferError.ts"
import type { Lack } from "../errors/TransferFailure.ts"
import { warnOf } from "../import/CopyReason.ts"
import { spaceShortage } from "../import/DiskSpace.ts"
import { describeAt } from "../import/TopicRequests.ts"
import type { Review, TopicShape } from "./RestorePlan.ts"

const TOPICS_PER_REQUEST = 1_000
/** These versions of DescribeGroups report the permissions on a group that does not exist. */
const GROUP_VERSIONS = { first: 3, last: 5 }
const LOG_DIRS_TIMEOUT_MS = 2_000

type Check = Effect.Effect<void, ClientError | TransferError>

/** A cluster that does not report permissions sends a negative number. */
const requireOperations = (
  resourceType: Lack["resourceType"],
  resource: string,
  bits: number,
  needed: ReadonlyArray<Operation>
): Check => {
  const lacked = needed.filter((one) => bits > 0 && !(bits & (1 << one))).map((one) => cliNameOf(Operation, one))
  if (lacked.length === 0) return Effect.void
  return new TransferError({ _tag: "restore-not-permitted", resourceType, resource, operations: lacked })
}

/** `needs` has the operations by topic. */
export const checkTopicAccess = (
  client: KafkaClient,
  needs: ReadonlyMap<string, ReadonlyArray<Operation>>,
  { obstacles }: Review
): Check =>
  Effect.gen(function* () {
    for (const names of chunksOf(needs.keys(), TOPICS_PER_REQUEST))
      for (const topic of yield* client.at(toAny(), (at) => describeAt(at, names))) {
        // A user who may not describe a topic may not read or write it either.
        const isHidden = topic.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
        const bits = isHidden ? 1 << Operation.ALTER_CONFIGS : topic.topicAuthorizedOperations
        yield* obstacles.check(requireOperations("topic", topic.name!, bits, needs.get(topic.name!)!))
      }
  })

const groupOperationsAt = Effect.fnUntraced(function* (
  connection: Connection,
  ids: ReadonlyArray<string>
): Effect.fn.Return<ByGroup<number>, ClientError> {
  const version = Math.min(Number(connection.versionOf(DescribeGroupsApi)), GROUP_VERSIONS.last)
  if (!(version >= GROUP_VERSIONS.first)) return new Map(ids.map((id) => [id, -1]))
  const request = { groups: ids, includeAuthorizedOperations: true }
  const { groups } = yield* connection.requestIn(DescribeGroupsApi, version, request)
  const rowOf = rowsOf(ids, groups, ({ groupId }) => groupId)
  return new Map(ids.map((id) => [id, rowOf(id)?.authorizedOperations ?? -1]))
})

/** The user must be allowed to commit offsets for the groups. */
export const checkGroupAccess = (client: KafkaClient, groups: ReadonlyArray<string>, { obstacles }: Review): Check =>
  Effect.gen(function* () {
    const reported = yield* askAboutGroups(client, groups, groupOperationsAt)
    for (const group of groups)
      yield* obstacles.check(
        Effect.flatMap(resultOf(group)(reported), (bits) => requireOperations("group", group, bits, [Operation.READ]))
      )
  })

/** Returns undefined if the topics fit, or if a node does not report its space. */
const shortageOf = (client: KafkaClient, topics: ReadonlyArray<TopicShape>) => {
  const stored = topics.map(({ partitions, replicationFactor: replicas }) => ({
    bytes: partitions.reduce((sum, { bytes = 0 }) => sum + bytes, 0),
    replicas
  }))
  if (stored.length === 0) return Effect.undefined
  return askingFirst(client.atEach((at) => at.request(DescribeLogDirsApi, { topics: [] }))).pipe(
    Effect.map((responses) => {
      const free = responses.map(({ results }) =>
        results.length > 0 && results.every(({ totalBytes }) => totalBytes > 0)
          ? results.reduce((sum, { usableBytes }) => sum + usableBytes, 0)
          : Number.POSITIVE_INFINITY
      )
      return spaceShortage(stored, free)
    }),
    Effect.timeout(LOG_DIRS_TIMEOUT_MS),
    Effect.catch((error) => Effect.as(Effect.logDebug("Cannot read the free space of the nodes.", error), undefined))
  )
}

const isTiered = ({ configs }: TopicShape): boolean => hasTier(configs)

/**
 * Returns whether the import may wait for the cluster's archiver. If that wait would have no end, the tiered topics stay
 * on the disks, and must fit them. `fresh` are the pending topics that use no space yet.
 */
export const checkRoom = Effect.fnUntraced(function* (
  client: KafkaClient,
  { pending, fresh }: Readonly<Record<"pending" | "fresh", ReadonlyArray<TopicShape>>>,
  { progress, obstacles }: Review
): Effect.fn.Return<boolean> {
  const topics = pending.filter(isTiered).map(({ name }) => name)
  const status = yield* Effect.catch(topics.length > 0 ? archiveStatus(client) : Effect.undefined, (error) =>
    Effect.as(Effect.logDebug("Cannot read the status of the cluster's archive.", error), undefined)
  )
  const detail = status !== undefined && isBehind(status) ? status.problem : null
  const isBlocked = detail !== null && status?.isBlocked === true
  const shortage = yield* shortageOf(client, isBlocked ? fresh : fresh.filter((one) => !isTiered(one)))
  if (isBlocked && shortage !== undefined && fresh.some(isTiered)) {
    obstacles.add(new TransferError({ ...shortage, _tag: "tier-cannot-be-offloaded", detail }))
    return false
  }
  if (shortage !== undefined) warnOf(progress, shortage)
  if (detail !== null) warnOf(progress, { _tag: isBlocked ? "tier-stays-on-disk" : "restore-may-wait", topics, detail })
  return !isBlocked
})
