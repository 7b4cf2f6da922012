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
export interface Round<Job> {
  readonly entries: ReadonlyArray<Entry<Job>>
  readonly end: number
  readonly sample?: Sample | undefined
}

export type Step<Job> =
  | { readonly _tag: "Load"; readonly afterMs: number }
  | { readonly _tag: "Fence" }
  /** This step and `Mark` end once a `Load` would see their records. The shell stores `release` when it exits. */
  | { readonly _tag: "Claim"; readonly claim: Claim }
  | { readonly _tag: "Read"; readonly range: Range }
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

const jobsOf = <Job>(entries: ReadonlyArray<Entry<Job>>): Array<Job> =>
  entries.flatMap(({ copies }) => copies.slice(0, 1))

const afterRefusals = <Job>({ offset, copies }: Entry<Job>, count: number, reason: string): Entry<Job> => ({
  offset,
  copies: copies.slice(count),
  problem: copies.length > count ? undefined : reason
})

export class RedriveMachine<Job> {
  #step: Step<Job> = { _tag: "Load", afterMs: 0 }
  #result: Redriven = { redriven: 0, failed: 0, failures: [] }
  #mode: "starting" | "waiting" | "atomic" | "plain" = "starting"
  /** The offsets that are neither marked nor reported as failures. A round begins at the first one. */
  #pending: ReadonlyArray<Range>
  /** They include the round that is being written, so they are loaded again if that fails. */
  #marks: Marks | undefined
  #round: Round<Job> = { entries: [], end: 0 }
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
    const { from, end } = this.#pending[0]!
    assert(from < round.end && round.end <= end, "a round is the beginning of its range")
    assert(
      round.entries.every(({ offset }, at, all) => offset > (all[at - 1]?.offset ?? from - 1) && offset < round.end),
      "the letters of a round are within it, and in order"
    )
    this.#round = this.#untilRefusal(round)
    const jobs = jobsOf(this.#round.entries)
    this.#step = this.#mode === "atomic" ? { _tag: "Commit", jobs, marks: this.#mark() } : { _tag: "Send", jobs }
  }

  /** All jobs are stored, except those in `failed`, which has the reasons. Unanswered ones may be stored too. */
  sent(failed: ReadonlyMap<Job | undefined, string>, worst: "refused" | "denied" | "unanswered"): void {
    this.#expect("Send")
    this.#hasUnansweredJobs ||= worst === "unanswered"
    const entries = this.#round.entries.map((entry) => {
      const reason = failed.get(entry.copies[0])
      return reason === undefined
        ? { ...entry, copies: [] }
        : afterRefusals(entry, worst === "refused" ? 1 : entry.copies.length, reason)
    })
    this.#round = { ...this.#round, entries }
    const jobs = jobsOf(entries)
    this.#step = jobs.length > 0 ? { _tag: "Send", jobs } : { _tag: "Mark", marks: this.#mark() }
  }

  /** The round's marks are committed, and a `Load` would see them. */
  marked(): void {
    this.#expect(this.#mode === "atomic" ? "Commit" : "Mark")
    const { entries, end } = this.#round
    const { redriven, failed, failures } = this.#result
    const problems = entries.flatMap((one) =>
      one.problem === undefined ? [] : { id: this.#idOf(one), reason: one.problem }
    )
    this.#result = {
      redriven: redriven + entries.length - problems.length,
      failed: failed + problems.length,
      failures: [...failures, ...problems].slice(0, FAILURES_MAX)
    }
    for (const entry of entries) this.#refusals.delete(this.#idOf(entry))
    const range = this.#pending[0]!
    this.#mayOverlap ||= this.#unfenced("abandoned")
      .flatMap(({ sends }) => sends.filter(({ partition }) => partition === range.partition))
      .some((sent) => entries.some(({ offset }) => sent.from <= offset && offset < sent.end))
    this.#pending = end < range.end ? this.#pending.with(0, { ...range, from: end }) : this.#pending.slice(1)
    this.#stalls = 0
    this.#step = { _tag: "Load", afterMs: 0 }
  }

  /** The transaction was aborted, because a topic has refused this job. */
  refused(job: Job, reason: string): void {
    this.#expect("Commit")
    const entry = this.#round.entries.find(({ copies }) => copies[0] === job)
    assert(entry !== undefined, "a refused job belongs to the round")
    const id = this.#idOf(entry)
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

  #idOf({ offset }: Entry<Job>): string {
    return `${this.#pending[0]!.partition}:${offset}`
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
    const [range] = this.#pending
    this.#step = range === undefined ? { _tag: "Done" } : { _tag: "Read", range }
  }

  /** A refused job gets its own round, because a group that reads uncommitted records runs the jobs of each aborted one. */
  #untilRefusal(round: Round<Job>): Round<Job> {
    const at = round.entries.findIndex((entry) => this.#refusals.has(this.#idOf(entry)))
    const entry = round.entries[at]
    if (entry === undefined) return round
    if (at > 0) return { ...round, entries: round.entries.slice(0, at), end: entry.offset }
    const { count, reason } = this.#refusals.get(this.#idOf(entry))!
    return { ...round, entries: [afterRefusals(entry, count, reason)], end: entry.offset + 1 }
  }

  /** Marks all offsets but those of the failures, so that other groups' letters are not read again. */
  #mark(): Array<RecordInput> {
    const marks = this.#marks!
    const { entries, end, sample } = this.#round
    const range = { ...this.#pending[0]!, end }
    assert(lengthOf(marks.remaining(range)) === end - range.from, "no letter of a round is marked yet")
    const failed = entries.filter(({ problem }) => problem !== undefined).map(({ offset }) => offset)
    const records = [range.from, ...failed.map((offset) => offset + 1)]
      .map((from, at) => ({ ...range, from, end: failed[at] ?? end }))
      .filter((done) => done.from < done.end)
      .map((done) => marks.add(done))
    return sample === undefined ? records : [...records, ...marks.addSample(sample)]
  }
}
