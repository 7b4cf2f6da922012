import { assembleWay, type StoredRecord, type WaySources } from "@chronik-effect/core/admin/Way.ts"
import type { GroupFacts, LogFacts, Served } from "@chronik-effect/core/admin/WayFacts.ts"
import type { Way, WayWait } from "@chronik-effect/core/admin/WayRpcs.ts"
import { traceIdIn, wayView } from "@chronik-effect/core/admin/WayText.ts"
import { describe, expect, it } from "vitest"

const NOW = 60_000
const at = (earliestMs: number, latestMs = earliestMs) => ({ earliestMs, latestMs })
const SHOP = { clientId: "shop", host: "10.0.0.7" }
const RECORD: StoredRecord = {
  timestampMs: 1_000,
  isLogAppendTime: false,
  isMarker: false,
  leaderEpoch: 3,
  transactionalProducer: -1,
  traceparent: null
}
const LEADER = {
  ...{ startOffset: 0, stableOffset: 100, highWatermark: 100, endOffset: 100, replicas: 3, leaderEpoch: 3 },
  ...{ lacking: [], abortedProducers: [], isFromEarlierRun: false, durableByMs: 5_000 }
}
const FORGOTTEN = { stored: [], durable: null, fetches: [] }
const served = (atMs: number, more: Partial<Served> = {}): Served => ({
  ...{ ...at(atMs), ...SHOP, shareGroup: null, from: 26, earlierMs: null },
  ...more
})
/** Offset 26 is created at 1,000, stored at 4,000, durable at 4,010, fetched at 4,020 and committed at 4,030. */
const log = (more: Partial<LogFacts> = {}): LogFacts => ({
  ...{ node: 1, nowMs: NOW, stored: [{ ...at(4_000), leaderEpoch: 3, heldMs: 0 }], throttled: null },
  ...{ durable: { ...at(4_010), by: 2 }, stable: null, fetches: [served(4_020)], acknowledgments: [] },
  ...{ throttledReaders: [], hasMoreFetches: false, fetchesSinceMs: 0, leader: LEADER },
  ...more
})
const group = (more: Partial<GroupFacts> = {}): GroupFacts => ({
  ...{ group: "payments", node: 1, nowMs: NOW, shareGroup: null, isDone: true, earlierMs: null, offsetThen: 26 },
  ...{ commit: { ...at(4_030), isFirst: false }, clients: [SHOP], periods: [], sinceMs: 0, movedMs: 4_030 },
  ...more
})
const committedAt = (ms: number) => ({ commit: { ...at(ms), isFirst: false } })
const PENDING = { isDone: false, commit: null }
const way = (more: Partial<WaySources> = {}) =>
  assembleWay({
    ...{ topic: "orders", partition: 1, offset: 26, record: RECORD, logs: [log()], silentNodes: [], gaps: [] },
    ...{ transaction: undefined, groups: [group()], isVisible: () => true },
    ...more
  })
const viewOf = (found: Way) => wayView(found, String)
const causes = (waits: ReadonlyArray<WayWait>) =>
  waits.filter(({ durationMs }) => durationMs !== 0).map(({ cause, durationMs }) => `${cause} ${durationMs}`)
const times = (more: Partial<WaySources>) => viewOf(way(more)).rows.map(({ time }) => time)
const groupCauses = (logFacts: Partial<LogFacts>, groupFacts: Partial<GroupFacts>) =>
  causes(way({ logs: [log(logFacts)], groups: [group(groupFacts)] }).groups[0]!.waits)

