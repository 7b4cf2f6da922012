/**
 * The follower of one partition in one epoch. It appends the records that the leader sends, and acknowledges the prefix
 * of its log that it has verified to match the leader's log.
 *
 * `Replica` owns the follower, and passes it only the requests from its leader, in its epoch, addressed to this
 * replica. A new follower is created for each epoch, so a verified position never outlives the epoch in which it was
 * checked (rule 1).
 */

import { assert } from "../base/Assert.ts"
import type { AppendRequest, Batch, EpochStartRecord, ReplicaId } from "./AppendRequest.ts"
import { type Agreement, containsPrevious, hintFor, isWellFormed, lastAgreed } from "./Divergence.ts"
import { comparePositions, maxPosition, minPosition, NO_POSITION, type OffsetAndEpoch } from "./OffsetAndEpoch.ts"
import { isContiguous, type ProposalEntry } from "./Proposal.ts"
import type { ReplicaContext } from "./ReplicaContext.ts"

/** Whether an appended entry of a proposal may be acknowledged now, later or never. */
export type EntryState = "durable" | "writing" | "withdrawn"

export class Follower<D> {
  readonly leader: ReplicaId
  readonly epoch: number
  readonly #context: ReplicaContext<D>
  /**
   * The end of the prefix that was verified against this leader in this epoch. Its records are queued for writing, but
   * may not be durable yet. Never decreases.
   */
  #verified: OffsetAndEpoch | undefined
  #acknowledged: OffsetAndEpoch = NO_POSITION
  /** The verified position after the latest request, until it is acknowledged. */
  #pendingAckEnd: OffsetAndEpoch | undefined
  /** The highest `AppendRequest.session` received. Requests from an older session may still arrive. */
  #session = 0
  /** The value from the leader's last request; see `AppendRequest.heldByAll`. */
  heldByAll = 0
  /**
   * The sequence number of a write that must be durable before any acknowledgement is sent. That write stores either a
   * new log start offset or this replica's promise to reject earlier epochs (rule 9).
   */
  #acknowledgeAfter = 0
  /** Whether the records that the current request truncates were saved to a file. */
  #isSaved = false
  /** The leader's high watermark in the first request that reached it. */
  #caughtUpOffset = Number.POSITIVE_INFINITY

  constructor(context: ReplicaContext<D>, leader: ReplicaId, epoch: number) {
    this.#context = context
    this.leader = leader
    this.epoch = epoch
  }

  get verified(): OffsetAndEpoch | undefined {
    return this.#verified
  }

  /** Whether this follower has acknowledged everything that the leader had committed at some time in this epoch. */
  get hasCaughtUp(): boolean {
    return this.#acknowledged.epoch === this.epoch && this.#acknowledged.offset >= this.#caughtUpOffset
  }

