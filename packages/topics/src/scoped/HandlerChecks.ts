/**
 * Stops a partition whose handler has not done its work, as after a forgotten `yield*`. Its record would otherwise be
 * committed. It is no failed attempt, which would make a dead letter of every record.
 */
import { isUnstarted } from "@chronik-effect/platform/runtime/Unstarted.ts"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Predicate from "effect/Predicate"
import type { TopicRecord } from "../api/Types.ts"
import type { Handler } from "./PartitionFiber.ts"

const NO_EFFECT = "The handler must return an Effect. Wrap a Promise in Effect.tryPromise."
const UNFINISHED =
  "The handler's result is an Effect that has not run, a generator or a Promise. Add the missing yield*, or use " +
  "Effect.tryPromise. If that result is intended, end the handler with Effect.asVoid."

const isUnfinished = (result: unknown): boolean =>
  Object(result) === result && (isUnstarted(result) || Predicate.isPromiseLike(result))

const interruptSelf: Effect.Effect<never> = Effect.withFiber((fiber) =>
  Effect.andThen(Fiber.interrupt(fiber), Effect.never)
)

export function checked<A, E, R>(handler: Handler<A, E, R>, onDefect: (defect: TypeError) => void): Handler<A, E, R> {
  const stop = (input: TopicRecord<A> | ReadonlyArray<TopicRecord<A>>, why: string): Effect.Effect<never> => {
    const { topic, partition, offset } = [input].flat()[0]!
    onDefect(new TypeError(`Record ${topic}-${partition}@${offset} was not handled. ${why}`))
    return interruptSelf
  }
  const handle = (input: never): ReturnType<typeof handler.handle> => {
    const work = handler.handle(input)
    if (!Effect.isEffect(work)) return stop(input, NO_EFFECT)
    return Effect.flatMap(work, (result) => (isUnfinished(result) ? stop(input, UNFINISHED) : Effect.void))
  }
  // It takes the same input as the handler that it wraps.
  return { ...handler, handle } as Handler<A, E, R>
}
