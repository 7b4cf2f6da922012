/**
 * How a mirror's state stores the permissions that it has revoked. Releases have stored these strings, so they never
 * change, however the mirror words its warnings.
 */
import { type Acl, aclWithNames, WILDCARD } from "@chronik-effect/core/security/Acl.ts"

export interface Revoked {
  /** The result of `storedAcl`. */
  readonly acl: string
  /** Whether the permission stays for the topics and groups that have moved. */
  readonly isNarrowed: boolean
}

const NARROWED = " (except for what has moved)"

export const storedAcl = (acl: Acl): string => {
  const { permission, principal, operation, resourceType, resourceName, patternType, host } = aclWithNames(acl)
  const suffix = `${patternType === "prefixed" ? "*" : ""}${host === WILDCARD ? "" : ` from ${host}`}`
  return `${permission} ${principal} ${operation} on ${resourceType} ${resourceName}${suffix}`
}

export const encodeRevoked = ({ acl, isNarrowed }: Revoked): string => acl + (isNarrowed ? NARROWED : "")

export const decodeRevoked = (stored: string): Revoked => {
  const isNarrowed = stored.endsWith(NARROWED)
  return { acl: isNarrowed ? stored.slice(0, -NARROWED.length) : stored, isNarrowed }
}
