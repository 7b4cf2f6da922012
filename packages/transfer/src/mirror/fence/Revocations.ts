/**
 * Decides what becomes of a copied ACL that the source has removed after a cutover. The operator may be cleaning up
 * behind the clients that have moved, so those keep their access. Everything else follows the source.
 */
import {
  type Acl,
  Operation,
  PatternType,
  Permission,
  ResourceType,
  WILDCARD,
  WILDCARD_PRINCIPAL
} from "@chronik-effect/core/security/Acl.ts"
import { SUBJECT_PREFIX } from "@chronik-effect/core/security/SubjectAcls.ts"
import { coveredBy, coversAny } from "../../import/Coverage.ts"

/** What the target has. */
export interface Moved {
  /** The topics that are cut over, sorted. */
  readonly topics: ReadonlyArray<string>
  /** The groups, and whether each one has offsets only in topics that are still mirrored. */
  readonly groups: ReadonlyArray<{ readonly groupId: string; readonly isWaiting: boolean }>
  readonly acls: ReadonlyArray<Acl>
  readonly hasRegistry: boolean
}

/** A cluster holds 100,000 ACLs, and narrowing must leave room for others. */
const ACLS_MAX = 90_000

export const isForTopics = (acl: Acl): boolean =>
  acl.resourceType === ResourceType.TOPIC && !acl.resourceName.startsWith(SUBJECT_PREFIX)

export const isWide = (acl: Acl): boolean => acl.patternType === PatternType.PREFIXED || acl.resourceName === WILDCARD

const narrowed = (acl: Acl, sorted: ReadonlyArray<string>): ReadonlyArray<Acl> =>
  Array.from(coveredBy([acl], sorted), (resourceName) => ({ ...acl, resourceName, patternType: PatternType.LITERAL }))

/** Returns whether a principal's clients may have moved. A topic without ACLs may be open to everyone. */
function movedPrincipals({ topics, acls }: Moved): (principal: string) => boolean {
  const ofTopics = acls.filter((acl) => isForTopics(acl) && coversAny(acl, topics))
  const allowed = new Set(ofTopics.filter((acl) => acl.permission === Permission.ALLOW).map((acl) => acl.principal))
  const isOpen = allowed.has(WILDCARD_PRINCIPAL) || coveredBy(ofTopics, topics).size < topics.length
  return (principal) => topics.length > 0 && (isOpen || principal === WILDCARD_PRINCIPAL || allowed.has(principal))
}

/** Returns what the target keeps of a removed ACL: nothing, the same ACL, or one for each resource that has moved. */
function remaindersAfter(moved: Moved): (acl: Acl) => ReadonlyArray<Acl> {
  // The wildcard also covers the topics' schemas.
  const parts = moved.hasRegistry ? ["key", "value"] : []
  const subjects = moved.topics.flatMap((name) => parts.map((part) => `${SUBJECT_PREFIX}${name}-${part}`)).sort()
  const ids = (isWaiting: boolean): ReadonlyArray<string> =>
    moved.groups.flatMap((group) => (group.isWaiting === isWaiting ? [group.groupId] : [])).sort()
  const [waiting, others] = [ids(true), ids(false).filter((id) => id !== WILDCARD)]
  const mayHaveMoved = movedPrincipals(moved)
  return (acl) => {
    if (isForTopics(acl)) return [...narrowed(acl, moved.topics), ...narrowed(acl, subjects)]
    if (!mayHaveMoved(acl.principal)) return []
    if (acl.resourceType === ResourceType.CLUSTER && acl.permission === Permission.ALLOW) {
      // The other operations would give control over the topics that move later.
      const needed = [Operation.IDEMPOTENT_WRITE, Operation.DESCRIBE, Operation.DESCRIBE_CONFIGS]
      return needed
        .filter((operation) => acl.operation === operation || acl.operation === Operation.ALL)
        .map((operation) => ({ ...acl, operation }))
    }
    if (acl.resourceType !== ResourceType.GROUP || !coversAny(acl, waiting)) return [acl]
    return isWide(acl) ? narrowed(acl, others) : []
  }
}

/** Returns what the target keeps of each removed ACL. `rest` is undefined if the target has no room for that. */
export function fatesOf<A extends Acl>(
  gone: ReadonlyArray<A>,
  moved: Moved
): ReadonlyArray<{ readonly acl: A; readonly rest: ReadonlyArray<Acl> | undefined }> {
  if (gone.length === 0) return []
  const remainderOf = remaindersAfter(moved)
  let room = ACLS_MAX - moved.acls.length
  return gone.map((acl) => {
    const rest = remainderOf(acl)
    if (!isWide(acl) || rest.length <= 1) return { acl, rest }
    if (rest.length > room) return { acl, rest: undefined }
    room -= rest.length
    return { acl, rest }
  })
}
