/**
 * The follower of one partition in one epoch. It appends the leader's requests to its log, and acknowledges the prefix
 * that it has verified.
 *
 * `Replica` owns the follower, and passes it only the requests from its leader, in its epoch, addressed to this
 * replica. A new follower is created for each epoch, so a verified position never outlives the epoch in which it was
 * checked (rule 1).
 */
import { assert } from "../base/Assert.ts"
import { type Agreement, hintFor, holdsPrevious, lastAgreed, wellFormed } from "./Divergence.ts"
import type { Batch, Frame, Marker, ReplicaId } from "./Frame.ts"
import { comparePoints, maxPoint, minPoint, NOWHERE, type Point } from "./Point.ts"
import type { Seat } from "./Seat.ts"

export class Follower<D> {
  readonly leader: ReplicaId
  readonly epoch: number
  readonly #seat: Seat<D>
  /**
   * The end of the prefix that was verified against this leader in this epoch. It is enqueued but may not be durable.
   * Never decreases.
   */
  #verified: Point | undefined
  #acknowledged: Point = NOWHERE
  /** The end of the latest request that has not been fully acknowledged. */
  #owed: Point | undefined
  /** The latest session between the leader and this replica. Requests from an older session may still arrive. */
  #session = 0
  /** The value from the leader's last request; see `Frame.heldByAll`. */
  heldByAll = 0
  /**
   * The write that must be durable before any acknowledgement is sent: the promise raised by the first accepted request
   * (rule 9), or a new log start.
   */
  #answersAfter = 0
  /** Whether the records that the current request truncates were saved to a file. */
  #isSaved = false

  constructor(seat: Seat<D>, leader: ReplicaId, epoch: number) {
    this.#seat = seat
    this.leader = leader
    this.epoch = epoch
  }

  get verified(): Point | undefined {
    return this.#verified
  }

  receive(frame: Frame<D>): void {
    const { log } = this.#seat
    assert(
      frame.epoch === this.epoch && log.promised <= this.epoch,
      "an append request must be accepted only at or above the promise"
    )
    if (!wellFormed(frame)) return
    const continues = this.#continues(frame)
    const held = continues || holdsPrevious(log, frame)
    if (!held && frame.previous.offset !== frame.logStartOffset) {
      const hint = hintFor(log, frame.previous)
      const { session, previous } = frame
      this.#seat.answer(this.leader, { _tag: "Mismatch", epoch: this.epoch, session, previous, hint })
      if (frame.acknowledged === true) this.#seat.event({ _tag: "Forgot", acknowledged: previous })
      return
    }
    if (!continues && !this.#mayTake(frame, held)) return
    // Rule 9: accepting a request raises the promise, before anything else in the request is written.
    if (log.promised < this.epoch) this.#answersAfter = log.promise(this.epoch, false)
    if (!held) this.#cut(frame.previous, frame, true)
    this.#session = Math.max(this.#session, frame.session)
    this.heldByAll = frame.heldByAll
    if (!continues) this.#append(frame, lastAgreed(log, frame))
    else if (frame.end.offset > frame.previous.offset) log.appendBatches(frame.batches, frame.end.offset)
    this.#verified = maxPoint(this.#verified ?? NOWHERE, frame.end)
    this.#commit(frame)
    this.#owed = maxPoint(this.#owed ?? NOWHERE, frame.end)
    this.#acknowledge(false)
  }

  /** Sends one acknowledgement for all requests that have just become durable. */
  durable(): void {
    if (this.#owed !== undefined) this.#acknowledge(true)
  }

  /**
   * Returns whether the request continues exactly at the log end, in the latest epoch, so that there is nothing to
   * compare. Nearly all requests do.
   */
  #continues({ previous, markers, batches, bulk }: Frame<D>): boolean {
    const { markers: held, watermarks } = this.#seat.log
    if (bulk || markers.length > 0) return false
    if (previous.offset !== watermarks.logEndOffset || previous.epoch !== held.latestEpoch) return false
    return batches.length === 0 || batches[0]!.baseOffset >= previous.offset
  }

  /** Returns whether the request can be applied now. Any records that it replaces are saved first. */
  #mayTake(frame: Frame<D>, held: boolean): boolean {
    const { log } = this.#seat
    const { agreed, contradicted } = held ? lastAgreed(log, frame) : { agreed: frame.previous, contradicted: true }
    if (!contradicted || agreed.offset >= log.end.offset) return true
    const isCommitted = agreed.offset < log.watermarks.highWatermark
    const reason = log.markers.missUnclean(frame.uncleanEpoch) ? "unclean" : isCommitted ? "committed" : "unknown"
    const fromOffset = Math.max(agreed.offset, log.start.offset)
    const state = this.#seat.save({ fromOffset, end: log.end, reason }, frame)
    this.#isSaved = state === "saved"
    return state !== "saving"
  }

