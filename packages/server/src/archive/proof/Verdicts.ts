/** Turns known damage into the warnings that fail `doctor`, `archive status` and `archive sync`. */
import { endOffsetOf } from "@chronik-effect/core/archive/Catalog.ts"
import { type DamagedRange, KnownDamage } from "@chronik-effect/core/archive/KnownDamage.ts"
import { SKIP_DAMAGED } from "@chronik-effect/core/config/TopicConfig.ts"
import { describeRanges, listText, skipsDamage } from "@chronik-effect/transfer/archive/DamageText.ts"
import { Effect } from "effect"
import type { JournalWriter } from "../journal/JournalWriter.ts"

/** Also ends the damage of deleted records. */
export const publishDamage = Effect.fnUntraced(function* (
  location: string,
  { findings, catalog, warnings }: JournalWriter
): Effect.fn.Return<void> {
  const { damage, documents } = findings
  for (const range of damage.ranges) {
    damage.clear(range, 0, catalog.log(range).startOffset)
    damage.clear(range, endOffsetOf(catalog.log(range)), Number.POSITIVE_INFINITY)
  }
  const { repairable } = findings
  const rest = new KnownDamage(damage.ranges)
  for (const range of repairable) rest.clear(range, range.baseOffset, range.endOffset)
  findings.beyondRepair = rest
  const { tier, skipped } = Object.groupBy(rest.ranges, (one) => (skipsDamage(catalog, one) ? "skipped" : "tier"))
  const keysOf = (ranges: ReadonlyArray<DamagedRange>) => ranges.map(({ key }) => key)
  const lost = (ranges: ReadonlyArray<DamagedRange>, effect: string): string =>
    `${location} has lost the only copy of records in ${describeRanges(catalog, ranges)}, so consumers ${effect}. ` +
    `Put ${listText(keysOf(ranges))} back, and run "archive sync".`
  const accept = `To accept the loss, set ${SKIP_DAMAGED}=true on their topics.`
  yield* warnings.set("tier", tier && `${lost(tier, "stop there")} ${accept}`)
  yield* warnings.set("skipped", skipped && lost(skipped, "skip the unreadable batches"))
  const keys = [...keysOf(repairable), ...documents]
  const records = repairable.length === 0 ? "" : ` This affects ${describeRanges(catalog, repairable)}.`
  const pending =
    `${location} has damaged or missing objects that are not repaired yet: ${listText(keys)}.${records} If this ` +
    "lasts, check that the store accepts writes, and that all partitions have a leader with a readable disk."
  yield* warnings.set("damage", keys.length === 0 ? undefined : pending)
})
