/**
 * DeleteTopics: deletes topics by name or, from v6, by id.
 *
 * - v4: flexible. v5: an error message and THROTTLING_QUOTA_EXCEEDED (KIP-599).
 * - v6: `topics` replaces `topicNames` (KIP-516).
 */
import { changingApi } from "../codec/Api.ts"
import { array, int16, int32, message, string, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toController } from "../codec/Destination.ts"

export const DeleteTopicsRequest = message(
  "DeleteTopicsRequest",
  { versions: "1-6", flexible: "4+" },
  {
    topics: array("6+", {
      name: string("6+", { nullable: true, default: null }),
      topicId: uuid("6+")
    }),
    topicNames: array("0-5", "string", { ignorable: true }),
    timeoutMs: int32("0+")
  }
)
export type DeleteTopicsRequest = TypeOf<typeof DeleteTopicsRequest>

export const DeleteTopicsResponse = message(
  "DeleteTopicsResponse",
  { versions: "1-6", flexible: "4+" },
  {
    throttleTimeMs: int32("1+", { ignorable: true }),
    responses: array("0+", {
      name: string("0+", { nullable: "6+", mapKey: true }),
      topicId: uuid("6+", { ignorable: true }),
      errorCode: int16("0+"),
      errorMessage: string("5+", { nullable: true, default: null, ignorable: true })
    })
  }
)
export type DeleteTopicsResponse = TypeOf<typeof DeleteTopicsResponse>

export const DeleteTopicsApi = changingApi(20, "DeleteTopics", DeleteTopicsRequest, DeleteTopicsResponse, {
  goesTo: toController
})
