/** Connects a group's commits with the rule for unread records (`model/UnreadLoss.ts`), and with the observer. */
import type { GroupObserver } from "../model/GroupObserver.ts"
import type { GroupRecord } from "../model/GroupRecord.ts"
import { mayPass, withLoss } from "../model/UnreadLoss.ts"
import type { OffsetTable, OnRecommit } from "../state/OffsetTable.ts"

/** Returns the record of a commit with the total that it stores. */
export function withTotal(
  record: GroupRecord,
  offsets: OffsetTable | undefined,
  startOf: GroupObserver["startOf"]
): GroupRecord {
  if (record._tag !== "Offset" || record.value === null) return record
  const before = offsets?.get(record.topic, record.partition)
  if (before === undefined) return record
  const log = mayPass({ from: before.offset, to: record.value.offset })
    ? startOf(record.topic, record.partition)
    : undefined
  const value = withLoss(before, record.value, log)
  return value === record.value ? record : { ...record, value }
}

export const recommitsOf =
  (observer: GroupObserver, groupId: string): OnRecommit =>
  (topic, partition, before, after) =>
    observer.recommitted({ groupId, topic, partition, before, after })
