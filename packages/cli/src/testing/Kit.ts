/** What a test broker and a test cluster have in common. Every member also works when it is destructured. */
import type { Clock } from "./Clock.ts"

export interface Kit {
  /** The bootstrap addresses as a list, which is the form that most JavaScript clients take. */
  readonly brokers: Array<string>
  /** Skips time, for retention, compaction and expiry. */
  readonly clock: Clock
}
