/**
 * TxnOffsetCommit (key 28): stores group offsets that take effect when the producer's transaction commits.
 *
 * Versions: v2 leader epochs; v3 flexible, and member and generation are checked (KIP-447); v5 the offsets are added to
 * the transaction implicitly (KIP-890); v6 topic ids instead of names (KIP-1319).
 *
 * A group-level error is returned for each partition. Before v6, a stale member epoch or an unknown group gets
 * ILLEGAL_GENERATION.
 * @see KIP-98
 */
import { coordinatorPartition } from "@chronik-effect/core/coordinator/CoordinatorPartition.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import {
  TxnOffsetCommitApi,
  type TxnOffsetCommitRequest,
  type TxnOffsetCommitResponse
} from "@chronik-effect/core/protocol/messages/28_TxnOffsetCommit.ts"
import { TRANSACTIONS_V2 } from "@chronik-effect/core/transaction/Transaction.ts"
import { Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { TransactionVerification } from "../../coordinator/TransactionVerification.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { offsetResponses, planOffsets } from "../groups/OffsetsToCommit.ts"
import type { Handler } from "../request/Handler.ts"

const ABORTABLE_FROM = 4
const IMPLICIT_ADD_FROM = 5
const BY_ID_FROM = 6
const MEMBER_EPOCHS_FROM = 6

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const verification = yield* TransactionVerification
  const metadata = yield* MetadataStore
  const { nodeId } = yield* NodeConfig

  const handler: Handler<TxnOffsetCommitRequest, TxnOffsetCommitResponse> = {
    api: TxnOffsetCommitApi,
    handle: (request, { apiVersion }) => {
      const { transactionalId, groupId, producerId, producerEpoch } = request
      const planned = planOffsets(request.topics, metadata.image(), apiVersion >= BY_ID_FROM)
      const { offsets } = planned
      const respond = (codeOf: (slot: number) => ErrorCode): TxnOffsetCommitResponse => ({
        throttleTimeMs: 0,
        topics: offsetResponses(planned, codeOf)
      })
      const rejected = (errorCode: ErrorCode) => respond(() => errorCode)
      if (groupId === "") return Effect.succeed(rejected(ErrorCode.INVALID_GROUP_ID))
      if (offsets.length === 0) return Effect.succeed(rejected(ErrorCode.NONE))
      return Effect.gen(function* () {
        const topic = metadata.image().topic(OFFSETS_TOPIC)
        if (topic === undefined) return rejected(ErrorCode.NOT_COORDINATOR)
        const partition = coordinatorPartition(groupId, topic.partitions.length)
        // Check this first, so that a request to the wrong node does not add the partition to the transaction.
        if (topic.partitions[partition]!.leader !== nodeId) return rejected(ErrorCode.NOT_COORDINATOR)
        const producer = { producerId, producerEpoch }
        const joins = apiVersion >= IMPLICIT_ADD_FROM
        const options = { joins, knowsAbortable: apiVersion >= ABORTABLE_FROM }
        const asked = [{ topic: OFFSETS_TOPIC, partition }]
        const [verified] = yield* verification.ask(transactionalId, producer, asked, options)
        if (verified!.errorCode !== ErrorCode.NONE) return rejected(toGroupError(verified!.errorCode, joins))
        const { errorCodes } = yield* groups.ask({
          _tag: "Commit",
          groupId,
          generationId: request.generationIdOrMemberEpoch,
          memberId: request.memberId,
          groupInstanceId: request.groupInstanceId,
          beforeMemberEpochs: apiVersion < MEMBER_EPOCHS_FROM,
          retentionTimeMs: -1,
          offsets,
          producer: { ...producer, transactionVersion: joins ? TRANSACTIONS_V2 : 0 }
        })
        return respond((slot) => errorCodes[slot] ?? ErrorCode.UNKNOWN_SERVER_ERROR)
      })
    }
  }
  return handler
})

/** Maps errors of the transaction coordinator to errors that make a client retry at the group coordinator. */
const toGroupError = (errorCode: ErrorCode, joins: boolean): ErrorCode => {
  switch (errorCode) {
    case ErrorCode.CONCURRENT_TRANSACTIONS:
      return joins ? errorCode : ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    case ErrorCode.NOT_COORDINATOR:
    case ErrorCode.COORDINATOR_NOT_AVAILABLE:
    case ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
      return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    default:
      return errorCode
  }
}
