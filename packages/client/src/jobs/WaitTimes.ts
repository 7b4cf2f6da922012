/** Computes how long jobs still have to wait, from the broker's append times and the time that a test has skipped. */
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { skippedBy, type Wait } from "./JobHeaders.ts"

export class WaitTimes {
  readonly #skips: Array<{ readonly atMs: number; readonly ms: number }> = []

  get hasSkips(): boolean {
    return this.#skips.length > 0
  }

  /** Takes each record of the clock partition once. */
  add(record: ReadRecord): void {
    const ms = skippedBy(record)
    if (ms > 0) this.#skips.push({ atMs: record.timestamp, ms })
  }

  /** Returns the broker's time at which a wait ends. */
  endOf({ sinceMs, delayMs }: Wait): number {
    return this.#skips.reduce((endMs, { atMs, ms }) => (atMs >= sinceMs ? endMs - ms : endMs), sinceMs + delayMs)
  }
}
