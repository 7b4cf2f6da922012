/**
 * Kafka's access control lists (ACLs). Each allows or denies an operation on a set of resources, for a principal and a
 * host.
 *
 * An ACL has no id: two ACLs with the same content are the same ACL. The numeric codes are those of the Kafka protocol.
 */
import { assert } from "../base/Assert.ts"

export const ResourceType = {
  UNKNOWN: 0,
  ANY: 1,
  TOPIC: 2,
  GROUP: 3,
  CLUSTER: 4,
  TRANSACTIONAL_ID: 5,
  DELEGATION_TOKEN: 6,
  USER: 7
} as const
export type ResourceType = (typeof ResourceType)[keyof typeof ResourceType]

export const PatternType = { UNKNOWN: 0, ANY: 1, MATCH: 2, LITERAL: 3, PREFIXED: 4 } as const
export type PatternType = (typeof PatternType)[keyof typeof PatternType]

export const Operation = {
  UNKNOWN: 0,
  ANY: 1,
  ALL: 2,
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  CLUSTER_ACTION: 9,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
  IDEMPOTENT_WRITE: 12,
  CREATE_TOKENS: 13,
  DESCRIBE_TOKENS: 14,
  TWO_PHASE_COMMIT: 15
} as const
export type Operation = (typeof Operation)[keyof typeof Operation]

export const Permission = { UNKNOWN: 0, ANY: 1, DENY: 2, ALLOW: 3 } as const
export type Permission = (typeof Permission)[keyof typeof Permission]

/** Matches any principal, any host, or any resource of a type. */
export const WILDCARD = "*"
export const WILDCARD_PRINCIPAL = "User:*"

/** The name of the only resource of type CLUSTER. */
export const CLUSTER_NAME = "kafka-cluster"

export interface Acl {
  readonly resourceType: number
  /** LITERAL or PREFIXED. */
  readonly patternType: number
  /** With LITERAL, `*` matches every resource of the type. */
  readonly resourceName: string
  /** For example `User:alice`. */
  readonly principal: string
  /** An IP address, or `*`. */
  readonly host: string
  readonly operation: number
  readonly permission: number
}

/** Returns a unique string key for an ACL. The keys sort by resource. */
export const aclKey = (acl: Acl): string =>
  JSON.stringify([
    acl.resourceType,
    acl.patternType,
    acl.resourceName,
    acl.principal,
    acl.host,
    acl.operation,
    acl.permission
  ])

/** The filter used by the ACL APIs. null and ANY match every value; MATCH selects all patterns that cover the name. */
export interface AclFilter {
  readonly resourceType: number
  readonly patternType: number
  readonly resourceName: string | null
  readonly principal: string | null
  readonly host: string | null
  readonly operation: number
  readonly permission: number
}

export const EVERY_ACL: AclFilter = {
  resourceType: ResourceType.ANY,
  resourceName: null,
  patternType: PatternType.ANY,
  principal: null,
  host: null,
  operation: Operation.ANY,
  permission: Permission.ANY
}

export const matches = (filter: AclFilter, acl: Acl): boolean =>
  (filter.resourceType === ResourceType.ANY || filter.resourceType === acl.resourceType) &&
  matchesPattern(filter, acl) &&
  (filter.principal === null || filter.principal === acl.principal) &&
  (filter.host === null || filter.host === acl.host) &&
  (filter.operation === Operation.ANY || filter.operation === acl.operation) &&
  (filter.permission === Permission.ANY || filter.permission === acl.permission)

const matchesPattern = ({ patternType, resourceName: name }: AclFilter, acl: Acl): boolean => {
  const anyOrSame = patternType === PatternType.ANY || patternType === acl.patternType
  if (!anyOrSame && patternType !== PatternType.MATCH) return false
  if (name === null) return true
  return anyOrSame ? name === acl.resourceName : covers(acl, name)
}

/** Whether the ACL's pattern matches this resource name. */
export const covers = ({ patternType, resourceName }: Acl, name: string): boolean =>
  patternType === PatternType.PREFIXED
    ? name.startsWith(resourceName)
    : resourceName === name || resourceName === WILDCARD

/** Returns the operations that apply to a resource type, sorted by code. */
export const operationsOf = (resourceType: number): ReadonlyArray<Operation> => OPERATIONS[resourceType] ?? []

const OPERATIONS: Readonly<Record<number, ReadonlyArray<Operation>>> = {
  [ResourceType.TOPIC]: [
    Operation.READ,
    Operation.WRITE,
    Operation.CREATE,
    Operation.DELETE,
    Operation.ALTER,
    Operation.DESCRIBE,
    Operation.DESCRIBE_CONFIGS,
    Operation.ALTER_CONFIGS
  ],
  [ResourceType.GROUP]: [
    Operation.READ,
    Operation.DELETE,
    Operation.DESCRIBE,
    Operation.DESCRIBE_CONFIGS,
    Operation.ALTER_CONFIGS
  ],
  [ResourceType.CLUSTER]: [
    Operation.CREATE,
    Operation.ALTER,
    Operation.DESCRIBE,
    Operation.CLUSTER_ACTION,
    Operation.DESCRIBE_CONFIGS,
    Operation.ALTER_CONFIGS,
    Operation.IDEMPOTENT_WRITE
  ],
  [ResourceType.TRANSACTIONAL_ID]: [Operation.WRITE, Operation.DESCRIBE, Operation.TWO_PHASE_COMMIT],
  [ResourceType.DELEGATION_TOKEN]: [Operation.DESCRIBE],
  [ResourceType.USER]: [Operation.CREATE_TOKENS, Operation.DESCRIBE_TOKENS]
}

/** Encodes operations as the bit field used in responses. */
export const operationBits = (operations: Iterable<Operation>): number => {
  let bits = 0
  for (const operation of operations) bits |= 1 << operation
  assert(bits >= 0, "operations must fit in 31 bits")
  return bits
}

/** Returns a code's name as Kafka's tools write it, such as `TOPIC` or `DESCRIBE_CONFIGS`. */
export const nameOf = (codes: Readonly<Record<string, number>>, code: number): string =>
  Object.keys(codes).find((name) => codes[name] === code) ?? String(code)

/** Returns the code for a name, ignoring case, `_` and `-`. */
export const codeOf = <Code extends number>(codes: Readonly<Record<string, Code>>, name: string): Code | undefined => {
  const plain = (text: string) => text.toUpperCase().replace(/[-_]/g, "")
  const found = Object.keys(codes).find((known) => plain(known) === plain(name))
  return found === undefined ? undefined : codes[found]
}

/** Returns a code's name as the chronik-effect CLI writes it, such as `describe-configs`. */
export const cliNameOf = (codes: Readonly<Record<string, number>>, code: number): string =>
  nameOf(codes, code).toLowerCase().replaceAll("_", "-")

export const aclWithNames = (acl: Acl) => ({
  principal: acl.principal,
  permission: cliNameOf(Permission, acl.permission),
  operation: cliNameOf(Operation, acl.operation),
  resourceType: cliNameOf(ResourceType, acl.resourceType),
  resourceName: acl.resourceName,
  patternType: cliNameOf(PatternType, acl.patternType),
  host: acl.host
})

/** The maximum number of ACLs. Every node scans all of them when ACLs change or are listed. */
export const ACLS_MAX = 100_000
