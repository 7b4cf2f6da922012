/** The plan for changing the client quotas of one entity. */

import * as QuotaAdmin from "@chronik-effect/client/admin/QuotaAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type ClientQuota, entityKey, type QuotaEntity } from "@chronik-effect/core/metadata/ClientQuotas.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import * as Effect from "effect/Effect"
import { type ChangeOf, type Kind, type PlanEffect, reasonKey, warningsFrom } from "../engine/Plan.ts"
import { entityText, type Logins, loginsOf, QUOTA_SENTENCES, quotaWarnings } from "./QuotaWarnings.ts"

type AlterQuotas = ChangeOf<"alterQuotas">

interface Seen {
  readonly quotas: ReadonlyArray<ClientQuota> | undefined
  readonly logins: Logins
}

/** A lower rate was probably meant in a larger unit. */
const BYTE_RATE_MIN = 1_000

const entityOf = ({ entity }: AlterQuotas): QuotaEntity =>
  (["client-id", "ip", "user"] as const).flatMap((type): QuotaEntity => {
    const name = entity[type === "client-id" ? "clientId" : type]
    return name === undefined ? [] : [[type, name]]
  })

const limitsOf = ({ set = {} }: AlterQuotas): ReadonlyArray<readonly [string, number]> =>
  Object.entries(set).flatMap(([key, value]) => (value === undefined ? [] : [[key, value] as const]))

function warningsOf({ quotas = [], logins }: Seen, set: ClientQuota, result: ClientQuota): ReadonlyArray<Finding> {
  if (set.values.size === 0) return []
  const others = quotas.filter(({ entity }) => entityKey(entity) !== entityKey(set.entity))
  const after = [result, ...others]
  // Comparing every other quota with every user would take quadratic time.
  const withoutUsers = logins === "none" ? logins : "unknown"
  const known = new Set(quotaWarnings(others, quotas, withoutUsers).map(reasonKey))
  const tiny = [...set.values]
    .filter(([key, value]) => key.endsWith("_byte_rate") && value < BYTE_RATE_MIN)
    .flatMap(([key, value]) => warningsFrom(QUOTA_SENTENCES, [{ _tag: "quota-unit", entity: set.entity, key, value }]))
  // A more specific quota is the way to make an exception, so its effect on other quotas is no mistake.
  const overridden = quotaWarnings(others, after, withoutUsers).map((one): Finding => ({ ...one, level: "notice" }))
  return [...tiny, ...quotaWarnings([set], after, logins), ...overridden].filter(
    (warning) => !known.has(reasonKey(warning))
  )
}

function verbOf(from: number | null | undefined, to: number | null): string {
  if (to === null) return from ? `(${from}) will be removed` : "will be removed"
  return from ? `will be ${to < from ? "lowered" : "raised"} from ${from} to ${to}` : `will be set to ${to}`
}

const alter = (client: KafkaClient, change: AlterQuotas, validateOnly: boolean): Effect.Effect<void, ClientError> =>
  QuotaAdmin.alterQuotas(
    client,
    {
      entity: entityOf(change)
        .toReversed()
        .map(([entityType, entityName]) => ({ entityType, entityName })),
      ops: [
        ...limitsOf(change).map(([key, value]) => ({ key, value, remove: false })),
        ...(change.reset ?? []).map((key) => ({ key, value: 0, remove: true }))
      ]
    },
    validateOnly
  )

export const alterQuotas: Kind<AlterQuotas, Seen> = {
  validate: (client, change) => alter(client, change, true),
  observe: (client, change, look) => {
    // Only a new limit is compared with the other quotas.
    const quotas = QuotaAdmin.clientQuotas(client, limitsOf(change).length === 0 ? entityOf(change) : [])
    return Effect.all({ quotas: look({ _tag: "quotas" }, quotas), logins: loginsOf(client) })
  },
  decide: (seen, change) => {
    const [entity, limits] = [entityOf(change), limitsOf(change)]
    const old = seen.quotas?.find((one) => entityKey(one.entity) === entityKey(entity))?.values
    const steps = [...limits, ...(change.reset ?? []).map((key) => [key, null] as const)].map(([name, to]) => ({
      name,
      from: seen.quotas && (old?.get(name) ?? null),
      to
    }))
    const effects = steps
      .filter(({ from, to }) => from !== to)
      .map(
        (step): PlanEffect => ({
          kind: "value",
          ...step,
          text: `The ${step.name} of ${entityText(entity)} ${verbOf(step.from, step.to)}.`
        })
      )
    const values = new Map([...(old ?? []), ...limits])
    for (const key of change.reset ?? []) values.delete(key)
    return {
      change,
      effects,
      warnings: warningsOf(seen, { entity, values: new Map(limits) }, { entity, values }),
      basis: Object.fromEntries(steps.map(({ name, from }) => [`the ${name}`, seen.quotas && `${from ?? "none"}`]))
    }
  },
  perform: (client, change) => alter(client, change, false)
}
