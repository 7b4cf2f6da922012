/**
 * ResetPartition (private): repairs a damaged only replica that is on this node, or else resets a partition whose
 * replicas are all lost.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { fitMessage } from "@chronik-effect/core/protocol/codec/Codec.ts"
import {
  ResetPartitionApi,
  type ResetPartitionRequest,
  type ResetPartitionResponse
} from "@chronik-effect/core/protocol/private/ResetPartition.ts"
import { Effect } from "effect"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { type ResetResult, resetPartition } from "../../metadata/PartitionResets.ts"
import { repairLastReplica } from "../../replication/LastReplicaRepair.ts"
import { Partitions } from "../../replication/Partitions.ts"
import type { Handler } from "../request/Handler.ts"

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const local = yield* Partitions
  const handle = Effect.fnUntraced(function* (
    request: ResetPartitionRequest
  ): Effect.fn.Return<ResetPartitionResponse> {
    const { topic, partition, execute } = request
    const replica = local.find(topic, partition)
    const repair = replica === undefined ? undefined : yield* repairLastReplica(replica, execute)
    const outcome: ResetResult = repair ?? (yield* resetPartition(store, topic, partition, execute))
    const { errorCode, message, restartOffset = -1 } = outcome
    const description = message && fitMessage(message)
    return { throttleTimeMs: 0, errorCode, description, isRepair: repair?.errorCode === ErrorCode.NONE, restartOffset }
  })
  return { api: ResetPartitionApi, handle } satisfies Handler<ResetPartitionRequest, ResetPartitionResponse>
})
