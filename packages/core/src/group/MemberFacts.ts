/**
 * Sums up what each member does in its partitions. Clients finish the records that they have fetched from one partition
 * before they turn to the next, so one partition alone says little about its member.
 */
import type { Work } from "../base/Work.ts"
import {
  commitsAlone,
  type MemberFacts,
  nextOffset,
  PAUSE_MS,
  type PartitionFacts,
  waitingSince
} from "../model/GroupPartitionState.ts"

const hasUnread = ({ committed, log }: PartitionFacts): boolean =>
  log !== undefined && nextOffset(committed, log) < log.stable

/** Takes the partitions of one member, or those without any. */
export function* memberFacts(partitions: ReadonlyArray<PartitionFacts>): Work<MemberFacts> {
  let [movedMs, busyMs, backlogs, oldestMs] = [0, 0, 0, Number.POSITIVE_INFINITY]
  for (const facts of partitions) {
    const sinceMs = hasUnread(facts) ? waitingSince(facts) : undefined
    if (sinceMs !== undefined) oldestMs = Math.min(oldestMs, Math.max(sinceMs, facts.tenure?.assignedMs ?? 0))
    yield
  }
  for (const facts of partitions) {
    const { nowMs, hasMember, log, moves } = facts
    yield
    if (log?.history === undefined) continue
    const isBehind = hasUnread(facts)
    const arrivedMs = isBehind ? log.history.nextMs : log.history.lastMs
    if (isBehind && nowMs - arrivedMs >= PAUSE_MS) backlogs++
    // Without a consumer, a move is a reset.
    if (moves === undefined || !(hasMember || commitsAlone(facts))) continue
    movedMs = Math.max(movedMs, moves.lastMs)
    const leftOldRecords = isBehind && moves.lastMs - arrivedMs >= PAUSE_MS
    // Records from the first half of the member's longest wait were a backlog too. Later ones were new.
    const tookOldRecords = arrivedMs <= (oldestMs + moves.lastMs) / 2
    if (leftOldRecords || tookOldRecords) busyMs = Math.max(busyMs, moves.lastMs)
  }
  return { movedMs, busyMs, backlogs }
}
