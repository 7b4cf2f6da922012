/** Words and limits the warnings about records that were deleted before a share group finished them. */
import { printable, shortened } from "@chronik-effect/core/base/Printable.ts"
import { Effect } from "effect"

const INTERVAL_MS = 3_600_000
const GROUPS_MAX = 1_000

export type WarnOfDeletion = (groupId: string, topic: string, partition: number, count: number) => Effect.Effect<void>

/** Returns a function that warns at most once per hour and group. */
export const deletionWarner = (now: () => number): WarnOfDeletion => {
  /** Oldest first. */
  const warnedAt = new Map<string, number>()
  return (groupId, topic, partition, count) =>
    Effect.suspend(() => {
      for (const [id, at] of warnedAt) {
        if (now() < at + INTERVAL_MS) break
        warnedAt.delete(id)
      }
      if (warnedAt.has(groupId) || warnedAt.size >= GROUPS_MAX) return Effect.void
      warnedAt.set(groupId, now())
      return Effect.logWarning(
        `Retention or DeleteRecords removed ${count === 1 ? "1 record" : `${count} records`} of ${topic}-${partition} ` +
          `that share group ${printable(shortened(groupId))} had not finished. "chronik-effect group describe" shows ` +
          "the total. Raise the topic's retention or add consumers, or delete the group if it is unused."
      )
    })
}
