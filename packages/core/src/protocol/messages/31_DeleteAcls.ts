/**
 * DeleteAcls: deletes the ACLs that match the filters.
 *
 * - v1: pattern types (KIP-290). v2: flexible. v3: user resources (KIP-373).
 */
import { changingApi } from "../codec/Api.ts"
import { array, int8, int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toController } from "../codec/Destination.ts"

export const DeleteAclsRequest = message(
  "DeleteAclsRequest",
  { versions: "1-3", flexible: "2+" },
  {
    filters: array("0+", {
      resourceTypeFilter: int8("0+"),
      resourceNameFilter: string("0+", { nullable: true }),
      patternTypeFilter: int8("1+", { default: 3 }),
      principalFilter: string("0+", { nullable: true }),
      hostFilter: string("0+", { nullable: true }),
      operation: int8("0+"),
      permissionType: int8("0+")
    })
  }
)
export type DeleteAclsRequest = TypeOf<typeof DeleteAclsRequest>

export const DeleteAclsResponse = message(
  "DeleteAclsResponse",
  { versions: "1-3", flexible: "2+" },
  {
    throttleTimeMs: int32("0+"),
    filterResults: array("0+", {
      errorCode: int16("0+"),
      errorMessage: string("0+", { nullable: true }),
      matchingAcls: array("0+", {
        errorCode: int16("0+"),
        errorMessage: string("0+", { nullable: true }),
        resourceType: int8("0+"),
        resourceName: string("0+"),
        patternType: int8("1+", { default: 3 }),
        principal: string("0+"),
        host: string("0+"),
        operation: int8("0+"),
        permissionType: int8("0+")
      })
    })
  }
)
export type DeleteAclsResponse = TypeOf<typeof DeleteAclsResponse>

export const DeleteAclsApi = changingApi(31, "DeleteAcls", DeleteAclsRequest, DeleteAclsResponse, {
  goesTo: toController
})
