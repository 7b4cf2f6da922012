/** Resets a partition that has no intact replica. Only chronik-effect supports this request. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toBroker, toController } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ResetPartitionApi } from "@chronik-effect/core/protocol/private/ResetPartition.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

export interface ResetOutcome {
  /** Whether the cluster accepted the request. */
  readonly accepted: boolean
  /** A description of the data that is lost, or the reason for the rejection. */
  readonly message: string
  /** Whether the only replica is repaired instead, and keeps its intact records. */
  readonly isRepair: boolean
  /** The offset at which the empty log restarts. There is none if the partition continues from an incomplete copy. */
  readonly restartOffset: number | undefined
}

/**
 * Resets a partition, or repairs its only replica. Without `execute`, it only describes the result. A repair needs the
 * node with the replica, and a reset the controller.
 */
export const resetPartition = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  partition: number,
  execute: boolean
): Effect.fn.Return<ResetOutcome, ClientError> {
  const ask = Effect.fnUntraced(function* (connection: Connection): Effect.fn.Return<ResetOutcome, ClientError> {
    const response = yield* connection.request(ResetPartitionApi, { topic, partition, execute }, client.timeoutMs)
    const { errorCode, description: message, isRepair } = response
    if (message === null)
      return yield* brokerError(errorCode || ErrorCode.UNKNOWN_SERVER_ERROR, `Resetting ${topic}-${partition}`)
    const restartOffset = response.restartOffset < 0 ? undefined : response.restartOffset
    return { accepted: errorCode === ErrorCode.NONE, message, isRepair, restartOffset }
  })
  const { topics, brokers } = yield* client.retry(() => client.metadata([topic]))
  const found = topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === partition)
  const hasOnlyReplica = found?.replicaNodes.length === 1 && brokers.some(({ nodeId }) => nodeId === found.leaderId)
  return yield* hasOnlyReplica ? client.at(toBroker(found.leaderId), ask) : client.at(toController(), ask)
})