  /** Truncates the log only if the request conflicts with it, and then appends the missing entries. */
  #append(frame: Frame<D>, agreement: Agreement): void {
    const { log } = this.#seat
    const { agreed } = agreement
    const batches = frame.batches.filter(
      (batch) => batch.endOffset > agreed.offset && !this.#standsForGap(batch, agreed.offset, frame.markers)
    )
    const grows = agreement.contradicted || comparePoints(agreed, log.end) === 0
    if (!grows) {
      assert(
        comparePoints(agreed, frame.end) === 0,
        "an append request that changes nothing must be entirely in the log"
      )
      return
    }
    if (agreement.contradicted) this.#cut(agreed, frame, comparePoints(agreed, log.start) < 0)
    const markers = frame.markers.filter((marker) => marker.epoch > agreed.epoch)
    if (frame.bulk) {
      if (comparePoints(frame.end, agreed) > 0) log.appendBulk(markers, batches, frame.end)
    } else {
      this.#appendInOrder(markers, batches, frame.end.offset)
    }
    assert(comparePoints(log.end, frame.end) === 0, "after an append, the log must end where the request ends")
  }

  /**
   * Returns whether the batch is a filler that must be skipped; see `Batch`. A batch that spans the log start (after
   * DeleteRecords) is kept whole.
   */
  #standsForGap({ baseOffset, endOffset }: Batch<D>, agreedOffset: number, markers: ReadonlyArray<Marker>): boolean {
    if (baseOffset < agreedOffset && agreedOffset !== this.#seat.log.start.offset) return true
    return markers.some(({ offset }) => baseOffset < offset && offset < endOffset)
  }

  #appendInOrder(markers: ReadonlyArray<Marker>, batches: ReadonlyArray<Batch<D>>, endOffset: number): void {
    const { log } = this.#seat
    let taken = 0
    const takeUntil = (offset: number): void => {
      const from = taken
      while (taken < batches.length && batches[taken]!.baseOffset < offset) taken++
      if (offset > log.end.offset) log.appendBatches(batches.slice(from, taken), offset)
    }
    for (const marker of markers) {
      takeUntil(marker.offset)
      log.appendMarker(marker)
    }
    takeUntil(endOffset)
  }

  /**
   * Truncates the log at `to`, or resets it if nothing before `to` remains. Truncating below the high watermark is
   * allowed only across an unclean election (rule 21), or if the records were saved.
   */
  #cut(to: Point, frame: Frame<D>, whole: boolean): void {
    const { log } = this.#seat
    assert(
      this.#verified === undefined || comparePoints(this.#verified, to) <= 0,
      "records verified against a leader must not be truncated in its epoch"
    )
    const unclean = this.#isSaved || log.markers.missUnclean(frame.uncleanEpoch)
    this.#isSaved = false
    const { highWatermark } = log.watermarks
    if (whole) log.reset(to, unclean, frame.uncleanEpoch >= 0 && frame.uncleanEpoch <= to.epoch, frame.startState)
    else log.truncate(to, unclean && to.offset < highWatermark)
    // The high watermark fell in an unclean election or rose in a reset. Announce it, so that no cached copy keeps the
    // old value.
    const { highWatermark: offset } = log.watermarks
    if (offset !== highWatermark) this.#seat.event({ _tag: "HighWatermark", offset })
  }

  /** Advances the high watermark, but never beyond the prefix that this request has verified (rule 3). */
  #commit(frame: Frame<D>): void {
    const offset = Math.min(frame.highWatermark, frame.end.offset)
    const { log } = this.#seat
    if (log.committed(offset)) this.#seat.event({ _tag: "HighWatermark", offset })
    // Delete the records that the leader has deleted, or they would reappear if this replica became the leader.
    const moved = log.startAt(Math.min(frame.logStartOffset, log.watermarks.highWatermark))
    if (moved !== undefined) this.#answersAfter = moved
  }

  /** Acknowledges the verified prefix that is durable, never the log end (rule 1). */
  #acknowledge(partly: boolean): void {
    const { log } = this.#seat
    const { writes } = log
    assert(
      this.#verified !== undefined && this.#owed !== undefined,
      "an acknowledgement must follow an accepted request"
    )
    if (writes.durableSequence < this.#answersAfter) return
    const verified = minPoint(this.#verified, writes.durablePosition)
    const whole = comparePoints(verified, this.#owed) >= 0
    if (!whole && !(partly && comparePoints(verified, this.#acknowledged) > 0)) return
    assert(comparePoints(verified, this.#acknowledged) >= 0, "an acknowledgement must not be lower than an earlier one")
    this.#acknowledged = verified
    if (whole) this.#owed = undefined
    const { highWatermark } = log.watermarks
    this.#seat.answer(this.leader, {
      _tag: "Acknowledgement",
      epoch: this.epoch,
      session: this.#session,
      verified,
      highWatermark,
      logStartOffset: log.durableStart
    })
  }
}
