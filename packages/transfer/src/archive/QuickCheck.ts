/** What `archive status LOCATION` can learn about a point with bounded work: the reported damage, and missing packs. */
import { type DamagedRange, KnownDamage } from "@chronik-effect/core/archive/KnownDamage.ts"
import { Effect } from "effect"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { isDocumentKey } from "./Copies.ts"
import { listReports, readReports } from "./DamageReports.ts"
import { describeRanges, listText, skipsDamage } from "./DamageText.ts"
import type { ArchiveError } from "./Documents.ts"
import { examine } from "./Examine.ts"
import { SKIP_FLAG } from "./LostEntries.ts"
import type { ChosenPoint } from "./Points.ts"
import { Problems } from "./Problems.ts"
import { survey } from "./Survey.ts"

/** Reported objects are read again, because they may have been put back. */
const REREAD_BYTES = 64 * 1024 * 1024
const REREAD_DOCUMENTS = 16
const PARTIAL = 'Only a part of this large archive was searched for missing packs. "archive verify" checks all of it.'

export interface QuickCheck {
  readonly problems: ReadonlyArray<string>
  readonly warnings: ReadonlyArray<string>
}

export const quickCheck = Effect.fnUntraced(function* (
  store: ObjectStore,
  { timeline, catalog }: ChosenPoint
): Effect.fn.Return<QuickCheck, ArchiveError | StoreError> {
  const { ranges, isComplete } = yield* survey(store, timeline, catalog.logs)
  const reported = yield* readReports(store, yield* listReports(store, timeline))
  const [problems, budget] = [new Problems(), { bytes: REREAD_BYTES }]
  const read = (range: DamagedRange) => examine(store, timeline, catalog.log(range), range, budget)
  const found = yield* Effect.forEach(new KnownDamage([...reported.ranges, ...ranges]).ranges, read, { concurrency: 8 })
  for (const key of reported.documents.filter(isDocumentKey).slice(-REREAD_DOCUMENTS))
    yield* problems.checkDocument(store, key)
  const { lost, skipped } = Object.groupBy(found.flat(), (one) => (skipsDamage(catalog, one) ? "skipped" : "lost"))
  const describe = (some: ReadonlyArray<DamagedRange>): string =>
    `The archive ${store.location} has damaged or missing objects: ${listText(some.map(({ key }) => key))}. This affects ` +
    `${describeRanges(catalog, some)}. Put them back, run "archive sync" if the cluster still runs, or restore the rest with ${SKIP_FLAG}.`
  return {
    problems: [...(lost ? [describe(lost)] : []), ...problems.messages],
    warnings: [...(skipped ? [describe(skipped)] : []), ...(isComplete ? [] : [PARTIAL])]
  }
})
