/** The shell of the `Scheduler`. It runs the handler for each job that starts, and reports the job's outcome. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import {
  type Content,
  type History,
  isProbe,
  splitHistory,
  splitOwner,
  splitRepeats,
  withStack
} from "@chronik-effect/client/jobs/JobHeaders.ts"
import { type Doing, taskAdvice } from "@chronik-effect/client/jobs/TaskAdvice.ts"
import type { Delivery, ShareConsumer } from "@chronik-effect/client/share/ShareConsumer.ts"
import { recover } from "@chronik-effect/client/share/ShareSession.ts"
import { isUnstarted } from "@chronik-effect/platform/runtime/Unstarted.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import type { InContext } from "../api/Contexts.ts"
import { CONTROL, HOOK_MS_MAX, TIMED_OUT } from "../api/Control.ts"
import { isChoice, RejectJob, RetryJob } from "../api/Errors.ts"
import { renderFailure } from "../api/Failures.ts"
import type { Death, Hooks, WorkerOptions } from "../api/Hooks.ts"
import { QueueError } from "../api/QueueError.ts"
import { jobOf, payloadOf, runningHeaders, uuidOf } from "../api/Records.ts"
import { jobError } from "../api/Reports.ts"
import type { Handler, Job } from "../api/Types.ts"
import { waitForMovers } from "../mover/Turns.ts"
import { FailedJobs, type FailedJobsOptions } from "./FailedJobs.ts"
import { attemptOf } from "./Fate.ts"
import { HELD_BYTES_MAX, HELD_JOBS_MAX, Scheduler } from "./Scheduler.ts"

const DEFAULT_TIMEOUT_MS = 300_000
/** How long a job in its last delivery keeps the worker from fetching. */
const ISOLATION_MS_MAX = 10_000
/** How long a job that a stream has read ahead waits for its pull. No lock is shorter than twice this. */
const AHEAD_MS_MAX = 500
const WARNING_INTERVAL_MS = 60_000
const ENDED = "Its topic was deleted and created again while it waited. Redrive the job to run it, or discard it."

/** A job whose value is set once its payload has been parsed. */
type StartedJob<T> = Job<T | undefined> & { value: T | undefined }

export interface RunnerContext<T> extends FailedJobsOptions {
  readonly doing: Doing
  readonly hooks: Hooks<T>
  readonly consumer: ShareConsumer
  readonly abandoned: Deferred.Deferred<void>
  readonly isPulled: boolean
  readonly readsAhead: boolean
  /** Restores the context of `work()`. A job would otherwise inherit that of the job before it, such as its tenant. */
  readonly inContext: InContext
  readonly fork: (effect: Effect.Effect<unknown>) => Fiber.Fiber<unknown>
  readonly onError: (error: ClientError | QueueError, job?: Job<T | undefined>) => void
}

const sizeOf = ({ key, value, headers }: Content): number =>
  headers.reduce(
    (sum, one) => sum + one.key.length + (one.value?.length ?? 0),
    (key?.length ?? 0) + (value?.length ?? 0)
  )

const copyOf = ({ key, value, headers }: Content): Content => ({
  key: key && new Uint8Array(key),
  value: value && new Uint8Array(value),
  headers: headers.map((one) => ({ key: one.key, value: one.value && new Uint8Array(one.value) }))
})

/** Returns a job of `topic` as it was sent. A redriven job has no history if it is too large for one. */
function unpack(topic: string, delivery: Delivery): { content: Content; origin: Omit<History, "error"> } {
  const { record, partition } = delivery
  const due = delivery.topic === topic ? splitOwner(record) : { content: record, owner: undefined }
  const { content, repeats } = splitRepeats(due.content)
  const retried = delivery.topic === topic ? undefined : splitHistory(content)
  const attempts = (retried?.history.attempts ?? 0) + repeats
  // A stored job that was redriven may still have its stack trace.
  if (retried !== undefined)
    return { content: withStack(retried.content, ""), origin: { ...retried.history, attempts } }
  const { offset, timestamp } = record
  return { content, origin: { topic, partition, offset, timestamp, attempts, owner: due.owner } }
}

const UNSTARTED =
  "The handler returned an Effect or a generator, which nothing has run. Use an async function, or the Effect API of the queue."

