/** Describes when members had a partition, and how the last one left it. */

/** Java's consumer leaves after five minutes without a poll. */
const HUNG_MS = 240_000
const DAY_MS = 86_400_000

/** A time in which members had a partition. */
export interface Tenure {
  readonly assignedMs: number
  /** Whether the coordinator found the assignment when it loaded the group, so that it is older than `assignedMs`. */
  readonly isInherited: boolean
  readonly leftMs?: number | undefined
  /** Whether the coordinator removed the last member for its silence. It counts only with `leftMs`. */
  readonly hasTimedOut?: boolean | undefined
  /** When the partition last got a new member, or its old one back. */
  readonly joinedMs?: ReadonlyArray<number> | undefined
  /** What `arrivedUnread` has returned earlier. */
  readonly unreadMs?: number | undefined
}

/** It has at most one flag. `hasHung` and `wasService` are only for the readers of the JSON: no rule or text uses them. */
export type Departure = {
  /** How long ago the last member left. Absent if the coordinator has not seen that. */
  readonly leftForMs?: number
  /** Whether it fell silent instead of leaving. */
  readonly hasTimedOut?: true
  /** Whether it left records unread: for four minutes, or without any commit. */
  readonly hasHung?: true
  /** Whether members had had the partition for a day or more. */
  readonly wasService?: true
}

interface Unread {
  /** Since when the group could have read the next record. Absent if that is unknown, or if it is not readable. */
  readonly sinceMs: number | undefined
  readonly hasCommit: boolean
}

export function departure(tenure: Tenure | undefined, { sinceMs, hasCommit }: Unread, nowMs: number): Departure {
  if (tenure?.leftMs === undefined) return {}
  const { assignedMs, leftMs } = tenure
  const left = { leftForMs: Math.max(0, nowMs - leftMs) }
  if (tenure.hasTimedOut) return { ...left, hasTimedOut: true }
  if (sinceMs !== undefined && (!hasCommit || leftMs - Math.max(sinceMs, assignedMs) >= HUNG_MS))
    return { ...left, hasHung: true }
  return hasCommit && leftMs - assignedMs >= DAY_MS ? { ...left, wasService: true } : left
}
