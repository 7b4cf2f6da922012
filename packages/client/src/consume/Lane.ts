/**
 * The state of one range in a `Reader`, and the decisions about it. It is pure: times are arguments.
 *
 * **Invariant** The buffer holds the reads from the last one taken up to `range.from`, in order and without a hole.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { ClientError } from "../connection/ClientError.ts"
import { hasMoved, type Range, type RangeRead } from "./RangeRead.ts"

/** Why a range does not advance. A topic is `unknown` if the metadata does not list it. */
export type Trouble = "error" | "empty" | "throttled" | "unknown"

/** How many of the client's timeouts a finite range waits. An archive needs time for a download, and a quota to refill. */
export const TIMEOUTS: Readonly<Record<Trouble, number>> = { error: 1, unknown: 1, empty: 2, throttled: 10 }
const NOTIFY_MS = 10_000
/** The memory of a read besides its bytes, so that a buffer cannot hold countless tiny reads. */
const READ_BYTES = 512

export class Lane {
  /** What has yet to be fetched. */
  range: Range
  /**
   * What the last response has shown: the leader has `more` records or `none`, or it has `withheld` them. The end of a
   * log is `unknown` at first, and after a read with records.
   */
  backlog: "more" | "none" | "withheld" | "unknown"
  isFetching = false
  /** Whether a caller has asked for the next read. */
  isAwaited = false
  /** The expected size of the next batch. A smaller limit would starve the partition. */
  batchBytes = 0
  bufferedBytes = 0
  /** The number of attempts since the last success. */
  failures = 0
  /** The number of responses in a row that resemble a gap. */
  gaps = 0
  readonly #reads: Array<RangeRead> = []
  #trouble: { readonly kind: Trouble; readonly sinceMs: number } | undefined
  #stall: { readonly sinceMs: number; notifiedMs: number } | undefined

  constructor(range: Range) {
    assert(range.from < range.end, "a range to read is not empty")
    this.range = range
    this.backlog = this.isFinite ? "more" : "unknown"
  }

  get isFinite(): boolean {
    return this.range.end < Number.POSITIVE_INFINITY
  }

  get isFetched(): boolean {
    return this.range.from >= this.range.end
  }

  get hasRead(): boolean {
    return this.#reads.length > 0
  }

  push(read: RangeRead): void {
    assert(hasMoved(read) && read.nextOffset > this.range.from, "a buffered read moves the offset")
    this.#reads.push(read)
    this.isAwaited = false
    this.bufferedBytes += read.receivedBytes + READ_BYTES
    this.range = { ...this.range, from: read.nextOffset, lastEpoch: read.epochs?.last }
    this.batchBytes = read.batches[0]?.length ?? this.batchBytes
    this.succeed(this.isFinite || read.nextOffset < read.stableOffset ? "more" : "unknown")
  }

  shift(): RangeRead | undefined {
    const read = this.#reads.shift()
    if (read !== undefined) this.bufferedBytes -= read.receivedBytes + READ_BYTES
    return read
  }

  /** A response has had no room for its batch, which probably resembles the one that was served. */
  crowdOut(servedBatchBytes: number): void {
    this.succeed("more")
    this.batchBytes = Math.max(this.batchBytes, Math.ceil(1.5 * servedBatchBytes))
  }

  succeed(backlog: Lane["backlog"]): void {
    this.backlog = backlog
    this.failures = 0
    this.gaps = 0
    this.#trouble = undefined
    this.#stall = undefined
  }

  /** Records an attempt that has brought nothing, and decides what follows. */
  suffer(
    kind: Trouble,
    { retriable }: Pick<ClientError, "retriable">,
    { startMs, nowMs, timeoutMs }: { readonly startMs: number; readonly nowMs: number; readonly timeoutMs: number }
  ): "fail" | "notify" | "retry" {
    this.failures++
    this.backlog = "withheld"
    this.#stall ??= { sinceMs: startMs, notifiedMs: startMs }
    // A quota must not use up the time of other trouble, nor an outage the time in which a topic may be unknown.
    const clockOf = (one: Trouble): Trouble => (one === "empty" || (one === "unknown" && this.isFinite) ? "error" : one)
    if (this.#trouble?.kind !== clockOf(kind)) this.#trouble = { kind: clockOf(kind), sinceMs: startMs }
    const isOverdue =
      nowMs - this.#trouble.sinceMs >= TIMEOUTS[kind] * timeoutMs ||
      (this.isFinite && nowMs - this.#stall.sinceMs >= TIMEOUTS.throttled * timeoutMs)
    if (!retriable || (isOverdue && (this.isFinite || kind === "unknown"))) return "fail"
    if (nowMs - this.#stall.notifiedMs < Math.min(NOTIFY_MS, timeoutMs)) return "retry"
    this.#stall.notifiedMs = nowMs
    return "notify"
  }
}
