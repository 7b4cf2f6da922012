/**
 * AlterConfigs: replaces *all* dynamic configs of a resource. Superseded by IncrementalAlterConfigs (KIP-339).
 *
 * - v2: flexible.
 */
import { changingApi } from "../codec/Api.ts"
import { array, bool, int8, int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toConfigOwner } from "../codec/Destination.ts"

export const AlterConfigsRequest = message(
  "AlterConfigsRequest",
  { versions: "0-2", flexible: "2+" },
  {
    resources: array("0+", {
      resourceType: int8("0+", { mapKey: true }),
      resourceName: string("0+", { mapKey: true }),
      configs: array("0+", {
        name: string("0+", { mapKey: true }),
        value: string("0+", { nullable: true })
      })
    }),
    validateOnly: bool("0+")
  }
)
export type AlterConfigsRequest = TypeOf<typeof AlterConfigsRequest>

export const AlterConfigsResponse = message(
  "AlterConfigsResponse",
  { versions: "0-2", flexible: "2+" },
  {
    throttleTimeMs: int32("0+"),
    responses: array("0+", {
      errorCode: int16("0+"),
      errorMessage: string("0+", { nullable: true }),
      resourceType: int8("0+"),
      resourceName: string("0+")
    })
  }
)
export type AlterConfigsResponse = TypeOf<typeof AlterConfigsResponse>

export const AlterConfigsApi = changingApi(33, "AlterConfigs", AlterConfigsRequest, AlterConfigsResponse, {
  goesTo: ({ resources }) => toConfigOwner(resources?.[0])
})
