/**
 * CreateAcls (key 30): creates all valid ACLs in one command, and returns an error for each invalid ACL. An ACL that
 * already exists is not an error. Without an authorizer every creation gets SECURITY_DISABLED.
 *
 * Versions: v1 pattern type (the oldest version that Kafka 4 supports); v2 flexible; v3 user resources.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  CreateAclsApi,
  type CreateAclsRequest,
  type CreateAclsResponse
} from "@chronik-effect/core/protocol/messages/30_CreateAcls.ts"
import { ACLS_MAX } from "@chronik-effect/core/security/Acl.ts"
import { Effect, HashMap } from "effect"
import { AccessControl } from "../../access/AccessControl.ts"
import { proposeSecurity } from "../../access/SecurityChanges.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"
import { aclOfFields, aclProblem, NO_AUTHORIZER, rejectUnknown } from "./AclFields.ts"

export const make = Effect.gen(function* () {
  const { authorizer } = yield* AccessControl
  const store = yield* MetadataStore
  const handler: Handler<CreateAclsRequest, CreateAclsResponse> = {
    api: CreateAclsApi,
    handle: ({ creations }) => {
      for (const { resourceType, resourcePatternType, operation, permissionType } of creations) {
        rejectUnknown(resourceType, resourcePatternType, operation, permissionType)
      }
      const respond = (results: CreateAclsResponse["results"]) => ({ throttleTimeMs: 0, results })
      if (authorizer === undefined) return Effect.succeed(respond(creations.map(() => NO_AUTHORIZER)))
      const acls = creations.map(({ resourcePatternType, ...fields }) =>
        aclOfFields({ ...fields, patternType: resourcePatternType })
      )
      const problems = acls.map(aclProblem)
      const wanted = acls.filter((_, i) => problems[i] === undefined)
      const rejectedWith = (errorCode: ErrorCode, errorMessage: string | null) =>
        problems.map((problem) =>
          problem === undefined
            ? { errorCode, errorMessage }
            : { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: problem }
        )
      if (wanted.length === 0) return Effect.succeed(respond(rejectedWith(ErrorCode.NONE, null)))
      if (HashMap.size(store.image().acls) + wanted.length > ACLS_MAX) {
        const full = `A cluster can have at most ${ACLS_MAX} ACLs. Use prefixed ACLs, or delete some.`
        return Effect.succeed(respond(rejectedWith(ErrorCode.POLICY_VIOLATION, full)))
      }
      return Effect.map(proposeSecurity(store, { _tag: "CreateAcls", acls: wanted }), ({ errorCode, message }) =>
        respond(rejectedWith(errorCode, message))
      )
    }
  }
  return handler
})
