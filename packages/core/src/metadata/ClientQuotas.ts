/**
 * Client quotas: the limits stored for each entity, and the lookup of the effective quota for a client.
 *
 * This module only stores and looks up limits. The `server` package measures rates, computes throttle times and
 * validates quota changes.
 */
import { HashMap, Option } from "effect"

export type QuotaEntityType = "user" | "client-id" | "ip"

/**
 * The entity that a quota applies to, as in Kafka.
 *
 * **Shape** Sorted by type, with no type repeated: `user`, `client-id`, both, or `ip` alone. A null name is the default
 * for its type, and applies to every client without a more specific quota.
 */
export type QuotaEntity = ReadonlyArray<readonly [type: QuotaEntityType, name: string | null]>

/** The quota keys, with Kafka's value type for each. Value ranges are checked when a change is validated. */
export const QUOTA_KEYS = {
  producer_byte_rate: "long",
  consumer_byte_rate: "long",
  request_percentage: "double",
  controller_mutation_rate: "double",
  connection_creation_rate: "int"
} as const
export type QuotaKey = keyof typeof QUOTA_KEYS

export interface ClientQuota {
  readonly entity: QuotaEntity
  /** The limits by quota key. Never empty. */
  readonly values: ReadonlyMap<string, number>
}

/** How a filter of DescribeClientQuotas matches one part of an entity: by its name, as the default, or with any name. */
export const MatchType = { EXACT: 0, DEFAULT: 1, SPECIFIED: 2 } as const

/** Returns a canonical string key for an entity. The keys sort in the order in which quotas are listed. */
export const entityKey = (entity: QuotaEntity): string => JSON.stringify(entity)

/** Returns the entity with its types in canonical order. */
export const sortedEntity = (entity: QuotaEntity): QuotaEntity => [...entity].sort(([a], [b]) => (a < b ? -1 : 1))

/** The identity of a client. An unknown name is "", which matches only the defaults. */
export interface QuotaClient {
  readonly user: string
  readonly clientId: string
  readonly ip: string
}

export interface EffectiveQuota {
  readonly value: number
  /** The entity that defines the quota, with null names for defaults. */
  readonly entity: QuotaEntity
  /**
   * The key under which usage is counted against the limit. It is `entity` with each default replaced by the client's
   * own name.
   *
   * **Gotchas** A default quota applies to each user or client separately, not to all of them combined.
   */
  readonly bucket: string
}

type EntityOf = (client: QuotaClient) => QuotaEntity

const ORDER: ReadonlyArray<EntityOf> = [
  ({ user, clientId }) => pair(user, clientId),
  ({ user }) => pair(user, null),
  ({ user }) => [["user", user]],
  ({ clientId }) => pair(null, clientId),
  () => pair(null, null),
  () => [["user", null]],
  ({ clientId }) => [["client-id", clientId]],
  () => [["client-id", null]]
]
const IP_ORDER: ReadonlyArray<EntityOf> = [({ ip }) => [["ip", ip]], () => [["ip", null]]]

const pair = (user: string | null, clientId: string | null): QuotaEntity => [
  ["client-id", clientId],
  ["user", user]
]

/**
 * Returns the effective quota for a client, or undefined if it has no limit.
 *
 * Each key is resolved separately, most specific entity first: (user, client id), (user, default client id), user,
 * (default user, client id), (default user, default client id), default user, client id, default client id.
 * `connection_creation_rate` is resolved by address: ip, then default ip.
 */
export const quotaOf = (
  image: { readonly clientQuotas: HashMap.HashMap<string, ClientQuota> },
  client: QuotaClient,
  key: QuotaKey
): EffectiveQuota | undefined => {
  const quotas = image.clientQuotas
  if (HashMap.isEmpty(quotas)) return undefined
  for (const entityOf of key === "connection_creation_rate" ? IP_ORDER : ORDER) {
    const entity = entityOf(client)
    const value = Option.getOrUndefined(HashMap.get(quotas, entityKey(entity)))?.values.get(key)
    if (value !== undefined) return { value, entity, bucket: entityKey(entity.map(withClientName(client))) }
  }
  return undefined
}

const withClientName =
  (client: QuotaClient) =>
  ([type]: QuotaEntity[number]): QuotaEntity[number] => [type, nameOf(client, type)]

const nameOf = (client: QuotaClient, type: QuotaEntityType): string => {
  switch (type) {
    case "user":
      return client.user
    case "client-id":
      return client.clientId
    case "ip":
      return client.ip
  }
}
