/**
 * Creates the queue that an actor's fiber reads its messages from. The caller decides when a waiting fiber is woken. By
 * default, a queue wakes its reader through the scheduler of the fiber that created it, which is always a tick later.
 */
import { Effect, Queue, type Scheduler } from "effect"

/** `schedule` is called when a message arrives for a waiting fiber, and must call `wakeFiber` now or later. */
export const makeMailbox = <A>(capacity: number, schedule: (wakeFiber: () => void) => void): Queue.Queue<A> => {
  const scheduler: Scheduler.Scheduler = {
    executionMode: "async",
    shouldYield: () => false,
    makeDispatcher: () => ({ scheduleTask: schedule, flush: () => {} })
  }
  const made = Effect.runFork(Queue.bounded<A>(capacity), { scheduler }).pollUnsafe()
  if (made?._tag !== "Success") throw new Error("Creating a mailbox must complete synchronously")
  return made.value
}
