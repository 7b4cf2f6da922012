/** Carries out the steps of a failed job's `Fate`. The worker keeps the job's lock meanwhile. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { backoffMs } from "@chronik-effect/client/connection/Retry.ts"
import { type Content, type History, header, withHistory, withStack } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { KeptTopics } from "@chronik-effect/client/jobs/KeptJobs.ts"
import { growLike, roomForHeaders } from "@chronik-effect/client/jobs/TopicSetup.ts"
import type { Delivery } from "@chronik-effect/client/share/ShareConsumer.ts"
import { shareVersionOf } from "@chronik-effect/client/share/ShareMember.ts"
import { recover } from "@chronik-effect/client/share/ShareSession.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DEAD_LETTER_HEADER_PREFIX, DEAD_LETTER_MESSAGES } from "@chronik-effect/core/share/DeadLetterBatch.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Option from "effect/Option"
import type * as Scope from "effect/Scope"
import * as Semaphore from "effect/Semaphore"
import { RetryJob } from "../api/Errors.ts"
import { QueueError } from "../api/QueueError.ts"
import { configError } from "../api/Reports.ts"
import type { Delays } from "../mover/Delays.ts"
import { isFinal, Setup } from "../topics/Setup.ts"
import { createDeadLetterTopic } from "./DeadLetterSetup.ts"
import {
  type Acknowledge,
  type DeathCause,
  type Failure,
  Fate,
  type FateSettings,
  type Step,
  type StepResult
} from "./Fate.ts"
import type { RetryTopics } from "./RetryTopics.ts"

export interface FailedJob {
  readonly delivery: Delivery
  readonly content: Content
  readonly history: History
  readonly error: QueueError
  /** Returns the stack traces for a dead letter. */
  readonly stack: () => string
  /** Called once, if the job waits in this worker. */
  readonly onHold: () => void
}

export interface FailedJobsOptions extends FateSettings {
  readonly delays: Delays
  readonly group: string
  readonly topic: string
  readonly retryTopics: RetryTopics
  readonly stopping: Deferred.Deferred<void>
  readonly scope: Scope.Scope
  readonly onError: (error: QueueError) => void
}

const kindOf = ({ code }: QueueError): Failure["kind"] => {
  if (code === "CLOSED") return "stopped"
  return code === "REJECTED" || code === "INVALID_PAYLOAD" ? "rejected" : "failed"
}

export class FailedJobs {
  readonly #options: FailedJobsOptions
  readonly #deadLetterTopic: Setup
  readonly #kept: KeptTopics
  readonly #probes: Semaphore.Semaphore
  #nextSuccess: Deferred.Deferred<void> | undefined
  /** The reasons for postponed stores that were reported since a store last succeeded. */
  readonly #obstacles = new Set<string>()

