/**
 * The supervisor is the only way to start a long-lived fiber. `Actor` uses it too.
 *
 * In Effect, a forked fiber fails silently. Every fiber that should live as long as the node (or a partition, listener
 * or peer) is therefore started here: a failure is logged with its cause, counted, and handled by the restart policy.
 * `observe/Fibers` shows what each fiber is waiting for, and why it failed.
 */
import { Cause, Context, Effect, Exit, type Fiber, Pull, Schedule, type Scope, Supervisor } from "effect"
import { type EventLog, Events } from "../observe/EventLog.ts"
import { FiberEntry, type FiberOptions, Fibers } from "../observe/Fibers.ts"
import type { Observability } from "../observe/Observability.ts"
import { withoutParent } from "../observe/Spans.ts"

/**
 * The delays before the restarts of a failed fiber. When the schedule ends, the failure is final. The schedule starts
 * over once it is a minute old, so rare failures never add up.
 */
export type Restart = Schedule.Schedule<unknown> | "never"

/** Restarts indefinitely. The delay doubles from 50 ms up to one second. */
export const withBackoff: Schedule.Schedule<unknown> = Schedule.min([
  Schedule.exponential("50 millis"),
  Schedule.spaced("1 second")
])

/** Restarts like `withBackoff`, but at most `times` times within a minute. */
export const atMost = (times: number): Schedule.Schedule<unknown> => Schedule.upTo(withBackoff, { times })

export interface RestartPolicy {
  readonly restart: Restart
  /**
   * Runs after each failure, before the restart, to complete work that the failed fiber left pending. Must not throw.
   */
  readonly onDown?: (cause: Cause.Cause<unknown>) => void
  /** Runs once, after a failure that is not followed by a restart. */
  readonly onGiveUp?: (cause: Cause.Cause<unknown>) => Effect.Effect<void>
}

export interface SupervisedOptions extends FiberOptions, RestartPolicy {}

const WINDOW_MS = 60_000
const CAUSE_CHARACTERS_MAX = 300

/** The registry entry of the supervised fiber that the caller runs in or was forked from, if any. */
export const currentEntry: Effect.Effect<FiberEntry | undefined> = Effect.map(Supervisor.Supervisor, (supervisor) =>
  supervisor instanceof FiberEntry ? supervisor : undefined
)

/** Starts `run` in the current scope under the given policy. If `run` succeeds, it is not restarted. */
export const supervise = <E, R>(
  options: SupervisedOptions,
  run: Effect.Effect<unknown, E, R>
): Effect.Effect<Fiber.Fiber<void>, never, R | Scope.Scope | Observability> =>
  Effect.flatMap(Fibers, (fibers) =>
    Effect.flatMap(currentEntry, (parent) => superviseEntry(fibers.start(options, parent), options, run))
  )

/** Like `supervise`, for a fiber that is already in the registry. */
export const superviseEntry = <E, R>(
  entry: FiberEntry,
  policy: RestartPolicy,
  run: Effect.Effect<unknown, E, R>
): Effect.Effect<Fiber.Fiber<void>, never, R | Scope.Scope | Observability> =>
  Effect.contextWith((context: Context.Context<Fibers>) => {
    const fibers = Context.get(context, Fibers)
    const outer = Context.get(context, Supervisor.Supervisor)
    // Keep any outer supervisor informed of these fibers, for example the supervisor of a program that embeds a node.
    const supervisor = outer === undefined || outer instanceof FiberEntry ? entry : Supervisor.combine(outer, entry)
    const watched = Effect.ensuring(
      runWithRestarts(policy, entry, run),
      Effect.sync(() => fibers.ended(entry))
    )
    // A long-lived fiber does not belong to the trace of the request that happened to start it.
    const forked = withoutParent(Effect.forkScoped(watched, { startImmediately: true }))
    return Effect.provideService(forked, Supervisor.Supervisor, supervisor)
  })

const reportFailure = (events: EventLog, name: string, cause: Cause.Cause<unknown>, final: boolean) => {
  const reason = Cause.pretty(cause)
  const prefix = `The fiber "${name}" failed and ${final ? "will not be restarted" : "will be restarted"}: `
  const firstLine = reason.split("\n", 1)[0]!.slice(0, CAUSE_CHARACTERS_MAX)
  events.add(final ? "fiber-gave-up" : "fiber-restarted", prefix + firstLine, { fiber: name })
  return Effect.logError(prefix + reason)
}

const runWithRestarts = Effect.fnUntraced(function* <E, R>(
  { restart, onDown, onGiveUp }: RestartPolicy,
  entry: FiberEntry,
  run: Effect.Effect<unknown, E, R>
) {
  let step: Effect.Success<ReturnType<typeof Schedule.toStep<unknown, unknown, never, never>>> | undefined
  let startedMs = Number.NEGATIVE_INFINITY
  while (true) {
    const exit = yield* Effect.exit(run)
    if (Exit.isSuccess(exit)) return
    if (Cause.hasInterruptsOnly(exit.cause)) return yield* Effect.interrupt
    onDown?.(exit.cause)
    // Use the monotonic clock: a wall-clock jump must not make old failures look recent.
    const nowMs = yield* Effect.clockWith((clock) => Effect.succeed(Number(clock.monotonicTimeNanosUnsafe()) / 1e6))
    if (restart !== "never" && nowMs - startedMs > WINDOW_MS) {
      step = yield* Schedule.toStep(restart)
      startedMs = nowMs
    }
    const next = step && (yield* Pull.catchDone(step(nowMs, exit.cause), () => Effect.undefined))
    entry.failed(exit.cause, next === undefined)
    yield* reportFailure(yield* Events, entry.options.name, exit.cause, next === undefined)
    if (next === undefined) return yield* onGiveUp?.(exit.cause) ?? Effect.void
    yield* Effect.sleep(next[1])
  }
})
