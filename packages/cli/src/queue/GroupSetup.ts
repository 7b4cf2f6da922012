/** Gives a share group the configs that a job queue needs. A config that is already set is never changed. */
import { createTopic } from "@chronik-effect/client/Admin.ts"
import { type ClientError, clientError } from "@chronik-effect/client/ClientError.ts"
import {
  alterConfigs,
  type ConfigResource,
  type DescribedConfig,
  describeConfigs,
  describeConfigsAt
} from "@chronik-effect/client/ConfigAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { shareVersionOf } from "@chronik-effect/client/share/ShareMember.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import { QueueError } from "./Errors.ts"

const RESET = "share.auto.offset.reset"
const DELIVERY_LIMIT = "share.delivery.count.limit"
const RENEW = "share.renew.acknowledge.enable"
const DEAD_LETTER_TOPIC = "errors.deadletterqueue.topic.name"
const COPY_RECORD = "errors.deadletterqueue.copy.record.enable"
const ACCEPTS_DEAD_LETTERS = "errors.deadletterqueue.group.enable"
/** Kafka's `ConfigSource` values for a config that is set on a topic or on a group. */
const OWN_SOURCES = [1, 8]
const PROPAGATION_MS_MAX = 1_000

export interface GroupRules {
  readonly renew: boolean
  readonly deliveryLimit: number
}

export const DEFAULT_RULES: GroupRules = { renew: true, deliveryLimit: 5 }

type Configs = Readonly<Record<string, string>>

const ownOf = (configs: ReadonlyArray<DescribedConfig>): Configs =>
  Object.fromEntries(
    configs.flatMap(({ name, value, configSource }) =>
      OWN_SOURCES.includes(configSource) && value !== null ? [[name, value]] : []
    )
  )

const isFalse = (value: string | undefined): boolean => value?.trim().toLowerCase() === "false"

/** Sets the configs that are missing, and waits for every broker: a leader without them would skip or drop jobs. */
const setMissing = (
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

const prepareDeadLetters = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: ConfigResource,
  wanted: true | string
): Effect.fn.Return<void, ClientError> {
  const refuse = (reason: string) => clientError("unsupported", reason)
  if ((yield* shareVersionOf(client)) < 2) {
    return yield* refuse("Dead letters need share.version 2, as in chronik-effect or Apache Kafka 4.4")
  }
  const own = ownOf(yield* describeConfigs(client, group))
  const current = own[DEAD_LETTER_TOPIC]
  const name = wanted === true ? current || `dlq.${group.name}` : wanted
  if (current !== undefined && current !== name)
    return yield* refuse(`Its ${DEAD_LETTER_TOPIC} is already "${current}"`)
  const configs = { [DEAD_LETTER_TOPIC]: name, [COPY_RECORD]: "true" }
  // Check the name and the permission first, so that a failure leaves no topic behind.
  if (current === undefined)
    yield* alterConfigs(client, group, [{ _tag: "Set", name: DEAD_LETTER_TOPIC, value: name }], true)
  const created = yield* Effect.result(
    createTopic(client, { name, configs: new Map([[ACCEPTS_DEAD_LETTERS, "true"]]) })
  )
  if (created._tag === "Failure") {
    const { code } = created.failure
    const isForbidden = code === ErrorCode.TOPIC_AUTHORIZATION_FAILED
    if (!isForbidden && code !== ErrorCode.TOPIC_ALREADY_EXISTS) return yield* created.failure
    // A worker needs no permission on a topic that an operator has chosen.
    if (!isForbidden || current === undefined) {
      const topic = { kind: "topic", name } as const
      const ofTopic = ownOf(yield* describeConfigs(client, topic))
      if (isFalse(ofTopic[ACCEPTS_DEAD_LETTERS]))
        return yield* refuse(`Topic ${name} has ${ACCEPTS_DEAD_LETTERS}=false`)
      if (!(ACCEPTS_DEAD_LETTERS in ofTopic))
        yield* setMissing(client, topic, ofTopic, { [ACCEPTS_DEAD_LETTERS]: "true" })
    }
  }
  yield* setMissing(client, group, own, configs)
})

/** Returns the group's rules. A missing permission is only a warning, unless `deadLetter` needs it. */
export const prepareGroup = Effect.fnUntraced(function* (
  client: KafkaClient,
  name: string,
  deadLetter: boolean | string,
  warn: (error: QueueError) => void
): Effect.fn.Return<GroupRules, ClientError | QueueError> {
  const group = { kind: "group", name } as const
  const explained = (problem: string, cause: ClientError, advice: string) =>
    new QueueError("CONFIG", `${problem}. ${cause.message.replace(/\.$/, "")}. ${advice}.`, cause)
  if (deadLetter !== false) {
    yield* Effect.mapError(prepareDeadLetters(client, group, deadLetter), (error) =>
      error.retriable
        ? error
        : explained(
            `Cannot set up dead letters for group ${name}`,
            error,
            "Correct that, or remove the deadLetter option"
          )
    )
  }
  let { deliveryLimit } = DEFAULT_RULES
  let own: Configs = {}
  const reset = yield* Effect.result(
    Effect.flatMap(describeConfigs(client, group), (configs) => {
      own = ownOf(configs)
      deliveryLimit = Number(configs.find((config) => config.name === DELIVERY_LIMIT)?.value ?? deliveryLimit)
      return setMissing(client, group, own, { [RESET]: "earliest" })
    })
  )
  if (reset._tag === "Failure") {
    if (reset.failure.retriable) return yield* reset.failure
    const advice = `Have an operator set ${RESET}=earliest on the group, and pass configureGroup: false`
    warn(explained(`Group ${name} may skip jobs that were sent before its first worker started`, reset.failure, advice))
  }
  return { renew: !isFalse(own[RENEW]), deliveryLimit }
})
