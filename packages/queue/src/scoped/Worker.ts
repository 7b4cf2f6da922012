/** Starts a worker of the engine that calls the application only through fibers of its own. */
import { millisOf } from "@chronik-effect/platform/input/EffectOptions.ts"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import { CONTROL, type Control, TIMED_OUT, type Witness } from "../api/Control.ts"
import { isChoice } from "../api/Errors.ts"
import { renderFailure } from "../api/Failures.ts"
import type { Handler, Job, Queue, WorkOptions } from "../api/Types.ts"
import { causeOf, errorsIn, failuresOf, firstErrorOf, keepCause, logError, logFailure, withJobCause } from "./Causes.ts"
import { attempt, type QueueError, RetryJob, yieldable } from "./Errors.ts"
import { stopTimeoutOf, workOptionsOf } from "./Options.ts"
import { inProcessSpan, inTraceOf, type Reader } from "./Spans.ts"
import type { Worker, WorkerOptions } from "./Types.ts"
import { makeWorkerFibers, type WorkerFibers, type WorkerFibersOptions } from "./WorkerFibers.ts"

/** Where a worker gets its jobs. */
export interface Source<A> {
  readonly queue: Effect.Effect<Queue, QueueError>
  readonly queueScope: Scope.Scope
  readonly topic: string
  readonly decode: (payload: unknown) => Effect.Effect<A, unknown>
}

interface Consumer<A, R> {
  readonly handlerOf: (fibers: WorkerFibers<R>, reader: Reader, options: WorkOptions) => Handler<A>
  readonly onPull?: Control["onPull"]
  readonly onFailure?: WorkerFibersOptions["onFailure"]
}

/** Runs an effect until the signal interrupts it. The promise settles after the effect's finalizers. */
const run = <A, R>(fibers: WorkerFibers<R>, effect: Effect.Effect<A, unknown, R>, signal: AbortSignal): Promise<A> =>
  new Promise((resolve, reject) => {
    fibers
      .fork(effect, { signal })
      .addObserver((exit) => (Exit.isSuccess(exit) ? resolve(exit.value) : reject(firstErrorOf(exit.cause))))
  })

const keepingCause = <A, R>(signal: AbortSignal, effect: Effect.Effect<A, unknown, R>): Effect.Effect<A, unknown, R> =>
  Effect.onError(effect, (cause) => Effect.sync(() => keepCause(signal, cause)))

/** A schema with a defect has not said that the payload is invalid. */
const retried = (cause: unknown): Effect.Effect<never, unknown> =>
  Effect.fail(isChoice(cause) ? cause : new RetryJob("The schema failed", { cause }))

function hooksOf<A, R>(
  fibers: WorkerFibers<R>,
  reader: Reader,
  { onAcknowledged, onDead, onError = logError }: WorkerOptions<A, R>,
  log: (effect: Effect.Effect<void>) => unknown
): { readonly hooks: WorkOptions<A>; readonly control: Control } {
  let witness: Witness | undefined
  const call = (name: string, job: Job | undefined, hook: () => Effect.Effect<unknown, never, R>): void => {
    const watched = Effect.onError(Effect.scoped(Effect.suspend(hook)), (cause) => {
      if (!Cause.hasInterruptsOnly(cause)) witness?.(name, job, () => renderFailure({ message: "" }, errorsIn(cause)))
      return logFailure(`${name} failed:`, cause)
    })
    fibers.forkHook(inTraceOf(reader, job, watched))
  }
  const control: Control = {
    logDeath: (message, job) => log(inTraceOf(reader, job, Effect.logError(message))),
    onWitness: (given) => {
      witness = given
    }
  }
  const hooks: WorkOptions<A> = {
    onAcknowledged:
      onAcknowledged && ((job, outcome) => call("onAcknowledged", job, () => onAcknowledged(job, outcome))),
    onDead: onDead && ((job, error) => call("onDead", job, () => onDead(job, withJobCause(error, job)))),
    onError: (error, job) => {
      // The queue keeps moving a worker's delayed jobs after that worker has ended.
      if (fibers.hasEnded) log(logError(yieldable(error)))
      else call("onError", job, () => onError(withJobCause(error, job), job))
    }
  }
  return { hooks, control }
}

export const startWorker = Effect.fnUntraced(function* <A, R>(
  source: Source<A>,
  { handlerOf, onPull, onFailure }: Consumer<A, R>,
  options: WorkerOptions<A, R>
): Effect.fn.Return<Worker, QueueError, R | Scope.Scope> {
  const { topic, queueScope, decode } = source
  const plain = workOptionsOf(options)
  const queue = yield* source.queue
  const stopTimeoutMs = millisOf(options.stopTimeout)
  const fibers = yield* makeWorkerFibers<R>({ queueScope, stopTimeoutMs, isPulled: onPull !== undefined, onFailure })
  const reader = { topic, group: plain.group ?? topic }
  const { hooks, control: reports } = hooksOf(
    fibers,
    reader,
    options,
    Effect.runForkWith(yield* Effect.context<never>())
  )
  const parse: Control["parse"] = (payload, signal) =>
    run(fibers, keepingCause(signal, Effect.catchDefect(decode(payload), retried)), signal)
  const work = (signal: AbortSignal) => {
    const control = {
      [CONTROL]: { ...reports, signal, onPull, parse, failuresOf, isInterruptible: true } satisfies Control
    }
    return queue.work<unknown>(topic, handlerOf(fibers, reader, plain) as Handler<unknown>, {
      ...plain,
      ...(hooks as WorkOptions),
      ...control
    })
  }
  // A child scope leaves nothing in the caller's scope if the worker does not start.
  const scope = yield* Scope.fork(yield* Effect.scope)
  yield* Effect.acquireRelease(
    Effect.sync(() => fibers.start(work)),
    () => fibers.close
  ).pipe(
    Effect.flatMap((started) => attempt(() => started)),
    Scope.provide(scope),
    Effect.onError(() => Scope.close(scope, Exit.void))
  )
  return { stop: (how) => Effect.suspend(() => fibers.stop(stopTimeoutOf(how))) }
})

/** A `return` in place of `yield*` must fail the job's scope too, or its transaction would commit. */
const obeyed = (result: unknown): Effect.Effect<void, unknown> => (isChoice(result) ? Effect.fail(result) : Effect.void)

/** Runs each job in a fiber with its own span and scope. Otherwise its resources would last as long as the worker. */
export const inFibers = <A, R>(handler: (job: Job<A>) => Effect.Effect<unknown, unknown, R>): Consumer<A, R> => ({
  handlerOf:
    (fibers, reader, { timeoutMs }) =>
    (job) => {
      const scoped = Effect.scoped(Effect.suspend(() => Effect.flatMap(handler(job), obeyed)))
      const handled = keepingCause(job.signal, inProcessSpan(reader, job, scoped))
      // The engine measures real time.
      const limited: Effect.Effect<unknown, unknown, R> =
        fibers.hasTestClock && timeoutMs !== undefined
          ? Effect.timeoutOrElse(handled, { duration: timeoutMs, orElse: () => Effect.succeed(TIMED_OUT) })
          : handled
      // The engine ignores the result of an aborted job, but a rollback that fails must not go unnoticed.
      const watched = Effect.onExit(limited, (exit) =>
        job.signal.aborted || (Exit.isSuccess(exit) && exit.value === TIMED_OUT)
          ? inTraceOf(reader, job, logFailure(`Job ${job.id} failed while it was interrupted:`, causeOf(job.signal)))
          : Effect.void
      )
      return run(fibers, watched, job.signal)
    }
})
