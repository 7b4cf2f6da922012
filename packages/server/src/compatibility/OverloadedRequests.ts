/**
 * Recognizes the private calls in the Kafka requests that clients up to 4fcd69e send. Each function returns undefined
 * for an ordinary request.
 */

import { EMPTY_BYTES } from "@chronik-effect/core/base/Bytes.ts"
import {
  BACKLOG_SOURCE,
  EXPECTED_OFFSET_MODULUS,
  IMPORT_ACKS,
  MEMBERSHIP_KEY,
  MIRROR_GENERATION,
  ResetElection
} from "@chronik-effect/core/compatibility/OverloadedRequests.ts"
import { mirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import type { MirrorConditions, OffsetToCommit } from "@chronik-effect/core/group/model/Commands.ts"
import { ConfigOp, ConfigResource } from "@chronik-effect/core/metadata/Command.ts"
import type { ConfigsRequest } from "@chronik-effect/core/metadata/DecideConfigs.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import type { ProduceRequest, ProduceResponse } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import type { OffsetCommitRequest } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import type { ElectLeadersRequest } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import type { AlterMembershipRequest } from "@chronik-effect/core/protocol/private/AlterMembership.ts"
import type {
  ImportBatchesRequest,
  ImportBatchesResponse
} from "@chronik-effect/core/protocol/private/ImportBatches.ts"
import type { ResetPartitionRequest } from "@chronik-effect/core/protocol/private/ResetPartition.ts"

export interface OverloadedImport {
  readonly isBacklogCheck: boolean
  /** Before version 13, the topic has a name and no id. */
  readonly call: ImportBatchesRequest & { readonly topic: string }
  readonly responseOf: (response: Partially<ImportBatchesResponse>) => Partially<ProduceResponse>
}

export const importIn = ({
  acks,
  transactionalId,
  timeoutMs,
  topicData
}: ProduceRequest): OverloadedImport | undefined => {
  if (acks !== IMPORT_ACKS || topicData.length !== 1 || topicData[0]!.partitionData.length !== 1) return undefined
  const { name, topicId, partitionData } = topicData[0]!
  const { index, records } = partitionData[0]!
  const source = transactionalId ?? ""
  return {
    isBacklogCheck: source === BACKLOG_SOURCE && records === null,
    call: { topic: name, topicId, partition: index, source, timeoutMs, records: records ?? EMPTY_BYTES },
    responseOf: ({ throttleTimeMs, errorCode, errorMessage, endOffset = -1 }) => ({
      throttleTimeMs,
      responses: [{ name, topicId, partitionResponses: [{ index, errorCode, errorMessage, baseOffset: endOffset }] }]
    })
  }
}

export const isMirrorCommit = ({ generationIdOrMemberEpoch, memberId }: OffsetCommitRequest): boolean =>
  generationIdOrMemberEpoch === MIRROR_GENERATION && mirrorPhase(memberId) !== undefined

export const mirrorConditionsIn = (
  request: OffsetCommitRequest,
  offsets: ReadonlyArray<OffsetToCommit>
): MirrorConditions | undefined =>
  isMirrorCommit(request)
    ? {
        sourcePrefix: request.memberId,
        expectedOffsets: offsets.map(({ leaderEpoch }) => leaderEpoch),
        offsetModulus: EXPECTED_OFFSET_MODULUS
      }
    : undefined

/** The reset applies to each listed partition. Its description takes the place of the error message. */
export const resetIn = ({
  electionType,
  topicPartitions
}: ElectLeadersRequest): Pick<ResetPartitionRequest, "execute"> | undefined => {
  const execute = electionType === ResetElection.EXECUTE
  return topicPartitions !== null && (execute || electionType === ResetElection.PLAN) ? { execute } : undefined
}

export const membershipIn = ({
  resourceType,
  resourceName,
  changes
}: ConfigsRequest): Omit<AlterMembershipRequest, "validateOnly"> | undefined => {
  if (resourceType !== ConfigResource.BROKER || !/^\d{1,9}$/.test(resourceName) || changes.length !== 1)
    return undefined
  const { name, op, value } = changes[0]!
  return name === MEMBERSHIP_KEY && op === ConfigOp.SET && value !== null
    ? { nodeId: Number(resourceName), membership: value }
    : undefined
}
