/**
 * What a leader knows of one follower in its epoch, and what is on the way to it: a cursor into the log, never a copy of it.
 *
 * - *probe*: the common place is not known (or not any more). One frame at a time, without records, from `next`; the answer is
 *   an acknowledgement or a hint that retires an epoch (rule 8).
 * - *replicate*: pipelined from `next`, bounded by bytes and frames (dissertation 10.2.1). `next` runs ahead of `match`.
 *
 * Invariant: `match` <= `next` in replicate; in probe `next` is the place that is asked for. `match` never falls,
 * but for a replica that shows that it begins anew: to count less is always safe.
 */
import { assert } from "../base/Assert.ts"
import type { ReplicaOptions } from "./Assignment.ts"
import type { Acknowledgement, ReplicaId } from "./Frame.ts"
import { comparePoints, maxPoint, NOWHERE, type Point } from "./Point.ts"

type Watermarks = { readonly highWatermark: number; readonly logStartOffset: number }

/** A peer that never answers (a wiped directory) is asked ever more seldom: the interval doubles so many times. */
const DOUBLINGS_MAX = 3

interface InflightFrame {
  readonly end: Point
  readonly bytes: number
  /** What the follower's high watermark is at least once it has this frame (rule 3). */
  readonly highWatermark: number
  /** The same of its log start. */
  readonly logStart: number
}

export class FollowerProgress {
  readonly replica: ReplicaId
  /** The `configVersion` it began in. Answers of another one are those of a former life of this replica. */
  readonly session: number
  /**
   * Where the leader's log ended when it began to deal with this life of the replica. Before a learner holds that much, others may have
   * forgotten tombstones that it lacks (`Frame.heldByAll`).
   */
  readonly begunAt: number
  /** A voter of the partition; a learner gets the log and counts for nothing. */
  counted: boolean
  mode: "probe" | "replicate" = "probe"
  /** Verified against this leader in its epoch, and durable there (rule 1). */
  match: Point | undefined
  next: Point
  inflightBytes = 0
  readonly inflight: Array<InflightFrame> = []
  /** What the follower has said of its high watermark: what was merely sent may be lost. */
  highWatermarkHeld = -1
  /** The same of its log start, durable there. */
  logStartHeld = -1
  /** `Sendable` was emitted and nobody has planned since. */
  sendable = false
  /** The follower asked to wait: no probe before `retryAtMs`. */
  paused = false
  retryAtMs = Number.POSITIVE_INFINITY
  inSync: boolean
  /** A learner that was reported as close enough. */
  caughtUp = false
  /** When it last held everything that there was (Kafka's definition: at its last answer but one, or now). */
  lastCaughtUpMs: number
  lastHeardMs: number
  #lookedMs: number
  #sentAtMs = Number.NEGATIVE_INFINITY
  #unanswered = 0
  /** `match` at the last refusal of what was sent behind it. */
  #refusedAt: Point | undefined
  #lookedFor: number

  constructor(replica: ReplicaId, session: number, counted: boolean, next: Point, inSync: boolean, nowMs: number) {
    this.replica = replica
    this.session = session
    this.counted = counted
    this.next = next
    this.begunAt = next.offset
    this.inSync = inSync
    this.lastCaughtUpMs = inSync ? nowMs : Number.NEGATIVE_INFINITY
    this.lastHeardMs = nowMs
    this.#lookedMs = nowMs
    this.#lookedFor = next.offset
  }

  /** Whether a frame may leave now, and there is a reason for one. */
  hasWork(nowMs: number, logEnd: Point, log: Watermarks, options: ReplicaOptions): boolean {
    if (this.paused) return false
    if (this.mode === "probe") return this.inflight.length === 0
    if (this.inflight.length >= options.inflightFramesMax || this.inflightBytes >= options.inflightBytesMax)
      return false
    if (comparePoints(this.next, logEnd) < 0) return true
    return nowMs >= this.tellAtMs(log, options)
  }

  /**
   * When a follower to whom nothing else is sent hears of the log start and the high watermark by a frame of its own; infinity when
   * it has them. The high watermark waits a while: where records follow it rides along, and a frame more for each of them would
   * double the work of all replicas.
   */
  tellAtMs({ highWatermark, logStartOffset }: Watermarks, options: ReplicaOptions): number {
    if (this.inflight.length > 0 || this.mode === "probe") return Number.POSITIVE_INFINITY
    const offset = this.match?.offset ?? 0
    if (this.logStartHeld < Math.min(logStartOffset, offset)) return Number.NEGATIVE_INFINITY
    if (this.highWatermarkHeld >= Math.min(highWatermark, offset)) return Number.POSITIVE_INFINITY
    return this.#sentAtMs + options.highWatermarkDelayMs
  }

