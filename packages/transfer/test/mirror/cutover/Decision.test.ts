/** Runs the cutover's decision against a model source, whose future shows what a cutover would leave behind. */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { expect, it } from "vitest"
import { decide, type Observations, pausingProducers, type Reading } from "../../../src/mirror/cutover/Decision.ts"
import { historyOf, WAIT_MS_MAX, type Write } from "../../../src/mirror/cutover/Rhythm.ts"
import { type Activity, withTotal } from "../../../src/mirror/records/Activity.ts"
import { mirrorText } from "../../../src/mirror/state/MirrorReason.ts"
import { rejected } from "../Reasons.ts"

const [SECOND, MINUTE, HOUR, DAY] = [1_000, 60_000, 3_600_000, 86_400_000]
const START_MS = 1_800_000_000_000
const SEEDS = 1_500
const PARTITIONS = 3
const REASONS = {
  transaction: "open transaction",
  commit: "offsets of group g changed",
  member: "A member has joined",
  deletion: "deleted records of t-0"
}

interface Producer {
  readonly periodMs: number
  readonly skewMs: number
  /** How fast its timestamps advance. A replay of old events can be slower than they were. */
  readonly pace: number
  /** Undefined while it runs. */
  readonly stoppedMs: number | undefined
  readonly writes: ReadonlyArray<Write & { readonly atMs: number }>
}

/** Producers without an id have a partition each, and only one changes its id. Others could not be told apart. */
function makeProducer(random: Prng, index: number): Producer {
  const periodMs = random.pick([300, 3 * SECOND, 10 * SECOND, 30 * SECOND, MINUTE, 5 * MINUTE, HOUR])
  const skewMs = random.pick([0, 0, -20 * SECOND, -5 * HOUR, 2 * HOUR, -400 * DAY])
  const pace = skewMs < -DAY && periodMs < HOUR ? random.pick([1, 0.1, 0]) : 1
  const stoppedMs = random.pick([undefined, 0, 20 * SECOND, 3 * DAY])
  const kind = random.pick(["anonymous", "idempotent", ...(index === 0 ? ["scheduled"] : [])])
  const burst = random.pick([1, 1, 5])
  const past = Math.max(6, Math.ceil((1.5 * MINUTE) / periodMs))
  const lastMs = START_MS - (stoppedMs ?? 0) - random.between(burst, periodMs)
  const writes = Array.from({ length: (past + (stoppedMs === undefined ? 3 : 0)) * burst }, (_, at) => {
    const turn = Math.floor(at / burst)
    const atMs = lastMs + (turn + 1 - past) * periodMs + (at % burst)
    const producerId = kind === "anonymous" ? -1 : kind === "scheduled" ? 100 + turn : index
    const partition = kind === "anonymous" ? index : random.below(PARTITIONS)
    return { atMs, timestamp: lastMs + Math.round((atMs - lastMs) * pace) + skewMs, producerId, partition }
  })
  return { periodMs, skewMs, pace, stoppedMs, writes }
}

function simulate(seed: number) {
  const random = new Prng(seed)
  const producers = Array.from({ length: random.between(1, PARTITIONS) }, (_, index) => makeProducer(random, index))
  const hazard = random.chance(0.2) ? random.pick(Object.values(REASONS)) : undefined
  const idleMs = random.chance(0.15) ? random.pick([0, 5 * SECOND]) : undefined
  const isPartial = random.chance(0.15)
  const all = producers.flatMap(({ writes }) => writes)
  const logAt = (timeMs: number) => all.filter(({ atMs }) => atMs <= timeMs)
  let activity: Activity | undefined
  const watchedMs = random.pick([0, 5 * SECOND, 100 * SECOND, isPartial ? 0 : 20 * MINUTE, 2 * DAY])
  const stepMs = Math.max(SECOND, watchedMs / 100)
  for (let timeMs = START_MS - watchedMs; timeMs <= START_MS; timeMs += stepMs)
    activity = withTotal(activity, logAt(timeMs).length, timeMs, timeMs - stepMs)
  const read = (atMs: number, seen: string | undefined): Reading => ({
    atMs,
    bounds: (_, index) => {
      const end = logAt(atMs).filter(({ partition }) => partition === index).length
      return { start: 0, stable: seen === REASONS.transaction ? end - 1 : end, end }
    },
    groups: [
      { groupId: "g", offsets: [{ topic: "t", partition: 0, offset: +(seen === REASONS.commit), metadata: "" }] }
    ],
    problems: seen === REASONS.member ? [rejected(seen)] : [],
    unknowns: []
  })
  const first = read(START_MS, undefined)
  const history = historyOf(logAt(START_MS).slice(isPartial ? -3 : 0), isPartial)
  const topics = [{ name: "t", partitions: PARTITIONS, activity, history }]
  const copies = (topic: string, index: number) => {
    const end = first.bounds(topic, index).end - Number(hazard === REASONS.deletion)
    return { end, verified: end }
  }
  let observed: Observations = { topics, first, last: first, idleMs }
  let decision = decide(observed)
  expect(decision._tag).toBe("Wait")
  while (decision._tag === "Wait") {
    const atMs = random.chance(0.5) ? decision.untilMs : random.between(observed.last.atMs, decision.untilMs)
    observed = { ...observed, last: read(atMs, hazard), copies }
    decision = decide(observed)
  }
  const hasGrown = logAt(observed.last.atMs).length > logAt(START_MS).length
  return { producers, hazard, isPartial, observed, decision, hasGrown, watchedMs }
}

