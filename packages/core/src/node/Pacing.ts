/**
 * When new records go to one peer. Everything that the replicas have for the peer in one turn is sent together, as one
 * in-flight request. While it may not be sent, new data accumulates for the next request. Requests therefore
 * grow with the load, which makes the overhead per record small.
 *
 * - At most `INFLIGHT_MAX` requests with records are unacknowledged. A request holds its slot for at most `WAIT_MS_MAX`,
 *   because an append may be lost and other partitions should not wait for its retry.
 * - Under load, a fast peer gets one request at a time. A second one would cost it another sync, and save little time.
 * - Under load, a **spare** peer gets one request per `SPARE_MS`. A peer is spare if it has acknowledged only records
 *   that were already committed.
 */
export const INFLIGHT_MAX = 2
export const WAIT_MS_MAX = 50
/** A peer is fast if its last round trip took less than this. */
export const FAST_MS = 5
export const SPARE_MS = 10

interface Request<Append> {
  /** Only the last append with records is tracked, because a peer persists appends in the order received. */
  readonly last: Append
  readonly sentMs: number
  readonly batches: number
}

export class Pacing<Append> {
  readonly #unacknowledged: Array<Request<Append>> = []
  readonly #isAwaited: (append: Append) => boolean
  readonly #loadBatchesMin: number
  /** The request that is being assembled. */
  #last: Append | undefined
  #batches = 0
  #isFast = false
  #spareUntilMs = Number.NEGATIVE_INFINITY

  /** `isAwaited` returns whether the peer's acknowledgement of an append is still outstanding. */
  constructor(isAwaited: (append: Append) => boolean, loadBatchesMin: number) {
    this.#loadBatchesMin = loadBatchesMin
    this.#isAwaited = isAwaited
  }

  /**
   * Returns when data may be sent, even if the peer never responds. Everything sent until the next `endRequest` forms
   * one request. `mayGrow`: whether the waiting data would gain from a larger request.
   */
  opensMs(nowMs: number, mayGrow: boolean, isNeeded: boolean): number {
    if (mayGrow && !isNeeded && this.isSpare(nowMs)) return this.#spareUntilMs
    const { length } = this.#unacknowledged
    if (length === 0) return nowMs
    const oldest = this.#unacknowledged[0]!
    const isFull = length >= INFLIGHT_MAX || (mayGrow && this.#isFast && oldest.batches >= this.#loadBatchesMin)
    return isFull ? oldest.sentMs + WAIT_MS_MAX : nowMs
  }

  /** Adds an append with records to the current request. */
  sent(append: Append, batches: number): void {
    this.#last = append
    this.#batches += batches
  }

  endRequest(nowMs: number): void {
    if (this.#last !== undefined) this.#unacknowledged.push({ last: this.#last, sentMs: nowMs, batches: this.#batches })
    this.#last = undefined
    this.#batches = 0
  }

  /** Records an acknowledgement. `wasNeeded`: whether any of its batches was not committed yet. */
  acknowledged(nowMs: number, batches: number, wasNeeded: boolean): void {
    if (wasNeeded) this.needed()
    else if (batches >= this.#loadBatchesMin && !this.isSpare(nowMs)) this.#spareUntilMs = nowMs + SPARE_MS
  }

  isSpare(nowMs: number): boolean {
    return nowMs < this.#spareUntilMs
  }

  /** Records that a commit depends on the peer. */
  needed(): void {
    this.#spareUntilMs = Number.NEGATIVE_INFINITY
  }

  /** Frees the slots of the requests that have ended. */
  settle(nowMs: number): void {
    while (this.#unacknowledged.length > 0) {
      const { last, sentMs } = this.#unacknowledged[0]!
      if (nowMs < sentMs + WAIT_MS_MAX && this.#isAwaited(last)) return
      this.#isFast = nowMs - sentMs < FAST_MS
      this.#unacknowledged.shift()
    }
  }
}
