/**
 * The authorizer. It implements the rules of Kafka's `StandardAuthorizer` over the ACLs in the cluster metadata.
 *
 * 1. Super users and the cluster's own nodes can do everything.
 * 2. A matching DENY takes precedence over any ALLOW.
 * 3. A matching ALLOW grants access. READ, WRITE, DELETE and ALTER imply DESCRIBE, and ALTER_CONFIGS implies
 *    DESCRIBE_CONFIGS. A DENY implies nothing.
 * 4. If no ACL matches, access is denied. If the resource has no ACLs at all, `allowUnlisted` decides.
 *
 * The authorizer is synchronous and uses no clock or I/O. A single owner modifies it (`add`, `remove`, `reset`).
 * Results are cached until the next change.
 */
import { assert } from "../base/Assert.ts"
import {
  type Acl,
  aclKey,
  Operation,
  operationsOf,
  PatternType,
  Permission,
  type ResourceType,
  WILDCARD,
  WILDCARD_PRINCIPAL
} from "./Acl.ts"
import { canonicalHost } from "./HostAddress.ts"
import { NODE, type Principal, principalText } from "./Principal.ts"

/** The principal and host that a request comes from. */
export interface Requester {
  readonly principal: Principal
  readonly host: string
}

export interface AuthorizerOptions {
  /** The principals, such as `User:admin`, that can do everything regardless of ACLs. */
  readonly superUsers: ReadonlySet<string>
  /** Whether all users can access a resource that has no ACLs (`allow.everyone.if.no.acl.found`). */
  readonly allowUnlisted: boolean
}

/** The rule that produced a decision. */
export type Rule =
  | { readonly _tag: "SuperUser"; readonly allowed: true }
  | { readonly _tag: "Acl"; readonly allowed: boolean; readonly acl: Acl }
  /** The resource has ACLs, but none matches. */
  | { readonly _tag: "NoneFits"; readonly allowed: false }
  /** The resource has no ACLs. */
  | { readonly _tag: "Unlisted"; readonly allowed: boolean }

const SUPER_USER: Rule = { _tag: "SuperUser", allowed: true }
const NONE_FITS: Rule = { _tag: "NoneFits", allowed: false }

/**
 * The maximum number of cached decisions. Clients choose the names, so the cache is cleared when it reaches this size.
 */
const CACHED_DECISIONS_MAX = 50_000
/**
 * Decisions for longer names are not cached, which also bounds the cache's memory. Every valid topic name is shorter.
 */
const CACHED_NAME_MAX = 256
const RESOURCE_TYPES = 8

/** ACLs by `aclKey`. This is a map because one topic can have ACLs for many thousands of users. */
type AclSet = Map<string, Acl>

/** The ACLs for one resource type, by resource name or prefix. */
class Patterns {
  readonly literal = new Map<string, AclSet>()
  readonly prefixed = new Map<string, AclSet>()
  /**
   * Prefix length → the number of prefixes with that length. To match a name, the authorizer looks up its prefix of
   * each such length.
   */
  readonly lengths = new Map<number, number>()

  of(patternType: number): Map<string, AclSet> {
    return patternType === PatternType.PREFIXED ? this.prefixed : this.literal
  }
}

export class Authorizer {
  readonly #superUsers: ReadonlySet<string>
  readonly #unlisted: Rule
  #byType = new Map<number, Patterns>()
  /** Cached decisions by principal, host, operation and resource type, and resource name. */
  #decisions = new WeakMap<Principal, Map<string, Array<Map<string, boolean> | undefined>>>()
  #decisionCount = 0

  constructor({ superUsers, allowUnlisted }: AuthorizerOptions, acls: Iterable<Acl> = []) {
    this.#superUsers = superUsers
    this.#unlisted = { _tag: "Unlisted", allowed: allowUnlisted }
    this.reset(acls)
  }

  authorize(requester: Requester, operation: Operation, resourceType: ResourceType, name: string): boolean {
    if (name.length > CACHED_NAME_MAX) return this.explain(requester, operation, resourceType, name).allowed
    const decisions = this.#decisionsFor(requester, operation * RESOURCE_TYPES + resourceType)
    const known = decisions.get(name)
    if (known !== undefined) return known
    const { allowed } = this.explain(requester, operation, resourceType, name)
    if (++this.#decisionCount > CACHED_DECISIONS_MAX) this.#clearCache()
    else decisions.set(name, allowed)
    return allowed
  }

  /**
   * Returns the cached decisions by resource name. A connection reuses its principal object, so the lookup builds no
   * key.
   */
  #decisionsFor({ principal, host }: Requester, slot: number): Map<string, boolean> {
    let byHost = this.#decisions.get(principal)
    if (byHost === undefined) {
      byHost = new Map()
      this.#decisions.set(principal, byHost)
    }
    let slots = byHost.get(host)
    if (slots === undefined) {
      slots = []
      byHost.set(host, slots)
    }
    const known = slots[slot]
    if (known !== undefined) return known
    const decisions = new Map<string, boolean>()
    slots[slot] = decisions
    return decisions
  }