  sent(nowMs: number, end: Point, bytes: number, log: Watermarks, options: ReplicaOptions): void {
    assert(comparePoints(end, this.next) >= 0, "a frame must not end before it begins")
    assert(this.inflight.length < options.inflightFramesMax, "frames on the way must be bounded")
    assert(this.mode === "replicate" || this.inflight.length === 0, "one probe must be on the way at a time (rule 8)")
    this.#sentAtMs = nowMs
    if (this.inflight.length === 0) this.retryAtMs = nowMs + options.retryMs * 2 ** this.#unanswered
    const highWatermark = Math.min(log.highWatermark, end.offset)
    this.inflight.push({ end, bytes, highWatermark, logStart: Math.min(log.logStartOffset, end.offset) })
    this.inflightBytes += bytes
    if (this.mode === "replicate") this.next = end
  }

  acknowledged(nowMs: number, message: Acknowledgement, options: ReplicaOptions): void {
    const { verified } = message
    // The newest word, not the greatest: a process that restarted may have lost it.
    this.highWatermarkHeld = message.highWatermark
    this.logStartHeld = message.logStartOffset
    const news = this.match === undefined || comparePoints(verified, this.match) > 0
    this.match = maxPoint(this.match ?? verified, verified)
    while (this.inflight.length > 0 && this.#has(this.inflight[0]!, this.match)) {
      this.inflightBytes -= this.inflight.shift()!.bytes
    }
    assert(this.inflightBytes >= 0, "bytes on the way must not be negative")
    if (this.mode === "probe" && comparePoints(this.match, this.next) >= 0) {
      this.#forget()
      this.mode = "replicate"
      this.next = this.match
    } else if (this.mode === "replicate") {
      this.next = maxPoint(this.next, this.match)
    }
    this.#sentAtMs = nowMs
    if (this.inflight.length === 0) this.retryAtMs = Number.POSITIVE_INFINITY
    else if (news) this.retryAtMs = nowMs + options.retryMs
  }

  #has(frame: InflightFrame, match: Point): boolean {
    if (frame.highWatermark > this.highWatermarkHeld || frame.logStart > this.logStartHeld) return false
    return comparePoints(frame.end, match) <= 0
  }

  /** The follower does not hold the place that was asked for: ask for an earlier one. */
  probeFrom(next: Point): void {
    this.#forget()
    this.mode = "probe"
    this.next = next
  }

  /** Nothing came in time. */
  retry(): void {
    this.probeAgain()
    this.#unanswered = Math.min(this.#unanswered + 1, DOUBLINGS_MAX)
  }

  /**
   * What was sent behind `match` did not arrive or does not fit. Once that is a lost frame; when it comes to the same place again,
   * asking without a pause helps nobody.
   */
  refused(nowMs: number, options: ReplicaOptions): void {
    const match = this.match ?? NOWHERE
    const again = this.#refusedAt !== undefined && comparePoints(this.#refusedAt, match) === 0
    this.#refusedAt = match
    if (again) this.pause(nowMs + options.retryMs)
    else this.probeAgain()
  }

  /** See `Frame.acknowledged`. */
  asksForMatch({ previous, end }: { readonly previous: Point; readonly end: Point }): boolean {
    if (this.mode !== "probe" || this.match === undefined) return false
    return comparePoints(previous, this.match) === 0 && comparePoints(previous, end) === 0
  }

  forgetMatch(): void {
    this.match = undefined
    this.highWatermarkHeld = -1
    this.logStartHeld = -1
    this.caughtUp = false
  }

  /** Frames or answers were lost: begin again at the last verified place. */
  probeAgain(): void {
    this.highWatermarkHeld = -1
    this.logStartHeld = -1
    this.probeFrom(this.match ?? this.next)
  }

  /** `NotYet`: leave it alone for a while. */
  pause(untilMs: number): void {
    this.probeAgain()
    this.paused = true
    this.retryAtMs = untilMs
  }

  /** The follower answered, whatever it said. */
  answered(nowMs: number): void {
    this.lastHeardMs = nowMs
    this.#unanswered = 0
  }

  /**
   * Keeps the time at which the follower was last caught up. `logEnd`: the leader's log end now. While more is always on the way it never
   * holds everything: what counts is when there was no more than it holds now.
   */
  heard(nowMs: number, holdsMarker: boolean, logEnd: number): void {
    const offset = this.match?.offset ?? -1
    if (!holdsMarker) return
    if (offset >= logEnd) this.lastCaughtUpMs = nowMs
    else if (offset < this.#lookedFor) return
    else this.lastCaughtUpMs = Math.max(this.lastCaughtUpMs, this.#lookedMs)
    this.#lookedMs = nowMs
    this.#lookedFor = logEnd
  }

  #forget(): void {
    this.inflight.length = 0
    this.inflightBytes = 0
    this.retryAtMs = Number.POSITIVE_INFINITY
    this.paused = false
  }
}
