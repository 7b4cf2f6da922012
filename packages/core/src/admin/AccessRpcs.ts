/** Admin calls for users and ACLs. The enum values match those of `acl list --json`. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { cliNameOf, Operation, ResourceType } from "../security/Acl.ts"
import type { Rule } from "../security/Authorizer.ts"
import { SCRAM_ITERATIONS_MAX, SCRAM_ITERATIONS_MIN } from "../security/Credentials.ts"
import { DescribeError, RequestError, ResourceError } from "./AdminErrors.ts"
import { keysOf, lenientLiterals, openLiterals } from "./Literals.ts"

type Dashed<Name extends string> = Name extends `${infer Head}_${infer Rest}` ? `${Head}-${Dashed<Rest>}` : Name
type AclName<Key extends string> = Lowercase<Dashed<Exclude<Key, "UNKNOWN" | "ANY">>>

/** Returns the names of the codes that an ACL can have. UNKNOWN and ANY occur only in filters. */
const namesOf = <Key extends string>(codes: Readonly<Record<Key, number>>) =>
  keysOf(codes)
    .filter((key) => key !== "UNKNOWN" && key !== "ANY")
    // `AclName` is the type-level form of `cliNameOf`.
    .map((key) => cliNameOf(codes, codes[key]) as AclName<Key>)

const OPERATION_NAMES = namesOf(Operation)
const RESOURCE_TYPE_NAMES = namesOf(ResourceType)

export const User = Schema.Struct({
  user: Schema.String,
  mechanisms: Schema.Array(openLiterals(["SCRAM-SHA-256", "SCRAM-SHA-512"]))
})

/** Lists SCRAM users and their mechanisms. */
export const Users = Rpc.make("Users", {
  success: Schema.Array(User),
  error: DescribeError
})

/**
 * Creates a SCRAM user, or changes the password of an existing user. The request contains the password in plain text,
 * so use `https://` between hosts.
 */
export const SetPassword = Rpc.make("SetPassword", {
  payload: {
    user: Schema.String,
    password: Schema.String,
    /** The SCRAM iteration count, from 4,096 to 16,384. Default: 8,192. */
    iterations: Schema.optional(
      Schema.Int.check(Schema.isBetween({ minimum: SCRAM_ITERATIONS_MIN, maximum: SCRAM_ITERATIONS_MAX }))
    )
  },
  error: RequestError
})

/** Deletes a SCRAM user. */
export const DeleteUser = Rpc.make("DeleteUser", {
  payload: Schema.Struct({ user: Schema.String }),
  error: ResourceError
})

const action = {
  /** A principal such as `User:alice`. `User:*` matches all users. */
  principal: Schema.String,
  operation: Schema.Literals(OPERATION_NAMES),
  resourceType: Schema.Literals(RESOURCE_TYPE_NAMES),
  /** The resource name. `*` matches all resources of the type. The cluster's name is `kafka-cluster`. */
  resourceName: Schema.String
}
const PERMISSIONS = ["allow", "deny"] as const
const PATTERN_TYPES = ["literal", "prefixed"] as const

export const AclView = Schema.Struct({
  principal: Schema.String,
  operation: lenientLiterals(OPERATION_NAMES),
  resourceType: lenientLiterals(RESOURCE_TYPE_NAMES),
  resourceName: Schema.String,
  permission: lenientLiterals(PERMISSIONS),
  patternType: lenientLiterals(PATTERN_TYPES),
  host: Schema.String
})
export type AclView = typeof AclView.Type

/** An ACL in a request. */
export const AclAsked = Schema.Struct({
  ...action,
  /** Default: `allow`. */
  permission: Schema.optional(Schema.Literals(PERMISSIONS)),
  /** Default: `literal`. */
  patternType: Schema.optional(Schema.Literals(PATTERN_TYPES)),
  /** The client's IP address. Default: `*`, which matches every host. */
  host: Schema.optional(Schema.String)
})
export type AclAsked = typeof AclAsked.Type

/** Lists all ACLs, or the ACLs of one principal. All ACL calls require the broker config `authorizer.class.name`. */
export const Acls = Rpc.make("Acls", {
  payload: { principal: Schema.optional(Schema.String) },
  success: Schema.Array(AclView),
  error: RequestError
})

/** Creates ACLs. ACLs that already exist are left unchanged. */
export const CreateAcls = Rpc.make("CreateAcls", { payload: { acls: Schema.Array(AclAsked) }, error: RequestError })

/** Deletes ACLs, and returns the ones that existed. Each entry must match an ACL exactly; entries are not filters. */
export const DeleteAcls = Rpc.make("DeleteAcls", {
  payload: { acls: Schema.Array(AclAsked) },
  success: Schema.Array(AclView),
  error: RequestError
})

/** Returns whether a principal may perform an operation, and which rule decides it. */
export const TestAcl = Rpc.make("TestAcl", {
  payload: {
    ...action,
    /** The client's IP address. Default: `127.0.0.1`. */
    host: Schema.optional(Schema.String)
  },
  success: Schema.Struct({
    allowed: Schema.Boolean,
    /** `NoneFits`: the resource has ACLs, but none of them applies. `Unlisted`: the resource has no ACLs. */
    rule: openLiterals<Rule["_tag"]>(["SuperUser", "Acl", "NoneFits", "Unlisted"]),
    /** The ACL that decides, if the rule is `Acl`. */
    acl: Schema.optional(AclView)
  }),
  error: RequestError
})
