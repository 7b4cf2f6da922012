/**
 * May this principal do that? Kafka's `StandardAuthorizer` over the ACLs of the metadata image.
 *
 * 1. Super users may do everything, and so may the nodes themselves.
 * 2. An ACL that denies and fits wins over all that allow.
 * 3. One that allows and fits allows. Reading, writing, deleting and altering imply describing, and altering configs implies
 *    describing them; a denial implies nothing.
 * 4. Without a fitting ACL the answer is no; for a resource that has no ACL at all it is what `allowUnlisted` says.
 *
 * Synchronous, no clock, no I/O. One owner changes it (`add`, `remove`, `reset`). Answers are remembered until the next change.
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

/** Who asks, and from where. */
export interface Asker {
  readonly principal: Principal
  readonly host: string
}

export interface AuthorizerOptions {
  /** `User:admin`: may do everything, whatever the ACLs say. */
  readonly superUsers: ReadonlySet<string>
  /** Whether everybody may use what no ACL is about (`allow.everyone.if.no.acl.found`). */
  readonly allowUnlisted: boolean
}

/** Why the answer is what it is. */
export type Rule =
  | { readonly _tag: "SuperUser"; readonly allowed: true }
  | { readonly _tag: "Acl"; readonly allowed: boolean; readonly acl: Acl }
  /** There are ACLs for the resource, but none fits. */
  | { readonly _tag: "NoneFits"; readonly allowed: false }
  /** There is no ACL for the resource. */
  | { readonly _tag: "Unlisted"; readonly allowed: boolean }

const SUPER_USER: Rule = { _tag: "SuperUser", allowed: true }
const NONE_FITS: Rule = { _tag: "NoneFits", allowed: false }

/** Answers that are remembered. Beyond that all are forgotten: names come from clients. */
const ANSWERS_MAX = 50_000
/** Answers for longer names are not remembered, which bounds the bytes too. Every legal topic name is shorter. */
const REMEMBERED_NAME_MAX = 256
const RESOURCE_TYPES = 8

/** By `aclKey`: a topic may have one for each of many thousand users. */
type AclSet = Map<string, Acl>

/** The ACLs of one type of resource, by what their pattern names. */
class Patterns {
  readonly literal = new Map<string, AclSet>()
  readonly prefixed = new Map<string, AclSet>()
  /** How many prefixes have each length: a name is looked up once for each of these. */
  readonly lengths = new Map<number, number>()

  of(patternType: number): Map<string, AclSet> {
    return patternType === PatternType.PREFIXED ? this.prefixed : this.literal
  }
}

export class Authorizer {
  readonly #superUsers: ReadonlySet<string>
  readonly #unlisted: Rule
  #byType = new Map<number, Patterns>()
  /** By principal, address, and what was asked. */
  #answers = new WeakMap<Principal, Map<string, Array<Map<string, boolean> | undefined>>>()
  #answered = 0

  constructor({ superUsers, allowUnlisted }: AuthorizerOptions, acls: Iterable<Acl> = []) {
    this.#superUsers = superUsers
    this.#unlisted = { _tag: "Unlisted", allowed: allowUnlisted }
    this.reset(acls)
  }

  authorize(asker: Asker, operation: Operation, resourceType: ResourceType, name: string): boolean {
    if (name.length > REMEMBERED_NAME_MAX) return this.explain(asker, operation, resourceType, name).allowed
    const answers = this.#answersTo(asker, operation * RESOURCE_TYPES + resourceType)
    const known = answers.get(name)
    if (known !== undefined) return known
    const { allowed } = this.explain(asker, operation, resourceType, name)
    if (++this.#answered > ANSWERS_MAX) this.#forget()
    else answers.set(name, allowed)
    return allowed
  }

  /** By name of the resource. A connection keeps its principal, so that nothing has to be put together to find them. */
  #answersTo({ principal, host }: Asker, question: number): Map<string, boolean> {
    let byHost = this.#answers.get(principal)
    if (byHost === undefined) {
      byHost = new Map()
      this.#answers.set(principal, byHost)
    }
    let questions = byHost.get(host)
    if (questions === undefined) {
      questions = []
      byHost.set(host, questions)
    }
    const known = questions[question]
    if (known !== undefined) return known
    const answers = new Map<string, boolean>()
    questions[question] = answers
    return answers
  }

