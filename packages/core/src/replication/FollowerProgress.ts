/**
 * The leader's view of one follower in the current epoch, including the requests in flight. It is a cursor into the log
 * and holds no records. There are two modes:
 *
 * - *probe*: the match position is unknown. One request without records is sent at a time, at `next`. The response is
 *   either an acknowledgement or a hint that skips an epoch (rule 8).
 * - *replicate*: requests are pipelined from `next`, bounded by bytes and count (Raft dissertation 10.2.1). `next` runs
 *   ahead of `match`.
 *
 * Invariant: `match` <= `next` in replicate mode. `match` never decreases, unless the replica shows that it has
 * restarted from an empty log. Lowering it is always safe.
 */

import { assert } from "../base/Assert.ts"
import { EPOCHS_MAX } from "../log/LeaderEpochs.ts"
import type { ReplicaId } from "./AppendRequest.ts"
import type { ReplicaOptions } from "./Assignment.ts"
import { comparePositions, maxPosition, NO_POSITION, type OffsetAndEpoch } from "./OffsetAndEpoch.ts"

type Watermarks = { readonly highWatermark: number; readonly logStartOffset: number }

/**
 * How many times the retry interval doubles for a peer that never responds, such as a replica whose directory was
 * wiped.
 */
const DOUBLINGS_MAX = 3
/** How long records count as recent after the follower was last sent all of them. It covers the queue of a thin link. */
const RECENT_MS = 5_000
/** A consumer that sends no leader epoch reads from the former leader until it refreshes its metadata. */
export const STALE_METADATA_MS = 600_000
/** The longest delay of the high watermark during that time. */
export const READ_DELAY_MS_MAX = 20
/** After this many slow rounds in a row, a follower is as close as it can get (Raft dissertation 4.2.1). */
const SLOW_ROUNDS_MAX = 10
/** A follower lags by up to two rounds, which must stay well below the lag at which it leaves the in-sync set. */
const slowRoundMsMax = ({ lagTimeMaxMs }: ReplicaOptions): number => lagTimeMaxMs / 6

/**
 * What a follower's next request holds, in the order of urgency. `new` records are those that a commit may wait for. The
 * others are catch-up: `blocking` if a commit or a leadership transfer waits for the follower, `recent` if it has only
 * just fallen behind, and otherwise `old`.
 */
export type Backlog = "none" | "new" | "blocking" | "recent" | "old"

/**
 * The most epoch starts in one request, and again in flight before it. The limit on the bytes in flight does not
 * count them.
 */
export const REQUEST_EPOCHS_MAX: number = EPOCHS_MAX / 4

export interface InflightAppend {
  readonly end: OffsetAndEpoch
  readonly bytes: number
  /** The high watermark that the follower will at least have once it has processed this request (rule 3). */
  readonly highWatermark: number
  /** The log start offset that the follower will at least have once it has processed this request. */
  readonly logStart: number
  /** False for an entry that waits for the next proposal. */
  readonly isSent: boolean
}

