/**
 * The laws of traces. Random histories drive the real flight recorders of a leader and two followers on a virtual clock:
 * requests of every shape, stalls, traffic that overwrites every ring, follower restarts, and reads at any time.
 */

import type { Trace } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { installRuntime, runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { NoResponse } from "@chronik-effect/server/admin/traces/OtherNodes.ts"
import { requestsOf } from "@chronik-effect/server/admin/traces/Search.ts"
import type { Sources } from "@chronik-effect/server/admin/traces/Sources.ts"
import { replicaWrite, tracesFrom } from "@chronik-effect/server/admin/traces/TraceMaker.ts"
import { PauseRing } from "@chronik-effect/server/observe/Pauses.ts"
import { type Recorded, Recorder } from "@chronik-effect/server/observe/Recorder.ts"
import { At } from "@chronik-effect/server/observe/Rows.ts"
import type { PastWait } from "@chronik-effect/server/observe/Waits.ts"
import { Effect } from "effect"
import * as fc from "fast-check"
import { afterAll, expect, it } from "vitest"

const [PRODUCE, FETCH, JOIN_GROUP] = [0, 1, 11]
const LOG = 7
const FOLLOWERS = [2, 3] as const
/** More than any ring holds. */
const FLOOD = 9_000
const EPSILON_MS = 1e-6

let now = 0
const realRuntime = installRuntime({ ...runtime, micros: () => now })
afterAll(() => installRuntime(realRuntime))

/** A duration in microseconds, of any order of magnitude. */
const micros = fc.oneof(fc.integer({ min: 1, max: 900 }), fc.integer({ min: 5_000, max: 2_000_000 }))
const sometimes = fc.oneof(fc.constant(0), fc.constant(0), micros)
const follower = fc.record({ before: micros, write: micros, sync: micros, after: micros })
const common = { unread: sometimes, released: sometimes, stall: sometimes }

const produce = fc.record({
  _tag: fc.constant("produce"),
  ...common,
  queued: sometimes,
  sync: micros,
  followers: fc.tuple(follower, follower),
  /** The number of followers that the response waits for. */
  quorum: fc.constantFrom(1, 2),
  floods: fc.boolean()
})
const other = fc.record({ _tag: fc.constantFrom("fetch", "join"), ...common, wait: sometimes, work: micros })
const step = fc.oneof(
  { arbitrary: produce, weight: 4 },
  { arbitrary: other, weight: 2 },
  { arbitrary: fc.record({ _tag: fc.constant("read"), order: fc.constantFrom("slowest", "last") }), weight: 2 },
  fc.record({ _tag: fc.constant("flood") }),
  fc.record({ _tag: fc.constantFrom("restart", "freeze"), node: fc.constantFrom(...FOLLOWERS) })
)
type ValueOf<A> = A extends fc.Arbitrary<infer T> ? T : never
type Produce = ValueOf<typeof produce>

/** What really happened to a follower's copy of a write. */
interface Truth {
  readonly waitedMs: number
  readonly syncMs: number
}

class TracedNodes {
  readonly stalls = new PauseRing()
  readonly leader = new Recorder(this.stalls)
  readonly followers = new Map<number, Recorder>(FOLLOWERS.map((node) => [node, new Recorder(new PauseRing())]))
  readonly frozen = new Set<number>()
  /** By end offset and node. */
  readonly truths = new Map<string, Truth>()
  #offset = 0
  #address = 0
  #requests = 0

  readonly sources: Sources = {
    node: 1,
    recorder: this.leader,
    partitionOf: () => undefined,
    isReplicated: () => true,
    isCurrent: () => false,
    leadersOf: () => [],
    hasRestarted: () => false,
    nowMs: () => now / 1_000 + Math.sin(now),
    // The cast narrows the generic result to the only call that the builder makes.
    callNode: ((node, call) =>
      !("writes" in call.payload) || this.frozen.has(node)
        ? Effect.fail(new NoResponse({ state: "silent", message: "frozen" }))
        : Effect.succeed(
            call.payload.writes.map((write) => replicaWrite(this.followers.get(node)!, write))
          )) as Sources["callNode"]
  }

  /** Starts at a whole minute, because the recorder keeps the slowest requests of each minute. */
  constructor() {
    now = 60_000_000
  }

  #request(apiKey: number, receivedAtMicros: number, stalledMicros: number, pastWaits?: ReadonlyArray<PastWait>) {
    if (stalledMicros > 0) this.stalls.add("event-loop", receivedAtMicros - stalledMicros, receivedAtMicros)
    const identity = { connection: { id: 1 }, clientId: "shop", correlationId: ++this.#requests }
    return { ...identity, apiKey, start: 0, end: 9, receivedAtMicros, stalledMicros, handling: { pastWaits } }
  }

  /** Adds a stall that starts within the request and outlasts it, and a wait that follows the response. */
  #afterResponse({ stall, released }: { readonly stall: number; readonly released: number }): void {
    const responded = now
    this.stalls.add("garbage-collection", responded - 1, responded + stall)
    now += Math.max(stall, released)
    const wait = { stage: "send", by: "client", text: "Waiting for the client" }
    if (released > 0) this.leader.released(this.leader.newestOf(1)!, wait, responded, now)
  }

  produce(given: Produce): void {
    const received = now + given.unread
    const appended = received + 10 + given.queued
    const [endOffset, address] = [++this.#offset, ++this.#address]
    const events: Array<readonly [atMicros: number, run: () => void]> = []
    const acknowledgments = FOLLOWERS.map((node, i) => {
      const { before, write, sync, after } = given.followers[i]!
      const [arrived, recorder] = [appended + before, this.followers.get(node)!]
      const acknowledged = arrived + write + sync + after
      this.truths.set(`${endOffset} ${node}`, { waitedMs: (acknowledged - appended) / 1_000, syncMs: sync / 1_000 })
      recorder.replicated(LOG, endOffset, 9, address, arrived)
      recorder.committed(address + 1, arrived + write, arrived + write + sync)
      events.push([acknowledged, () => this.leader.acknowledged(LOG, node, endOffset, now, endOffset - 1)])
      return acknowledged
    }).sort((a, b) => a - b)
    const durable = appended + 5 + given.sync
    const responded = Math.max(durable, acknowledgments[given.quorum - 1]!) + 3
    const mailbox = { stage: "mailbox", by: "partition", text: "Mailbox", fromMicros: received, toMicros: appended }
    const request = this.#request(PRODUCE, received, given.unread, given.queued > 0 ? [mailbox] : undefined)
    events.push(
      [durable, () => this.leader.committed(address + 1, appended + 5, durable)],
      [responded - 2, () => given.floods && this.#floodAcknowledgments()],
      [responded, () => this.leader.responded(request, now, 0, appended, 0, 0, now, 0, LOG, endOffset, address)]
    )
    for (const [atMicros, run] of events.sort((a, b) => a[0] - b[0])) {
      now = atMicros
      run()
    }
    this.#afterResponse(given)
  }

  other(given: ValueOf<typeof other>): void {
    const received = now + given.unread
    const [first, second] = [received + 5, received + 5 + given.wait]
    now = second + given.work
    const request = this.#request(given._tag === "fetch" ? FETCH : JOIN_GROUP, received, given.unread)
    if (given._tag === "fetch") this.leader.responded(request, now, 0, first, second, 0, 0, given.wait, -1, -1, -1)
    else this.leader.responded(request, now, 0, first, first + 1, now, 2, 0, -1, -1, -1)
    this.#afterResponse(given)
  }

  /** Overwrites the leader's acknowledgments with those of another partition. */
  #floodAcknowledgments(): void {
    for (let i = 0; i < FLOOD / 2; i++) this.leader.acknowledged(LOG + 1, 2, i, now, i - 1)
  }

  /** Overwrites every ring except that of the leader's requests, with later writes to the same log. */
  flood(): void {
    for (let i = 0; i < FLOOD; i++) {
      const [endOffset, address] = [++this.#offset, ++this.#address]
      now += 10
      this.leader.committed(address + 1, now - 5, now)
      for (const [node, recorder] of this.followers) {
        recorder.replicated(LOG, endOffset, 9, address, now - 3)
        recorder.committed(address + 1, now - 2, now - 1)
        this.leader.acknowledged(LOG, node, endOffset, now, i % 2 === 0 ? endOffset - 1 : -1)
      }
    }
    for (let i = 0; i < FLOOD / 8; i++) {
      this.stalls.add("event-loop", now, now + 5_000)
      now += 5_000
    }
  }

  /** Restarts a follower with an empty disk. It copies the newest writes again, and acknowledges them again. */
  restart(node: number): void {
    const recorder = new Recorder(new PauseRing())
    this.followers.set(node, recorder)
    this.frozen.delete(node)
    now += 1_000_000
    for (let offset = Math.max(1, this.#offset - 20); offset <= this.#offset; offset++) {
      recorder.replicated(LOG, offset, 9, 0, now)
    }
    recorder.committed(1, now + 1, now + 7_000)
    now += 8_000
    this.leader.acknowledged(LOG, node, this.#offset, now, -1)
  }

  read(order: "slowest" | "last"): ReadonlyArray<Trace> {
    return this.tracesOf(requestsOf(this.leader, { order }, now))
  }

  tracesOf(requests: ReadonlyArray<Recorded>): ReadonlyArray<Trace> {
    return Effect.runSync(tracesFrom(this.sources, requests))
  }
}

const lengthOf = ({ fromMs, toMs }: Trace["spans"][number]) => toMs - fromMs

const expectWithinRequest = ({ spans, durationMs, cause, latencyMs }: Trace): void => {
  expect(spans.filter(({ fromMs, toMs }) => fromMs < 0 || toMs <= fromMs || toMs > durationMs)).toEqual([])
  expect(Number(/([\d.]+) ms$/.exec(cause)![1])).toBeLessThanOrEqual(latencyMs!)
  const stages = spans.filter(({ kind }) => kind === "stage")
  expect([...stages.map(({ fromMs }) => fromMs), durationMs]).toEqual([0, ...stages.map(({ toMs }) => toMs)])
  const polledMs = stages.filter(({ name }) => name === "wait").reduce((sum, span) => sum + lengthOf(span), 0)
  expect(latencyMs).toBeCloseTo(durationMs - polledMs, 5)
}

/** A follower is left out or drawn for exactly as long as it took. Its fsync is either absent or true. */
const expectTrueFollowers = ({ spans, endOffset }: Trace, truths: TracedNodes["truths"]): void => {
  for (const [node, drawn] of Map.groupBy(
    spans.filter(({ kind }) => kind === "replica"),
    ({ node }) => node
  )) {
    const { waitedMs, syncMs } = truths.get(`${endOffset} ${node}`)!
    expect(drawn.reduce((sum, span) => sum + lengthOf(span), 0)).toBeCloseTo(waitedMs, 5)
    const work = drawn.filter(({ name }) => name === "write" || name === "sync")
    if (work.length === 0) continue
    expect(lengthOf(work.at(-1)!)).toBeCloseTo(syncMs, 5)
    expect(work.reduce((sum, span) => sum + lengthOf(span), EPSILON_MS)).toBeGreaterThan(waitedMs / 2)
  }
}

it("a trace never changes, lies within its request, is ranked by its latency, and draws followers truly", async () => {
  const law = fc.property(fc.array(step, { minLength: 4, maxLength: 16 }), (steps) => {
    const world = new TracedNodes()
    const seen = new Map<string, string>()
    const check = (order: "slowest" | "last") => {
      const traces = world.read(order)
      for (const trace of traces) {
        const text = JSON.stringify(trace)
        expect(text).toBe(seen.get(trace.id) ?? text)
        seen.set(trace.id, text)
        expectWithinRequest(trace)
        expectTrueFollowers(trace, world.truths)
      }
      expect(new Set(traces.map(({ id }) => id)).size).toBe(traces.length)
      const latencies = traces.map(({ latencyMs }) => latencyMs!)
      if (order === "slowest") expect(latencies).toEqual(latencies.toSorted((a, b) => b - a))
    }
    for (const one of steps) {
      if (one._tag === "produce") world.produce(one)
      else if (one._tag === "read") check(one.order)
      else if (one._tag === "flood") world.flood()
      else if ("wait" in one) world.other(one)
      else if (one._tag === "restart") world.restart(one.node)
      else world.frozen.add(one.node)
    }
    check("slowest")
    check("last")
  })
  await fc.assert(law, { numRuns: 150 })
})

const QUICK = { before: 100, write: 100, sync: 2_000, after: 100 }
const writeWith = (third: Produce["followers"][1], more: Partial<Produce> = {}): Produce => ({
  _tag: "produce",
  ...{ unread: 0, released: 0, stall: 0, queued: 0, sync: 1_000, quorum: 2, floods: false },
  followers: [QUICK, third],
  ...more
})

it("does not reuse the id of a trace after the node restarts", () => {
  const firstIdAfter = (startMicros: number) => {
    const world = new TracedNodes()
    now += startMicros
    world.produce(writeWith(QUICK))
    return world.read("last")[0]!.id
  }
  expect(firstIdAfter(1_000_000)).not.toBe(firstIdAfter(0))
})

it.each([
  ["Waiting for node 3, mostly for its process or the network: 1189.0 ms", { ...QUICK, before: 1_186_800 }],
  ["Waiting for fsync on node 3: 1189.0 ms", { ...QUICK, sync: 1_189_000.01 }]
])("a trace that is first read after every ring was overwritten still says: %s", (cause, third) => {
  const world = new TracedNodes()
  world.produce(writeWith(third))
  world.flood()
  expect(world.read("slowest")).toMatchObject([{ cause }])
})

it.each([
  [3, 0, "Waiting for the other followers, while node 3 was spare: 9.0 ms"],
  [3, 500, "Waiting for node 3, mostly for its process or the network: 11.5 ms"],
  [2, 0, "Waiting for node 3, mostly for its process or the network: 11.5 ms"]
])("if the leader holds back node %i's batches from %i µs on, the cause is: %s", (node, from, cause) => {
  const world = new TracedNodes()
  world.leader.heldBack(node, now + from, now + 9_050)
  const followers: Produce["followers"] = [
    { ...QUICK, sync: 50_000 },
    { ...QUICK, before: 9_350 }
  ]
  world.produce(writeWith(QUICK, { quorum: 1, followers }))
  expect(world.read("last")).toMatchObject([{ cause }])
})

it("keeps the stall that explains a slow request after the stalls were overwritten", () => {
  const world = new TracedNodes()
  world.produce(writeWith(QUICK, { unread: 300_000 }))
  world.flood()
  expect(world.read("slowest")).toMatchObject([{ cause: "Event loop stall on node 1: up to 300.0 ms" }])
})

it("marks the time as unexplained if the request's timings were overwritten before its first read", () => {
  const world = new TracedNodes()
  for (let i = 0; i < 8; i++) world.produce(writeWith(QUICK, { sync: 50_000 }))
  world.produce(writeWith(QUICK))
  world.flood()
  const [newest] = world.leader.last(1)
  expect(newest!.row[At.endOffset]).toBe(9)
  expect(world.tracesOf([newest!])[0]!.spans.map(({ name }) => name)).toEqual(["append", "unexplained"])
})

it("does not use the timing of a write that a restarted follower has repeated", () => {
  const world = new TracedNodes()
  world.produce(writeWith({ ...QUICK, before: 8_000 }))
  world.restart(3)
  expect(world.read("slowest")).toMatchObject([{ cause: "Waiting for node 3: 10.2 ms" }])
})
