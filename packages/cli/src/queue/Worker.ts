/** Runs a handler for each record of a share consumer. A job occupies its slot until its outcome is confirmed. */

import { inspect } from "node:util"
import { ensureTopic } from "@chronik-effect/client/BatchingProducer.ts"
import type { ClientError } from "@chronik-effect/client/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { type Delivery, makeShareConsumer, type ShareConsumer } from "@chronik-effect/client/share/ShareConsumer.ts"
import { CLOSE_MS_MAX, shareVersionOf } from "@chronik-effect/client/share/ShareMember.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as FiberSet from "effect/FiberSet"
import type * as Scope from "effect/Scope"
import { escapedText } from "../render/escaped.ts"
import { CONTROL, type Control } from "./Control.ts"
import { QueueError, type QueueErrorCode, RejectJob } from "./Errors.ts"
import { DEFAULT_RULES, prepareGroup } from "./GroupSetup.ts"
import { jobOf, payloadOf, runningHeaders } from "./Records.ts"
import type { Handler, Job, Outcome, WorkOptions } from "./Types.ts"

const DEFAULT_TIMEOUT_MS = 300_000
/** How long a job in its last attempt keeps the worker from fetching. */
const ISOLATION_MS_MAX = 10_000

/** A job whose value is set once its payload has been parsed. */
type StartedJob<T> = Job<T | undefined> & { value: T | undefined }

export const queueErrorOf = (error: ClientError | QueueError): QueueError =>
  error instanceof QueueError ? error : new QueueError("BROKER", error.message, error)

/** Describes whatever a handler throws. */
function reasonOf(thrown: unknown): string {
  try {
    const message: unknown = typeof thrown === "string" ? thrown : Object(thrown).message
    return typeof message === "string" ? message : inspect(thrown, { breakLength: Number.POSITIVE_INFINITY })
  } catch {
    return "a value that cannot be printed"
  }
}

const jobError = (job: Job, code: QueueErrorCode, what: string, cause?: unknown): QueueError => {
  const reason = cause === undefined ? "." : `: ${reasonOf(cause)}`
  return new QueueError(
    code,
    `Job ${job.topic}-${job.partition}@${job.offset} (attempt ${job.attempt}) ${what}${reason}`,
    cause
  )
}

const outcomeOf = (error: QueueError | undefined): Outcome => {
  if (error === undefined) return "accept"
  return error.code === "REJECTED" || error.code === "INVALID_PAYLOAD" ? "reject" : "release"
}

const print = ({ code, message, cause }: QueueError): void =>
  console.error("chronik-effect/queue:", escapedText(message), ...(code === "HANDLER_FAILED" ? ["\n", cause] : []))

/** Calls a hook without waiting for it. Its failure must not affect a job. */
const callHook = (name: string, hook: () => unknown): void =>
  void runningHeaders
    .run(undefined, async () => hook())
    .catch((cause) => console.error(`chronik-effect/queue: ${name} failed:`, cause))

export class JobWorker<T> {
  readonly #topic: string
  readonly #handler: Handler<T>
  readonly #options: WorkOptions<T> & { readonly [CONTROL]?: Control }
  /** The free slots and the pulls for which no record has been requested yet. */
  #slots = 0
  #pulls = 0
  /** The deliveries that reached the handler, and thereby answered a pull. */
  readonly #handled = new WeakSet<Delivery>()
  readonly #stopping = Deferred.makeUnsafe<void>()
  readonly #abandoned = Deferred.makeUnsafe<void>()

  constructor(topic: string, handler: Handler<T>, options: WorkOptions<T>) {
    this.#topic = topic
    this.#handler = handler
    this.#options = options
    this.#options[CONTROL]?.signal?.addEventListener("abort", () => this.stop())
  }

