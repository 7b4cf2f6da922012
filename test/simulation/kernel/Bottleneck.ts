/** A thin link in front of a host. All connections share its one queue, so heartbeats wait behind records. */
export class Bottleneck {
  /** The bytes that have entered the queue. */
  bytes = 0
  #emptyMs = 0

  /** Queues a packet, and returns how long it takes to pass. A rate of 0 is unlimited. */
  delayMs(nowMs: number, bytes: number, bytesPerMs: number): number {
    if (bytesPerMs === 0) return 0
    this.bytes += bytes
    this.#emptyMs = Math.max(this.#emptyMs, nowMs) + bytes / bytesPerMs
    return this.#emptyMs - nowMs
  }
}
