/**
 * Creates mailboxes (the queues that fibers read their messages from) in code that runs outside any fiber. A waiting
 * fiber is woken through `afterCallback`, once the callback that enqueued a message has returned. A queue created with
 * `Effect.runSync` would use the real event loop's microtasks instead, which a simulation cannot control.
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
