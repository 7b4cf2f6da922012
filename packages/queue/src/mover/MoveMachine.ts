/**
 * Decides what the elected mover of a wait topic does next. It is pure: the shell calls `next`, performs the step, and
 * reports the result. If a step fails, the shell discards the machine, and makes a new one from the stable offsets.
 *
 * All jobs of a partition stay there equally long, so only the first one needs watching. After its stay, a job hops to
 * the partition that fits its remaining time. Due times are the broker's, so a wrong local clock makes no job early.
 *
 * A job holds up those behind it in its last partition. So jobs hop together, at the start of each window of time, and
 * only those that are due within that window enter the last partition, in the order of their due times.
 *
 * The jobs that leave together form a round, which is one transaction. Without transactions, a round commits an intent,
 * makes its copies, and commits its offsets. A machine that inherits an intent skips the jobs whose copies it finds.
 * If it cannot search everywhere, the copies that it may have missed count as attempts.
 */

import { splitWait, type Wait, withRepeats } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { CLOCK_PARTITION, PRECISION_MS, partitionFor, STAY_MS } from "@chronik-effect/client/jobs/JobTopics.ts"
import { WaitTimes } from "@chronik-effect/client/jobs/WaitTimes.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { type Copy, dueContentOf, FoundCopies, hopOf, REFUSED_WAIT_MS, substituteOf } from "./Copies.ts"
import { Lane, type Position, type Progress, type WaitPage } from "./Lane.ts"

/** Lets jobs that are due within this time share a round. */
const ROUND_INTERVAL_MS = 20
/** Keeps a transaction short, because an open one holds back the destination's workers. */
const ROUND_BYTES_MAX = 1024 * 1024
const JOB_OVERHEAD_BYTES = 100
/** Until the term ends, a moved job is kept at least this long, because a backup that has already begun may need it. */
const DELETE_INTERVAL_MS = 60_000
/** How old a reading of the broker's clock may be when a job leaves, and while jobs only wait. */
const CLOCK_AGE_MS_MAX = 60_000
const IDLE_CLOCK_AGE_MS_MAX = 600_000
/** A smaller difference from the last reading may be the delay of a request or a transaction. */
const CLOCK_STEP_MS_MIN = 5_000
/** If the next round is this near, it also commits the offsets that have only passed markers. */
const NEAR_MS = 250
/** After a refused job, more of them are expected for this long. */
const REFUSING_MS = 5_000
const LAST_PARTITION = partitionFor(0)

export type Step =
  /** Pass the committed records of both topics from this time on to `found`. */
  | { readonly _tag: "Search"; readonly sinceMs: number }
  | { readonly _tag: "Fetch"; readonly from: ReadonlyArray<Position> }
  | { readonly _tag: "ReadClock" }
  | { readonly _tag: "Transact"; readonly copies: ReadonlyArray<Copy>; readonly offsets: ReadonlyArray<Progress> }
  | { readonly _tag: "Copy"; readonly copies: ReadonlyArray<Copy> }
  | { readonly _tag: "Commit"; readonly offsets: ReadonlyArray<Progress> }
  | { readonly _tag: "Delete"; readonly before: ReadonlyArray<Position> }
  /** Wait for this local time, for a record at one of the positions, or for the end of the term. */
  | { readonly _tag: "Wait"; readonly untilMs: number; readonly watched: ReadonlyArray<Position> }
  | { readonly _tag: "Stop" }

export interface Situation {
  /** The time on a local monotonic clock. */
  readonly localMs: number
  readonly canTransact: boolean
  readonly isEnding: boolean
}

export interface Outcome {
  readonly copy: Copy
  readonly result: "stored" | "refused" | "too large"
}

const pauseUntil = (untilMs: number): Step => ({ _tag: "Wait", untilMs, watched: [] })

const windowStartOf = (ms: number): number => ms - (ms % PRECISION_MS)