export class FollowerProgress {
  readonly replica: ReplicaId
  /**
   * The `configVersion` (version of the replica set) in which the leader started replicating to this follower.
   * Responses with another session come from an earlier assignment of the replica.
   */
  readonly session: number
  /**
   * The leader's log end offset when this session started. A new replica is not caught up until it reaches this offset,
   * because other replicas may have compacted away tombstones that it lacks (`AppendRequest.heldByAll`).
   */
  readonly sessionStartOffset: number
  /** Whether the replica counts toward the quorum. If not, it is a learner, which only receives the log. */
  counted: boolean
  mode: "probe" | "replicate" = "probe"
  /**
   * The position up to which the follower's log is durable and is known, in this epoch, to match the leader's log (rule
   * 1).
   */
  match: OffsetAndEpoch | undefined
  next: OffsetAndEpoch
  inflightBytes = 0
  readonly inflight: Array<InflightAppend> = []
  /** The high watermark that the follower has acknowledged. A value that was only sent may have been lost. */
  highWatermarkHeld = -1
  /** The durable log start offset that the follower has acknowledged. */
  logStartHeld = -1
  /** Whether `Sendable` was emitted and no send has been planned since. */
  sendable = false
  /** Whether the follower has asked the leader to wait. No probe is sent before `retryAtMs`. */
  paused = false
  retryAtMs = Number.POSITIVE_INFINITY
  /** When the oldest request in flight was made, or the follower last advanced. */
  awaitedSinceMs = 0
  /** Until when the first probe waits while the log is empty. Undefined if it does not wait, or was sent. */
  firstProbeMs: number | undefined
  inSync: boolean
  /** Whether the follower is out of sync, and has been behind for `lagTimeMaxMs` while this leader tracked it. */
  lags = false
  /** Whether the follower's process has exited or is out of reach, and has neither responded nor registered since. */
  hasExited = false
  readonly createdMs: number
  /** Whether this learner was reported as caught up. */
  caughtUp = false
  /**
   * When the follower last had the leader's whole log. As in Kafka, this is either now or the time of an earlier
   * response.
   */
  lastCaughtUpMs: number
  /**
   * A round ends when the follower has what the leader had at its start. This counts the consecutive rounds that took
   * longer than `caughtUpMs`, as all do under load if the follower is far away or has a slow disk.
   */
  slowRounds = 0
  lastResponseMs: number
  /** When the follower had last been sent the whole log, on the current connection. */
  lastSentAllMs = Number.NEGATIVE_INFINITY
  #sampledMs: number
  #sentAtMs = Number.NEGATIVE_INFINITY
  #timeouts = 0
  /** The value of `match` when the follower last rejected data sent after it. */
  #rejectedAt: OffsetAndEpoch | undefined
  #sampledLogEnd: number

  constructor(
    replica: ReplicaId,
    session: number,
    counted: boolean,
    next: OffsetAndEpoch,
    inSync: boolean,
    nowMs: number
  ) {
    this.replica = replica
    this.session = session
    this.counted = counted
    this.next = next
    this.sessionStartOffset = next.offset
    this.inSync = inSync
    this.createdMs = nowMs
    this.lastCaughtUpMs = inSync ? nowMs : Number.NEGATIVE_INFINITY
    this.lastResponseMs = nowMs
    this.#sampledMs = nowMs
    this.#sampledLogEnd = next.offset
  }

  /** Returns whether there is something to send and a request may be sent now. */
  hasWork(nowMs: number, logEnd: OffsetAndEpoch, log: Watermarks, options: ReplicaOptions): boolean {
    if (this.paused) return false
    if (this.firstProbeMs !== undefined && nowMs < this.firstProbeMs && logEnd.offset === 0) return false
    if (this.mode === "probe") return this.inflight.length === 0
    if (this.inflight.length >= options.inflightRequestsMax || this.inflightBytes >= options.inflightBytesMax)
      return false
    if (this.next.epoch - (this.match ?? this.next).epoch > REQUEST_EPOCHS_MAX) return false
    if (comparePositions(this.next, logEnd) < 0) return true
    return nowMs >= this.watermarksDueMs(log, options)
  }

  /** Returns the backlog, on the assumption that the other replicas can commit without this one. */
  backlog(nowMs: number, logEndOffset: number, { highWatermark }: Watermarks): Backlog {
    if (this.mode === "probe" || this.next.offset >= logEndOffset) return "none"
    if (this.next.offset >= highWatermark) return "new"
    return nowMs - Math.max(this.lastSentAllMs, this.lastCaughtUpMs) <= RECENT_MS ? "recent" : "old"
  }

