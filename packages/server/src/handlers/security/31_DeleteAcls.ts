/**
 * DeleteAcls (key 31): deletes the ACLs that match the filters, in one command. Without an authorizer every filter gets
 * SECURITY_DISABLED. If a node's startup file lists one of the ACLs, every filter gets POLICY_VIOLATION.
 *
 * Versions: v1 pattern type (the oldest version that Kafka 4 supports); v2 flexible; v3 user resources.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DeleteAclsApi,
  type DeleteAclsRequest,
  type DeleteAclsResponse
} from "@chronik-effect/core/protocol/messages/31_DeleteAcls.ts"
import { aclKey, matches } from "@chronik-effect/core/security/Acl.ts"
import { Effect, HashMap } from "effect"
import { AccessControl } from "../../access/AccessControl.ts"
import { proposeSecurity } from "../../access/SecurityChanges.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { makeUndoCheck } from "../../security/Revocations.ts"
import type { Handler } from "../request/Handler.ts"
import { fieldsOfAcl, filterOfFields, NO_AUTHORIZER, rejectUnknown } from "./AclFields.ts"

export const make = Effect.gen(function* () {
  const { authorizer } = yield* AccessControl
  const store = yield* MetadataStore
  const undoneBy = yield* makeUndoCheck
  const handler: Handler<DeleteAclsRequest, DeleteAclsResponse> = {
    api: DeleteAclsApi,
    handle: ({ filters }) => {
      for (const { resourceTypeFilter, patternTypeFilter, operation, permissionType } of filters) {
        rejectUnknown(resourceTypeFilter, patternTypeFilter, operation, permissionType)
      }
      if (authorizer === undefined) {
        const filterResults = filters.map(() => ({ ...NO_AUTHORIZER, matchingAcls: [] }))
        return Effect.succeed({ throttleTimeMs: 0, filterResults })
      }
      const acls = [...HashMap.values(store.image().acls)]
      const found = filters.map((fields) => {
        const filter = filterOfFields(fields)
        return acls.filter((acl) => matches(filter, acl))
      })
      const responseOf = (errorCode: ErrorCode, errorMessage: string | null): DeleteAclsResponse => ({
        throttleTimeMs: 0,
        filterResults: found.map((matching) => ({
          errorCode,
          errorMessage,
          matchingAcls:
            errorCode === ErrorCode.NONE
              ? matching.map((acl) => ({ errorCode, errorMessage: null, ...fieldsOfAcl(acl) }))
              : []
        }))
      })
      const toDelete = [...new Set(found.flat())]
      if (toDelete.length === 0) return Effect.succeed(responseOf(ErrorCode.NONE, null))
      return Effect.gen(function* () {
        const { errorCode, message } =
          (yield* undoneBy(toDelete.map((acl) => ({ _tag: "RemoveAcl", aclKey: aclKey(acl) })))) ??
          (yield* proposeSecurity(store, { _tag: "DeleteAcls", acls: toDelete }))
        return responseOf(errorCode, message)
      })
    }
  }
  return handler
})
