/**
 * CheckImportBacklog: asks a node whether a restore must wait for the archiver. If so, the error is
 * THROTTLING_QUOTA_EXCEEDED, and its message gives the reason. The check may start a round of the archiver.
 */
import { changingApi } from "../codec/Api.ts"
import { int16, int32, message, string, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toLeaders } from "../codec/Destination.ts"
import { ProduceApi } from "../messages/00_Produce.ts"

export const CheckImportBacklogRequest = message(
  "CheckImportBacklogRequest",
  { versions: "0", flexible: "0+" },
  {
    /** The backlog is that of this topic and of all importing topics. */
    topicId: uuid("0+")
  }
)
export type CheckImportBacklogRequest = TypeOf<typeof CheckImportBacklogRequest>

export const CheckImportBacklogResponse = message(
  "CheckImportBacklogResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true, default: null })
  }
)
export type CheckImportBacklogResponse = TypeOf<typeof CheckImportBacklogResponse>

export const CheckImportBacklogApi = {
  ...changingApi(30_001, "CheckImportBacklog", CheckImportBacklogRequest, CheckImportBacklogResponse, {
    goesTo: toLeaders
  }),
  reportedAs: ProduceApi
}
