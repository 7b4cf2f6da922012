/** The parts of a Produce response, and the error codes and messages that Kafka puts into them. */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import {
  ProduceApi,
  type ProduceRequest,
  type ProduceResponse
} from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import type { Request } from "../../network/RequestHandler.ts"
import type { Append } from "../../replication/Append.ts"
import type { CurrentLeaders } from "../request/CurrentLeaders.ts"
import type { RejectedBatch } from "./IncomingBatch.ts"

type EncodedTopic = Partially<ProduceResponse["responses"][number]>
type EncodedPartition = NonNullable<EncodedTopic["partitionResponses"]>[number]

export type PartitionResponse = { -readonly [K in keyof EncodedPartition]: EncodedPartition[K] }
export type TopicResponse = EncodedTopic & { readonly partitionResponses: ReadonlyArray<PartitionResponse> }

/** The `baseOffset` of a partition response whose append is still in progress. */
export const PENDING = -2

export const isPending = (append: Append): boolean => (append.tag as PartitionResponse).baseOffset === PENDING

/** Creates a partition response with all fields set, so that all responses share one hidden class. */
export const pendingResponse = (index: number): PartitionResponse => ({
  index,
  errorCode: ErrorCode.NONE,
  baseOffset: PENDING,
  logAppendTimeMs: -1,
  logStartOffset: -1,
  recordErrors: [],
  errorMessage: null
})

/** Kafka returns the log start offset with every error except these. */
const WITHOUT_LOG_START: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.REQUEST_TIMED_OUT
])

export function setError(response: PartitionResponse, errorCode: ErrorCode): void {
  response.errorCode = errorCode
  response.baseOffset = -1
  response.logAppendTimeMs = -1
  if (WITHOUT_LOG_START.has(errorCode)) response.logStartOffset = -1
}

export function describeRejection(response: PartitionResponse, rejected: RejectedBatch): void {
  if (rejected.beforeLog) response.logStartOffset = -1
  response.errorMessage = rejected.message
  response.recordErrors = rejected.recordErrors.map((e) => ({
    batchIndex: e.batchIndex,
    batchIndexErrorMessage: e.message
  }))
}

/**
 * Adds the current leader to each partition response that needs it. Returns the leaders' endpoints, which are a
 * top-level response field.
 */
export function addLeaders(
  topics: ReadonlyArray<TopicResponse>,
  leaders: CurrentLeaders
): Partially<ProduceResponse>["nodeEndpoints"] {
  for (const { name = "", topicId = ZERO_UUID, partitionResponses } of topics) {
    for (const response of partitionResponses) {
      if (response.errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER) continue
      const currentLeader = leaders.of({ name, topicId }, response.index!)
      if (currentLeader !== undefined) response.currentLeader = currentLeader
    }
  }
  return leaders.endpoints
}

/** The messages for failed transaction verifications. */
export const VERIFICATION_MESSAGES: ReadonlyMap<ErrorCode, string> = new Map([
  [ErrorCode.INVALID_TXN_STATE, "The partition was not added to the producer's transaction."],
  [
    ErrorCode.NOT_ENOUGH_REPLICAS,
    "The transaction coordinator cannot currently verify that the partition was added to the transaction. Send " +
      "the records again."
  ]
])

/** Maps coordinator errors to errors that make a producer retry without looking for another leader. */
export const toProduceError = (errorCode: ErrorCode, joins: boolean): ErrorCode => {
  switch (errorCode) {
    case ErrorCode.CONCURRENT_TRANSACTIONS:
      return joins ? errorCode : ErrorCode.NOT_ENOUGH_REPLICAS
    case ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
    case ErrorCode.COORDINATOR_NOT_AVAILABLE:
    case ErrorCode.NOT_COORDINATOR:
      return ErrorCode.NOT_ENOUGH_REPLICAS
    default:
      return errorCode
  }
}

export const respondInvalidAcks = (request: Request, body: ProduceRequest): void => {
  const responses = body.topicData.map((topic) => ({
    name: topic.name,
    topicId: topic.topicId,
    partitionResponses: topic.partitionData.map((data) => ({
      ...pendingResponse(data.index),
      baseOffset: -1,
      errorCode: ErrorCode.INVALID_REQUIRED_ACKS
    }))
  }))
  request.respond(encodeResponseFrame(ProduceApi, request.apiVersion, request.correlationId, { responses }))
}

export function closeOnError({ clientId, connection }: Request, errorCode: ErrorCode): void {
  connection.close(
    `a produce request with acks=0 from client ${clientId ?? "(unnamed)"} failed with ` +
      `${errorName(errorCode)}; closing the connection is the only way to notify the client`
  )
}
