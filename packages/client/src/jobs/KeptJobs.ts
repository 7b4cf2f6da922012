/**
 * Gives `retention.unfinished=keep` to the queue's own topics, and to those that had never had a record when this client
 * came. New topics get it when they are created. Any other topic may be an ordinary one, whose records would then never
 * expire. It stays as it is, as does one for which an operator has chosen `retention.unfinished` or a retention time.
 *
 * A queue works without that config, so nothing here fails. If the cluster cannot store it yet, the client keeps trying.
 * The client warns once of a topic that is left without it, unless it knows that no job expires there.
 */

import { ConfigSource } from "@chronik-effect/core/config/BrokerConfig.ts"
import { IMPORT_SOURCE, UNFINISHED } from "@chronik-effect/core/config/TopicConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Option from "effect/Option"
import { alterConfigs, type ConfigChange } from "../admin/ConfigAdmin.ts"
import { isChronik } from "../admin/FeatureAdmin.ts"
import { ifAllowed, isForbidden, isKnownToLack, mayDescribeConfigs } from "../admin/Permitted.ts"
import { type ConfigEntry, topicConfigs } from "../admin/TopicAdmin.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "../connection/KafkaClient.ts"
import type { Stored } from "../produce/BatchingProducer.ts"
import { UnusedTopics } from "./UnusedTopics.ts"

export const RETENTION_MS = "retention.ms"
/** How long a send or a worker's start waits for the config. The attempt then continues in the background. */
const WAIT_MS_MAX = 5_000
/** How long a topic's first write waits for the look at its offsets. */
const LOOK_MS_MAX = 1_000
const RETRY_MS_FIRST = 1_000
const RETRY_MS_MAX = 30_000

export interface KeptTopic {
  readonly name: string
  /** The jobs that expire without the config, for a warning. */
  readonly atRisk?: string | undefined
  /** Whether the queue has created the topic. */
  readonly isOwn?: boolean | undefined
  /** For a topic of copies. They may expire if the jobs of this topic may. */
  readonly jobTopic?: string | undefined
  /** Whether this client has set `retention.ms=-1` in place of the config. */
  readonly hasStandIn?: boolean | undefined
}

export const keptJobsOf = (name: string): KeptTopic => ({ name, atRisk: "Unfinished jobs" })

export const warnOfRetention = (message: string): void =>
  process.emitWarning(`chronik-effect/queue: ${message}`, { code: "CHRONIK_QUEUE_RETENTION" })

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

const UNSEEN = `unless it has ${UNFINISHED}=keep, which this client cannot confirm without DescribeConfigs on the topic.`
const OWN_TIME = `because it has its own ${RETENTION_MS}.`
const USED = "because it had records before, so the queue does not change its retention."
const FORBIDDEN = "because this client lacks AlterConfigs on it."
const UNCHECKED = `unless it has ${UNFINISHED}=keep, which the broker is slow to confirm.`

/** What a topic lacks: the changes that the client may make, or the reason why it makes none. */
type Lack = { readonly expires: boolean } & (
  | { readonly changes: ReadonlyArray<ConfigChange> }
  | { readonly obstacle: string }
)

const lookAt = Effect.fnUntraced(function* (
  client: KafkaClient,
  unused: UnusedTopics,
  { name, atRisk, isOwn, jobTopic, hasStandIn }: KeptTopic
): Effect.fn.Return<Lack | undefined, ClientError> {
  const configs = (yield* mayDescribeConfigs(client, name))
    ? yield* ifAllowed(topicConfigs(client, name), undefined)
    : undefined
  if (configs === undefined) {
    if (atRisk === undefined) return undefined
    const { topics } = yield* client.atAny(() => client.metadata([name], false, true))
    return topics[0]?.hasJobRetention || !(yield* isChronik(client)) ? undefined : { obstacle: UNSEEN, expires: true }
  }
  const own = ownOf(configs)
  if (own.has(IMPORT_SOURCE)) return undefined
  const expires = configs.find((one) => one.name === RETENTION_MS)?.value?.trim() !== "-1"
  const standIn: Array<ConfigChange> =
    hasStandIn && own.get(RETENTION_MS) === "-1" ? [{ _tag: "Unset", name: RETENTION_MS }] : []
  if (own.has(UNFINISHED))
    return own.get(UNFINISHED) === "keep" && standIn.length > 0 ? { changes: standIn, expires: false } : undefined
  if (!(yield* isChronik(client))) return undefined
  if (jobTopic !== undefined && (yield* letsJobsExpire(client, jobTopic))) return undefined
  if (own.has(RETENTION_MS) && expires) return { obstacle: OWN_TIME, expires }
  if (!isOwn && !(yield* unused.has(name))) return { obstacle: USED, expires }
  if (yield* isKnownToLack(client, onTopic("ALTER_CONFIGS", name))) return { obstacle: FORBIDDEN, expires }
  return { changes: [{ _tag: "Set", name: UNFINISHED, value: "keep" }, ...standIn], expires }
})

const commandFor = (topic: string, config: string): string =>
  `"${command("chronik-effect topic alter", topic, { "--config": config })}"`

const choiceFor = (topic: string): string =>
  `If it has only jobs, run ${commandFor(topic, `${UNFINISHED}=keep`)}. Its records then stay until they are ` +
  `finished. Otherwise, check the topic's name, or set ${UNFINISHED}=expire to end this warning. ` +
  `If the cluster is too old for that config, set ${RETENTION_MS}=-1.`

function warnOfExpiry({ name, atRisk }: KeptTopic, explanation: string, advice = choiceFor(name)): void {
  if (atRisk !== undefined) warnOfRetention(`${atRisk} can expire from topic ${name}, ${explanation} ${advice}`)
}

