import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ClockJumps, isInDoubt } from "@chronik-effect/core/log/ClockJumps.ts"
import { describe, expect, it } from "vitest"

const DAY = 86_400_000
const START = 20_000 * DAY

/** Starts a node whose previous run ended at `START`. */
const startedAt = (wallMs: number): ClockJumps => new ClockJumps({ lastRunMs: START, jumps: [] }, wallMs, 0)

it("counts time that has passed, and steps of less than a day", () => {
  const jumps = startedAt(START + DAY - 1)
  jumps.observe(START + 30 * DAY, 30 * DAY)
  jumps.observe(START + 31 * DAY - 1, 30 * DAY)
  expect([isInDoubt(jumps.doubt), jumps.doubt.doubtedMs(START)]).toEqual([false, 0])
})

it("doubts a jump only for earlier data, however long the node runs", () => {
  const jumps = startedAt(START + 4 * DAY)
  jumps.observe(START + 104 * DAY, 100 * DAY)
  expect([START, START + DAY, START + 4 * DAY].map(jumps.doubt.doubtedMs)).toEqual([4 * DAY, 4 * DAY, 0])
})

it("adds up jumps, and forgets them when the clock is set back", () => {
  const jumps = startedAt(START + 10 * DAY)
  jumps.observe(START + 30 * DAY, 0)
  const before = jumps.doubt
  jumps.observe(START + 5_000, 0)
  expect([before.doubtedMs(START), jumps.doubt.doubtedMs(START)]).toEqual([30 * DAY, 0])
  jumps.observe(START - 30 * DAY, 0)
  expect(jumps.doubt.doubtedMs(START - 40 * DAY)).toBe(0)
})

it("counts a step of exactly a day as a jump, and splits the data halfway", () => {
  const { doubt } = startedAt(START + DAY)
  expect([doubt.jumpedMs, doubt.isAheadOfPeers]).toEqual([DAY, false])
  expect([0, START + DAY / 2 - 1, START + DAY / 2].map(doubt.doubtedMs)).toEqual([DAY, DAY, 0])
})

describe("with peers", () => {
  // The peers' clocks are in days ahead of this node's. A string is a time that its peer does not vouch for.
  it.each([
    ["no peer is heard", 3, [], 3],
    ["the peers agree but are in doubt", 3, ["0", "0"], 3],
    ["a peer in doubt is behind", 3, [0, "-3"], 3],
    ["a new node is ahead of peers in doubt", 0, ["-2", "-2"], 2],
    ["the peers agree", 3, [0, 0], 0],
    ["one peer agrees, and the other is in doubt", 3, [0.9, "0"], 0],
    ["one peer agrees, and the other is ahead", 3, [-0.9, 400], 0],
    ["all peers are ahead", 3, [400, 400], 3],
    ["a majority has jumped", 3, [0, -3], 3],
    ["only this node has jumped", 3, [-3, -3], 3],
    ["a new node is ahead of all others", 0, [-300, -2], 2],
    ["a new node is less than a day ahead", 0, [-0.9, -0.9], 0],
    ["one peer is behind", 0, [-300, 0], 0]
  ])("if %s, a gap of %i days leaves the expected doubt", (_, gapDays, peers, doubtedDays) => {
    const nowMs = START + gapDays * DAY
    const jumps = startedAt(nowMs)
    for (const [node, days] of peers.entries())
      jumps.hear(node, { wallMs: nowMs + Number(days) * DAY, isVouched: typeof days === "number" })
    jumps.settle()
    expect([jumps.doubt.jumpedMs, jumps.doubt.doubtedMs(START)]).toEqual([doubtedDays * DAY, doubtedDays * DAY])
  })

  it("settles a jump that an earlier run has stored, and a damaged record", () => {
    for (const stored of [[{ toMs: START, byMs: 3 * DAY }], undefined]) {
      const jumps = new ClockJumps({ lastRunMs: START, jumps: stored }, START, 0)
      jumps.hear(2, { wallMs: START, isVouched: true })
      expect(isInDoubt(jumps.doubt)).toBe(true)
      jumps.settle()
      expect([isInDoubt(jumps.doubt), jumps.all]).toEqual([false, []])
    }
  })

  it("vouches for the time after a downtime, but not after a jump while running, even in the next run", () => {
    const jumps = startedAt(START + 3 * DAY)
    expect(jumps.told).toEqual({ wallMs: START + 3 * DAY, isVouched: true, mayFollowGap: true })
    jumps.observe(START + 9 * DAY, 0)
    const next = new ClockJumps({ lastRunMs: START + 9 * DAY, jumps: jumps.all }, START + 9 * DAY, 0)
    expect([jumps.told.isVouched, next.told.isVouched]).toEqual([false, false])
    next.accept()
    expect(next.told.isVouched).toBe(true)
  })

  it("does not let a node that was down during a shared jump confirm it, until its time is accepted", () => {
    const running = startedAt(START)
    running.observe(START + 400 * DAY, 0)
    const restarted = startedAt(START + 400 * DAY)
    const exchange = (): ReadonlyArray<boolean> => {
      running.hear(2, restarted.told)
      restarted.hear(1, running.told)
      for (const one of [running, restarted]) one.settle()
      return [isInDoubt(running.doubt), isInDoubt(restarted.doubt)]
    }
    expect(exchange()).toEqual([true, true])
    restarted.accept()
    expect(exchange()).toEqual([false, false])
  })

  it("keeps the time of a silent peer running, and cannot accept a clock that is ahead of it", () => {
    const jumps = startedAt(START)
    jumps.hear(2, { wallMs: START, isVouched: true })
    jumps.observe(START + 15 * DAY, 10 * DAY)
    jumps.accept()
    expect(jumps.doubt).toMatchObject({ jumpedMs: 5 * DAY, isAheadOfPeers: true, nodesBehind: [2] })
  })
})

it("counts the age of older data from the start if the record is damaged, also after a correction", () => {
  const jumps = new ClockJumps({ lastRunMs: START, jumps: undefined }, START + 400 * DAY, 0)
  expect([START, START + 401 * DAY].map(jumps.doubt.doubtedMs)).toEqual([400 * DAY, 0])
  expect([jumps.told.isVouched, jumps.all]).toEqual([false, undefined])
  jumps.observe(START + DAY, 0)
  expect([START, START + 2 * DAY].map(jumps.doubt.doubtedMs)).toEqual([DAY, 0])
})

it("ages data only by the time that has passed, through jumps and restarts", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = new Prng(seed)
    const records: Array<readonly [timestamp: number, writtenMs: number]> = []
    let jumps = startedAt(START)
    let wallMs = START
    for (let nowMs = 0; nowMs < 29 * DAY; nowMs += DAY / 4, wallMs += DAY / 4) {
      records.push([wallMs, nowMs])
      if (random.chance(0.5)) jumps = new ClockJumps({ lastRunMs: wallMs, jumps: jumps.all }, wallMs, nowMs)
      if (random.chance(seed / 50)) wallMs += (1 + random.below(400)) * DAY
      jumps.observe(wallMs, nowMs)
      const { doubtedMs } = jumps.doubt
      const errors = records.map(([timestamp, at]) => wallMs - timestamp - doubtedMs(timestamp) - (nowMs - at))
      expect(Math.max(...errors)).toBe(0)
      if (jumps.all!.length !== 64) expect(Math.min(...errors)).toBe(0)
      expect(jumps.all!.length).toBeLessThanOrEqual(64)
    }
  }
})
