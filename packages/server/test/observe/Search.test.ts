/** Which requests a node keeps, how a search ranks them, and what the search says that it cannot see. */
import { gapsBefore } from "@chronik-effect/core/admin/TraceTime.ts"
import { installRuntime, runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { gapsOf, requestsOf, type Search } from "@chronik-effect/server/admin/traces/Search.ts"
import { PauseRing } from "@chronik-effect/server/observe/Pauses.ts"
import { Recorder } from "@chronik-effect/server/observe/Recorder.ts"
import { At, latencyMicros } from "@chronik-effect/server/observe/Rows.ts"
import * as fc from "fast-check"
import { afterAll, beforeEach, expect, it } from "vitest"

const [SECOND, MINUTE] = [1_000_000, 60_000_000]
const [METADATA, JOIN_GROUP, SHARE_FETCH] = [3, 11, 78]

let now = 0
let recorder: Recorder
const realRuntime = installRuntime({ ...runtime, micros: () => now })
afterAll(() => installRuntime(realRuntime))
const start = (): void => {
  now = 100 * MINUTE
  recorder = new Recorder(new PauseRing())
  now += 20 * SECOND
}
beforeEach(start)

interface More {
  readonly apiKey?: number
  readonly waited?: number
  readonly errorCode?: number
  readonly answerCode?: number
}

function record(clientId: string, topic: string | null, micros: number, more: More = {}): void {
  const { apiKey = 0, waited = 0, errorCode = 0, answerCode = 0 } = more
  now += 10
  const request = { connection: { id: 1 }, apiKey, correlationId: 0, clientId, topic, answerCode, start: 0, end: 9 }
  const times = { receivedAtMicros: now - micros, stalledMicros: 0 }
  recorder.responded({ ...request, ...times }, now, errorCode, 0, 0, 0, 0, waited, -1, -1, -1)
}

const wrapRing = (): void => {
  for (let i = 0; i < 2_100; i++) record("filler", null, 1, { apiKey: 18 })
}
const found = (search: Search) => requestsOf(recorder, search, now)
const clients = (search: Search) => found(search).map(({ clientId }) => clientId)
const gaps = (search: Search, hasRestarted = false) =>
  gapsOf(recorder, search, { node: 1, nowMicros: now, nowMs: now / 1_000, hasRestarted })
const problems = (search: Search, hasRestarted = false) => gaps(search, hasRestarted).map(({ problem }) => problem)

const CROWDS: ReadonlyArray<readonly [string, (i: number) => readonly [clientId: string, topic: string]]> = [
  ["one client", () => ["tracker", "clicks"]],
  ["one client with many topics", (i) => ["tracker", `clicks-${i}`]],
  ["many clients of one topic", (i) => [`tracker-${i}`, "clicks"]],
  ["another client of the same topic", () => ["tracker", "orders"]],
  ["the same client id with another topic", () => ["shop", "clicks"]]
]

it.each(CROWDS)("keeps a slow request and a failure beside %s", (_, crowd) => {
  const flood = () => {
    for (let i = 0; i < 500; i++) record(...crowd(i), 3 * SECOND + i, { errorCode: 3 })
  }
  flood()
  record("shop", "orders", 1.5 * SECOND, { errorCode: 7 })
  flood()
  wrapRing()
  for (const order of ["slowest", "failed"] as const) {
    const own = found({ order, clientId: "shop", topic: "orders" })
    expect(own.map(({ row }) => latencyMicros(row))).toEqual([1.5 * SECOND])
  }
  expect(recorder.kept("slow", 0).length).toBeLessThanOrEqual(24)
})

it("always keeps the eight slowest, and reports a gap that covers every request that it lacks", () => {
  const request = fc.tuple(fc.nat(30), fc.nat(5), fc.integer({ min: 1, max: 20_000 }), fc.boolean())
  const law = fc.property(fc.array(request, { maxLength: 120, size: "max" }), (requests) => {
    start()
    for (const [client, topic, micros, fails] of requests)
      record(`c${client}`, `t${topic}`, micros, { errorCode: fails ? 3 : 0 })
    wrapRing()
    const kept = found({ key: 0 })
    const slowest = requests.map(([, , micros]) => micros).sort((a, b) => b - a)
    expect(kept.slice(0, 8).map(({ row }) => latencyMicros(row))).toEqual(slowest.slice(0, 8))
    const lost = requests.filter((_, i) => !kept.some(({ row }) => row[At.sequence] === i))
    for (const [, , micros] of lost) expect(gaps({ key: 0 })[0]!.latencyMsMax).toBeGreaterThanOrEqual(micros / 1_000)
    const lacksFailures = found({ order: "failed" }).length < requests.filter(([, , , fails]) => fails).length
    if (lacksFailures) expect(gaps({ order: "failed" })).toMatchObject([{ reason: "dropped" }])
  })
  fc.assert(law, { numRuns: 60 })
})

it("reports a gap for a request that it had kept until slower ones replaced it", () => {
  for (let i = 1; i <= 9; i++) record("tracker", "clicks", i * SECOND)
  wrapRing()
  expect(found({ key: 0 })).toHaveLength(8)
  expect(gaps({ key: 0, slowerThanMs: 500 })).toMatchObject([{ latencyMsMax: 1_000 }])
})

it("says for each order what it no longer keeps, unless that cannot change the result", () => {
  for (let i = 0; i < 20; i++) record("tracker", "clicks", 3 * SECOND, { errorCode: 3 })
  expect(gaps({})).toEqual([])
  wrapRing()
  expect([{}, { order: "failed" } as const, { order: "last" } as const].flatMap((one) => problems(one))).toEqual([
    "Node 1 no longer keeps all requests of up to 3.00 s from before 01:40:20 UTC.",
    "Node 1 no longer keeps all failed requests from before 01:40:20 UTC.",
    "Node 1 no longer keeps the requests from before 01:40:20 UTC."
  ])
  expect(gaps({ slowerThanMs: 3_001 })).toEqual([])
  expect(gaps({ sinceMs: 1 })).toEqual([])
  const last = (latencyMs: number) => ({ api: "Produce", atMs: 0, durationMs: latencyMs, latencyMs, spans: [] })
  expect([2_999, 3_000].map((ms) => gapsBefore(gaps({}), last(ms), {}).length)).toEqual([1, 0])
  now += 120 * MINUTE
  expect(gaps({})).toEqual([])
  expect(gaps({ sinceMs: 4 * 3_600_000 })).toMatchObject([{ reason: "expired" }])
})

it("says that a restart has cleared the traces, if the search reaches back to it", () => {
  expect(problems({}, true)).toEqual(["Node 1 no longer has the requests from before 01:40:00 UTC, when it restarted."])
  expect(gaps({ order: "last" }, true)).toMatchObject([{ reason: "restarted" }])
  expect(gaps({ sinceMs: 10_000 }, true)).toEqual([])
})

it("ranks no intended wait as latency, and finds a long rebalance by its API", () => {
  record("worker", "emails", SECOND, { apiKey: SHARE_FETCH, waited: SECOND - 200 })
  record("patient", null, 3 * SECOND, { apiKey: JOIN_GROUP, waited: 3 * SECOND - 100 })
  record("shop", "orders", 2_000)
  expect(clients({})).toEqual(["shop", "worker", "patient"])
  for (let i = 0; i < 50; i++) record("quick", null, 500, { apiKey: JOIN_GROUP })
  wrapRing()
  expect(clients({ api: "joingroup", key: JOIN_GROUP, slowerThanMs: 1_000 })).toEqual(["patient"])
})

it("lists an answer among the failures only for its client or topic", () => {
  record("billing", "ordres", 100, { apiKey: METADATA, answerCode: 3 })
  wrapRing()
  const searches = [{}, { clientId: "billing" }, { topic: "ordres" }]
  expect(searches.map((one) => clients({ order: "failed", ...one }))).toEqual([[], ["billing"], ["billing"]])
})
