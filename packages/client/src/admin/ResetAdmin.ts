/** Resets a partition that has no intact replica. Only chronik-effect supports this request. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import { ResetElection } from "@chronik-effect/core/protocol/ResetElection.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

export interface ResetOutcome {
  /** Whether the cluster accepted the request. */
  readonly accepted: boolean
  /** A description of the data that is lost, or the reason for the rejection. */
  readonly message: string
}

const UNSUPPORTED = "This broker cannot reset a partition. Upgrade all nodes to the current chronik-effect."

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
    const electionType = execute ? ResetElection.EXECUTE : ResetElection.PLAN
    const topicPartitions = [{ topic, partitions: [partition] }]
    const request = { electionType, topicPartitions, timeoutMs: client.timeoutMs }
    const response = yield* connection.request(ElectLeadersApi, request, client.timeoutMs)
    if (response.errorCode === ErrorCode.INVALID_REQUEST) return { accepted: false, message: UNSUPPORTED }
    const result = response.replicaElectionResults[0]?.partitionResult[0]
    if (response.errorCode !== ErrorCode.NONE || result?.errorMessage == null) {
      const errorCode = response.errorCode || result?.errorCode || ErrorCode.UNKNOWN_SERVER_ERROR
      return yield* brokerError(errorCode, `Resetting ${topic}-${partition}`)
    }
    return { accepted: result.errorCode === ErrorCode.NONE, message: result.errorMessage }
  })
  const { topics, brokers } = yield* client.atAny(() => client.metadata([topic]))
  const found = topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === partition)
  const hasOnlyReplica = found?.replicaNodes.length === 1 && brokers.some(({ nodeId }) => nodeId === found.leaderId)
  return yield* hasOnlyReplica ? client.atBroker(found.leaderId, ask) : client.atController(ask)
})
