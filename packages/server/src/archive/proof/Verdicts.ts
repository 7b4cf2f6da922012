/** Turns known damage into the warnings that fail `doctor`, `archive status` and `archive sync`. */
import { endOffsetOf } from "@chronik-effect/core/archive/Catalog.ts"
import { type DamagedRange, KnownDamage } from "@chronik-effect/core/archive/KnownDamage.ts"
import { type Damage, sampleOf } from "@chronik-effect/core/conditions/ArchiveConditions.ts"
import { skipsDamage } from "@chronik-effect/transfer/archive/DamageText.ts"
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
  const describe = (ranges: ReadonlyArray<DamagedRange>, others: Iterable<string> = []): Damage => {
    const { first, more } = sampleOf(ranges)
    const named = first.map(({ topicId, partition, baseOffset, endOffset }) => {
      const topic = catalog.state.topics.find((one) => one.topicId === topicId)?.name ?? topicId
      return { topic, partition, baseOffset, endOffset }
    })
    const keys = new Set([...ranges.map(({ key }) => key), ...others])
    return { location, ranges: { first: named, more }, objects: sampleOf([...keys]) }
  }
  yield* warnings.set("tier", tier && { _tag: "tiered-records-lost", ...describe(tier) })
  yield* warnings.set("skipped", skipped && { _tag: "tiered-records-skipped", ...describe(skipped) })
  const isPending = repairable.length + documents.size > 0
  yield* warnings.set("damage", isPending ? { _tag: "archive-damaged", ...describe(repairable, documents) } : undefined)
})
