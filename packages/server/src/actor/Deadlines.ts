/**
 * A shared timer for all waiting requests: a heap of deadlines, and one fiber that sleeps until the earliest.
 *
 * Effect's own timeout costs one fiber per request. Here, a delayed fetch or a pending produce costs one heap entry.
 * Time comes from the monotonic part of Effect's Clock, so a wall-clock jump expires nothing and tests can control
 * time.
 *
 * `onExpired` runs on the timer's fiber and must not throw or block. It completes the request with its timeout result.
 */
import { type DeadlineHandle, DeadlineHeap } from "@chronik-effect/core/base/DeadlineHeap.ts"
import { Context, Effect, Layer, Queue } from "effect"
import { supervise, withBackoff } from "./Supervisor.ts"

export type Deadline = DeadlineHandle<() => void>

export class Deadlines extends Context.Service<
  Deadlines,
  {
    /** Calls `onExpired` after `afterMillis`, unless the deadline is removed first. */
    readonly add: (afterMillis: number, onExpired: () => void) => Deadline
    readonly remove: (deadline: Deadline) => void
    readonly size: () => number
  }
>()("chronik/Deadlines") {
  static readonly layer = Layer.effect(
    Deadlines,
    Effect.gen(function* () {
      const heap = new DeadlineHeap<() => void>()
      const clock = yield* Effect.clockWith(Effect.succeed)
      const wakeUps = yield* Queue.sliding<void>(1)
      const nowMillis = () => Number(clock.monotonicTimeNanosUnsafe()) / 1e6
      let sleepingUntil = Number.POSITIVE_INFINITY

      const run = Effect.gen(function* () {
        while (true) {
          const now = nowMillis()
          for (let expired = heap.popExpired(now); expired !== undefined; expired = heap.popExpired(now)) expired()
          sleepingUntil = heap.nextDeadline()
          const nextWakeUp = Queue.take(wakeUps)
          if (sleepingUntil === Number.POSITIVE_INFINITY) yield* nextWakeUp
          else yield* Effect.raceFirst(Effect.sleep(Math.max(1, Math.ceil(sleepingUntil - nowMillis()))), nextWakeUp)
        }
      })
      yield* supervise(
        { name: "deadlines", waits: { queue: "a new deadline", fibers: "the next deadline" }, restart: withBackoff },
        run
      )

      return Deadlines.of({
        add: (afterMillis, onExpired) => {
          const deadline = nowMillis() + afterMillis
          const handle = heap.add(deadline, onExpired)
          if (deadline < sleepingUntil) {
            sleepingUntil = deadline
            Queue.offerUnsafe(wakeUps, undefined)
          }
          return handle
        },
        remove: (deadline) => void heap.remove(deadline),
        size: () => heap.size
      })
    })
  )
}
