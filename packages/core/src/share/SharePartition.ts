/**
 * The delivery rules for one share partition: which records are available, which member holds the others, and how often
 * each was delivered.
 *
 * Only unfinished records are tracked, as runs of offsets with the same state. Any other offset below `nextOffset` is
 * finished. The lock limit counts unfinished records, so one slow record does not stall the records behind it.
 *
 * Changes take effect at once and are never undone. `LedPartition` holds back every response until the state that it
 * depends on is committed, and discards this object if a write fails.
 */

import { assert, costlyAssertions } from "../base/Assert.ts"
import type { ShareGroupSettings } from "../config/ShareGroupSettings.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { type Acknowledgement, AcknowledgeType, STANDS_FOR } from "./Acknowledgements.ts"
import type { Acquisition } from "./Acquisition.ts"
import { DeadLetterQueue } from "./DeadLetterQueue.ts"
import { type DeadRange, type DeliveredRange, type DeliveryState, recordsIn, sizeOf } from "./DeliveryState.ts"
import type { LogBatch } from "./ShareLog.ts"
import type { ShareError } from "./ShareRequest.ts"
import type { ShareStatistics } from "./ShareStatistics.ts"

/** A fetch may exceed the lock limit to finish a batch, but not this limit, which bounds the stored state. */
export const UNFINISHED_MAX = 20_000

interface Run {
  firstOffset: number
  lastOffset: number
  deliveryCount: number
  /** The member that holds the lock, or undefined if the records are available. */
  holder: string | undefined
  lockedUntil: number
  /** Set until the response with these records is sent. The lock does not run meanwhile. */
  unsent: Acquisition | undefined
  /** How many records were first delivered together with these. */
  width: number
  /** Set from `#finish` until `#removeFinished`. */
  isFinished: boolean
}

const isHeldBy = (run: Run, memberId: string): boolean => run.holder === memberId && run.unsent === undefined

const NOT_HELD: ShareError = {
  errorCode: ErrorCode.INVALID_RECORD_STATE,
  message: "The member does not hold these records. Their lock may have expired, or they are already acknowledged."
}

export class SharePartition {
  readonly deadLetters: DeadLetterQueue
  /** Whether the stored state is out of date. An acquisition alone does not outdate it. The writer resets this. */
  isChanged = false
  readonly #settings: () => ShareGroupSettings
  readonly #statistics: ShareStatistics
  readonly #skippedTo: number | undefined
  /** Invariant: ascending, disjoint, and below `#nextOffset`. */
  #runs: Array<Run>
  #nextOffset: number
  #unfinished: number
  #locked = 0
  #redelivered: number
  #deleted: number
  #nextExpiry = Number.POSITIVE_INFINITY

