/**
 * Converts ACLs and filters between the wire format of the three ACL APIs and the authorizer's types, and validates
 * them.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProtocolError } from "@chronik-effect/core/protocol/codec/ProtocolError.ts"
import {
  type Acl,
  type AclFilter,
  CLUSTER_NAME,
  nameOf,
  Operation,
  PatternType,
  Permission,
  ResourceType
} from "@chronik-effect/core/security/Acl.ts"
import { parsePrincipal } from "@chronik-effect/core/security/Principal.ts"
import { Result } from "effect"

/**
 * The error of the ACL APIs on a node without an authorizer. Tools treat SECURITY_DISABLED as "no ACLs to manage" and
 * continue.
 */
export const NO_AUTHORIZER = {
  errorCode: ErrorCode.SECURITY_DISABLED,
  errorMessage:
    "This broker has no authorizer, so it has no ACLs and all operations are allowed. To use ACLs, " +
    "start every node with authorizer.class.name=standard, and list the administrators in super.users."
}

const UNKNOWN = 0

/**
 * Throws if any code is 0 (UNKNOWN), and the exception closes the connection. Kafka also closes the connection for code
 * 0, but not for other codes that it does not recognize.
 */
export const rejectUnknown = (...codes: ReadonlyArray<number>): void => {
  if (codes.includes(UNKNOWN)) throw new ProtocolError("an ACL field that needs a value has the code 0 (UNKNOWN)")
}

export interface AclFields {
  readonly resourceType: number
  readonly resourceName: string
  readonly patternType: number
  readonly principal: string
  readonly host: string
  readonly operation: number
  readonly permissionType: number
}

export const aclOfFields = ({ permissionType, ...fields }: AclFields): Acl => ({
  resourceType: fields.resourceType,
  patternType: fields.patternType,
  resourceName: fields.resourceName,
  principal: fields.principal,
  host: fields.host,
  operation: fields.operation,
  permission: permissionType
})

export const fieldsOfAcl = ({ permission, ...fields }: Acl): AclFields => ({ ...fields, permissionType: permission })

export interface FilterFields {
  readonly resourceTypeFilter: number
  readonly resourceNameFilter: string | null
  readonly patternTypeFilter: number
  readonly principalFilter: string | null
  readonly hostFilter: string | null
  readonly operation: number
  readonly permissionType: number
}

export const filterOfFields = (fields: FilterFields): AclFilter => ({
  resourceType: fields.resourceTypeFilter,
  patternType: fields.patternTypeFilter,
  resourceName: fields.resourceNameFilter,
  principal: fields.principalFilter,
  host: fields.hostFilter,
  operation: fields.operation,
  permission: fields.permissionType
})

const isOneOf = (codes: Readonly<Record<string, number>>, code: number): boolean =>
  Object.values(codes).includes(code) && code > ResourceType.ANY

/** Returns the reason why an ACL is invalid. The checks follow Kafka's order and mostly its wording. */
export const aclProblem = (acl: Acl): string | undefined => {
  const { resourceType, resourceName, patternType, principal, operation, permission } = acl
  if (resourceType === ResourceType.CLUSTER && resourceName !== CLUSTER_NAME) {
    return `The only valid name for the CLUSTER resource is ${CLUSTER_NAME}`
  }
  if (resourceName === "") return "Invalid empty resource name"
  if (!isOneOf(ResourceType, resourceType)) return `Invalid resourceType ${nameOf(ResourceType, resourceType)}`
  if (patternType !== PatternType.LITERAL && patternType !== PatternType.PREFIXED) {
    return `Invalid patternType ${nameOf(PatternType, patternType)}`
  }
  if (!isOneOf(Operation, operation)) return `Invalid operation ${nameOf(Operation, operation)}`
  if (!isOneOf(Permission, permission)) return `Invalid permissionType ${nameOf(Permission, permission)}`
  return Result.match(parsePrincipal(principal), { onFailure: (message) => message, onSuccess: () => undefined })
}
