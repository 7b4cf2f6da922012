/** Finds quotas that a broker accepts, but that limit no client. */

import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { listenersIn } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { listUsers } from "@chronik-effect/client/admin/UserAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { didYouMean, nearest } from "@chronik-effect/core/base/Suggest.ts"
import {
  type ClientQuota,
  entityKey,
  type QuotaEntity,
  type QuotaKey,
  quotaOf
} from "@chronik-effect/core/metadata/ClientQuotas.ts"
import type { Finding, Sentences } from "@chronik-effect/core/model/Reason.ts"
import { anonymous } from "@chronik-effect/core/security/Principal.ts"
import * as Effect from "effect/Effect"
import * as HashMap from "effect/HashMap"
import { counted, noticesFrom, present, warningsFrom } from "../engine/Plan.ts"

const NOUNS = { "client-id": "client ID", ip: "IP address", user: "user" } as const

export const entityText = (entity: QuotaEntity): string =>
  entity
    .toReversed()
    .map(([type, name]) => (name === null ? `the default ${NOUNS[type]}` : `${NOUNS[type]} ${name}`))
    .join(" with ")

const CHECK_MS_MAX = 3_000

/** The cluster's SCRAM users, or `none` if no listener authenticates its clients. */
export type Logins = ReadonlyArray<string> | "none" | "unknown"

export const loginsOf = (client: KafkaClient): Effect.Effect<Logins> =>
  Effect.gen(function* () {
    const { controllerId } = yield* client.metadata([])
    const configs = yield* askingFirst(describeConfigs(client, { kind: "broker", name: String(controllerId) }))
    const listeners = listenersIn((name) => configs.find((config) => config.name === name)?.value ?? "")
    if (listeners.every(({ protocol, clientAuth }) => /^(PLAINTEXT|SSL)$/.test(protocol) && clientAuth === "none"))
      return "none" as const
    return (yield* askingFirst(listUsers(client))).map(({ name }) => name)
  }).pipe(
    Effect.timeout(CHECK_MS_MAX),
    Effect.catch((error) => Effect.as(Effect.logDebug("Cannot list the users.", error), "unknown" as const))
  )

type EntityType = QuotaEntity[number][0]

export type QuotaReason = { readonly entity: QuotaEntity } & (
  | { readonly _tag: "quota-wildcard"; readonly type: EntityType; readonly name: string }
  | { readonly _tag: "quota-user-prefix"; readonly name: string }
  | { readonly _tag: "quota-list"; readonly name: string }
  | { readonly _tag: "quota-without-logins" }
  | { readonly _tag: "quota-unknown-user"; readonly name: string; readonly similar: string | undefined }
  | { readonly _tag: "quota-overridden"; readonly key: string; readonly by: QuotaEntity }
  | { readonly _tag: "quota-above-one-thread"; readonly key: string }
  | { readonly _tag: "quota-unit"; readonly key: string; readonly value: number }
)

const subjectOf = (entity: QuotaEntity, key = "quota"): string => `The ${key} of ${entityText(entity)}`

export const QUOTA_SENTENCES: Sentences<QuotaReason> = {
  "quota-wildcard": ({ entity, type, name }) =>
    `${subjectOf(entity)} matches only "${name}" itself, because quotas have no wildcards. The default ${NOUNS[type]} matches every name.`,
  "quota-user-prefix": ({ entity, name }) =>
    `${subjectOf(entity)} does not match ${name.slice("User:".length)}. Delete it and set it again.`,
  "quota-list": ({ entity, name }) =>
    `${subjectOf(entity)} matches only "${name}" itself. Set one quota per client ID.`,
  "quota-without-logins": ({ entity }) =>
    `${subjectOf(entity)} has no effect, because no listener authenticates its clients. Limit a client ID without a user instead.`,
  "quota-unknown-user": ({ entity, name, similar }) =>
    `${subjectOf(entity)} has no effect unless a certificate, a token or a JAAS config provides that user, who is not in "user list".${didYouMean(name, similar === undefined ? [] : [similar])}`,
  "quota-overridden": ({ entity, key, by }) =>
    `${subjectOf(entity, key)} has no effect, because that of ${entityText(by)} takes precedence. A quota for both a user (or the default user) and a client ID comes first.`,
  "quota-above-one-thread": ({ entity, key }) =>
    `${subjectOf(entity, key)} has no effect on a chronik-effect node, which handles requests on one thread. Set it below 100.`,
  "quota-unit": ({ key, value }) => `${key}=${value} allows only ${counted(value, "byte")} per second. Check the unit.`
}

const nameReasons = ({ entity }: ClientQuota, logins: Logins): ReadonlyArray<QuotaReason | false> =>
  entity.map(([type, name]) => {
    if (name === null) return false
    if (/\*|^(<default>|default)$/.test(name) || (type === "ip" && ["0.0.0.0", "::"].includes(name)))
      return { _tag: "quota-wildcard", entity, type, name }
    if (type === "user" && name.startsWith("User:")) return { _tag: "quota-user-prefix", entity, name }
    if (type === "client-id" && name.includes(",")) return { _tag: "quota-list", entity, name }
    if (type !== "user" || name === anonymous.name || logins === "unknown") return false
    if (logins === "none") return { _tag: "quota-without-logins", entity }
    return !logins.includes(name) && { _tag: "quota-unknown-user", entity, name, similar: nearest(name, logins) }
  })

/** Such a quota is right for a user with a certificate or a token, or in a file that is also applied to other clusters. */
const mayFitElsewhere = (reason: QuotaReason): boolean =>
  reason._tag === "quota-unknown-user"
    ? reason.similar === undefined
    : reason._tag === "quota-without-logins" || reason._tag === "quota-above-one-thread"

/** Returns the findings about `some` of `all` quotas. */
export function quotaWarnings(
  some: ReadonlyArray<ClientQuota>,
  all: ReadonlyArray<ClientQuota>,
  logins: Logins
): ReadonlyArray<Finding<QuotaReason>> {
  const image = { clientQuotas: HashMap.fromIterable(all.map((one) => [entityKey(one.entity), one] as const)) }
  return some.flatMap((quota) => {
    const names = new Map(quota.entity)
    // This client matches as few other quotas as possible.
    const user = names.get("user") ?? (logins === "none" ? anonymous.name : "")
    const client = { user, clientId: names.get("client-id") ?? "", ip: names.get("ip") ?? "" }
    const { entity } = quota
    const ineffective = Array.from(quota.values, ([key, value]): QuotaReason | false => {
      const by = quotaOf(image, client, key as QuotaKey)?.entity ?? entity
      if (entityKey(by) !== entityKey(entity)) return { _tag: "quota-overridden", entity, key, by }
      return key === "request_percentage" && value >= 100 && { _tag: "quota-above-one-thread", entity, key }
    })
    return present([...nameReasons(quota, logins), ...ineffective]).flatMap((reason) =>
      (mayFitElsewhere(reason) ? noticesFrom : warningsFrom)(QUOTA_SENTENCES, [reason])
    )
  })
}
