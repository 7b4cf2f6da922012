/** What a test broker and a test cluster have in common. Every member also works when it is destructured. */
import type { Clock } from "./Clock.ts"
import type { Faults } from "./Faults.ts"
import type { Group } from "./Group.ts"
import type { Produce, RegisterSchema, Topic } from "./Records.ts"
import type { Requests } from "./Requests.ts"

export interface Kit extends Requests {
  readonly faults: Faults
  /** The bootstrap addresses as a list, which is the form that most JavaScript clients take. */
  readonly brokers: Array<string>
  /** Skips time, for retention, compaction, expiry and waiting jobs. */
  readonly clock: Clock
  /** Writes one record or many, and returns the partition and offset of each. */
  readonly produce: Produce
  /** Registers a schema as the next version of a subject. The broker must have a schema registry. */
  readonly registerSchema: RegisterSchema
  /** Returns a view of a topic's records and offsets. */
  readonly topic: (name: string) => Topic
  /** Returns a view of a consumer group's members and progress. */
  readonly group: (id: string) => Group
  /** Describes the groups, the faults and the last requests in about one screen, as a wait does when it times out. */
  readonly report: () => Promise<string>
  /**
   * Returns to the state after the start, on the same ports: it closes all connections, and clears the data, the faults,
   * the request log and the clock. Rejects if there is a `dataDir`.
   */
  readonly reset: () => Promise<void>
}
