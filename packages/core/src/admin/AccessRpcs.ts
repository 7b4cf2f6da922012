/** Who can log in, and who may do what. The words are those of `acl list --json`. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { AdminError } from "./AdminErrors.ts"

export const Users = Rpc.make("Users", {
  success: Schema.Array(Schema.Struct({ user: Schema.String, mechanisms: Schema.Array(Schema.String) })),
  error: AdminError
})

/** Adds the user, or gives one that is there another password. */
export const SetPassword = Rpc.make("SetPassword", {
  payload: { user: Schema.String, password: Schema.String },
  error: AdminError
})

export const DeleteUser = Rpc.make("DeleteUser", { payload: { user: Schema.String }, error: AdminError })

const action = {
  /** `User:alice`. */
  principal: Schema.String,
  operation: Schema.Literals([
    "all",
    "read",
    "write",
    "create",
    "delete",
    "alter",
    "describe",
    "cluster-action",
    "describe-configs",
    "alter-configs",
    "idempotent-write",
    "create-tokens",
    "describe-tokens",
    "two-phase-commit"
  ]),
  resourceType: Schema.Literals(["topic", "group", "cluster", "transactional-id", "delegation-token", "user"]),
  resourceName: Schema.String
}
const permission = Schema.Literals(["allow", "deny"])
const patternType = Schema.Literals(["literal", "prefixed"])

export const AclView = Schema.Struct({ ...action, permission, patternType, host: Schema.String })
export type AclView = typeof AclView.Type

/** Unless it says otherwise it allows, by the literal name, from every host. */
export const AclAsked = Schema.Struct({
  ...action,
  permission: Schema.optional(permission),
  patternType: Schema.optional(patternType),
  host: Schema.optional(Schema.String)
})
export type AclAsked = typeof AclAsked.Type

export const Acls = Rpc.make("Acls", {
  payload: { principal: Schema.optional(Schema.String) },
  success: Schema.Array(AclView),
  error: AdminError
})

export const CreateAcls = Rpc.make("CreateAcls", { payload: { acls: Schema.Array(AclAsked) }, error: AdminError })

/** Exactly these: none is a filter. Answers those that were there. */
export const DeleteAcls = Rpc.make("DeleteAcls", {
  payload: { acls: Schema.Array(AclAsked) },
  success: Schema.Array(AclView),
  error: AdminError
})
