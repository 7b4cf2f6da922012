import { sharingRuns } from "@chronik-effect/server/registry/SharedRuns.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Fiber, Option } from "effect"
import { TestClock } from "effect/testing"
import { until } from "../storage/SimulatedNode.ts"

it.effect("callers share a run, but not one that started before them", () =>
  Effect.gen(function* () {
    const runs: Array<(result: Effect.Effect<void>) => void> = []
    const shared = yield* sharingRuns(Effect.callback((resume) => void runs.push(resume)))
    const [first, ...rest] = yield* Effect.replicateEffect(Effect.forkChild(shared, { startImmediately: true }), 4)
    runs[0]!(Effect.void)
    yield* Fiber.join(first!)
    yield* until("the second run", () => runs.length === 2)
    expect(rest.map((caller) => caller.pollUnsafe())).toEqual([undefined, undefined, undefined])
    runs[1]!(Effect.void)
    yield* Fiber.joinAll(rest)
    expect(runs).toHaveLength(2)
    const later = yield* Effect.forkChild(shared, { startImmediately: true })
    runs[2]!(Effect.void)
    yield* Fiber.join(later)
  })
)

it.effect("a steady stream of callers that time out during a stall does not keep later runs from completing", () =>
  Effect.gen(function* () {
    const durationsMs = [20_000]
    const shared = yield* sharingRuns(Effect.suspend(() => Effect.sleep(durationsMs.pop() ?? 1_000)))
    const callers = []
    for (let ms = 0; ms < 40_000; ms += 200) {
      callers.push(yield* Effect.forkChild(Effect.timeoutOption(shared, 5_000), { startImmediately: true }))
      yield* TestClock.adjust(200)
    }
    yield* TestClock.adjust(5_000)
    const served = (yield* Fiber.joinAll(callers)).map(Option.isSome)
    expect(served[0]).toBe(false)
    expect(served.slice(100)).not.toContain(false)
  })
)

it.effect("a run ends with its last caller, and serves no later one", () =>
  Effect.gen(function* () {
    const runs: Array<(result: Effect.Effect<void>) => void> = []
    const shared = yield* sharingRuns(Effect.callback((resume) => void runs.push(resume)))
    const call = Effect.forkChild(shared, { startImmediately: true })
    const first = yield* call
    yield* Fiber.interrupt(yield* call)
    const [second, third] = [yield* call, yield* call]
    yield* Fiber.interrupt(first)
    yield* until("the second run", () => runs.length === 2)
    yield* Fiber.interrupt(second)
    expect(third.pollUnsafe()).toBeUndefined()
    runs[1]!(Effect.void)
    yield* Fiber.join(third)
    expect(runs).toHaveLength(2)
  })
)
