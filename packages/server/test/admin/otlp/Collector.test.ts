import { Clock, Effect, Fiber, Logger } from "effect"
import { HttpBody, HttpClient, HttpClientResponse } from "effect/http"
import { TestClock } from "effect/testing"
import { expect, it } from "vitest"
import { makeCollector } from "../../../src/admin/otlp/Collector.ts"
import { FiberRegistry } from "../../../src/observe/Fibers.ts"

const TARGET = {
  url: "http://collector/v1/traces",
  headers: { authorization: "Bearer secret-token" },
  protocol: "http/json",
  gzip: false,
  timeoutMs: 1e9,
  periodMs: 5_000
} as const

/** Sends `exports` requests of 7 spans in virtual time to a collector that gives these responses. */
async function exchange(
  exports: number,
  responses: ReadonlyArray<Response>,
  seen: Array<string> = [],
  url: string = TARGET.url
) {
  const [requestsAtMs, log]: [Array<number>, Array<string>] = [[], []]
  const client = HttpClient.make((request) =>
    Effect.map(Clock.currentTimeMillis, (nowMs) => {
      seen.push(`${request.method} ${request.url} ${request.headers.authorization}`)
      return HttpClientResponse.fromWeb(request, responses[requestsAtMs.push(nowMs) - 1]!)
    })
  )
  const sent = await Effect.gen(function* () {
    const { send } = yield* makeCollector({ ...TARGET, url }, "spans")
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
  const { sent, requestsAtMs, log } = await exchange(1, responses)
  const [first, second, third] = requestsAtMs.slice(1).map((atMs, i) => atMs - requestsAtMs[i]!)
  expect([sent, log]).toEqual([[true], []])
  // The jitter is up to a fifth of a pause.
  expect(Math.abs(first! - 1_000)).toBeLessThanOrEqual(200)
  expect(Math.abs(second! - 2_000)).toBeLessThanOrEqual(400)
  expect(third).toBeCloseTo(30_000)
  expect((await exchange(1, Array(4).fill(status(429)))).sent).toEqual([false])
})

it("does not retry other failures, and logs each new reason and how much was dropped", async () => {
  const { sent, log } = await exchange(4, [status(500), status(500), status(401), status(200)])
  expect(sent).toEqual([false, false, false, true])
  expect(log).toEqual(["status 500", "status 401", "21 were dropped"].map((text) => expect.stringContaining(text)))
})

it.each([
  [400, "application/json", '{"code":3,"message":"too old"}', 'HTTP status 400: "too old"'],
  [400, "application/x-protobuf", Uint8Array.of(0x08, 3, 0x12, 3, 0x6f, 0x6c, 0x64), 'HTTP status 400: "old"'],
  [400, "application/x-protobuf", Uint8Array.of(0x0f, 0xff), "HTTP status 400"],
  [500, "text/plain", "empty\ndata points\n", 'HTTP status 500: "empty\\ndata points"'],
  [401, "text/plain", "secret-token is unknown", 'HTTP status 401: "[hidden] is unknown"'],
  [200, "text/html", "\n<!doctype html>", "the response is a web page"]
])("logs why status %i in %s is no delivery", async (status, type, body, reason) => {
  const { sent, log } = await exchange(1, [new Response(body, { status, headers: { "content-type": type } })])
  expect([sent, log]).toEqual([[false], [expect.stringContaining(reason)]])
})

it("follows only the redirects that repeat the request, and keeps its credential from other hosts", async () => {
  const seen: Array<string> = []
  const moves = [status(307, { location: "/moved" }), status(308, { location: "http://other/" }), status(200)]
  const { sent, log } = await exchange(2, [...moves, status(302, { location: "/login?state=1" })], seen)
  expect([sent, log]).toEqual([[true, false], [expect.stringContaining('302: "redirect to /login"')]])
  expect(seen.slice(1, 3)).toEqual(["POST http://collector/moved Bearer secret-token", "POST http://other/ undefined"])
})

it("gives up on a loop of redirects", async () => {
  const { sent, requestsAtMs } = await exchange(1, Array(30).fill(status(307, { location: "/again" })))
  expect([sent, requestsAtMs.length]).toEqual([[false], 21])
})

it("keeps a key in the URL out of the log", async () => {
  const rejection = new Response("key-in-query is unknown", { status: 401 })
  const { log } = await exchange(2, [rejection, status(200)], [], `${TARGET.url}?key=key-in-query`)
  expect(log).toEqual([expect.stringContaining('"[hidden] is unknown"'), expect.stringContaining("v1/traces accepts")])
})

it("counts the items of a partial success as lost, and not as a recovery", async () => {
  const partial = Response.json({ partialSuccess: { rejectedSpans: 5, errorMessage: "old" } })
  const { log } = await exchange(3, [status(500), partial, status(200)])
  expect(log).toEqual(["status 500", "rejected 5", "12 were dropped"].map((text) => expect.stringContaining(text)))
})

it.each([
  ["application/json", JSON.stringify({ partialSuccess: { rejectedSpans: "300", errorMessage: "old" } })],
  ["application/x-protobuf", Uint8Array.of(0x0a, 8, 0x08, 0xac, 0x02, 0x12, 3, 0x6f, 0x6c, 0x64)],
  // The response is truncated within the message.
  ["application/x-protobuf", Uint8Array.of(0x0a, 99, 0x08, 0xac, 0x02, 0x12, 94, 0x6f, 0x6c, 0x64)]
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