  #forget(): void {
    this.#answers = new WeakMap()
    this.#answered = 0
  }

  /** The rule that decides. */
  explain({ principal, host }: Asker, operation: Operation, resourceType: ResourceType, name: string): Rule {
    const who = principalText(principal)
    if (principal.type === NODE || this.#superUsers.has(who)) return SUPER_USER
    let allowing: Acl | undefined
    let listed = false
    for (const acls of this.#about(resourceType, name)) {
      listed = true
      for (const acl of acls.values()) {
        if (!concerns(acl, who, host) || !speaksOf(acl, operation)) continue
        if (acl.permission === Permission.DENY) return { _tag: "Acl", allowed: false, acl }
        allowing ??= acl
      }
    }
    if (allowing !== undefined) return { _tag: "Acl", allowed: true, acl: allowing }
    return listed ? NONE_FITS : this.#unlisted
  }

  /**
   * Whether there is at least one resource of the type, of whatever name, with which the principal may do that: what lets an
   * idempotent producer get its id.
   */
  authorizeSome(asker: Asker, operation: Operation, resourceType: ResourceType): boolean {
    const who = principalText(asker.principal)
    if (asker.principal.type === NODE || this.#superUsers.has(who)) return true
    const patterns = this.#byType.get(resourceType)
    // There is always a name that no ACL is about, unless one is about all.
    if (this.#unlisted.allowed && patterns?.literal.has(WILDCARD) !== true) return true
    if (patterns === undefined) return false
    const speaks = (permission: Permission) => (acl: Acl) =>
      acl.permission === permission &&
      concerns(acl, who, asker.host) &&
      (acl.operation === operation || acl.operation === Operation.ALL)
    const denied = speaks(Permission.DENY)
    const allowed = speaks(Permission.ALLOW)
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

  /** The operations of the resource's type that the principal may use on it. */
  operations(asker: Asker, resourceType: ResourceType, name: string): ReadonlyArray<Operation> {
    return operationsOf(resourceType).filter((operation) => this.authorize(asker, operation, resourceType, name))
  }

  reset(acls: Iterable<Acl>): void {
    this.#byType = new Map()
    this.#forget()
    for (const acl of acls) this.add(acl)
  }

  /** An ACL that was not there. */
  add(acl: Acl): void {
    this.#forget()
    const patterns = this.#byType.get(acl.resourceType) ?? new Patterns()
    this.#byType.set(acl.resourceType, patterns)
    const byName = patterns.of(acl.patternType)
    const beside = byName.get(acl.resourceName)
    if (beside !== undefined) {
      beside.set(aclKey(acl), acl)
      return
    }
    byName.set(acl.resourceName, new Map([[aclKey(acl), acl]]))
    if (byName === patterns.prefixed) count(patterns.lengths, acl.resourceName.length, 1)
  }

  /** An ACL that was there. */
  remove(acl: Acl): void {
    this.#forget()
    const patterns = this.#byType.get(acl.resourceType)
    const byName = patterns?.of(acl.patternType)
    const acls = byName?.get(acl.resourceName)
    const wasThere = acls?.delete(aclKey(acl)) === true
    assert(patterns !== undefined && byName !== undefined && wasThere, "an ACL that is removed was there")
    if (acls!.size > 0) return
    byName.delete(acl.resourceName)
    if (byName === patterns.prefixed) count(patterns.lengths, acl.resourceName.length, -1)
    if (patterns.literal.size + patterns.prefixed.size === 0) this.#byType.delete(acl.resourceType)
  }

  /** The ACLs whose pattern is about the resource, by pattern. */
  *#about(resourceType: number, name: string): Iterable<AclSet> {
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

const concerns = (acl: Acl, who: string, host: string): boolean =>
  (acl.principal === who || acl.principal === WILDCARD_PRINCIPAL) &&
  (acl.host === WILDCARD || acl.host === host || canonicalHost(acl.host) === canonicalHost(host))

const IMPLY_DESCRIBE: ReadonlySet<number> = new Set([
  Operation.READ,
  Operation.WRITE,
  Operation.DELETE,
  Operation.ALTER
])

const speaksOf = (acl: Acl, operation: Operation): boolean => {
  if (acl.operation === operation || acl.operation === Operation.ALL) return true
  if (acl.permission !== Permission.ALLOW) return false
  if (operation === Operation.DESCRIBE) return IMPLY_DESCRIBE.has(acl.operation)
  return operation === Operation.DESCRIBE_CONFIGS && acl.operation === Operation.ALTER_CONFIGS
}
