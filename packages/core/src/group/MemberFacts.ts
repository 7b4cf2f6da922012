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

/**
 * Takes the partitions of one member, or those without any. A commit was part of a backlog if it left older records
 * unread, or if its own records had arrived in the first half of the member's longest wait. A commit of new records is not.
 */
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
    if (moves === undefined || !(hasMember || commitsAlone(facts))) continue
    movedMs = Math.max(movedMs, moves.lastMs)
    const wasBacklog = (isBehind && moves.lastMs - arrivedMs >= PAUSE_MS) || arrivedMs <= (oldestMs + moves.lastMs) / 2
    if (wasBacklog) busyMs = Math.max(busyMs, moves.lastMs)
  }
  return { movedMs, busyMs, backlogs }
}
