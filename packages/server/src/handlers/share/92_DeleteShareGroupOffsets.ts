/**
 * DeleteShareGroupOffsets (key 92): deletes an empty share group's delivery state for some topics.
 * @see KIP-932
 */
import { shareDisabledReason } from "@chronik-effect/core/metadata/ShareVersion.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DeleteShareGroupOffsetsApi,
  type DeleteShareGroupOffsetsRequest,
  type DeleteShareGroupOffsetsResponse
} from "@chronik-effect/core/protocol/messages/92_DeleteShareGroupOffsets.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const metadata = yield* MetadataStore
  const handler: Handler<DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse> = {
    api: DeleteShareGroupOffsetsApi,
    handle: (request) => {
      const errorMessage = shareDisabledReason(metadata.image())
      if (errorMessage !== undefined) return Effect.succeed({ errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage })
      return groups.ask({ _tag: "DeleteShareOffsets", ...request })
    }
  }
  return handler
})