  /** Makes `run` end after the running jobs. */
  stop(): void {
    Deferred.doneUnsafe(this.#stopping, Effect.void)
  }

  /** Aborts and releases the running jobs. */
  abandon(): void {
    Deferred.doneUnsafe(this.#abandoned, Effect.void)
  }

  /** Works until it is stopped. Fails only before it has called `joined`. */
  run(client: KafkaClient, joined: () => void): Effect.Effect<void, ClientError | QueueError> {
    const work = Effect.gen({ self: this }, function* () {
      const stopped = Effect.flatMap(Deferred.await(this.#stopping), () =>
        Effect.fail(new QueueError("CLOSED", "work(): the queue was closed before the worker had started."))
      )
      const { consumer, deliveryLimit } = yield* Effect.raceFirst(this.#join(client), stopped)
      const running = yield* FiberSet.make()
      const request = (slots: number, pulls: number) => {
        const count = Math.min(this.#slots + slots, this.#pulls + pulls)
        this.#slots += slots - count
        this.#pulls += pulls - count
        consumer.request(count)
      }
      const start = (delivery: Delivery) =>
        Effect.gen({ self: this }, function* () {
          const job = yield* FiberSet.run(
            running,
            this.#declines(delivery)
              ? Effect.catch(delivery.acknowledge("release"), (error) => Effect.sync(() => this.#onError(error)))
              : Effect.ensuring(
                  this.#process(delivery),
                  Effect.sync(() => request(1, this.#handled.has(delivery) ? 0 : 1))
                )
          )
          if (delivery.deliveryCount < deliveryLimit) return
          // If this job crashes the process, it must not take the last attempts of other jobs with it.
          yield* FiberSet.run(
            running,
            Effect.map(Effect.timeoutOption(Fiber.await(job), ISOLATION_MS_MAX), consumer.resume)
          )
        })
      yield* Effect.forkScoped(Effect.forever(Effect.flatMap(consumer.take, (taken) => Effect.forEach(taken, start))))
      const onPull = this.#options[CONTROL]?.onPull
      onPull?.(() => request(0, 1))
      request(this.#options.concurrency ?? 1, onPull === undefined ? Number.POSITIVE_INFINITY : 0)
      joined()
      yield* Deferred.await(this.#stopping)
      yield* Effect.forEach(yield* consumer.stopFetching, start)
      yield* FiberSet.awaitEmpty(running)
    })
    const overdue = Effect.andThen(Deferred.await(this.#abandoned), Effect.sleep(CLOSE_MS_MAX))
    return Effect.scoped(Effect.raceFirst(work, overdue))
  }

  #join(
    client: KafkaClient
  ): Effect.Effect<{ consumer: ShareConsumer; deliveryLimit: number }, ClientError | QueueError, Scope.Scope> {
    return Effect.gen({ self: this }, function* () {
      const topic = this.#topic
      const onError = this.#onError
      const { group = topic, deadLetter = false, configureGroup = true } = this.#options
      yield* shareVersionOf(client)
      yield* ensureTopic(client, topic)
      const { renew, deliveryLimit } = configureGroup
        ? yield* prepareGroup(client, group, deadLetter, onError)
        : DEFAULT_RULES
      const consumer = yield* makeShareConsumer(client, { group, topic, renew, pauseAtCount: deliveryLimit, onError })
      return { consumer, deliveryLimit }
    })
  }

  readonly #onError = (error: ClientError | QueueError): void => this.#report(queueErrorOf(error))

  /**
   * Returns whether to release a job without running it. A release uses an attempt, so workers that stop together would
   * pass a job around until it is discarded. They therefore decline only its first delivery.
   */
  #declines({ deliveryCount }: Delivery): boolean {
    return Deferred.isDoneUnsafe(deliveryCount === 1 ? this.#stopping : this.#abandoned)
  }

  #report(error: QueueError, job?: Job<T | undefined>): void {
    callHook("onError", () => (this.#options.onError ?? print)(error, job))
  }

  #process(delivery: Delivery): Effect.Effect<void> {
    const { timeoutMs = DEFAULT_TIMEOUT_MS, onAcknowledged } = this.#options
    const controller = new AbortController()
    const job: StartedJob<T> = { ...jobOf(this.#topic, delivery), value: undefined, signal: controller.signal }
    const abort = (error: QueueError) => {
      controller.abort(error)
      this.#report(error, job)
    }
    const lose = (cause: ClientError) =>
      Effect.sync(() => abort(jobError(job, "LOCK_LOST", "lost its lock and may run again", cause)))
    return Effect.gen({ self: this }, function* () {
      // A handler that has lost its lock keeps its slot, so that no more than `concurrency` handlers run.
      yield* Effect.forkChild(Effect.catch(delivery.lost, lose), { startImmediately: true })
      if (job.signal.aborted) return
      const error = yield* Effect.raceAllFirst([
        Effect.promise(() => runningHeaders.run(job.headers, () => this.#attempt(job, delivery))),
        Effect.map(Effect.sleep(timeoutMs), () => jobError(job, "TIMED_OUT", `exceeded the timeoutMs of ${timeoutMs}`)),
        Effect.map(Deferred.await(this.#abandoned), () =>
          jobError(job, "CLOSED", "was still running when its worker stopped")
        )
      ])
      if (job.signal.aborted) return
      if (error?.code === "TIMED_OUT" || error?.code === "CLOSED") abort(error)
      else if (error !== undefined) this.#report(error, job)
      const outcome = outcomeOf(error)
      // `lose` reports a failure.
      if (yield* Effect.isSuccess(delivery.acknowledge(outcome)))
        callHook("onAcknowledged", () => onAcknowledged?.(job, outcome))
    })
  }

  /** Parses the payload and calls the handler. Resolves with the failure, if any. */
  async #attempt(job: StartedJob<T>, delivery: Delivery): Promise<QueueError | undefined> {
    const { format, parse } = this.#options
    try {
      const payload = payloadOf(delivery.record.value, format)
      job.value = parse === undefined ? (payload as T) : await parse(payload)
    } catch (cause) {
      return jobError(job, "INVALID_PAYLOAD", "was rejected, because its payload is invalid", cause)
    }
    try {
      job.signal.throwIfAborted()
      this.#handled.add(delivery)
      await this.#handler.call(undefined, job as Job<T>)
      return undefined
    } catch (cause) {
      return cause instanceof RejectJob
        ? jobError(job, "REJECTED", "was rejected", cause)
        : jobError(job, "HANDLER_FAILED", "failed", cause)
    }
  }
}
