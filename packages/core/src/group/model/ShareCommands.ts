/** The commands and results of share groups. Those for delivery state are in `share/StateCommands.ts`. */
import type { ErrorCode } from "../../model/ErrorCode.ts"
import type {
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse
} from "../../protocol/messages/76_ShareGroupHeartbeat.ts"
import type {
  AlterShareGroupOffsetsRequest,
  AlterShareGroupOffsetsResponse
} from "../../protocol/messages/91_AlterShareGroupOffsets.ts"
import type {
  DeleteShareGroupOffsetsRequest,
  DeleteShareGroupOffsetsResponse
} from "../../protocol/messages/92_DeleteShareGroupOffsets.ts"
import type { ShareStateCommand, ShareStateResult } from "../../share/StateCommands.ts"

export interface ShareHeartbeat extends ShareGroupHeartbeatRequest {
  readonly _tag: "ShareHeartbeat"
  readonly clientId: string
  readonly clientHost: string
}

export interface AlterShareOffsets extends AlterShareGroupOffsetsRequest {
  readonly _tag: "AlterShareOffsets"
}

export interface DeleteShareOffsets extends DeleteShareGroupOffsetsRequest {
  readonly _tag: "DeleteShareOffsets"
}

export type ShareCommand = ShareHeartbeat | AlterShareOffsets | DeleteShareOffsets | ShareStateCommand

type Tagged<Tag, Response> = Tag extends string ? { readonly _tag: Tag } & Omit<Response, "throttleTimeMs"> : never

export type ShareResult =
  | Tagged<"ShareHeartbeat", ShareGroupHeartbeatResponse>
  | Tagged<"AlterShareOffsets", AlterShareGroupOffsetsResponse>
  | Tagged<"DeleteShareOffsets", DeleteShareGroupOffsetsResponse>
  | Tagged<ShareStateCommand["_tag"], ShareStateResult>

export type Problem = readonly [errorCode: ErrorCode, errorMessage: string | null]

/** Returns the result of a command that fails as a whole. */
export const shareRejection = ({ _tag }: ShareCommand, [errorCode, errorMessage]: Problem): ShareResult => {
  switch (_tag) {
    case "ShareHeartbeat":
      return { _tag, errorCode, errorMessage, memberId: null, memberEpoch: 0, heartbeatIntervalMs: 0, assignment: null }
    case "AlterShareOffsets":
    case "DeleteShareOffsets":
      return { _tag, errorCode, errorMessage, responses: [] } as ShareResult
    default:
      return { _tag, errorCode, partitions: [] } as ShareResult
  }
}
