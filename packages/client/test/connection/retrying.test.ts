import { Clock, Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { expect, test } from "vitest"
import { ClientError } from "../../src/connection/ClientError.ts"
import { RetryMsMax, retrying } from "../../src/connection/Retry.ts"
import { steppingClock } from "./SteppingClock.ts"

/** Runs attempts that all fail. Returns their start times, the errors that were announced, and the last error. */
const run = (timeoutMs: number, { attemptMs = 0, retriable = true, msMax = Number.POSITIVE_INFINITY } = {}) =>
  Effect.gen(function* () {
    const startsMs: Array<number> = []
    const announced: Array<string> = []
    const attempt = Effect.fnUntraced(function* (tries: number) {
      startsMs.push(yield* Clock.currentTimeMillis)
      if (attemptMs > 0) yield* Effect.sleep(attemptMs)
      return yield* new ClientError({ kind: "timeout", code: 0, retriable, message: `try ${tries}` })
    })
    const fiber = yield* Effect.forkChild(retrying(timeoutMs, attempt, ({ message }) => announced.push(message)))
    yield* TestClock.adjust(2 * timeoutMs)
    return { startsMs, announced, last: (yield* Effect.flip(Fiber.join(fiber))).message }
  }).pipe(Effect.provideService(RetryMsMax, msMax), Effect.provide(TestClock.layer()), Effect.runPromise)

test("pauses double up to a limit, and the wait is announced once", async () => {
  expect(await run(4_000)).toMatchInlineSnapshot(`
    {
      "announced": [
        "try 6",
      ],
      "last": "try 11",
      "startsMs": [
        0,
        20,
        60,
        140,
        300,
        620,
        1120,
        1620,
        2120,
        2620,
        3120,
        3620,
      ],
    }
  `)
})

test("the first attempt counts toward the timeout", async () => {
  expect((await run(100, { attemptMs: 81 })).startsMs).toEqual([0])
  expect((await run(100, { attemptMs: 80 })).startsMs).toEqual([0, 100])
})

test("a final error and the caller's limit end the retries", async () => {
  expect((await run(4_000, { retriable: false })).startsMs).toEqual([0])
  expect((await run(4_000, { msMax: 100 })).startsMs).toEqual([0, 20, 60])
})

test.each([3_600_000, -3_600_000])("a step of the wall clock by %d ms does not change the retries", async (stepMs) => {
  const tries = Effect.gen(function* () {
    const { clock, step } = yield* steppingClock
    let count = 0
    const attempt = () =>
      Effect.suspend(() => {
        if (count++ === 0) step(stepMs)
        return new ClientError({ kind: "timeout", code: 0, retriable: true, message: "down" })
      })
    yield* Effect.forkChild(Effect.provideService(Effect.flip(retrying(100, attempt)), Clock.Clock, clock))
    yield* TestClock.adjust(1_000)
    return count
  })
  expect(await Effect.runPromise(Effect.provide(tries, TestClock.layer()))).toBe(3)
})
