/**
 * Heartbeat (key 12), classic protocol: keeps a member's session alive and tells it whether its group is rebalancing.
 *
 * Versions: v1 throttle time; v3 group instance id (KIP-345); v4 flexible.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  HeartbeatApi,
  type HeartbeatRequest,
  type HeartbeatResponse
} from "@chronik-effect/core/protocol/messages/12_Heartbeat.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import type { Handler } from "../request/Handler.ts"

/** Some clients treat this error as fatal, so Kafka reports success instead. A load resets all session timers. */
const LOADING = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const handler: Handler<HeartbeatRequest, HeartbeatResponse> = {
    api: HeartbeatApi,
    handle: ({ groupId, generationId, memberId, groupInstanceId }) =>
      Effect.map(
        groups.ask({ _tag: "Heartbeat", groupId, generationId, memberId, groupInstanceId }),
        ({ errorCode }) => ({ throttleTimeMs: 0, errorCode: errorCode === LOADING ? ErrorCode.NONE : errorCode })
      )
  }
  return handler
})