  constructor(options: FailedJobsOptions, concurrency: number) {
    this.#probes = Semaphore.makeUnsafe(concurrency)
    const { delays, topic, deadLetters, scope } = options
    this.#options = options
    this.#kept = new KeptTopics(delays.client)
    this.#deadLetterTopic = new Setup(
      Effect.flatMap(shareVersionOf(delays.client), (version) =>
        createDeadLetterTopic(delays.client, topic, deadLetters.topic!, version)
      ),
      growLike(delays.client, topic, deadLetters.topic!, roomForHeaders),
      scope
    )
  }

  /** Some job has succeeded, so the failures of the others are no outage. */
  succeeded(): void {
    const waiting = this.#nextSuccess
    this.#nextSuccess = undefined
    if (waiting !== undefined) Deferred.doneUnsafe(waiting, Effect.void)
  }

  /** Stores or holds a job, and returns how to acknowledge it. Fails if the job's lock is lost first. */
  settle(job: FailedJob): Effect.Effect<Acknowledge, ClientError> {
    const { delivery, history, error } = job
    const fate = new Fate(this.#options, {
      kind: kindOf(error),
      attempt: history.attempts,
      deliveryCount: delivery.deliveryCount,
      delayMs: error.cause instanceof RetryJob ? error.cause.delayMs : undefined,
      chance: Math.random()
    })
    const steps = Effect.gen({ self: this }, function* () {
      let isHeld = false
      while (fate.step._tag !== "Acknowledge") {
        if (!isHeld && (fate.step._tag === "Hold" || fate.step.isPostponed)) {
          isHeld = true
          job.onHold()
        }
        fate.completed(yield* this.#perform(fate.step, job), Deferred.isDoneUnsafe(this.#options.stopping))
      }
      return fate.step
    })
    return Effect.raceFirst(steps, delivery.lost)
  }

  #perform(step: Exclude<Step, Acknowledge>, job: FailedJob): Effect.Effect<StepResult> {
    const { retryTopics, stopping, rules, deadLetters, delays } = this.#options
    const { content, history } = job
    if (step._tag === "Hold") {
      const cut = step.endsAtStop ? Deferred.await(stopping) : Effect.never
      // A timer can fire a millisecond early.
      const delay = Effect.as(Effect.timeoutOption(cut, step.delayMs + 1), "done" as const)
      if (!step.precedesLoss || !step.endsAtStop) return delay
      // Until a job succeeds, these delays run one after another, so that an outage takes few last attempts.
      this.#nextSuccess ??= Deferred.makeUnsafe()
      return Effect.raceFirst(this.#probes.withPermits(1)(delay), Effect.tap(delay, Deferred.await(this.#nextSuccess)))
    }
    const store =
      step._tag === "StoreRetry"
        ? retryTopics.send(content, history, step.delayMs)
        : Effect.as(this.#storeLetter(job, step.cause), true)
    const reported = Effect.match(store, {
      onSuccess: (isStored): StepResult => {
        if (isStored) this.#obstacles.clear()
        return isStored ? "done" : "refused"
      },
      onFailure: (cause) => this.#failed(history, cause)
    })
    // A lost lock withdraws the copy, because the job returns. After a last delivery, the copy is all that is left.
    const mayBeLast = !rules.areKnown || job.delivery.deliveryCount >= rules.deliveryLimit
    const stored =
      mayBeLast && !deadLetters.brokerKeeps
        ? Effect.flatMap(Effect.forkIn(reported, delays.scope), Fiber.join)
        : reported
    if (step.failures === 0) return stored
    const pauseMs = backoffMs(step.failures - 1)
    if (!step.isPostponed) return Effect.delay(stored, pauseMs)
    // Postponed jobs wake together, so that they share one attempt to create their topic.
    const pause = Effect.timeoutOption(Deferred.await(stopping), pauseMs - (performance.now() % pauseMs))
    return Effect.flatMap(pause, (stop) => (Option.isSome(stop) ? Effect.succeed("postponed") : stored))
  }

  #failed({ topic, partition, offset }: History, cause: ClientError): StepResult {
    const { onError } = this.#options
    const problem = `Cannot store the failed job ${topic}-${partition}@${offset}.`
    if (cause.retriable || isFinal(cause)) {
      onError(new QueueError("BROKER", `${problem} ${cause.message}`, cause))
      return cause.retriable ? "failed" : "refused"
    }
    const outlook = "Until the cluster accepts that, failed jobs wait in this worker, which discards none of them."
    if (!this.#obstacles.has(cause.message))
      onError(new QueueError("BROKER", `${problem} ${endSentence(cause.message)} ${outlook}`, cause))
    this.#obstacles.add(cause.message)
    return "postponed"
  }

  /** Someone may have created the topic again since the worker's start. The letter is stored, so this must not fail. */
  readonly #keepLetters = (): Effect.Effect<unknown> => {
    const { topic, group, deadLetters, onError } = this.#options
    return this.#kept
      .add({ name: deadLetters.topic!, jobTopic: topic })
      .pipe(recover((error) => onError(configError(`The dead letters of group ${group} are not protected`, error))))
  }

  #storeLetter({ content, history, stack }: FailedJob, cause: DeathCause): Effect.Effect<unknown, ClientError> {
    const { delays, group, deadLetters } = this.#options
    const { topic, partition, offset, attempts } = history
    const fields = { topic, partition, offset, group, "delivery.count": attempts, message: DEAD_LETTER_MESSAGES[cause] }
    const { headers, ...payload } = withHistory(content, history)
    const letter = {
      ...payload,
      headers: [
        ...headers.filter(({ key }) => !key.startsWith(DEAD_LETTER_HEADER_PREFIX)),
        ...Object.entries(fields).map(([key, value]) => header(DEAD_LETTER_HEADER_PREFIX + key, value))
      ]
    }
    const write = (traces: string): Effect.Effect<unknown, ClientError> =>
      this.#deadLetterTopic.before(() =>
        Effect.flatMap(
          delays.producer.send(deadLetters.topic!, withStack(letter, traces), { create: false, compress: true }),
          this.#keepLetters
        )
      )
    // The stack trace must not be the reason why a topic refuses the letter. A topic that cannot grow is `unsupported`.
    return Effect.catchIf(
      write(stack()),
      ({ code, kind }) =>
        code === ErrorCode.MESSAGE_TOO_LARGE || code === ErrorCode.INVALID_RECORD || kind === "unsupported",
      () => write("")
    )
  }
}
