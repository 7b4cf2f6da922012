/** The clock of a test broker or test cluster. */
import type { Duration, WaitOptions } from "./Duration.ts"

export interface AdvanceOptions extends WaitOptions {
  /** Whether the time also counts toward the timeouts of open transactions. Default: false. */
  readonly transactions?: boolean
}

export interface Clock {
  /**
   * Makes all data and the record locks of share groups older. Resolves once retention, compaction and expiry have caught
   * up and clients can see the results. Sessions and connections keep real time, so healthy members stay in their groups.
   * It also shortens the job queue's delays and backoff, and waits until running workers can fetch the jobs that are due.
   */
  readonly advance: (duration: Duration, options?: AdvanceOptions) => Promise<void>
  /** The total time skipped so far, in milliseconds. */
  readonly elapsed: number
}
