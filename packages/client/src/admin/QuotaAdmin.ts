/** Client calls that list and change client quotas. */
import {
  type ClientQuota,
  entityKey,
  MatchType,
  type QuotaEntity,
  type QuotaEntityType,
  sortedEntity
} from "@chronik-effect/core/metadata/ClientQuotas.ts"
import { DescribeClientQuotasApi } from "@chronik-effect/core/protocol/messages/48_DescribeClientQuotas.ts"
import {
  AlterClientQuotasApi,
  type AlterClientQuotasRequest
} from "@chronik-effect/core/protocol/messages/49_AlterClientQuotas.ts"
import { onCluster } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import { type ClientError, errorIn } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

/** An address matches any name, because it may be stored in another spelling. */
const componentOf = ([entityType, name]: QuotaEntity[number]) => {
  if (name === null) return { entityType, matchType: MatchType.DEFAULT, match: null }
  if (entityType === "ip") return { entityType, matchType: MatchType.SPECIFIED, match: null }
  return { entityType, matchType: MatchType.EXACT, match: name }
}

/** With `like`, it leaves out quotas that cannot be that entity's, so that a node with too many can still be cleaned up. */
export const listQuotas = (client: KafkaClient, like: QuotaEntity = []) =>
  client.send(
    DescribeClientQuotasApi,
    { components: like.map(componentOf), strict: false },
    (response) => errorIn(response, "Listing quotas", [onCluster("DESCRIBE_CONFIGS")]) ?? response.entries ?? []
  )

/** Like `listQuotas`, but sorted, and in the form of the metadata. */
export const clientQuotas = (
  client: KafkaClient,
  like: QuotaEntity = []
): Effect.Effect<ReadonlyArray<ClientQuota>, ClientError> =>
  Effect.map(listQuotas(client, like), (entries) =>
    entries
      .map(({ entity, values }) => ({
        entity: sortedEntity(entity.map(({ entityType, entityName }) => [entityType as QuotaEntityType, entityName])),
        values: new Map(values.map(({ key, value }) => [key, value]))
      }))
      .sort((a, b) => (entityKey(a.entity) < entityKey(b.entity) ? -1 : 1))
  )

export const alterQuotas = Effect.fn("QuotaAdmin.alterQuotas")(
  (
    client: KafkaClient,
    entry: AlterClientQuotasRequest["entries"][number],
    validateOnly = false
  ): Effect.Effect<void, ClientError> =>
    client.send(AlterClientQuotasApi, { entries: [entry], validateOnly }, ({ entries }) =>
      errorIn(entries[0], "Changing quotas", [onCluster("ALTER_CONFIGS")])
    )
)
