/** Admin calls for users and ACLs. The enum values match those of `acl list --json`. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { AdminError } from "./AdminErrors.ts"

export const Users = Rpc.make("Users", {
  success: Schema.Array(Schema.Struct({ user: Schema.String, mechanisms: Schema.Array(Schema.String) })),
  error: AdminError
})

/** Creates a user, or changes the password of an existing user. */
export const SetPassword = Rpc.make("SetPassword", {
  payload: { user: Schema.String, password: Schema.String },
  error: AdminError
})

export const DeleteUser = Rpc.make("DeleteUser", { payload: { user: Schema.String }, error: AdminError })

const action = {
  /** A principal such as `User:alice`. */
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

/** An ACL in a request. By default it allows the operation, matches the literal name, and applies to every host. */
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

/** Deletes ACLs by exact match, not by filter. Returns the ones that existed. */
export const DeleteAcls = Rpc.make("DeleteAcls", {
  payload: { acls: Schema.Array(AclAsked) },
  success: Schema.Array(AclView),
  error: AdminError
})