  /**
   * Returns when an idle follower should get a request just to update its log start and high watermark, or Infinity if
   * it has both. The high watermark is delayed so that the next append can carry it. An extra request per append would
   * double the work of all replicas.
   */
  watermarksDueMs({ highWatermark, logStartOffset }: Watermarks, options: ReplicaOptions): number {
    if (this.inflight.length > 0 || this.mode === "probe") return Number.POSITIVE_INFINITY
    const offset = this.match?.offset ?? 0
    if (this.logStartHeld < Math.min(logStartOffset, offset)) return Number.NEGATIVE_INFINITY
    if (this.highWatermarkHeld >= Math.min(highWatermark, offset)) return Number.POSITIVE_INFINITY
    const mayBeRead = this.next.epoch > 0 && this.#sentAtMs - this.createdMs < STALE_METADATA_MS
    const delayMs = options.highWatermarkDelayMs
    return this.#sentAtMs + (mayBeRead ? Math.min(delayMs, READ_DELAY_MS_MAX) : delayMs)
  }

  sent(nowMs: number, end: OffsetAndEpoch, bytes: number, log: Watermarks, options: ReplicaOptions): void {
    const highWatermark = Math.min(log.highWatermark, end.offset)
    const logStart = Math.min(log.logStartOffset, end.offset)
    this.track(nowMs, { end, bytes, highWatermark, logStart, isSent: true }, options)
  }

  /**
   * Returns whether the follower has acknowledged the start of `epoch` and the log start, and has been sent everything
   * up to `offset`. It then needs nothing but the records from there on (rule 39).
   */
  isSteadyAt(epoch: number, offset: number, logStartOffset: number): boolean {
    if (this.mode !== "replicate" || this.sendable || !this.counted) return false
    return this.match?.epoch === epoch && this.next.offset === offset && this.logStartHeld >= logStartOffset
  }

  /** Records that the last request in flight has grown. */
  extended(end: OffsetAndEpoch, bytes: number): void {
    this.next = end
    this.inflightBytes += bytes
  }

  track(nowMs: number, request: InflightAppend, options: ReplicaOptions): void {
    const { end, bytes } = request
    assert(comparePositions(end, this.next) >= 0, "an append request must not end before it starts")
    assert(this.inflight.length < options.inflightRequestsMax, "the number of in-flight requests must be bounded")
    assert(
      this.mode === "replicate" || this.inflight.length === 0,
      "only one probe may be in flight at a time (rule 8)"
    )
    this.firstProbeMs = undefined
    this.#sentAtMs = nowMs
    if (this.inflight.length === 0) this.#await(nowMs, options.retryMs * (1 << this.#timeouts))
    this.inflight.push(request)
    this.inflightBytes += bytes
    if (this.mode === "replicate") this.next = end
  }

  acknowledged(nowMs: number, verified: OffsetAndEpoch, highWatermark: number, options: ReplicaOptions): void {
    // Use the latest value, not the maximum, because a follower that restarted may have a lower one than before.
    this.highWatermarkHeld = highWatermark
    const advanced = this.match === undefined || comparePositions(verified, this.match) > 0
    this.match = maxPosition(this.match ?? verified, verified)
    while (this.inflight.length > 0 && this.#isAcknowledged(this.inflight[0]!, this.match)) {
      this.inflightBytes -= this.inflight.shift()!.bytes
    }
    assert(this.inflightBytes >= 0, "in-flight bytes must not be negative")
    if (this.mode === "probe" && comparePositions(this.match, this.next) >= 0) {
      this.#clearInflight()
      this.mode = "replicate"
      this.next = this.match
    } else if (this.mode === "replicate") {
      this.next = maxPosition(this.next, this.match)
    }
    this.#sentAtMs = nowMs
    if (this.inflight.length === 0) this.retryAtMs = Number.POSITIVE_INFINITY
    else if (advanced) this.#await(nowMs, options.retryMs)
  }

