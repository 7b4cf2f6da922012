/** Runs the mover's machine in several processes, with a chance of a fault between any two requests. */

import { splitRepeats, withHistory } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { identified } from "@chronik-effect/client/jobs/JobId.ts"
import { PRECISION_MS, retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { expect, it } from "vitest"
import { hopOf } from "../../src/mover/Copies.ts"
import { ModelBroker, Rejected } from "./ModelBroker.ts"
import { type Kind, type Member, moverOf, type Steps } from "./ModelMovers.ts"

const SEEDS = 50
const JOBS = 40
const FAULTY_STEPS = 1_500
const STEPS_MAX = 50_000
const DELAYS_MS = [1, 200, 700, 3_000, 20_000, 5_000_000]

type Fault = "crash" | "pause" | "lost response" | "deploy" | "refusal"
const ALL: ReadonlyArray<Fault> = ["crash", "pause", "lost response", "deploy", "refusal"]

interface Process {
  readonly member: Member
  steps: Steps
  pausedUntilStep: number
}

class Simulation {
  readonly broker = new ModelBroker()
  readonly dueAtMs: Array<number> = []
  readonly #random: Prng
  readonly #destination: string
  readonly #processes = new Set<Process>()
  #kinds: ReadonlyArray<Kind>
  #faults: ReadonlyArray<Fault>
  #step = 0

  constructor(seed: number, kinds: ReadonlyArray<Kind>, faults: ReadonlyArray<Fault>) {
    this.#random = new Prng(seed)
    this.#destination = seed % 2 === 0 ? "jobs" : retryTopicOf("group", "jobs")
    this.#kinds = kinds
    this.#faults = faults
  }

  /** Returns whether the last mover has come to rest. */
  run(): boolean {
    const { broker } = this
    for (this.#elect(); this.#step < STEPS_MAX; this.#step++) {
      const isCalm = this.#step >= FAULTY_STEPS
      if (this.#step === FAULTY_STEPS) {
        this.#faults = []
        this.#kinds = this.#kinds.filter((kind) => kind !== "released")
        for (const { member } of this.#processes) member.isEnding = true
      }
      if (!isCalm && this.dueAtMs.length < JOBS && this.#random.chance(0.015)) this.#send()
      broker.nowMs += this.#random.below(3)
      if (this.#random.chance(0.5)) broker.tick(this.#random.uint32())
      const idleUntilMs = Math.min(...[...this.#processes].map((process) => this.#advance(process) ?? 0))
      // Lets an abandoned transaction time out.
      if (broker.transaction?.state === "open" && this.#kinds.length > 1) broker.nowMs += 50
      if (broker.transaction !== undefined) continue
      if (isCalm && idleUntilMs === Number.POSITIVE_INFINITY) return true
      broker.nowMs = Math.max(broker.nowMs, isCalm ? idleUntilMs : Math.min(idleUntilMs, broker.nowMs + 500))
    }
    return false
  }

  #send(): void {
    const delayMs = this.#random.pick(DELAYS_MS)
    for (let count = this.#random.between(1, 4); count > 0; count--) {
      const offset = this.dueAtMs.push(this.broker.nowMs + delayMs) - 1
      const place = { topic: "jobs", partition: 0, offset, timestamp: 0 }
      const job = { key: null, value: utf8Bytes(`${offset}`), headers: [] }
      const content =
        this.#destination === "jobs"
          ? identified("jobs", place, job)
          : withHistory(job, { ...place, attempts: 1, error: "" })
      this.broker.append(hopOf({ content, wait: { delayMs, sinceMs: 0 } }, delayMs))
    }
  }

  #elect(): void {
    const member: Member = {
      broker: this.broker,
      random: this.#random,
      destination: this.#destination,
      kind: this.#random.pick(this.#kinds),
      generation: ++this.broker.generation,
      clockErrorMs: this.#random.between(-500_000, 500_000),
      refuses: () => this.#faults.includes("refusal") && this.#random.chance(0.05),
      isEnding: false
    }
    this.#processes.add({ member, steps: moverOf(member), pausedUntilStep: 0 })
  }

  #advance(process: Process): number | undefined {
    if (this.#step < process.pausedUntilStep) return undefined
    const { member } = process
    const isElected = member.generation === this.broker.generation
    const fault = this.#faults.length > 0 && this.#random.chance(0.03) ? this.#random.pick(this.#faults) : undefined
    // A mover that was replaced goes on until its next heartbeat.
    if (fault === "deploy" || (!isElected && this.#random.chance(0.05))) member.isEnding = true
    if (fault === "pause") {
      process.pausedUntilStep = this.#step + this.#random.below(100)
      if (isElected) this.#elect()
      return undefined
    }
    try {
      const result = fault === "lost response" ? process.steps.throw(new Rejected()) : process.steps.next()
      if (!result.done && fault !== "crash") return result.value
    } catch (error) {
      if (!(error instanceof Rejected)) throw error
      process.steps = moverOf(member)
      if (isElected) return undefined
    }
    this.#processes.delete(process)
    if (isElected) this.#elect()
    return undefined
  }
}

/** Checks that no job is lost, early or left behind. Returns the most copies of a job, and the greatest lateness. */
function simulate(kinds: ReadonlyArray<Kind>, faults: ReadonlyArray<Fault>) {
  const worst = { copies: 0, uncounted: 0, lateMs: 0 }
  for (let seed = 0; seed < SEEDS; seed++) {
    const simulation = new Simulation(seed, kinds, faults)
    const { broker, dueAtMs } = simulation
    const isAtRest = simulation.run()
    const arrived = Map.groupBy(broker.read(broker.destination).records, ({ value }) => Number(Buffer.from(value!)))
    const lateMs = [...arrived].flatMap(([job, all]) => all.map(({ timestamp }) => timestamp - dueAtMs[job]!))
    expect({
      seed,
      isAtRest,
      lost: dueAtMs.length - arrived.size,
      early: lateMs.filter((ms) => ms <= 0).length,
      undeleted: broker.waiting.filter(({ start, entries }) => start < entries.length).length
    }).toEqual({ seed, isAtRest: true, lost: 0, early: 0, undeleted: 0 })
    worst.copies = Math.max(worst.copies, ...[...arrived.values()].map(({ length }) => length))
    const counts = [...arrived.values()].map((all) => all.map((copy) => splitRepeats(copy).repeats))
    if (!kinds.includes("blind")) expect(counts.flat().filter(Boolean)).toEqual([])
    worst.uncounted += counts.filter((all) => all.some((repeats, earlier) => repeats < earlier)).length
    worst.lateMs = Math.max(worst.lateMs, ...lateMs)
  }
  return worst
}

it("moves each job once and on time without faults", () => {
  const { copies, lateMs } = simulate(["transactional"], [])
  expect(copies).toBe(1)
  expect(lateMs).toBeLessThan(PRECISION_MS + 100)
})

it("keeps jobs with different delays from holding each other up", () => {
  const broker = new ModelBroker()
  const random = new Prng(1)
  const dueAtMs: Array<number> = []
  const member = { broker, random, destination: "jobs", generation: ++broker.generation, clockErrorMs: 0 }
  const steps = moverOf({ ...member, kind: "transactional", refuses: () => false, isEnding: false, pageSize: 1_000 })
  for (let ms = 0; ms < 6_000; ms++, broker.nowMs++) {
    if (ms < 3_000 && ms % 5 === 0) {
      const delayMs = random.between(1_000, 2_500)
      const content = { key: null, value: utf8Bytes(`${dueAtMs.push(broker.nowMs + delayMs) - 1}`), headers: [] }
      broker.append(hopOf({ content, wait: { delayMs, sinceMs: 0 } }, delayMs))
    }
    for (let step = 0; step < 20; step++) steps.next()
    broker.tick(random.uint32())
  }
  const { records } = broker.read(broker.destination)
  const lateMs = records.map(({ value, timestamp }) => timestamp - dueAtMs[Number(Buffer.from(value!))]!)
  expect(lateMs).toHaveLength(dueAtMs.length)
  expect(lateMs.reduce((sum, ms) => sum + ms) / lateMs.length).toBeLessThan(30)
})

it("moves each job once with transactions, whatever fails", () => {
  expect(simulate(["transactional"], ALL).copies).toBe(1)
})

it("moves each job once without transactions, unless a mover is paused", () => {
  expect(simulate(["plain"], ["crash", "lost response", "deploy", "refusal"]).copies).toBe(1)
})

it("moves each job once if movers with and without transactions follow each other", () => {
  expect(simulate(["transactional", "plain"], ["crash", "lost response", "deploy"]).copies).toBe(1)
})

it("counts each repeat as an attempt if a mover cannot search the destination", () => {
  const { copies, uncounted } = simulate(["blind", "blind", "plain"], ["crash", "lost response", "deploy"])
  expect(copies).toBeGreaterThan(2)
  expect(uncounted).toBe(0)
})

it("repeats a job only a few times in about 40 faults, with movers of all kinds and of 4fcd69e", () => {
  const { copies } = simulate(["transactional", "plain", "blind", "released"], ALL)
  expect(copies).toBeGreaterThan(1)
  expect(copies).toBeLessThanOrEqual(8)
})
