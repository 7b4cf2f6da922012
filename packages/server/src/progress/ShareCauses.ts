/** Finds the causes that follow from a share group's counts. The counts have no times, so it notes when they change. */
import type { Deliveries } from "@chronik-effect/core/admin/Deliveries.ts"
import { type Cause, type CountReason, LOSS_MS } from "@chronik-effect/core/conditions/GroupConditions.ts"
import type { ShareGroup } from "@chronik-effect/core/group/share/ShareGroup.ts"

/** A dead letter that has not been written after this long is not merely on its way. */
export const PENDING_MS = 1_000

export function shareCauses(
  { group, topic, counts }: { group: string; topic: string; counts: ShareGroup["counts"] },
  { deadLettersPending, deadLettered, discarded, deleted = 0 }: Deliveries,
  nowMs: number
): Array<Cause> {
  const steady = (_tag: CountReason["_tag"], records: number, total: number): Array<Cause> => {
    const key = `${_tag} ${topic}`
    if (records === 0) counts.delete(key)
    else if (counts.get(key)?.total !== total) counts.set(key, { total, sinceMs: nowMs })
    return records === 0
      ? []
      : [{ reason: { _tag, group, topic, records }, forMs: Math.max(0, nowMs - counts.get(key)!.sinceMs) }]
  }
  const losses = [
    ...steady("jobs-discarded", discarded, discarded),
    ...steady("unfinished-records-deleted", deleted, deleted)
  ]
  return [
    ...steady("dead-letters-pending", deadLettersPending, deadLettered).filter(({ forMs }) => forMs >= PENDING_MS),
    ...losses.filter(({ forMs }) => forMs < LOSS_MS)
  ]
}
