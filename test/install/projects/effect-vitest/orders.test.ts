import { expect, it } from "@effect/vitest"
import { TestBroker } from "chronik-effect/testing/effect"
import { Effect } from "effect"

it.effect("has a broker of its own", () =>
  Effect.gen(function* () {
    const broker = yield* TestBroker
    yield* broker.produce("orders", { value: "book" })
    expect(yield* broker.topic("orders").waitForRecords(1)).toMatchObject([{ value: "book" }])
  }).pipe(Effect.provide(TestBroker.layer()))
)

it.layer(TestBroker.layer({ topics: ["orders"] }))("with a shared broker", (it) => {
  it.effect("a wait fails with a typed error", () =>
    Effect.gen(function* () {
      const broker = yield* TestBroker
      const error = yield* Effect.flip(broker.topic("orders").waitForRecords(1, { timeout: "10 ms" }))
      expect(error._tag).toBe("WaitTimedOut")
    })
  )
})