const bytesOf = ({ key, value, headers }: ReadRecord): number =>
  [key, value, ...headers.map((one) => one.value)].reduce((sum, at) => sum + (at?.length ?? 0), JOB_OVERHEAD_BYTES)

/** A round's offsets pass all its jobs, so a job without an outcome would be lost. */
function failuresOf(copies: ReadonlyArray<Copy>, outcomes: ReadonlyArray<Outcome>): ReadonlyArray<Outcome> {
  const open = new Set(copies)
  for (const { copy } of outcomes) assert(open.delete(copy), "each outcome belongs to another job of its round")
  assert(open.size === 0, "a round accounts for every job")
  return outcomes.filter(({ result }) => result === "refused" || result === "too large")
}

export class MoveMachine {
  readonly #destination: string
  readonly #lanes: ReadonlyArray<Lane>
  readonly #times: WaitTimes = new WaitTimes()
  #found: FoundCopies | undefined
  #hasFoundAll: boolean = false
  /** The steps that are decided. The first one is being performed. */
  #plan: Array<Step> = []
  /** A time of the broker, and a later moment on the local clock. */
  #clock: { readonly brokerMs: number; readonly localMs: number } | undefined
  /** With `new time`, the other partitions may have been read before the clock partition's last record was written. */
  #view: "stale" | "new time" | "fresh" = "stale"
  #markedAtMs: number
  #isStuck: boolean = false
  #refusedAtMs: number | undefined

