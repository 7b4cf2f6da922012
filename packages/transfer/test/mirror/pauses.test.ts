import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { expect, it } from "vitest"
import { historyOf, silenceOf } from "../../src/mirror/cutover/Rhythm.ts"
import { type Activity, withTotal } from "../../src/mirror/records/Activity.ts"
import { Throttle } from "../../src/mirror/records/LogReader.ts"

it("throttles concurrent reads together", () =>
  Effect.gen(function* () {
    const throttle = new Throttle(1_000)
    const fiber = yield* Effect.forkChild(Effect.all([throttle.pay(2_000), throttle.pay(3_000)], { concurrency: 2 }))
    yield* TestClock.adjust(4_899)
    expect(fiber.pollUnsafe()).toBeUndefined()
    yield* TestClock.adjust(101)
    yield* Fiber.join(fiber)
  }).pipe(Effect.provide(TestClock.layer()), Effect.runPromise))

it.for<[Array<number>, number]>([
  [[1, 2, 3, 4], 0],
  [[10, 20, 21, 22], 0],
  [[10, 20, 30], 13_500]
])("after writes in the seconds %j, it waits for %i ms", ([writes, expectedMs]) => {
  let activity: Activity | undefined
  for (let second = 0; second <= writes.at(-1)!; second++)
    activity = withTotal(activity, writes.filter((at) => at <= second).length, second * 1_000, (second - 1) * 1_000)
  expect(silenceOf(historyOf([], false), activity, writes.at(-1)! * 1_000).waitMs).toBe(expectedMs)
})
