/** Runs the registry's tasks: small jobs on the event loop, with a pause after each, and large ones in a thread. */
import { INLINE_CHARACTERS_MAX } from "@chronik-effect/schemas/model/Limits.ts"
import { Code, RegistryError } from "@chronik-effect/schemas/registry/RegistryError.ts"
import type { Task } from "@chronik-effect/schemas/registry/Task.ts"
import { loadFormat } from "@chronik-effect/schemas/rules/Formats.ts"
import { type RuleJob, type RuleResult, sizeOf } from "@chronik-effect/schemas/rules/RuleJob.ts"
import { Effect, Scope, Semaphore } from "effect"
import { afterNextPoll } from "../io/EventLoopTick.ts"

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

/** Completes when the event loop has read its sockets. */
export const nextPoll: Effect.Effect<void> = Effect.callback((resume) => afterNextPoll(() => resume(Effect.void)))

export const makeRunTask: Effect.Effect<RunTask, never, Scope.Scope> = Effect.gen(function* () {
  const scope = yield* Effect.scope
  // One job per tick, however many requests wait.
  const turn = Semaphore.makeUnsafe(1)
  const inline = Effect.fnUntraced(function* (job: RuleJob) {
    const run = yield* Effect.promise(() => loadFormat(job.type))
    yield* nextPoll
    return run(job)
  }, turn.withPermits(1))
  const thread = yield* Effect.promise(() => import("../io/RulesThread.ts")).pipe(
    Effect.flatMap(({ makeRulesThread }) => makeRulesThread),
    Effect.provideService(Scope.Scope, scope),
    Effect.uninterruptible,
    Effect.cached
  )
  const runJob = (job: RuleJob): Effect.Effect<RuleResult, RegistryError> =>
    sizeOf(job) <= INLINE_CHARACTERS_MAX
      ? inline(job)
      : Effect.catch(
          Effect.flatMap(thread, (run) => run(job)),
          ({ hasStarted, message }) =>
            hasStarted
              ? Effect.fail(
                  new RegistryError(Code.SCHEMA_TOO_LARGE, `Cannot process the schema (${message}). Split it.`)
                )
              : inline(job)
        )
  return Effect.fnUntraced(function* <A>(task: Task<A>) {
    let step = yield* attempt(() => task.next())
    while (step.done !== true) {
      const result = yield* runJob(step.value)
      step = yield* attempt(() => task.next(result))
    }
    return step.value
  })
})
