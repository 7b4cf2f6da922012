/**
 * Decides the steps of a redrive or a discard. It is a pure state machine: its shell runs `step`, and reports the result.
 *
 * With transactions, the jobs and marks of a round are committed together. The marks are read after the group's other
 * redrives are fenced, so no letter is redriven twice. A fenced redrive waits for as long as its rival makes progress.
 *
 * Without transactions, a letter is marked after its job is stored. A redrive then sends each job at most once, and
 * leaves at most one round unmarked if it crashes.
 *
 * Every call claims a turn in the marks' log first, and checks its claim after each round. It waits for the earlier claims
 * that it has not fenced, and declares one abandoned if it makes no progress.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { Range } from "../jobs/Pages.ts"
import type { Claim, Marks, Sample } from "./Marks.ts"

const FAILURES_MAX = 100
/** How many transactions may be fenced while no redrive makes progress. */
const STALLS_MAX = 8
/** How many pauses a claim may last without a new mark. */
const CLAIM_PAUSES_MAX = 6
const PAUSE_MS = 250
const PAUSE_MS_MAX = 4_000
/** Ends the name of a claimant that uses transactions. */
const ATOMIC = ".atomic"

/** A letter of the group. It is discarded if it has neither copies nor a problem. */
export interface Entry<Job> {
  readonly offset: number
  /** The job to send, and then the smaller ones to send if the topic refuses it. */
  readonly copies: ReadonlyArray<Job>
  /** Why the job cannot be redriven. */
  readonly problem?: string | undefined
}

/** The first letters of a range. */
export interface Part<Job> {
  readonly entries: ReadonlyArray<Entry<Job>>
  readonly end: number
  readonly sample?: Sample | undefined
}

/** A part for each of the first ranges of a `Read`, and at least one. */
export type Round<Job> = ReadonlyArray<Part<Job>>

export type Step<Job> =
  | { readonly _tag: "Load"; readonly afterMs: number }
  | { readonly _tag: "Fence" }
  /** This step and `Mark` end once a `Load` would see their records. The shell stores `release` when it exits. */
  | { readonly _tag: "Claim"; readonly claim: Claim }
  | { readonly _tag: "Read"; readonly ranges: ReadonlyArray<Range> }
  | { readonly _tag: "Commit"; readonly jobs: ReadonlyArray<Job>; readonly marks: ReadonlyArray<RecordInput> }
  | { readonly _tag: "Send"; readonly jobs: ReadonlyArray<Job> }
  | { readonly _tag: "Mark"; readonly marks: ReadonlyArray<RecordInput> }
  | { readonly _tag: "Done" }
  | { readonly _tag: "Stalled" }

export interface Redriven {
  readonly redriven: number
  readonly failed: number
  /** The first 100. */
  readonly failures: ReadonlyArray<{ readonly id: string; readonly reason: string }>
}

const lengthOf = (ranges: ReadonlyArray<Range>): number => ranges.reduce((sum, { from, end }) => sum + end - from, 0)

const jobsOf = <Job>(round: Round<Job>): Array<Job> =>
  round.flatMap(({ entries }) => entries.flatMap(({ copies }) => copies.slice(0, 1)))

const afterRefusals = <Job>({ offset, copies }: Entry<Job>, count: number, reason: string): Entry<Job> => ({
  offset,
  copies: copies.slice(count),
  problem: copies.length > count ? undefined : reason
})

export class RedriveMachine<Job> {
  #step: Step<Job> = { _tag: "Load", afterMs: 0 }
  #result: Redriven = { redriven: 0, failed: 0, failures: [] }
  #mode: "starting" | "waiting" | "atomic" | "plain" = "starting"
  /** The offsets that are neither marked nor reported as failures. Part N of a round begins at range N. */
  #pending: ReadonlyArray<Range>
  /** They include the round that is being written, so they are loaded again if that fails. */
  #marks: Marks | undefined
  #round: Round<Job> = []
  /** How many copies of a letter have made a transaction abort, by the letter's id. */
  readonly #refusals = new Map<string, { readonly count: number; readonly reason: string }>()
  #stalls = 0
  readonly #id: string
  readonly #sends: Claim["sends"]
  /** Empty until the first claim. */
  #claimant = ""
  #hasUnansweredJobs = false
  /** The claim that this redrive waits for, and the size of the marks during its last pauses. */
  #rival = { claimant: "", size: 0, pauses: 0 }
  #mayOverlap = false

  /** `id` is unique to this call. */
  constructor(selected: ReadonlyArray<Range>, id: string, discards: boolean) {
    this.#id = id
    this.#sends = discards ? [] : selected
    this.#pending = selected
  }

  get step(): Step<Job> {
    return this.#step
  }

