/**
 * The time that a test has skipped, which counts toward the age of data and toward nothing else. Sessions, leases and
 * all other waits use real time. Outside the test kit, no time is ever skipped.
 */
import { Context } from "effect"

export interface Skipped {
  /** Returns the skipped time that this node's logs have reached. */
  readonly totalMs: () => number
  /** Returns how much time had been skipped when the record at `offset` arrived. */
  readonly beforeMs: (log: { readonly topicId: string; readonly partition: number }, offset: number) => number
  /** Returns how much of the time skipped since a coordinator's timestamp counts for one kind of state. */
  readonly sinceMs: (timestamp: number, kind: "offsets" | "transactions" | "producers") => number
}

const NONE: Skipped = { totalMs: () => 0, beforeMs: () => 0, sinceMs: () => 0 }

export const SkippedTime = Context.Reference<Skipped>("chronik/SkippedTime", { defaultValue: () => NONE })
