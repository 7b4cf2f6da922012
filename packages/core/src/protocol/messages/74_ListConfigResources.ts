/**
 * ListConfigResources: lists the names of resources that have their own configs.
 *
 * - v0: only client metrics subscriptions (KIP-714).
 * - v1: any resource type (KIP-1142). An empty list means all types.
 */
import { readingApi } from "../codec/Api.ts"
import { array, int8, int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toController } from "../codec/Destination.ts"

export const ListConfigResourcesRequest = message(
  "ListConfigResourcesRequest",
  { versions: "0-1", flexible: "0+" },
  {
    resourceTypes: array("1+", "int8")
  }
)
export type ListConfigResourcesRequest = TypeOf<typeof ListConfigResourcesRequest>

export const ListConfigResourcesResponse = message(
  "ListConfigResourcesResponse",
  { versions: "0-1", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    configResources: array("0+", {
      resourceName: string("0+"),
      resourceType: int8("1+", { default: 16, ignorable: true })
    })
  }
)
export type ListConfigResourcesResponse = TypeOf<typeof ListConfigResourcesResponse>

export const ListConfigResourcesApi = readingApi(
  74,
  "ListConfigResources",
  ListConfigResourcesRequest,
  ListConfigResourcesResponse,
  { goesTo: toController }
)
