/** Matches ACLs with sorted names by binary search, because a cluster can have many thousands of both. */
import { type Acl, covers, PatternType, WILDCARD } from "@chronik-effect/core/security/Acl.ts"

type Names = ReadonlyArray<string>

/** The names that an ACL covers are adjacent, and start at this index. */
function firstIndex({ patternType, resourceName }: Acl, sorted: Names): number {
  if (patternType !== PatternType.PREFIXED && resourceName === WILDCARD) return 0
  let low = 0
  for (let high = sorted.length; low < high;) {
    const middle = (low + high) >>> 1
    if (sorted[middle]! < resourceName) low = middle + 1
    else high = middle
  }
  return low
}

export function coversAny(acl: Acl, sorted: Names): boolean {
  const name = sorted[firstIndex(acl, sorted)]
  return name !== undefined && covers(acl, name)
}

/** Returns the names that at least one of the ACLs covers. */
export function coveredBy(acls: ReadonlyArray<Acl>, sorted: Names): ReadonlySet<string> {
  const names = new Set<string>()
  for (const acl of new Map(acls.map((one) => [`${one.patternType} ${one.resourceName}`, one])).values())
    for (let at = firstIndex(acl, sorted); at < sorted.length && covers(acl, sorted[at]!); at++) names.add(sorted[at]!)
  return names
}
