/**
 * The supervisor is the only way to start a long-lived fiber.
 *
 * In Effect, a forked fiber fails silently. Every fiber that should live as long as the node (or a partition, listener
 * or peer) is therefore started here: a failure is logged with its cause, counted, and handled by the restart policy.
 *
 * Many of these fibers are actors: they process messages from a queue, their mailbox. Before a restart, `onDown` lets
 * an actor respond to the callers that the failed fiber left waiting. The mailbox belongs to the actor, not to the
 * supervisor, and survives the restart. `observe/Fibers` shows the mailbox depth, what the fiber is waiting for, and
 * why it failed.
 */
import { Cause, Duration, Effect, Exit, type Fiber, type Scope, Supervisor } from "effect"
import { type EventLog, Events } from "../observe/EventLog.ts"
import { FiberEntry, type FiberOptions, Fibers } from "../observe/Fibers.ts"
import { withoutParent } from "../observe/Spans.ts"

/** `name` appears in logs and in fiber listings, for example `partition orders-3`. */
export interface SupervisedOptions extends FiberOptions {
  /**
   * `always`: restart indefinitely, with backoff (replicators, listeners). `{ max }`: after that many defects within a
   * minute, stop restarting and run `onGiveUp`. `never`: the first failure is final.
   */
  readonly restart: "always" | "never" | { readonly max: number }
  /**
   * Runs after each failure, before the restart, to complete work that the failed fiber left pending. Must not throw.
   */
  readonly onDown?: (cause: Cause.Cause<unknown>) => void
  /** Runs once, after a failure that is not followed by a restart. */
  readonly onGiveUp?: (cause: Cause.Cause<unknown>) => Effect.Effect<void>
}

const WINDOW_MS = 60_000
const BACKOFF_MS_MIN = 50
const BACKOFF_MS_MAX = 1_000

/** Failure counts of supervised fibers since the process started, by fiber name. Only tests read it. */
export const failureCounts: Map<string, number> = new Map()

const countFailure = (name: string) => failureCounts.set(name, (failureCounts.get(name) ?? 0) + 1)

/** Starts `run` in the current scope under the given policy. If `run` succeeds, it is not restarted. */
export const supervise = <E, R>(
  options: SupervisedOptions,
  run: Effect.Effect<unknown, E, R>
): Effect.Effect<Fiber.Fiber<void>, never, R | Scope.Scope> =>
  Effect.flatMap(Fibers, (fibers) =>
    Effect.flatMap(Supervisor.Supervisor, (outer) => {
      // Keep any outer supervisor informed of these fibers, for example the supervisor of a program that embeds a node.
      const parent = outer instanceof FiberEntry ? outer : undefined
      const entry = fibers.start(options, parent)
      const supervisor = outer === undefined || parent !== undefined ? entry : Supervisor.combine(outer, entry)
      const watched = Effect.ensuring(
        runWithRestarts(options, entry, run),
        Effect.sync(() => fibers.ended(entry))
      )
      return Effect.provideService(
        Effect.forkScoped(withoutParent(watched), { startImmediately: true }),
        Supervisor.Supervisor,
        supervisor
      )
    })
  )

const CAUSE_CHARACTERS_MAX = 300

const reportFailure = (events: EventLog, name: string, cause: Cause.Cause<unknown>, final: boolean): void => {
  const reason = Cause.pretty(cause).split("\n", 1)[0]!.slice(0, CAUSE_CHARACTERS_MAX)
  const outcome = final ? "will not be restarted" : "will be restarted"
  events.add(final ? "fiber-gave-up" : "fiber-restarted", `The fiber "${name}" failed and ${outcome}: ${reason}`, {
    fiber: name
  })
}

const runWithRestarts = Effect.fnUntraced(function* <E, R>(
  options: SupervisedOptions,
  entry: FiberEntry,
  run: Effect.Effect<unknown, E, R>
) {
  const failures: Array<number> = []
  while (true) {
    const exit = yield* Effect.exit(run)
    if (Exit.isSuccess(exit)) return
    if (Cause.hasInterruptsOnly(exit.cause)) return yield* Effect.interrupt
    options.onDown?.(exit.cause)
    countFailure(options.name)
    // Use the monotonic clock: a wall-clock jump must not make old failures look recent.
    const now = yield* Effect.clockWith((clock) => Effect.succeed(Number(clock.monotonicTimeNanosUnsafe()) / 1e6))
    while (failures.length > 0 && failures[0]! < now - WINDOW_MS) failures.shift()
    failures.push(now)
    const final = options.restart === "never" || (options.restart !== "always" && failures.length > options.restart.max)
    entry.failed(exit.cause, final)
    reportFailure(yield* Events, options.name, exit.cause, final)
    yield* Effect.logError(
      `The fiber "${options.name}" failed and ${final ? "will not be restarted" : "will be restarted"}: ` +
        `${Cause.pretty(exit.cause)}`
    )
    if (final) {
      if (options.onGiveUp !== undefined) yield* options.onGiveUp(exit.cause)
      return
    }
    yield* Effect.sleep(Duration.millis(Math.min(BACKOFF_MS_MIN * 2 ** (failures.length - 1), BACKOFF_MS_MAX)))
  }
})
