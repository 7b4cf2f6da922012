import { sharingRuns } from "@chronik-effect/server/registry/SharedRuns.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { until } from "../storage/SimulatedNode.ts"

it.effect("callers share a run, but not one that started before them or was interrupted", () =>
  Effect.gen(function* () {
    const runs: Array<(result: Effect.Effect<void>) => void> = []
    const shared = sharingRuns(Effect.callback((resume) => void runs.push(resume)))
    const [first, second, ...rest] = yield* Effect.replicateEffect(
      Effect.forkChild(shared, { startImmediately: true }),
      5
    )
    runs[0]!(Effect.void)
    yield* Fiber.join(first!)
    yield* until("the second run", () => runs.length === 2)
    yield* Fiber.interrupt(second!)
    yield* until("the third run", () => runs.length === 3)
    expect(rest.map((caller) => caller.pollUnsafe())).toEqual([undefined, undefined, undefined])
    runs[2]!(Effect.void)
    yield* Fiber.joinAll(rest)
    expect(runs).toHaveLength(3)
  })
)
