/**
 * IncrementalAlterConfigs: sets (0), deletes (1), appends to (2) or subtracts from (3) individual configs (KIP-339).
 *
 * - v1: flexible.
 */
import { changingApi } from "../codec/Api.ts"
import { array, bool, int8, int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toConfigOwner } from "../codec/Destination.ts"

export const IncrementalAlterConfigsRequest = message(
  "IncrementalAlterConfigsRequest",
  { versions: "0-1", flexible: "1+" },
  {
    resources: array("0+", {
      resourceType: int8("0+", { mapKey: true }),
      resourceName: string("0+", { mapKey: true }),
      configs: array("0+", {
        name: string("0+", { mapKey: true }),
        configOperation: int8("0+", { mapKey: true }),
        value: string("0+", { nullable: true })
      })
    }),
    validateOnly: bool("0+")
  }
)
export type IncrementalAlterConfigsRequest = TypeOf<typeof IncrementalAlterConfigsRequest>

export const IncrementalAlterConfigsResponse = message(
  "IncrementalAlterConfigsResponse",
  { versions: "0-1", flexible: "1+" },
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
export type IncrementalAlterConfigsResponse = TypeOf<typeof IncrementalAlterConfigsResponse>

export const IncrementalAlterConfigsApi = changingApi(
  44,
  "IncrementalAlterConfigs",
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  { goesTo: ({ resources }) => toConfigOwner(resources?.[0]) }
)
