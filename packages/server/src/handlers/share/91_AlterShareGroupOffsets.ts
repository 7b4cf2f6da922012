/**
 * AlterShareGroupOffsets (key 91): sets the start offsets of an empty share group, and creates the group if necessary.
 * @see KIP-932
 */
import { shareDisabledReason } from "@chronik-effect/core/metadata/ShareVersion.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  AlterShareGroupOffsetsApi,
  type AlterShareGroupOffsetsRequest,
  type AlterShareGroupOffsetsResponse
} from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const metadata = yield* MetadataStore
  const handler: Handler<AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse> = {
    api: AlterShareGroupOffsetsApi,
    handle: (request) => {
      const errorMessage = shareDisabledReason(metadata.image())
      if (errorMessage !== undefined) return Effect.succeed({ errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage })
      return groups.ask({ _tag: "AlterShareOffsets", ...request })
    }
  }
  return handler
})
