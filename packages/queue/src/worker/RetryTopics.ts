/**
 * A worker's retry topic and wait topics. They are created when the first job needs them, so that a queue without
 * failures and delays has none. Every worker therefore looks for those that others have created.
 */

import { isForbidden, isKnownToLack } from "@chronik-effect/client/admin/Permitted.ts"
import { validateTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { type Content, type History, withHistory } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { retryTopicOf, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { keepUnfinished } from "@chronik-effect/client/jobs/KeptJobs.ts"
import { Owners } from "@chronik-effect/client/jobs/Owners.ts"
import { type Doing, taskAdvice } from "@chronik-effect/client/jobs/TaskAdvice.ts"
import {
  ensureRetryTopic,
  ensureWaitTopic,
  growLike,
  requireAccess,
  sameSize,
  topicExists
} from "@chronik-effect/client/jobs/TopicSetup.ts"
import { recover } from "@chronik-effect/client/share/ShareSession.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import type { QueueError } from "../api/QueueError.ts"
import { configError } from "../api/Reports.ts"
import type { Delays } from "../mover/Delays.ts"
import { Election } from "../mover/Election.ts"
import { sendToWait } from "../mover/Mover.ts"
import { Setup } from "../topics/Setup.ts"
import type { TopicLookups } from "./TopicLookups.ts"

/** Brokers log each denied request. */
const DENIED_INTERVAL_MS = 60_000

export interface RetryTopicsOptions {
  readonly delays: Delays
  readonly watch: TopicLookups
  readonly doing: Doing
  readonly group: string
  readonly topic: string
  /** If not, the worker still reads the retries of other workers, and redriven jobs. */
  readonly sendsRetries: boolean
  /** Makes the worker read the retry topic. */
  readonly read: (topic: string) => void
  readonly scope: Scope.Scope
  readonly onError: (error: ClientError | QueueError) => void
}

export class RetryTopics {
  readonly name: string
  readonly #options: RetryTopicsOptions
  readonly #direct: Setup
  readonly #delayed: Setup
  readonly #owners: Owners
  readonly #delayedOwners: Owners
  #refusedAtMs = Number.NEGATIVE_INFINITY
  #isRead = false
  #hasWarnedOfDelays = false

  constructor(options: RetryTopicsOptions) {
    const { delays, group, topic, scope, onError } = options
    this.name = retryTopicOf(group, topic)
    this.#options = options
    this.#owners = new Owners(delays.client, topic, this.name)
    this.#delayedOwners = new Owners(delays.client, topic, waitTopicOf(topic))
    const direct = [ensureRetryTopic(delays.client, group, topic), this.#read]
    const grow = growLike(delays.client, topic, this.name)
    this.#direct = new Setup(Effect.all(direct), grow, scope)
    this.#delayed = new Setup(
      Effect.all([...direct, ensureWaitTopic(delays.client, this.name), delays.move(this.name, onError)]),
      Effect.andThen(grow, growLike(delays.client, this.name, waitTopicOf(this.name), sameSize)),
      scope
    )
  }

  get areUsable(): boolean {
    return this.#options.sendsRetries && performance.now() > this.#refusedAtMs + DENIED_INTERVAL_MS
  }

  readonly #read: Effect.Effect<void, ClientError> = Effect.gen({ self: this }, function* () {
    if (this.#isRead) return
    const { delays, topic, read, onError } = this.#options
    yield* requireAccess(delays.client, this.name, "Read")
    this.#isRead = true
    read(this.name)
    yield* keepUnfinished(delays.client, { name: this.name, jobTopic: topic }).pipe(recover(onError))
    yield* growLike(delays.client, topic, this.name).pipe(recover(onError))
  })

  readonly #refused = (cause: ClientError): Effect.Effect<false> =>
    Effect.sync(() => {
      const problem =
        `Group ${this.#options.group} cannot store retries, so failed jobs wait in this worker. ` +
        "A restart ends their waits early, and the group's delivery limit caps their attempts. Delayed jobs need the same permissions"
      if (this.areUsable) this.#options.onError(configError(problem, cause))
      this.#refusedAtMs = performance.now()
      this.#hasWarnedOfDelays = true
      return false
    })

  /** Nothing is wrong unless someone sends delayed jobs, so `onError`, which may raise an alarm, does not get this. */
  #warnOfHiddenJobs(): void {
    if (this.#hasWarnedOfDelays) return
    this.#hasWarnedOfDelays = true
    const { topic, doing } = this.#options
    process.emitWarning(
      `chronik-effect/queue: This worker cannot move delayed jobs to ${topic}, because it may not see ${waitTopicOf(topic)}. ` +
        `If there are any, they wait until another process moves them. ${taskAdvice(doing)}`,
      { code: "CHRONIK_QUEUE_DELAYS" }
    )
  }

  /** Stores a job for another attempt. Returns false if the worker may not. */
  send(content: Content, history: History, delayMs: number): Effect.Effect<boolean, ClientError> {
    if (!this.areUsable) return Effect.succeed(false)
    const { producer } = this.#options.delays
    const copy = Effect.map(this.#owners.current, (owner) => withHistory(content, { ...history, owner }))
    const sent =
      delayMs > 0
        ? this.#delayed.before(() =>
            Effect.flatMap(copy, (job) => sendToWait(producer, this.name, job, { delayMs, sinceMs: 0 }))
          )
        : this.#direct.before(() =>
            Effect.flatMap(copy, (job) => producer.send(this.name, job, { create: false, compress: true }))
          )
    return Effect.catchIf(Effect.as(sent, true), isForbidden, this.#refused)
  }

  /** Returns whether a retry or a delayed job has ended with its topic. `source` is the topic that has delivered it. */
  hasEnded(source: string, owner: string): Effect.Effect<boolean> {
    const owners = source === this.name ? this.#owners : this.#delayedOwners
    return Effect.map(owners.haveEnded([owner]), ([hasEnded]) => hasEnded === true)
  }

  /** Warns now if the first retry would fail, and looks for the topics until the scope closes. */
  readonly start: Effect.Effect<void, ClientError> = Effect.gen({ self: this }, function* () {
    const { delays, watch, group, topic, sendsRetries, scope, onError } = this.#options
    const { client } = delays
    const waitTopic = waitTopicOf(this.name)
    const creatable = (name: string) =>
      Effect.flatMap(topicExists(client, name), (exists) =>
        exists ? Effect.void : validateTopic(client, { name, partitions: 1, replicationFactor: 1 })
      )
    if (sendsRetries) {
      // Other errors, such as a policy on replication, say nothing about the real topic. Its creation reports them.
      yield* Effect.catch(
        Effect.all([creatable(this.name), creatable(waitTopic), new Election(client, waitTopic).requireAccess]),
        (error) => (isForbidden(error) ? this.#refused(error) : Effect.void)
      )
    }
    const uses = [
      { name: this.name, use: this.#read, nextAtMs: 0 },
      { name: waitTopic, use: delays.move(this.name, onError), nextAtMs: 0 },
      { name: waitTopicOf(topic), use: delays.move(topic, onError), nextAtMs: 0 }
    ]
    /** A worker with Read alone does not need these topics, so a look at them must not cause a denial. */
    const visible = new Set<string>()
    const look = (lookUp: TopicLookups["now"]) =>
      Effect.gen({ self: this }, function* () {
        const due = uses.filter(({ nextAtMs }) => nextAtMs <= performance.now())
        for (const { name } of due)
          if (!visible.has(name) && !(yield* isKnownToLack(client, onTopic("DESCRIBE", name)))) visible.add(name)
        // The share consumer finds new partitions of the job topic in the cached response.
        const codes = yield* lookUp([topic, ...due.map(({ name }) => name).filter((name) => visible.has(name))])
        for (const one of due) {
          const code = codes.get(one.name)
          if (!visible.has(one.name) || code === ErrorCode.TOPIC_AUTHORIZATION_FAILED) {
            visible.delete(one.name)
            one.nextAtMs = performance.now() + DENIED_INTERVAL_MS
            if (one.name === waitTopicOf(topic)) this.#warnOfHiddenJobs()
          }
          if (code !== ErrorCode.NONE) continue
          // Waiting retries outlast a retry topic that is deleted.
          const isOrphan = one.name === waitTopic && codes.get(this.name) === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
          yield* Effect.catchIf(
            isOrphan ? Effect.asVoid(ensureRetryTopic(client, group, topic)) : one.use,
            isForbidden,
            (cause) =>
              Effect.sync(() => {
                one.nextAtMs = performance.now() + DENIED_INTERVAL_MS
                onError(configError(`This worker cannot take the jobs in ${one.name}`, cause))
              })
          ).pipe(recover(onError))
        }
      }).pipe(recover(onError))
    yield* look(watch.now)
    yield* Effect.forkIn(Effect.forever(look(watch.next)), scope)
  })
}
