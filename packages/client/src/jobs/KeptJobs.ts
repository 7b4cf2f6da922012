/**
 * Gives a queue's existing topics `retention.unfinished=keep`. New topics get it when they are created.
 *
 * A queue works without that config, so nothing here fails. A topic stays as it is if an operator has chosen its
 * `retention.unfinished` or a retention time. If the cluster cannot store the config yet, the client keeps trying.
 *
 * The client warns unless it knows that the topic has a `retention.unfinished`, or no retention time.
 */
import { IMPORT_SOURCE, UNFINISHED } from "@chronik-effect/core/config/TopicConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import { alterConfigs, type ConfigChange } from "../admin/ConfigAdmin.ts"
import { isChronik } from "../admin/FeatureAdmin.ts"
import { ifAllowed, isForbidden, mayDescribeConfigs } from "../admin/Permitted.ts"
import { topicConfigs } from "../admin/TopicAdmin.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

export const RETENTION_MS = "retention.ms"
/** Kafka's `ConfigSource` of a topic's own configs. */
const SET_ON_TOPIC = 1
/** How long a send or a worker's start waits for the config. The attempt then continues in the background. */
const WAIT_MS_MAX = 5_000
const RETRY_MS_FIRST = 1_000
const RETRY_MS_MAX = 30_000

export interface KeptTopic {
  readonly name: string
  /** The jobs that expire without the config, for a warning. There is none if the broker keeps them by default. */
  readonly atRisk?: string | undefined
  /** For a topic of copies. They may expire if the jobs of this topic may. */
  readonly jobTopic?: string | undefined
  /** Whether this client has set `retention.ms=-1` in place of the config. */
  readonly hasStandIn?: boolean | undefined
}

export const warnOfRetention = (message: string): void =>
  process.emitWarning(`chronik-effect/queue: ${message}`, { code: "CHRONIK_QUEUE_RETENTION" })

/** Returns the configs that are set on a topic, or undefined if the client may not read them. */
export const ownConfigsOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string
): Effect.fn.Return<ReadonlyMap<string, string | undefined> | undefined, ClientError> {
  if (!(yield* mayDescribeConfigs(client, topic))) return undefined
  const own = (yield* topicConfigs(client, topic)).filter(({ source }) => source === SET_ON_TOPIC)
  return new Map(own.map(({ name, value }) => [name, value?.trim()]))
})

export const letsJobsExpire = (client: KafkaClient, topic: string): Effect.Effect<boolean, ClientError> =>
  Effect.map(ownConfigsOf(client, topic), (own) => own?.get(UNFINISHED) === "expire")

const UNSEEN =
  `unless it has ${UNFINISHED}=keep, which this client cannot confirm. ` +
  "Set that config, or allow this client DescribeConfigs and AlterConfigs on the topic."
const OWN_TIME = `because it has its own ${RETENTION_MS}. Set ${UNFINISHED} on the topic: keep prevents that, and expire accepts it.`
const UNCHECKED = `unless it has ${UNFINISHED}=keep. The broker is slow to confirm that, so check the topic's configs.`

/** The changes that a topic lacks and whether its records expire without them, or why the client cannot keep them. */
type Lack = { readonly changes: ReadonlyArray<ConfigChange>; readonly expires: boolean } | { readonly obstacle: string }

const lookAt = Effect.fnUntraced(function* (
  client: KafkaClient,
  { name, atRisk, jobTopic, hasStandIn }: KeptTopic
): Effect.fn.Return<Lack | undefined, ClientError> {
  const own = yield* ifAllowed(ownConfigsOf(client, name), undefined)
  if (own === undefined) {
    if (atRisk === undefined) return undefined
    const { topics } = yield* client.atAny(() => client.metadata([name], false, true))
    return topics[0]?.hasJobRetention || !(yield* isChronik(client)) ? undefined : { obstacle: UNSEEN }
  }
  if (own.has(IMPORT_SOURCE)) return undefined
  const time = own.get(RETENTION_MS)
  const standIn: Array<ConfigChange> = hasStandIn && time === "-1" ? [{ _tag: "Unset", name: RETENTION_MS }] : []
  if (own.has(UNFINISHED))
    return own.get(UNFINISHED) === "keep" && standIn.length > 0 ? { changes: standIn, expires: false } : undefined
  if (!(yield* isChronik(client))) return undefined
  if (jobTopic !== undefined && (yield* letsJobsExpire(client, jobTopic))) return undefined
  if (time !== undefined && time !== "-1") return { obstacle: OWN_TIME }
  const changes: Array<ConfigChange> = [{ _tag: "Set", name: UNFINISHED, value: "keep" }, ...standIn]
  return { changes, expires: time === undefined }
})

function warnOfExpiry({ name, atRisk }: KeptTopic, explanation: string): void {
  if (atRisk !== undefined) warnOfRetention(`${atRisk} can expire from topic ${name}, ${explanation}`)
}

