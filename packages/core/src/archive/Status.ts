/** How current a cluster's archive is. */
import {
  Finite,
  Boolean as Flag,
  Int,
  Array as List,
  NullOr,
  optionalKey,
  Struct,
  StructWithRest,
  Record as Table,
  String as Text,
  Unknown
} from "effect/Schema"

/**
 * A lasting fault that does not stop new points. The kinds are `tier` (the only copy of records is missing), `points`
 * (earlier points may be lost), `sweep` (expired points stay) and `rehearsal` (another cluster continues the archive).
 * `lost` means that a whole timeline of the cluster is gone. `pages` means that the catalog cannot be sealed. Other timelines keep old records, for good (`timelines`) or for now
 * (`expiring`).
 * The checks add `damage` (a repair is pending), `unreadable` (this node cannot read the store), `skipped` (an accepted
 * loss) and `scrub` (the scrub is stalled). `checkpoint` means that a checkpoint cannot be written, and `rivals` that a restore
 * would ask for the timeline.
 */
export const ArchiveWarning = Struct({
  kind: Text,
  message: Text,
  /** The parts of the message, as in a condition. Absent in a very long report. */
  observation: optionalKey(Text),
  advice: optionalKey(List(Text)),
  /** The condition's code and its fields. */
  reason: StructWithRest(Struct({ _tag: Text }), [Table(Text, Unknown)])
})
export type ArchiveWarning = typeof ArchiveWarning.Type

/** Offsets of which some or all cannot be read from the archive. `key` names the first object that is to blame. */
export const DamagedRange = Struct({ topicId: Text, partition: Int, baseOffset: Int, endOffset: Int, key: Text })
export type DamagedRange = typeof DamagedRange.Type

export const ArchiveStatus = Struct({
  location: Text,
  timeline: NullOr(Text),
  /** The time of the newest restore point. An idle cluster makes no new points. */
  pointTimeMs: NullOr(Finite),
  /** The archive has everything that was committed longer ago than this. Null if it has never been complete. */
  lagMs: NullOr(Finite),
  lagMaxMs: Finite,
  /** -1 means no limit. */
  retentionMs: Finite,
  /** The size of the records in the newest point. */
  bytes: Finite,
  /** Why the archive is not current, and what to do. */
  problem: NullOr(Text),
  /** Set if the problem is no outage, and so lasts until an operator acts. */
  isBlocked: optionalKey(Flag),
  warnings: optionalKey(List(ArchiveWarning))
})
export type ArchiveStatus = typeof ArchiveStatus.Type
