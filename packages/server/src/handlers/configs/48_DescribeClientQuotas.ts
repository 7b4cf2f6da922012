/**
 * DescribeClientQuotas (key 48): returns the quotas whose entity matches a filter.
 *
 * Versions: v1 flexible.
 *
 * Each filter component has an entity type and a match type: 0 an exact name, 1 the default, 2 any name. With `strict`,
 * an entity matches only if it has no other types. Without it, an empty filter matches everything.
 *
 * Kafka's result order comes from hash maps and is unspecified, but client test suites compare whole lists. The order
 * here matches Kafka's in the common cases: entities with one type come before entities with two, and values follow
 * `KEY_ORDER`.
 * @see KIP-546
 */
import { type ClientQuota, MatchType, type QuotaKey } from "@chronik-effect/core/metadata/ClientQuotas.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DescribeClientQuotasApi,
  type DescribeClientQuotasRequest,
  type DescribeClientQuotasResponse
} from "@chronik-effect/core/protocol/messages/48_DescribeClientQuotas.ts"
import { Effect, HashMap } from "effect"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"
import { isEntityType } from "./ClientQuotaEntities.ts"

type Component = DescribeClientQuotasRequest["components"][number]

const KEY_ORDER: Readonly<Record<QuotaKey, number>> = {
  connection_creation_rate: 0,
  consumer_byte_rate: 1,
  controller_mutation_rate: 2,
  request_percentage: 3,
  producer_byte_rate: 4
}

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const handler: Handler<DescribeClientQuotasRequest, DescribeClientQuotasResponse> = {
    api: DescribeClientQuotasApi,
    handle: ({ components, strict }) =>
      Effect.sync(() => {
        const wrong = checkFilter(components)
        if (wrong !== undefined) return { throttleTimeMs: 0, ...wrong, entries: null }
        const found = [...HashMap.entries(store.image().clientQuotas)]
          .filter(([, quota]) => matches(quota, components, strict))
          .sort(([a, first], [b, second]) => first.entity.length - second.entity.length || (a < b ? -1 : 1))
        // Kafka returns an empty message on success, not null.
        return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: "", entries: found.map(entryOf) }
      })
  }
  return handler
})

const checkFilter = (
  components: ReadonlyArray<Component>
): { readonly errorCode: ErrorCode; readonly errorMessage: string } | undefined => {
  const invalid = (errorMessage: string) => ({ errorCode: ErrorCode.INVALID_REQUEST, errorMessage })
  const seen = new Set<string>()
  for (const { entityType, matchType, match } of components) {
    if (entityType === "") return invalid("A component of the filter has no entity type.")
    if (matchType < MatchType.EXACT || matchType > MatchType.SPECIFIED) {
      return invalid(`Unknown match type ${matchType}. Use 0 (exact name), 1 (default) or 2 (any name).`)
    }
    if (matchType === MatchType.EXACT && match === null) return invalid("Match type 0 (exact name) requires a name.")
    if (matchType !== MatchType.EXACT && match !== null) return invalid(`Match type ${matchType} must not have a name.`)
    if (seen.has(entityType)) return invalid(`The entity type ${entityType} appears twice in the filter.`)
    seen.add(entityType)
    if (!isEntityType(entityType)) {
      return {
        errorCode: ErrorCode.UNSUPPORTED_VERSION,
        errorMessage: `Unknown entity type '${entityType}'. Use user, client-id or ip.`
      }
    }
  }
  return seen.has("ip") && seen.size > 1 ? invalid("An ip cannot be combined with a user or a client-id.") : undefined
}

const matches = ({ entity }: ClientQuota, components: ReadonlyArray<Component>, strict: boolean): boolean => {
  for (const { entityType, matchType, match } of components) {
    const part = entity.find(([type]) => type === entityType)
    if (part === undefined) return false
    if (matchType === MatchType.EXACT && part[1] !== match) return false
    if (matchType === MatchType.DEFAULT && part[1] !== null) return false
  }
  return !strict || entity.length === components.length
}

const entryOf = ([, { entity, values }]: readonly [string, ClientQuota]) => ({
  entity: entity.map(([entityType, entityName]) => ({ entityType, entityName })),
  values: [...values]
    .sort(([a], [b]) => KEY_ORDER[a as QuotaKey] - KEY_ORDER[b as QuotaKey])
    .map(([key, value]) => ({ key, value }))
})