interface FirstAttempt {
  readonly topicId: string | undefined
  /** The callbacks that wait for the attempt. The list is empty after it. */
  readonly waiting: Array<() => void>
}

class Keeper {
  readonly #client: KafkaClient
  /** The topics to try again. They share one series of attempts, because the cluster accepts all or none. */
  readonly #later = new Map<string, KeptTopic>()
  readonly #warned = new Set<string>()
  /** By the name of each topic that the client has written to. */
  readonly #firstAttempts = new Map<string, FirstAttempt>()

  constructor(client: KafkaClient) {
    this.#client = client
  }

  keep(topic: KeptTopic): Effect.Effect<unknown> {
    const first = Effect.flatMap(this.#attempt(topic), (isDone) => {
      if (isDone || this.#later.has(topic.name)) return Effect.void
      this.#later.set(topic.name, topic)
      return this.#later.size === 1 ? Effect.forkIn(this.#catchUp(), this.#client.scope) : Effect.void
    })
    return Effect.flatMap(Effect.forkIn(first, this.#client.scope), (fiber) =>
      Effect.timeoutOrElse(Fiber.await(fiber), {
        duration: Math.min(WAIT_MS_MAX, this.#client.timeoutMs / 4),
        // The process may end before the attempt does.
        orElse: () => Effect.sync(() => warnOfExpiry(topic, UNCHECKED))
      })
    )
  }

  afterFirstAttempt(topic: KeptTopic, callback: () => void): void {
    const { name } = topic
    const known = this.#firstAttempts.get(name)
    const topicId = this.#client.cachedIdOf(name) ?? known?.topicId
    if (known !== undefined && known.topicId === topicId) {
      if (known.waiting.length === 0) callback()
      else known.waiting.push(callback)
      return
    }
    if (known !== undefined) this.#warned.delete(name)
    const waiting = [callback]
    this.#firstAttempts.set(name, { topicId, waiting })
    Effect.runFork(this.keep(topic)).addObserver(() => {
      for (const one of waiting.splice(0)) one()
    })
  }

  /** Returns false if a later attempt may succeed. */
  #attempt(topic: KeptTopic): Effect.Effect<boolean> {
    const { name } = topic
    let { atRisk } = topic
    return Effect.gen({ self: this }, function* () {
      const lacking = yield* lookAt(this.#client, topic)
      if (lacking === undefined) return true
      if ("obstacle" in lacking) {
        this.#warnOnce(topic, lacking.obstacle)
        return true
      }
      if (!lacking.expires) atRisk = undefined
      yield* alterConfigs(this.#client, { kind: "topic", name }, lacking.changes)
      return true
    }).pipe(Effect.catch((error) => Effect.sync(() => this.#failed({ name, atRisk }, error))))
  }

  #warnOnce(topic: KeptTopic, explanation: string): void {
    if (topic.atRisk === undefined || this.#warned.has(topic.name)) return
    this.#warned.add(topic.name)
    warnOfExpiry(topic, explanation)
  }

  #failed(topic: KeptTopic, error: ClientError): boolean {
    if (error.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return true
    const isTooOld = error.code === ErrorCode.INVALID_CONFIG
    const advice = isTooOld
      ? `Upgrade the cluster, or set ${RETENTION_MS}=-1 on the topic.`
      : `Set ${UNFINISHED}=keep on the topic${isForbidden(error) ? ", or allow this client AlterConfigs on it" : ""}.`
    const cause = isTooOld ? `the cluster does not support ${UNFINISHED} yet.` : `a request failed: ${error.message}`
    this.#warnOnce(topic, `because ${cause} ${advice}`)
    return !isTooOld && !error.retriable
  }

  #catchUp(): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* () {
      for (let pauseMs = RETRY_MS_FIRST; this.#later.size > 0; pauseMs = Math.min(2 * pauseMs, RETRY_MS_MAX)) {
        yield* Effect.sleep(pauseMs)
        for (const topic of this.#later.values()) {
          if (!(yield* this.#attempt(topic))) break
          this.#later.delete(topic.name)
        }
      }
    })
  }
}

const keepers = new WeakMap<KafkaClient, Keeper>()

function keeperOf(client: KafkaClient): Keeper {
  if (!keepers.has(client)) keepers.set(client, new Keeper(client))
  return keepers.get(client)!
}

export const keepUnfinished = (client: KafkaClient, topic: KeptTopic): Effect.Effect<unknown> =>
  Effect.suspend(() => keeperOf(client).keep(topic))

/** Follows a write, and calls back once the client has tried to keep the topic. A topic that is created again is new. */
export const whenKept = (client: KafkaClient, topic: KeptTopic, callback: () => void): void =>
  keeperOf(client).afterFirstAttempt(topic, callback)
