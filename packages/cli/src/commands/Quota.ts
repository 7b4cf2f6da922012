/** `quota list | set | delete`, for any Kafka-compatible cluster. */
import type { ClientError } from "@chronik-effect/client/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { alterQuotas, listQuotas } from "@chronik-effect/client/QuotaAdmin.ts"
import {
  type ClientQuota,
  entityKey,
  type QuotaEntity,
  type QuotaEntityType,
  sortedEntity
} from "@chronik-effect/core/metadata/ClientQuotas.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../args/Command.ts"
import { CliFailure } from "../CliFailure.ts"
import { print, warn } from "../render/Output.ts"
import { renderTable } from "../render/table.ts"
import { isSet } from "./Flags.ts"
import { canonical, entityText, keyOf, limitsOf, limitText, requiredEntity, typedEntity } from "./QuotaText.ts"
import { loginsOf, quotaWarnings } from "./QuotaWarnings.ts"
import { withClient } from "./WithClient.ts"

const COLUMNS = ["USER", "CLIENT-ID", "IP", "LIMIT", "VALUE"].map((title) => ({ title }))

const quotasOf = (client: KafkaClient): Effect.Effect<ReadonlyArray<ClientQuota>, ClientError> =>
  Effect.map(listQuotas(client), (entries) =>
    entries
      .map(({ entity, values }) => ({
        entity: sortedEntity(entity.map(({ entityType, entityName }) => [entityType as QuotaEntityType, entityName])),
        values: new Map(values.map(({ key, value }) => [key, value]))
      }))
      .sort((a, b) => (entityKey(a.entity) < entityKey(b.entity) ? -1 : 1))
  )

/** Also finds an address that is stored in another spelling, such as Java's. */
const find = (all: ReadonlyArray<ClientQuota>, entity: QuotaEntity): ClientQuota | undefined =>
  all.find((one) => entityKey(one.entity) === entityKey(entity)) ??
  all.find((one) => one.entity[0]?.[0] === "ip" && entityKey(canonical(one.entity)) === entityKey(entity))

const alter = (
  client: KafkaClient,
  { entity, values }: ClientQuota,
  remove: boolean
): Effect.Effect<void, ClientError> =>
  alterQuotas(client, {
    entity: entity.map(([entityType, entityName]) => ({ entityType, entityName })),
    ops: Array.from(values, ([key, value]) => ({ key, value, remove }))
  })

/** The same form as in the admin API. */
const jsonOf = (quotas: ReadonlyArray<ClientQuota>): string =>
  JSON.stringify(
    quotas.map(({ entity, values }) => ({
      entity: Object.fromEntries(entity.map(([type, name]) => [type === "client-id" ? "clientId" : type, name])),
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
  const [all, logins] = await withClient(parsed, (client) => Effect.all([quotasOf(client), loginsOf(client)]))
  const found = all.filter(({ entity }) =>
    wanted.every(([type, name]) => new Map(canonical(entity)).get(type) === name)
  )
  if (isSet(parsed, "json")) print(jsonOf(found))
  else if (found.length > 0) print(tableOf(found))
  else print(all.length === 0 ? "There are no quotas." : `No quota names ${entityText(wanted)}.`)
  // The users of certificates and tokens would be reported on every listing.
  for (const warning of quotaWarnings(found, all, logins === "none" ? logins : "unknown")) warn(warning)
  return 0
}

export async function set(parsed: Parsed): Promise<number> {
  const wanted = canonical(requiredEntity(parsed))
  const values = limitsOf(parsed.arguments, wanted)
  const changeIn = (all: ReadonlyArray<ClientQuota>): ClientQuota => ({
    entity: find(all, wanted)?.entity ?? wanted,
    values
  })
  // Apache Kafka applies a change asynchronously, so the result is computed from the state before it.
  const [before, logins] = await withClient(parsed, (client) =>
    Effect.tap(Effect.all([quotasOf(client), loginsOf(client)]), ([all]) => alter(client, changeIn(all), false))
  )
  const [previous, change] = [find(before, wanted), changeIn(before)]
  const result = { ...change, values: new Map([...(previous?.values ?? []), ...change.values]) }
  print((isSet(parsed, "json") ? jsonOf : tableOf)([result]))
  const others = before.filter((one) => one !== previous)
  const after = [result, ...others]
  // Comparing every other quota with every user would take quadratic time.
  const withoutUsers = logins === "none" ? logins : "unknown"
  const known = new Set(quotaWarnings(others, before, withoutUsers))
  for (const warning of [...quotaWarnings([change], after, logins), ...quotaWarnings(others, after, withoutUsers)])
    if (!known.has(warning)) warn(warning)
  return 0
}

export async function remove(parsed: Parsed): Promise<number> {
  const typed = requiredEntity(parsed)
  const keys = parsed.arguments.flatMap((text) => text.split(",")).map((text) => keyOf(text, typed))
  const removed = await withClient(parsed, (client) =>
    Effect.gen(function* () {
      const all = yield* quotasOf(client)
      const found = find(all, typed) ?? find(all, canonical(typed))
      const missing = keys.find((key) => !found?.values.has(key))
      if (found === undefined || missing !== undefined) {
        const message = `There is no ${missing ?? "quota"} for ${entityText(typed)}, so nothing was deleted. See "quota list".`
        return yield* Effect.fail(new CliFailure(message))
      }
      const change = {
        ...found,
        values: new Map([...found.values].filter(([key]) => keys.length === 0 || keys.includes(key)))
      }
      return yield* Effect.as(alter(client, change, true), change)
    })
  )
  print(
    isSet(parsed, "json")
      ? jsonOf([removed])
      : `Deleted ${[...removed.values.keys()].join(", ")} for ${entityText(removed.entity)}.`
  )
  return 0
}