interface FirstAttempt {
  readonly topicId: string | undefined
  /** The callbacks that wait for the attempt. The list is empty after it. */
  readonly waiting: Array<() => void>
}

class Keeper {
  readonly unused: UnusedTopics
  readonly #client: KafkaClient
  /** The topics to try again. A failure ends the round, because its cause is usually the whole cluster. */
  readonly #later = new Map<string, KeptTopic>()
  readonly #warned = new Set<string>()
  /** By the name of each topic that the client has written to. */
  readonly #firstAttempts = new Map<string, FirstAttempt>()

  constructor(client: KafkaClient) {
    this.#client = client
    this.unused = new UnusedTopics(client)
  }

  /** Waits for work that continues in the background if it takes too long. Returns whether it has ended. */
  waitBriefly(work: Effect.Effect<unknown, ClientError>, msMax: number): Effect.Effect<boolean> {
    return Effect.forkIn(work, this.#client.scope).pipe(
      Effect.flatMap((fiber) => Effect.timeoutOption(Fiber.await(fiber), Math.min(msMax, this.#client.timeoutMs / 4))),
      Effect.map(Option.isSome)
    )
  }

  keep(topic: KeptTopic): Effect.Effect<unknown> {
    const first = Effect.flatMap(this.#attempt(topic), (isDone) => {
      if (isDone || this.#later.has(topic.name)) return Effect.void
      this.#later.set(topic.name, topic)
      return this.#later.size === 1 ? Effect.forkIn(this.#catchUp(), this.#client.scope) : Effect.void
    })
    // The process may end before the attempt does.
    return Effect.map(this.waitBriefly(first, WAIT_MS_MAX), (hasEnded) => hasEnded || warnOfExpiry(topic, UNCHECKED))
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

  forgetLook(name: string): void {
    if (!this.#firstAttempts.has(name) && !this.#later.has(name)) this.unused.forget(name)
  }

  /** Returns false if a later attempt may succeed. */
  #attempt(topic: KeptTopic): Effect.Effect<boolean> {
    const { name } = topic
    let { atRisk } = topic
    return Effect.gen({ self: this }, function* () {
      const lacking = yield* lookAt(this.#client, this.unused, topic)
      if (lacking === undefined) return true
      if (!lacking.expires) atRisk = undefined
      if ("obstacle" in lacking) this.#warnOnce({ name, atRisk }, lacking.obstacle)
      else yield* alterConfigs(this.#client, { kind: "topic", name }, lacking.changes)
      return true
    }).pipe(Effect.catch((error) => Effect.sync(() => this.#failed({ name, atRisk }, error))))
  }

  #warnOnce(topic: KeptTopic, explanation: string, advice?: string): void {
    if (topic.atRisk === undefined || this.#warned.has(topic.name)) return
    this.#warned.add(topic.name)
    warnOfExpiry(topic, explanation, advice)
  }

  #failed(topic: KeptTopic, error: ClientError): boolean {
    if (error.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return true
    const isTooOld = error.code === ErrorCode.INVALID_CONFIG
    if (isTooOld) {
      const advice = `Run ${commandFor(topic.name, `${RETENTION_MS}=-1`)}, or finish the cluster's upgrade while this process runs.`
      this.#warnOnce(topic, `because the cluster does not support ${UNFINISHED} yet.`, advice)
    } else if (isForbidden(error)) this.#warnOnce(topic, FORBIDDEN)
    else this.#warnOnce(topic, `because a request failed: ${endSentence(error.message)}`)
    return !isTooOld && !error.retriable
  }

  #catchUp(): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* () {
      for (let pauseMs = RETRY_MS_FIRST; this.#later.size > 0; pauseMs = Math.min(2 * pauseMs, RETRY_MS_MAX)) {
        yield* Effect.sleep(pauseMs)
        for (const topic of this.#later.values()) {
          const isDone = yield* this.#attempt(topic)
          this.#later.delete(topic.name)
          if (isDone) continue
          // It goes to the end, so that a problem of its own holds up no other topic.
          this.#later.set(topic.name, topic)
          break
        }
      }
    })
  }
}

const keepers = new WeakMap<KafkaClient, Keeper>()

function keeperOf(client: KafkaClient): Keeper {
  return keepers.getOrInsertComputed(client, () => new Keeper(client))
}

export const keepUnfinished = (client: KafkaClient, topic: KeptTopic): Effect.Effect<unknown> =>
  Effect.suspend(() => keeperOf(client).keep(topic))

/** Precedes the first write to a job topic, after which its offsets no longer show that it had no records. */
export function beforeFirstJob(client: KafkaClient, topic: TopicMetadata): Effect.Effect<unknown> {
  if (topic.hasJobRetention) return Effect.void
  const keeper = keeperOf(client)
  const look = Effect.flatMap(isChronik(client), (is) => (is ? keeper.unused.has(topic.name!) : Effect.void))
  // If this look fails, the attempt after the write repeats it, and reports the error.
  return keeper.waitBriefly(look, LOOK_MS_MAX)
}

/** Others may write to the topic before this client's next job, so the look before this one no longer counts. */
export const afterFailedJob = (client: KafkaClient, topic: string): void => keeperOf(client).forgetLook(topic)

/**
 * Follows a write, and calls back once the client has tried to keep the topic. A topic that is created again is new.
 * `stored` is the record, unless it waits in another topic.
 */
export function whenKept(
  client: KafkaClient,
  topic: KeptTopic,
  stored: Stored | undefined,
  callback: () => void
): void {
  const keeper = keeperOf(client)
  if (stored?.offset === 0) keeper.unused.add(topic.name, stored.partition)
  keeper.afterFirstAttempt(topic, callback)
}