it("never leaves a producer behind in silence, and always lets a stopped source move", () => {
  const outcomes = new Set<string>()
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { producers, hazard, isPartial, observed, decision, hasGrown, watchedMs } = simulate(seed)
    const [label, waitedMs] = [`seed ${seed}`, observed.last.atMs - START_MS]
    expect(waitedMs, label).toBeLessThanOrEqual(observed.idleMs ?? WAIT_MS_MAX)
    expect(decision._tag, label).toBe(hazard !== undefined || hasGrown ? "Refuse" : "Proceed")
    if (decision._tag === "Refuse") {
      const reason = hasGrown ? "still gets records" : hazard!
      expect(decision.reasons.map(mirrorText).join(), label).toContain(reason)
      outcomes.add(reason)
      continue
    }
    outcomes.add(`${decision.unknowns.length} unknown`)
    const fence = (mayHaveSuperUsers: boolean) => ({ topics: new Set(["t"]), mayHaveSuperUsers })
    for (const { periodMs, skewMs, pace, writes } of producers.filter(({ stoppedMs }) => stoppedMs === undefined)) {
      const noticedMs = isPartial || observed.idleMs !== undefined || pace < 1 ? 0 : skewMs < 0 ? 40 * SECOND : MINUTE
      expect(periodMs, label).toBeGreaterThan(noticedMs)
      expect(decision.unknowns.map(mirrorText).join(), label).toContain("only pausing: t.")
      expect(decide({ ...observed, fences: fence(true) }), label).toMatchObject({
        unknowns: [{ _tag: "super-users-may-pause", names: ["t"] }]
      })
      // From its next write on, a repeated cutover reports that write. An unread rhythm has only the 15 minutes.
      const nextMs = writes.find(({ atMs }) => atMs > START_MS)!.atMs
      const repeatMs = isPartial && periodMs === HOUR ? observed.last.atMs : nextMs - 1
      expect(pausingProducers(decision.pauses, repeatMs), label).toEqual(decision.unknowns)
    }
    if (watchedMs === 2 * DAY && producers.every(({ stoppedMs, skewMs }) => stoppedMs === 3 * DAY && skewMs > -DAY))
      expect([waitedMs, decision.unknowns], label).toEqual([observed.idleMs ?? 2 * SECOND, []])
    expect(decide({ ...observed, fences: fence(false) }), label).toEqual({ ...decision, unknowns: [] })
  }
  expect(outcomes).toEqual(new Set([...Object.values(REASONS), "still gets records", "0 unknown", "1 unknown"]))
})

const first: Reading = {
  atMs: START_MS,
  bounds: () => ({ start: 0, stable: 9, end: 9 }),
  groups: [],
  problems: [],
  unknowns: []
}

const afterTwoSeconds = (timestamps: Array<number>, pausesMs: Array<number>, verified = 9) => {
  const history = historyOf(
    timestamps.map((timestamp) => ({ timestamp, partition: 0, producerId: -1 })),
    false
  )
  return decide({
    topics: [{ name: "t", partitions: 1, history, activity: { total: 9, sinceMs: START_MS, pausesMs } }],
    first,
    last: { ...first, atMs: START_MS + 2 * SECOND },
    copies: () => ({ end: 9, verified }),
    idleMs: undefined
  })
}

it("waits for a replay of old events, whether or not the mirror has seen one arrive", () => {
  const times = [0, 1, 2, 3].map((at) => START_MS - 400 * DAY + at * 10 * SECOND)
  for (const pausesMs of [[], [0]])
    expect(afterTwoSeconds(times, pausesMs)).toEqual({ _tag: "Wait", untilMs: START_MS + 15 * SECOND, topic: "t" })
})

it("stops reporting a pause once the silence has outlasted it", () =>
  expect(pausingProducers([{ name: "t", untilMs: START_MS }], START_MS)).toEqual([]))

it.each([START_MS - MINUTE, START_MS - 400 * DAY, -1, START_MS * 1e6])(
  "cannot judge a single write with the timestamp %d",
  (timestamp) => expect(afterTwoSeconds([timestamp], [])).toMatchObject({ unknowns: [{ _tag: "producers-may-pause" }] })
)

it("cannot rule out a slow producer between the recent writes of a busy one without an id", () => {
  const times = Array.from({ length: 1_000 }, (_, at) => START_MS - MINUTE - at * 200)
  expect(afterTwoSeconds(times, [])).toMatchObject({ unknowns: [{ _tag: "producers-may-pause" }] })
})

it("asserts that the copy is verified", () =>
  expect(() => afterTwoSeconds([], [], 8)).toThrow("verifies every partition"))
