/**
 * FindCoordinator: finds the coordinator for a group (key type 0), a transaction (1) or a share group (2).
 *
 * - v1: key type. v3: flexible. v4: multiple keys, each with its own error (KIP-699).
 * - v5: TRANSACTION_ABORTABLE (KIP-890). v6: share groups, with the key "group:topicId:partition" (KIP-932).
 */
import { readingApi } from "../codec/Api.ts"
import { array, int8, int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toAny } from "../codec/Destination.ts"

export const FindCoordinatorRequest = message(
  "FindCoordinatorRequest",
  { versions: "0-6", flexible: "3+" },
  {
    key: string("0-3"),
    keyType: int8("1+"),
    coordinatorKeys: array("4+", "string")
  }
)
export type FindCoordinatorRequest = TypeOf<typeof FindCoordinatorRequest>

export const FindCoordinatorResponse = message(
  "FindCoordinatorResponse",
  { versions: "0-6", flexible: "3+" },
  {
    throttleTimeMs: int32("1+", { ignorable: true }),
    errorCode: int16("0-3"),
    errorMessage: string("1-3", { nullable: true, ignorable: true }),
    nodeId: int32("0-3"),
    host: string("0-3"),
    port: int32("0-3"),
    coordinators: array("4+", {
      key: string("4+"),
      nodeId: int32("4+"),
      host: string("4+"),
      port: int32("4+"),
      errorCode: int16("4+"),
      errorMessage: string("4+", { nullable: true, ignorable: true })
    })
  }
)
export type FindCoordinatorResponse = TypeOf<typeof FindCoordinatorResponse>

export const FindCoordinatorApi = readingApi(10, "FindCoordinator", FindCoordinatorRequest, FindCoordinatorResponse, {
  goesTo: toAny
})
