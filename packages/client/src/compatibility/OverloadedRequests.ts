/** Sends the private calls as the Kafka requests that brokers up to 4fcd69e expect. */

import {
  BACKLOG_SOURCE,
  EXPECTED_OFFSET_MODULUS,
  IMPORT_ACKS,
  MEMBERSHIP_KEY,
  MIRROR_GENERATION,
  ResetElection
} from "@chronik-effect/core/compatibility/OverloadedRequests.ts"
import { type MirrorPhase, mirrorSource } from "@chronik-effect/core/config/MirrorSource.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { AddRaftVoterApi } from "@chronik-effect/core/protocol/messages/80_AddRaftVoter.ts"
import type {
  AlterMembershipRequest,
  AlterMembershipResponse
} from "@chronik-effect/core/protocol/private/AlterMembership.ts"
import type {
  CheckImportBacklogRequest,
  CheckImportBacklogResponse
} from "@chronik-effect/core/protocol/private/CheckImportBacklog.ts"
import type {
  CommitMirrorOffsetsRequest,
  CommitMirrorOffsetsResponse
} from "@chronik-effect/core/protocol/private/CommitMirrorOffsets.ts"
import type {
  ImportBatchesRequest,
  ImportBatchesResponse
} from "@chronik-effect/core/protocol/private/ImportBatches.ts"
import type {
  ResetPartitionRequest,
  ResetPartitionResponse
} from "@chronik-effect/core/protocol/private/ResetPartition.ts"
import * as Effect from "effect/Effect"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import { type Connection, SOFTWARE } from "../connection/Connection.ts"

export type Call<Req, Res> = (connection: Connection, request: Req, waitMs?: number) => Effect.Effect<Res, ClientError>

/** A Produce request before version 13 needs the topic's name. */
interface Named {
  readonly topic: string
}

const COMMIT_BY_NAME_VERSION = 9
const BROKER_RESOURCE = 4
const SET = 0
const NO_RESULT = { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: null, baseOffset: -1 }
const NO_RESETS = "This broker cannot reset a partition. Upgrade all nodes to the current chronik-effect."
const NO_MEMBERSHIP = "This broker is not chronik-effect. Add and remove its nodes with its own tools."

export const importBatches: Call<Partially<ImportBatchesRequest> & Named, ImportBatchesResponse> = (
  connection,
  { topic, topicId, partition, source, timeoutMs, records }
) => {
  const topicData = [{ name: topic, topicId, partitionData: [{ index: partition, records }] }]
  const request = { transactionalId: source, acks: IMPORT_ACKS, timeoutMs, topicData }
  return Effect.map(connection.request(ProduceApi, request), ({ throttleTimeMs, responses }) => {
    const { errorCode, errorMessage, baseOffset } = responses[0]?.partitionResponses[0] ?? NO_RESULT
    return { throttleTimeMs, errorCode, errorMessage, endOffset: baseOffset }
  })
}

export const checkImportBacklog: Call<CheckImportBacklogRequest & Named, CheckImportBacklogResponse> = (
  connection,
  { topic, topicId }
) => importBatches(connection, { topic, topicId, source: BACKLOG_SOURCE })

export const commitMirrorOffsets: Call<
  CommitMirrorOffsetsRequest & { readonly phase: MirrorPhase },
  CommitMirrorOffsetsResponse
> = (connection, { groupId, phase, sourceClusterId, topics }) =>
  connection.requestIn(OffsetCommitApi, COMMIT_BY_NAME_VERSION, {
    groupId,
    generationIdOrMemberEpoch: MIRROR_GENERATION,
    memberId: mirrorSource(phase, sourceClusterId, ""),
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex, offset, expectedOffset, metadata }) => ({
        partitionIndex,
        committedOffset: offset,
        committedLeaderEpoch: expectedOffset % EXPECTED_OFFSET_MODULUS,
        committedMetadata: metadata
      }))
    }))
  })

/** Those brokers state these facts only in their description. */
const resetFactsIn = (description: string): Pick<ResetPartitionResponse, "isRepair" | "restartOffset"> => ({
  isRepair: description.startsWith("The only replica is damaged."),
  restartOffset: Number(/restarts at offset (\d+)/.exec(description)?.[1] ?? -1)
})

export const resetPartition: Call<ResetPartitionRequest, ResetPartitionResponse> = (
  connection,
  { topic, partition, execute },
  waitMs
) => {
  const electionType = execute ? ResetElection.EXECUTE : ResetElection.PLAN
  const request = { electionType, topicPartitions: [{ topic, partitions: [partition] }], timeoutMs: waitMs }
  return Effect.map(connection.request(ElectLeadersApi, request, waitMs), (response) => {
    const { errorCode, throttleTimeMs } = response
    const result =
      errorCode === ErrorCode.NONE
        ? (response.replicaElectionResults[0]?.partitionResult[0] ?? NO_RESULT)
        : { errorCode, errorMessage: errorCode === ErrorCode.INVALID_REQUEST ? NO_RESETS : null }
    const description = result.errorMessage
    return { throttleTimeMs, errorCode: result.errorCode, description, ...resetFactsIn(description ?? "") }
  })
}

export const alterMembership: Call<AlterMembershipRequest, AlterMembershipResponse> = Effect.fnUntraced(function* (
  connection,
  { nodeId, membership, validateOnly }
) {
  // Apache Kafka would store the unknown config, and report success. Kafka 3.9 added both `kraft.version`, which we
  // lack, and AddRaftVoter, which all our releases have.
  const { supportedFeatures } = yield* connection.request(ApiVersionsApi, SOFTWARE)
  const isOlderKafka = !connection.offered.has(AddRaftVoterApi.key) && connection.offeredPrivately.size === 0
  if (isOlderKafka || supportedFeatures.some(({ name }) => name === "kraft.version"))
    return yield* clientError("unsupported", NO_MEMBERSHIP)
  const configs = [{ name: MEMBERSHIP_KEY, configOperation: SET, value: membership }]
  const resources = [{ resourceType: BROKER_RESOURCE, resourceName: String(nodeId), configs }]
  const response = yield* connection.request(IncrementalAlterConfigsApi, { resources, validateOnly })
  const { errorCode, errorMessage } = response.responses[0] ?? NO_RESULT
  return { throttleTimeMs: response.throttleTimeMs, errorCode, errorMessage }
})
