/** Whom a trace names as the client that its request waited behind, on the recorders of three nodes and a virtual clock. */
import type { Trace } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { installRuntime, runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { NoResponse } from "@chronik-effect/server/admin/traces/OtherNodes.ts"
import { requestsOf } from "@chronik-effect/server/admin/traces/Search.ts"
import type { Sources } from "@chronik-effect/server/admin/traces/Sources.ts"
import { tracesFrom } from "@chronik-effect/server/admin/traces/TraceMaker.ts"
import { PauseRing } from "@chronik-effect/server/observe/Pauses.ts"
import { Recorder } from "@chronik-effect/server/observe/Recorder.ts"
import { Effect } from "effect"
import { afterAll, beforeEach, expect, it } from "vitest"

const [MS, MIB] = [1_000, 1 << 20]
/** The traced request waits for one second from this time on. */
const START = 6_000_000 * MS

let now = 0
let stalls: PauseRing
let nodes: ReadonlyArray<Recorder>
let events: Array<readonly [atMs: number, run: () => void]>
const realRuntime = installRuntime({ ...runtime, micros: () => now })
afterAll(() => installRuntime(realRuntime))
beforeEach(() => {
  stalls = new PauseRing()
  nodes = [new Recorder(stalls), new Recorder(new PauseRing()), new Recorder(new PauseRing())]
  events = []
})

const at = (ms: number): number => START + ms * MS
const every = (stepMs: number, fromMs: number, toMs: number): ReadonlyArray<number> =>
  Array.from({ length: Math.floor((toMs - fromMs) / stepMs) }, (_, i) => fromMs + (i + 1) * stepMs)

interface Load {
  readonly clientId?: string
  readonly topic?: string
  readonly node?: number
  readonly stored?: number
  readonly readBytes?: number
  readonly tookMs?: number
}

/** Adds a request that ends at each of the times. */
function load(times: ReadonlyArray<number>, given: Load): void {
  const { clientId = "importer", topic = "bulk", node = 1, stored = 0, readBytes = 0, tookMs = 1 } = given
  const request = { connection: { id: 2 }, apiKey: stored > 0 ? 0 : 1, correlationId: 0, clientId, topic, readBytes }
  for (const ms of times) {
    const whole = { ...request, start: 0, end: stored, receivedAtMicros: at(ms - tookMs), stalledMicros: 0 }
    events.push([ms, () => nodes[node - 1]!.responded(whole, now, 0, 0, 0, 0, 0, 0, 9, -1, stored > 0 ? 1e9 : -1)])
  }
}

/** Node 2 stores a batch of the topic `bulk` as a follower at each of the times. */
function copy(times: ReadonlyArray<number>, bytes: number): void {
  for (const [i, ms] of times.entries()) {
    events.push([ms, () => nodes[1]!.replicated(9, i, bytes, i, now - 20 * MS, "bulk")])
    events.push([ms, () => nodes[1]!.committed(i + 1, now, now)])
  }
}

/** Returns the trace of a write of `shop`, which is first read after 50 minutes of other work. */
function traceAfterWaitFor(what: "process" | "disk" | "follower", silent?: number): Trace {
  const leader = nodes[0]!
  const appended = at(what === "process" ? 999 : 1)
  const request = { connection: { id: 1 }, apiKey: 0, correlationId: 0, clientId: "shop", topic: "orders", start: 0 }
  const whole = { ...request, end: 99, receivedAtMicros: START, stalledMicros: 0 }
  events.push([
    1_000,
    () => {
      leader.committed(1, appended, what === "disk" ? now : appended + 10)
      if (what === "follower") leader.acknowledged(7, 2, 1, now, 0)
      leader.responded(whole, now, 0, appended, 0, 0, now, 0, 7, 1, 0)
    }
  ])
  for (const node of [1, 2, 3]) load(every(1_000, 5_000, 3_000_000), { node, clientId: "later", readBytes: 9 * MIB })
  for (const [ms, run] of events.sort((a, b) => a[0] - b[0])) {
    now = at(ms)
    run()
  }
  const sources: Sources = {
    node: 1,
    recorder: leader,
    partitionOf: () => undefined,
    isReplicated: () => true,
    isCurrent: () => true,
    leadersOf: () => [3],
    hasRestarted: () => false,
    nowMs: () => now / MS,
    callNode: ((node, { payload }) =>
      "intervals" in payload && node !== silent
        ? Effect.succeed(
            payload.intervals.map((one) =>
              nodes[node - 1]!.work.between(now - one.fromAgeMs * MS, now - one.toAgeMs * MS)
            )
          )
        : Effect.fail(new NoResponse({ state: "silent", message: "frozen" }))) as Sources["callNode"]
  }
  return Effect.runSync(tracesFrom(sources, requestsOf(leader, { clientId: "shop", topic: "orders" }, now)))[0]!
}

const BATCHES = [300, 600, 900]
const LARGE = { stored: 14 * MIB, tookMs: 290 }

it.each([
  ["disk", "stored 42MiB for client importer", BATCHES, LARGE],
  ["disk", "stored 42MiB for client shop", BATCHES, { ...LARGE, clientId: "shop" }],
  ["process", "served 9999 requests for client importer", every(0.1, 0, 1_000), { stored: 100 }],
  ["process", "read 99MiB for client importer", every(10, 0, 1_000), { readBytes: MIB }]
] as const)("after a wait for the %s, it says that the node %s", (what, did, times, given) => {
  load(times, given)
  expect(traceAfterWaitFor(what).cause).toMatch(new RegExp(` ms\\. Meanwhile, node 1 ${did} \\(topic bulk\\)$`))
})

it("names a client whose large batches stall the event loop", () => {
  for (const ms of [10, 510]) stalls.add("event-loop", at(ms), at(ms + 450))
  load([480, 980], { ...LARGE, tookMs: 470 })
  expect(traceAfterWaitFor("process").behind).toMatchObject({ clientId: "importer" })
})

it.each([
  [undefined, "importer", "for client importer (topic bulk)"],
  [3, null, "of topic bulk, as a follower"]
])("asks the leader for whom a follower has worked (silent: %s)", (silent, clientId, whom) => {
  load(BATCHES, { ...LARGE, node: 3 })
  copy(BATCHES, LARGE.stored)
  expect(traceAfterWaitFor("follower", silent)).toMatchObject({
    cause: `Waiting for node 2: 999.0 ms. Meanwhile, node 2 stored 42MiB ${whom}`,
    behind: { node: 2, clientId, topic: "bulk", storedBytes: 42 * MIB }
  })
})

it.each([
  ["a light load", "process", () => load(every(10, 0, 1_000), { stored: 1_000 })],
  ["an even load", "disk", () => ["a", "b"].map((clientId) => load(BATCHES, { ...LARGE, clientId }))],
  ["many clients", "process", () => every(1, 0, 40).map((i) => load(every(5, 0, 1_000), { clientId: `c${i}` }))],
  ["its own batches", "disk", () => load(BATCHES, { ...LARGE, clientId: "shop", topic: "orders" })],
  ["work before and after the wait", "disk", () => load([-10, 1_400], LARGE)],
  ["a reader while the disk stalls", "disk", () => load(every(10, 0, 1_000), { readBytes: MIB })],
  ["writes that the same disk stall delayed", "disk", () => load(every(0.1, 997, 1_000), { stored: MIB, tookMs: 990 })],
  ["the backlog of a follower that was frozen", "follower", () => copy(every(3, 900, 1_000), MIB)],
  ["a client of the leader while a follower is slow", "follower", () => load(BATCHES, LARGE)],
  [
    "large batches that were in flight while the node was frozen",
    "process",
    () => [stalls.add("event-loop", at(1), at(980)), load([990, 995], { ...LARGE, tookMs: 1_000 })]
  ]
] as const)("names nobody for %s", (_, what, arrange) => {
  arrange()
  const { behind, cause } = traceAfterWaitFor(what)
  expect({ behind, cause }).toEqual({ behind: undefined, cause: expect.stringMatching(/: 9\d\d\.\d ms$/) })
})