  constructor(state: DeliveryState, settings: () => ShareGroupSettings, statistics: ShareStatistics) {
    this.#settings = settings
    this.#statistics = statistics
    this.#runs = state.unfinished.map((range) => ({
      ...range,
      holder: undefined,
      lockedUntil: 0,
      unsent: undefined,
      width: sizeOf(range),
      isFinished: false
    }))
    this.#nextOffset = state.nextOffset
    this.#unfinished = recordsIn(state.unfinished)
    this.#redelivered = state.redelivered
    this.#deleted = state.deleted
    this.#skippedTo = state.skippedTo
    this.deadLetters = new DeadLetterQueue(state, statistics)
    if (costlyAssertions) this.#assertInvariants()
  }

  get startOffset(): number {
    return this.#runs[0]?.firstOffset ?? this.#nextOffset
  }
  get locked(): number {
    return this.#locked
  }
  get redelivered(): number {
    return this.#redelivered
  }
  /** No lock expires before this time. */
  get nextExpiry(): number {
    return this.#nextExpiry
  }
  /** The lowest offset that a fetch can acquire. Infinite if nothing is available and no new record may be added. */
  get fetchOffset(): number {
    if (this.#locked < this.#unfinished) return this.#runs.find((run) => run.holder === undefined)!.firstOffset
    return this.#room > 0 ? this.#nextOffset : Number.POSITIVE_INFINITY
  }
  get #room(): number {
    return this.deadLetters.isFull ? 0 : Math.min(this.#settings().recordLocksMax, UNFINISHED_MAX) - this.#unfinished
  }

  /** An attempt in progress is stored as made only if `storesAttempts`. A failover is not the record's fault. */
  snapshot(leaderEpoch: number, storesAttempts: boolean): DeliveryState {
    if (costlyAssertions) this.#assertInvariants()
    const unfinished: Array<Pick<Run, keyof DeliveredRange>> = []
    for (const { firstOffset, lastOffset, holder, deliveryCount: count } of this.#runs) {
      const deliveryCount = storesAttempts || holder === undefined ? count : count - 1
      const last = unfinished.at(-1)
      if (last?.lastOffset === firstOffset - 1 && last.deliveryCount === deliveryCount) last.lastOffset = lastOffset
      else unfinished.push({ firstOffset, lastOffset, deliveryCount })
    }
    return {
      leaderEpoch,
      nextOffset: this.#nextOffset,
      unfinished,
      redelivered: this.#redelivered,
      deleted: this.#deleted,
      skippedTo: this.#skippedTo,
      ...this.deadLetters.snapshot()
    }
  }

  /** Acquires what it may of a batch. The caller offers consecutive batches, from `fetchOffset` until `isDone`. */
  acquire(acquisition: Acquisition, batch: LogBatch): void {
    assert(!acquisition.isDone, "no record may be acquired after one was declined")
    if (!batch.isDeliverable) return this.#skipTo(batch.lastOffset + 1)
    if (this.#locked < this.#unfinished) this.#redeliver(acquisition, batch)
    if (acquisition.isDone || this.#nextOffset > batch.lastOffset) return
    const firstOffset = Math.max(this.#nextOffset, batch.firstOffset)
    const offered = batch.lastOffset - firstOffset + 1
    const count = acquisition.admitNew(offered, this.#room, UNFINISHED_MAX - this.#unfinished)
    if (count === 0) return
    const lastOffset = firstOffset + count - 1
    const lock = { holder: acquisition.memberId, lockedUntil: 0, unsent: acquisition }
    this.#nextOffset = lastOffset + 1
    this.#unfinished += count
    assert(this.#unfinished <= UNFINISHED_MAX, "the unfinished records must stay within their limit")
    if (this.#lock(acquisition, { firstOffset, lastOffset, deliveryCount: 1 })) {
      const run = this.#runs.at(-1)!
      assert(run.unsent === acquisition && run.lastOffset === firstOffset - 1, "a fetch may extend only its own run")
      run.lastOffset = lastOffset
      run.width = sizeOf(run)
    } else this.#runs.push({ firstOffset, lastOffset, deliveryCount: 1, ...lock, width: count, isFinished: false })
  }

  #redeliver(acquisition: Acquisition, batch: LogBatch): void {
    const runs = this.#runs
    for (let at = this.#indexOf(batch.firstOffset); at < runs.length && !acquisition.isDone; at++) {
      const run = runs[at]!
      if (run.firstOffset > batch.lastOffset) return
      if (run.holder !== undefined) continue
      const offered = Math.min(run.lastOffset, batch.lastOffset) - run.firstOffset + 1
      const count = acquisition.admitAgain(offered, run.deliveryCount, run.width)
      if (count === 0) return
      this.#splitAt(run.firstOffset + count)
      run.deliveryCount++
      run.holder = acquisition.memberId
      run.unsent = acquisition
      this.#lock(acquisition, run)
    }
  }

  /** Returns whether the range extends the previous range of the acquisition. */
  #lock(acquisition: Acquisition, range: DeliveredRange): boolean {
    this.#locked += sizeOf(range)
    assert(this.#locked <= this.#unfinished, "only unfinished records can be locked")
    return acquisition.add(range)
  }

  /** Starts the locks of an acquisition whose response is being sent. */
  sent(acquisition: Acquisition, now: number): void {
    for (const run of this.#runs) {
      if (run.unsent !== acquisition) continue
      run.unsent = undefined
      this.#startLock(run, now)
      if (run.deliveryCount > 1) this.#countRedelivered(sizeOf(run))
      this.#statistics.acquired += sizeOf(run)
    }
    if (costlyAssertions) this.#assertInvariants()
  }

  /** Makes the records of an acquisition available again, without counting an attempt that no member saw. */
  takeBack(acquisition: Acquisition): void {
    for (const run of this.#runs) {
      if (run.unsent !== acquisition) continue
      run.unsent = undefined
      run.deliveryCount--
      this.#unlock(run)
    }
    if (costlyAssertions) this.#assertInvariants()
  }

  #unlock(run: Run): void {
    assert(run.holder !== undefined, "only locked records can be unlocked")
    assert(run.unsent === undefined, "a lock must not end while its response is still to be sent")
    run.holder = undefined
    this.#locked -= sizeOf(run)
  }

  #startLock(run: Run, now: number): void {
    run.lockedUntil = now + this.#settings().lockDurationMs
    this.#nextExpiry = Math.min(this.#nextExpiry, run.lockedUntil)
  }

  /** Gives up the records that the log no longer has. Returns how many. */
  dropDeleted(logStartOffset: number): number {
    const before = this.#unfinished + Math.max(0, logStartOffset - this.#nextOffset)
    this.#skipTo(logStartOffset)
    this.#deleted += before - this.#unfinished
    return before - this.#unfinished
  }

  /** Finishes the records of a newly loaded state whose last attempt ended in a crash. */
  finishExhausted(): void {
    for (const run of this.#runs)
      if (run.deliveryCount >= this.#settings().deliveryCountMax) this.#finishUnlocked(run, "exhausted")
    this.#removeFinished()
  }

  /** Finishes the records below `offset` without delivering them. Locked records can still be acknowledged. */
  #skipTo(offset: number): void {
    if (this.#locked < this.#unfinished && this.fetchOffset < offset) {
      this.#splitAt(offset)
      this.#runs = this.#runs.filter((run) => run.holder !== undefined || run.firstOffset >= offset)
      this.#unfinished = recordsIn(this.#runs)
      this.isChanged = true
    }
    if (this.#nextOffset >= offset) return
    this.#nextOffset = offset
    this.isChanged = true
  }

  /** Applies all acknowledgements or none. Offsets below the start offset are ignored. */
  acknowledge(memberId: string, all: ReadonlyArray<Acknowledgement>, now: number): ShareError | undefined {
    const { startOffset } = this
    const ranges = all.filter(({ lastOffset }) => lastOffset >= startOffset)
    for (const range of ranges) {
      const error = this.#check(memberId, Math.max(range.firstOffset, startOffset), range)
      if (error !== undefined) return error
    }
    for (const range of ranges) {
      const { firstOffset, lastOffset } = range
      this.#splitAt(firstOffset)
      this.#splitAt(lastOffset + 1)
      for (const run of this.#runs.slice(this.#indexOf(firstOffset), this.#indexOf(lastOffset + 1))) {
        assert(isHeldBy(run, memberId), "a member may acknowledge only the records that it holds")
        assert(firstOffset <= run.firstOffset, "an acknowledgement must cover whole runs")
        this.#apply(run, range, now)
      }
    }
    this.#removeFinished()
    return undefined
  }

  #check(memberId: string, firstOffset: number, { lastOffset, type }: Acknowledgement): ShareError | undefined {
    if (lastOffset >= this.#nextOffset && this.#runs.length > 0)
      return { errorCode: ErrorCode.INVALID_REQUEST, message: `Offset ${lastOffset} has not been delivered.` }
    for (let offset = firstOffset, at = this.#indexOf(offset); offset <= lastOffset; at++) {
      const run = this.#runs[at]
      if (run === undefined || run.firstOffset > offset || !isHeldBy(run, memberId)) return NOT_HELD
      offset = run.lastOffset + 1
    }
    if (type !== AcknowledgeType.RENEW || this.#settings().allowsRenewal) return undefined
    const message = "The group does not allow renewing locks. Set its config share.renew.acknowledge.enable to true."
    return { errorCode: ErrorCode.INVALID_RECORD_STATE, message }
  }

  #apply(run: Run, { type, standsFor }: Acknowledgement, now: number): void {
    switch (type) {
      case AcknowledgeType.RENEW:
        this.#statistics.renewed += sizeOf(run)
        return this.#startLock(run, now)
      case AcknowledgeType.RELEASE:
        if (standsFor === STANDS_FOR.declined) run.deliveryCount--
        return this.#release(run, "released")
      case AcknowledgeType.REJECT:
        this.#statistics.rejected += sizeOf(run)
        return this.#finish(run, "rejected")
      case AcknowledgeType.ACCEPT:
        this.#countAccepted(sizeOf(run), standsFor)
        return this.#finish(run, undefined)
      default:
        assert(type === AcknowledgeType.GAP, "an acknowledgement must have a known type")
        return this.#finish(run, undefined)
    }
  }

  #countAccepted(count: number, standsFor: number | undefined): void {
    if (standsFor === STANDS_FOR.retried) {
      this.#statistics.released += count
      // The copy arrives as a new record, so its delivery can only be counted now.
      this.#countRedelivered(count)
    } else if (standsFor === STANDS_FOR.rejected || standsFor === STANDS_FOR.exhausted) {
      this.#statistics[standsFor === STANDS_FOR.rejected ? "rejected" : "released"] += count
      this.deadLetters.count(count, "deadLettered")
    } else this.#statistics.accepted += count
  }

  #countRedelivered(count: number): void {
    this.#redelivered += count
    this.#statistics.redelivered += count
  }

  #release(run: Run, reason: "released" | "expired"): void {
    this.#statistics[reason] += sizeOf(run)
    if (run.deliveryCount >= this.#settings().deliveryCountMax) return this.#finish(run, "exhausted")
    this.#unlock(run)
    this.isChanged = true
  }

  #finish(run: Run, cause: DeadRange["cause"] | undefined): void {
    this.#unlock(run)
    this.#finishUnlocked(run, cause)
  }

  #finishUnlocked(run: Run, cause: DeadRange["cause"] | undefined): void {
    assert(run.holder === undefined, "a lock must end before its records are finished")
    run.isFinished = true
    this.#unfinished -= sizeOf(run)
    this.isChanged = true
    if (cause !== undefined) this.deadLetters.add(run, cause)
  }

  #removeFinished(): void {
    this.#runs = this.#runs.filter((run) => !run.isFinished)
    if (costlyAssertions) this.#assertInvariants()
  }

  /** Releases the member's records. Returns whether it held any. */
  releaseAll(memberId: string): boolean {
    const held = this.#runs.filter((run) => isHeldBy(run, memberId))
    for (const run of held) this.#release(run, "released")
    this.#removeFinished()
    return held.length > 0
  }

  expireLocks(now: number): void {
    if (now < this.#nextExpiry) return
    this.#nextExpiry = Number.POSITIVE_INFINITY
    for (const run of this.#runs) {
      if (run.holder === undefined || run.unsent !== undefined) continue
      if (run.lockedUntil <= now) this.#release(run, "expired")
      else this.#nextExpiry = Math.min(this.#nextExpiry, run.lockedUntil)
    }
    this.#removeFinished()
  }

  /** Makes all locks older, for the test kit's clock. */
  ageLocks(ms: number): void {
    for (const run of this.#runs) run.lockedUntil -= ms
    this.#nextExpiry -= ms
  }

  /** Returns the index of the first run that ends at or after `offset`. */
  #indexOf(offset: number): number {
    let low = 0
    for (let high = this.#runs.length; low < high;) {
      const middle = (low + high) >> 1
      if (this.#runs[middle]!.lastOffset < offset) low = middle + 1
      else high = middle
    }
    return low
  }

  #splitAt(offset: number): void {
    const at = this.#indexOf(offset)
    const run = this.#runs[at]
    if (run === undefined || run.firstOffset >= offset) return
    this.#runs.splice(at + 1, 0, { ...run, firstOffset: offset })
    run.lastOffset = offset - 1
  }

  #assertInvariants(): void {
    let previous = -1
    for (const run of this.#runs) {
      assert(previous < run.firstOffset && sizeOf(run) > 0, "runs must be ascending, disjoint and not empty")
      assert(run.lastOffset < this.#nextOffset, "a run must be below the next offset")
      assert(!run.isFinished, "a finished run must be removed")
      assert(run.deliveryCount >= (run.holder === undefined ? 0 : 1), "a lock must count as a delivery")
      if (run.unsent !== undefined) assert(run.holder === run.unsent.memberId, "unsent records must be locked")
      else if (run.holder !== undefined) assert(this.#nextExpiry <= run.lockedUntil, "no lock may expire unnoticed")
      previous = run.lastOffset
    }
    const held = this.#runs.filter((run) => run.holder !== undefined)
    assert(this.#locked === recordsIn(held), "the count of locked records must match the runs")
    assert(this.#unfinished === recordsIn(this.#runs), "the count of unfinished records must match the runs")
  }
}
