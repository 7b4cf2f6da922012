/** DescribePermission: asks a node whether the caller has a permission. Only a node with an authorizer offers it. */
import { readingApi } from "../codec/Api.ts"
import { array, bool, int8, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toAny } from "../codec/Destination.ts"
import { DescribeClusterApi } from "../messages/60_DescribeCluster.ts"

const NEED = { operation: int8("0+"), resourceType: int8("0+"), name: string("0+") }

export const DescribePermissionRequest = message(
  "DescribePermissionRequest",
  { versions: "0", flexible: "0+" },
  { ...NEED, more: array("0+", NEED, { tag: 0 }) }
)
export type DescribePermissionRequest = TypeOf<typeof DescribePermissionRequest>

export const DescribePermissionResponse = message(
  "DescribePermissionResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    isPermitted: bool("0+"),
    /** In the order of the request's `more`. It can end early. */
    more: array("0+", { isPermitted: bool("0+") }, { tag: 0 })
  }
)
export type DescribePermissionResponse = TypeOf<typeof DescribePermissionResponse>

export const DescribePermissionApi = {
  ...readingApi(30_009, "DescribePermission", DescribePermissionRequest, DescribePermissionResponse, { goesTo: toAny }),
  reportedAs: DescribeClusterApi
}
