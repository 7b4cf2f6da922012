/**
 * DescribeGroups (key 15): returns the state and members of classic groups.
 *
 * Versions: v1 throttle time; v3 authorized operations; v4 group instance ids; v5 flexible; v6 GROUP_ID_NOT_FOUND
 * (KIP-1043) for a group that does not exist or uses the consumer protocol (see ConsumerGroupDescribe). Earlier
 * versions report such a group as Dead, without an error.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DescribeGroupsApi,
  type DescribeGroupsRequest,
  type DescribeGroupsResponse
} from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { OPERATIONS_NOT_REQUESTED } from "../../metadata/ClusterView.ts"
import type { Handler } from "../request/Handler.ts"
import { forEachGroup } from "./ForEachGroup.ts"

const NOT_FOUND_FROM = 6
/**
 * The `AclOperation` bits of all group operations: read, delete, describe, describe configs and alter configs. Without
 * an authorizer, all are allowed.
 */
export const GROUP_OPERATIONS = (1 << 3) | (1 << 6) | (1 << 8) | (1 << 10) | (1 << 11)

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const handler: Handler<DescribeGroupsRequest, DescribeGroupsResponse> = {
    api: DescribeGroupsApi,
    handle: (request, { apiVersion }) => {
      const authorizedOperations = request.includeAuthorizedOperations ? GROUP_OPERATIONS : OPERATIONS_NOT_REQUESTED
      const describe = (groupId: string) =>
        Effect.map(groups.describe(groupId), ({ errorCode, value }) => {
          if (value === undefined) return { ...nothing(groupId), errorCode }
          if (!("missing" in value)) return { errorCode, authorizedOperations, ...value }
          const dead = { ...nothing(groupId), groupState: "Dead", authorizedOperations }
          if (apiVersion < NOT_FOUND_FROM) return { ...dead, errorCode }
          return {
            ...dead,
            errorCode: ErrorCode.GROUP_ID_NOT_FOUND,
            errorMessage: value.missing,
            authorizedOperations: OPERATIONS_NOT_REQUESTED
          }
        })
      return Effect.map(forEachGroup(request.groups, describe), (responses) => ({
        throttleTimeMs: 0,
        groups: responses
      }))
    }
  }
  return handler
})

const nothing = (groupId: string) => ({ groupId, groupState: "", protocolType: "", protocolData: "", members: [] })
