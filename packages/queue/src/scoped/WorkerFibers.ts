/**
 * The fibers of one worker: its handlers, its decoders and its hooks. They run on the caller's `effect`, with the services
 * of `work`, and the engine only decides when they start.
 *
 * A stop has three steps. The engine stops taking jobs, the fibers get their time, and those that remain are interrupted.
 * It ends after their finalizers, so the scope releases a service only when no fiber of the worker can use it.
 */
import type * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Deferred from "effect/Deferred"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as FiberSet from "effect/FiberSet"
import * as Scope from "effect/Scope"
import { HOOK_MS_MAX } from "../api/Control.ts"
import type { Worker } from "../api/Types.ts"
import { streamEndOf } from "./StreamEnd.ts"

/** Nothing advances a `TestClock` while a test's scope closes, so a handler that sleeps would never end. */
export const TEST_STOP_MS = 2_000

/** The worker whose hook a fiber runs. The fibers that it forks inherit this. */
const Owner = Context.Reference<object | undefined>("chronik-effect/queue/Owner", { defaultValue: () => undefined })

/** The workers that have not ended. */
const workers: Set<WorkerFibers<never>> = new Set()

/** A scope counts as closed from the moment its first finalizer runs. */
const exitsOf = (scope: Scope.Scope | undefined): ReadonlyArray<Exit.Exit<unknown, unknown>> =>
  scope === undefined ? [] : [...(scope.state._tag === "Closed" ? [scope.state.exit] : []), ...exitsOf(scope.parent)]

const isClosed = (scope: Scope.Scope): boolean => exitsOf(scope).length > 0

export interface WorkerFibersOptions {
  /** The scope of the queue's layer. */
  readonly queueScope: Scope.Scope
  readonly stopTimeoutMs: number | undefined
  /** Whether the jobs belong to a stream. Nothing can finish them once it has ended. */
  readonly isPulled: boolean
  /** Called before the stop, if the caller's scope closes with a failure. */
  readonly onFailure: ((cause: Cause.Cause<unknown>) => void) | undefined
}

type Fork<R> = <A, E>(effect: Effect.Effect<A, E, R>, options?: Effect.RunOptions) => Fiber.Fiber<A, E>

interface Parts<R> extends WorkerFibersOptions {
  /** The caller's scope. */
  readonly scope: Scope.Scope
  /** Holds the fibers and the timers of a stop. */
  readonly ownScope: Scope.Closeable
  readonly fibers: FiberSet.FiberSet
  readonly fork: Fork<R>
  readonly clock: Clock.Clock
}

export class WorkerFibers<R> {
  /** Starts a fiber of the worker. Once the worker has ended, the effect does not run. */
  readonly fork: Fork<R>
  readonly hasTestClock: boolean
  readonly #parts: Parts<R>
  readonly #stopping = new AbortController()
  readonly #expired = Deferred.makeUnsafe<void>()
  #engine: Promise<Worker | undefined> = Promise.resolve(undefined)
  #stopped: Fiber.Fiber<void> | undefined
  #isClosing = false

  constructor(parts: Parts<R>) {
    this.#parts = parts
    this.fork = parts.fork
    this.hasTestClock = "adjust" in parts.clock
  }

