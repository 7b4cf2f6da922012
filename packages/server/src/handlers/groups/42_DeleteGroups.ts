/**
 * DeleteGroups (key 42): deletes groups that have no members, along with their committed offsets.
 *
 * Versions: v1 throttle time; v2 flexible; v3 error messages.
 *
 * A group that is listed twice gets one result. An error for one group (NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND) does not
 * affect the others.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DeleteGroupsApi,
  type DeleteGroupsRequest,
  type DeleteGroupsResponse
} from "@chronik-effect/core/protocol/messages/42_DeleteGroups.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import type { Handler } from "../request/Handler.ts"
import { forEachGroup } from "./ForEachGroup.ts"

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const deleteOne = (groupId: string) =>
    Effect.map(groups.ask({ _tag: "DeleteGroup", groupId }), ({ errorCode }) => ({
      groupId,
      errorCode,
      errorMessage: messageOf(groupId, errorCode)
    }))
  const handler: Handler<DeleteGroupsRequest, DeleteGroupsResponse> = {
    api: DeleteGroupsApi,
    handle: ({ groupsNames }) =>
      Effect.map(forEachGroup(new Set(groupsNames), deleteOne), (results) => ({
        throttleTimeMs: 0,
        results
      }))
  }
  return handler
})

const messageOf = (groupId: string, errorCode: ErrorCode): string | null => {
  switch (errorCode) {
    case ErrorCode.NONE:
      return null
    case ErrorCode.NON_EMPTY_GROUP:
      return `Group ${groupId} has members: stop them before deleting the group.`
    case ErrorCode.GROUP_ID_NOT_FOUND:
      return `Group ${groupId} not found.`
    default:
      return `Cannot delete group ${groupId}: its coordinator is not available. Try again.`
  }
}
