/**
 * Decides when a silent peer counts as failed. A heartbeat starts a new timer. Any other traffic from the peer restarts
 * the timeout too, but only up to a limit, because a peer that sends everything except heartbeats is hung or cannot
 * hear this node (rule 47).
 */
export class SilenceTimer {
  #deadlineMs: number
  #limitMs: number

  constructor(startMs: number, timeoutMs: number, timeoutMsMax: number) {
    this.#deadlineMs = startMs + timeoutMs
    this.#limitMs = startMs + timeoutMsMax
  }

  get deadlineMs(): number {
    return this.#deadlineMs
  }

  /** Records traffic that arrived at `heardMs`. */
  heard(heardMs: number, timeoutMs: number): void {
    this.notBefore(Math.min(heardMs + timeoutMs, this.#limitMs))
  }

  notBefore(deadlineMs: number): void {
    this.#deadlineMs = Math.max(this.#deadlineMs, deadlineMs)
  }

  /** Makes the timer expire by `deadlineMs`, whatever traffic arrives. */
  notAfter(deadlineMs: number): void {
    this.#deadlineMs = Math.min(this.#deadlineMs, deadlineMs)
    this.#limitMs = Math.min(this.#limitMs, deadlineMs)
  }

  /** Leaves out a time in which this node did not run. */
  postpone(stalledMs: number): void {
    this.#deadlineMs += stalledMs
    this.#limitMs += stalledMs
  }
}
