import { makeWriteLimits, PENDING_WRITES_MAX, REQUEST_MS_MAX } from "@chronik-effect/server/registry/RequestLimits.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"

const OK = { status: 200, body: "" }
const AT_ONCE = { startImmediately: true }

it.effect("a write is rejected while too many are pending", () =>
  Effect.gen(function* () {
    const limited = makeWriteLimits()
    const [first] = yield* Effect.replicateEffect(Effect.forkChild(limited(Effect.never), AT_ONCE), PENDING_WRITES_MAX)
    expect((yield* Effect.flip(limited(Effect.succeed(OK)))).message).toContain("2500 writes are waiting")
    yield* Fiber.interrupt(first!)
    expect(yield* limited(Effect.succeed(OK))).toBe(OK)
  })
)

it.effect.each([200, 500])("a write gets more time only if another one succeeds (status %i)", (status) =>
  Effect.gen(function* () {
    const limited = makeWriteLimits()
    const waiting = yield* Effect.forkChild(Effect.flip(limited(Effect.never)), AT_ONCE)
    yield* limited(Effect.succeed({ status, body: "" }))
    yield* TestClock.adjust(2 * REQUEST_MS_MAX - 1)
    expect(waiting.pollUnsafe() === undefined).toBe(status === 200)
    yield* TestClock.adjust(1)
    expect((yield* Fiber.join(waiting)).message).toContain("took more than")
  })
)
