/** Runs several redrives and discards against a model broker, with a crash, a pause or a lost response at any step. */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { expect, it } from "vitest"
import type { Range } from "../../src/jobs/Pages.ts"
import { claimOf, Marks, replayMark } from "../../src/letters/Marks.ts"
import { type Entry, RedriveMachine, type Step } from "../../src/letters/RedriveMachine.ts"

const SEEDS = 400
const LETTERS = 12
const ROUND_LETTERS_MAX = 4
/** A number says how many of the job's two copies are too large. */
const KINDS = [0, 0, 0, 0, 1, 2, "incomplete", "foreign"] as const
const ALL = [0, 1].map((partition) => ({ topic: "dlq", topicId: "id", partition, from: 0, end: LETTERS }))

interface Letter {
  readonly partition: number
  readonly offset: number
  readonly kind: (typeof KINDS)[number]
  readonly sentBy: Array<Process>
  discards: number
}

interface Job {
  readonly letter: Letter
  readonly fits: boolean
}

interface Process {
  readonly machine: RedriveMachine<Job>
  readonly ranges: ReadonlyArray<Range>
  readonly discards: boolean
  epoch: number
  round: ReadonlyArray<Letter>
  /** The letters that its result counts. */
  readonly counted: Array<Letter>
}

const canRun = ({ kind }: Letter) => kind === 0 || kind === 1
const isIn = ({ partition, offset }: Letter, range: Range) =>
  partition === range.partition && offset >= range.from && offset < range.end

function entryOf(letter: Letter, discards: boolean): Entry<Job> {
  const { offset, kind } = letter
  if (discards) return { offset, copies: [] }
  if (typeof kind === "string") return { offset, copies: [], problem: kind }
  return { offset, copies: [0, 1].map((at) => ({ letter, fits: at >= kind })) }
}

class RedriveModel {
  readonly random: Prng
  readonly letters: ReadonlyArray<Letter>
  readonly atomicShare: number
  readonly running = new Set<Process>()
  readonly marks = new Map([["id", new Marks("id")]])
  readonly started: Array<Process> = []
  faultRate = 0.1
  takeovers = 0
  epoch = 0
  crashes = 0
  reported = 0

  constructor(seed: number, atomicShare: number) {
    this.random = new Prng(seed)
    this.atomicShare = atomicShare
    this.letters = ALL.flatMap(({ partition }) =>
      Array.from({ length: LETTERS }, (_, offset) => ({
        partition,
        offset,
        kind: this.random.pick(KINDS),
        sentBy: [],
        discards: 0
      }))
    )
  }

  start(ranges: ReadonlyArray<Range>, discards: boolean): void {
    const claimant = `${this.started.length}`
    this.started.push({
      machine: new RedriveMachine(ranges, claimant, discards),
      ranges,
      discards,
      epoch: 0,
      round: [],
      counted: []
    })
    this.running.add(this.started.at(-1)!)
  }

  isMarked({ partition, offset }: Letter): boolean {
    return this.marks.get("id")!.remaining({ partition, from: offset, end: offset + 1 }).length === 0
  }

  fault(): boolean {
    return this.random.chance(this.faultRate)
  }

  release({ machine: { release } }: Process): void {
    if (release !== undefined) replayMark(this.marks, claimOf("id", release))
  }

  marked(process: Process): void {
    process.counted.push(...process.round)
    process.machine.marked()
  }

  crash(process: Process): void {
    this.crashes++
    // An error or an interruption still releases the claim.
    if (this.random.chance(0.5)) this.release(process)
    this.running.delete(process)
  }

  store(process: Process, jobs: ReadonlyArray<Job>, marks: ReadonlyArray<RecordInput>): void {
    for (const { letter } of jobs) letter.sentBy.push(process)
    for (const mark of marks) replayMark(this.marks, mark)
    if (process.discards && marks.length > 0) for (const letter of process.round) letter.discards++
    const isLost = (one: Letter) =>
      one.kind !== "foreign" && one.sentBy.length + one.discards === 0 && this.isMarked(one)
    if (this.letters.some(isLost)) throw new Error("A letter is marked, but its job is not stored.")
  }

  commit(process: Process, { jobs, marks }: Extract<Step<Job>, { _tag: "Commit" }>): void {
    // The transaction times out during a pause.
    if (this.fault()) this.epoch++
    const refused = jobs.find(({ fits }) => !fits)
    if (process.epoch !== this.epoch) process.machine.superseded()
    else if (refused !== undefined) process.machine.refused(refused, "too large")
    else {
      this.store(process, jobs, marks)
      if (this.fault()) process.machine.superseded()
      else this.marked(process)
    }
  }

  finish(process: Process): void {
    const { ranges, machine } = process
    const left = this.letters.filter((one) => ranges.some((range) => isIn(one, range)) && !this.isMarked(one))
    const isReported = (one: Letter) =>
      machine.result.failures.some(({ id }) => id === `${one.partition}:${one.offset}`)
    if (left.some((one) => canRun(one) || !isReported(one))) throw new Error("A finished redrive has left a letter.")
    this.release(process)
    this.reported += machine.result.redriven
    this.running.delete(process)
  }

