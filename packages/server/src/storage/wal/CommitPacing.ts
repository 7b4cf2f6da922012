/**
 * Decides how long the open block waits for more produce requests, or a leader's proposals. Without a wait, a fast disk
 * syncs almost every request separately, which uses up a cloud volume's operations and much CPU time.
 *
 * Only producers that **linger** are paced. They collect records for some milliseconds anyway, and a later response makes
 * their batches larger. Senders that wait for each record would only get slower, so their requests end the wait.
 *
 * The requests that were outstanding when the last commit ended show how many the clients have in flight. The next block
 * waits for that many, because a client with a full window cannot send more. A lone request therefore never waits, and
 * neither does one that follows a pause.
 */
import {
  baseTimestamp,
  isLogAppendTime,
  maxTimestamp,
  producerId,
  recordsCount
} from "@chronik-effect/core/record/RecordBatch.ts"
import { WaitingSenders } from "./WaitingSenders.ts"

/** The longest wait, and the pause after which the earlier load no longer counts. */
export const GATHER_MS = 2
/** Fewer requests also overlap by chance. */
const REQUESTS_MIN = 3
/** Beyond this many, it is better to let the disk and the event loop work at the same time. */
const REQUESTS_MAX = 16
const LINGER_MS_MIN = 2
/** A batch that is further from the wall clock has event times, or its producer has a backlog. */
const AGE_MS_MAX = 1_000
/** Blocks wait while this share of about the last `RECENT_REQUESTS` requests has lingered. */
const LINGERING_SHARE_MIN = 1 / 4
const RECENT_REQUESTS = 64

/** Returns whether the batch's records were collected over some time. An append time does not show that. */
export const hasLingered = (batch: Uint8Array, wallMs: number): boolean =>
  recordsCount(batch, 0) > 1 &&
  maxTimestamp(batch, 0) - baseTimestamp(batch, 0) >= LINGER_MS_MIN &&
  Math.abs(wallMs - maxTimestamp(batch, 0)) <= AGE_MS_MAX &&
  !isLogAppendTime(batch, 0)

/** Returns what stands for a batch's sender on a follower. It is negative, unlike a connection's id. */
export const proposedSender = (batch: Uint8Array, partition: number, lingered: boolean): number => {
  const id = producerId(batch, 0)
  // Without an id, only lingering tells the senders of a partition apart.
  return id >= 0 ? -2 * id - 1 : -4 * partition - (lingered ? 2 : 4)
}

export class CommitPacing {
  /** The requests in each block in flight, oldest first. */
  readonly #inFlight: Array<number> = []
  readonly #senders = new WaitingSenders()
  #commits = 0
  #open = 0
  #expected = 0
  #lingeringShare = 0
  #committedMs = Number.NEGATIVE_INFINITY
  #isReleased = false

  /** Whether the open block should wait. The caller must call `release` after `GATHER_MS`. */
  get isWaiting(): boolean {
    return this.#open < this.#expected && !this.#isReleased
  }

  /** Called when a block gets its first record. */
  opened(nowMs: number): void {
    if (this.#inFlight.length === 0 && nowMs - this.#committedMs > GATHER_MS) this.#expected = 0
  }

  /** Counts a request in the open block. */
  requested(lingered: boolean): void {
    this.#lingeringShare += (Number(lingered) - this.#lingeringShare) / RECENT_REQUESTS
    this.#open++
  }

  get hasLingeringProducers(): boolean {
    return this.#lingeringShare >= LINGERING_SHARE_MIN
  }

  /** Names the sender of the last request. This is needed only while there are lingering producers. */
  sentBy(sender: number, nowMs: number): void {
    if (this.#senders.requested(sender, this.#commits + this.#inFlight.length, this.#commits, nowMs)) this.release()
  }

  /** Ends the open block's wait. */
  release(): void {
    this.#isReleased = true
  }

  launched(): void {
    this.#inFlight.push(this.#open)
    this.#open = 0
    this.#isReleased = false
  }

  committed(nowMs: number): void {
    const outstanding = this.#inFlight.reduce((sum, requests) => sum + requests, this.#open)
    this.#inFlight.shift()
    this.#commits++
    const isPaced = outstanding >= REQUESTS_MIN && this.hasLingeringProducers
    this.#expected = isPaced ? Math.min(outstanding, REQUESTS_MAX) : 0
    this.#committedMs = nowMs
  }
}