export class Runner<T> {
  readonly #handler: Handler<T>
  readonly #options: WorkerOptions<T>
  readonly #context: RunnerContext<T>
  readonly #scheduler: Scheduler<Delivery>
  readonly #failed: FailedJobs
  /** Ends the wait for each running handler. */
  #onAbandon = new Set<() => void>()
  /** The attempts of interruptible handlers whose time is over. They are running their finalizers. */
  readonly #ending = new Map<Job, Promise<unknown>>()
  #stallTimer: ReturnType<typeof setTimeout> | undefined
  #warnAtMs = 0
  #warnOfDiscardsAtMs = 0
  #discards = 0

  constructor(handler: Handler<T>, options: WorkerOptions<T>, context: RunnerContext<T>) {
    this.#handler = handler
    this.#options = options
    this.#context = context
    this.#failed = new FailedJobs(context, options.concurrency ?? 1)
    this.#scheduler = new Scheduler({
      concurrency: options.concurrency ?? 1,
      isPulled: context.isPulled,
      readsAhead: context.readsAhead,
      deliveryLimit: context.rules.deliveryLimit,
      heldJobsMax: HELD_JOBS_MAX,
      heldBytesMax: HELD_BYTES_MAX
    })
  }

  readonly pull = (): void => {
    this.#scheduler.pulled()
    this.advance()
  }

  /** The jobs start at the next `advance`, but a suspect one must prevent the very next fetch. */
  arrived(deliveries: ReadonlyArray<Delivery>): void {
    for (const delivery of deliveries) {
      this.#scheduler.arrived(delivery)
      if (this.#scheduler.isIsolated(delivery)) this.#context.consumer.setPaused(true)
    }
    if (!this.#context.readsAhead || deliveries.length === 0) return
    this.#context.consumer.request(-this.#scheduler.withdraw())
    clearTimeout(this.#stallTimer)
    this.#stallTimer = setTimeout(this.#stalled, AHEAD_MS_MAX).unref()
  }

  readonly #stalled = (): void => {
    this.#scheduler.stalled()
    this.advance()
  }

  stop(): void {
    clearTimeout(this.#stallTimer)
    this.#scheduler.stop()
  }

  abandon(): void {
    for (const end of this.#onAbandon) end()
  }

  /** Waits for the handlers that were interrupted because their time was over. */
  readonly finalized: Effect.Effect<unknown> = Effect.promise(() => Promise.all(this.#ending.values()))

  readonly advance = (): void => {
    const { consumer, fork, onError } = this.#context
    const { request, isPaused, start, decline } = this.#scheduler.advance()
    consumer.setPaused(isPaused)
    if (request > 0) consumer.request(request)
    for (const delivery of decline) fork(delivery.acknowledge("release", "declined").pipe(recover(onError)))
    for (const delivery of start) this.#start(delivery)
  }

  #start(delivery: Delivery): void {
    const { fork, onError } = this.#context
    const processed = Effect.gen(() => this.#process(delivery)).pipe(
      // Without an outcome, the job's lock would be renewed for as long as the worker runs.
      Effect.tapDefect(() => delivery.acknowledge("release").pipe(recover(onError))),
      recover(onError)
    )
    const job = fork(
      Effect.map(processed, () => {
        this.#scheduler.ended(delivery)
        this.advance()
      }).pipe(recover(onError))
    )
    if (!this.#scheduler.isIsolated(delivery)) return
    fork(
      Effect.map(Effect.timeoutOption(Fiber.await(job), ISOLATION_MS_MAX), () => {
        this.#scheduler.isolationExpired(delivery)
        this.advance()
      })
    )
  }

  #hold(delivery: Delivery): void {
    const { group, doing, retryTopics, onError } = this.#context
    this.#scheduler.waits(delivery, sizeOf(delivery.record))
    this.advance()
    // A worker that stores its retries holds jobs only for a moment.
    if (!this.#scheduler.isBlocked || retryTopics.areUsable || performance.now() < this.#warnAtMs) return
    this.#warnAtMs = performance.now() + WARNING_INTERVAL_MS
    const message =
      `A worker of group ${group} has reached its limit of ${HELD_JOBS_MAX} failed jobs or ${HELD_BYTES_MAX / 2 ** 20} MiB, ` +
      "so further failed jobs keep their slots and delay the others. Start more workers, or let them store retries: " +
      `pass the retry option, and give them the permissions. ${taskAdvice(doing)}`
    onError(new QueueError("CONFIG", message))
  }

  #freeSlot(delivery: Delivery): void {
    this.#scheduler.unconfirmed(delivery, sizeOf(delivery.record))
    this.advance()
  }

  /** A method, because V8 is slow to run a generator function that was created for one call. */
  *#process(delivery: Delivery): Effect.fn.Return<void, ClientError> {
    const { group, topic, consumer, rules, retryTopics, deadLetters, hooks, onError } = this.#context
    const controller = new AbortController()
    const { record, deliveryCount } = delivery
    if (delivery.topic !== topic && isProbe(record)) return yield* delivery.acknowledge("accept")
    // A held job must not keep its whole response or batch in memory.
    if (!retryTopics.areUsable) Object.assign(record, copyOf(record))
    const { content, origin } = unpack(topic, delivery)
    const counts = { storedAttempts: origin.attempts, deliveryCount, isSuspect: this.#scheduler.isIsolated(delivery) }
    const { attempt, isRescued } = attemptOf(this.#context, counts, retryTopics.areUsable)
    const uuid = uuidOf(origin, content)
    const job: StartedJob<T> = Object.assign(jobOf(uuid, origin, content, attempt), {
      value: undefined,
      signal: controller.signal
    })
    const abort = (error: QueueError): void => {
      controller.abort(error)
      onError(error, job)
    }
    // A handler that has lost its lock keeps its slot, so that no more than `concurrency` handlers run.
    let isLost = false
    delivery.onLost((cause) => {
      isLost = true
      abort(jobError(job, "LOCK_LOST", "lost its lock and may run again", cause))
    })
    // Without a dead letter, the job would be lost, so it runs.
    const keepsLetters = deadLetters.topic !== undefined || deadLetters.brokerKeeps
    const hasEnded = keepsLetters && origin.owner && (yield* retryTopics.hasEnded(delivery.topic, origin.owner))
    const moved = waitForMovers(uuid)
    if (moved !== undefined) yield* Effect.raceFirst(moved, Deferred.await(this.#context.abandoned))
    if (isLost) return
    let error: QueueError | undefined
    if (hasEnded) error = jobError(job, "REJECTED", "did not run", new RejectJob(ENDED))
    else if (isRescued) error = jobError(job, "LOCK_LOST", "ended without an outcome. It may be crashing its workers")
    else error = yield* this.#limitedAttempt(job, delivery)
    // A handler may have blocked the event loop until its lock expired. The job then returns, and a copy would double it.
    if (error !== undefined && rules.areKnown && deliveryCount < rules.deliveryLimit) consumer.expireLocks()
    if (error?.code === "TIMED_OUT" || error?.code === "CLOSED") {
      if (!isLost) abort(error)
      const ending = this.#ending.get(job)
      if (ending !== undefined) yield* Effect.promise(() => ending.finally(() => this.#ending.delete(job)))
    } else if (error !== undefined && !isLost) onError(error, job)
    if (isLost) return
    const onSilent = (): void => this.#freeSlot(delivery)
    if (error === undefined) {
      this.#failed.succeeded()
      if (yield* Effect.isSuccess(delivery.acknowledge("accept", undefined, onSilent)))
        hooks.onAcknowledged(job, "accept")
      return
    }
    const failures = this.#options[CONTROL]?.failuresOf?.(job.signal)
    const { reason, trace: stack } = renderFailure(error, failures)
    // The code stands in for a message that would differ in each attempt.
    if (error.code !== "CLOSED")
      hooks.witness("handler", job, () => renderFailure({ message: error.code, cause: error.cause }, failures))
    const history = { ...origin, attempts: attempt, error: reason, owner: undefined }
    const onHold = (): void => this.#hold(delivery)
    const settled = yield* Effect.result(this.#failed.settle({ delivery, content, history, error, stack, onHold }))
    // This and the acknowledgement fail only with the lock, which `onLost` reports.
    if (settled._tag === "Failure") return
    const last = settled.success
    if (last.type === "release") this.#scheduler.releases(delivery)
    if (yield* Effect.isFailure(delivery.acknowledge(last.type, last.standsFor, onSilent))) return
    hooks.onAcknowledged(job, last.outcome)
    const isKept = last.type === "accept" || deadLetters.brokerKeeps
    if (last.isDead) this.#reportDeath(job, { group, error, reason, isKept })
    const mayBeDead = last.isDead || deliveryCount >= rules.deliveryLimit
    if (mayBeDead && !isKept && error.code !== "REJECTED") this.#warnOfDiscard(job)
  }

  /** A stop waits for the hook, but the next job does not. */
  #reportDeath(job: StartedJob<T>, death: Death): void {
    const { fork, abandoned, hooks } = this.#context
    const ended = hooks.onDead(job, death)
    fork(
      Effect.promise(() => ended).pipe(Effect.raceFirst(Deferred.await(abandoned)), Effect.timeoutOption(HOOK_MS_MAX))
    )
  }

  /** The group may have dead letters that this worker cannot see, so `onError`, which may raise an alarm, does not get this. */
  #warnOfDiscard({ id, attempt }: Job): void {
    const { group } = this.#context
    this.#discards++
    if (performance.now() < this.#warnOfDiscardsAtMs) return
    this.#warnOfDiscardsAtMs = performance.now() + WARNING_INTERVAL_MS
    process.emitWarning(
      `chronik-effect/queue: Job ${id} (attempt ${attempt}) has failed and may have been DISCARDED, because its worker ` +
        `stored neither a retry nor a dead letter (${this.#discards} so far). Make sure that group ${group} has a ` +
        "dead-letter topic. If a service is down, stop the workers until it is back.",
      { code: "CHRONIK_QUEUE_DISCARD" }
    )
  }

  /** Waits for an attempt, its timeout or `abandon`. A race of fibers would take most of a short job's CPU time. */
  #limitedAttempt(job: StartedJob<T>, delivery: Delivery): Effect.Effect<QueueError | undefined> {
    return Effect.callback((resume) => {
      let attempt: Promise<QueueError | undefined> | undefined
      const cancel = () => {
        clearTimeout(timer)
        this.#onAbandon.delete(abandon)
        // V8 would keep the deleted entries of an old set, and their jobs, until a full collection.
        if (this.#onAbandon.size === 0) this.#onAbandon = new Set()
      }
      const end = (error: QueueError | undefined) => {
        cancel()
        resume(Effect.succeed(error))
      }
      const cut = (error: QueueError) => {
        if (attempt !== undefined && this.#options[CONTROL]?.isInterruptible) this.#ending.set(job, attempt)
        end(error)
      }
      const abandon = () => cut(jobError(job, "CLOSED", "was still running when its worker stopped"))
      const timeoutMs = this.#timeoutMs
      const timer = Number.isFinite(timeoutMs) ? setTimeout(() => cut(this.#timedOut(job)), timeoutMs) : undefined
      this.#onAbandon.add(abandon)
      if (Deferred.isDoneUnsafe(this.#context.abandoned)) abandon()
      else {
        attempt = this.#context.inContext(() => runningHeaders.run(job.headers, () => this.#attempt(job, delivery)))
        attempt.then(end)
      }
      return Effect.sync(cancel)
    })
  }

  get #timeoutMs(): number {
    return this.#options.timeoutMs ?? DEFAULT_TIMEOUT_MS
  }

  #timedOut(job: Job): QueueError {
    return jobError(job, "TIMED_OUT", `exceeded the timeoutMs of ${this.#timeoutMs}`)
  }

  /** Parses the payload and calls the handler. Resolves with the failure, if any. */
  async #attempt(job: StartedJob<T>, delivery: Delivery): Promise<QueueError | undefined> {
    const { format, parse, [CONTROL]: control } = this.#options
    try {
      const payload = payloadOf(delivery.record.value, format)
      if (control?.parse !== undefined) job.value = (await control.parse(payload, job.signal)) as T
      else job.value = parse === undefined ? (payload as T) : await parse(payload)
    } catch (cause) {
      if (cause instanceof RetryJob) return jobError(job, "HANDLER_FAILED", "could not be validated", cause)
      return jobError(job, "INVALID_PAYLOAD", "was rejected, because its payload is invalid", cause)
    }
    try {
      job.signal.throwIfAborted()
      this.#scheduler.handled(delivery)
      const result = await this.#handler.call(undefined, job as Job<T>)
      // A `return` in place of `throw` must not finish the job.
      if (isChoice(result)) throw result
      if (isUnstarted(result)) throw new TypeError(UNSTARTED)
      return result === TIMED_OUT ? this.#timedOut(job) : undefined
    } catch (cause) {
      return cause instanceof RejectJob
        ? jobError(job, "REJECTED", "was rejected", cause)
        : jobError(job, "HANDLER_FAILED", "failed", cause)
    }
  }
}