  #await(nowMs: number, timeoutMs: number): void {
    this.awaitedSinceMs = nowMs
    this.retryAtMs = nowMs + timeoutMs
  }

  #isAcknowledged(request: InflightAppend, match: OffsetAndEpoch): boolean {
    if (request.highWatermark > this.highWatermarkHeld || request.logStart > this.logStartHeld) return false
    return comparePositions(request.end, match) <= 0
  }

  /** Probes at an earlier position, because the follower does not have the previous one. */
  probeFrom(next: OffsetAndEpoch): void {
    this.#clearInflight()
    this.mode = "probe"
    this.next = next
    // The probe must not wait behind other partitions' records, so `Sendable` is emitted again.
    this.sendable = false
  }

  /** Asks whether everything that was sent has arrived. Only a mismatch makes the leader send it again (rule 43). */
  probeSent(): void {
    this.highWatermarkHeld = -1
    this.logStartHeld = -1
    this.probeFrom(this.next)
  }

  /** Probes again after a timeout, with backoff. */
  retry(): void {
    this.probeSent()
    this.#timeouts = Math.min(this.#timeouts + 1, DOUBLINGS_MAX)
  }

  /**
   * Handles a mismatch for data sent after `match`. The first mismatch probably means that a request was lost, so the
   * leader probes immediately. If the mismatch repeats at the same position, the leader pauses before retrying.
   */
  onMismatch(nowMs: number, options: ReplicaOptions): void {
    const match = this.match ?? NO_POSITION
    const isRepeated = this.#rejectedAt !== undefined && comparePositions(this.#rejectedAt, match) === 0
    this.#rejectedAt = match
    if (isRepeated) this.pause(nowMs + options.retryMs)
    else this.probeAgain()
  }

  /** Returns whether the request is a probe at exactly `match`; see `AppendRequest.acknowledged`. */
  isProbeAtMatch({ previous, end }: { readonly previous: OffsetAndEpoch; readonly end: OffsetAndEpoch }): boolean {
    if (this.mode !== "probe" || this.match === undefined) return false
    return comparePositions(previous, this.match) === 0 && comparePositions(previous, end) === 0
  }

  forgetMatch(): void {
    this.match = undefined
    this.highWatermarkHeld = -1
    this.logStartHeld = -1
    this.caughtUp = false
  }

  /** Restarts from the last verified position, because requests or responses were lost. */
  probeAgain(): void {
    this.next = this.match ?? this.next
    this.probeSent()
  }

  /** Pauses sending until `untilMs`, as after a `NotYet`. */
  pause(untilMs: number): void {
    this.probeAgain()
    this.paused = true
    this.retryAtMs = untilMs
  }

  /** Records a response of any kind. */
  onResponse(nowMs: number): void {
    this.lastResponseMs = nowMs
    this.hasExited = false
    this.#timeouts = 0
  }

  /**
   * Updates the time at which the follower was last caught up. `logEnd` is the leader's current log end offset. Under
   * steady load a follower never has the whole log, so this uses the last time at which the leader's log was no longer
   * than the follower's is now.
   */
  updateCaughtUp(nowMs: number, holdsEpochStart: boolean, logEnd: number, options: ReplicaOptions): void {
    const offset = this.match?.offset ?? -1
    if (!holdsEpochStart) return
    if (offset >= logEnd) this.lastCaughtUpMs = nowMs
    else if (offset < this.#sampledLogEnd) return
    else this.lastCaughtUpMs = Math.max(this.lastCaughtUpMs, this.#sampledMs)
    this.#sampledMs = nowMs
    this.#sampledLogEnd = logEnd
    const roundMs = nowMs - this.lastCaughtUpMs
    this.slowRounds = roundMs > options.caughtUpMs && roundMs <= slowRoundMsMax(options) ? this.slowRounds + 1 : 0
  }

  /** Returns whether the follower lags only by the records in flight. */
  keepsUp(nowMs: number, options: ReplicaOptions): boolean {
    const lagMsMax = this.slowRounds >= SLOW_ROUNDS_MAX ? slowRoundMsMax(options) : options.caughtUpMs
    return nowMs - this.lastCaughtUpMs <= lagMsMax
  }

  #clearInflight(): void {
    this.inflight.length = 0
    this.inflightBytes = 0
    this.retryAtMs = Number.POSITIVE_INFINITY
    this.paused = false
  }
}