  /** Stops the workers of a queue whose layer closes before their own scopes. */
  static closeAllOf(queueScope: Scope.Scope): Effect.Effect<void> {
    return Effect.suspend(() => {
      const own = [...workers].filter((worker) => worker.#parts.queueScope === queueScope)
      return Effect.forEach(own, (worker) => worker.close, { discard: true })
    })
  }

  get hasEnded(): boolean {
    return isClosed(this.#parts.ownScope)
  }

  /** Starts the engine, which must stop at the signal. */
  start(work: (signal: AbortSignal) => Promise<Worker>): Promise<Worker> {
    const started = work(this.#stopping.signal)
    // The caller gets the error.
    this.#engine = started.catch(() => undefined)
    workers.add(this)
    return started
  }

  forkHook(hook: Effect.Effect<unknown, never, R>): void {
    this.fork(Effect.provideService(hook, Owner, this))
  }

  /** No hook waits for another one here, because the hooks of two workers may stop each other's worker. */
  stop(timeoutMs: number | undefined = this.#parts.stopTimeoutMs): Effect.Effect<void> {
    return Effect.suspend(() => this.#await(this.#beginStop(timeoutMs), (owner) => owner !== undefined))
  }

  /** The finalizer. Finalizers run in turn, so the first one begins the stop of every worker whose scope is closing. */
  readonly close: Effect.Effect<void> = Effect.suspend(() => {
    const stopped = this.#beginClose()
    for (const worker of workers)
      if (isClosed(worker.#parts.scope) || isClosed(worker.#parts.queueScope)) worker.#beginClose()
    return this.#await(stopped, (owner) => owner === this)
  })

  #beginClose(): Fiber.Fiber<void> {
    if (this.#isClosing) return this.#beginStop(undefined)
    this.#isClosing = true
    const { scope, stopTimeoutMs, onFailure } = this.#parts
    const end = streamEndOf(exitsOf(scope))
    if (end._tag === "Failed") onFailure?.(end.cause)
    if (stopTimeoutMs === undefined && this.hasTestClock) this.#expireAfter(Effect.sleep(TEST_STOP_MS))
    return this.#beginStop(stopTimeoutMs)
  }

  #beginStop(timeoutMs: number | undefined): Fiber.Fiber<void> {
    this.#stopping.abort()
    if (timeoutMs !== undefined) {
      this.#expireAfter(Effect.sleep(timeoutMs))
      if (this.hasTestClock) this.#expireAfter(this.#parts.clock.sleep(Duration.millis(timeoutMs)))
    }
    this.#stopped ??= Effect.runFork(this.#finish)
    return this.#stopped
  }

  /** The wait runs without the caller's services, and so in real time. */
  #expireAfter(wait: Effect.Effect<void>): void {
    Fiber.runIn(Effect.runFork(Effect.andThen(wait, Deferred.succeed(this.#expired, undefined))), this.#parts.ownScope)
  }

  readonly #finish: Effect.Effect<void> = Effect.gen({ self: this }, function* () {
    const { fibers, isPulled, ownScope } = this.#parts
    const hooks = Effect.timeoutOption(FiberSet.awaitEmpty(fibers), HOOK_MS_MAX)
    const graceful = Effect.andThen(this.#stopEngine(isPulled ? 0 : undefined), hooks)
    yield* Effect.raceFirst(graceful, Deferred.await(this.#expired))
    yield* this.#stopEngine(0)
    yield* Scope.close(ownScope, Exit.void)
    workers.delete(this)
  })

  #stopEngine(timeoutMs: number | undefined): Effect.Effect<void> {
    return Effect.promise(async () => (await this.#engine)?.stop({ timeoutMs }))
  }

  /** A hook for which the rest of the stop may be waiting waits only for the engine. */
  #await(stopped: Fiber.Fiber<void>, mayBeAwaited: (owner: object | undefined) => boolean): Effect.Effect<void> {
    return Effect.flatMap(Effect.service(Owner), (owner) =>
      mayBeAwaited(owner) ? this.#stopEngine(undefined) : Fiber.join(stopped)
    )
  }
}

export const makeWorkerFibers = Effect.fnUntraced(function* <R>(
  options: WorkerFibersOptions
): Effect.fn.Return<WorkerFibers<R>, never, R | Scope.Scope> {
  // Not a child of the caller's scope, which could close it beside the finalizer that lets the fibers finish.
  const ownScope = yield* Scope.make()
  const fibers = yield* Scope.provide(FiberSet.make(), ownScope)
  const fork = yield* Effect.provideService(FiberSet.runtime(fibers)<R>(), Owner, undefined)
  return new WorkerFibers({ ...options, scope: yield* Effect.scope, ownScope, fibers, fork, clock: yield* Clock.Clock })
})