describe("until a record is readable", () => {
  it("names the longest wait first, and the client's clock", () => {
    const view = viewOf(way())
    expect(view.waits[0]).toMatch(/^Waited 3.00 s for the producer/)
    expect(view.waits).toContain("Waited 10.0 ms for a replica: node 2 completed the quorum.")
    expect(view.rows[0]).toMatchObject({ step: "created", note: expect.stringContaining("producer's clock") })
    expect(times({})).toEqual(["+0.00 ms", "+3.00 s", "+3.01 s", "+3.01 s", "+3.02 s", "+3.03 s"])
  })

  it("does not blame the producer for a stalled leader or a quota", () => {
    const stored = [{ ...at(4_000), leaderEpoch: 3, heldMs: 9_000 }]
    expect(causes(way({ logs: [log({ stored })] }).waits)).toEqual(["leader 3000", "replica 10"])
    const throttled = { fromMs: 500, toMs: 3_900 }
    expect(causes(way({ logs: [log({ throttled })] }).waits)).toEqual(["producer 100", "quota 2900", "replica 10"])
  })

  it.each([
    ["is in the future", { timestampMs: 9e15 }, "later than the leader's"],
    ["is the append time", { isLogAppendTime: true }, "LogAppendTime"],
    ["is missing", { timestampMs: -1 }, "no timestamp"]
  ])("has no wait for the producer if the timestamp %s", (_, record, note) => {
    const found = way({ record: { ...RECORD, ...record } })
    expect([causes(found.waits), found.created.note]).toEqual([["replica 10"], expect.stringContaining(note)])
    expect(viewOf(found).origin).toMatch(/^Times count from/)
  })

  it("names the replicas that an uncommitted record lacks", () => {
    const logs = [log({ durable: null, fetches: [], leader: { ...LEADER, highWatermark: 26, lacking: [2, 3] } })]
    const found = way({ logs, record: undefined, groups: [group(PENDING)] })
    expect(found).toMatchObject({ state: "uncommitted", groups: [{ fetched: { state: "pending" }, waits: [] }] })
    expect(viewOf(found).waits).toEqual(["Waited 56.00 s so far for a replica: no acknowledgment from nodes 2, 3."])
  })

  it("names another producer's transaction, and starts a group's wait after it", () => {
    const logs = [log({ stable: { ...at(14_010), firstOffset: 20 }, fetches: [served(14_020)] })]
    const transaction = { producerId: 7, transactionalId: "importer" }
    const found = way({ logs, transaction, groups: [group(committedAt(14_030))] })
    expect(viewOf(found).waits[0]).toBe(
      'Waited 10.00 s for the transaction "importer", which began earlier in the partition.'
    )
    expect(causes(found.groups[0]!.waits)).toEqual(["consumer 10", "consumer 10"])
  })

  it.each([
    ["aborted", { abortedProducers: [7] }, { ...RECORD, transactionalProducer: 7 }, "never"],
    ["marker", {}, { ...RECORD, isMarker: true }, "never"],
    ["held", { stableOffset: 26 }, RECORD, "pending"],
    ["deleted", { startOffset: 27 }, undefined, "passed"],
    ["removed", {}, "absent" as const, "passed"]
  ])("knows the state %s", (state, leader, record, readable) => {
    const logs = [log({ leader: { ...LEADER, ...leader } })]
    expect(way({ logs, record })).toMatchObject({ state, readable: { state: readable } })
  })

  it("ignores the append of a record that was truncated at the same offset", () => {
    const deposed = log({ node: 2, leader: null, stored: [{ ...at(2_000), leaderEpoch: 2, heldMs: 0 }] })
    expect(way({ logs: [deposed, log()] }).stored).toMatchObject({ node: 1, earliestMs: 4_000 })
    expect(way({ logs: [deposed, log(FORGOTTEN)] }).stored).toMatchObject({ node: null, earliestMs: null })
  })

  it.each([
    ["node 1 has restarted", { isFromEarlierRun: true }, []],
    ["the leader has changed", { leaderEpoch: 4 }, []],
    ["too long ago", {}, []],
    ["node 2 gave no facts", {}, [2]]
  ])("says why a time is unknown: %s", (reason, leader, silentNodes) => {
    const sources = { logs: [log({ ...FORGOTTEN, leader: { ...LEADER, ...leader } })], silentNodes }
    expect(times(sources).slice(1, 5)).toEqual(["time unknown", "at most +4.00 s", "time unknown", "unknown"])
    expect(way(sources).stored.note).toContain(reason)
    expect(viewOf(way(sources)).waits).toEqual([])
  })

  it("shows bounds as bounds", () => {
    const logs = [log({ stored: [{ ...at(3_500, 4_000), leaderEpoch: 3, heldMs: 0 }] })]
    expect(times({ logs })[1]).toBe("between +2.50 s and +3.00 s")
    expect(viewOf(way({ logs })).waits[0]).toMatch(/^Waited at least 2.50 s for the producer/)
  })
})