  receive(request: AppendRequest<D>): void {
    const { log } = this.#context
    assert(
      request.epoch === this.epoch && log.promised <= this.epoch,
      "an accepted append request must be from this epoch, and no later epoch may have been promised"
    )
    if (!isWellFormed(request)) return
    const continues = this.#continuesAtEnd(request)
    const held = continues || containsPrevious(log, request)
    if (!held && request.previous.offset !== request.logStartOffset) {
      const hint = hintFor(log, request.previous)
      const { session, previous } = request
      this.#context.respond(this.leader, { _tag: "Mismatch", epoch: this.epoch, session, previous, hint })
      if (request.acknowledged === true) this.#context.event({ _tag: "Forgot", acknowledged: previous })
      return
    }
    if (!continues && !this.#mayAccept(request, held)) return
    // Rule 9: by accepting a request, the replica promises to reject earlier epochs. The promise is written before
    // anything in the request.
    if (log.promised < this.epoch) this.#acknowledgeAfter = log.promise(this.epoch, false)
    if (!held) this.#truncate(request.previous, request, true)
    this.#session = Math.max(this.#session, request.session)
    this.heldByAll = request.heldByAll
    if (!continues) this.#append(request, lastAgreed(log, request))
    else if (request.end.offset > request.previous.offset) log.appendBatches(request.batches, request.end.offset)
    this.#verified = maxPosition(this.#verified ?? NO_POSITION, request.end)
    if (request.end.offset >= request.highWatermark)
      this.#caughtUpOffset = Math.min(this.#caughtUpOffset, request.highWatermark)
    this.#commit(request)
    // This includes entries that are still being written, or a probe's response would make the leader resend them.
    this.#pendingAckEnd = this.#verified
    this.#acknowledge(false)
  }

  /** Returns whether the entry starts at the log end, and all of the log is verified in its epoch and session. */
  continuesWith(entry: ProposalEntry<D>): boolean {
    const verified = this.#verified
    if (entry.epoch !== this.epoch || entry.session !== this.#session) return false
    if (verified?.epoch !== entry.epoch || verified.offset !== entry.baseOffset) return false
    const hasReachedLeader = this.#caughtUpOffset < Number.POSITIVE_INFINITY
    return hasReachedLeader && this.#context.log.end.offset === entry.baseOffset && isContiguous(entry)
  }

  appendEntry(entry: ProposalEntry<D>): void {
    const { log } = this.#context
    assert(
      entry.epoch === log.promised && entry.epoch === log.end.epoch && entry.baseOffset === log.end.offset,
      "an entry must continue the log, in the promised epoch"
    )
    if (entry.batches.length > 0) log.appendBatches(entry.batches, entry.endOffset)
    this.#verified = log.end
    this.heldByAll = entry.heldByAll
    const committed = Math.min(entry.highWatermark, entry.endOffset)
    if (log.committed(committed)) this.#context.event({ _tag: "HighWatermark", offset: committed })
  }

  /** Applies the conditions of an acknowledgement to an entry that ends at this position (rule 41). */
  stateOf(epoch: number, endOffset: number): EntryState {
    const verified = this.#verified
    if (epoch !== this.epoch || verified?.epoch !== epoch || verified.offset < endOffset) return "withdrawn"
    const { durableSequence, durablePosition } = this.#context.log.writes
    const isDurable = durablePosition.epoch === epoch && durablePosition.offset >= endOffset
    return isDurable && durableSequence >= this.#acknowledgeAfter ? "durable" : "writing"
  }

  /** Sends one acknowledgement for all requests that have just become durable. */
  durable(): void {
    if (this.#pendingAckEnd !== undefined) this.#acknowledge(true)
  }

  /**
   * Returns whether the request continues exactly at the log end, in the latest epoch, so that there is nothing to
   * compare. Nearly all requests do.
   */
  #continuesAtEnd({ previous, markers, batches, bulk }: AppendRequest<D>): boolean {
    const { markers: held, watermarks } = this.#context.log
    if (bulk || markers.length > 0) return false
    if (previous.offset !== watermarks.logEndOffset || previous.epoch !== held.latestEpoch) return false
    return batches.length === 0 || batches[0]!.baseOffset >= previous.offset
  }

  /** Returns whether the request can be applied now. Any records that it replaces are saved first. */
  #mayAccept(request: AppendRequest<D>, held: boolean): boolean {
    const { log } = this.#context
    const { agreed, contradicted } = held ? lastAgreed(log, request) : { agreed: request.previous, contradicted: true }
    if (!contradicted || agreed.offset >= log.end.offset) return true
    const isCommitted = agreed.offset < log.watermarks.highWatermark
    const reason = log.markers.lacksUnclean(request.uncleanEpoch) ? "unclean" : isCommitted ? "committed" : "unknown"
    const fromOffset = Math.max(agreed.offset, log.start.offset)
    const state = this.#context.save({ fromOffset, end: log.end, reason }, request)
    this.#isSaved = state === "saved"
    return state !== "saving"
  }

  /** Truncates the log only if the request conflicts with it, and then appends the missing entries. */
  #append(request: AppendRequest<D>, agreement: Agreement): void {
    const { log } = this.#context
    const { agreed } = agreement
    const batches = request.batches.filter(
      (batch) => batch.endOffset > agreed.offset && !this.#isFiller(batch, agreed.offset, request.markers)
    )
    const grows = agreement.contradicted || comparePositions(agreed, log.end) === 0
    if (!grows) {
      assert(
        comparePositions(agreed, request.end) === 0,
        "an append request that changes nothing must be entirely in the log"
      )
      return
    }
    if (agreement.contradicted) this.#truncate(agreed, request, comparePositions(agreed, log.start) < 0)
    const markers = request.markers.filter((marker) => marker.epoch > agreed.epoch)
    if (request.bulk) {
      if (comparePositions(request.end, agreed) > 0) log.appendBulk(markers, batches, request.end)
    } else {
      this.#appendInOrder(markers, batches, request.end.offset)
    }
    assert(comparePositions(log.end, request.end) === 0, "after an append, the log must end where the request ends")
  }

