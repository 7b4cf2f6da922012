/** Admin handlers for client quotas. */

import * as QuotaAdmin from "@chronik-effect/client/admin/QuotaAdmin.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { keysOf } from "@chronik-effect/core/admin/Literals.ts"
import type { QuotaEntity } from "@chronik-effect/core/admin/QuotaRpcs.ts"
import type { QuotaEntityType } from "@chronik-effect/core/metadata/ClientQuotas.ts"
import { alterQuotas } from "@chronik-effect/plans/kinds/Quotas.ts"
import { Effect } from "effect"
import type { InternalClient } from "../caller/InternalClient.ts"

const ENTITY_TYPES: Readonly<Record<keyof QuotaEntity, QuotaEntityType>> = {
  user: "user",
  clientId: "client-id",
  ip: "ip"
}

const fieldOf = (entityType: string): string =>
  keysOf(ENTITY_TYPES).find((field) => ENTITY_TYPES[field] === entityType) ?? entityType

export const quotaHandlers = (kafka: InternalClient) => ({
  Quotas: () =>
    Effect.map(kafka.describe(QuotaAdmin.listQuotas), (quotas) =>
      quotas.map(({ entity, values }) => ({
        entity: Object.fromEntries(entity.map(({ entityType, entityName }) => [fieldOf(entityType), entityName])),
        values: Object.fromEntries(values.map(({ key, value }) => [key, value]))
      }))
    ),
  AlterQuotas: (request: Input<"AlterQuotas">) =>
    kafka.request((client) => alterQuotas.perform(client, { ...request, call: "alterQuotas" }))
})
