/**
 * SyncGroup (key 14), classic protocol: the group leader submits the assignment, and each member receives its share.
 * The response waits until the assignment is committed.
 *
 * Versions: v1 throttle time; v3 group instance id (KIP-345); v4 flexible; v5 protocol type and name, which are
 * mandatory and must match the group's (KIP-559).
 */
import { type SyncCommand, syncError } from "@chronik-effect/core/group/model/Commands.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  SyncGroupApi,
  type SyncGroupRequest,
  type SyncGroupResponse
} from "@chronik-effect/core/protocol/messages/14_SyncGroup.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import type { Handler } from "../request/Handler.ts"

const PROTOCOL_MANDATORY_FROM = 5
/** Java's consumer ends at this error, so Kafka makes the member join again. A load forgets a running rebalance. */
const LOADING = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const handler: Handler<SyncGroupRequest, SyncGroupResponse> = {
    api: SyncGroupApi,
    handle: (request, { apiVersion }) => {
      const named = request.protocolType !== null && request.protocolName !== null
      const response =
        apiVersion >= PROTOCOL_MANDATORY_FROM && !named
          ? Effect.succeed(syncError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL))
          : groups.ask(commandOf(request))
      return Effect.map(response, ({ _tag, errorCode, ...result }) => ({
        ...result,
        throttleTimeMs: 0,
        errorCode: errorCode === LOADING ? ErrorCode.REBALANCE_IN_PROGRESS : errorCode
      }))
    }
  }
  return handler
})

/**
 * Builds the command. Must run in the socket callback, because it copies fields that point into the receive buffer,
 * which is reused after the callback.
 */
const commandOf = (request: SyncGroupRequest): SyncCommand => ({
  _tag: "Sync",
  groupId: request.groupId,
  generationId: request.generationId,
  memberId: request.memberId,
  groupInstanceId: request.groupInstanceId,
  protocolType: request.protocolType,
  protocolName: request.protocolName,
  assignments: request.assignments.map(({ memberId, assignment }) => ({
    memberId,
    assignment: new Uint8Array(assignment)
  }))
})
