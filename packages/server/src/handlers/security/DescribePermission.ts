/**
 * DescribePermission (private): says whether the caller has a permission, whether or not the resource exists. The caller
 * attempts nothing, so a missing permission is not a denial.
 */
import {
  DescribePermissionApi,
  type DescribePermissionRequest,
  type DescribePermissionResponse
} from "@chronik-effect/core/protocol/private/DescribePermission.ts"
import type { Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { Effect } from "effect"
import { AccessControl } from "../../access/AccessControl.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"
import { TIMEOUT_MS } from "../request/MetadataCatchUp.ts"

const MORE_MAX = 256

export const make = Effect.gen(function* () {
  const { authorizer } = yield* AccessControl
  const { shared } = yield* MetadataStore
  const handler: Handler<DescribePermissionRequest, DescribePermissionResponse> = {
    api: DescribePermissionApi,
    handle: Effect.fnUntraced(function* ({ more: all, ...first }, context) {
      const more = all.slice(0, MORE_MAX)
      const isPermitted = ({ operation, resourceType, name }: typeof first): boolean =>
        authorizer?.explain(context, operation as Operation, resourceType as ResourceType, name).allowed ?? true
      // The caller skips its request after a "no", so that answer must not miss a new ACL. Without a controller, each
      // wait would last until its timeout.
      if (shared?.log.leader() !== undefined && ![first, ...more].every(isPermitted))
        yield* shared.awaitCurrent(TIMEOUT_MS)
      return { isPermitted: isPermitted(first), more: more.map((need) => ({ isPermitted: isPermitted(need) })) }
    })
  }
  return handler
})
