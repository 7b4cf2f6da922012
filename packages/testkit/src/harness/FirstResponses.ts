/**
 * Kafka creates topics in the background, so the request that causes a creation fails, and the client has to retry. A
 * node waits for the topic instead. A strict harness changes those responses into Kafka's.
 */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { MetadataRequest, MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import type {
  FindCoordinatorRequest,
  FindCoordinatorResponse
} from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import type { ApiName } from "../rules/LoggedRequest.ts"
import type { Struct } from "../rules/Parts.ts"
import type { Harness } from "./Harness.ts"

type Revision = (response: Struct) => Struct

/** By the key type of FindCoordinator. */
const COORDINATOR_TOPICS = ["__consumer_offsets", "__transaction_state"]
const NO_TOPIC = { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, topicId: ZERO_UUID, partitions: [] }
const NO_COORDINATOR = {
  errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE,
  errorMessage: "The coordinator is not available.",
  nodeId: -1,
  host: "",
  port: -1
}

/** An earlier error, such as a missing permission, stays. */
const failed = (result: { readonly errorCode?: number }, failure: Struct): Struct =>
  result.errorCode === ErrorCode.NONE ? { ...result, ...failure } : result

const withoutCoordinators: Revision = (response) => {
  const { coordinators = [] } = response as FindCoordinatorResponse
  if (coordinators.length === 0) return failed(response, NO_COORDINATOR)
  return { ...response, coordinators: coordinators.map((one) => failed(one, NO_COORDINATOR)) }
}

/** Returns the change to a request's response, if it needs one. Call this before the handler runs. */
export function revisionOf(harness: Harness, api: ApiName, body: Struct): Revision | undefined {
  if (!harness.isStrict) return undefined
  const isMissing = (topic: string | null | undefined): boolean =>
    typeof topic === "string" && !harness.nodes.some((node) => node.knowsTopic(topic))
  if (api === "FindCoordinator") {
    const { keyType, coordinatorKeys, key } = body as FindCoordinatorRequest
    const hasKeys = key !== "" || coordinatorKeys.length > 0
    return hasKeys && isMissing(COORDINATOR_TOPICS[keyType]) ? withoutCoordinators : undefined
  }
  if (api !== "Metadata") return undefined
  const missing = new Set((body as MetadataRequest).topics?.map(({ name }) => name).filter(isMissing))
  if (missing.size === 0) return undefined
  return (response) => ({
    ...response,
    topics: (response as MetadataResponse).topics.map((one) => (missing.has(one.name) ? failed(one, NO_TOPIC) : one))
  })
}
