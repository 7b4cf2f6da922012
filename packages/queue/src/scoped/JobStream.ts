/** A worker whose handler emits its job, and waits for the consumer of the stream to choose the outcome. */

import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import * as Stream from "effect/Stream"
import type { Job } from "../api/Types.ts"
import { firstErrorOf, keepCause, logError, unwrapped } from "./Causes.ts"
import { attempt, type QueueError, RejectJob } from "./Errors.ts"
import { parentOf } from "./Spans.ts"
import type { StreamedJob, WorkerOptions } from "./Types.ts"
import { type Source, startWorker } from "./Worker.ts"

/** The keys are the jobs' `release` effects, which a copy of a job shares. */
const failures = new WeakMap<object, (error: unknown) => Effect.Effect<void, QueueError>>()

/** Gives a streamed job the outcome of a handler that fails with `error`, such as a `RetryJob` or a whole `Cause`. */
export const failJob = (job: StreamedJob<unknown>, error: unknown): Effect.Effect<void, QueueError> =>
  failures.get(job.release)?.(error) ?? (error instanceof RejectJob ? job.reject : job.release)

/** The jobs of one stream, from their arrival until their outcomes are confirmed. */
class StreamedJobs<A> {
  /** The jobs that the stream has yet to emit. */
  readonly waiting = new Map<Job, StreamedJob<A>>()
  readonly arrived = Latch.makeUnsafe()
  readonly confirmations = new WeakMap<Job, () => void>()
  /** The jobs whose outcome the consumer of the stream has chosen. */
  readonly chosen = new WeakSet<Job>()
  /** Fails each job that has no outcome yet. */
  readonly #open = new Map<Job, (error: unknown) => void>()

  readonly failEmitted = (cause: Cause.Cause<unknown>): void => {
    for (const [job, failWith] of this.#open) if (!this.waiting.has(job) && this.#open.delete(job)) failWith(cause)
  }

  readonly handler = (job: Job<A>): Promise<void> =>
    new Promise<void>((accept, fail) => {
      const ended = new Promise<void>((resolve) => {
        this.confirmations.set(job, resolve)
        job.signal.addEventListener("abort", () => {
          this.waiting.delete(job)
          this.#open.delete(job)
          fail(job.signal.reason)
          resolve()
        })
      })
      const outcome = (choose: () => void) =>
        attempt(async () => {
          if (this.#open.delete(job)) {
            this.chosen.add(job)
            choose()
          }
          await ended
          job.signal.throwIfAborted()
        })
      const release = outcome(() => fail(new Error("The stream released it.")))
      const failWith = (error: unknown): void => {
        if (!Cause.isCause(error)) return fail(unwrapped(error))
        keepCause(job.signal, error)
        fail(firstErrorOf(error))
      }
      this.#open.set(job, failWith)
      failures.set(release, (error) => outcome(() => failWith(error)))
      this.waiting.set(job, {
        ...job,
        accept: outcome(accept),
        release,
        reject: outcome(() => fail(new RejectJob("The stream rejected it."))),
        parentSpan: parentOf(job)
      })
      this.arrived.openUnsafe()
    })
}

export const streamOf = Effect.fnUntraced(function* <A, R>(source: Source<A>, options: WorkerOptions<A, R>) {
  const { onAcknowledged, onError = logError } = options
  const { waiting, arrived, confirmations, chosen, handler, failEmitted: onFailure } = new StreamedJobs<A>()
  const hooks: WorkerOptions<A, R> = {
    onAcknowledged: (job, outcome) => {
      confirmations.get(job)?.()
      return onAcknowledged?.(job, outcome) ?? Effect.void
    },
    onError: (error, job) =>
      error.code === "CLOSED" || (job && chosen.has(job) && ["HANDLER_FAILED", "REJECTED"].includes(error.code))
        ? Effect.void
        : onError(error, job)
  }
  // A job that has started would lose an attempt if the stream ended before it, so each one waits for its pull.
  let pull: () => void
  const onPull = (given: () => void): void => {
    pull = given
  }
  yield* startWorker<A, R>(source, { handlerOf: () => handler, onPull, onFailure }, { ...options, ...hooks })
  const next: Effect.Effect<StreamedJob<A>> = Effect.suspend(() => {
    const [first] = waiting
    if (first === undefined) {
      arrived.closeUnsafe()
      pull()
      return Effect.andThen(arrived.await, next)
    }
    waiting.delete(first[0])
    return Effect.succeed(first[1])
  })
  return Stream.fromEffectRepeat(next)
}, Stream.unwrap)
