import { Clock, Effect, Fiber, Logger } from "effect"
import { HttpBody, HttpClient, HttpClientResponse } from "effect/http"
import { TestClock } from "effect/testing"
import { expect, it } from "vitest"
import { makeCollector } from "../../../src/admin/otlp/Collector.ts"
import { FiberRegistry } from "../../../src/observe/Fibers.ts"

const TARGET = {
  url: "http://collector/v1/traces",
  headers: {},
  protocol: "http/json",
  gzip: false,
  timeoutMs: 1e9,
  periodMs: 5_000
} as const

/** Sends `exports` requests of 7 spans in virtual time to a collector that gives these responses. */
async function exchange(exports: number, responses: ReadonlyArray<Response>) {
  const [requestsAtMs, log]: [Array<number>, Array<string>] = [[], []]
  const client = HttpClient.make((request) =>
    Effect.map(Clock.currentTimeMillis, (nowMs) =>
      HttpClientResponse.fromWeb(request, responses[requestsAtMs.push(nowMs) - 1]!)
    )
  )
  const sent = await Effect.gen(function* () {
    const { send } = yield* makeCollector(TARGET, "spans")
    const sending = yield* Effect.forkChild(Effect.replicateEffect(send(HttpBody.text("{}"), 7), exports))
    yield* TestClock.adjust(3_600_000)
    return yield* Fiber.join(sending)
  }).pipe(
    Effect.provideService(HttpClient.HttpClient, client),
    Effect.provide([TestClock.layer(), Logger.layer([Logger.make(({ message }) => log.push(String(message)))])]),
    Effect.runPromise
  )
  return { sent, requestsAtMs, log }
}

const status = (code: number, headers: Record<string, string> = {}) => new Response(null, { status: code, headers })

it("retries 429, 502, 503 and 504 with a growing pause, or after Retry-After", async () => {
  const responses = [status(502), status(504), status(503, { "retry-after": "30" }), status(200)]
  expect(await exchange(1, responses)).toEqual({ sent: [true], requestsAtMs: [0, 1_000, 3_000, 33_000], log: [] })
  expect((await exchange(1, Array(4).fill(status(429)))).sent).toEqual([false])
})

it("does not retry other failures, and logs how much was dropped", async () => {
  const { sent, log } = await exchange(3, [status(500), status(401), status(200)])
  expect(sent).toEqual([false, false, true])
  expect(log).toEqual([expect.stringContaining("HTTP status 500"), expect.stringContaining("14 were dropped")])
})

it.each([
  ["application/json", JSON.stringify({ partialSuccess: { rejectedSpans: "300", errorMessage: "old" } })],
  ["application/x-protobuf", Uint8Array.of(0x0a, 8, 0x08, 0xac, 0x02, 0x12, 3, 0x6f, 0x6c, 0x64)]
])("logs a partial success in %s", async (type, body) => {
  const { sent, log } = await exchange(1, [new Response(body, { headers: { "content-type": type } })])
  expect([sent, log]).toEqual([[true], ['The collector at http://collector/v1/traces rejected 300 spans: "old".']])
})

it("a fiber that waits for the collector names it", async () => {
  const entry = new FiberRegistry().start({ name: "otlp" }, undefined)
  const sending = Effect.withFiber((fiber) => {
    entry.onStart(fiber)
    entry.onBlock(fiber, undefined)
    return Effect.flatMap(makeCollector(TARGET, "spans"), ({ send }) => send(HttpBody.text("{}"), 1))
  }).pipe(
    Effect.provideService(
      HttpClient.HttpClient,
      HttpClient.make(() => Effect.never)
    ),
    Effect.runFork
  )
  await expect.poll(() => entry.view(0).waitsFor).toBe("the collector at http://collector")
  await Effect.runPromise(Fiber.interrupt(sending))
  expect(entry.view(0).waitsFor).toBe("a timer or I/O")
})