  #clearCache(): void {
    this.#decisions = new WeakMap()
    this.#decisionCount = 0
  }

  /** Returns the rule that decides the request. */
  explain({ principal, host }: Requester, operation: Operation, resourceType: ResourceType, name: string): Rule {
    const principalName = principalText(principal)
    if (principal.type === NODE || this.#superUsers.has(principalName)) return SUPER_USER
    let allowing: Acl | undefined
    let listed = false
    for (const acls of this.#aclsFor(resourceType, name)) {
      listed = true
      for (const acl of acls.values()) {
        if (!appliesTo(acl, principalName, host) || !coversOperation(acl, operation)) continue
        if (acl.permission === Permission.DENY) return { _tag: "Acl", allowed: false, acl }
        allowing ??= acl
      }
    }
    if (allowing !== undefined) return { _tag: "Acl", allowed: true, acl: allowing }
    return listed ? NONE_FITS : this.#unlisted
  }

  /**
   * Whether the principal can perform the operation on at least one resource of the type. An idempotent producer needs
   * this to get its id.
   */
  authorizeSome(requester: Requester, operation: Operation, resourceType: ResourceType): boolean {
    const principalName = principalText(requester.principal)
    if (requester.principal.type === NODE || this.#superUsers.has(principalName)) return true
    const patterns = this.#byType.get(resourceType)
    // If resources without ACLs are open to everyone, allow the request: unless there is a wildcard ACL, some resource
    // name always has no ACLs.
    if (this.#unlisted.allowed && patterns?.literal.has(WILDCARD) !== true) return true
    if (patterns === undefined) return false
    const matcherFor = (permission: Permission) => (acl: Acl) =>
      acl.permission === permission &&
      appliesTo(acl, principalName, requester.host) &&
      (acl.operation === operation || acl.operation === Operation.ALL)
    const denied = matcherFor(Permission.DENY)
    const allowed = matcherFor(Permission.ALLOW)
    if (hasOne(patterns.literal.get(WILDCARD), denied)) return false
    const deniedPrefix = (name: string): boolean => {
      for (const length of patterns.lengths.keys()) {
        if (length <= name.length && hasOne(patterns.prefixed.get(name.slice(0, length)), denied)) return true
      }
      return false
    }
    for (const [name, acls] of patterns.literal) {
      if (!hasOne(acls, allowed)) continue
      if (name === WILDCARD || !(hasOne(acls, denied) || deniedPrefix(name))) return true
    }
    for (const [name, acls] of patterns.prefixed) if (hasOne(acls, allowed) && !deniedPrefix(name)) return true
    return false
  }

  /** Returns the operations that the principal can perform on the resource. */
  operations(requester: Requester, resourceType: ResourceType, name: string): ReadonlyArray<Operation> {
    return operationsOf(resourceType).filter((operation) => this.authorize(requester, operation, resourceType, name))
  }

  reset(acls: Iterable<Acl>): void {
    this.#byType = new Map()
    this.#clearCache()
    for (const acl of acls) this.add(acl)
  }

  /** Adds an ACL that is not yet present. */
  add(acl: Acl): void {
    this.#clearCache()
    const patterns = this.#byType.getOrInsertComputed(acl.resourceType, () => new Patterns())
    const byName = patterns.of(acl.patternType)
    const existing = byName.get(acl.resourceName)
    if (existing !== undefined) {
      existing.set(aclKey(acl), acl)
      return
    }
    byName.set(acl.resourceName, new Map([[aclKey(acl), acl]]))
    if (byName === patterns.prefixed) count(patterns.lengths, acl.resourceName.length, 1)
  }

  /** Removes an ACL, which must be present. */
  remove(acl: Acl): void {
    this.#clearCache()
    const patterns = this.#byType.get(acl.resourceType)
    const byName = patterns?.of(acl.patternType)
    const acls = byName?.get(acl.resourceName)
    const wasThere = acls?.delete(aclKey(acl)) === true
    assert(patterns !== undefined && byName !== undefined && wasThere, "an ACL must exist to be removed")
    if (acls!.size > 0) return
    byName.delete(acl.resourceName)
    if (byName === patterns.prefixed) count(patterns.lengths, acl.resourceName.length, -1)
    if (patterns.literal.size + patterns.prefixed.size === 0) this.#byType.delete(acl.resourceType)
  }

  /** Yields the ACLs that apply to the resource, one set per pattern. */
  *#aclsFor(resourceType: number, name: string): Iterable<AclSet> {
    const patterns = this.#byType.get(resourceType)
    if (patterns === undefined) return
    const own = patterns.literal.get(name)
    if (own !== undefined) yield own
    for (const length of patterns.lengths.keys()) {
      const acls = length <= name.length ? patterns.prefixed.get(name.slice(0, length)) : undefined
      if (acls !== undefined) yield acls
    }
    const all = name === WILDCARD ? undefined : patterns.literal.get(WILDCARD)
    if (all !== undefined) yield all
  }
}

const count = (counts: Map<number, number>, key: number, by: number): void => {
  const left = (counts.get(key) ?? 0) + by
  if (left === 0) counts.delete(key)
  else counts.set(key, left)
}

const hasOne = (acls: AclSet | undefined, fits: (acl: Acl) => boolean): boolean => {
  for (const acl of acls?.values() ?? []) if (fits(acl)) return true
  return false
}

const appliesTo = (acl: Acl, principalName: string, host: string): boolean =>
  (acl.principal === principalName || acl.principal === WILDCARD_PRINCIPAL) &&
  (acl.host === WILDCARD || acl.host === host || canonicalHost(acl.host) === canonicalHost(host))

const IMPLY_DESCRIBE: ReadonlySet<number> = new Set([
  Operation.READ,
  Operation.WRITE,
  Operation.DELETE,
  Operation.ALTER
])

const coversOperation = (acl: Acl, operation: Operation): boolean => {
  if (acl.operation === operation || acl.operation === Operation.ALL) return true
  if (acl.permission !== Permission.ALLOW) return false
  if (operation === Operation.DESCRIBE) return IMPLY_DESCRIBE.has(acl.operation)
  return operation === Operation.DESCRIBE_CONFIGS && acl.operation === Operation.ALTER_CONFIGS
}
