/** `quota list | set | delete`, for any Kafka-compatible cluster. */

import { clientQuotas } from "@chronik-effect/client/admin/QuotaAdmin.ts"
import {
  type ClientQuota,
  entityKey,
  type QuotaEntity,
  type QuotaKey
} from "@chronik-effect/core/metadata/ClientQuotas.ts"
import { keyOf, limitsOf, limitText } from "@chronik-effect/plans/apply/QuotaLimits.ts"
import { alterQuotas } from "@chronik-effect/plans/kinds/Quotas.ts"
import { entityText, loginsOf, quotaWarnings } from "@chronik-effect/plans/kinds/QuotaWarnings.ts"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { runChange, warnAboutFindings } from "../../connect/Confirm.ts"
import { withClient } from "../../connect/WithClient.ts"
import { renderTable } from "../../render/table.ts"
import { canonical, requiredEntity, typedEntity } from "./QuotaText.ts"

const COLUMNS = ["USER", "CLIENT-ID", "IP", "LIMIT", "VALUE"].map((title) => ({ title }))

/** Also finds an address that is stored in another spelling, such as Java's. */
const find = (all: ReadonlyArray<ClientQuota>, entity: QuotaEntity): ClientQuota | undefined =>
  all.find((one) => entityKey(one.entity) === entityKey(entity)) ??
  all.find((one) => one.entity[0]?.[0] === "ip" && entityKey(canonical(one.entity)) === entityKey(entity))

const fieldsOf = (entity: QuotaEntity): Readonly<Record<string, string | null>> =>
  Object.fromEntries(entity.map(([type, name]) => [type === "client-id" ? "clientId" : type, name]))

/** The same form as in the admin API. */
const jsonOf = (quotas: ReadonlyArray<ClientQuota>): string =>
  JSON.stringify(
    quotas.map(({ entity, values }) => ({
      entity: fieldsOf(entity),
      values: Object.fromEntries(values)
    }))
  )

const tableOf = (quotas: ReadonlyArray<ClientQuota>): ReadonlyArray<string> =>
  renderTable(
    COLUMNS,
    quotas.flatMap(({ entity, values }) => {
      const names = new Map(entity.map(([type, name]) => [type, name ?? "<default>"]))
      const who = (["user", "client-id", "ip"] as const).map((type) => names.get(type) ?? "-")
      return Array.from(values, ([key, value]) => [...who, key, limitText(key, value)])
    })
  )

export async function list(parsed: Parsed): Promise<number> {
  const wanted = canonical(typedEntity(parsed))
  const [all, logins] = await withClient(parsed, (client) => Effect.all([clientQuotas(client), loginsOf(client)]))
  const found = all.filter(({ entity }) =>
    wanted.every(([type, name]) => new Map(canonical(entity)).get(type) === name)
  )
  if (isSet(parsed, "json")) print(jsonOf(found))
  else if (found.length > 0) print(tableOf(found))
  else print(all.length === 0 ? "There are no quotas." : `No quota names ${entityText(wanted)}.`)
  // The users of certificates and tokens would be reported on every listing.
  warnAboutFindings(quotaWarnings(found, all, logins === "none" ? logins : "unknown"))
  return 0
}

export async function set(parsed: Parsed): Promise<number> {
  const wanted = canonical(requiredEntity(parsed))
  const values = limitsOf(parsed.arguments, wanted)
  await withClient(
    parsed,
    Effect.fnUntraced(function* (client) {
      const previous = find(yield* clientQuotas(client, wanted), wanted)
      const entity = previous?.entity ?? wanted
      const change = { call: "alterQuotas", entity: fieldsOf(entity), set: Object.fromEntries(values) } as const
      if (!(yield* runChange(parsed, alterQuotas, client, change))) return
      // Apache Kafka applies a change asynchronously, so the result is computed from the state before it.
      const result = { entity, values: new Map([...(previous?.values ?? []), ...values]) }
      print((isSet(parsed, "json") ? jsonOf : tableOf)([result]))
    })
  )
  return 0
}

export async function remove(parsed: Parsed): Promise<number> {
  const typed = requiredEntity(parsed)
  const keys = parsed.arguments.flatMap((text) => text.split(",")).map((text) => keyOf(text, typed))
  const removed = await withClient(parsed, (client) =>
    Effect.gen(function* () {
      const similar = yield* clientQuotas(client, typed)
      const found = find(similar, typed) ?? find(similar, canonical(typed))
      const missing = keys.find((key) => !found?.values.has(key))
      if (found === undefined || missing !== undefined) {
        const message = `There is no ${missing ?? "quota"} for ${entityText(typed)}, so nothing was deleted. See "quota list".`
        return yield* Effect.fail(new CliFailure(message))
      }
      const change = {
        ...found,
        values: new Map([...found.values].filter(([key]) => keys.length === 0 || keys.includes(key)))
      }
      // The cast is safe because the cluster has listed these keys, and the plan only passes them back.
      const reset = [...change.values.keys()] as Array<QuotaKey>
      return (
        (yield* runChange(parsed, alterQuotas, client, {
          call: "alterQuotas",
          entity: fieldsOf(found.entity),
          reset
        })) && change
      )
    })
  )
  if (removed === undefined) return 0
  print(
    isSet(parsed, "json")
      ? jsonOf([removed])
      : `Deleted ${[...removed.values.keys()].join(", ")} for ${entityText(removed.entity)}.`
  )
  return 0
}