  /** `stored` are the group's offsets. They must be read after every earlier transaction has ended. */
  constructor(destination: string, stored: ReadonlyArray<Progress>, localMs: number) {
    this.#destination = destination
    this.#markedAtMs = localMs
    // All records of the clock partition count.
    const resumed = stored.filter(({ partition }) => partition !== CLOCK_PARTITION)
    this.#lanes = STAY_MS.map(
      (_, partition) =>
        new Lane(resumed.find((one) => one.partition === partition) ?? { partition, offset: 0, metadata: "" })
    )
    const intentTimes = this.#lanes.flatMap(({ inherited }) => inherited?.sinceMs ?? [])
    if (intentTimes.length === 0) return
    this.#found = new FoundCopies(destination)
    this.#plan = [{ _tag: "Search", sinceMs: Math.min(...intentTimes) }]
  }

  /** Returns the same step until its result is reported. Once the term is ending, only a begun round goes on. */
  next(situation: Situation): Step {
    const isReading = ["Search", "Fetch", "ReadClock"].includes(this.#plan[0]?._tag ?? "")
    if (situation.isEnding && (isReading || this.#isStuck)) this.#plan = []
    if (this.#plan.length === 0) this.#plan = situation.isEnding ? this.#planEnd() : this.#planWork(situation)
    return this.#plan[0]!
  }

  /** Takes a record of a search. `partition` is undefined for the destination. */
  found(partition: number | undefined, record: ReadRecord): void {
    assert(this.#plan[0]?._tag === "Search" && this.#found !== undefined, "only a search finds copies")
    const lane = partition === undefined || partition === CLOCK_PARTITION ? undefined : this.#lanes[partition]
    if (partition === undefined) this.#found.addArrived(record)
    // Only a record that still waits can stand for another one.
    else if (lane && record.offset >= lane.offset) this.#found.addWaiting(record)
  }

  confirmSearch(isComplete: boolean): void {
    assert(this.#plan.shift()?._tag === "Search", "only a search can be incomplete")
    this.#hasFoundAll = isComplete
  }

  /** A partition that could not be read has no page. */
  confirmFetch(pages: ReadonlyArray<WaitPage>, localMs: number): void {
    const step = this.#plan.shift()
    assert(step?._tag === "Fetch", "pages answer a fetch")
    for (const { partition, records } of pages) {
      // A record that has just arrived shows the broker's time. If that has stepped, the last reading is useless.
      const arrivedMs = this.#lanes[partition]!.isAtEnd ? records.at(-1)?.timestamp : undefined
      if (this.#clock && arrivedMs !== undefined && Math.abs(arrivedMs - this.#brokerMs(localMs)) > CLOCK_STEP_MS_MIN)
        this.#clock = undefined
    }
    for (const { partition } of step.from) this.#lanes[partition]!.isAtEnd = false
    for (const page of pages) this.#lanes[page.partition]!.add(page, localMs)
    const ticks = this.#lanes[CLOCK_PARTITION]!.records.splice(0)
    for (const tick of ticks) {
      this.#times.add(tick)
      if (this.#clock && tick.timestamp > this.#brokerMs(localMs)) this.#clock = { brokerMs: tick.timestamp, localMs }
    }
    this.#view = ticks.length > 0 ? "new time" : "fresh"
  }

  confirmClock(brokerMs: number, localMs: number): void {
    assert(this.#plan.shift()?._tag === "ReadClock", "a time answers a reading of the clock")
    this.#clock = { brokerMs, localMs }
  }

  confirmTransaction(outcomes: ReadonlyArray<Outcome>): void {
    const step = this.#plan.shift()
    assert(step?._tag === "Transact", "only a transaction stores copies and offsets together")
    assert(failuresOf(step.copies, outcomes).length === 0, "a transaction that commits has stored all its copies")
    this.#confirmOffsets(step.offsets)
  }

  /** The round goes on until each of its jobs is stored somewhere, because giving up could repeat the others. */
  confirmCopy(outcomes: ReadonlyArray<Outcome>, localMs: number): void {
    const step = this.#plan.shift()
    assert(step?._tag === "Copy", "only a copy can fail in part")
    const failed = failuresOf(step.copies, outcomes)
    this.#isStuck = failed.some(({ copy }) => copy.partition !== undefined)
    if (failed.length === 0) return
    this.#refusedAtMs = localMs
    const copies = failed.map(({ copy, result }) => substituteOf(copy, result === "too large"))
    this.#plan.unshift({ _tag: "Copy", copies })
    if (this.#isStuck) this.#plan.unshift(pauseUntil(localMs + REFUSED_WAIT_MS))
  }

  confirmDelete(deleted: ReadonlyArray<Position>): void {
    assert(this.#plan.shift()?._tag === "Delete", "only a deletion deletes")
    for (const { partition, offset } of deleted) this.#lanes[partition]!.deletedOffset = offset
  }

  /** Reports the success of a step that has no result. */
  confirm(): void {
    const step = this.#plan.shift()
    assert(step?._tag === "Wait" || step?._tag === "Commit", "a step's result is not left out")
    if (step._tag === "Commit") this.#confirmOffsets(step.offsets)
    else this.#view = "stale"
  }

  #confirmOffsets(offsets: ReadonlyArray<Progress>): void {
    this.#view = "stale"
    for (const { partition, offset } of offsets) this.#lanes[partition]!.confirmCommit(offset)
    if (!this.#lanes.some((lane) => lane.mayHaveCopy(lane.offset))) this.#found = undefined
  }

  #planWork({ localMs, canTransact }: Situation): Array<Step> {
    const empty = this.#lanes.filter(({ records }) => records.length === 0)
    const from = empty.map(({ partition, fetchOffset }) => ({ partition, offset: fetchOffset }))
    if (this.#view === "stale") return [{ _tag: "Fetch", from }]
    if (localMs >= this.#markedAtMs + DELETE_INTERVAL_MS) {
      const deletion = this.#planDeletion()
      this.#markedAtMs = localMs
      this.#mark()
      if (deletion.length > 0) return deletion
    }
    let untilMs = Number.POSITIVE_INFINITY
    if (empty.length < this.#lanes.length) {
      if (this.#clock === undefined) return [{ _tag: "ReadClock" }]
      const leftMs = Math.min(...this.#lanes.map((lane) => this.#nextLeavesAt(lane))) - this.#brokerMs(localMs)
      const staleAtMs = this.#clock.localMs + (leftMs > 0 ? IDLE_CLOCK_AGE_MS_MAX : CLOCK_AGE_MS_MAX)
      if (localMs >= staleAtMs) return [{ _tag: "ReadClock" }]
      if (leftMs <= 0) return this.#planRound(localMs, canTransact)
      untilMs = Math.min(localMs + leftMs, staleAtMs)
    }
    if (this.#view === "new time") return [pauseUntil(localMs + ROUND_INTERVAL_MS)]
    // The clock's offset tells a test that everything is moved which its skip has made due.
    const isSettled = empty.every(({ isAtEnd }) => isAtEnd)
    const offsets = this.#advanced(isSettled).map(({ progress }) => progress)
    if (offsets[0] !== undefined && (offsets[0].partition === CLOCK_PARTITION || untilMs > localMs + NEAR_MS))
      return [{ _tag: "Commit", offsets }]
    if (!isSettled) untilMs = Math.min(untilMs, localMs + NEAR_MS)
    if (this.#deletable.some(({ committedOffset, deletedOffset }) => committedOffset > deletedOffset))
      untilMs = Math.min(untilMs, this.#markedAtMs + DELETE_INTERVAL_MS)
    return [{ _tag: "Wait", untilMs, watched: from }]
  }

  #planRound(localMs: number, canTransact: boolean): Array<Step> {
    const nowMs = this.#brokerMs(localMs)
    const due = this.#lanes.filter((lane) => this.#nextLeavesAt(lane) <= nowMs)
    let bytes = 0
    const copies = due.flatMap((lane, at) => {
      // A burst passes through one partition at a time, which therefore gets the room that the others leave.
      const bytesMax = bytes + Math.max(1, (ROUND_BYTES_MAX - bytes) / (due.length - at))
      // Later jobs stay out of a repeated round, because they would inherit its count of copies.
      const end = lane.mayHaveCopy(lane.offset) ? lane.inherited!.end : Number.POSITIVE_INFINITY
      const taken: Array<Copy | undefined> = []
      for (const record of lane.records) {
        const job = splitWait(record)
        if (bytes >= bytesMax || record.offset >= end || this.#leavesAt(lane, record, job.wait) > nowMs) break
        bytes += bytesOf(record)
        taken.push(this.#copyOf(lane, record, job, nowMs))
      }
      lane.records.splice(0, taken.length)
      return taken.filter((copy) => copy !== undefined)
    })
    // A job holds up those behind it in its next partition.
    copies.sort((a, b) => this.#dueAt(a.job.wait) - this.#dueAt(b.job.wait))
    const offsets = this.#advanced(false).map(({ progress }) => progress)
    assert(due.length > 0 && offsets.length >= due.length, "a round advances each partition that it takes jobs from")
    const isBehind = due.some((lane) => (lane.records.length > 0 ? this.#nextLeavesAt(lane) <= nowMs : !lane.isAtEnd))
    const pause = pauseUntil(isBehind ? localMs : localMs + ROUND_INTERVAL_MS)
    if (canTransact && !this.#expectsRefusal(copies, localMs)) return [{ _tag: "Transact", copies, offsets }, pause]
    const intents = due.map((lane) => lane.intentAt(nowMs))
    return [{ _tag: "Commit", offsets: intents }, { _tag: "Copy", copies }, { _tag: "Commit", offsets }, pause]
  }

  /** A refused job aborts its transaction, and a group that reads uncommitted records would run the others twice. */
  #expectsRefusal(copies: ReadonlyArray<Copy>, localMs: number): boolean {
    if (this.#refusedAtMs === undefined) return false
    const isRecent = localMs < this.#refusedAtMs + REFUSING_MS
    return copies.some(
      ({ job, partition }) => partition === undefined && (isRecent || job.wait.delayMs === REFUSED_WAIT_MS)
    )
  }

  /** Returns undefined if an earlier mover has made the copy. */
  #copyOf(lane: Lane, record: ReadRecord, job: Copy["job"], nowMs: number): Copy | undefined {
    const dueContent = (): Copy["record"] => dueContentOf(this.#destination, lane.partition, record, job.content)
    if (lane.mayHaveCopy(record.offset) && this.#found?.has(dueContent(), record.timestamp)) return undefined
    const sinceMs = this.#startOf(lane, job.wait.sinceMs)
    const dueAtMs = this.#dueAt({ ...job.wait, sinceMs })
    if (dueAtMs > nowMs) {
      // The mover's clock may be the wrong one, so the copy gets no time from it, and waits for the rest like a new job.
      const wait = sinceMs === job.wait.sinceMs ? job.wait : { ...job.wait, sinceMs: 0, delayMs: dueAtMs - nowMs }
      return hopOf({ ...job, wait }, windowStartOf(dueAtMs) > nowMs ? Math.max(dueAtMs - nowMs, PRECISION_MS) : 0)
    }
    const repeats = lane.mayHaveCopy(record.offset) && !this.#hasFoundAll ? lane.inherited!.copies : 0
    return { job, partition: undefined, record: { ...withRepeats(dueContent(), repeats), timestamp: nowMs } }
  }

  /** This may be the last mover before the offsets expire, and only a deletion outlasts them. */
  #planEnd(): Array<Step> {
    this.#isStuck = false
    this.#mark()
    return [...this.#planDeletion(), { _tag: "Stop" }]
  }

  #planDeletion(): Array<Step> {
    const lanes = this.#deletable.filter(({ markedOffset, deletedOffset }) => markedOffset > deletedOffset)
    for (const lane of lanes) assert(lane.markedOffset <= lane.committedOffset, "only moved jobs are deleted")
    const before = lanes.map(({ partition, markedOffset }) => ({ partition, offset: markedOffset }))
    return before.length > 0 ? [{ _tag: "Delete", before }] : []
  }

  #mark(): void {
    for (const lane of this.#lanes) lane.markedOffset = lane.committedOffset
  }

  /** The next mover needs the skips. */
  get #deletable(): ReadonlyArray<Lane> {
    return this.#lanes.filter(({ partition }) => partition !== CLOCK_PARTITION || !this.#times.hasSkips)
  }

  #advanced(withClock: boolean): ReadonlyArray<Lane> {
    return this.#lanes.filter(
      ({ partition, offset, committedOffset }) =>
        offset > committedOffset && (withClock || partition !== CLOCK_PARTITION)
    )
  }

  /** The broker's time, never ahead of it. */
  #brokerMs(localMs: number): number {
    assert(this.#clock !== undefined, "no job is timed before the broker's clock was read")
    return Math.floor(this.#clock.brokerMs + localMs - this.#clock.localMs)
  }

  /** An append time is rounded down, so a wait that is measured from it takes a millisecond more. */
  #dueAt(wait: Wait): number {
    return this.#times.endOf(wait) + 1
  }

  #nextLeavesAt(lane: Lane): number {
    const [first] = lane.records
    return first === undefined ? Number.POSITIVE_INFINITY : this.#leavesAt(lane, first, splitWait(first).wait)
  }

  /** A wait has begun before its record was read. A later time is from before the broker's clock has stepped back. */
  #startOf({ readAtMs }: Lane, storedMs: number): number {
    const readMs = this.#brokerMs(readAtMs)
    return storedMs > readMs + CLOCK_STEP_MS_MIN ? readMs : storedMs
  }

  #leavesAt(lane: Lane, record: ReadRecord, wait: Wait): number {
    const { partition } = lane
    const stayEndMs = this.#dueAt({ sinceMs: this.#startOf(lane, record.timestamp), delayMs: STAY_MS[partition]! })
    const needsHop = partition !== LAST_PARTITION && wait.delayMs !== STAY_MS[partition]
    const dueAtMs = this.#dueAt({ ...wait, sinceMs: this.#startOf(lane, wait.sinceMs) })
    return Math.min(needsHop ? windowStartOf(stayEndMs) : stayEndMs, dueAtMs)
  }
}