describe("in a group", () => {
  it("is a backlog only while the group provably works on earlier records", () => {
    const late = { ...committedAt(9_010), offsetThen: 6 }
    expect(groupCauses({}, late)).toEqual(["consumer 10", "consumer 4990"])
    expect(groupCauses({}, { ...late, earlierMs: 9_000 })).toEqual(["backlog 4990", "consumer 10"])
    expect(groupCauses({ fetches: [served(9_000, { from: 10 })] }, late)).toEqual(["backlog 4990", "consumer 10"])
    expect(groupCauses({ fetches: [] }, { ...PENDING, offsetThen: 6 })).toEqual(["backlog 55990"])
    expect(groupCauses({ fetches: [] }, PENDING)).toEqual(["consumer 55990"])
  })

  it("counts only the part of a rebalance, or of a time without members, that the record waited", () => {
    const periods = [
      { isRebalance: false, fromMs: 0, toMs: 6_010 },
      { isRebalance: true, fromMs: 6_010, toMs: 9_010 },
      { isRebalance: true, fromMs: 20_000, toMs: null }
    ]
    expect(groupCauses({ fetches: [served(9_020)] }, { ...committedAt(9_030), periods })).toEqual([
      ...["no-member 2000", "rebalance 3000", "consumer 10", "consumer 10"]
    ])
  })

  it("takes the throttle of its own connection out of the time until the fetch", () => {
    const reader = { ...SHOP, shareGroup: null, servedMs: 9_000, hasRecord: true, durationMs: 4_000, isOngoing: false }
    const late = { ...committedAt(9_010), offsetThen: 6, earlierMs: 6_010 }
    const causesWith = (more: object) =>
      groupCauses({ fetches: [served(9_000, { from: null })], throttledReaders: [{ ...reader, ...more }] }, late)
    expect(causesWith({})).toEqual(["backlog 990", "quota 4000", "consumer 10"])
    expect(causesWith({ durationMs: 50_000 })).toEqual(["quota 4990", "consumer 10"])
    for (const other of [{ clientId: "other" }, { servedMs: 9_500 }, { hasRecord: false }])
      expect(causesWith(other)).toEqual(["backlog 2000", "consumer 2990", "consumer 10"])
    const logs = [log({ fetches: [], throttledReaders: [{ ...reader, hasRecord: false, isOngoing: true }] })]
    expect(viewOf(way({ logs, groups: [group(PENDING)] })).waits).toContain(
      "In group payments, waited 4.00 s so far for a quota that throttled the consumer."
    )
    const twins = way({ logs, groups: [group(PENDING), group({ ...PENDING, group: "twin" })] })
    expect(causes(twins.groups[0]!.waits)).toEqual(["consumer 55990"])
  })

  it("does not call the silence of a crashed member a backlog", () => {
    const periods = [{ isRebalance: true, fromMs: 34_010, toMs: 36_010 }]
    const facts = { ...committedAt(36_030), offsetThen: 6, periods, movedMs: 36_030 }
    const fetches = [served(36_020, { from: 6 })]
    expect(groupCauses({ fetches }, facts)).toEqual(["rebalance 2000", "consumer 30000", "backlog 10", "consumer 10"])
    expect(groupCauses({ fetches }, { ...facts, movedMs: 5_000 })).toContain("backlog 30010")
  })

  it("has no waits for a record that the group has skipped, or that was aborted", () => {
    expect(groupCauses({ fetches: [] }, {})).toEqual([])
    const fetches = [served(4_020, { clientId: "chronik-effect-cli" })]
    expect([groupCauses({ fetches }, {}), groupCauses({ fetches }, { clients: [] })]).toEqual([[], ["consumer 20"]])
    const logs = [log({ leader: { ...LEADER, abortedProducers: [7] } })]
    expect(way({ logs, record: { ...RECORD, transactionalProducer: 7 } }).groups[0]!.waits).toEqual([])
  })

  it("names no cause for the time before the coordinator took over", () => {
    expect(groupCauses({}, { ...committedAt(9_010), sinceMs: 9_000 })).toEqual(["unknown 4990", "consumer 10"])
    expect(times({ groups: [group({ commit: null, sinceMs: 9_000 })] })[5]).toBe("at most +8.00 s")
  })

  it("only bounds a fetch whose client ID two groups have, even if one is hidden", () => {
    const logs = [log({ fetches: [served(4_015), served(4_025), served(8_000)] })]
    const groups = [group(), group({ group: "slow", ...PENDING }), group({ group: "secret" })]
    const found = way({ logs, groups, isVisible: (name) => name !== "secret" })
    expect(found.groups.map(({ fetched }) => fetched)).toMatchObject([at(4_015, 4_025), { state: "unknown" }])
    expect(JSON.stringify(found)).not.toContain("secret")
  })

  it("lists the fetch of a client that is no member separately", () => {
    const found = way({ logs: [log({ fetches: [served(4_020, { host: "10.0.0.8" })] })] })
    expect(found.groups[0]!.fetched.state).toBe("unknown")
    expect(found.otherFetches).toMatchObject([{ earliestMs: 4_020, note: 'by client "shop" at 10.0.0.8' }])
  })

  it("does not say 'not yet' if a replica may have served the record", () => {
    const sources = { logs: [log({ fetches: [] })], groups: [group(PENDING)] }
    expect([times(sources)[4], times({ ...sources, silentNodes: [3] })[4]]).toEqual(["not yet", "unknown"])
  })
})

it("reads a trace ID alone or in a traceparent", () => {
  const id = "4bf92f3577b34da6a3ce929d0e0e4736"
  const texts = [id, ` ${id.toUpperCase()}\n`, `00-${id}-00f067aa0ba902b7-01`, id.slice(1), "0".repeat(32), ""]
  expect(texts.map(traceIdIn)).toEqual([id, id, id, undefined, undefined, undefined])
})
