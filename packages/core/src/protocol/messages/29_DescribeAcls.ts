/**
 * DescribeAcls: returns the ACLs that match a filter. The enum values are Kafka's: see `resourceType`, `operation` and
 * `permissionType` in the authorizer.
 *
 * - v1: pattern types (KIP-290). v2: flexible. v3: user resources (KIP-373).
 *
 * kafka-python 2.0.2 identifies a broker that supports v2 as Kafka 2.5.
 */
import { readingApi } from "../codec/Api.ts"
import { array, int8, int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toController } from "../codec/Destination.ts"

export const DescribeAclsRequest = message(
  "DescribeAclsRequest",
  { versions: "1-3", flexible: "2+" },
  {
    resourceTypeFilter: int8("0+"),
    resourceNameFilter: string("0+", { nullable: true }),
    patternTypeFilter: int8("1+", { default: 3 }),
    principalFilter: string("0+", { nullable: true }),
    hostFilter: string("0+", { nullable: true }),
    operation: int8("0+"),
    permissionType: int8("0+")
  }
)
export type DescribeAclsRequest = TypeOf<typeof DescribeAclsRequest>

export const DescribeAclsResponse = message(
  "DescribeAclsResponse",
  { versions: "1-3", flexible: "2+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true }),
    resources: array("0+", {
      resourceType: int8("0+"),
      resourceName: string("0+"),
      patternType: int8("1+", { default: 3 }),
      acls: array("0+", {
        principal: string("0+"),
        host: string("0+"),
        operation: int8("0+"),
        permissionType: int8("0+")
      })
    })
  }
)
export type DescribeAclsResponse = TypeOf<typeof DescribeAclsResponse>

export const DescribeAclsApi = readingApi(29, "DescribeAcls", DescribeAclsRequest, DescribeAclsResponse, {
  goesTo: toController
})
