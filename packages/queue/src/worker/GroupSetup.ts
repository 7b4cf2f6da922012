/** Gives a share group the configs that a job queue needs. A config that is already set is never changed. */

import {
  alterConfigs,
  type ConfigResource,
  type DescribedConfig,
  describeConfigs,
  describeConfigsAt
} from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { isChronik } from "@chronik-effect/client/admin/FeatureAdmin.ts"
import { shareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { rangesOf } from "@chronik-effect/client/jobs/Pages.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import type { QueueError } from "../api/QueueError.ts"
import { configError } from "../api/Reports.ts"

const RESET = "share.auto.offset.reset"
const DELIVERY_LIMIT = "share.delivery.count.limit"
const RENEW = "share.renew.acknowledge.enable"
const ISOLATION = "share.isolation.level"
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

const wouldSkipJobs = (client: KafkaClient, group: string, topic: string): Effect.Effect<boolean, ClientError> =>
  Effect.map(
    Effect.all([shareOffsets(client, group), rangesOf(client, topic)]),
    ([offsets, ranges]) => offsets.every((one) => one.topic !== topic) && ranges.some(({ from, end }) => from < end)
  )

/** Returns the group's rules. A missing permission is only a warning. */
export const prepareGroup = Effect.fnUntraced(function* (
  client: KafkaClient,
  name: string,
  topic: string,
  warn: (error: QueueError) => void
): Effect.fn.Return<GroupRules, ClientError> {
  const group = { kind: "group", name } as const
  let rules = DEFAULT_RULES
  let own: Configs = {}
  const result = yield* Effect.result(
    Effect.flatMap(describeConfigs(client, group), (configs) => {
      own = ownOf(configs)
      const deliveryLimit = Number(
        configs.find((config) => config.name === DELIVERY_LIMIT)?.value ?? rules.deliveryLimit
      )
      const isChosen = DELIVERY_LIMIT in own || deliveryLimit !== DEFAULT_RULES.deliveryLimit
      rules = {
        areKnown: true,
        renew: !isFalse(own[RENEW]),
        deliveryLimit,
        chosenLimit: isChosen ? deliveryLimit : undefined
      }
      return setMissing(client, group, own, { [RESET]: "earliest", [ISOLATION]: "read_committed" })
    })
  )
  if (result._tag === "Success") return rules
  if (result.failure.retriable) return yield* result.failure
  // The group would start after the waiting jobs for good, although the same request can succeed later.
  const mayPass = result.failure.code === ErrorCode.POLICY_VIOLATION && !(RESET in own) && (yield* isChronik(client))
  if (mayPass && (yield* wouldSkipJobs(client, name, topic))) return yield* result.failure
  const risks = [
    ...(RESET in own ? [] : ["skip jobs that were sent before its first worker started"]),
    ...(ISOLATION in own ? [] : ["run jobs of aborted transactions"])
  ]
  const advice = `Have an operator set ${RESET}=earliest and ${ISOLATION}=read_committed on the group, and allow the worker DescribeConfigs on it`
  warn(configError(`Group ${name} may ${risks.join(", and ")}`, result.failure, advice))
  return rules
})
