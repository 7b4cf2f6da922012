/** DescribePermission: asks a node whether the caller has a permission. Only a node with an authorizer offers it. */
import { readingApi } from "../codec/Api.ts"
import { bool, int8, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toAny } from "../codec/Destination.ts"
import { DescribeClusterApi } from "../messages/60_DescribeCluster.ts"

export const DescribePermissionRequest = message(
  "DescribePermissionRequest",
  { versions: "0", flexible: "0+" },
  { operation: int8("0+"), resourceType: int8("0+"), name: string("0+") }
)
export type DescribePermissionRequest = TypeOf<typeof DescribePermissionRequest>

export const DescribePermissionResponse = message(
  "DescribePermissionResponse",
  { versions: "0", flexible: "0+" },
  { throttleTimeMs: int32("0+"), isPermitted: bool("0+") }
)
export type DescribePermissionResponse = TypeOf<typeof DescribePermissionResponse>

export const DescribePermissionApi = {
  ...readingApi(30_009, "DescribePermission", DescribePermissionRequest, DescribePermissionResponse, { goesTo: toAny }),
  reportedAs: DescribeClusterApi
}
