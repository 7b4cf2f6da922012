/** The life of a worker: it prepares its group and topics, joins the group, runs jobs and stops. */

import { needing } from "@chronik-effect/client/admin/Denials.ts"
import { isChronik } from "@chronik-effect/client/admin/FeatureAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { type Doing, grantsOf } from "@chronik-effect/client/jobs/TaskAdvice.ts"
import { ensureTopic } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { makeShareConsumer } from "@chronik-effect/client/share/ShareConsumer.ts"
import { CLOSE_MS_MAX, shareVersionOf } from "@chronik-effect/client/share/ShareMember.ts"
import { recover } from "@chronik-effect/client/share/ShareSession.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as FiberSet from "effect/FiberSet"
import type * as Scope from "effect/Scope"
import { currentContext, type InContext, releaseRunningHook } from "../api/Contexts.ts"
import { CONTROL } from "../api/Control.ts"
import { Hooks, type WorkerOptions } from "../api/Hooks.ts"
import { QueueError } from "../api/QueueError.ts"
import { advised, queueErrorOf } from "../api/Reports.ts"
import type { Handler, Job, WorkOptions } from "../api/Types.ts"
import type { Delays } from "../mover/Delays.ts"
import { prepareAgain, prepareWorker, requireKeptJobs } from "./Preparation.ts"
import { retryPolicyOf } from "./Retry.ts"
import { RetryTopics } from "./RetryTopics.ts"
import { Runner, type RunnerContext } from "./Runner.ts"
import type { TopicLookups } from "./TopicLookups.ts"

const UNSEEN_DEATHS =
  "onDead misses the jobs that reach the group's delivery limit, because this worker can neither read that limit nor " +
  "store retries. Set retry.attempts to the limit, which is 5 by default."

export class JobWorker<T> {
  readonly #topic: string
  readonly #handler: Handler<T>
  readonly #options: WorkerOptions<T>
  readonly #hooks: Hooks<T>
  readonly #watch: TopicLookups
  readonly #stopping = Deferred.makeUnsafe<void>()
  readonly #abandoned = Deferred.makeUnsafe<void>()
  readonly #inContext: InContext = currentContext()
  #runner: Runner<T> | undefined

  constructor(topic: string, handler: Handler<T>, options: WorkOptions<T>, watch: TopicLookups) {
    this.#watch = watch
    this.#topic = topic
    this.#handler = handler
    this.#options = options
    this.#hooks = new Hooks(options)
    this.#options[CONTROL]?.signal?.addEventListener("abort", () => this.stop())
  }

