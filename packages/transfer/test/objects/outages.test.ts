import { Clock, Effect, Fiber, Result } from "effect"
import { TestClock } from "effect/testing"
import { expect, it } from "vitest"
import type { ObjectStore, StoreError } from "../../src/objects/ObjectStore.ts"
import { outlastOutages } from "../../src/objects/Outages.ts"
import { MemoryStore, storeFailure } from "./MemoryStore.ts"

const MINUTE_MS = 60_000

interface Outage {
  readonly reason?: StoreError["reason"]
  readonly minutes: number
  readonly before?: (store: ObjectStore) => Effect.Effect<unknown, StoreError>
  readonly hasResponded?: boolean
}

/** Sends one request of each kind during an outage, in virtual time. */
const during = ({ reason = "unavailable", minutes, before, hasResponded = false }: Outage) =>
  Effect.gen(function* () {
    const memory = new MemoryStore()
    const messages: Array<string> = []
    const onWait = (message: string) => Effect.sync(() => void messages.push(message))
    const store = outlastOutages(memory, { onWait, hasResponded })
    memory.objects.set("a", Uint8Array.of(1))
    if (before !== undefined) yield* Effect.result(before(store))
    memory.fault = (_, perform) =>
      Effect.flatMap(Clock.currentTimeMillis, (nowMs) => (nowMs < minutes * MINUTE_MS ? storeFailure(reason) : perform))
    const requests = [store.get("a"), store.list(""), store.put("b", []), store.remove(["c"])]
    const job = Effect.all([Effect.result(Effect.all(requests, { concurrency: 4 })), Clock.currentTimeMillis])
    const fiber = yield* Effect.forkChild(job)
    yield* TestClock.adjust(20 * MINUTE_MS)
    const [result, endMs] = yield* Fiber.join(fiber)
    const failure = Result.isFailure(result) ? result.failure : undefined
    return { failure, minutes: Math.floor(endMs / MINUTE_MS), messages }
  }).pipe(Effect.provide(TestClock.layer()), Effect.runPromise)

it.each<[string, Omit<Outage, "minutes">]>([
  ["a listing", { before: (store) => store.list("") }],
  ["a missing object", { before: (store) => store.get("absent") }],
  ["an earlier step", { hasResponded: true }]
])("outlasts an outage after %s, and says so twice a minute", async (_, outage) => {
  const { failure, minutes, messages } = await during({ ...outage, minutes: 9 })
  expect({ failure, minutes, count: messages.length }).toEqual({ failure: undefined, minutes: 9, count: 18 })
  expect(messages[0]).toMatch(/^Waiting for the store, for up to 10 minutes in all\. The test made/)
})

it("gives up after ten minutes", async () => {
  expect(await during({ minutes: 15, hasResponded: true })).toMatchObject({
    failure: { reason: "unavailable", message: expect.stringContaining("was unavailable for 10 minutes") },
    minutes: 10
  })
})

it.each<[string, Outage]>([
  ["has never responded", { minutes: 1, reason: "unavailable" }],
  ["rejects a request", { minutes: 1, reason: "rejected", hasResponded: true }]
])("fails at once if the store %s", async (_, outage) => {
  const failure = { reason: outage.reason, message: expect.stringMatching(/^The test made/) }
  expect(await during(outage)).toMatchObject({ failure, minutes: 0, messages: [] })
})

it("passes on the range of a read and the start of a listing", async () => {
  const memory = new MemoryStore()
  for (const key of ["a", "b"]) memory.objects.set(key, Uint8Array.of(1, 2, 3))
  const store = outlastOutages(memory, { onWait: () => Effect.void })
  const found = await Effect.runPromise(Effect.all([store.get("a", { position: 1, bytes: 1 }), store.list("", "a")]))
  expect(found).toEqual([Uint8Array.of(2), { objects: [{ key: "b", bytes: 3 }], hasMore: false }])
})
