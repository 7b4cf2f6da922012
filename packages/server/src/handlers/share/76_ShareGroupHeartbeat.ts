/**
 * ShareGroupHeartbeat (key 76): a member joins, stays in or leaves a share group, and receives its assignment.
 * @see KIP-932
 */
import { shareDisabledReason } from "@chronik-effect/core/metadata/ShareVersion.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  ShareGroupHeartbeatApi,
  type ShareGroupHeartbeatRequest,
  type ShareGroupHeartbeatResponse
} from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const metadata = yield* MetadataStore
  const handler: Handler<ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse> = {
    api: ShareGroupHeartbeatApi,
    handle: (request, { clientId, clientHost }) => {
      const errorMessage = shareDisabledReason(metadata.image())
      if (errorMessage !== undefined) return Effect.succeed({ errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage })
      return groups.ask({ _tag: "ShareHeartbeat", ...request, clientId: clientId ?? "", clientHost })
    }
  }
  return handler
})
