/**
 * DescribeAcls (key 29): returns the ACLs that match a filter, grouped by resource. Without an authorizer it returns
 * SECURITY_DISABLED.
 *
 * Versions: v1 pattern type (the oldest version that Kafka 4 supports); v2 flexible; v3 user resources.
 *
 * kafka-python 2.0.2 assumes an old broker if this API is not advertised.
 */
import {
  DescribeAclsApi,
  type DescribeAclsRequest,
  type DescribeAclsResponse
} from "@chronik-effect/core/protocol/messages/29_DescribeAcls.ts"
import { type Acl, matches } from "@chronik-effect/core/security/Acl.ts"
import { Effect, HashMap } from "effect"
import { AccessControl } from "../../access/AccessControl.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"
import { fieldsOfAcl, filterOfFields, NO_AUTHORIZER, rejectUnknown } from "./AclFields.ts"

export const make = Effect.gen(function* () {
  const { authorizer } = yield* AccessControl
  const { image } = yield* MetadataStore
  const handler: Handler<DescribeAclsRequest, DescribeAclsResponse> = {
    api: DescribeAclsApi,
    handle: (request) => {
      const { resourceTypeFilter, patternTypeFilter, operation, permissionType } = request
      rejectUnknown(resourceTypeFilter, patternTypeFilter, operation, permissionType)
      if (authorizer === undefined) return Effect.succeed({ throttleTimeMs: 0, ...NO_AUTHORIZER, resources: [] })
      const filter = filterOfFields(request)
      const found = [...HashMap.values(image().acls)].filter((acl) => matches(filter, acl))
      return Effect.succeed({ throttleTimeMs: 0, errorCode: 0, errorMessage: null, resources: byResource(found) })
    }
  }
  return handler
})

const byResource = (acls: ReadonlyArray<Acl>): DescribeAclsResponse["resources"] => {
  const resources = new Map<string, Array<Acl>>()
  for (const acl of acls) {
    const key = JSON.stringify([acl.resourceType, acl.resourceName, acl.patternType])
    resources.getOrInsert(key, []).push(acl)
  }
  return [...resources]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, own]) => ({
      resourceType: own[0]!.resourceType,
      resourceName: own[0]!.resourceName,
      patternType: own[0]!.patternType,
      acls: own.map(fieldsOfAcl)
    }))
}
