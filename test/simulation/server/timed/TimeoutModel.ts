/**
 * What the manual promises about the session timeout (rule 46), computed only from the silences that a run has caused.
 * The result is a range, because a controller cannot measure a silence exactly.
 */
const MARGIN = 1.5
const SESSIONS_MAX = 5
const CALM_SESSIONS = 60

export class TimeoutModel {
  readonly limitMs: number
  /** The time without a false alarm after which the added time has halved. */
  readonly calmMs: number
  readonly #settingMs: number
  readonly #heartbeatMs: number
  readonly #alarms: Array<{ readonly untilMs: number; readonly addedMs: number }> = []
  #addedMsMax = 0

  constructor(settingMs: number, heartbeatMs: number) {
    this.#settingMs = settingMs
    this.#heartbeatMs = heartbeatMs
    this.limitMs = SESSIONS_MAX * settingMs
    this.calmMs = CALM_SESSIONS * (settingMs + heartbeatMs)
  }

  get longestMs(): number {
    return this.#settingMs + this.#addedMsMax
  }

  /** Returns the silence that the cluster must tolerate from now on. */
  shortestMs(nowMs: number): number {
    const lasting = this.#alarms.filter(({ untilMs }) => untilMs > nowMs + this.limitMs)
    return this.#settingMs + Math.max(0, ...lasting.map(({ addedMs }) => addedMs))
  }

  /** Records the end of a silence that the controller has measured as between `leastMs` and `mostMs`. */
  returned(nowMs: number, leastMs: number, mostMs: number): void {
    const added = (silenceMs: number) => Math.min(MARGIN * silenceMs, this.limitMs - this.#settingMs)
    if (leastMs > this.#settingMs / 2 && mostMs < this.limitMs)
      this.#alarms.push({ untilMs: nowMs + CALM_SESSIONS * this.#settingMs, addedMs: added(leastMs) })
    if (mostMs > this.#settingMs / 2 && leastMs < this.limitMs + this.#heartbeatMs)
      this.#addedMsMax = Math.max(this.#addedMsMax, added(mostMs))
  }

  /** Records that `calmMs` have passed without a fault. */
  calmed(): void {
    this.#addedMsMax = this.#addedMsMax > this.#settingMs ? this.#addedMsMax / 2 : 0
  }

  /** Records that all nodes have restarted. */
  reset(): void {
    this.#alarms.length = 0
    this.#addedMsMax = 0
  }
}
