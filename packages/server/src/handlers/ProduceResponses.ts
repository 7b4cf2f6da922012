/** The parts of a Produce response, and the error codes and messages that Kafka puts into them. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Partially } from "@chronik-effect/core/protocol/Descriptor.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import {
  ProduceApi,
  type ProduceRequest,
  type ProduceResponse
} from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import type { Request } from "../network/RequestHandler.ts"
import type { Append } from "../replication/Append.ts"

export type TopicResponse = Partially<ProduceResponse["responses"][number]>
export type PartitionResponse = {
  -readonly [K in keyof NonNullable<TopicResponse["partitionResponses"]>[number]]: NonNullable<
    TopicResponse["partitionResponses"]
  >[number][K]
}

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
export const WITHOUT_LOG_START: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.REQUEST_TIMED_OUT
])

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