  /** Makes `run` end after the running jobs. */
  stop(): void {
    releaseRunningHook()
    this.#runner?.stop()
    Deferred.doneUnsafe(this.#stopping, Effect.void)
  }

  /** Aborts and releases the running jobs. */
  abandon(): void {
    Deferred.doneUnsafe(this.#abandoned, Effect.void)
    this.#runner?.abandon()
  }

  /** Works until it is stopped. Fails only before it has called `joined`. */
  run(delays: Delays, joined: () => void): Effect.Effect<void, ClientError | QueueError> {
    const work = Effect.gen({ self: this }, function* () {
      const stopped = Effect.flatMap(Deferred.await(this.#stopping), () =>
        Effect.fail(new QueueError("CLOSED", "work(): the queue was closed before the worker had started."))
      )
      const context = yield* Effect.raceFirst(this.#join(delays), stopped)
      const running = yield* FiberSet.make()
      const fork = yield* FiberSet.runtime(running)()
      const runner = new Runner(this.#handler, this.#options, { ...context, fork, inContext: this.#inContext })
      this.#runner = runner
      if (Deferred.isDoneUnsafe(this.#stopping)) runner.stop()
      const advance = Effect.sync(runner.advance).pipe(recover(this.#onError))
      yield* Effect.forkScoped(Effect.forever(Effect.andThen(context.consumer.take, advance)))
      this.#options[CONTROL]?.onPull?.(runner.pull)
      runner.advance()
      joined()
      yield* Deferred.await(this.#stopping)
      yield* context.consumer.stopFetching
      runner.advance()
      // A handler that calls `stop` at once is not in the set yet.
      yield* Effect.yieldNow
      yield* FiberSet.awaitEmpty(running)
    })
    // The broker's time begins after the finalizers of the handlers that `abandon` interrupts.
    const overdue = Deferred.await(this.#abandoned).pipe(
      Effect.andThen(Effect.yieldNow),
      Effect.andThen(() => this.#runner?.finalized ?? Effect.void),
      Effect.andThen(Effect.sleep(CLOSE_MS_MAX))
    )
    return Effect.scoped(Effect.raceFirst(work, overdue))
  }

  #join(
    delays: Delays
  ): Effect.Effect<Omit<RunnerContext<T>, "fork" | "inContext">, ClientError | QueueError, Scope.Scope> {
    return Effect.gen({ self: this }, function* () {
      const { client } = delays
      const topic = this.#topic
      const { group = topic, deadLetter: wanted = true, configureGroup = true, retry, onDead } = this.#options
      const shareVersion = yield* shareVersionOf(client)
      const deadLetter = typeof wanted === "string" ? wanted : undefined
      let doing: Doing = { principal: client.principal, task: "work", topics: [topic], group, deadLetter }
      const onError: RunnerContext<T>["onError"] = (error, job) => this.#onError(advised(doing, error), job)
      const onlyConsumes = !configureGroup && !wanted && retry === undefined
      const working = <A, R>(step: Effect.Effect<A, ClientError, R>): Effect.Effect<A, ClientError | QueueError, R> =>
        step.pipe(
          needing(client, ...grantsOf({ ...doing, task: "consume" })),
          Effect.mapError((error) => (onlyConsumes ? error : advised(doing, error)))
        )
      const { hasJobRetention } = yield* working(ensureTopic(client, topic, { jobs: true }))
      // A worker that cannot start reports only why.
      const warnings: Array<QueueError> = []
      let hasJoined = false
      const warn = (warning: QueueError): void => void (hasJoined ? onError(warning) : warnings.push(warning))
      const scope = yield* Effect.scope
      const onName = (name: string): void => {
        doing = { ...doing, deadLetter: name }
      }
      const request = { client, shareVersion, topic, group, wanted, configureGroup, warn, scope, onName }
      const { deadLetters, rules } = yield* Effect.mapError(prepareWorker(request), (error) => advised(doing, error))
      if (!hasJobRetention) yield* requireKeptJobs(request)
      const isPulled = this.#options[CONTROL]?.onPull !== undefined
      // Apache Kafka counts a declined job as an attempt.
      const mayReadAhead = isPulled && (this.#options.concurrency ?? 1) > 1 && rules.renew && rules.deliveryLimit > 2
      const readsAhead = mayReadAhead && (yield* isChronik(client))
      const consumer = yield* makeShareConsumer(client, {
        group,
        topic,
        shareVersion,
        renew: rules.renew,
        replacesAccepted: !isPulled,
        // A job that waits for a slot would use an attempt if its lock expired, or if no pull followed.
        takesSurplus: rules.renew && !isPulled,
        hasFreshMetadata: true,
        onAcquired: (deliveries) => this.#runner?.arrived(deliveries),
        onRecreated: prepareAgain(request, onError),
        onError
      }).pipe(working)
      hasJoined = true
      this.#hooks.memberId = consumer.member.memberId
      for (const warning of warnings) onError(warning)
      const common = { delays, doing, group, topic, scope, onError }
      // Only the broker can apply a delivery limit that the worker cannot read.
      const sendsRetries = rules.areKnown || retry !== undefined || deadLetters.topic !== undefined
      const policy = retryPolicyOf(retry, sendsRetries ? rules.chosenLimit : Number.POSITIVE_INFINITY)
      const retryTopics = new RetryTopics({ ...common, watch: this.#watch, sendsRetries, read: consumer.subscribe })
      yield* retryTopics.start
      const endsJobs = rules.areKnown || retryTopics.areUsable || deadLetters.topic !== undefined
      if (onDead && !endsJobs && policy.attempts > rules.deliveryLimit) onError(new QueueError("CONFIG", UNSEEN_DEATHS))
      const signals = { stopping: this.#stopping, abandoned: this.#abandoned }
      const source = { consumer, isPulled, readsAhead }
      return { ...common, ...source, hooks: this.#hooks, rules, policy, retryTopics, deadLetters, ...signals }
    })
  }

  readonly #onError = (error: ClientError | QueueError, job?: Job<T | undefined>): void =>
    this.#hooks.onError(queueErrorOf(error), job)
}
