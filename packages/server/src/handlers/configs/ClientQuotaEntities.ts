/**
 * Validates the entities, keys and values of client quotas by Kafka's rules.
 *
 * There are two deliberate differences: an ip must be a literal address, because the broker does not resolve names, and
 * a value must be finite.
 */
import {
  QUOTA_KEYS,
  type QuotaEntity,
  type QuotaEntityType,
  type QuotaKey,
  sortedEntity
} from "@chronik-effect/core/metadata/ClientQuotas.ts"
import type { QuotaChange } from "@chronik-effect/core/metadata/Command.ts"

export interface RequestedEntity {
  readonly entityType: string
  readonly entityName: string | null
}

export interface RequestedChange {
  readonly key: string
  readonly value: number
  readonly remove: boolean
}

const INT_MAX = 2 ** 31 - 1
/** Java's `Long.MAX_VALUE`, a common way to exempt a client, as the double that the request holds. */
const LONG_MAX = 2 ** 63
/** Kafka accepts a value this close to an integer as an integer. */
const FRACTION_MAX = 1e-6

export const isEntityType = (type: string): type is QuotaEntityType =>
  type === "user" || type === "client-id" || type === "ip"

/** Returns the entity, or an error message. If a type is listed twice, the last entry wins. */
export const entityOf = (requested: ReadonlyArray<RequestedEntity>): QuotaEntity | string => {
  if (requested.length === 0) return "A quota needs an entity: a user, a client-id, both, or an ip."
  const parts = new Map<QuotaEntityType, string | null>()
  for (const { entityType, entityName } of requested) {
    if (!isEntityType(entityType)) return `Unknown entity type '${entityType}'. Use user, client-id or ip.`
    if (entityName === "") return `The ${entityType} name must not be empty. Use null for the default.`
    parts.set(entityType, entityName)
  }
  const ip = parts.get("ip")
  if (ip !== undefined) {
    if (parts.size > 1) return "An ip cannot be combined with a user or a client-id."
    if (ip !== null && !isAddress(ip)) return `'${ip}' is not an IP address.`
  }
  return sortedEntity([...parts])
}

/**
 * Returns the changes in the metadata log's format, or an error message. A key that is being removed is not validated.
 */
export const changesOf = (
  entity: QuotaEntity,
  requested: ReadonlyArray<RequestedChange>
): ReadonlyArray<QuotaChange> | string => {
  const changes: Array<QuotaChange> = []
  for (const { key, value, remove } of requested) {
    const wrong = remove ? undefined : valueProblem(entity, key, value)
    if (wrong !== undefined) return wrong
    changes.push({ key, value: remove ? null : value })
  }
  return changes
}

const valueProblem = (entity: QuotaEntity, key: string, value: number): string | undefined => {
  const byAddress = entity[0]?.[0] === "ip"
  if (!isQuotaKey(key) || byAddress !== (key === "connection_creation_rate")) {
    return `'${key}' is not a valid quota for this entity.`
  }
  if (!(value > 0)) return `The quota ${key} must be greater than 0.`
  if (!Number.isFinite(value)) return `The quota ${key} must be a finite number.`
  const type = QUOTA_KEYS[key]
  if (type === "double") return undefined
  if (value > (type === "int" ? INT_MAX : LONG_MAX)) return `The value of ${key} is too large for its type, ${type}.`
  return Math.abs(value - Math.round(value)) > FRACTION_MAX ? `The value of ${key} must be a whole number.` : undefined
}

const isQuotaKey = (key: string): key is QuotaKey => Object.hasOwn(QUOTA_KEYS, key)

const OCTET = "(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)"
const IPV4 = new RegExp(`^${OCTET}(\\.${OCTET}){3}$`)
const GROUP = /^[0-9a-f]{1,4}$/i

/** Whether the text is an IPv4 or IPv6 literal. */
const isAddress = (text: string): boolean => IPV4.test(text) || isIpv6(text)

const isIpv6 = (text: string): boolean => {
  const halves = text.split("::")
  if (halves.length > 2) return false
  let groups = 0
  for (const [i, half] of halves.entries()) {
    const parts = half === "" ? [] : half.split(":")
    for (const [j, part] of parts.entries()) {
      const last = i === halves.length - 1 && j === parts.length - 1
      if (GROUP.test(part)) groups++
      else if (last && IPV4.test(part)) groups += 2
      else return false
    }
  }
  return halves.length === 2 ? groups < 8 : groups === 8
}
