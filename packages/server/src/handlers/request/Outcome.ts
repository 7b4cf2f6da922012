/**
 * Decides whether a response counts as a failure, for the metrics and the traces.
 *
 * Kafka's protocol also uses error codes for ordinary answers. A code is no failure if it says that the subject of a
 * question does not exist, or if it is a regular step of a handshake.
 */
import { shortened } from "@chronik-effect/core/base/Printable.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { apiName } from "@chronik-effect/core/protocol/ApiKeys.ts"
import type { MetadataRequest } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import type { HeartbeatRequest } from "@chronik-effect/core/protocol/messages/12_Heartbeat.ts"
import { firstErrorIn, firstFailureIn } from "./ResponseErrors.ts"

export interface Outcome {
  /** The first error code that is a failure, or NONE. */
  readonly errorCode: number
  /** If nothing has failed, the first error code that is an answer, or NONE. */
  readonly answerCode: number
  /** The topic that the code is about, if the response names it. */
  readonly topic: string | null
}

const SUCCESS: Outcome = { errorCode: ErrorCode.NONE, answerCode: ErrorCode.NONE, topic: null }

/** The APIs that only ask. */
const QUESTION = /^(Describe|List)|Describe$|^OffsetFetch$/

const ABSENT: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.TRANSACTIONAL_ID_NOT_FOUND,
  ErrorCode.RESOURCE_NOT_FOUND,
  ErrorCode.SECURITY_DISABLED,
  ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED
])

const STEPS: Readonly<Record<string, number>> = {
  // The response lists the versions to try.
  ApiVersions: ErrorCode.UNSUPPORTED_VERSION,
  // The response has the id with which the client joins.
  JoinGroup: ErrorCode.MEMBER_ID_REQUIRED,
  // This is how a member learns of a rebalance.
  Heartbeat: ErrorCode.REBALANCE_IN_PROGRESS
}

const AUTO_CREATION_OPTIONAL_FROM = 4

interface Asked {
  readonly apiKey: number
  readonly apiVersion: number
}

function onlyAsks(api: string, version: number, body: unknown): boolean {
  // A client that allows auto-creation means to use the topic.
  if (api === "Metadata")
    return version >= AUTO_CREATION_OPTIONAL_FROM && !(body as MetadataRequest).allowAutoTopicCreation
  // A heartbeat without a generation is not from a member. It tests the access to the group.
  if (api === "Heartbeat") return (body as HeartbeatRequest).generationId <= 0
  return QUESTION.test(api)
}

export function outcomeOf({ apiKey, apiVersion }: Asked, body: unknown, response: unknown): Outcome {
  const first = firstFailureIn(response)
  if (first === undefined) return SUCCESS
  const api = apiName(apiKey)
  const isQuestion = onlyAsks(api, apiVersion, body)
  const isFailure = (code: number): boolean => code !== STEPS[api] && !(isQuestion && ABSENT.has(code))
  const errorCode = firstErrorIn(response, isFailure)
  const { name } = (firstFailureIn(response, isFailure) ?? first) as { readonly name?: unknown }
  return {
    errorCode,
    answerCode: errorCode === ErrorCode.NONE ? first.errorCode : ErrorCode.NONE,
    topic: (api === "Metadata" || api === "CreateTopics") && typeof name === "string" ? shortened(name) : null
  }
}
