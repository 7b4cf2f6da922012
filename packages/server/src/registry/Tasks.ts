/** Runs the registry's tasks: small jobs on the event loop, in short time slices, and large ones in a thread. */
import { isSliceOver, pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { INLINE_CHARACTERS_MAX } from "@chronik-effect/schemas/model/Limits.ts"
import { Code, RegistryError } from "@chronik-effect/schemas/registry/RegistryError.ts"
import type { Task } from "@chronik-effect/schemas/registry/Task.ts"
import { loadFormat } from "@chronik-effect/schemas/rules/Formats.ts"
import { type RuleJob, type RuleResult, sizeOf } from "@chronik-effect/schemas/rules/RuleJob.ts"
import { Effect, Scope, Semaphore } from "effect"

export type RunTask = <A>(task: Task<A>) => Effect.Effect<A, RegistryError>

/** Runs pure code that throws `RegistryError`. Any other exception is a defect. */
export const attempt = <A>(compute: () => A): Effect.Effect<A, RegistryError> =>
  Effect.suspend(() => {
    try {
      return Effect.succeed(compute())
    } catch (error) {
      return error instanceof RegistryError ? Effect.fail(error) : Effect.die(error)
    }
  })

type Progress<A> = IteratorResult<RuleJob, A>
/** Returns undefined if no thread can start. */
type RunInThread = (job: RuleJob) => Effect.Effect<RuleResult | undefined, RegistryError>

const isSmall = (job: RuleJob): boolean => sizeOf(job) <= INLINE_CHARACTERS_MAX

const runnerOf = (inThread: RunInThread): RunTask => {
  const turn = Semaphore.makeUnsafe(1)
  // A task keeps its turn for the slice. In lockstep, many tasks would all compute what the first one is about to cache.
  const slice = Effect.fnUntraced(function* <A>(task: Task<A>, first: RuleJob) {
    const run = yield* Effect.promise(() => loadFormat(first.type))
    yield* pace
    return yield* attempt((): Progress<A> => {
      let step = task.next(run(first))
      while (step.done !== true && step.value.type === first.type && isSmall(step.value) && !isSliceOver())
        step = task.next(run(step.value))
      return step
    })
  })
  return Effect.fnUntraced(function* <A>(task: Task<A>) {
    let step: Progress<A> = yield* attempt(() => task.next())
    while (step.done !== true) {
      const result: RuleResult | undefined = isSmall(step.value) ? undefined : yield* inThread(step.value)
      step = yield* result === undefined ? turn.withPermit(slice(task, step.value)) : attempt(() => task.next(result))
    }
    return step.value
  })
}

/** The writer has its own runner, so that each write of a group does not wait behind all reads. */
export const makeRunners: Effect.Effect<Record<"reads" | "writes", RunTask>, never, Scope.Scope> = Effect.gen(
  function* () {
    const thread = yield* Effect.promise(() => import("../io/threads/RulesThread.ts")).pipe(
      Effect.flatMap(({ makeRulesThread }) => makeRulesThread),
      Effect.provideService(Scope.Scope, yield* Effect.scope),
      Effect.uninterruptible,
      Effect.cached
    )
    const inThread: RunInThread = (job) =>
      Effect.catch(
        Effect.flatMap(thread, (run) => run(job)),
        ({ hasStarted, message }) =>
          hasStarted
            ? Effect.fail(new RegistryError(Code.SCHEMA_TOO_LARGE, `Cannot process the schema (${message}). Split it.`))
            : Effect.undefined
      )
    return { reads: runnerOf(inThread), writes: runnerOf(inThread) }
  }
)
