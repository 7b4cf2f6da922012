/**
 * A token bucket for client quotas. Tokens accrue at the quota rate, up to a burst limit. A client that has used too
 * many is throttled until its debt is repaid.
 *
 * While the balance is not negative, a client can take any amount, so large requests still make progress. The resulting
 * throttle time is the same as Kafka's: used / quota - window span.
 *
 * A token bucket enforces the exact rate, unlike Kafka's average over sampled windows. In Kafka, a client that uses a
 * whole span's quota at once can do so again as soon as that window expires. With large requests, the client then
 * exceeds the quota by about a quarter. (KIP-599 gave Kafka a token bucket for the case where this mattered most.)
 *
 * Time is passed in, and a clock that goes backward adds no tokens. A bucket has a single owner.
 * @see KIP-13, KIP-219, KIP-599
 */
export class TokenBucket {
  #tokens: number
  #burst: number
  #perSecond: number
  #atMs: number

  constructor(perSecond: number, burst: number, nowMs: number) {
    this.#perSecond = perSecond
    this.#burst = burst
    this.#tokens = burst
    this.#atMs = nowMs
  }

  /** Changes the rate and the burst limit. Saved tokens are kept, up to the new limit. */
  limit(perSecond: number, burst: number, nowMs: number): void {
    this.#refill(nowMs)
    this.#perSecond = perSecond
    this.#burst = burst
    this.#tokens = Math.min(this.#tokens, burst)
  }

  /** Returns the balance, which is negative while the client is in debt. */
  tokens(nowMs: number): number {
    this.#refill(nowMs)
    return this.#tokens
  }

  /** Whether the bucket is full, and so equivalent to a new one. */
  isFull(nowMs: number): boolean {
    return this.tokens(nowMs) >= this.#burst
  }

  /** Takes tokens from the bucket. A negative count puts tokens back. */
  take(count: number, nowMs: number): void {
    this.#refill(nowMs)
    this.#tokens = Math.min(this.#burst, this.#tokens - count)
  }

  /** Returns the time until the balance is no longer negative. */
  throttleMs(nowMs: number): number {
    this.#refill(nowMs)
    return this.#tokens >= 0 ? 0 : Math.ceil((-this.#tokens * 1000) / this.#perSecond)
  }

  #refill(nowMs: number): void {
    if (nowMs <= this.#atMs) return
    this.#tokens = Math.min(this.#burst, this.#tokens + ((nowMs - this.#atMs) * this.#perSecond) / 1000)
    this.#atMs = nowMs
  }
}
