/** Checks an effect that says how many records retention or compaction will delete from a topic, and when. */
import type { Change, PlanEffect } from "@chronik-effect/core/admin/PlanRpcs.ts"
import { UNDO_MS } from "@chronik-effect/core/config/RetentionChange.ts"
import type { Account } from "./Account.ts"
import type { Snapshot } from "./Snapshot.ts"

type Part = NonNullable<PlanEffect["when"]>[number]

/** How long a run waits after a change of configs. The round at the end of the undo minute takes some time too. */
export const WAIT_MS = UNDO_MS + 2_000

export const isLoss = ({ kind, when }: PlanEffect, { call }: Change): boolean =>
  kind === "records" && (call === "alterConfigs" || when !== undefined)

const partsOf = ({ count, when }: PlanEffect): ReadonlyArray<Part> => when ?? [{ event: "change", count }]

const isAtOnce = ({ event }: Part): boolean => event === "change"
const isDue = (part: Part): boolean => isAtOnce(part) || (part.afterMs ?? Number.POSITIVE_INFINITY) <= WAIT_MS
const isPeriodic = (part: Part): boolean => isDue(part) || part.event === "retention-check"
const isTimed = (part: Part): boolean => isPeriodic(part) || part.afterMs !== undefined

/** Whether some records go only after the periodic rounds. */
export const waits = (effect: PlanEffect): boolean => effect.kind === "records" && !partsOf(effect).every(isPeriodic)

/** Counts the offsets below each log's new start, and the records that compaction has removed above it. */
const goneIn = (snapshot: Snapshot, before: Snapshot, topic: string): number =>
  before.logs(topic).reduce((sum, { partition, start }) => {
    const now = Number(snapshot.get(`topics/${topic}/${partition}/start`))
    const records = before.under(`topics/${topic}/${partition}/records`)
    const compacted = records.filter((path) => Number(path.split("/").at(-1)) >= now && !snapshot.facts.has(path))
    return sum + now - start + compacted.length
  }, 0)

export function checkLoss(effect: PlanEffect, account: Account): void {
  const { before, atOnce, after, later, atLast, ordinary } = account.snapshots
  const topic = effect.topic!
  const gone = (snapshot: Snapshot): number => goneIn(snapshot, before, topic)
  const stated = (goes: (part: Part) => boolean): number =>
    partsOf(effect).reduce((sum, part) => sum + (goes(part) ? (part.count ?? 0) : 0), 0)
  const must = (holds: boolean, what: string): void => {
    const real = [atOnce, after, later, atLast].map(gone).join(", ")
    if (!holds) account.faults.push(`${topic} ${what}: stated ${JSON.stringify(partsOf(effect))}, real ${real}`)
  }
  account.losesRecords(`topics/${topic}`)
  if (effect.total !== undefined) account.equal(`the records of ${topic}`, effect.total, before.size(topic))
  if (effect.count === undefined) return must(account.plan.unknowns.length > 0, "has neither a count nor an unknown")
  account.equal(
    `the parts of the loss of ${topic}`,
    effect.count,
    stated(() => true)
  )
  const isOnTime = gone(atOnce) >= stated(isAtOnce) && gone(after) >= stated(isDue)
  // In a bound, only the parts that wait are estimates.
  const endsOnTime = effect.isBound === true || (gone(later) >= stated(isPeriodic) && gone(atLast) >= stated(isTimed))
  must(isOnTime && endsOnTime, "loses too few records in time")
  // A plan need not count the records that would expire anyway.
  const isCovered = (surplus: number): boolean => surplus <= 0 || surplus <= gone(ordinary())
  must(isCovered(gone(later) - stated(isPeriodic)), "loses too many records")
  must(isCovered(gone(atOnce) - stated((part) => isAtOnce(part) || part.event === "compaction")), "loses records early")
}
