/**
 * Keeps retention from deleting unfinished jobs. A topic that holds jobs needs a value for `retention.unfinished`, or an
 * unlimited retention. Any other topic gets `keep`, and the call fails if the client cannot set that.
 *
 * Apache Kafka lacks the config, and an unlimited retention would fill its disks with finished jobs. Its topics stay as they are.
 */

import { ConfigSource } from "@chronik-effect/core/config/BrokerConfig.ts"
import { IMPORT_SOURCE, UNFINISHED } from "@chronik-effect/core/config/TopicConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import { alterConfigs } from "../admin/ConfigAdmin.ts"
import { isChronik } from "../admin/FeatureAdmin.ts"
import { isForbidden, isKnownToLack, mayDescribeConfigs } from "../admin/Permitted.ts"
import { type ConfigEntry, topicConfigs } from "../admin/TopicAdmin.ts"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "../connection/KafkaClient.ts"

export const RETENTION_MS = "retention.ms"

export interface KeptTopic {
  readonly name: string
  /** For a topic of copies. They may expire if the jobs of this topic may. */
  readonly jobTopic?: string | undefined
  /** Whether the user has left the configs to an operator, so that a client need not be able to read them. */
  readonly isOperators?: boolean | undefined
}

const ownOf = (configs: ReadonlyArray<ConfigEntry>): ReadonlyMap<string, string | undefined> =>
  new Map(configs.filter(({ source }) => source === ConfigSource.TOPIC).map(({ name, value }) => [name, value?.trim()]))

/** Returns the configs that are set on a topic, or undefined if the client may not read them. */
export const ownConfigsOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string
): Effect.fn.Return<ReadonlyMap<string, string | undefined> | undefined, ClientError> {
  if (!(yield* mayDescribeConfigs(client, topic))) return undefined
  return ownOf(yield* topicConfigs(client, topic))
})

export const letsJobsExpire = (client: KafkaClient, topic: string): Effect.Effect<boolean, ClientError> =>
  Effect.map(ownConfigsOf(client, topic), (own) => own?.get(UNFINISHED) === "expire")

const commandFor = (topic: string, config: string): string =>
  `"${command("chronik-effect topic alter", topic, { "--config": config })}"`

/** `cause` is the broker's rejection, if the client has asked. */
function unkept(topic: string, cause?: ClientError): ClientError {
  const problem = `Unfinished jobs could expire from topic ${topic}, because`
  if (cause?.code === ErrorCode.INVALID_CONFIG)
    return clientError(
      "unsupported",
      `${problem} the cluster does not support ${UNFINISHED} yet. Finish its upgrade, or run ${commandFor(topic, `${RETENTION_MS}=-1`)}.`
    )
  const why = cause && !isForbidden(cause) ? `. ${endSentence(cause.message)}` : " without AlterConfigs on the topic."
  return clientError(
    "unsupported",
    `${problem} it has no ${UNFINISHED}, and this client cannot set that${why} ` +
      `Have an operator run ${commandFor(topic, `${UNFINISHED}=keep`)}. To let them expire, use the value expire instead.`
  )
}

const setKeep = (client: KafkaClient, name: string): Effect.Effect<void, ClientError> =>
  Effect.flatMap(isKnownToLack(client, onTopic("ALTER_CONFIGS", name)), (lacks) =>
    lacks
      ? unkept(name)
      : Effect.mapError(
          alterConfigs(client, { kind: "topic", name }, [{ _tag: "Set", name: UNFINISHED, value: "keep" }]),
          (error) => (error.retriable || isMissing(error) ? error : unkept(name, error))
        )
  )

const isMissing = ({ code }: ClientError): boolean => code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION

/** Returns false if the topic takes no jobs from this client now: it is missing, hidden or being imported. */
export const keepUnfinished = Effect.fnUntraced(
  function* (client: KafkaClient, { name, jobTopic, isOperators }: KeptTopic): Effect.fn.Return<boolean, ClientError> {
    const [found] = (yield* client.retry(() => client.metadata([name], false, true))).topics
    if (found?.hasJobRetention || !(yield* isChronik(client))) return true
    if (jobTopic !== undefined && (yield* letsJobsExpire(client, jobTopic))) return true
    if (!(yield* mayDescribeConfigs(client, name))) {
      if (!found?.partitions.length) return false
      return isOperators || (yield* unkept(name))
    }
    const configs = yield* topicConfigs(client, name)
    const own = ownOf(configs)
    // An import owns the configs of its topic.
    if (own.get(IMPORT_SOURCE)) return false
    if (own.has(UNFINISHED)) return true
    const isUnlimited = configs.find((one) => one.name === RETENTION_MS)?.value?.trim() === "-1"
    yield* Effect.catchIf(
      setKeep(client, name),
      ({ kind }) => isUnlimited && kind === "unsupported",
      () => Effect.void
    )
    return true
  },
  Effect.catchIf(isMissing, () => Effect.succeed(false))
)

/** Remembers the topics that a client has kept. A topic that is created again is a new one. */
export class KeptTopics {
  readonly #client: KafkaClient
  /** By name. */
  readonly #ids = new Map<string, string>()
  readonly #running = new Map<string, Fiber.Fiber<unknown, ClientError>>()

  constructor(client: KafkaClient) {
    this.#client = client
  }

  has(name: string): boolean {
    const topicId = this.#ids.get(name)
    return topicId !== undefined && topicId === (this.#client.cachedIdOf(name) ?? topicId)
  }

  /** Keeps a topic unless that is done. Concurrent callers share the work, which continues if they are interrupted. */
  add(topic: KeptTopic): Effect.Effect<unknown, ClientError> {
    return Effect.suspend(() => (this.has(topic.name) ? Effect.void : Fiber.join(this.#start(topic))))
  }

  /** Like `add`, but goes by fresh metadata, so it also notices that the config was removed. */
  renew({ name, topicId, hasJobRetention }: TopicMetadata): Effect.Effect<unknown, ClientError> {
    return Effect.suspend(() => {
      if (hasJobRetention) this.#ids.set(name!, topicId)
      else this.#ids.delete(name!)
      return this.add({ name: name! })
    })
  }

  #start(topic: KeptTopic): Fiber.Fiber<unknown, ClientError> {
    const { name } = topic
    const client = this.#client
    const running = this.#running.get(name)
    if (running !== undefined) return running
    const topicId = client.cachedIdOf(name)
    const kept = Effect.map(keepUnfinished(client, topic), (isKept) => {
      if (isKept && topicId !== undefined) this.#ids.set(name, topicId)
    })
    const fiber = Fiber.runIn(Effect.runFork(kept), client.scope)
    this.#running.set(name, fiber)
    fiber.addObserver(() => this.#running.delete(name))
    return fiber
  }
}
