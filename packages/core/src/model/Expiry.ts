/**
 * Says what may expire. Records (on disk or in a tier), tombstones, committed offsets, producer IDs, transactional IDs
 * and restore points all follow these rules, which `docs/retention.md` states for operators:
 *
 * 1. Data expires once its age reaches its retention time. Without a retention time or a timestamp, it stays.
 * 2. Data that is held does not expire by age.
 * 3. Time that is in doubt does not count toward the age (`log/ClockJumps`).
 *
 * `retention.bytes` and explicit deletions do not depend on an age, so neither a hold nor a doubt stops them.
 */

/** Returns how much of the time since a timestamp is in doubt. Never negative. */
export type DoubtedMs = (sinceMs: number) => number

/** A reading of a clock, together with what is doubtful about it. */
export interface ExpiryTime {
  readonly nowMs: number
  readonly doubtedMs: DoubtedMs
}

export const NO_DOUBT: DoubtedMs = () => 0

/** Returns a time that is taken at face value. */
export const plainTime = (nowMs: number): ExpiryTime => ({ nowMs, doubtedMs: NO_DOUBT })

/** Returns whether data whose age counts from `sinceMs` may expire. A negative `retentionMs` or `sinceMs` means none. */
export const mayExpire = (time: ExpiryTime, retentionMs: number, sinceMs: number, isHeld = false): boolean => {
  if (isHeld || retentionMs < 0 || sinceMs < 0) return false
  const overdueMs = time.nowMs - sinceMs - retentionMs
  // Most data is young, and is judged without a look at the evidence.
  return overdueMs >= 0 && overdueMs >= time.doubtedMs(sinceMs)
}

/** Returns when a stored deadline was set, as far as today's retention time can tell. */
export const startOfDeadline = (dueMs: number, retentionMs: number): number => Math.max(0, dueMs - retentionMs)

/** `mayExpire` for data that stores its deadline, such as a tombstone. A later config change does not move the deadline. */
export const mayExpireAt = (time: ExpiryTime, retentionMs: number, dueMs: number, isHeld = false): boolean => {
  const sinceMs = startOfDeadline(dueMs, retentionMs)
  return Number.isFinite(dueMs) && mayExpire(time, dueMs - sinceMs, sinceMs, isHeld)
}
