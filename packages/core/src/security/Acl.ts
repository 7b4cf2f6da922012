/**
 * Access control lists as Kafka knows them: who, from where, may or may not do what, on which resources.
 *
 * An ACL is its content: two equal ones are one. The numbers are those of the protocol.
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

/** Any principal, any host, any resource of a type. */
export const WILDCARD = "*"
export const WILDCARD_PRINCIPAL = "User:*"

/** The one resource of the type CLUSTER. */
export const CLUSTER_NAME = "kafka-cluster"

export interface Acl {
  readonly resourceType: number
  /** LITERAL or PREFIXED. */
  readonly patternType: number
  /** `*` with LITERAL is every resource of the type. */
  readonly resourceName: string
  /** `User:alice`. */
  readonly principal: string
  /** An address, or `*`. */
  readonly host: string
  readonly operation: number
  readonly permission: number
}

/** One text for each ACL. Sorts by resource. */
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

/** What the ACL APIs search by: null, and the codes ANY and MATCH, leave a field open. */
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

/** Whether the ACL's pattern is about this resource. */
export const covers = ({ patternType, resourceName }: Acl, name: string): boolean =>
  patternType === PatternType.PREFIXED
    ? name.startsWith(resourceName)
    : resourceName === name || resourceName === WILDCARD

/** What can be done with a resource of the type, in the order of the codes. */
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

/** Operations as the bit field in which answers name them. */
export const operationBits = (operations: Iterable<Operation>): number => {
  let bits = 0
  for (const operation of operations) bits |= 1 << operation
  assert(bits >= 0, "operations fit into 31 bits")
  return bits
}

/** The name of a code as Kafka's tools write it: `TOPIC`, `DESCRIBE_CONFIGS`. */
export const nameOf = (codes: Readonly<Record<string, number>>, code: number): string =>
  Object.keys(codes).find((name) => codes[name] === code) ?? String(code)

/** The code of a name, in whatever case, with `_` or `-` or nothing between its words. */
export const codeOf = <Code extends number>(codes: Readonly<Record<string, Code>>, name: string): Code | undefined => {
  const plain = (text: string) => text.toUpperCase().replace(/[-_]/g, "")
  const found = Object.keys(codes).find((known) => plain(known) === plain(name))
  return found === undefined ? undefined : codes[found]
}

/** The name of a code as our commands write it: `describe-configs`. */
export const wordOf = (codes: Readonly<Record<string, number>>, code: number): string =>
  nameOf(codes, code).toLowerCase().replaceAll("_", "-")

export const aclInWords = (acl: Acl) => ({
  principal: acl.principal,
  permission: wordOf(Permission, acl.permission),
  operation: wordOf(Operation, acl.operation),
  resourceType: wordOf(ResourceType, acl.resourceType),
  resourceName: acl.resourceName,
  patternType: wordOf(PatternType, acl.patternType),
  host: acl.host
})