  get result(): Redriven {
    return this.#result
  }

  /** Whether another redrive may send, or may have sent, the job of a letter that this call has marked. */
  get mayOverlap(): boolean {
    return this.#mayOverlap
  }

  /** What becomes of this call's claim if it exits now. */
  get release(): Claim | undefined {
    if (this.#claimant === "") return undefined
    const isUnsure = this.#hasUnansweredJobs || this.#step._tag === "Send" || this.#step._tag === "Mark"
    return { claimant: this.#claimant, state: isUnsure ? "abandoned" : "ended", sends: this.#sends }
  }

  loaded(marks: Marks): void {
    this.#expect("Load")
    const before = lengthOf(this.#pending)
    this.#marks = marks
    this.#pending = this.#pending.flatMap((range) => marks.remaining(range))
    const hasAdvanced = lengthOf(this.#pending) < before
    if (hasAdvanced) this.#stalls = 0
    const isActive = this.#mode === "atomic" || this.#mode === "plain"
    const hasLostTurn = isActive && marks.claims.get(this.#claimant)?.state !== "held"
    this.#mayOverlap ||= hasLostTurn
    if (this.#pending.length === 0) this.#readNext()
    else if (hasLostTurn) this.#claim()
    else if (isActive) this.#readInTurn(marks)
    else if (this.#mode === "waiting" && hasAdvanced) this.#wait()
    else this.#step = { _tag: this.#stalls < STALLS_MAX ? "Fence" : "Stalled" }
  }

  fenced(hasTransactions: boolean): void {
    this.#expect("Fence")
    this.#mode = hasTransactions ? "atomic" : "plain"
    const before = this.#claimant
    this.#claimant = hasTransactions ? this.#id + ATOMIC : this.#id
    if (this.#claimant === before) this.#step = { _tag: "Load", afterMs: 0 }
    else this.#claim()
  }

  claimed(): void {
    this.#expect("Claim")
    this.#step = { _tag: "Load", afterMs: 0 }
  }

  read(round: Round<Job>): void {
    this.#expect("Read")
    assert(round.length > 0 && round.length <= this.#pending.length, "a round has a part for each of the first ranges")
    for (const [index, part] of round.entries()) {
      const { from, end } = this.#pending[index]!
      assert(from < part.end && part.end <= end, "a part is the beginning of its range")
      assert(
        part.entries.every(({ offset }, at, all) => offset > (all[at - 1]?.offset ?? from - 1) && offset < part.end),
        "the letters of a part are within it, and in order"
      )
    }
    this.#round = this.#untilRefusal(round)
    const jobs = jobsOf(this.#round)
    this.#step = this.#mode === "atomic" ? { _tag: "Commit", jobs, marks: this.#mark() } : { _tag: "Send", jobs }
  }

  /** All jobs are stored, except those in `failed`, which has the reasons. Unanswered ones may be stored too. */
  sent(failed: ReadonlyMap<Job | undefined, string>, worst: "refused" | "denied" | "unanswered"): void {
    this.#expect("Send")
    this.#hasUnansweredJobs ||= worst === "unanswered"
    const afterSend = (entry: Entry<Job>): Entry<Job> => {
      const reason = failed.get(entry.copies[0])
      return reason === undefined
        ? { ...entry, copies: [] }
        : afterRefusals(entry, worst === "refused" ? 1 : entry.copies.length, reason)
    }
    this.#round = this.#round.map((part) => ({ ...part, entries: part.entries.map(afterSend) }))
    const jobs = jobsOf(this.#round)
    this.#step = jobs.length > 0 ? { _tag: "Send", jobs } : { _tag: "Mark", marks: this.#mark() }
  }

  /** The round's marks are committed, and a `Load` would see them. */
  marked(): void {
    this.#expect(this.#mode === "atomic" ? "Commit" : "Mark")
    const letters = this.#lettersOf(this.#round)
    const { redriven, failed, failures } = this.#result
    const problems = letters.flatMap(({ id, entry }) =>
      entry.problem === undefined ? [] : { id, reason: entry.problem }
    )
    this.#result = {
      redriven: redriven + letters.length - problems.length,
      failed: failed + problems.length,
      failures: [...failures, ...problems].slice(0, FAILURES_MAX)
    }
    for (const { id } of letters) this.#refusals.delete(id)
    this.#mayOverlap ||= this.#unfenced("abandoned")
      .flatMap(({ sends }) => sends)
      .some((sent) =>
        letters.some(
          ({ partition, entry: { offset } }) => partition === sent.partition && sent.from <= offset && offset < sent.end
        )
      )
    this.#pending = this.#pending
      .map((range, at) => ({ ...range, from: this.#round[at]?.end ?? range.from }))
      .filter(({ from, end }) => from < end)
    this.#stalls = 0
    this.#step = { _tag: "Load", afterMs: 0 }
  }

  /** The transaction was aborted, because a topic has refused this job. */
  refused(job: Job, reason: string): void {
    this.#expect("Commit")
    const letter = this.#lettersOf(this.#round).find(({ entry }) => entry.copies[0] === job)
    assert(letter !== undefined, "a refused job belongs to the round")
    const { id } = letter
    this.#refusals.set(id, { count: (this.#refusals.get(id)?.count ?? 0) + 1, reason })
    this.#step = { _tag: "Fence" }
  }

  /** The transaction was fenced, or has timed out. It may have been committed before. */
  superseded(): void {
    this.#expect("Commit")
    this.#stalls++
    this.#wait()
  }

  #expect(tag: Step<Job>["_tag"]): void {
    assert(this.#step._tag === tag, "a result belongs to the current step of the redrive")
  }

  #lettersOf(round: Round<Job>): Array<{ id: string; partition: number; partAt: number; entry: Entry<Job> }> {
    return round.flatMap(({ entries }, partAt) => {
      const { partition } = this.#pending[partAt]!
      return entries.map((entry) => ({ id: `${partition}:${entry.offset}`, partition, partAt, entry }))
    })
  }

  #wait(): void {
    this.#mode = "waiting"
    this.#step = { _tag: "Load", afterMs: Math.min(PAUSE_MS * 2 ** Math.max(1, this.#stalls), PAUSE_MS_MAX) }
  }

  #claim(): void {
    this.#step = { _tag: "Claim", claim: { claimant: this.#claimant, state: "held", sends: this.#sends } }
  }

  #unfenced(state: Claim["state"]): Array<Claim> {
    const isFenced = ({ claimant }: Claim): boolean =>
      this.#mode === "atomic" && claimant.endsWith(ATOMIC) && claimant !== this.#claimant
    return [...this.#marks!.claims.values()].filter((claim) => claim.state === state && !isFenced(claim))
  }

  #readInTurn({ size }: Marks): void {
    const [first] = this.#unfenced("held")
    assert(first !== undefined, "a call waits for its turn only while it holds a claim")
    const { claimant } = first
    const pauses = claimant === this.#rival.claimant && size === this.#rival.size ? this.#rival.pauses + 1 : 0
    this.#rival = { claimant, size, pauses }
    if (claimant === this.#claimant) this.#readNext()
    else if (pauses < CLAIM_PAUSES_MAX)
      this.#step = { _tag: "Load", afterMs: Math.min(PAUSE_MS * 2 ** pauses, PAUSE_MS_MAX) }
    else this.#step = { _tag: "Claim", claim: { ...first, state: "abandoned" } }
  }

  #readNext(): void {
    this.#step = this.#pending.length === 0 ? { _tag: "Done" } : { _tag: "Read", ranges: this.#pending }
  }

  /** A refused job gets its own round, because a group that reads uncommitted records runs the jobs of each aborted one. */
  #untilRefusal(round: Round<Job>): Round<Job> {
    const letters = this.#lettersOf(round)
    const letter = letters.find(({ id }) => this.#refusals.has(id))
    if (letter === undefined) return round
    const { id, partAt, entry } = letter
    const [earlier, part] = [round.slice(0, partAt), round[partAt]!]
    if (letter === letters[0]) {
      const { count, reason } = this.#refusals.get(id)!
      return [...earlier, { ...part, entries: [afterRefusals(entry, count, reason)], end: entry.offset + 1 }]
    }
    const entries = part.entries.slice(0, part.entries.indexOf(entry))
    return entries.length === 0 ? earlier : [...earlier, { ...part, entries, end: entry.offset }]
  }

  #mark(): Array<RecordInput> {
    return this.#round.flatMap((part, at) => this.#markPart(part, { ...this.#pending[at]!, end: part.end }))
  }

  /** Marks all offsets but those of the failures, so that other groups' letters are not read again. */
  #markPart({ entries, end, sample }: Part<Job>, range: Range): Array<RecordInput> {
    const marks = this.#marks!
    assert(lengthOf(marks.remaining(range)) === end - range.from, "no letter of a round is marked yet")
    const failed = entries.filter(({ problem }) => problem !== undefined).map(({ offset }) => offset)
    const records = [range.from, ...failed.map((offset) => offset + 1)]
      .map((from, at) => ({ ...range, from, end: failed[at] ?? end }))
      .filter((done) => done.from < done.end)
      .map((done) => marks.add(done))
    return sample === undefined ? records : [...records, ...marks.addSample(sample)]
  }
}
