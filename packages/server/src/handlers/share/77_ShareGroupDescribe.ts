/**
 * ShareGroupDescribe (key 77): returns the state, members and assignments of share groups.
 *
 * A group that is named several times is described once.
 * @see KIP-932
 */
import { shareDisabledReason } from "@chronik-effect/core/metadata/ShareVersion.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import {
  ShareGroupDescribeApi,
  type ShareGroupDescribeRequest,
  type ShareGroupDescribeResponse
} from "@chronik-effect/core/protocol/messages/77_ShareGroupDescribe.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { GROUP_OPERATIONS } from "../groups/15_DescribeGroups.ts"
import { forEachGroup } from "../groups/ForEachGroup.ts"
import type { Handler } from "../request/Handler.ts"

type Described = Partially<ShareGroupDescribeResponse["groups"][number]>

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const metadata = yield* MetadataStore

  const describe = (groupId: string, includesOperations: boolean): Effect.Effect<Described> => {
    const errorMessage = shareDisabledReason(metadata.image())
    if (errorMessage !== undefined)
      return Effect.succeed({ groupId, errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage })
    if (groupId === "") return Effect.succeed({ groupId, errorCode: ErrorCode.INVALID_GROUP_ID })
    return Effect.map(groups.describeShare(groupId), ({ errorCode, value }) =>
      includesOperations && value?.errorCode === ErrorCode.NONE
        ? { ...value, authorizedOperations: GROUP_OPERATIONS }
        : (value ?? { groupId, errorCode })
    )
  }

  const handler: Handler<ShareGroupDescribeRequest, ShareGroupDescribeResponse> = {
    api: ShareGroupDescribeApi,
    handle: ({ groupIds, includeAuthorizedOperations }) =>
      Effect.map(
        forEachGroup(new Set(groupIds), (groupId) => describe(groupId, includeAuthorizedOperations)),
        (described) => ({ groups: described })
      )
  }
  return handler
})
