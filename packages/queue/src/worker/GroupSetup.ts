/** Gives a share group the configs that a job queue needs. A config that is already set is never changed. */

import {
  alterConfigs,
  type ConfigResource,
  type DescribedConfig,
  describeConfigs,
  describeConfigsAt
} from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import * as Effect from "effect/Effect"
import type { QueueError } from "../api/QueueError.ts"
import { configError } from "../api/Reports.ts"

const DELIVERY_LIMIT = "share.delivery.count.limit"
const RENEW = "share.renew.acknowledge.enable"
/** Kafka's defaults skip the jobs that precede the first worker, and run those of aborted transactions. */
const NEEDED: Configs = { "share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed" }
/** Kafka's `ConfigSource` values for a config that is set on a topic or on a group. */
const OWN_SOURCES = [1, 8]
const PROPAGATION_MS_MAX = 1_000

export interface GroupRules {
  /** False if the other fields are assumed. */
  readonly areKnown: boolean
  readonly renew: boolean
  readonly deliveryLimit: number
  /** The delivery limit, if an operator has set it. */
  readonly chosenLimit?: number | undefined
}

export const DEFAULT_RULES: GroupRules = { areKnown: false, renew: true, deliveryLimit: 5 }

type Configs = Readonly<Record<string, string>>

export const ownOf = (configs: ReadonlyArray<DescribedConfig>): Configs =>
  Object.fromEntries(
    configs.flatMap(({ name, value, configSource }) =>
      OWN_SOURCES.includes(configSource) && value !== null ? [[name, value]] : []
    )
  )

export const isFalse = (value: string | undefined): boolean => value?.trim().toLowerCase() === "false"

/** Sets the configs that are missing, and waits for every broker: a leader without them would skip or drop jobs. */
export const setMissing = (
  client: KafkaClient,
  resource: ConfigResource,
  own: Configs,
  wanted: Configs
): Effect.Effect<unknown, ClientError> => {
  const propagated = client.atEach((connection) =>
    Effect.filterOrFail(
      describeConfigsAt(connection, resource),
      (configs) => Object.keys(wanted).every((name) => name in ownOf(configs)),
      () => clientError("timeout", `The broker ${connection.address} has not received the configs of ${resource.name}.`)
    )
  )
  const changes = Object.entries(wanted).flatMap(([name, value]) =>
    name in own ? [] : [{ _tag: "Set", name, value } as const]
  )
  // Another worker may have set them just now. Usually they are old, so a broker that is down must not block the start.
  if (changes.length === 0) return Effect.timeoutOption(propagated, Math.min(PROPAGATION_MS_MAX, client.timeoutMs / 4))
  return Effect.andThen(alterConfigs(client, resource, changes), propagated)
}

function rulesOf(configs: ReadonlyArray<DescribedConfig>): GroupRules {
  const own = ownOf(configs)
  const { deliveryLimit: usual } = DEFAULT_RULES
  const deliveryLimit = Number(configs.find(({ name }) => name === DELIVERY_LIMIT)?.value ?? usual)
  const chosenLimit = DELIVERY_LIMIT in own || deliveryLimit !== usual ? deliveryLimit : undefined
  return { areKnown: true, renew: !isFalse(own[RENEW]), deliveryLimit, chosenLimit }
}

/** Returns the group's rules. Fails unless the group has the configs, because its first fetch fixes where it starts. */
export function prepareGroup(client: KafkaClient, name: string): Effect.Effect<GroupRules, ClientError | QueueError> {
  const group = { kind: "group", name } as const
  const configs = Object.entries(NEEDED).map((one) => one.join("="))
  const alter = command("chronik-effect config alter group", name, { "--set": configs })
  const advice = `Correct that, or have an operator run "${alter}" and then pass configureGroup: false`
  return describeConfigs(client, group).pipe(
    Effect.tap((described) => setMissing(client, group, ownOf(described), NEEDED)),
    Effect.mapBoth({
      onSuccess: rulesOf,
      onFailure: (error) =>
        error.retriable
          ? error
          : configError(`Cannot configure group ${name}, so it could skip jobs or run aborted ones`, error, advice)
    })
  )
}
