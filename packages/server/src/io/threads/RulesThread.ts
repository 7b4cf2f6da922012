/**
 * The thread that parses and compares large schemas, which would otherwise stall the node's clients. It runs one job at
 * a time, starts with the first job, and exits when it is idle. An interrupted job ends the thread.
 */
import { Worker } from "node:worker_threads"
import { reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import type { RuleJob, RuleResult } from "@chronik-effect/schemas/rules/RuleJob.ts"
import { Data, Effect, RcRef, Semaphore } from "effect"
import { rulesThreadSource } from "./RulesThreadSource.ts"

/** The thread could not start (`node --permission`), or it ran out of memory or crashed during the job. */
export class RulesThreadFailed extends Data.TaggedError("RulesThreadFailed")<{
  readonly hasStarted: boolean
  readonly message: string
}> {}

const IDLE_MS_MAX = 30_000
/** The stack has the main thread's size, so that a schema gets the same result in both places. */
const LIMITS = { codeRangeSizeMb: 16, maxOldGenerationSizeMb: 512, stackSizeMb: 1 }

const start = Effect.try({
  try: () => {
    const worker = new Worker(rulesThreadSource, { env: {}, execArgv: [], name: "schemas", resourceLimits: LIMITS })
    worker.unref()
    return worker
  },
  catch: (error) => new RulesThreadFailed({ hasStarted: false, message: reasonOf(error) })
})

const runIn = (worker: Worker, job: RuleJob): Effect.Effect<RuleResult, RulesThreadFailed> =>
  Effect.callback((resume) => {
    const failed = (error: unknown) =>
      resume(Effect.fail(new RulesThreadFailed({ hasStarted: true, message: reasonOf(error) })))
    worker.once("error", failed).once("message", (result: RuleResult) => {
      worker.off("error", failed)
      resume(Effect.succeed(result))
    })
    worker.postMessage(job)
  })

export const makeRulesThread = Effect.gen(function* () {
  const turn = Semaphore.makeUnsafe(1)
  const thread = yield* RcRef.make({
    acquire: Effect.acquireRelease(start, (worker) => Effect.promise(() => worker.terminate())),
    idleTimeToLive: IDLE_MS_MAX
  })
  return (job: RuleJob): Effect.Effect<RuleResult, RulesThreadFailed> =>
    Effect.flatMap(RcRef.get(thread), (worker) => runIn(worker, job)).pipe(
      Effect.onError(() => RcRef.invalidate(thread)),
      Effect.scoped,
      turn.withPermits(1)
    )
})
