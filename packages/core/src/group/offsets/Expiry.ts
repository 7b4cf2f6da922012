/**
 * Offset expiration for classic groups, as a pure function of the group, its offsets and the time.
 *
 * A non-empty group keeps the offsets of the topics that it subscribes to. For an empty group, retention starts when
 * the group became empty, or at a later commit. For a simple group (no protocol type), it starts at each offset's
 * commit. An offset in an open transaction never expires. An empty group without offsets is deleted too.
 */

import { type ExpiryTime, mayExpire } from "../../model/Expiry.ts"
import type { ClassicGroup } from "../classic/ClassicGroup.ts"
import type { GroupConfig } from "../model/GroupConfig.ts"
import type { CommittedOffset, GroupRecord } from "../model/GroupRecord.ts"
import type { OffsetTable } from "../state/OffsetTable.ts"

export type OffsetRetention = Pick<GroupConfig, "offsetsRetentionMs" | "skippedSinceMs">

interface AgingOffset {
  readonly value: CommittedOffset
  readonly agesFrom: number
  readonly isHeld: boolean
}

export interface ExpiryPlan {
  /** Tombstones for the expired offsets, followed by one for the group if nothing remains. */
  readonly records: ReadonlyArray<GroupRecord>
}

export const planExpiry = (
  group: ClassicGroup,
  offsets: OffsetTable,
  subscribed: ReadonlySet<string> | undefined,
  time: ExpiryTime,
  config: OffsetRetention
): ExpiryPlan => {
  const records: Array<GroupRecord> = []
  const { groupId } = group
  const agesFrom = retentionStartOf(group, subscribed)
  let kept = 0
  for (const [topic, partition, value] of offsets.entries()) {
    const from = agesFrom(topic, value)
    if (
      from === undefined ||
      !isExpired({ value, agesFrom: from, isHeld: offsets.isUnstable(topic, partition) }, time, config)
    )
      kept++
    else records.push({ _tag: "Offset", groupId, topic, partition, value: null })
  }
  const deletesGroup = kept === 0 && !offsets.hasUnstable && group.state === "Empty" && group.pendingJoins.size === 0
  if (deletesGroup) records.push({ _tag: "GroupMetadata", groupId, value: null })
  return { records }
}

/**
 * Returns a function that gives the start time of an offset's retention, or undefined if the offset does not expire.
 */
const retentionStartOf = (
  group: ClassicGroup,
  subscribed: ReadonlySet<string> | undefined
): ((topic: string, value: CommittedOffset) => number | undefined) => {
  if (group.protocolType === null || group.protocolType === "") return (_, value) => value.commitTimestamp
  if (group.state === "Empty") {
    return (_, value) => Math.max(value.commitTimestamp, group.stateTimestamp)
  }
  if (group.state !== "Stable" || subscribed === undefined) return () => undefined
  return (topic, value) => (subscribed.has(topic) ? undefined : value.commitTimestamp)
}

/** An offset that was committed with its own deadline ignores the configured retention. */
export const isExpired = (
  { value, agesFrom, isHeld }: AgingOffset,
  time: ExpiryTime,
  config: OffsetRetention
): boolean => {
  const { offsetsRetentionMs, skippedSinceMs } = config
  const hasDeadline = value.expireTimestamp >= 0
  // An offset without a commit time is as old as the epoch, as in Kafka.
  const sinceMs = Math.max(0, hasDeadline ? value.commitTimestamp : agesFrom)
  const retentionMs = hasDeadline ? Math.max(0, value.expireTimestamp - sinceMs) : offsetsRetentionMs
  return mayExpire({ ...time, nowMs: time.nowMs + (skippedSinceMs?.(sinceMs) ?? 0) }, retentionMs, sinceMs, isHeld)
}