  advance(process: Process): void {
    const { machine } = process
    const { step } = machine
    if (step._tag === "Load") {
      const copy = new Marks("id")
      for (const { partition } of ALL) copy.inherit(this.marks.get("id")!, partition, LETTERS)
      for (const entry of this.marks.get("id")!.claims) copy.claims.set(...entry)
      machine.loaded(copy)
    } else if (step._tag === "Claim") {
      if (step.claim.state !== "held") this.takeovers++
      replayMark(this.marks, claimOf("id", step.claim))
      machine.claimed()
    } else if (step._tag === "Fence") {
      const isAtomic = this.random.chance(this.atomicShare)
      if (isAtomic) process.epoch = ++this.epoch
      machine.fenced(isAtomic)
    } else if (step._tag === "Read") {
      let room = this.random.between(1, ROUND_LETTERS_MAX)
      const parts = step.ranges.flatMap((range) => {
        if (room === 0) return []
        const end = Math.min(range.end, range.from + this.random.between(1, room))
        room -= end - range.from
        return { letters: this.letters.filter((one) => one.kind !== "foreign" && isIn(one, { ...range, end })), end }
      })
      process.round = parts.flatMap(({ letters }) => letters)
      machine.read(
        parts.map(({ letters, end }) => ({ entries: letters.map((one) => entryOf(one, process.discards)), end }))
      )
    } else if (step._tag === "Commit") this.commit(process, step)
    else if (step._tag === "Send") {
      const lost = step.jobs.filter(() => this.fault())
      const failed = step.jobs.filter((job) => !job.fits || lost.includes(job))
      // A job without a response may be stored.
      this.store(
        process,
        step.jobs.filter((job) => job.fits && (!lost.includes(job) || this.random.chance(0.5))),
        []
      )
      machine.sent(new Map(failed.map((job) => [job, "not stored"])), lost.length === 0 ? "refused" : "unanswered")
      if (lost.length === 0) return
      this.advance(process)
      this.crash(process)
    } else if (step._tag === "Mark") {
      const stored = step.marks.filter(() => !this.fault())
      this.store(process, [], stored)
      if (stored.length < step.marks.length) this.crash(process)
      else this.marked(process)
    } else if (step._tag === "Done") this.finish(process)
    else this.crash(process)
  }
}

function simulate(seed: number, atomicShare: number, processesMax: number): RedriveModel {
  const world = new RedriveModel(seed, atomicShare)
  const { random, running } = world
  for (let steps = random.below(250); steps > 0; steps--) {
    if (running.size === 0 || (running.size < processesMax && random.chance(0.2))) {
      const from = random.below(LETTERS)
      world.start(random.chance(0.7) ? ALL : [{ ...random.pick(ALL), from, end: from + 1 }], random.chance(0.15))
    }
    const process = random.pick([...running])
    if (random.chance(0.04)) world.crash(process)
    else world.advance(process)
  }
  world.faultRate = 0
  world.start(ALL, false)
  for (let steps = 0; running.size > 0 && steps < 2_000; steps++) world.advance([...running][0]!)
  expect([running.size, world.letters.filter((one) => canRun(one) && !world.isMarked(one))], `seed ${seed}`).toEqual([
    0,
    []
  ])
  return world
}

it("redrives or discards each letter exactly once with transactions", () => {
  for (let seed = 0; seed < SEEDS; seed++) {
    const { letters, reported } = simulate(seed, 1, 4)
    const outcomes = letters.map(({ sentBy, discards }) => sentBy.length + discards)
    expect(Math.max(...outcomes), `seed ${seed}`).toBe(1)
    expect(reported, `seed ${seed}`).toBeLessThanOrEqual(outcomes.filter(Boolean).length)
  }
})

it("repeats at most one round per crash without transactions", () => {
  for (let seed = 0; seed < SEEDS; seed++) {
    const { letters, crashes } = simulate(seed, 0, 1)
    const repeats = letters.flatMap(({ sentBy }) => sentBy.slice(1))
    expect(repeats.length, `seed ${seed}`).toBeLessThanOrEqual(crashes * ROUND_LETTERS_MAX)
  }
})

it("takes turns without transactions, and repeats at most one round per takeover from a paused process", () => {
  const takeovers = new Set<number>()
  for (let seed = 0; seed < SEEDS; seed++) {
    const world = new RedriveModel(seed, 0)
    world.faultRate = 0
    for (const discards of [false, seed % 2 === 0]) world.start(ALL, discards)
    while (world.running.size > 0) world.advance(world.random.pick([...world.running]))
    const twice = world.letters.filter(({ sentBy, discards }) => sentBy.length + discards > 1)
    expect(twice.length, `seed ${seed}`).toBeLessThanOrEqual(world.takeovers * ROUND_LETTERS_MAX)
    if (twice.some(({ discards }) => discards > 0))
      expect(world.started[1]!.machine.mayOverlap, `seed ${seed}`).toBe(true)
    takeovers.add(world.takeovers)
  }
  expect([...takeovers]).toEqual(expect.arrayContaining([0, 1]))
})

it("sends a job at most once per redrive if only some have transactions", () => {
  for (let seed = 0; seed < SEEDS; seed++) {
    const { letters } = simulate(seed, 0.5, 4)
    expect(
      letters.some(({ sentBy }) => new Set(sentBy).size < sentBy.length),
      `seed ${seed}`
    ).toBe(false)
  }
})

it.each([0, 0.5, 1])("sends no job of a successful discard, if a share of %s has transactions", (atomicShare) => {
  let successes = 0
  for (let seed = 0; seed < 3 * SEEDS; seed++) {
    const discarded = simulate(seed, atomicShare, 4)
      .started.filter(({ discards, machine }) => discards && machine.step._tag === "Done" && !machine.mayOverlap)
      .flatMap(({ counted }) => counted)
    successes += discarded.length
    expect(discarded.filter(({ sentBy }) => sentBy.length > 0).length, `seed ${seed}`).toBe(0)
  }
  expect(successes).toBeGreaterThan(100)
})

it("gives up if every transaction times out", () => {
  const world = new RedriveModel(1, 1)
  world.faultRate = 1
  world.start(ALL, false)
  const [process] = world.running
  for (let steps = 0; steps < 100; steps++) world.advance(process!)
  expect(process!.machine.step).toEqual({ _tag: "Stalled" })
})
