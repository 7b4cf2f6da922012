/**
 * AddOffsetsToTxn (key 25): adds a group's offsets to a transaction, by adding the partition of `__consumer_offsets`
 * that stores them.
 *
 * Versions: v2 PRODUCER_FENCED; v3 flexible.
 * @see KIP-98
 */
import { coordinatorPartition } from "@chronik-effect/core/coordinator/CoordinatorPartition.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import {
  AddOffsetsToTxnApi,
  type AddOffsetsToTxnRequest,
  type AddOffsetsToTxnResponse
} from "@chronik-effect/core/protocol/messages/25_AddOffsetsToTxn.ts"
import { partitionSet } from "@chronik-effect/core/transaction/PartitionSet.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { TransactionCoordinator } from "../../coordinator/TransactionCoordinator.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"
import { downgradeFenced } from "./TransactionErrors.ts"

const FENCED_FROM = 2

export const make = Effect.gen(function* () {
  const coordinator = yield* TransactionCoordinator
  const groups = yield* GroupCoordinator
  const metadata = yield* MetadataStore

  const handler: Handler<AddOffsetsToTxnRequest, AddOffsetsToTxnResponse> = {
    api: AddOffsetsToTxnApi,
    handle: ({ transactionalId, producerId, producerEpoch, groupId }, { apiVersion }) =>
      Effect.gen(function* () {
        // Create the offsets topic if it does not exist yet, by looking up the group's coordinator. A producer can have
        // offsets to commit before any client has done that lookup.
        if (metadata.image().topic(OFFSETS_TOPIC) === undefined) yield* groups.find(groupId)
        const topic = metadata.image().topic(OFFSETS_TOPIC)
        if (topic === undefined) return { throttleTimeMs: 0, errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }
        const partition = coordinatorPartition(groupId, topic.partitions.length)
        const partitions = partitionSet([[OFFSETS_TOPIC, [partition]]])
        const { errorCode } = yield* coordinator.ask({
          _tag: "Enrol",
          transactionalId,
          producerId,
          producerEpoch,
          partitions,
          clientVersion: 0
        })
        return { throttleTimeMs: 0, errorCode: downgradeFenced(errorCode, apiVersion >= FENCED_FROM) }
      })
  }
  return handler
})
