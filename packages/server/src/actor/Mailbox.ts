/**
 * Creates a fiber's mailbox from outside any fiber. The process's own event loop wakes the waiting fiber after the
 * callback that enqueued a message returns. A queue created with `Effect.runSync` would use the real event loop's
 * microtasks instead.
 */
import { Effect, Queue, Scheduler } from "effect"
import { afterCallback } from "../io/EventLoopTick.ts"

const scheduler = new Scheduler.MixedScheduler("async", (task) => {
  let cancelled = false
  afterCallback(() => {
    if (!cancelled) task()
  })
  return () => {
    cancelled = true
  }
})

export const makeMailbox = <A>(): Queue.Queue<A> => {
  const made = Effect.runFork(Queue.unbounded<A>(), { scheduler }).pollUnsafe()
  if (made?._tag !== "Success") throw new Error("Creating a mailbox must complete synchronously")
  return made.value
}
