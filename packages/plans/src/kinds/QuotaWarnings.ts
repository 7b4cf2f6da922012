/** Finds quotas that a broker accepts, but that limit no client. */

import { listenersIn } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { listUsers } from "@chronik-effect/client/admin/UserAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import {
  type ClientQuota,
  entityKey,
  type QuotaEntity,
  type QuotaKey,
  quotaOf
} from "@chronik-effect/core/metadata/ClientQuotas.ts"
import { anonymous } from "@chronik-effect/core/security/Principal.ts"
import * as Effect from "effect/Effect"
import * as HashMap from "effect/HashMap"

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
    const configs = yield* describeConfigs(client, { kind: "broker", name: String(controllerId) })
    const listeners = listenersIn((name) => configs.find((config) => config.name === name)?.value ?? "")
    if (listeners.every(({ protocol, clientAuth }) => /^(PLAINTEXT|SSL)$/.test(protocol) && clientAuth === "none"))
      return "none" as const
    return (yield* listUsers(client)).map(({ name }) => name)
  }).pipe(
    Effect.timeout(CHECK_MS_MAX),
    Effect.catch((error) => Effect.as(Effect.logDebug("Cannot list the users.", error), "unknown" as const))
  )

const nameWarnings = ({ entity }: ClientQuota, logins: Logins): ReadonlyArray<string> =>
  entity.flatMap(([type, name]) => {
    if (name === null) return []
    const start = `The quota of ${entityText(entity)}`
    if (/\*|^(<default>|default)$/.test(name) || (type === "ip" && ["0.0.0.0", "::"].includes(name)))
      return `${start} matches only "${name}" itself, because quotas have no wildcards. Use --default-${type}.`
    if (type === "user" && name.startsWith("User:"))
      return `${start} does not match ${name.slice("User:".length)}. Delete it and set it again.`
    if (type === "client-id" && name.includes(","))
      return `${start} matches only "${name}" itself. Set one quota per client ID.`
    if (type !== "user" || name === anonymous.name || logins === "unknown") return []
    if (logins === "none")
      return `${start} has no effect, because no listener authenticates its clients. Limit a client ID without a user instead.`
    if (logins.includes(name)) return []
    return `${start} has no effect unless a certificate, a token or a JAAS config provides that user, who is not in "user list".${didYouMean(name, logins)}`
  })

/** Returns the warnings about `some` of `all` quotas. */
export function quotaWarnings(
  some: ReadonlyArray<ClientQuota>,
  all: ReadonlyArray<ClientQuota>,
  logins: Logins
): ReadonlyArray<string> {
  const image = { clientQuotas: HashMap.fromIterable(all.map((one) => [entityKey(one.entity), one] as const)) }
  return some.flatMap((quota) => {
    const names = new Map(quota.entity)
    // This client matches as few other quotas as possible.
    const user = names.get("user") ?? (logins === "none" ? anonymous.name : "")
    const client = { user, clientId: names.get("client-id") ?? "", ip: names.get("ip") ?? "" }
    const overridden = [...quota.values].flatMap(([key, value]) => {
      const start = `The ${key} of ${entityText(quota.entity)} has no effect`
      const winner = quotaOf(image, client, key as QuotaKey)?.entity ?? quota.entity
      if (entityKey(winner) !== entityKey(quota.entity))
        return `${start}, because that of ${entityText(winner)} takes precedence. A quota for both a user (or --default-user) and a client ID comes first.`
      return key === "request_percentage" && value >= 100
        ? `${start} on a chronik-effect node, which handles requests on one thread. Set it below 100.`
        : []
    })
    return [...nameWarnings(quota, logins), ...overridden]
  })
}
