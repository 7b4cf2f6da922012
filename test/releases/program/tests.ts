/** The service's tests, on fakes and on both APIs of the test kit. */
import { expect, it } from "@effect/vitest"
import { connectQueue } from "chronik-effect/queue"
import { JobQueue } from "chronik-effect/queue/effect"
import { startBroker } from "chronik-effect/testing"
import { TestBroker } from "chronik-effect/testing/effect"
import { Duration, Effect, Layer } from "effect"
import { recording, reportsInto, unavailable } from "./fakes.js"
import { notify, post, prepare, Shipping } from "./service.js"

export const TestApp = Shipping.pipe(
  Layer.provideMerge(JobQueue.layer()),
  Layer.provide(reportsInto([])),
  Layer.provideMerge(TestBroker.layer({ waitTimeout: Duration.infinity }))
)

it.effect("sends to a fake", () => Effect.provide(post(1), recording([])))
it.effect("asks for its topic", () => Effect.provide(Effect.exit(prepare), unavailable([])))

it.effect("keeps a heavy parcel as a dead letter", () =>
  Effect.gen(function* () {
    expect((yield* post(40_000))?.id?.length).toBeGreaterThan(0)
    expect(yield* (yield* TestBroker).topic("dlq.parcels").waitForRecords(1)).toHaveLength(1)
  }).pipe(Effect.provide(TestApp))
)

it("stops waiting when the test ends", async ({ signal }) => {
  const broker = await startBroker()
  const queue = await connectQueue({ brokers: broker.brokers, signal })
  const { topic } = await notify(queue, "alice")
  expect(await broker.topic(topic).waitForRecords(1, { signal })).toHaveLength(1)
  await queue.close()
  await broker.close()
})
