/**
 * `consume`: supervises one fiber per partition. If one of them fails, or the effect is interrupted, all stop gracefully:
 * running handlers end, their offsets are committed, and the consumer leaves its group.
 */

import { reasonOf } from "@chronik-effect/queue/api/Failures.ts"
import { TEST_STOP_MS } from "@chronik-effect/queue/scoped/WorkerFibers.ts"
import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Schedule from "effect/Schedule"
import * as Tracer from "effect/Tracer"
import type { Claim, Engine, JoinOptions } from "../api/Engine.ts"
import { attempt, attemptNow, RecordError, TopicError } from "./Errors.ts"
import { checked } from "./HandlerChecks.ts"
import { PartitionFiber, type Work } from "./PartitionFiber.ts"
import { hasTracer } from "./Spans.ts"

/** About 25 seconds in all. */
export const DEFAULT_RETRY: Schedule.Schedule<unknown> = Schedule.exponential("100 millis").pipe(
  Schedule.jittered,
  Schedule.upTo({ times: 8 })
)

/** Returns a function that logs a warning of the engine with the caller's logger. */
export const warnings: Effect.Effect<(message: string) => void> = Effect.map(
  Effect.context<never>(),
  (context) => (message) => void Effect.runForkWith(context)(Effect.logWarning(message))
)

const adviceFor = (error: unknown): string =>
  error instanceof RecordError
    ? "\nThe group's next consumer gets this record again. To go on past it, set deadLetter."
    : ""

const interruptedError = (topic: string, partition: number): Error =>
  new Error(
    `The handler has interrupted the fiber of ${topic}-${partition}. To give up an attempt, let the handler fail.`
  )

export const consume = Effect.fnUntraced(function* <A, E, R>(
  engine: Engine,
  options: Omit<JoinOptions, "onClaim" | "onWarning">,
  given: Pick<Work<A, E, R>, "format" | "handler" | "retry">
): Effect.fn.Return<never, TopicError | RecordError<E>, R> {
  const { topic, group } = options
  const failed = Deferred.makeUnsafe<never, TopicError | RecordError<E>>()
  const work: Work<A, E, R> = {
    ...given,
    handler: checked(given.handler, (defect) => Deferred.doneUnsafe(failed, Effect.die(defect))),
    engine,
    topic,
    group,
    deadLetterTopic: options.deadLetter?.topic,
    hasTracer: yield* Effect.withFiber((fiber) => Effect.succeed(hasTracer(fiber)))
  }
  // Each record has its own trace, so the handlers do not inherit the caller's span.
  const fork = Effect.runForkWith(Context.omit(Tracer.ParentSpan)(yield* Effect.context<R>()) as Context.Context<R>)
  const fibers = new Set<Fiber.Fiber<unknown, unknown>>()
  const onClaim = (claim: Claim): (() => void) => {
    const annotations = { topic, partition: claim.partition, group }
    const fiber = fork(Effect.annotateLogs(new PartitionFiber(work, claim).run, annotations))
    fibers.add(fiber)
    fiber.addObserver((exit) => {
      fibers.delete(fiber)
      if (exit._tag === "Failure" && !Cause.hasInterruptsOnly(exit.cause))
        Deferred.doneUnsafe(failed, Effect.failCause(exit.cause))
      else if (!claim.isStopping) Deferred.doneUnsafe(failed, Effect.die(interruptedError(topic, claim.partition)))
      claim.release()
    })
    return () => fiber.interruptUnsafe()
  }
  const onWarning = yield* warnings
  const timeoutMs = "adjust" in (yield* Clock.Clock) ? TEST_STOP_MS : undefined
  const closed = new TopicError(
    "CLOSED",
    `The consumer of ${topic} has stopped, because the layer of its Topics is closed.`
  )
  // A layer may never join the consumer's fiber, and the program would run on without it.
  const logFailure = (error: unknown) =>
    error === closed
      ? Effect.void
      : Effect.logError(`The consumer of ${topic} in group ${group} stops. ${reasonOf(error)}${adviceFor(error)}`)
  return yield* Effect.acquireUseRelease(
    attemptNow(() => engine.join({ ...options, onClaim, onWarning })),
    ({ ended }) =>
      Effect.raceFirst(
        Deferred.await(failed),
        Effect.andThen(
          attempt(() => ended),
          Effect.fail(closed)
        )
      ).pipe(Effect.tapCause((cause) => logFailure(Cause.squash(cause)))),
    (consumer, exit) =>
      Effect.gen(function* () {
        consumer.stop(timeoutMs)
        const left = yield* Effect.exit(attempt(() => consumer.ended))
        yield* Fiber.awaitAll(fibers)
        // The result of an interrupted fiber is dropped, so a failure of the stop needs the log.
        if (left._tag === "Failure" && Exit.hasInterrupts(exit)) yield* Effect.logError(left.cause)
      })
  )
})