  /**
   * Returns whether the batch is a filler (an empty batch that covers compacted offsets) that must be skipped; see
   * `Batch`. A batch that spans the log start (after DeleteRecords) is kept whole.
   */
  #isFiller(
    { baseOffset, endOffset }: Batch<D>,
    agreedOffset: number,
    markers: ReadonlyArray<EpochStartRecord>
  ): boolean {
    if (baseOffset < agreedOffset && agreedOffset !== this.#context.log.start.offset) return true
    return markers.some(({ offset }) => baseOffset < offset && offset < endOffset)
  }

  #appendInOrder(markers: ReadonlyArray<EpochStartRecord>, batches: ReadonlyArray<Batch<D>>, endOffset: number): void {
    const { log } = this.#context
    let appendedCount = 0
    const appendUntil = (offset: number): void => {
      const from = appendedCount
      while (appendedCount < batches.length && batches[appendedCount]!.baseOffset < offset) appendedCount++
      if (offset > log.end.offset) log.appendBatches(batches.slice(from, appendedCount), offset)
    }
    for (const marker of markers) {
      appendUntil(marker.offset)
      log.appendEpochStart(marker)
    }
    appendUntil(endOffset)
  }

  /**
   * Truncates the log at `to`, or resets it if nothing before `to` remains. Records below the high watermark may be
   * removed only if this log missed an unclean election (rule 21), or if they were first saved to a file.
   */
  #truncate(to: OffsetAndEpoch, request: AppendRequest<D>, whole: boolean): void {
    const { log } = this.#context
    assert(
      this.#verified === undefined || comparePositions(this.#verified, to) <= 0,
      "records verified against a leader must not be truncated in its epoch"
    )
    const unclean = this.#isSaved || log.markers.lacksUnclean(request.uncleanEpoch)
    this.#isSaved = false
    const { highWatermark } = log.watermarks
    if (whole) log.reset(to, unclean, request.uncleanEpoch >= 0 && request.uncleanEpoch <= to.epoch, request.startState)
    else log.truncate(to, unclean && to.offset < highWatermark)
    // Announce a changed high watermark, so that no cached copy keeps the old value. It can fall after an unclean
    // election, or rise in a reset.
    const { highWatermark: offset } = log.watermarks
    if (offset !== highWatermark) this.#context.event({ _tag: "HighWatermark", offset })
  }

  /** Advances the high watermark, but never beyond the prefix that this request has verified (rule 3). */
  #commit(request: AppendRequest<D>): void {
    const offset = Math.min(request.highWatermark, request.end.offset)
    const { log } = this.#context
    if (log.committed(offset)) this.#context.event({ _tag: "HighWatermark", offset })
    // Delete the records that the leader has deleted, or they would reappear if this replica became the leader.
    const startSequence = log.startAt(Math.min(request.logStartOffset, log.watermarks.highWatermark))
    if (startSequence !== undefined) this.#acknowledgeAfter = startSequence
  }

  /** Acknowledges the verified prefix that is durable, never the log end (rule 1). */
  #acknowledge(allowPartial: boolean): void {
    const { log } = this.#context
    const { writes } = log
    assert(
      this.#verified !== undefined && this.#pendingAckEnd !== undefined,
      "an acknowledgement must follow an accepted request"
    )
    if (writes.durableSequence < this.#acknowledgeAfter) return
    const verified = minPosition(this.#verified, writes.durablePosition)
    const whole = comparePositions(verified, this.#pendingAckEnd) >= 0
    if (!whole && !(allowPartial && comparePositions(verified, this.#acknowledged) > 0)) return
    assert(
      comparePositions(verified, this.#acknowledged) >= 0,
      "an acknowledgement must not be lower than an earlier one"
    )
    this.#acknowledged = verified
    if (whole) this.#pendingAckEnd = undefined
    const { highWatermark } = log.watermarks
    this.#context.respond(this.leader, {
      _tag: "Acknowledgement",
      epoch: this.epoch,
      session: this.#session,
      verified,
      highWatermark,
      logStartOffset: log.durableStart
    })
  }
}
